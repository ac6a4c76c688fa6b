import java.io.FileReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/** Deletes and creates a topic under one idempotent producer. Arguments: a file of properties, and the topic. */
public class JavaRecreation {
  static final Properties connection = new Properties();
  static final List<Future<RecordMetadata>> answers = new ArrayList<>();
  static KafkaProducer<String, String> producer;
  static Admin admin;
  static String topic;

  /** A record's value is its place in `answers`. */
  static void send(int count) {
    for (int left = count; left > 0; left--) {
      var value = "" + answers.size();
      answers.add(producer.send(new ProducerRecord<>(topic, value, value)));
    }
  }

  static void create(int partitions) throws Exception {
    admin.createTopics(List.of(new NewTopic(topic, Optional.of(partitions), Optional.empty()))).all().get();
  }

  static void recreate(int partitions) throws Exception {
    admin.deleteTopics(List.of(topic)).all().get();
    create(partitions);
  }

  /** No send has failed, and each partition has, once and in order, its records from the value `first` or an earlier one. */
  static void verify(int partitions, int first) throws Exception {
    for (var answer : answers) answer.get();
    try (var consumer = new KafkaConsumer<>(connection, new StringDeserializer(), new StringDeserializer())) {
      for (int number = 0; number < partitions; number++) {
        var partition = new TopicPartition(topic, number);
        List<Integer> sent = new ArrayList<>(), read = new ArrayList<>();
        for (int value = 0; value < answers.size(); value++) if (answers.get(value).get().partition() == number) sent.add(value);
        consumer.assign(List.of(partition));
        consumer.seek(partition, 0);
        long end = consumer.endOffsets(List.of(partition)).get(partition);
        while (read.size() < end) consumer.poll(Duration.ofMillis(100)).forEach(each -> read.add(Integer.valueOf(each.value())));
        int from = read.isEmpty() ? first : Math.min(first, read.get(0));
        sent.removeIf(value -> value < from);
        if (!read.equals(sent)) throw new AssertionError(partition + " has " + read + ", not " + sent);
      }
    }
  }

  static void recreateWhileIdle(int partitions) throws Exception {
    recreate(partitions);
    // As with Kafka, a record times out if the producer has chosen a partition that is gone.
    while (producer.partitionsFor(topic).size() != partitions) Thread.sleep(10);
    int first = answers.size();
    send(500);
    verify(partitions, first);
  }

  static void recreateWhileSending(int partitions) throws Exception {
    var isDone = new AtomicBoolean();
    var sending = CompletableFuture.runAsync(() -> {
      while (!isDone.get()) {
        send(5);
        LockSupport.parkNanos(1_000_000);
      }
    });
    recreate(partitions);
    isDone.set(true);
    sending.get();
    int first = answers.size();
    send(500);
    verify(partitions, first);
  }

  public static void main(String[] arguments) throws Exception {
    connection.load(new FileReader(arguments[0]));
    connection.putAll(Map.of("enable.idempotence", "true", "batch.size", "200", "metadata.max.age.ms", "3000"));
    topic = arguments[1];
    try (var ownAdmin = Admin.create(connection);
        var ownProducer = new KafkaProducer<>(connection, new StringSerializer(), new StringSerializer())) {
      admin = ownAdmin;
      producer = ownProducer;
      create(4);
      send(500);
      verify(4, 0);
      recreateWhileIdle(4);
      for (int round = 0; round < 3; round++) recreateWhileSending(4);
      recreateWhileIdle(2);
    }
  }
}
