import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.HashMap;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Takes SETTING=VALUE... TOPIC. Sends a record for each line "PARTITION KEY VALUE", and prints "KEY ok" or "KEY fail". */
public class Send {
  public static void main(String[] args) throws Exception {
    var text = new StringSerializer();
    var settings = new HashMap<String, Object>();
    for (var setting : Arrays.copyOf(args, args.length - 1)) settings.put(setting.split("=")[0], setting.split("=")[1]);
    var producer = new KafkaProducer<>(settings, text, text);
    new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split(" ")).forEach(words ->
        producer.send(
            new ProducerRecord<>(args[args.length - 1], Integer.valueOf(words[0]), words[1], words[2]),
            (metadata, error) -> System.out.println(words[1] + (error == null ? " ok" : " fail"))));
  }
}
