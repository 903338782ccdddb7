import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/** The producers and consumers of one load on one cluster. They stay connected between their windows. */
class Clients {
  static final int RECORDS_OF_TRANSACTION = 10;
  /** Of records that are sent without waiting, one in this many is timed. */
  static final int TIMED = 16;
  static final Duration POLL = Duration.ofMillis(100);

  /** A `Load` of loads.ts. */
  record Load(
      String step, int partitions, int writers, int recordBytes, int readers, Map<String, String> producer, Map<String, String> consumer) {}

  /** The settings with which all clients connect. */
  final Map<String, String> connection;
  final String topic;
  final Load load;
  final byte[][] values;
  final List<TopicPartition> partitions = new ArrayList<>();
  final List<KafkaProducer<byte[], byte[]>> producers = new ArrayList<>();
  final List<KafkaConsumer<byte[], byte[]>> consumers = new ArrayList<>();
  final ExecutorService threads = Executors.newCachedThreadPool();
  Map<TopicPartition, Long> backlogEnds;

  /** What the threads of one window have done. */
  static class Tally {
    final AtomicLong done = new AtomicLong();
    final AtomicLong lastNanos = new AtomicLong(System.nanoTime());
    final Queue<Long> latencies = new ConcurrentLinkedQueue<>();
    volatile Exception refusal;
    volatile boolean isWritten;

    void finish(long count) {
      done.addAndGet(count);
      lastNanos.set(System.nanoTime());
    }

    void time(long begunNanos) {
      latencies.add(System.nanoTime() - begunNanos);
    }
  }

  Clients(Map<String, String> connection, String topic, Load load) {
    this.connection = connection;
    this.topic = topic;
    this.load = load;
    values = values(load.recordBytes);
    for (int index = 0; index < load.partitions; index++) partitions.add(new TopicPartition(topic, index));
  }

  /** Connects, and uses each partition once, so that no window includes the search for leaders and coordinators. */
  void connect(int backlogRecords) throws Exception {
    boolean isConsuming = is("commit") || is("read-backlog");
    for (int writer = 0; writer < (isConsuming ? 1 : load.writers); writer++) producers.add(producer(writer));
    var first = producers.get(0);
    if (is("transaction")) first.beginTransaction();
    List<Future<RecordMetadata>> sent = new ArrayList<>();
    for (var partition : partitions) sent.add(first.send(new ProducerRecord<>(topic, partition.partition(), null, values[0])));
    for (var one : sent) one.get();
    if (is("read-backlog")) for (int number = 0; number < backlogRecords; number++) sent.add(first.send(record(number, 0)));
    for (var one : sent) one.get();
    if (is("transaction")) first.commitTransaction();
    for (int reader = 0; reader < (isConsuming ? load.writers : load.readers); reader++) consumers.add(consumer(reader));
    if (is("read-backlog")) backlogEnds = consumers.get(0).endOffsets(partitions);
  }

  KafkaProducer<byte[], byte[]> producer(int number) {
    Map<String, Object> settings = new HashMap<>(connection);
    settings.put("buffer.memory", 8 << 20);
    settings.putAll(load.producer);
    if (is("transaction")) settings.put("transactional.id", topic + "-" + number);
    var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    producer.partitionsFor(topic);
    if (is("transaction")) producer.initTransactions();
    return producer;
  }

  KafkaConsumer<byte[], byte[]> consumer(int number) {
    Map<String, Object> settings = new HashMap<>(connection);
    settings.put("group.id", topic + "-" + number);
    // A fetch that waits at the end of the backlog would delay the next pass.
    if (is("read-backlog")) settings.put("fetch.max.wait.ms", 10);
    var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.assign(partitions);
    for (var partition : partitions) consumer.seek(partition, is("read-backlog") ? 0 : 1);
    consumer.commitSync();
    return consumer;
  }

  /** Runs the load, and waits until all that was sent is acknowledged and read. Returns a `WindowResult` of java-clients.ts. */
  Map<String, Number> window(long milliseconds, int rate) throws Exception {
    double requestsBefore = requests();
    Tally tally = new Tally();
    long begun = System.nanoTime(), end = begun + milliseconds * 1_000_000;
    List<Future<?>> writing = new ArrayList<>(), reading = new ArrayList<>();
    for (var consumer : consumers.subList(0, load.readers)) reading.add(threads.submit(() -> read(consumer, tally)));
    for (int number = 0; number < load.writers; number++) {
      int writer = number;
      writing.add(threads.submit(() -> write(writer, rate, end, tally)));
    }
    for (var one : writing) one.get();
    tally.isWritten = true;
    if (tally.refusal != null) throw tally.refusal;
    for (var one : reading) one.get();
    long done = tally.done.get();
    long records = is("transaction") ? done * RECORDS_OF_TRANSACTION : is("commit") || is("read-backlog") ? 0 : done;
    return played(tally, Math.max(end, tally.lastNanos.get()) - begun, requestsBefore, records);
  }

  Map<String, Number> played(Tally tally, long nanos, double requestsBefore, long records) {
    long[] sorted = tally.latencies.stream().mapToLong(Long::longValue).sorted().toArray();
    return Map.of(
        "done", tally.done.get(),
        "seconds", nanos / 1e9,
        "requests", requests() - requestsBefore,
        "producedBytes", records * load.recordBytes,
        "medianMs", percentileMs(sorted, 0.5),
        "p99Ms", percentileMs(sorted, 0.99));
  }

  Void write(int writer, int rate, long end, Tally tally) throws Exception {
    long pause = rate == 0 ? 0 : 1_000_000_000L * load.writers / rate;
    long next = System.nanoTime() + pause * writer / load.writers;
    for (long number = writer * 1_000_000L; System.nanoTime() < end && !Thread.interrupted(); number++) {
      if (pause > 0) LockSupport.parkNanos(next - System.nanoTime());
      // A latency begins when the record was due, or a producer that blocks would hide the delay of the records behind.
      step(writer, number, pause > 0 ? Math.min(next, System.nanoTime()) : System.nanoTime(), tally);
      next += pause;
    }
    if (is("send")) producers.get(writer).flush();
    return null;
  }

  void step(int writer, long number, long begun, Tally tally) throws Exception {
    switch (load.step) {
      case "send" -> {
        producers.get(writer).send(record(number, begun), (answer, error) -> {
          if (error != null) tally.refusal = error;
          else tally.finish(1);
          if (load.readers == 0 && number % TIMED == 0) tally.time(begun);
        });
        return;
      }
      case "read-backlog" -> {
        tally.finish(readBacklog(consumers.get(writer)));
        return;
      }
      case "send-and-wait" -> producers.get(writer).send(record(number, begun)).get();
      case "commit" -> consumers.get(writer).commitSync(Map.of(partitions.get(0), new OffsetAndMetadata(number)));
      case "transaction" -> {
        var producer = producers.get(writer);
        producer.beginTransaction();
        for (int at = 0; at < RECORDS_OF_TRANSACTION; at++) producer.send(record(number * RECORDS_OF_TRANSACTION + at, begun));
        producer.commitTransaction();
      }
      default -> throw new IllegalArgumentException("unknown step " + load.step);
    }
    tally.finish(1);
    tally.time(begun);
  }

  /** A partition that was read to its end begins again. */
  int readBacklog(KafkaConsumer<byte[], byte[]> consumer) {
    var records = consumer.poll(POLL);
    for (var partition : records.partitions())
      if (consumer.position(partition) >= backlogEnds.get(partition)) consumer.seek(partition, 0);
    return records.count();
  }

  void read(KafkaConsumer<byte[], byte[]> consumer, Tally tally) {
    for (long read = 0; !tally.isWritten || read < tally.done.get(); ) {
      var records = consumer.poll(POLL);
      for (var record : records) tally.time(ByteBuffer.wrap(record.value()).getLong());
      read += records.count();
      if (!records.isEmpty()) tally.finish(0);
    }
  }

  /** The first eight bytes of the value have the time of sending. */
  ProducerRecord<byte[], byte[]> record(long number, long begunNanos) {
    byte[] value = values[(int) (number % values.length)].clone();
    ByteBuffer.wrap(value).putLong(begunNanos);
    boolean hasKey = load.readers > 0 || is("transaction");
    return new ProducerRecord<>(topic, hasKey ? Long.toString(number).getBytes() : null, value);
  }

  List<Metric> metrics() {
    List<Metric> metrics = new ArrayList<>();
    for (var producer : producers) metrics.addAll(producer.metrics().values());
    for (var consumer : consumers) metrics.addAll(consumer.metrics().values());
    return metrics;
  }

  /** The requests of all kinds that the clients have sent. */
  double requests() {
    return metrics().stream()
        .filter(metric -> metric.metricName().name().equals("request-total") && !metric.metricName().group().contains("node"))
        .mapToDouble(metric -> (Double) metric.metricValue())
        .sum();
  }

  /** Also ends a window that has failed. */
  void close() throws InterruptedException {
    threads.shutdownNow();
    for (var producer : producers) producer.close(Duration.ZERO);
    threads.awaitTermination(5, TimeUnit.SECONDS);
    for (var consumer : consumers) consumer.close(CloseOptions.timeout(Duration.ZERO));
  }

  boolean is(String step) {
    return load.step.equals(step);
  }

  static double percentileMs(long[] sortedNanos, double share) {
    return sortedNanos.length == 0 ? 0 : sortedNanos[(int) (sortedNanos.length * share)] / 1e6;
  }

  /** Text that compresses about as well as JSON. */
  static byte[][] values(int bytes) {
    Random random = new Random(1);
    byte[][] values = new byte[4096][];
    for (int at = 0; at < values.length; at++) {
      StringBuilder text = new StringBuilder();
      while (text.length() < bytes)
        text.append("{\"order\":" + random.nextInt(1 << 30) + ",\"status\":\"paid\",\"customer\":\"c-" + random.nextInt(9999) + "\"},");
      values[at] = Arrays.copyOf(text.toString().getBytes(), bytes);
    }
    return values;
  }
}
