import com.fasterxml.jackson.databind.*;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/** The producers and consumers of one load on one cluster. They stay connected until the cluster gets another load. */
public class Clients {
  static final int TRANSACTION_RECORDS = 10, BACKLOG_RECORDS = 300_000, TIMED_EVERY = 16;
  static final Duration POLL = Duration.ofMillis(100);
  static final ExecutorService THREADS = Executors.newCachedThreadPool();

  // These three records are described in loads.ts and java-clients.ts.
  public record Load(
      String title, String step, int partitions, int writers, int recordBytes, boolean hasKeys, int readers, int limitMs,
      Map<String, String> producer) {}
  public record Command(Map<String, String> connection, String topic, Load load, int rate, double seconds) {}
  public record Answer(long done, double seconds, Collection<double[]> samples) {}

  /** Answers each line of JSON with one. The first failure ends the process. */
  public static void main(String[] arguments) {
    var json = new ObjectMapper().disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES);
    Map<Map<String, String>, Clients> byCluster = new HashMap<>();
    try (var lines = new Scanner(System.in)) {
      while (lines.hasNextLine()) {
        Command command = json.readValue(lines.nextLine(), Command.class);
        Clients clients = byCluster.get(command.connection);
        if (clients == null || !clients.load.equals(command.load)) {
          if (clients != null) clients.close();
          byCluster.put(command.connection, clients = new Clients(command));
        }
        System.out.println(json.writeValueAsString(clients.window(command)));
      }
    } catch (Throwable error) {
      error.printStackTrace();
    }
    System.exit(1);
  }

  final String topic;
  final Load load;
  final byte[][] values;
  final List<TopicPartition> partitions = new ArrayList<>();
  final List<KafkaProducer<byte[], byte[]>> producers = new ArrayList<>();
  final List<KafkaConsumer<byte[], byte[]>> consumers = new ArrayList<>();
  final Map<TopicPartition, Long> starts = new HashMap<>(), backlogEnds = new HashMap<>();
  final AtomicLong done = new AtomicLong(), lateAllowed = new AtomicLong();
  final Queue<double[]> samples = new ConcurrentLinkedQueue<>();
  volatile Exception refusal;
  volatile long windowStart;

  /** Uses each partition once, so that no window includes the search for leaders. */
  Clients(Command command) throws Exception {
    topic = command.topic;
    load = command.load;
    values = values(load.recordBytes);
    for (int index = 0; index < load.partitions; index++) partitions.add(new TopicPartition(topic, index));
    boolean isConsuming = is("commit") || is("read-backlog");
    for (int writer = 0; writer < (isConsuming ? 1 : load.writers); writer++) {
      var settings = new HashMap<String, Object>(command.connection);
      settings.put("buffer.memory", 8 << 20);
      settings.putAll(load.producer);
      if (is("transaction")) settings.put("transactional.id", "writer-" + writer);
      producers.add(new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer()));
      if (is("transaction")) producers.get(writer).initTransactions();
    }
    if (is("transaction")) return;
    var first = producers.get(0);
    var sent = partitions.stream().map(to -> first.send(new ProducerRecord<>(topic, to.partition(), null, values[0]))).toList();
    for (var partition : partitions) starts.put(partition, sent.get(partition.partition()).get().offset() + 1);
    if (is("read-backlog")) for (int number = 0; number < BACKLOG_RECORDS; number++) first.send(record(number, 0));
    first.flush();
    for (int reader = 0; reader < (isConsuming ? load.writers : load.readers); reader++) {
      var settings = new HashMap<String, Object>(command.connection);
      settings.put("group.id", "reader-" + reader);
      // A fetch that waits at the end of the backlog would delay the next pass.
      if (is("read-backlog")) settings.put("fetch.max.wait.ms", 10);
      var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
      consumer.assign(partitions);
      starts.forEach(consumer::seek);
      consumer.commitSync();
      consumers.add(consumer);
    }
    if (is("read-backlog")) backlogEnds.putAll(consumers.get(0).endOffsets(partitions));
  }

  /** Runs the load, and waits until all records are acknowledged and read. */
  Answer window(Command command) throws Exception {
    done.set(0);
    samples.clear();
    lateAllowed.set((long) (command.rate * command.seconds / (load.hasKeys ? 1 : TIMED_EVERY) / 100) + 1);
    windowStart = System.nanoTime();
    List<Future<?>> writing = new ArrayList<>(), reading = new ArrayList<>();
    for (int number = 0; number < load.writers; number++) {
      int writer = number;
      writing.add(THREADS.submit(() -> write(writer, command.rate, windowStart + (long) (command.seconds * 1e9))));
    }
    for (var consumer : consumers.subList(0, load.readers)) reading.add(THREADS.submit(() -> read(consumer, writing)));
    for (var writer : writing) writer.get();
    if (refusal != null) throw refusal;
    for (var reader : reading) reader.get();
    return new Answer(done.get(), (System.nanoTime() - windowStart) / 1e9, samples);
  }

  Void write(int writer, int rate, long end) throws Exception {
    long pause = rate == 0 ? 0 : 1_000_000_000L * load.writers / rate;
    long next = System.nanoTime() + pause * writer / load.writers;
    for (long number = writer * 1_000_000L; System.nanoTime() < end && lateAllowed.get() >= 0; number++, next += pause) {
      if (pause > 0) LockSupport.parkNanos(next - System.nanoTime());
      // A latency begins when the record was due, or a producer that blocks would hide the delay of the records behind.
      step(writer, number, pause > 0 ? Math.min(next, System.nanoTime()) : System.nanoTime());
    }
    if (is("send")) producers.get(writer).flush();
    return null;
  }

  void step(int writer, long number, long due) throws Exception {
    switch (load.step) {
      case "send" -> {
        // The loads without keys are so fast that timing every record would slow the producer.
        boolean isTimed = load.readers == 0 && (load.hasKeys || number % TIMED_EVERY == 0);
        producers.get(writer).send(record(number, due), (answer, error) -> {
          if (error != null) refusal = error;
          done.incrementAndGet();
          if (isTimed) time(due);
        });
        return;
      }
      case "read-backlog" -> {
        var consumer = consumers.get(writer);
        var records = consumer.poll(POLL);
        for (var partition : records.partitions())
          if (consumer.position(partition) >= backlogEnds.get(partition)) consumer.seek(partition, starts.get(partition));
        done.addAndGet(records.count());
        return;
      }
      case "send-and-wait" -> producers.get(writer).send(record(number, due)).get();
      case "commit" -> consumers.get(writer).commitSync(Map.of(partitions.get(0), new OffsetAndMetadata(number)));
      case "transaction" -> {
        var producer = producers.get(writer);
        producer.beginTransaction();
        for (int at = 0; at < TRANSACTION_RECORDS; at++) producer.send(record(number * TRANSACTION_RECORDS + at, due));
        producer.commitTransaction();
      }
      default -> throw new IllegalArgumentException("unknown step " + load.step);
    }
    done.incrementAndGet();
    time(due);
  }

  void read(KafkaConsumer<byte[], byte[]> consumer, List<Future<?>> writing) {
    for (long read = 0; !writing.stream().allMatch(Future::isDone) || read < done.get(); ) {
      var records = consumer.poll(POLL);
      for (var record : records) time(ByteBuffer.wrap(record.value()).getLong());
      read += records.count();
    }
  }

  void time(long due) {
    double latencyMs = (System.nanoTime() - due) / 1e6;
    samples.add(new double[] {(due - windowStart) / 1e6, latencyMs});
    if (load.limitMs > 0 && latencyMs > load.limitMs) lateAllowed.decrementAndGet();
  }

  /** The first eight bytes of the value hold the time at which the record was due. */
  ProducerRecord<byte[], byte[]> record(long number, long due) {
    byte[] value = values[(int) (number % values.length)].clone();
    ByteBuffer.wrap(value).putLong(due);
    return new ProducerRecord<>(topic, load.hasKeys ? Long.toString(number).getBytes() : null, value);
  }

  void close() {
    producers.forEach(KafkaProducer::close);
    consumers.forEach(KafkaConsumer::close);
  }

  boolean is(String step) {
    return load.step.equals(step);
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
