import java.time.Duration;
import java.util.*;
import java.util.function.Supplier;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;
import org.testcontainers.DockerClientFactory;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.kafka.*;
import org.testcontainers.utility.DockerImageName;

class Orders {
  public static void main(String[] args) throws Exception {
    // The search for the engine does not count towards the time to ready.
    DockerClientFactory.instance().client();
    var image = DockerImageName.parse(args[0]);
    var apache = new KafkaContainer(image.asCompatibleSubstituteFor("apache/kafka"));
    use(apache.withNetworkMode(args[1]), apache::getBootstrapServers);
    var confluent = new ConfluentKafkaContainer(image.asCompatibleSubstituteFor("confluentinc/cp-kafka"));
    use(confluent.withNetworkMode(args[1]), confluent::getBootstrapServers);
  }

  static void use(GenericContainer<?> container, Supplier<String> bootstrap) throws Exception {
    try (container) {
      long started = System.nanoTime();
      container.start();
      long ms = (System.nanoTime() - started) / 1_000_000;
      Map<String, Object> settings =
          Map.of("bootstrap.servers", bootstrap.get(), "group.id", "billing", "auto.offset.reset", "earliest");
      try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
          var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
        producer.send(new ProducerRecord<>("orders", "order 1")).get();
        consumer.subscribe(List.of("orders"));
        var value = consumer.poll(Duration.ofMinutes(2)).iterator().next().value();
        System.out.printf("Java, %s: ready in %d ms, read %s%n", container.getClass().getSimpleName(), ms, value);
      }
    }
  }
}
