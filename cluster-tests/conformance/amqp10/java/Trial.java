// The nodes as one case sees them. Its connections are closed and its queues deleted when the case ends.

import java.io.IOException;
import java.net.*;
import java.nio.charset.StandardCharsets;
import java.util.*;

final class Trial {
    private final String http;
    private final List<URI> nodes;
    private final Deque<AutoCloseable> resources = new ArrayDeque<>();
    private final List<String> paths = new ArrayList<>();

    Trial(String http, List<URI> nodes) {
        this.http = http;
        this.nodes = nodes;
    }

    /** Nodes count from 1 and wrap, so one node is enough. */
    URI node(int number) {
        return nodes.get((number - 1) % nodes.size());
    }

    String user() {
        return node(1).getUserInfo().split(":")[0];
    }

    String password() {
        return node(1).getUserInfo().split(":")[1];
    }

    static String name() {
        return "amqp10-" + UUID.randomUUID();
    }

    <T extends AutoCloseable> T closeLater(T resource) {
        resources.push(resource);
        return resource;
    }

    /** Returns a name for a queue that the case declares itself. */
    String queueName() {
        return deleteLater("queues");
    }

    String exchangeName() {
        return deleteLater("exchanges");
    }

    /** Declares a durable queue of this type through the HTTP API, and returns its name. */
    String declare(String type) throws IOException {
        return declareWith("\"x-queue-type\":\"" + type + "\"");
    }

    /** Does the same with any arguments, given as the members of a JSON object. */
    String declareWith(String arguments) throws IOException {
        String name = queueName();
        request("PUT", "queues/%2F/" + name, "{\"durable\":true,\"arguments\":{" + arguments + "}}");
        return name;
    }

    /** Returns the body of the response, or null for status 404. */
    String request(String method, String path, String body) throws IOException {
        URL url = URI.create("http://" + http + "/api/" + path).toURL();
        HttpURLConnection request = (HttpURLConnection) url.openConnection(Proxy.NO_PROXY);
        byte[] login = node(1).getUserInfo().getBytes(StandardCharsets.UTF_8);
        request.setRequestMethod(method);
        request.setReadTimeout((int) Cases.TIMEOUT_MS);
        request.setRequestProperty("Authorization", "Basic " + Base64.getEncoder().encodeToString(login));
        request.setRequestProperty("Accept", "application/json");
        if (body != null) {
            request.setRequestProperty("Content-Type", "application/json");
            request.setDoOutput(true);
            request.getOutputStream().write(body.getBytes(StandardCharsets.UTF_8));
        }
        if (request.getResponseCode() == HttpURLConnection.HTTP_NOT_FOUND) {
            return null;
        }
        try (var response = request.getInputStream()) {
            return new String(response.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    void cleanUp() throws Exception {
        for (AutoCloseable resource : resources) {
            resource.close();
        }
        for (String path : paths) {
            request("DELETE", path, null);
        }
    }

    private String deleteLater(String kind) {
        String name = name();
        paths.add(kind + "/%2F/" + name);
        return name;
    }
}
