import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Finds a topic among the resources with settings, and expects an error from its share consumer. Arguments: settings, topic. */
public class JavaShare {
    public static void main(String[] arguments) throws Exception {
        var settings = new Properties();
        settings.load(new FileReader(arguments[0]));
        try (var admin = Admin.create(settings)) {
            var listed = admin.listConfigResources().all().get();
            if (!listed.contains(new ConfigResource(ConfigResource.Type.TOPIC, arguments[1]))) throw new AssertionError(listed);
        }
        settings.put("group.id", "shared");
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(arguments[1]));
            while (consumer.poll(Duration.ofMillis(100)).isEmpty()) {}
            throw new AssertionError("a share consumer gets records");
        } catch (UnsupportedVersionException expected) {
            System.out.println(expected.getMessage());
        }
    }
}
