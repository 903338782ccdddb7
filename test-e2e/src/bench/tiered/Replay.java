import java.time.Duration;
import java.util.*;
import java.util.stream.*;
import java.util.zip.CRC32;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Arguments: bootstrap, topic, partitions, and the records to read of each. Prints an empty line when it starts to read, and then a `Replay` of replays.ts. */
public class Replay {
  public static void main(String[] args) {
    var partitions = IntStream.range(0, Integer.parseInt(args[2])).mapToObj(at -> new TopicPartition(args[1], at)).toList();
    long end = Long.parseLong(args[3]);
    var digests = partitions.stream().map(partition -> new CRC32()).toList();
    Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "auto.offset.reset", "none");
    try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      System.out.println();
      long start = System.nanoTime();
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      while (consumer.paused().size() < partitions.size()) {
        for (var record : consumer.poll(Duration.ofSeconds(1))) {
          if (record.offset() >= end - 1) consumer.pause(List.of(partitions.get(record.partition())));
          if (record.offset() >= end) continue;
          digests.get(record.partition()).update(Long.toString(record.offset()).getBytes());
          digests.get(record.partition()).update(record.value());
        }
      }
      double seconds = (System.nanoTime() - start) / 1e9;
      System.out.println("{\"seconds\":" + seconds + ",\"digests\":" + digests.stream().map(CRC32::getValue).toList() + "}");
    }
  }
}
