// Confluent's Java client, as Flink's format avro-confluent uses it. lib/cases/schema_drivers.py
// describes the requests.
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchema;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.SchemaRegistryClient;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.entities.SchemaReference;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.exceptions.RestClientException;
import org.apache.flink.avro.registry.confluent.shaded.org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.flink.avro.registry.confluent.shaded.org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.flink.avro.registry.confluent.shaded.org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.flink.avro.registry.confluent.shaded.org.apache.kafka.common.TopicPartition;
import org.apache.flink.avro.registry.confluent.shaded.org.apache.kafka.common.protocol.Errors;
import org.apache.flink.avro.registry.confluent.shaded.org.apache.kafka.common.security.scram.ScramLoginModule;
import org.apache.flink.avro.registry.confluent.shaded.org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.flink.avro.registry.confluent.shaded.org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.flink.avro.shaded.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.avro.shaded.com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.flink.avro.shaded.org.apache.avro.Schema;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumReader;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumWriter;
import org.apache.flink.avro.shaded.org.apache.avro.io.DecoderFactory;
import org.apache.flink.avro.shaded.org.apache.avro.io.EncoderFactory;
import org.apache.flink.formats.avro.registry.confluent.ConfluentSchemaRegistryCoder;

public final class Client {
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final Map<String, Object> CONFIG = new HashMap<>();
  private static KafkaProducer<byte[], byte[]> producer;
  private static KafkaConsumer<byte[], byte[]> consumer;
  private static SchemaRegistryClient registry;

  private static AvroSchema schema(JsonNode request) throws Exception {
    List<SchemaReference> references = new ArrayList<>();
    Map<String, String> texts = new HashMap<>();
    for (JsonNode each : request.get("imports")) {
      String name = each.get("name").asText();
      AvroSchema imported = new AvroSchema(each.get("schema").asText());
      registry.register(name, imported);
      references.add(new SchemaReference(name, name, registry.getVersion(name, imported)));
      texts.put(name, imported.canonicalString());
    }
    return new AvroSchema(request.get("schema").asText(), references, texts, null);
  }

  private static Object write(JsonNode request) throws Exception {
    String topic = request.get("topic").asText();
    String subject = topic + "-value";
    String mode = request.get("mode").asText();
    boolean normalize = request.get("normalize").asBoolean();
    AvroSchema schema = schema(request);
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    if (mode.equals("register") && !normalize && schema.references().isEmpty()) {
      new ConfluentSchemaRegistryCoder(subject, registry).writeSchema(schema.rawSchema(), out);
    } else {
      // Flink has none of these options, so the client is called directly.
      int id = switch (mode) {
        case "register" -> registry.register(subject, schema, normalize);
        case "lookup" -> registry.getId(subject, schema, normalize);
        default -> registry.getLatestSchemaMetadata(subject).getId();
      };
      if (mode.equals("latest")) schema = (AvroSchema) registry.getSchemaById(id);
      out.write(ByteBuffer.allocate(5).put((byte) 0).putInt(id).array());
    }
    Schema raw = schema.rawSchema();
    var text = DecoderFactory.get().jsonDecoder(raw, request.get("tagged").toString());
    Object value = new GenericDatumReader<Object>(raw).read(null, text);
    new GenericDatumWriter<Object>(raw).write(value, EncoderFactory.get().directBinaryEncoder(out, null));
    byte[] data = out.toByteArray();
    long offset = producer.send(new ProducerRecord<>(topic, data)).get().offset();
    return Map.of("id", ByteBuffer.wrap(data).getInt(1), "offset", offset);
  }

  private static Object read(JsonNode request) throws Exception {
    TopicPartition partition = new TopicPartition(request.get("topic").asText(), 0);
    consumer.assign(List.of(partition));
    consumer.seek(partition, request.get("offset").asLong());
    var in = new ByteArrayInputStream(consumer.poll(Duration.ofSeconds(30)).iterator().next().value());
    Schema schema = new ConfluentSchemaRegistryCoder(registry).readSchema(in);
    var bytes = DecoderFactory.get().binaryDecoder(in, null);
    return JSON.readTree(new GenericDatumReader<Object>(schema).read(null, bytes).toString());
  }

  private static Object answer(JsonNode request) throws Exception {
    String subject = request.path("subject").asText();
    boolean permanent = request.path("permanent").asBoolean();
    switch (request.get("do").asText()) {
      case "write":
        return write(request);
      case "read":
        return read(request);
      case "compatible":
        return registry.testCompatibilityVerbose(subject, schema(request)).isEmpty();
      case "level":
        registry.updateCompatibility(subject, request.get("level").asText());
        return registry.getCompatibility(subject);
      case "mode":
        registry.setMode(request.get("mode").asText(), subject);
        return registry.getMode(subject);
      case "subjects":
        return registry.getAllSubjects();
      case "versions":
        return registry.getAllVersions(subject);
      case "uses":
        return registry.getAllVersionsById(request.get("id").asInt()).stream()
            .map(v -> List.<Object>of(v.getSubject(), v.getVersion())).toList();
      case "delete_version":
        return registry.deleteSchemaVersion(subject, request.get("version").asText(), permanent);
      case "delete_subject":
        return registry.deleteSubject(subject, permanent);
      case "texts":
        AvroSchema schema = schema(request);
        return List.of(schema.canonicalString(), schema.normalize().canonicalString());
      default:
        throw new IllegalArgumentException(request.toString());
    }
  }

  private static Object failure(Exception e) {
    for (Throwable cause = e; cause != null; cause = cause.getCause())
      if (cause instanceof RestClientException r)
        return Map.of("status", r.getStatus(), "code", r.getErrorCode(), "error", r.getMessage());
    if (e instanceof ExecutionException)
      return Map.of("code", Errors.forException(e.getCause()).code(), "error", e.toString());
    return Map.of("error", e + ": " + e.getCause());
  }

  public static void main(String[] arguments) throws Exception {
    Map<String, Object> kafka = new HashMap<>(Map.of("bootstrap.servers", arguments[1]));
    if (arguments.length > 2) {
      String login = "%s required username=\"%s\" password=\"%s\";"
          .formatted(ScramLoginModule.class.getName(), arguments[2], arguments[3]);
      kafka.putAll(Map.of("security.protocol", "SASL_SSL", "sasl.mechanism", "SCRAM-SHA-512",
          "sasl.jaas.config", login, "ssl.truststore.type", "PEM",
          "ssl.truststore.location", arguments[4]));
      // `taffrail up --secure` writes the same properties.
      CONFIG.putAll(Map.of("basic.auth.credentials.source", "SASL_INHERIT", "sasl.jaas.config", login,
          "schema.registry.ssl.truststore.type", "PEM",
          "schema.registry.ssl.truststore.location", arguments[4]));
    }
    producer = new KafkaProducer<>(kafka, new ByteArraySerializer(), new ByteArraySerializer());
    kafka.put("fetch.max.wait.ms", 10);
    consumer = new KafkaConsumer<>(kafka, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = input.readLine()) != null; ) {
      // A new client has no cache, so the registry is really asked.
      registry = new CachedSchemaRegistryClient(arguments[0], 100, CONFIG);
      Object answer;
      try {
        answer = Map.of("result", answer(JSON.readTree(line)));
      } catch (Exception e) {
        answer = failure(e);
      }
      System.out.write(JSON.writeValueAsBytes(answer));
      System.out.println();
    }
    System.exit(0);
  }
}
