import java.io.FileReader;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.serialization.*;

/** Produces to a topic with LogAppendTime, consumes it, and searches it by time. Arguments: a file of properties, and the topic. */
public class JavaAppendTime {
  static final long HOUR = 3_600_000;

  static void equal(Object found, Object expected) {
    if (!found.equals(expected)) throw new AssertionError(found + " is not " + expected);
  }

  public static void main(String[] arguments) throws Exception {
    var settings = new Properties();
    settings.load(new FileReader(arguments[0]));
    var partition = new TopicPartition(arguments[1], 0);
    try (var admin = Admin.create(settings)) {
      var topic = new NewTopic(partition.topic(), Optional.of(1), Optional.empty());
      admin.createTopics(List.of(topic.configs(Map.of("message.timestamp.type", "LogAppendTime")))).all().get();
    }
    List<Long> reported = new ArrayList<>(), read = new ArrayList<>();
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      for (long shift : List.of(-24 * HOUR, 24 * HOUR, -2 * HOUR, 2 * HOUR)) {
        long now = System.currentTimeMillis();
        long stamp = producer.send(new ProducerRecord<>(partition.topic(), 0, now + shift, "key", "value")).get().timestamp();
        if (Math.abs(stamp - now) >= HOUR) throw new AssertionError("a record of " + now + " is stamped " + stamp);
        reported.add(stamp);
      }
    }
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.assign(List.of(partition));
      consumer.seek(partition, 0);
      while (read.size() < reported.size()) {
        for (var record : consumer.poll(Duration.ofMillis(100))) {
          equal(record.timestampType(), TimestampType.LOG_APPEND_TIME);
          read.add(record.timestamp());
        }
      }
      equal(read, reported);
      for (long stamp : read) equal(consumer.offsetsForTimes(Map.of(partition, stamp)).get(partition).offset(), (long) read.indexOf(stamp));
    }
  }
}
