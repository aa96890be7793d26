// The load generator for NATS JetStream in `cargo xtask bench --against`.
//
// It mirrors `quorate perf run`: one publisher and one consumer of 1 KiB messages, on a stream with three replicas.
// It prints a line when the warm-up is over, and the result as JSON at the end.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	subject  = "bench"
	prefetch = 500
	ackEvery = 50
	// The number of attempts, a second each at most, to create the stream while the servers elect their leader.
	createAttempts = 100
)

// pending is a publish that waits for its acknowledgement.
type pending struct {
	sent time.Time
	ack  jetstream.PubAckFuture
}

func main() {
	publishURL := flag.String("publish", "", "the publisher's server")
	consumeURL := flag.String("consume", "", "the consumer's server")
	window := flag.Int("window", 1000, "unconfirmed publishes")
	warmup := flag.Duration("warmup", 0, "time before the measurement")
	duration := flag.Duration("duration", time.Second, "time of the measurement")
	flag.Parse()
	if *publishURL == "" || *consumeURL == "" {
		log.Fatal("-publish and -consume are required")
	}

	publisher := connect(*publishURL)
	createStream(publisher)
	consumed := consume(connect(*consumeURL))
	publish(publisher, *window, *warmup)
	fmt.Println("measuring")
	start, before := time.Now(), consumed.Load()
	waits := publish(publisher, *window, *duration)
	rate := float64(min(int64(len(waits)), consumed.Load()-before)) / time.Since(start).Seconds()
	slices.Sort(waits)
	at := func(thousandths int) int64 { return waits[len(waits)*thousandths/1000].Microseconds() }
	latency := map[string]int64{"p50_us": at(500), "p99_us": at(990), "p999_us": at(999)}
	check("write the result", json.NewEncoder(os.Stdout).Encode(map[string]any{"per_second": rate, "latency": latency}))
}

func check(action string, err error) {
	if err != nil {
		log.Fatalf("cannot %s: %v", action, err)
	}
}

func connect(url string) jetstream.JetStream {
	connection, err := nats.Connect(url, nats.RetryOnFailedConnect(true), nats.ReconnectWait(100*time.Millisecond))
	check("connect to "+url, err)
	client, err := jetstream.New(connection, jetstream.WithPublishAsyncTimeout(30*time.Second))
	check("use JetStream", err)
	return client
}

// createStream uses interest retention, which deletes acknowledged messages and allows cumulative acks.
func createStream(client jetstream.JetStream) {
	config := jetstream.StreamConfig{Name: subject, Replicas: 3, Retention: jetstream.InterestPolicy}
	var err error
	for range createAttempts {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		_, err = client.CreateStream(ctx, config)
		cancel()
		if err == nil {
			return
		}
		time.Sleep(200 * time.Millisecond)
	}
	check("create the stream", err)
}

// consume starts the consumer, and returns its count of messages.
func consume(client jetstream.JetStream) *atomic.Int64 {
	config := jetstream.ConsumerConfig{Durable: subject, AckPolicy: jetstream.AckAllPolicy, MaxAckPending: prefetch}
	consumer, err := client.CreateConsumer(context.Background(), subject, config)
	check("create the consumer", err)
	var count atomic.Int64
	_, err = consumer.Consume(func(message jetstream.Msg) {
		if count.Add(1)%ackEvery == 0 {
			check("acknowledge", message.Ack())
		}
	})
	check("consume", err)
	return &count
}

// publish keeps the window full for the duration, and returns how long each acknowledgement took.
func publish(client jetstream.JetStream, window int, duration time.Duration) []time.Duration {
	body := make([]byte, 1024)
	rand.Read(body)
	var inFlight []pending
	var waits []time.Duration
	for end := time.Now().Add(duration); ; inFlight = inFlight[1:] {
		for now := time.Now(); len(inFlight) < window && now.Before(end); now = time.Now() {
			ack, err := client.PublishAsync(subject, body)
			check("publish", err)
			inFlight = append(inFlight, pending{now, ack})
		}
		if len(inFlight) == 0 {
			return waits
		}
		select {
		case <-inFlight[0].ack.Ok():
			waits = append(waits, time.Since(inFlight[0].sent))
		case err := <-inFlight[0].ack.Err():
			check("publish", err)
		}
	}
}
