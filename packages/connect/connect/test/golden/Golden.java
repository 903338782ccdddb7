// Prints what Kafka Connect's own classes make of the values below and of the cases in cases.ts:
// node cases.ts | java -cp "$KAFKA_LIBS/*" Golden.java > kafka.json
import com.fasterxml.jackson.databind.*;
import com.fasterxml.jackson.databind.node.*;
import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.ConnectRecord;
import org.apache.kafka.connect.data.*;
import org.apache.kafka.connect.header.*;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.storage.SimpleHeaderConverter;
import org.apache.kafka.connect.transforms.Transformation;
import org.apache.kafka.connect.transforms.predicates.Predicate;

public class Golden {
  static final ObjectMapper JSON = new ObjectMapper();

  static JsonConverter converter(Object... config) {
    Map<String, Object> all = new HashMap<>();
    for (int at = 0; at < config.length; at += 2) all.put((String) config[at], config[at + 1]);
    JsonConverter converter = new JsonConverter();
    converter.configure(all, false);
    return converter;
  }

  static final JsonConverter WITH = converter("schemas.enable", true);
  static final JsonConverter WITHOUT = converter("schemas.enable", false);
  static final JsonConverter NUMERIC = converter("schemas.enable", false, "decimal.format", "NUMERIC");
  static final JsonConverter NULLS = converter("schemas.enable", false, "replace.null.with.default", false);

  static String text(byte[] bytes) {
    return bytes == null ? null : new String(bytes, StandardCharsets.UTF_8);
  }

  static void value(ArrayNode into, String name, Schema schema, Object value) {
    ObjectNode one = into.addObject();
    one.put("name", name);
    one.put("with", text(WITH.fromConnectData("t", schema, value)));
    one.put("without", text(WITHOUT.fromConnectData("t", schema, value)));
    one.put("numeric", text(NUMERIC.fromConnectData("t", schema, value)));
    one.put("nulls", text(NULLS.fromConnectData("t", schema, value)));
    one.put("header", text(new SimpleHeaderConverter().fromConnectHeader("t", "h", schema, value)));
  }

  static ArrayNode values() {
    ArrayNode all = JSON.createArrayNode();
    value(all, "boolean", Schema.BOOLEAN_SCHEMA, true);
    value(all, "int8", Schema.INT8_SCHEMA, (byte) -128);
    value(all, "int16", Schema.INT16_SCHEMA, (short) 32767);
    value(all, "int32", Schema.INT32_SCHEMA, -2147483648);
    value(all, "int64", Schema.INT64_SCHEMA, 9223372036854775807L);
    for (float f : new float[] {0.1f, 1f, 16777216f, 1.5e-5f, 3.4028235e38f, Float.NaN, -0f}) value(all, "float32 " + f, Schema.FLOAT32_SCHEMA, f);
    for (double d : new double[] {0.1, 1, -0.0, 1e7, 9999999.5, 0.001, 0.00099, 1e21, 1.7976931348623157e308, Double.NEGATIVE_INFINITY, 123456789.125})
      value(all, "float64 " + d, Schema.FLOAT64_SCHEMA, d);
    value(all, "string", Schema.STRING_SCHEMA, "a\"b\\c/\u0000\u001f\u007f\n\t\b\f\r é € 😀 \u2028 <&>");
    value(all, "bytes", Schema.BYTES_SCHEMA, new byte[] {0, 1, -1, 100});
    value(all, "byte buffer", Schema.BYTES_SCHEMA, ByteBuffer.wrap(new byte[] {5, 6}));
    value(all, "optional null", Schema.OPTIONAL_INT32_SCHEMA, null);
    value(all, "no schema, null", null, null);
    value(all, "no schema", null, new LinkedHashMap<>(Map.of("a", Arrays.asList(1L, "x", null, 1.5, true))));
    value(all, "default", SchemaBuilder.int32().optional().defaultValue(7).build(), null);
    value(all, "array", SchemaBuilder.array(Schema.OPTIONAL_STRING_SCHEMA).build(), Arrays.asList("a", null));
    Map<String, Integer> words = new LinkedHashMap<>();
    words.put("b", 1);
    words.put("a", 2);
    value(all, "map", SchemaBuilder.map(Schema.STRING_SCHEMA, Schema.INT32_SCHEMA).build(), words);
    value(all, "map with int keys", SchemaBuilder.map(Schema.INT32_SCHEMA, Schema.STRING_SCHEMA).name("m").build(), new LinkedHashMap<>(Map.of(1, "x")));
    value(all, "map with optional keys", SchemaBuilder.map(Schema.OPTIONAL_STRING_SCHEMA, Schema.STRING_SCHEMA).build(), new LinkedHashMap<>(Map.of("1", "x")));
    for (String text : new String[] {"12.50", "-0.01", "0.00", "128.00", "-128.00", "99999999999999999999.99"})
      value(all, "decimal " + text, Decimal.schema(2), new BigDecimal(text));
    value(all, "decimal without scale", Decimal.schema(0), new BigDecimal("65536"));
    value(all, "date", org.apache.kafka.connect.data.Date.SCHEMA, new java.util.Date(86400000L * 19000));
    value(all, "time", Time.SCHEMA, new java.util.Date(45296789L));
    value(all, "timestamp", Timestamp.SCHEMA, new java.util.Date(1700000000123L));
    value(all, "optional timestamp", Timestamp.builder().optional().build(), null);
    Schema inner = SchemaBuilder.struct().name("Inner").version(3).field("x", Schema.FLOAT64_SCHEMA).optional().build();
    Schema outer = SchemaBuilder.struct().name("shop.Order").version(1).doc("An order").parameter("p", "1").parameter("a", "2")
      .field("id", SchemaBuilder.int64().doc("The id").build())
      .field("note", SchemaBuilder.string().optional().defaultValue("none").build())
      .field("price", Decimal.builder(2).optional().build())
      .field("day", SchemaBuilder.int32().name("io.debezium.time.Date").version(1).optional().build())
      .field("tags", SchemaBuilder.array(Schema.STRING_SCHEMA).optional().defaultValue(List.of("d")).build())
      .field("inner", inner)
      .build();
    value(all, "struct", outer, new Struct(outer).put("id", 5L).put("price", new BigDecimal("1.20")).put("inner", new Struct(inner).put("x", 2d)));
    value(all, "struct with nulls", outer, new Struct(outer).put("id", 6L).put("note", null).put("tags", List.of()));
    value(all, "default struct", SchemaBuilder.struct().field("d", SchemaBuilder.bytes().defaultValue(new byte[] {1}).build())
      .field("t", Timestamp.builder().defaultValue(new java.util.Date(5)).build()).optional().build(), null);
    return all;
  }

  /** Java writes 0.00000010 as 1.0E-7. */
  static final String SMALL = "{\"type\":\"bytes\",\"name\":\"org.apache.kafka.connect.data.Decimal\",\"version\":1,\"parameters\":{\"scale\":\"8\"}}";

  /** What the converter makes of bytes from others. */
  static ArrayNode parsed() {
    ArrayNode all = JSON.createArrayNode();
    String[] texts = {"{\"a\":1,\"b\":[1.5,null,\"x\"],\"c\":{\"d\":true}}", "5", "\"x\"", "null", "{bad", "", "{\"schema\":{\"type\":\"int32\"},\"payload\":5}",
      "{\"schema\":{\"type\":\"int32\"},\"payload\":\"5\"}", "{\"schema\":{\"type\":\"int32\"},\"payload\":null}", "{\"payload\":5}",
      "{\"schema\":{\"type\":\"what\"},\"payload\":5}", "{\"schema\":{\"type\":\"int32\",\"optional\":true},\"payload\":null,\"x\":1}",
      "{\"schema\":null,\"payload\":{\"a\":1}}", "{\"schema\":{\"type\":\"struct\",\"fields\":[{\"type\":\"string\",\"field\":\"a\"}]},\"payload\":{}}",
      "{\"schema\":" + SMALL + ",\"payload\":1.0E-7}", "{\"schema\":" + SMALL + ",\"payload\":0.00000010}"};
    for (String text : texts)
      for (JsonConverter one : new JsonConverter[] {WITH, WITHOUT}) {
        ObjectNode into = all.addObject().put("text", text).put("schemas", one == WITH);
        try {
          SchemaAndValue found = one.toConnectData("t", text.getBytes(StandardCharsets.UTF_8));
          into.put("with", text(WITH.fromConnectData("t", found.schema(), found.value())));
        } catch (Exception error) {
          into.put("error", error.getMessage());
        }
      }
    return all;
  }

  /** The schemas that the header converter finds in text. */
  static ArrayNode headers() {
    ArrayNode all = JSON.createArrayNode();
    String[] texts = {"", "true", "false", "1", "128", "-128", "40000", "3000000000", "99999999999999999999", "1.5", "1.0", "0.1", "1e3", "-0", "007", "abc", "a b", "\"quoted\"", "\"a\\\"b\"", "null", "[1,2]",
      "[1,\"a\"]", "[]", "[1,2.5]", "{\"a\":1}", "{}", "{\"a\":1,\"b\":\"x\"}", "2024-02-12", "12:34:56.789Z", "2024-02-12T12:34:56.789Z", "[unfinished", "1,2", "+5", "NaN", "0x10", "\\\\", "é"};
    SimpleHeaderConverter converter = new SimpleHeaderConverter();
    for (String text : texts) {
      SchemaAndValue found = converter.toConnectHeader("t", "h", text.getBytes(StandardCharsets.UTF_8));
      ObjectNode one = all.addObject().put("text", text);
      if (found == null) found = SchemaAndValue.NULL;
      one.put("back", text(converter.fromConnectHeader("t", "h", found.schema(), found.value())));
      try {
        one.put("with", text(WITH.fromConnectData("t", found.schema(), found.value())));
      } catch (Exception error) {
        // Lists and maps with elements of several types have no complete schema.
        one.put("type", found.schema().type().toString());
      }
    }
    return all;
  }

  static SchemaAndValue read(JsonNode node) throws Exception {
    return node == null || node.isNull() ? SchemaAndValue.NULL : WITH.toConnectData("t", JSON.writeValueAsBytes(node));
  }

  static JsonNode write(Schema schema, Object value) throws Exception {
    byte[] bytes = WITH.fromConnectData("t", schema, value);
    return bytes == null ? NullNode.instance : JSON.readTree(bytes);
  }

  static ConnectRecord<?> record(JsonNode from) throws Exception {
    SchemaAndValue key = read(from.get("key")), value = read(from.get("value"));
    ConnectHeaders headers = new ConnectHeaders();
    if (from.has("headers")) for (JsonNode header : from.get("headers")) headers.add(header.get("key").asText(), read(header.get("value")));
    String topic = from.path("topic").asText("t");
    if (from.path("sink").asBoolean())
      return new SinkRecord(topic, 2, key.schema(), key.value(), value.schema(), value.value(), 7, 1700000000123L, org.apache.kafka.common.record.TimestampType.CREATE_TIME, headers);
    return new SourceRecord(Map.of(), Map.of(), topic, 2, key.schema(), key.value(), value.schema(), value.value(), 1700000000123L, headers);
  }

  static JsonNode described(ConnectRecord<?> record) throws Exception {
    if (record == null) return NullNode.instance;
    ObjectNode into = JSON.createObjectNode().put("topic", record.topic());
    into.put("partition", record.kafkaPartition());
    into.put("timestamp", record.timestamp());
    into.set("key", write(record.keySchema(), record.key()));
    into.set("value", write(record.valueSchema(), record.value()));
    ArrayNode headers = into.putArray("headers");
    for (Header header : record.headers()) headers.addObject().put("key", header.key()).set("value", write(header.schema(), header.value()));
    return into;
  }

  @SuppressWarnings({"unchecked", "rawtypes"})
  static void transform(ObjectNode one) {
    try {
      Map<String, Object> config = JSON.convertValue(one.path("config"), Map.class);
      if (config == null) config = Map.of();
      Object made = Class.forName(one.get("type").asText()).getDeclaredConstructor().newInstance();
      ConnectRecord<?> record = record(one.get("record"));
      if (made instanceof Predicate) {
        ((Predicate) made).configure(config);
        one.put("test", ((Predicate) made).test(record));
      } else {
        ((Transformation) made).configure(config);
        one.set("result", described(((Transformation) made).apply(record)));
      }
    } catch (Exception error) {
      one.put("error", error.getMessage());
    }
  }

  static JsonNode definition(ConfigDef keys) {
    ArrayNode all = JSON.createArrayNode();
    for (ConfigDef.ConfigKey key : keys.configKeys().values()) {
      ObjectNode one = all.addObject().put("name", key.name).put("type", key.type.toString()).put("importance", key.importance.toString());
      if (key.hasDefault()) one.set("default", JSON.valueToTree(key.defaultValue == null ? null : String.valueOf(ConfigDef.convertToString(key.defaultValue, key.type))));
      if (key.validator != null) one.put("validator", key.validator.toString());
    }
    return all;
  }

  public static void main(String[] args) throws Exception {
    ArrayNode cases = (ArrayNode) JSON.readTree(System.in);
    ObjectNode configs = JSON.createObjectNode();
    for (JsonNode one : cases) {
      String type = one.get("type").asText();
      transform((ObjectNode) one);
      if (configs.has(type)) continue;
      Object made = Class.forName(type).getDeclaredConstructor().newInstance();
      configs.set(type, definition(made instanceof Predicate ? ((Predicate<?>) made).config() : ((Transformation<?>) made).config()));
    }
    configs.set("org.apache.kafka.connect.json.JsonConverter", definition(new JsonConverter().config()));
    ObjectNode all = JSON.createObjectNode();
    all.set("values", values());
    all.set("parsed", parsed());
    all.set("headers", headers());
    all.set("transforms", cases);
    all.set("configs", configs);
    JSON.writerWithDefaultPrettyPrinter().writeValue(System.out, all);
  }
}
