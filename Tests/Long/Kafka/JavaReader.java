import java.io.FileReader;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Prints the values of a topic's first partition, without a group, until it is killed. Arguments: a file of properties, and the topic. */
public class JavaReader {
  public static void main(String[] arguments) throws Exception {
    var settings = new Properties();
    settings.load(new FileReader(arguments[0]));
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      var partitions = List.of(new TopicPartition(arguments[1], 0));
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      while (true) consumer.poll(Duration.ofMillis(100)).forEach(record -> System.out.println("value " + record.value()));
    }
  }
}
