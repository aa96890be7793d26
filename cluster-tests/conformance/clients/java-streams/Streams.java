// RabbitMQ's stream client for Java, with its default settings, against the node at localhost:5552.

import com.rabbitmq.stream.*;
import com.rabbitmq.stream.compression.Compression;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.LongStream;

public class Streams {
    static final Environment ENV = Environment.builder().build();

    interface Behaviour {
        void check(String stream) throws Exception;
    }

    /** A consumer, and the numbers in the bodies that it gets. */
    static class Reader {
        final BlockingQueue<Long> got = new LinkedBlockingQueue<>();
        final Consumer consumer;

        Reader(ConsumerBuilder builder) {
            consumer = builder.messageHandler((context, message) -> got.add(number(message))).build();
        }

        long[] take(long count) throws Exception {
            long[] numbers = new long[(int) count];
            for (int at = 0; at < count; at++) {
                numbers[at] = Objects.requireNonNull(got.poll(30, TimeUnit.SECONDS), "only " + at + " came");
            }
            return numbers;
        }

        void expect(long from, long to) throws Exception {
            same(LongStream.range(from, to).toArray(), take(to - from));
        }
    }

    public static void main(String[] args) {
        for (Compression codec : Compression.values()) {
            run("sub-entries with " + codec + " are read from an offset within one", stream -> {
                send(producer(stream).subEntrySize(50).compression(codec), 0, 5000);
                new Reader(consumer(stream).offset(OffsetSpecification.offset(77))).expect(77, 5000);
            });
        }
        run("100,000 messages keep their order", stream -> {
            Reader reader = new Reader(consumer(stream).offset(OffsetSpecification.next()));
            send(producer(stream), 0, 100_000);
            reader.expect(0, 100_000);
            same(99_999L, ENV.queryStreamStats(stream).committedOffset());
        });
        run("a named producer doubles nothing", stream -> {
            send(producer(stream).name("p"), 0, 100);
            try (Producer again = producer(stream).name("p").build()) {
                same(99L, again.getLastPublishingId());
            }
            send(producer(stream).name("p"), 50, 200);
            new Reader(consumer(stream).offset(OffsetSpecification.timestamp(1))).expect(0, 200);
        });
        run("the next single active consumer goes on behind the stored offset", Streams::singleActive);
        run("a filter brings its messages", stream -> {
            send(producer(stream).filterValue(message -> "v" + number(message) / 100), 0, 300);
            new Reader(consumer(stream).filter().values("v1").postFilter(message -> true).builder()).expect(100, 200);
        });
        run("a super stream routes by key", Streams::superStream);
        ENV.close();
        System.exit(0);
    }

    static void singleActive(String stream) throws Exception {
        Reader first = new Reader(consumer(stream).name("app").singleActiveConsumer().manualTrackingStrategy().builder());
        Reader second = new Reader(consumer(stream).name("app").singleActiveConsumer());
        send(producer(stream), 0, 100);
        first.expect(0, 100);
        first.consumer.store(59);
        same(59L, first.consumer.storedOffset());
        same(0, second.got.size());
        first.consumer.close();
        second.expect(60, 100);
    }

    static void superStream(String stream) throws Exception {
        String name = stream + "-super";
        ENV.streamCreator().name(name).superStream().partitions(3).creator().create();
        send(ENV.producerBuilder().superStream(name).routing(one -> "" + number(one) / 100).key().producerBuilder(), 0, 300);
        new Reader(consumer(name + "-2")).expect(200, 300);
        ConsumerBuilder all = ENV.consumerBuilder().superStream(name).offset(OffsetSpecification.first());
        Reader reader = new Reader(all.name("app").singleActiveConsumer());
        same(300L, Arrays.stream(reader.take(300)).distinct().count());
        reader.consumer.close();
        ENV.deleteSuperStream(name);
        same(false, ENV.streamExists(name + "-0"));
    }

    static void run(String title, Behaviour behaviour) {
        try {
            String stream = UUID.randomUUID().toString();
            ENV.streamCreator().stream(stream).maxAge(Duration.ofHours(1)).maxLengthBytes(ByteCapacity.GB(1)).create();
            behaviour.check(stream);
            System.out.println("ok - " + title);
        } catch (Exception error) {
            System.out.println("not ok - " + title + ": " + error);
        }
    }

    static void send(ProducerBuilder builder, int from, int to) throws Exception {
        Semaphore confirmed = new Semaphore(0);
        try (Producer producer = builder.build()) {
            for (int number = from; number < to; number++) {
                byte[] body = Integer.toString(number).getBytes(StandardCharsets.UTF_8);
                Message message = producer.messageBuilder().publishingId(number).addData(body).build();
                producer.send(message, status -> confirmed.release(status.isConfirmed() ? 1 : 0));
            }
            same(true, confirmed.tryAcquire(to - from, 30, TimeUnit.SECONDS));
        }
    }

    static ProducerBuilder producer(String stream) {
        return ENV.producerBuilder().stream(stream);
    }

    static ConsumerBuilder consumer(String stream) {
        return ENV.consumerBuilder().stream(stream).offset(OffsetSpecification.first());
    }

    static long number(Message message) {
        return Long.parseLong(new String(message.getBodyAsBinary(), StandardCharsets.UTF_8));
    }

    static void same(Object expected, Object found) {
        if (!Objects.deepEquals(expected, found)) {
            throw new IllegalStateException("expected and found: " + Arrays.deepToString(new Object[] {expected, found}));
        }
    }
}
