import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.config.ConfigResource;

/**
 * Runs the commands of java-clients.ts concurrently. A command is a line of `key=value` pairs with tabs between them. Its answer is a line with
 * its `id`, and `ok` and JSON or `error` and a text. All loads run in this one JVM, so that the clients are compiled once.
 */
public class Driver {
  static final Map<String, Clients> clients = new ConcurrentHashMap<>();
  static final Map<String, Admin> admins = new ConcurrentHashMap<>();

  record Command(Map<String, String> fields) {
    static Command parse(String line) {
      var pairs = Arrays.stream(line.split("\t")).map(pair -> pair.split("=", 2));
      return new Command(pairs.collect(Collectors.toMap(pair -> pair[0], pair -> pair[1])));
    }

    String text(String key) {
      return Objects.requireNonNull(fields.get(key), key);
    }

    int number(String key) {
      return Integer.parseInt(text(key));
    }

    Admin admin() {
      return admins.computeIfAbsent(text("client.bootstrap.servers"), bootstrap -> Admin.create(new HashMap<String, Object>(settings("client."))));
    }

    Map<String, String> settings(String prefix) {
      Map<String, String> settings = new HashMap<>();
      for (String key : fields.keySet()) if (key.startsWith(prefix)) settings.put(key.substring(prefix.length()), text(key));
      return settings;
    }

    Clients.Load load() {
      return new Clients.Load(
          text("step"), number("partitions"), number("writers"), number("recordBytes"), number("readers"),
          settings("producer."), settings("consumer."));
    }
  }

  public static void main(String[] arguments) throws Exception {
    var threads = Executors.newCachedThreadPool();
    var lines = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = lines.readLine()) != null; ) {
      Command command = Command.parse(line);
      var result = threads.submit(() -> run(command));
      threads.submit(() -> System.out.println(command.text("id") + " " + answer(command, result)));
    }
    System.exit(0);
  }

  static String answer(Command command, Future<Map<String, Number>> result) {
    try {
      return "ok " + json(result.get(command.number("timeoutMs"), TimeUnit.MILLISECONDS));
    } catch (TimeoutException late) {
      result.cancel(true);
      return "error " + command.text("command") + " did not end within " + command.number("timeoutMs") / 1000 + " s";
    } catch (ExecutionException | InterruptedException failure) {
      Throwable cause = failure;
      while (cause.getCause() != null) cause = cause.getCause();
      return "error " + cause.toString().replace('\n', ' ');
    }
  }

  static Map<String, Number> run(Command command) throws Exception {
    String topic = command.text("topic");
    switch (command.text("command")) {
      case "create" -> {
        var created = new NewTopic(topic, Optional.of(command.number("partitions")), Optional.empty());
        command.admin().createTopics(List.of(created)).all().get();
      }
      case "connect" -> {
        var connection = command.settings("client.");
        var load = command.load();
        clients.put(topic, load.step().equals("work") ? new Workers(connection, topic, load, command.admin()) : new Clients(connection, topic, load));
        clients.get(topic).connect(command.number("backlogRecords"));
      }
      case "refill" -> {
        return Map.of("producedBytes", ((Workers) clients.get(topic)).refill(command.number("backlogRecords")));
      }
      case "flush-after" -> flushAfter(command.admin(), command.text("records"));
      case "window" -> {
        return Objects.requireNonNull(clients.get(topic), "the clients have ended").window(command.number("milliseconds"), command.number("rate"));
      }
      case "close" -> {
        if (clients.containsKey(topic)) clients.remove(topic).close();
      }
      case "disconnect" -> {
        Admin admin = admins.remove(command.text("client.bootstrap.servers"));
        if (admin != null) admin.close(Duration.ZERO);
      }
      case "delete" -> command.admin().deleteTopics(List.of(topic)).all().get();
      default -> throw new IllegalArgumentException("unknown command " + command.text("command"));
    }
    return Map.of();
  }

  /** Sets `flush.messages` of all topics, also of those for offsets and transactions, and waits until the brokers have it. */
  static void flushAfter(Admin admin, String records) throws Exception {
    var set = List.of(new AlterConfigOp(new ConfigEntry("flush.messages", records), AlterConfigOp.OpType.SET));
    Map<ConfigResource, Collection<AlterConfigOp>> changes = new HashMap<>();
    for (String topic : admin.listTopics(new ListTopicsOptions().listInternal(true)).names().get())
      changes.put(new ConfigResource(ConfigResource.Type.TOPIC, topic), set);
    admin.incrementalAlterConfigs(changes).all().get();
    do Thread.sleep(200);
    while (!admin.describeConfigs(changes.keySet()).all().get().values().stream()
        .allMatch(config -> config.get("flush.messages").value().equals(records)));
  }

  static String json(Map<String, Number> figures) {
    return figures.entrySet().stream().map(one -> "\"" + one.getKey() + "\":" + one.getValue()).collect(Collectors.joining(",", "{", "}"));
  }
}
