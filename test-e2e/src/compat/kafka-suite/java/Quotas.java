package suite;

import kafka.api.QuotaTestClients;
import org.apache.kafka.common.metrics.KafkaMetric;
import org.apache.kafka.server.quota.QuotaType;

public final class Quotas {
  /** Returns the client's metric of the longest throttle time that a broker has sent it. */
  public static KafkaMetric throttleTime(QuotaTestClients clients, QuotaType type) {
    var metrics =
        type == QuotaType.PRODUCE ? clients.producer().metrics() : clients.consumer().metrics();
    return (KafkaMetric)
        metrics.values().stream()
            .filter(metric -> metric.metricName().name().endsWith("-throttle-time-max"))
            .findAny()
            .orElseThrow();
  }
}
