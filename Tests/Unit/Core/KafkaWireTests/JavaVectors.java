import java.lang.reflect.*;
import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.utils.Utils;

/**
 * Prints the messages that kafka-python lacks, in the format of vectors.py, as the client of Kafka 4 encodes them:
 * java -cp "$KAFKA/libs/*" JavaVectors.java > java-vectors.txt
 */
public class JavaVectors {
  static final Set<String> FROM_VERSION_1 =
      Set.of("ConsumerGroupHeartbeatRequestData.subscribedTopicRegex", "Member.memberType");

  /** A value with one element in each list. Adds `name=value` to `leaves` for each field. */
  static Object sample(String name, Type type, short version, List<String> leaves) throws Exception {
    if (type instanceof ParameterizedType list) return List.of(sample(name, list.getActualTypeArguments()[0], version, leaves));
    var kind = (Class<?>) type;
    if (Message.class.isAssignableFrom(kind)) {
      Object message = kind.getConstructor().newInstance();
      for (Field field : kind.getDeclaredFields()) {
        boolean isLater = version < 1 && FROM_VERSION_1.contains(kind.getSimpleName() + "." + field.getName());
        if (isLater || field.getModifiers() != 0) continue;
        field.setAccessible(true);
        field.set(message, sample(field.getName(), field.getGenericType(), version, leaves));
      }
      return message;
    }
    int number = name.equals("errorCode") ? 3 : leaves.size() + 4;
    Object value = Map.<Class<?>, Object>of(String.class, "s" + number, Uuid.class, new Uuid(0, number), boolean.class, true,
        byte.class, (byte) number, short.class, (short) number).getOrDefault(kind, number);
    leaves.add(name.toLowerCase() + "=" + (value instanceof Uuid ? number : value));
    return value;
  }

  public static void main(String[] arguments) throws Exception {
    for (ApiKeys api : List.of(ApiKeys.CONSUMER_GROUP_HEARTBEAT, ApiKeys.CONSUMER_GROUP_DESCRIBE)) {
      for (short version = 0; version <= 1; version++) {
        for (boolean isRequest : List.of(true, false)) {
          var leaves = new ArrayList<String>();
          var empty = isRequest ? api.messageType.newRequest() : api.messageType.newResponse();
          var message = (Message) sample("", empty.getClass(), version, leaves);
          var header = new RequestHeader(api, version, "tests", 7);
          var bytes = RequestUtils.serialize(header.data(), header.headerVersion(), message, version);
          String text = Base64.getEncoder().encodeToString(Utils.toArray(bytes.position(isRequest ? 0 : header.size())));
          System.out.println(String.join(" ", isRequest ? "request" : "response", api.name, "" + version, text, String.join(" ", leaves)));
        }
      }
    }
  }
}
