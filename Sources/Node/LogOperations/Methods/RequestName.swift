import ClusterProtocol
import LogAPI
import LogState

/// Refuses the invalid names of a method's objects.
package enum RequestName {
  package static func check(group name: String, mayBeKafka: Bool) throws(OperationError) {
    if mayBeKafka, KafkaGroupName.isValid(name) { return }
    if ShortName.isValid(name) { return }
    let escaped = mayBeKafka ? KafkaGroupName.escaping(name) : nil
    let hint = escaped.map { "; for a group of Kafka clients, write \($0)" } ?? ""
    throw .invalid("group", "a group name has \(ShortName.rule)\(hint)")
  }

  package static func check(queue name: String) throws(OperationError) {
    guard LogName.isValid(name) else {
      throw .invalid("queue", "a queue's name has \(LogName.rule)")
    }
  }

  package static func check(transaction id: String) throws(OperationError) {
    guard KafkaGroupName.isValid(id) else {
      let advice: String? = KafkaGroupName.escaping(id).map {
        "a transactional id must be escaped: write \($0)"
      }
      throw .invalid("id", advice ?? "a transactional id has 1 to \(KafkaGroupName.maxBytes) bytes")
    }
  }
}
