import CommitLog
import ReplicaAccess
package import LogAPI
import Replication
import LogState

extension LogName {
  /// Refuses "orders@0" in a request that would change all of "orders". The leader refuses the other partitions.
  package static func refuseFirstPartition(_ name: String) throws(OperationError) {
    if canonical(name).utf8.count != name.utf8.count {
      throw OperationError(.log(.partitions(name, .alone)))
    }
  }

  /// The topic that a request for all partitions names.
  package static func wholeTopic(_ name: String, field: String = "log") throws(OperationError)
    -> String
  {
    if name.isEmpty || isValid(name) { return meant(by: name) }
    guard let partition = TopicPartition(name) else { throw .noSuchLog(name, field: field) }
    throw .invalid(
      field,
      "\"\(name)\" is one partition, but the request is for all: name \"\(partition.topic)\"")
  }

  /// Whether the field of a produce request ends with `queueSuffix`.
  @inline(__always)
  package static func needsQueue(_ log: UnsafeRawBufferPointer) -> Bool {
    log.count >= 6 && log[log.count - 6] == UInt8(ascii: "@")
      && log.suffix(6).elementsEqual(queueSuffix.utf8)
  }

  /// `isPlain` for the field of a produce request. A partition's number has at most three digits.
  @inline(__always)
  static func isPlain(_ log: UnsafeRawBufferPointer) -> Bool {
    !log.suffix(4).contains(UInt8(ascii: "@"))
  }

  /// Refuses a request that deletes something, if it lacks the log's name. Other requests then mean the default log.
  static func requireForDeletion(_ name: String, field: String) throws(OperationError) {
    guard name.isEmpty else { return }
    throw .invalid(
      field, "a request that deletes needs the log's name, also if that is \"default\"")
  }

  /// The log that the field of a produce request means; with a partitioner, its topic.
  package static func produced(
    to log: UnsafeRawBufferPointer, with partitioner: KeyPartitioner,
    field: @autoclosure () -> String = "log"
  ) throws(OperationError) -> String {
    let log = needsQueue(log) ? UnsafeRawBufferPointer(rebasing: log.dropLast(6)) : log
    guard log.count <= TopicPartition.maxNameBytes else {
      throw .invalid(field(), "a log name has \(LogName.rule)")
    }
    let given: String = String(decoding: log, as: UTF8.self)
    guard partitioner == .unspecified else {
      let suffix: String = KeyPartitioner.nameSuffix
      let topic: String = given.hasSuffix(suffix) ? String(given.dropLast(suffix.count)) : given
      return try LogName.wholeTopic(topic, field: field())
    }
    if given.isEmpty { return LogName.default }
    if LogName.isValid(given) { return given }
    guard let partition = TopicPartition(given) else { throw .noSuchLog(given, field: field()) }
    return partition.index == 0 ? partition.topic : given
  }
}

/// The logs of requests that are appended together. No partition may get the records of two.
package struct DistinctLogs {
  private var logs: Set<String> = []
  /// Whether a topic's request has a partitioner.
  private var isRouted: [String: Bool] = [:]

  package init() {}

  package mutating func add(
    _ log: String, _ partitioner: KeyPartitioner, field: @autoclosure () -> String
  )
    throws(OperationError)
  {
    let routes: Bool = partitioner != .unspecified
    let earlier: Bool? = isRouted.updateValue(routes, forKey: LogName.topic(of: log))
    guard logs.insert(log).inserted || earlier != routes else {
      throw .invalid(field(), "an earlier request has the same log: join their records")
    }
    guard earlier == nil || earlier == false && !routes else {
      throw .invalid(
        field(), "write to a topic either by key, with one partitioner, or by partition")
    }
  }
}
