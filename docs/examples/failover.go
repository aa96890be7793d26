// See docs/how-to/survive-a-failover.md.

package main

import (
	"bufio"
	"errors"
	"fmt"
	"log"
	"math/rand"
	"os"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

var (
	nodes       = []string{"127.0.0.1:5672", "127.0.0.1:5673", "127.0.0.1:5674"}
	input       = bufio.NewScanner(os.Stdin)
	unconfirmed *amqp.Publishing // Outlives the connection.
)

func send(channel *amqp.Channel, queue string) error {
	if err := channel.Confirm(false); err != nil {
		return err
	}
	for unconfirmed != nil || input.Scan() {
		if unconfirmed == nil {
			id := fmt.Sprint(rand.Uint64())
			unconfirmed = &amqp.Publishing{DeliveryMode: amqp.Persistent, MessageId: id, Body: []byte(input.Text())}
		}
		confirm, err := channel.PublishWithDeferredConfirm("", queue, false, false, *unconfirmed)
		if err != nil {
			return err
		}
		if !confirm.Wait() {
			return errors.New("the message was not confirmed")
		}
		unconfirmed = nil
		fmt.Println("confirmed")
	}
	return nil
}

func receive(channel *amqp.Channel, queue string) error {
	if err := channel.Qos(50, 0, false); err != nil {
		return err
	}
	deliveries, err := channel.Consume(queue, "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	for delivery := range deliveries {
		fmt.Println(string(delivery.Body))
		if err := delivery.Ack(false); err != nil {
			return err
		}
	}
	return errors.New("the consumer has ended")
}

func run(node, role, queue string) error {
	connection, err := amqp.Dial("amqp://" + node + "?heartbeat=10")
	if err != nil {
		return err
	}
	defer connection.Close()
	channel, err := connection.Channel()
	if err != nil {
		return err
	}
	if _, err := channel.QueueDeclare(queue, true, false, false, false, nil); err != nil {
		return err
	}
	if role == "send" {
		return send(channel, queue)
	}
	return receive(channel, queue)
}

func main() {
	for attempt := 0; ; attempt++ {
		node := nodes[attempt%len(nodes)]
		err := run(node, os.Args[1], os.Args[2])
		if err == nil {
			return
		}
		log.Printf("%s: %v", node, err)
		time.Sleep(500 * time.Millisecond)
	}
}
