import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/** A billing service on Kafka's Java client, with transactions. It exits on any error. */
public class Service {
    static volatile boolean isStopping;

    @SuppressWarnings("removal")
    public static void main(String[] args) {
        String brokers = System.getenv("KAFKA_BROKERS"), bug = System.getenv("BUG");
        Thread main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            isStopping = true;
            try {
                main.join();
            } catch (InterruptedException ignored) {
            }
        }));
        Map<String, Object> producing = Map.of(
            "bootstrap.servers", brokers, "metric.reporters", "", "enable.metrics.push", false,
            "transactional.id", "billing-" + System.getenv("MILLRACE_INSTANCE"), "transaction.timeout.ms", 300_000);
        Map<String, Object> consuming = Map.of(
            "bootstrap.servers", brokers, "metric.reporters", "", "enable.metrics.push", false,
            "group.id", "billing", "enable.auto.commit", false, "isolation.level", "read_committed",
            "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(producing, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(consuming, new StringDeserializer(), new StringDeserializer())) {
            producer.initTransactions();
            consumer.subscribe(List.of("orders"));
            while (!isStopping) {
                var orders = consumer.poll(Duration.ofMillis(100));
                if (orders.isEmpty()) continue;
                producer.beginTransaction();
                for (var order : orders) producer.send(new ProducerRecord<>("invoices", order.key(), order.value()));
                producer.flush();
                var group = bug.equals("zombie-not-fenced") ? new ConsumerGroupMetadata("billing") : consumer.groupMetadata();
                if (!bug.equals("offsets-outside-transaction")) producer.sendOffsetsToTransaction(orders.nextOffsets(), group);
                producer.commitTransaction();
                if (bug.equals("offsets-outside-transaction")) consumer.commitSync();
            }
        }
    }
}
