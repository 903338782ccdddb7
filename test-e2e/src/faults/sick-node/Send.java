import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Sends a record for each line "PARTITION KEY VALUE", and prints "KEY ok" or "KEY fail". */
public class Send {
  public static void main(String[] args) throws Exception {
    var text = new StringSerializer();
    var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", args[0]), text, text);
    new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split(" ")).forEach(words ->
        producer.send(
            new ProducerRecord<>(args[1], Integer.valueOf(words[0]), words[1], words[2]),
            (metadata, error) -> System.out.println(words[1] + (error == null ? " ok" : " fail"))));
  }
}
