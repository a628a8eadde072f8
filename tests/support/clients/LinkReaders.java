import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Consumers that print "name topic partition offset value" for each record, until SIGTERM. Arguments: BROKERS TOPIC,... NAME=PROTOCOL...
 * With the protocol classic or consumer, NAME is a group that commits what it has printed. With none, it reads partition 0 without a group.
 */
public class LinkReaders {
    private static volatile boolean isOver = false;

    /** When a broker has another cluster id, Java 4.4 closes all connections, and then fails on a response that it has read from one. */
    private static ConsumerRecords<String, String> poll(KafkaConsumer<String, String> consumer) {
        try {
            return consumer.poll(Duration.ofMillis(300));
        } catch (IllegalStateException error) {
            if (!error.getMessage().startsWith("There are no in-flight requests")) {
                throw error;
            }
            error.printStackTrace();
            return ConsumerRecords.empty();
        }
    }

    /** A restore removes the members of groups. The consumer joins again in its next poll, and repeats these records. */
    private static void commit(KafkaConsumer<String, String> consumer) {
        try {
            consumer.commitSync();
        } catch (CommitFailedException error) {
            error.printStackTrace();
        }
    }

    private static void read(String brokers, List<String> topics, String name, String protocol) {
        boolean hasGroup = !protocol.equals("none");
        Properties settings = new Properties();
        settings.put("bootstrap.servers", brokers);
        settings.put("auto.offset.reset", "earliest");
        settings.put("enable.auto.commit", "false");
        settings.put("isolation.level", "read_committed");
        if (hasGroup) {
            settings.put("group.id", name);
            settings.put("group.protocol", protocol);
        }
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            if (hasGroup) {
                consumer.subscribe(topics);
            } else {
                consumer.assign(topics.stream().map(topic -> new TopicPartition(topic, 0)).toList());
            }
            while (!isOver) {
                ConsumerRecords<String, String> records = poll(consumer);
                for (ConsumerRecord<String, String> each : records) {
                    System.out.println(name + " " + each.topic() + " " + each.partition() + " " + each.offset() + " " + each.value());
                }
                if (hasGroup && !records.isEmpty()) {
                    commit(consumer);
                }
            }
        }
    }

    public static void main(String[] args) {
        List<Thread> readers = new ArrayList<>();
        for (int i = 2; i < args.length; i++) {
            String[] reader = args[i].split("=", 2);
            readers.add(new Thread(() -> read(args[0], List.of(args[1].split(",")), reader[0], reader[1])));
        }
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            isOver = true;
            try {
                for (Thread reader : readers) {
                    reader.join();
                }
            } catch (InterruptedException interrupted) {
                Thread.currentThread().interrupt();
            }
        }));
        readers.forEach(Thread::start);
    }
}
