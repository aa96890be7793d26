// Runs the cases of a program, and prints "ok - NAME" or "not ok - NAME: REASON" for each.
//
// Arguments: the first node's HTTP address (host:port), then the nodes' AMQP URIs. AMQP10_CASE selects cases by name.

import java.net.URI;
import java.util.*;
import java.util.concurrent.*;

final class Cases {
    /** The longest wait for something that must happen. */
    static final long TIMEOUT_MS = 20_000;
    private static final int PARALLEL_CASES = 4;
    private static final long POLL_MS = 20;

    interface Case {
        void check(Trial trial) throws Exception;
    }

    interface Action {
        void run() throws Exception;
    }

    private final Map<String, Case> cases = new LinkedHashMap<>();

    void add(String name, Case body) {
        if (name.contains(System.getenv().getOrDefault("AMQP10_CASE", ""))) {
            cases.put(name, body);
        }
    }

    void runAndExit(String[] args) throws InterruptedException {
        List<URI> nodes = new ArrayList<>();
        Arrays.stream(args).skip(1).map(URI::create).forEach(nodes::add);
        ExecutorService pool = Executors.newFixedThreadPool(PARALLEL_CASES);
        Map<String, Future<?>> results = new LinkedHashMap<>();
        cases.forEach((name, body) -> results.put(name, pool.submit(() -> {
            Trial trial = new Trial(args[0], nodes);
            try (AutoCloseable cleanup = trial::cleanUp) {
                body.check(trial);
            }
            return null;
        })));
        int status = 0;
        for (var result : results.entrySet()) {
            try {
                result.getValue().get(3 * TIMEOUT_MS, TimeUnit.MILLISECONDS);
                System.out.println("ok - " + result.getKey());
            } catch (ExecutionException | TimeoutException error) {
                result.getValue().cancel(true);
                Throwable cause = Objects.requireNonNullElse(error.getCause(), error);
                System.out.println("not ok - " + result.getKey() + ": " + cause.toString().replace('\n', ' '));
                cause.printStackTrace();
                status = 1;
            }
        }
        System.exit(status);
    }

    static void same(Object expected, Object got) {
        check(Objects.deepEquals(expected, got), "expected " + expected + ", got " + got);
    }

    static void check(boolean holds, String failure) {
        if (!holds) {
            throw new AssertionError(failure);
        }
    }

    /** Returns the exception with which the action must fail. */
    static <T extends Exception> T refused(Class<T> type, Action action) throws Exception {
        try {
            action.run();
        } catch (Exception error) {
            if (type.isInstance(error)) {
                return type.cast(error);
            }
            throw error;
        }
        throw new AssertionError("expected " + type.getSimpleName() + ", but the call succeeded");
    }

    static void mentions(String text, Exception error) {
        check(error.getMessage().toLowerCase(Locale.ROOT).contains(text), "no \"" + text + "\" in " + error);
    }

    static void await(String condition, Callable<Boolean> holds) throws Exception {
        long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(TIMEOUT_MS);
        while (!holds.call()) {
            check(System.nanoTime() < deadline, "timed out waiting until " + condition);
            Thread.sleep(POLL_MS);
        }
    }

    static <T> T next(BlockingQueue<T> queue) throws InterruptedException {
        return Objects.requireNonNull(queue.poll(TIMEOUT_MS, TimeUnit.MILLISECONDS), "nothing arrived");
    }

    /** Returns the texts "0", "1" and so on. */
    static String[] numbers(int count) {
        String[] texts = new String[count];
        Arrays.setAll(texts, Integer::toString);
        return texts;
    }
}
