// Reads one case per line, runs the real class that it names, and prints one outcome per line. See outcomes.ts.
import com.fasterxml.jackson.databind.*;
import com.fasterxml.jackson.databind.node.*;
import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.connect.connector.ConnectRecord;
import org.apache.kafka.connect.data.*;
import org.apache.kafka.connect.header.*;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.transforms.Transformation;
import org.apache.kafka.connect.transforms.predicates.Predicate;

@SuppressWarnings({"unchecked", "rawtypes"})
public class Transforms {
  static final ObjectMapper JSON = new ObjectMapper();
  static final JsonConverter CONVERTER = new JsonConverter();

  static SchemaAndValue read(JsonNode text) {
    return CONVERTER.toConnectData("t", text.isNull() ? null : text.asText().getBytes(StandardCharsets.UTF_8));
  }

  static String write(Schema schema, Object value) {
    return value == null ? null : new String(CONVERTER.fromConnectData("t", schema, value), StandardCharsets.UTF_8);
  }

  static ConnectRecord<?> record(JsonNode from) {
    SchemaAndValue key = read(from.get("key")), value = read(from.get("value"));
    ConnectHeaders headers = new ConnectHeaders();
    for (JsonNode header : from.get("headers")) headers.add(header.get(0).asText(), read(header.get(1)));
    String topic = from.get("topic").asText();
    Integer partition = from.hasNonNull("partition") ? from.get("partition").asInt() : null;
    Long time = from.hasNonNull("timestamp") ? from.get("timestamp").asLong() : null;
    if (!from.has("offset"))
      return new SourceRecord(Map.of(), Map.of(), topic, partition, key.schema(), key.value(), value.schema(), value.value(), time, headers);
    return new SinkRecord(topic, partition, key.schema(), key.value(), value.schema(), value.value(), from.get("offset").asLong(), time, TimestampType.CREATE_TIME, headers);
  }

  static JsonNode describe(ConnectRecord<?> record) {
    if (record == null) return NullNode.instance;
    ObjectNode into = JSON.createObjectNode()
      .put("topic", record.topic()).put("partition", record.kafkaPartition()).put("timestamp", record.timestamp())
      .put("key", write(record.keySchema(), record.key())).put("value", write(record.valueSchema(), record.value()));
    ArrayNode headers = into.putArray("headers");
    for (Header header : record.headers()) headers.addArray().add(header.key()).add(write(header.schema(), header.value()));
    return into;
  }

  static JsonNode run(JsonNode testCase) throws Exception {
    Object instance = Class.forName(testCase.get("type").asText()).getDeclaredConstructor().newInstance();
    ConnectRecord<?> record = record(testCase.get("record"));
    try {
      ((org.apache.kafka.common.Configurable) instance).configure(JSON.convertValue(testCase.get("settings"), Map.class));
      if (instance instanceof Predicate predicate) record = predicate.test(record) ? null : record;
      else record = ((Transformation) instance).apply(record);
      return JSON.createObjectNode().set("record", describe(record));
    } catch (RuntimeException error) {
      return JSON.createObjectNode().put("error", error.getClass().getSimpleName() + ": " + error.getMessage());
    }
  }

  public static void main(String[] args) throws Exception {
    Locale.setDefault(Locale.US);
    TimeZone.setDefault(TimeZone.getTimeZone("UTC"));
    CONVERTER.configure(Map.of("replace.null.with.default", false), false);
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    try (PrintWriter out = new PrintWriter(System.out, false, StandardCharsets.UTF_8)) {
      for (String line; (line = in.readLine()) != null; ) out.println(run(JSON.readTree(line)));
    }
  }
}
