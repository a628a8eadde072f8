import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Measures the time from a producer to a consumer at a fixed rate. Usage: EndToEnd.java BOOTSTRAP TOPIC RATE BYTES. For each line of the
 * standard input it sends that many records, and prints their p50 and p99 in milliseconds, counted from the time when each was due.
 */
public final class EndToEnd {
    public static void main(String[] arguments) throws Exception {
        String topic = arguments[1];
        long interval = 1_000_000_000L / Long.parseLong(arguments[2]);
        int bytes = Integer.parseInt(arguments[3]);
        Map<String, Object> reading = Map.of("bootstrap.servers", arguments[0]);
        Map<String, Object> writing = Map.of("bootstrap.servers", arguments[0], "linger.ms", 0);
        try (var producer = new KafkaProducer<>(writing, new ByteArraySerializer(), new ByteArraySerializer());
                var consumer = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            List<TopicPartition> partitions =
                    producer.partitionsFor(topic).stream().map(found -> new TopicPartition(topic, found.partition())).toList();
            consumer.assign(partitions);
            partitions.forEach(consumer::position);
            var input = new BufferedReader(new InputStreamReader(System.in));
            for (String line; (line = input.readLine()) != null; ) {
                long[] latencies = new long[Integer.parseInt(line)];
                long began = System.nanoTime();
                new Thread(() -> {
                    for (int sent = 0; sent < latencies.length; sent++) {
                        long due = began + sent * interval;
                        while (System.nanoTime() < due) {
                            LockSupport.parkNanos(due - System.nanoTime());
                        }
                        byte[] value = ByteBuffer.allocate(bytes).putLong(due).array();
                        producer.send(new ProducerRecord<>(topic, sent % partitions.size(), null, value));
                    }
                }).start();
                for (int got = 0; got < latencies.length; ) {
                    var records = consumer.poll(Duration.ofSeconds(60));
                    if (records.isEmpty()) {
                        throw new IllegalStateException("no more records came after " + got);
                    }
                    for (var record : records) {
                        latencies[got++] = System.nanoTime() - ByteBuffer.wrap(record.value()).getLong();
                    }
                }
                Arrays.sort(latencies);
                System.out.println(latencies[latencies.length / 2] / 1e6 + " " + latencies[latencies.length * 99 / 100] / 1e6);
            }
        }
    }
}
