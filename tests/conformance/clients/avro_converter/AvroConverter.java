import com.fasterxml.jackson.databind.ObjectMapper;
import io.apicurio.registry.utils.converter.avro.AvroData;
import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.Proxy;
import java.net.URI;
import java.util.HashMap;
import java.util.Map;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.storage.Converter;

/** Writes values in Confluent's format, whose own converter is not on Maven Central. */
public class AvroConverter implements Converter {
  private final AvroData data = new AvroData(100);
  private final Map<org.apache.avro.Schema, Integer> ids = new HashMap<>();
  private String registry;

  @Override
  public void configure(Map<String, ?> configs, boolean isKey) {
    registry = (String) configs.get("registry");
  }

  private int register(String topic, org.apache.avro.Schema schema) throws IOException {
    var url = URI.create(registry + "/subjects/" + topic + "-value/versions").toURL();
    var connection = url.openConnection(Proxy.NO_PROXY);
    connection.setDoOutput(true);
    connection.setRequestProperty("Content-Type", "application/json");
    connection.setRequestProperty("Accept", "application/json");
    var json = new ObjectMapper();
    json.writeValue(connection.getOutputStream(), Map.of("schema", schema.toString()));
    return json.readTree(connection.getInputStream()).get("id").asInt();
  }

  @Override
  public byte[] fromConnectData(String topic, Schema schema, Object value) {
    if (value == null) return null;
    var avro = data.fromConnectSchema(schema);
    var bytes = new ByteArrayOutputStream();
    try (var out = new DataOutputStream(bytes)) {
      if (!ids.containsKey(avro)) ids.put(avro, register(topic, avro));
      out.writeByte(0);
      out.writeInt(ids.get(avro));
      var encoder = EncoderFactory.get().directBinaryEncoder(out, null);
      new GenericDatumWriter<>(avro).write(data.fromConnectData(schema, value), encoder);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
    return bytes.toByteArray();
  }

  @Override
  public SchemaAndValue toConnectData(String topic, byte[] value) {
    throw new UnsupportedOperationException("this converter is only for sources");
  }
}
