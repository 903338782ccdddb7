import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import java.util.Random;
import java.util.function.Consumer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.TestInputTopic;
import org.apache.kafka.streams.TestOutputTopic;
import org.apache.kafka.streams.TopologyTestDriver;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.SlidingWindows;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.state.BuiltInDslStoreSuppliers;
import org.apache.kafka.streams.state.WindowStore;
import org.apache.kafka.streams.test.TestRecord;

/**
 * Records what Kafka Streams makes of random records, for recordings.slow.test.ts. Prints JSON: for each topology the records that went in, as [topic, key, value, time],
 * and those that came out, as [key, value, time].
 *
 * Needs the jars of org.apache.kafka:kafka-streams-test-utils:4.3.1 (mvn dependency:copy-dependencies in a folder with a pom.xml that names it):
 * java -Xmx512m -cp 'lib/*' Recordings.java > recordings.json
 *
 * Other records: Recordings.java SEED COUNT [TOPOLOGY]
 */
public class Recordings {
  static final long START = 1_700_000_040_000L;
  static final Duration GRACE = Duration.ofSeconds(30);
  static final PrintStream OUT = new PrintStream(System.out, true, StandardCharsets.UTF_8);
  static boolean isFirst = true;
  static int seed = 0;
  static int count = 240;
  static String only = null;

  public static void main(String[] args) {
    if (args.length > 1) {
      seed = Integer.parseInt(args[0]);
      count = Integer.parseInt(args[1]);
    }
    if (args.length > 2) only = args[2];
    OUT.println("{");
    aggregations();
    windows();
    streamJoins();
    tableJoins();
    OUT.println("\n}");
  }

  static void aggregations() {
    record("count", 90, b -> write(b, a(b).groupByKey().count().mapValues(n -> "" + n)));
    record("re-keyed sum", 90, b -> write(b, a(b)
        .groupBy((key, value) -> "g" + value % 3, Grouped.with(Serdes.String(), Serdes.Integer()))
        .aggregate(() -> 0, (key, value, sum) -> sum + value, Materialized.with(Serdes.String(), Serdes.Integer()))
        .mapValues(n -> "" + n)));
    record("re-grouped table", 90, b -> write(b, b.table("a", Consumed.with(Serdes.String(), Serdes.Integer()))
        .groupBy((key, value) -> KeyValue.pair("g" + value % 3, value), Grouped.with(Serdes.String(), Serdes.Integer()))
        .aggregate(() -> 0, (key, value, sum) -> sum + value, (key, value, sum) -> sum - value, Materialized.with(Serdes.String(), Serdes.Integer()))
        .mapValues(n -> "" + n)));
  }

  /** Records are up to 90 s late, so windows drop some. */
  static void windows() {
    TimeWindows tumbling = TimeWindows.ofSizeAndGrace(Duration.ofSeconds(20), GRACE);
    record("tumbling", 90, b -> writeWindows(b, a(b).groupByKey().windowedBy(tumbling).count()));
    record("hopping", 90, b -> writeWindows(b, a(b).groupByKey().windowedBy(tumbling.advanceBy(Duration.ofSeconds(5))).count()));
    record("session", 90, b -> writeWindows(b, a(b).groupByKey().windowedBy(SessionWindows.ofInactivityGapAndGrace(Duration.ofSeconds(5), GRACE)).count()));
    record("sliding", 90, b -> writeWindows(b, a(b).groupByKey().windowedBy(SlidingWindows.ofTimeDifferenceAndGrace(Duration.ofSeconds(10), GRACE)).count(kept())));
    record("suppressed", 90, b -> writeWindows(b, a(b).groupByKey().windowedBy(tumbling).count()
        .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()))));
  }

  /** Sliding windows are searched for each record, so few may stay, and none in the cache. */
  static Materialized<String, Long, WindowStore<Bytes, byte[]>> kept() {
    return Materialized.<String, Long, WindowStore<Bytes, byte[]>>with(Serdes.String(), Serdes.Long()).withRetention(Duration.ofMinutes(2)).withCachingDisabled();
  }

  /** Records are at most as late as they may be: what becomes of later ones depends on the segments of the stores. */
  static void streamJoins() {
    JoinWindows within = JoinWindows.ofTimeDifferenceAndGrace(Duration.ofSeconds(3), GRACE);
    StreamJoined<String, Integer, Integer> joined = StreamJoined.with(Serdes.String(), Serdes.Integer(), Serdes.Integer());
    record("inner join", 25, b -> write(b, a(b).join(b(b), (l, r) -> l + "+" + r, within, joined)));
    record("left join", 25, b -> write(b, a(b).leftJoin(b(b), (l, r) -> l + "+" + r, within, joined)));
    record("outer join", 25, b -> write(b, a(b).outerJoin(b(b), (l, r) -> l + "+" + r, within, joined)));
  }

  static void tableJoins() {
    Consumed<String, Integer> integers = Consumed.with(Serdes.String(), Serdes.Integer());
    record("stream-table join", 25, b -> write(b, a(b).leftJoin(b.table("b", integers), (l, r) -> l + "+" + r)));
    record("table-table join", 25, b -> write(b, b.table("a", integers).outerJoin(b.table("b", integers), (l, r) -> l + "+" + r)));
    record("foreign-key join", 25, b -> write(b, b.table("a", integers)
        .leftJoin(b.table("b", integers), value -> "k" + value % 5, (l, r) -> l + "+" + r, Materialized.with(Serdes.String(), Serdes.String()))));
  }

  static KStream<String, Integer> a(StreamsBuilder builder) {
    return builder.stream("a", Consumed.with(Serdes.String(), Serdes.Integer()));
  }

  static KStream<String, Integer> b(StreamsBuilder builder) {
    return builder.stream("b", Consumed.with(Serdes.String(), Serdes.Integer()));
  }

  static void write(StreamsBuilder builder, KTable<String, String> table) {
    write(builder, table.toStream());
  }

  static void write(StreamsBuilder builder, KStream<String, String> stream) {
    stream.to("out", Produced.with(Serdes.String(), Serdes.String()));
  }

  static void writeWindows(StreamsBuilder builder, KTable<Windowed<String>, Long> table) {
    write(builder, table.toStream((key, n) -> key.key() + "@" + key.window().start() + "-" + key.window().end()).mapValues(n -> n == null ? null : "" + n));
  }

  static void record(String name, int latestSeconds, Consumer<StreamsBuilder> build) {
    if (only != null && !only.equals(name)) return;
    StreamsBuilder builder = new StreamsBuilder();
    build.accept(builder);
    Properties config = new Properties();
    config.put(StreamsConfig.APPLICATION_ID_CONFIG, "recording");
    config.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, "none:1");
    config.put(StreamsConfig.STATE_DIR_CONFIG, System.getProperty("java.io.tmpdir") + "/recordings-" + ProcessHandle.current().pid());
    config.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
    config.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.IntegerSerde.class);
    // RocksDB would have a database for each minute of event time.
    if (count > 1000) config.put(StreamsConfig.DSL_STORE_SUPPLIERS_CLASS_CONFIG, BuiltInDslStoreSuppliers.InMemoryDslStoreSuppliers.class);
    // Results leave at once, and not once a second.
    config.put("__emit.interval.ms.kstreams.outer.join.spurious.results.fix__", 0L);
    config.put("__emit.interval.ms.kstreams.windowed.aggregation__", 0L);
    List<String> in = new ArrayList<>();
    List<String> out = new ArrayList<>();
    try (TopologyTestDriver driver = new TopologyTestDriver(builder.build(), config)) {
      boolean hasB = builder.build().describe().toString().contains("[b]");
      TestInputTopic<String, Integer> a = driver.createInputTopic("a", Serdes.String().serializer(), Serdes.Integer().serializer());
      TestInputTopic<String, Integer> b = hasB ? driver.createInputTopic("b", Serdes.String().serializer(), Serdes.Integer().serializer()) : null;
      Random random = new Random(name.hashCode() + seed);
      boolean isTable = name.contains("table") || name.contains("foreign");
      for (int i = 0; i < count; i++) {
        boolean toB = hasB && random.nextBoolean();
        long late = random.nextInt(4) > 0 ? 0 : random.nextInt(latestSeconds * 1000);
        // Pauses of sessions are of all lengths.
        long time = START + i * 1000L + (name.equals("session") ? random.nextInt(1000) : 0) - late;
        Integer value = isTable && random.nextInt(8) == 0 && (toB || !name.startsWith("stream")) ? null : (Integer) random.nextInt(100);
        send(in, toB ? b : a, toB ? "b" : "a", new TestRecord<>("k" + random.nextInt(5), value, null, time));
      }
      // Event time passes everything, so that all windows close.
      long end = START + count * 1000L + 3_600_000;
      send(in, a, "a", new TestRecord<>("end", 0, null, end));
      if (hasB) send(in, b, "b", new TestRecord<>("end", 0, null, end));
      TestOutputTopic<String, String> results = driver.createOutputTopic("out", Serdes.String().deserializer(), Serdes.String().deserializer());
      for (TestRecord<String, String> result : results.readRecordsToList())
        out.add(String.format(Locale.ROOT, "[\"%s\",%s,%d]", result.key(), result.value() == null ? "null" : "\"" + result.value() + "\"", result.timestamp()));
    }
    OUT.printf("%s\"%s\": {\n\"in\": [%s],\n\"out\": [%s]\n}", isFirst ? "" : ",\n", name, String.join(",", in), String.join(",", out));
    isFirst = false;
  }

  static void send(List<String> log, TestInputTopic<String, Integer> topic, String name, TestRecord<String, Integer> record) {
    topic.pipeInput(record);
    log.add(String.format(Locale.ROOT, "[\"%s\",\"%s\",%s,%d]", name, record.key(), record.value(), record.timestamp()));
  }
}
