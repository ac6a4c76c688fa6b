internal import LogAPI

/// A topic's plain name means all its partitions, but a client does not know which logs are topics, and may lack the right to
/// ask. So every read begins as one of a single log, by offsets. If that log has several partitions, or gets them while it is
/// read, the server answers PARTITION_NEEDED, and the read goes on as one of the whole topic, by positions.
extension ConsumeOptions {
  /// Whether the read can be one of a whole topic, in which no offset has a meaning.
  var fitsWholeTopic: Bool {
    guard !isBackward, limit == nil, !wantsGuard else { return false }
    return switch start {
    case .offset, .cursor: false
    case .earliest, .latest, .next, .tail, .time: logID == 0 && (stop == .never || stop == .end)
    }
  }

  /// Changes a read that has failed with PARTITION_NEEDED into one that the server takes. Throws if there is none.
  mutating func widen(after error: DistlogError) throws(DistlogError) {
    let refusal: DistlogError = .partitionNeeded(log, among: error.partitionCount)
    guard !readsSeveral, LogName.isPlain(log) else { throw error }
    guard hadOnePartition else {
      guard fitsWholeTopic else { throw refusal }
      return readsAllPartitions = true
    }
    switch stop {
    case .offset: return log += "@0"
    case .time: throw refusal
    case .never, .end: readsAllPartitions = true
    }
    // With these two, the server takes the offset for that of partition 0.
    if case .offset = start { return }
    (logID, history) = (0, nil)
  }
}

extension DistlogError {
  /// The number of partitions in a PARTITION_NEEDED.
  var partitionCount: UInt32 { metadata["partitions"].flatMap(UInt32.init) ?? 2 }

  package static func partitionNeeded(_ topic: String, among count: UInt32) -> DistlogError {
    DistlogError(
      .server, reason: .partitionNeeded,
      "\"\(topic)\" has \(count) partitions, each with offsets of its own: name one, from \(topic)@0 to \(topic)@\(count - 1)",
      metadata: ["log": topic, "partitions": "\(count)"])
  }
}
