import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import java.util.Random;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Produces at the full rate with the default settings. Usage: DefaultProducer.java BOOTSTRAP BYTES. For each line "TOPIC RECORDS" of the
 * standard input it sends that many records without keys, and prints the records per second.
 */
public final class DefaultProducer {
    public static void main(String[] arguments) throws Exception {
        byte[] value = new byte[Integer.parseInt(arguments[1])];
        new Random().nextBytes(value);
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            var record = new ProducerRecord<byte[], byte[]>(words[0], value);
            int records = Integer.parseInt(words[1]);
            // A producer that stayed would ask for its deleted topics, and so create them again.
            try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
                producer.send(record).get();
                long began = System.nanoTime();
                for (int sent = 1; sent < records; sent++) {
                    producer.send(record, (metadata, error) -> {
                        if (error != null) {
                            error.printStackTrace();
                            System.exit(1);
                        }
                    });
                }
                producer.flush();
                System.out.println(records * 1e9 / (System.nanoTime() - began));
            }
        }
    }
}
