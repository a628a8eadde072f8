import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintWriter;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Transactional producers that a test steers, one for each connection to a port on loopback. Arguments: BROKERS PORT. The commands are
 * the lines "init ID", "begin", "send TOPIC PARTITION VALUE" and "commit". Each is answered with "ok", or with its error.
 */
public class Teller {
    private KafkaProducer<String, String> producer;

    private void init(String brokers, String id) {
        if (producer != null) {
            producer.close(Duration.ZERO);
        }
        Properties settings = new Properties();
        settings.put("bootstrap.servers", brokers);
        settings.put("transactional.id", id);
        settings.put("transaction.timeout.ms", "900000");
        producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
    }

    private String run(String brokers, String[] words) {
        try {
            switch (words[0]) {
                case "init" -> init(brokers, words[1]);
                case "begin" -> producer.beginTransaction();
                case "send" -> producer.send(new ProducerRecord<>(words[1], Integer.valueOf(words[2]), "key", words[3])).get();
                case "commit" -> producer.commitTransaction();
                default -> throw new IllegalArgumentException(words[0]);
            }
            return "ok";
        } catch (RuntimeException | ExecutionException | InterruptedException error) {
            return error.toString().replace('\n', ' ');
        }
    }

    private void serve(String brokers, Socket connection) {
        try (connection) {
            PrintWriter answers = new PrintWriter(connection.getOutputStream(), true);
            new BufferedReader(new InputStreamReader(connection.getInputStream())).lines()
                .forEach(line -> answers.println(run(brokers, line.split(" ", 4))));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    public static void main(String[] args) throws IOException {
        try (ServerSocket listener = new ServerSocket(Integer.parseInt(args[1]), 0, InetAddress.getByName("127.0.0.1"))) {
            while (true) {
                Socket connection = listener.accept();
                new Thread(() -> new Teller().serve(args[0], connection)).start();
            }
        }
    }
}
