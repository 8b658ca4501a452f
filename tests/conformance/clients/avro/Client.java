// Apache Avro's side of tests/conformance/avro. It answers each line of JSON with a line of JSON.
// "judge" compares two schemas and writes a random value; "read" decodes what Taffrail encoded.
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;
import org.apache.avro.SchemaCompatibility.SchemaCompatibilityType;
import org.apache.avro.SchemaCompatibility.SchemaIncompatibilityType;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.BinaryDecoder;
import org.apache.avro.io.DatumReader;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.Encoder;
import org.apache.avro.io.EncoderFactory;

public class Client {
  static final ObjectMapper JSON = new ObjectMapper();
  static final HexFormat HEX = HexFormat.of();
  // Its blocks are so small that many arrays have several, each with a negative count.
  static final EncoderFactory ENCODERS = new EncoderFactory().configureBlockSize(64);
  // The library's older reader fails on some records that refer to each other.
  static final GenericData DATA = new GenericData().setFastReaderEnabled(true);
  static final double[] EDGES = {
    0.0, -0.0, 1e7, 9999999, 0.001, 0.00099, Double.NaN, Double.POSITIVE_INFINITY,
    Double.NEGATIVE_INFINITY, Double.MAX_VALUE, Double.MIN_VALUE, Float.MAX_VALUE, Float.MIN_VALUE
  };
  static final int[] CHARACTERS = "az \"\\/\n\0\177\u00e9\u20ac\ud83d\ude00".codePoints().toArray();

  public static void main(String[] args) throws IOException {
    // Evolved schemas have logical types that do not fit, and each would cause a warning.
    System.setProperty("org.slf4j.simpleLogger.log.org.apache.avro.LogicalTypes", "error");
    var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = lines.readLine()) != null; ) {
      JsonNode question = JSON.readTree(line);
      ObjectNode answer = args[0].equals("judge") ? judge(question) : read(question);
      System.out.write(JSON.writeValueAsBytes(answer));
      System.out.write('\n');
    }
    System.out.flush();
  }

  // Confluent's registry does not check defaults either, unless it is asked to normalize.
  static Schema parse(JsonNode question, String role) {
    return new Schema.Parser().setValidateDefaults(false).parse(question.get(role).asText());
  }

  static ObjectNode judge(JsonNode question) throws IOException {
    Schema reader = parse(question, "reader");
    Schema writer = parse(question, "writer");
    ObjectNode answer = JSON.createObjectNode();
    answer.put("reader", reader.toString()).put("writer", writer.toString());
    compare(reader, writer, answer);

    Schema author = question.get("author").asText().equals("reader") ? reader : writer;
    Object value = generate(author, new Random(question.get("seed").asLong()), 0);
    var out = new ByteArrayOutputStream();
    Encoder plain = ENCODERS.binaryEncoder(out, null);
    answer.put("binary", HEX.formatHex(write(author, value, plain, out)));
    Encoder blocking = ENCODERS.blockingBinaryEncoder(out, null);
    answer.put("payload", HEX.formatHex(write(author, value, blocking, out)));
    return answer.put("json", json(author, value));
  }

  static String json(Schema schema, Object value) throws IOException {
    var out = new ByteArrayOutputStream();
    byte[] json = write(schema, value, ENCODERS.jsonEncoder(schema, out), out);
    return new String(json, StandardCharsets.UTF_8);
  }

  static void compare(Schema reader, Schema writer, ObjectNode answer) {
    ArrayNode rules = answer.putArray("rules");
    try {
      var result = SchemaCompatibility.checkReaderWriterCompatibility(reader, writer);
      answer.put("compatible", result.getType() == SchemaCompatibilityType.COMPATIBLE);
      for (var reason : result.getResult().getIncompatibilities()) {
        // For a missing field whose enum has a default, the library compares the enum with the
        // writer's record. The verdict is right, but the rule misleads.
        boolean misleading =
            reason.getType() == SchemaIncompatibilityType.TYPE_MISMATCH
                && reason.getReaderFragment().getType() == Schema.Type.ENUM
                && reason.getWriterFragment().getType() == Schema.Type.RECORD;
        if (!misleading) rules.add(reason.getType().name());
      }
    } catch (AvroRuntimeException e) {
      if (!e.getMessage().contains("matches multiple fields")) throw e;
      answer.put("compatible", false);
    }
  }

  static byte[] write(Schema schema, Object value, Encoder encoder, ByteArrayOutputStream out)
      throws IOException {
    new GenericDatumWriter<Object>(schema).write(value, encoder);
    encoder.flush();
    byte[] bytes = out.toByteArray();
    out.reset();
    return bytes;
  }

  static ObjectNode read(JsonNode question) {
    Schema schema = parse(question, "schema");
    ObjectNode answer = JSON.createObjectNode();
    try {
      answer.put("json", json(schema, decode(schema, question.get("from_standard"))));
      if (question.has("from_plain")) decode(schema, question.get("from_plain"));
    } catch (IOException | RuntimeException e) {
      answer.put("error", e.toString());
    }
    return answer;
  }

  static Object decode(Schema schema, JsonNode hex) throws IOException {
    BinaryDecoder decoder = DecoderFactory.get().binaryDecoder(HEX.parseHex(hex.asText()), null);
    DatumReader<?> reader = DATA.createDatumReader(schema);
    Object value = reader.read(null, decoder);
    if (!decoder.isEnd()) throw new IOException("bytes remain after the value");
    return value;
  }

  // The library's RandomData has no extreme numbers and no characters that need escapes.
  static Object generate(Schema schema, Random random, int depth) {
    boolean deep = depth > 6;
    switch (schema.getType()) {
      case BOOLEAN:
        return random.nextBoolean();
      case INT:
        return random.nextInt() >> random.nextInt(32);
      case LONG:
        return random.nextLong() >> random.nextInt(64);
      case FLOAT:
        // The sum turns -0.0 into 0.0, as the library's JSON encoder does with a float.
        return 0f + (random.nextBoolean() ? (float) real(random) : finite(random.nextInt()));
      case DOUBLE:
        return random.nextBoolean() ? real(random) : finite(random.nextLong());
      case STRING:
        return text(random);
      case BYTES:
        return ByteBuffer.wrap(bytes(random, random.nextInt(8)));
      case FIXED:
        return new GenericData.Fixed(schema, bytes(random, schema.getFixedSize()));
      case ENUM:
        List<String> symbols = schema.getEnumSymbols();
        return new GenericData.EnumSymbol(schema, symbols.get(random.nextInt(symbols.size())));
      case ARRAY:
        List<Object> items = new ArrayList<>();
        for (int n = deep ? 0 : random.nextInt(4); n > 0; n--)
          items.add(generate(schema.getElementType(), random, depth + 1));
        return items;
      case MAP:
        Map<String, Object> entries = new LinkedHashMap<>();
        for (int n = deep ? 0 : random.nextInt(4); n > 0; n--)
          entries.put(text(random), generate(schema.getValueType(), random, depth + 1));
        return entries;
      case UNION:
        if (deep && schema.isNullable()) return null;
        List<Schema> branches = schema.getTypes();
        return generate(branches.get(random.nextInt(branches.size())), random, depth + 1);
      case RECORD:
        GenericData.Record record = new GenericData.Record(schema);
        for (Schema.Field field : schema.getFields())
          record.put(field.pos(), generate(field.schema(), random, depth + 1));
        return record;
      default:
        return null;
    }
  }

  static double real(Random random) {
    if (random.nextBoolean()) return EDGES[random.nextInt(EDGES.length)];
    return random.nextInt(100_000) * Math.pow(10, random.nextInt(16) - 9);
  }

  static float finite(int bits) {
    float value = Float.intBitsToFloat(bits);
    return Float.isNaN(value) ? 1 : value;
  }

  static double finite(long bits) {
    double value = Double.longBitsToDouble(bits);
    return Double.isNaN(value) ? 1 : value;
  }

  static String text(Random random) {
    var text = new StringBuilder();
    for (int n = random.nextInt(6); n > 0; n--)
      text.appendCodePoint(CHARACTERS[random.nextInt(CHARACTERS.length)]);
    return text.toString();
  }

  static byte[] bytes(Random random, int size) {
    byte[] bytes = new byte[size];
    random.nextBytes(bytes);
    return bytes;
  }
}
