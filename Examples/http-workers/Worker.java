// Turns orders into invoices, each once: java Worker.java NAME URL...
import java.net.URI;
import java.net.http.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.regex.*;

class Worker {
  static volatile boolean isStopping;

  static String bill(String text) {
    Map<String, String> record = members(text), order = members(record.getOrDefault("value", ""));
    if (!"\"json\"".equals(record.get("encoding")))
      return "{\"id\": %s, \"reject\": \"the order is not JSON\"}".formatted(record.get("id"));
    if (!order.getOrDefault("quantity", "").matches("-?\\d.*"))
      return "{\"id\": %s, \"reject\": \"the order has no quantity\"}".formatted(record.get("id"));
    return "{\"id\": %s, \"outputs\": [{\"log\": \"invoices\", \"key\": %s, \"value\": {\"order\": %s, \"cents\": %s}}]}"
        .formatted(record.get("id"), record.get("key"), order.get("id"), Math.round(250 * Double.parseDouble(order.get("quantity"))));
  }

  // After a 413, half of the results are sent, and the other records come again. A single record fails.
  static List<String> shrink(List<String> results) {
    if (results.size() > 1) return results.subList(0, results.size() / 2);
    return List.of("{\"id\": %s, \"error\": \"the outputs are too large\"}".formatted(members(results.get(0)).get("id")));
  }

  public static void main(String[] arguments) throws Exception {
    var client = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    var request = HttpRequest.newBuilder().timeout(Duration.ofSeconds(6)).header("content-type", "application/json");
    String user = System.getenv("DISTLOG_USER"), login = user + ":" + System.getenv("DISTLOG_PASSWORD"), receipt = "null";
    List<String> results = List.of();
    if (user != null) request.header("authorization", "Basic " + Base64.getEncoder().encodeToString(login.getBytes("UTF-8")));
    UUID instance = UUID.randomUUID();
    Thread main = Thread.currentThread();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> { // runs at SIGTERM
      isStopping = true;
      try {
        main.join();
      } catch (InterruptedException ignored) {}
    }));
    for (int server = 1, lateFailures = 0; ; ) {
      boolean leave = isStopping;
      String body = """
          {"worker": "%s", "instance": "%s", "logs": ["orders"], "encoding": "json", "wait": 3, "receipt": %s, "results": %s, "leave": %s}"""
          .formatted(arguments[0], instance, receipt, results, leave);
      request.uri(URI.create(arguments[server] + "/v1/groups/billing/work")).POST(HttpRequest.BodyPublishers.ofString(body));
      try {
        var response = client.sendAsync(request.build(), HttpResponse.BodyHandlers.ofString()).get(6, TimeUnit.SECONDS);
        boolean isTooLarge = response.statusCode() == 413 && !results.isEmpty();
        if (isTooLarge) results = shrink(results);
        if (isTooLarge || response.statusCode() >= 500 || response.statusCode() == 429) throw new ExecutionException(response.body(), null);
        if (response.statusCode() != 200) throw new IllegalStateException(response.body());
        Map<String, String> batch = members(response.body());
        parts(batch.get("notes")).forEach(System.err::println);
        if (leave) return;
        receipt = batch.get("receipt");
        results = parts(batch.get("records")).stream().map(Worker::bill).toList();
      } catch (ExecutionException | TimeoutException error) { // A repeat commits nothing twice, so it goes to the next server.
        System.err.println(arguments[server] + ": " + error);
        if (isStopping && ++lateFailures > 20) return; // its records move when its lease ends
        server = server % (arguments.length - 1) + 1;
        Thread.sleep(200);
      }
    }
  }

  // The rest stands in for a JSON library, which the JDK lacks. Values remain JSON text.
  static Map<String, String> members(String json) {
    var found = new HashMap<String, String>();
    for (var part = parts(json).iterator(); json.startsWith("{") && part.hasNext(); ) found.put(part.next().replace("\"", ""), part.next());
    return found;
  }

  // The elements of an array, or the names and values of an object.
  static List<String> parts(String json) {
    var found = new ArrayList<String>();
    Matcher token = Pattern.compile("([\\[{])|([]}])|\"(?:[^\"\\\\]|\\\\.)*+\"|[\\w.+-]+").matcher(json);
    for (int depth = 0, start = 0; token.find(); ) {
      if (depth == 1) start = token.start();
      depth += token.group(1) != null ? 1 : token.group(2) != null ? -1 : 0;
      if (depth == 1 && start > 0) found.add(json.substring(start, token.end()));
    }
    return found;
  }
}
