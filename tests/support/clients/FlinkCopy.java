import java.io.FileReader;
import java.util.Properties;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Copies one topic to another exactly once. At the end of its input it stops with a savepoint, and prints the savepoint's path.
 * Arguments: CLIENT_PROPERTIES FROM TO SAVEPOINT_DIRECTORY [SAVEPOINT]
 */
public class FlinkCopy {
    public static void main(String[] args) throws Exception {
        Properties client = new Properties();
        client.load(new FileReader(args[0]));
        client.put("isolation.level", "read_committed");
        client.put("transaction.timeout.ms", "600000");
        Configuration settings = new Configuration();
        settings.setString("rest.bind-address", "127.0.0.1");
        if (args.length > 4) {
            settings.setString("execution.state-recovery.path", args[4]);
        }
        StreamExecutionEnvironment flink = StreamExecutionEnvironment.createLocalEnvironment(1, settings).enableCheckpointing(1000);
        KafkaSource<String> source = KafkaSource.<String>builder().setProperties(client).setTopics(args[1]).setGroupId(args[2])
                .setValueOnlyDeserializer(new SimpleStringSchema()).build();
        KafkaSink<String> sink = KafkaSink.<String>builder().setKafkaProducerConfig(client).setTransactionalIdPrefix(args[2])
                .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
                .setRecordSerializer(KafkaRecordSerializationSchema.builder().setTopic(args[2])
                        .setKeySerializationSchema(new SimpleStringSchema())
                        .setValueSerializationSchema(new SimpleStringSchema()).build()).build();
        flink.fromSource(source, WatermarkStrategy.noWatermarks(), "source").uid("source").sinkTo(sink).uid("sink");
        JobClient job = flink.executeAsync();
        System.in.readAllBytes();
        System.out.println(job.stopWithSavepoint(false, "file://" + args[3], SavepointFormatType.CANONICAL).get());
        System.exit(0);
    }
}
