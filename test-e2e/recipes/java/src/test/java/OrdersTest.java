import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;
import org.junit.jupiter.api.*;

class OrdersTest {
  static Process dev;
  static String bootstrap;

  @BeforeAll
  static void startMillrace() throws Exception {
    dev = new ProcessBuilder("millrace", "dev", "--port", "0", "--json", "--topic", "orders")
        .redirectError(ProcessBuilder.Redirect.INHERIT).start();
    bootstrap = dev.inputReader().readLine().replaceAll(".*\"bootstrap\":\"([^\"]+)\".*", "$1");
  }

  @AfterAll
  static void stopMillrace() {
    dev.destroy();
  }

  @Test
  void anOrderArrives() throws Exception {
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", "billing", "auto.offset.reset", "earliest");
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      producer.send(new ProducerRecord<>("orders", "order 1")).get();
      consumer.subscribe(List.of("orders"));
      assertEquals("order 1", consumer.poll(Duration.ofMinutes(2)).iterator().next().value());
    }
  }
}
