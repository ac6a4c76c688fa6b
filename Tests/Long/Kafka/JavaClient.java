import java.io.FileReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

/** Manages a topic, produces with each codec, and consumes in a group. Arguments: a file of properties, and the topic. */
public class JavaClient {
  static final Properties connection = new Properties();
  static String topic;

  static Properties settings(Map<String, String> more) {
    var all = new Properties();
    all.putAll(connection);
    all.putAll(more);
    return all;
  }

  static KafkaProducer<String, String> producer(String setting, String value) {
    return new KafkaProducer<>(settings(Map.of(setting, value)), new StringSerializer(), new StringSerializer());
  }

  static void equal(Object found, Object expected) {
    if (!found.equals(expected)) throw new AssertionError(found + " is not " + expected);
  }

  static void produceAndConsume(String codec, Admin admin) throws Exception {
    Set<String> sent = new TreeSet<>(), read = new TreeSet<>();
    for (int number = 0; number < 50; number++) sent.add(codec + "-" + number);
    try (var producer = producer("compression.type", codec)) {
      var answers = new ArrayList<Future<RecordMetadata>>();
      for (var value : sent) answers.add(producer.send(new ProducerRecord<>(topic, value, value)));
      for (var answer : answers) answer.get();
    }
    // The group changes its protocol back and forth, and keeps its offsets.
    String protocol = Set.of("gzip", "lz4").contains(codec) ? "consumer" : "classic";
    var member = settings(Map.of("group.id", topic, "group.protocol", protocol, "auto.offset.reset", "earliest"));
    try (var consumer = new KafkaConsumer<>(member, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(topic));
      while (read.size() < sent.size()) consumer.poll(Duration.ofMillis(100)).forEach(record -> read.add(record.value()));
      equal(admin.describeConsumerGroups(List.of(topic)).all().get().get(topic).members().size(), 1);
    }
    equal(read, sent);
  }

  public static void main(String[] arguments) throws Exception {
    connection.load(new FileReader(arguments[0]));
    topic = arguments[1];
    try (var admin = Admin.create(connection)) {
      equal(admin.describeCluster().nodes().get().size(), 3);
      var gone = new NewTopic(topic + "-gone", Optional.empty(), Optional.empty());
      admin.createTopics(List.of(new NewTopic(topic, 2, (short) 3), gone)).all().get();
      admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(3))).all().get();
      // Java sends these to any server, so several reach a follower.
      var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
      for (int hours = 8; hours > 0; hours--) {
        var change = new AlterConfigOp(new ConfigEntry("retention.ms", "" + hours * 3600000), AlterConfigOp.OpType.SET);
        try (var another = Admin.create(connection)) {
          another.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get();
        }
      }
      admin.deleteTopics(List.of(gone.name())).all().get();
      for (var codec : List.of("none", "gzip", "snappy", "lz4", "zstd")) produceAndConsume(codec, admin);
      equal(admin.describeConfigs(List.of(resource)).all().get().get(resource).get("retention.ms").value(), "3600000");
      equal(admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().size(), 3);
      var offsets = admin.listConsumerGroupOffsets(topic).partitionsToOffsetAndMetadata().get();
      equal(offsets.values().stream().mapToLong(each -> each.offset()).sum(), 250L);
      admin.deleteConsumerGroups(List.of(topic)).all().get();
    }
  }
}
