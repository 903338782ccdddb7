import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.HexFormat;
import java.util.Scanner;
import org.apache.flink.avro.shaded.org.apache.avro.Schema;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumReader;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericRecord;
import org.apache.flink.avro.shaded.org.apache.avro.io.DecoderFactory;
import org.apache.flink.formats.avro.registry.confluent.ConfluentRegistryAvroDeserializationSchema;
import org.apache.flink.formats.avro.registry.confluent.ConfluentRegistryAvroSerializationSchema;

/** The Avro format of Flink, with Confluent's client for Java in it. */
public class Flink {
  private static final ObjectMapper JSON = new ObjectMapper();

  public static void main(String[] arguments) throws Exception {
    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      ObjectNode answer = JSON.createObjectNode();
      try {
        answer(JSON.readTree(lines.nextLine()), arguments[0], answer);
      } catch (Throwable error) {
        answer.put("error", error + ", caused by " + error.getCause());
      }
      System.out.println(answer);
    }
    System.exit(0);
  }

  private static void answer(JsonNode request, String url, ObjectNode answer) throws Exception {
    Schema schema = new Schema.Parser().parse(request.get("schema").asText());
    if (request.has("record")) {
      byte[] record = HexFormat.of().parseHex(request.get("record").asText());
      GenericRecord value = ConfluentRegistryAvroDeserializationSchema.forGeneric(schema, url).deserialize(record);
      answer.set("value", JSON.readTree(value.toString()));
      return;
    }
    // Avro's JSON names the type of a value that may be null.
    ObjectNode value = request.get("value").deepCopy();
    value.set("name", JSON.createObjectNode().set("string", value.get("name")));
    var decoder = DecoderFactory.get().jsonDecoder(schema, value.toString());
    GenericRecord record = new GenericDatumReader<GenericRecord>(schema).read(null, decoder);
    String subject = request.get("topic").asText() + "-value";
    byte[] bytes = ConfluentRegistryAvroSerializationSchema.forGeneric(subject, schema, url).serialize(record);
    answer.put("record", HexFormat.of().formatHex(bytes));
  }
}
