import java.io.FileReader;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.serialization.*;

/** Commits, aborts and fences transactions. Arguments: a file of properties, and a topic with two partitions. */
public class JavaTransactions {
  static final Properties settings = new Properties();
  static String topic;

  static void equal(Object found, Object expected) {
    if (!found.equals(expected)) throw new AssertionError(found + " is not " + expected);
  }

  static KafkaProducer<String, String> producer() {
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    producer.initTransactions();
    return producer;
  }

  static void begin(Producer<String, String> producer, String value) throws Exception {
    producer.beginTransaction();
    for (int partition : List.of(0, 1)) producer.send(new ProducerRecord<>(topic, partition, null, value)).get();
  }

  static void expect(Consumer<String, String> consumer, String value) {
    var read = new ArrayList<String>();
    while (read.size() < 2) consumer.poll(Duration.ofMillis(100)).forEach(record -> read.add(record.value()));
    equal(read, List.of(value, value));
  }

  public static void main(String[] arguments) throws Exception {
    settings.load(new FileReader(arguments[0]));
    topic = arguments[1];
    settings.putAll(Map.of("transactional.id", topic, "group.id", topic, "isolation.level", "read_committed",
        "enable.auto.commit", "false", "auto.offset.reset", "earliest"));
    var first = new TopicPartition(topic, 0);
    try (var old = producer(); var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(topic));
      begin(old, "first");
      old.commitTransaction();
      expect(consumer, "first");
      begin(old, "fenced");
      equal(consumer.endOffsets(List.of(first)).get(first), 1L);
      try (var successor = producer()) {
        try {
          old.commitTransaction();
          throw new AssertionError("a fenced producer has committed");
        } catch (ProducerFencedException expected) {
          begin(successor, "second");
        }
        successor.sendOffsetsToTransaction(Map.of(first, new OffsetAndMetadata(1)), consumer.groupMetadata());
        successor.commitTransaction();
        expect(consumer, "second");
        begin(successor, "aborted");
        successor.sendOffsetsToTransaction(Map.of(first, new OffsetAndMetadata(3)), consumer.groupMetadata());
        successor.abortTransaction();
      }
      equal(consumer.committed(Set.of(first)).get(first).offset(), 1L);
      while (consumer.position(first) < 4) equal(consumer.poll(Duration.ofMillis(100)).count(), 0);
    }
  }
}
