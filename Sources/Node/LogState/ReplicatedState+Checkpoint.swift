import ClusterProtocol
import CommitLog
package import Protobuf

extension ReplicatedState {
  /// Parses a serialized `raft.v1.Checkpoint`.
  package init(serialized bytes: [UInt8]) throws(ProtobufError) {
    let checkpoint = try Checkpoint(serialized: bytes)
    var tail = LogTail()
    tail.nextIndex = checkpoint.index + 1
    tail.lastTerm = checkpoint.term
    tail.nextOffset = checkpoint.nextOffset
    tail.lastLogTime = checkpoint.logTime
    tail.maxTimestamp = checkpoint.maxTimestamp
    self.init(tail: tail, members: checkpoint.members)
    producers = ProducerTable(checkpoint.producers)
    sequences = SequenceTable(checkpoint.sequences)
    start = checkpoint.start ?? LogStart()
    settings = checkpoint.settings ?? LogSettings()
    featureLevel = checkpoint.featureLevel
    cursors = CursorTable(checkpoint.cursors)
    logs = LogTable(checkpoint.logs, lastID: checkpoint.lastLog)
    // A log does not take an invalid deletion vector. Without one, it would serve removed records.
    var vectorBytes: Int = 0
    logs.scan { vectorBytes += $0.pointee.removed.encodedBytes }
    guard vectorBytes == checkpoint.logs.reduce(0, { $0 + $1.removed.count }),
      logs.restoreTransactions(from: checkpoint)
    else {
      throw .malformedVarint
    }
    isPacked = checkpoint.isPacked
    histories = Histories(checkpoint)
    logs.firstID = histories.current
    deletions = DeletionTable(checkpoint.deletions)
    groups = GroupTable(checkpoint.groups)
    kafkaGroups = KafkaGroupTable(checkpoint.kafkaGroups)
    queues = QueueTable(checkpoint.queues)
    idleTime = checkpoint.idleTime
    doubtedUntil = checkpoint.doubtedUntil
    erasures = checkpoint.erasures ?? Erasures()
    letterRoutes = LetterRoutes(checkpoint.letterRoutes)
    if let saved = checkpoint.access { access = AccessTable(saved: saved) }
    (bucket, lastChange) = (checkpoint.bucket ?? BucketState(), checkpoint.lastChange)
  }

  /// The state as a serialized `raft.v1.Checkpoint`.
  package func serialized() -> [UInt8] {
    var checkpoint = Checkpoint()
    checkpoint.index = tail.nextIndex - 1
    checkpoint.term = tail.lastTerm
    checkpoint.nextOffset = tail.nextOffset
    checkpoint.logTime = tail.lastLogTime
    checkpoint.maxTimestamp = tail.maxTimestamp
    checkpoint.members = members
    checkpoint.sequences = sequences.states
    checkpoint.start = start
    checkpoint.settings = settings
    checkpoint.featureLevel = featureLevel
    checkpoint.cursors = cursors.sorted
    checkpoint.lastLog = logs.lastID
    checkpoint.isPacked = isPacked
    checkpoint.histories = histories.states
    checkpoint.leaderEpoch = UInt32(histories.leaderEpoch)
    checkpoint.deletions = deletions.saved
    checkpoint.groups = groups.states
    checkpoint.kafkaGroups = kafkaGroups.states
    checkpoint.queues = queues.saved
    checkpoint.idleTime = idleTime
    checkpoint.doubtedUntil = doubtedUntil
    if erasures != Erasures() { checkpoint.erasures = erasures }
    checkpoint.letterRoutes = letterRoutes.saved
    checkpoint.access = access.saved
    checkpoint.transactions = transactions.states
    checkpoint.openRecords = logs.allOpen.states
    if bucket.index > 0 { (checkpoint.bucket, checkpoint.lastChange) = (bucket, lastChange) }
    var writer = WireWriter(capacity: 1024 + 128 * logs.count)
    checkpoint.write(to: &writer)
    producers.forEachState { Checkpoint.write($0, to: &writer) }
    logs.scan { log in writer.nested(Checkpoint.logsField) { log.pointee.write(to: &$0) } }
    return writer.bytes()
  }
}
