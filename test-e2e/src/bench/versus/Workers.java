import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** The members of a share group, which work off a backlog. A job counts when the broker has confirmed its acknowledgement. */
class Workers extends Clients {
  final Admin admin;
  final List<KafkaShareConsumer<byte[], byte[]>> workers = new ArrayList<>();
  /** The jobs that were written and are not done. */
  long backlog;

  Workers(Map<String, String> connection, String topic, Load load, Admin admin) {
    super(connection, topic, load);
    this.admin = admin;
  }

  /** Returns when every worker has done a job, so that no window includes the wait for an assignment. */
  @Override
  void connect(int backlogRecords) throws Exception {
    var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
    admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, topic), List.of(earliest))).all().get();
    producers.add(producer(0));
    for (int number = 0; number < load.writers(); number++) workers.add(worker());
    for (var waiting = new ArrayList<>(workers); !waiting.isEmpty(); ) {
      for (var partition : partitions) producers.get(0).send(new ProducerRecord<>(topic, partition.partition(), null, values[0])).get();
      backlog += partitions.size();
      for (var worker : List.copyOf(waiting)) {
        int done = work(worker);
        backlog -= done;
        if (done > 0) waiting.remove(worker);
      }
    }
  }

  KafkaShareConsumer<byte[], byte[]> worker() {
    Map<String, Object> settings = new HashMap<>(connection);
    settings.put("group.id", topic);
    // A fetch that waits at a finished partition would delay the end of a window.
    settings.put("fetch.max.wait.ms", 50);
    settings.putAll(load.consumer());
    var worker = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    worker.subscribe(List.of(topic));
    return worker;
  }

  /** Fills the backlog up, evenly over the partitions, and returns the bytes written. It runs between windows, so writing is not measured. */
  long refill(int backlogRecords) throws Exception {
    List<Future<RecordMetadata>> sent = new ArrayList<>();
    for (; backlog < backlogRecords; backlog++) {
      int partition = (int) (backlog % partitions.size());
      sent.add(producers.get(0).send(new ProducerRecord<>(topic, partition, null, values[(int) (backlog % values.length)])));
    }
    for (var one : sent) one.get();
    return (long) sent.size() * load.recordBytes();
  }

  /** Ends early if the backlog is done. */
  @Override
  Map<String, Number> window(long milliseconds, int rate) throws Exception {
    double requestsBefore = requests();
    Tally tally = new Tally();
    long begun = System.nanoTime(), end = begun + milliseconds * 1_000_000;
    List<Future<?>> working = new ArrayList<>();
    for (var worker : workers) working.add(threads.submit(() -> workUntil(worker, end, tally)));
    for (var one : working) one.get();
    backlog -= tally.done.get();
    return played(tally, (backlog > 0 ? Math.max(end, tally.lastNanos.get()) : tally.lastNanos.get()) - begun, requestsBefore, 0);
  }

  void workUntil(KafkaShareConsumer<byte[], byte[]> worker, long end, Tally tally) {
    for (long begun; (begun = System.nanoTime()) < end && tally.done.get() < backlog; ) {
      int done = work(worker);
      if (done == 0) continue;
      tally.finish(done);
      tally.time(begun);
    }
  }

  /** Accepts the records of one poll. Those whose acknowledgement fails are delivered again, and count then. */
  static int work(KafkaShareConsumer<byte[], byte[]> worker) {
    var records = worker.poll(POLL);
    if (records.isEmpty()) return 0;
    return worker.commitSync().entrySet().stream()
        .filter(result -> result.getValue().isEmpty())
        .mapToInt(result -> records.records(result.getKey().topicPartition()).size())
        .sum();
  }

  @Override
  List<Metric> metrics() {
    return workers.stream().<Metric>flatMap(worker -> worker.metrics().values().stream()).toList();
  }

  @Override
  void close() throws InterruptedException {
    super.close();
    for (var worker : workers) worker.close(Duration.ofSeconds(1));
  }
}
