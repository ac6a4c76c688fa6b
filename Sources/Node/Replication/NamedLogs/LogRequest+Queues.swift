import ClusterProtocol
import LogState

/// Why a request fails that needs a queue, or that is for one.
package enum QueueRefusal: Hashable, Sendable {
  /// No log has the name.
  case missing
  case notAQueue
  /// Queues do not have this feature. Its name completes "a queue has no".
  case lacks(String)
  case tooManyQueues
  /// The queue has no space for the request's jobs.
  case full(limit: UInt64)
  /// All queues together have none.
  case clusterFull
  /// The record at this place in its request has a `JobHeaders.flaw`.
  case badJob(Int, flaw: String)
  /// A Kafka producer's batch was not converted, because its log became a queue only after it arrived.
  case unconverted
}

extension LogRequest {
  /// The changes of a request that is for a queue or needs one; nil for other requests.
  func queueChanges(of logs: LogTable) throws(LogRefusal) -> [LogChange]? {
    let old: NamedLog? = logs[name]
    guard old?.isQueue == true || settings.queue != nil else { return nil }
    if case .truncate = action { throw .queue(name, .lacks("truncation")) }
    let first: LogChange = try change(of: logs)
    guard old?.isQueue != false else { throw .queue(name, .notAQueue) }
    if case .create = action, old != nil { return [first] }
    if let feature = settings.featureThatQueuesLack { throw .queue(name, .lacks(feature)) }
    if first.deletes {
      var notes: LogChange = first
      notes.log = LogTable.notesID(of: first.log)
      return [first, notes]
    }
    guard old == nil, var initial = first.settings else { return [first] }
    guard LogTable.topic(ofPartition: name) == nil else { throw .queue(name, .lacks("partitions")) }
    guard logs.queueCount < QueueSettings.maxQueues else { throw .queue(name, .tooManyQueues) }
    initial.queue = settings.queue
    return logs.creation(ofQueue: name, initial)
  }
}

extension LogSettings {
  /// For `QueueRefusal.lacks`: a feature that these settings turn on.
  package var featureThatQueuesLack: String? {
    let features: [(isOn: Bool, name: String)] = [
      (retentionBytes > 0 || retentionMs > 0 || retentionRecords > 0, "retention"),
      (retainForCursors > 0, "cursors"),
      (setsCompaction, "compaction"),
      (partitions > 0, "partitions"),
      (isIndexed, "index"),
      (keepsBatches, "stored Kafka batches"),
      (idleMs > 0 || expires != 0 && expires != .max, "expiry"),
    ]
    return features.first(where: \.isOn)?.name
  }
}
