import ClusterProtocol
import LogState
import Raft
import CommitLog
import Protobuf
import Replication

/// The expected replicated state, computed from the committed entries by code that the server does not use. All
/// checkpoints and snapshots must agree with it.
struct Replay {
  struct Producer: Equatable {
    var id: UInt64
    var epoch: UInt32
    /// The last requests of the producer, newest last.
    var appended: [ProducerTable.Appended] = []
  }

  /// Index of the last applied entry.
  private(set) var index: UInt64 = 0
  private(set) var nextOffset: UInt64 = 0
  /// Producers in the order of their first entry.
  private(set) var producers: [Producer] = []
  private(set) var start = LogStart()
  private(set) var featureLevel: UInt32 = 0
  private(set) var members: [Member]
  /// The cursor of the simulated clients; nil before its first commit.
  private(set) var cursor: CursorState?
  private var logs = ReplayedLogs()
  private(set) var manifest: String = ""
  private var sequences = ReplayedSequences()
  private var group = ReplayedGroup()
  private var queues = ReplayedQueues()
  private var kafkaGroup = ReplayedKafkaGroup()
  private(set) var users: ReplayedUsers = .init()
  /// Whether the members come from an entry. If not, they are the initial members.
  private(set) var hasMembers = false

  init(initialMembers: [Member]) { members = initialMembers }

  mutating func apply(_ entry: Oracle.Fingerprint, _ body: [UInt8], _ parts: [PartHeader] = []) {
    index += 1
    nextOffset = entry.baseOffset + UInt64(entry.count)
    let decoded: DecodedEntry = DecodedEntry(entry, body)
    let changes: LogChanges = decoded.logs
    logs.applyTransactions(in: decoded)
    logs.apply(changes.queues)
    queues.apply(changes)
    manifest = changes.bucket?.manifest ?? manifest
    if let access = changes.access { users.apply(access) }
    for change in changes.groups where change.name == GroupJob.name { group.apply(change) }
    for change in changes.sequences { sequences.apply(change) }
    for change in changes.changes where change.deletes { sequences.removeAll(of: change.log) }
    switch FrameKind(rawValue: entry.kind) {
    case .data, .parts:
      if !parts.isEmpty { logs.apply(changes.changes, parts) }
      if entry.producer != 0 { note(entry, parts) }
    case .logs, .groups: for change in changes.changes { logs.apply(change) }
    case .producers:
      guard let body = try? ProducerEntry(serialized: body) else { return }
      let producer = Producer(id: body.id, epoch: body.epoch)
      if let place = producers.firstIndex(where: { $0.id == body.id }) {
        producers[place] = producer
      } else {
        producers.append(producer)
      }
    case .logStart:
      guard let body = try? LogStart(serialized: body) else { return }
      start.offset = max(start.offset, body.offset)
      start.index = max(start.index, body.index)
    case .level:
      guard let body = try? LevelEntry(serialized: body) else { return }
      featureLevel = body.level
    case .cursors:
      cursor = decoded.cursors.cursors.last { $0.name == CursorClients.name } ?? cursor
      kafkaGroup.apply(decoded.cursors)
    case .configuration:
      guard let body = try? MembersEntry(serialized: body) else { return }
      members = body.members
      hasMembers = true
    default: break
    }
  }

  private mutating func note(_ entry: Oracle.Fingerprint, _ parts: [PartHeader]) {
    guard let place = producers.firstIndex(where: { $0.id == entry.producer }) else { return }
    var appended = ProducerTable.Appended(
      sequence: entry.sequence, count: UInt64(entry.count), baseOffset: entry.baseOffset,
      index: index)
    for part in parts {
      (appended.log, appended.baseOffset) =
        appended.count == 0 ? (part.log, part.baseOffset) : (.max, 0)
      appended.count += UInt64(part.recordCount)
    }
    producers[place].appended.append(appended)
    if producers[place].appended.count > ProducerTable.remembered {
      producers[place].appended.removeFirst()
    }
  }

  /// The first difference between `state` and the expected state; nil if there is none.
  /// - Parameter mayStartAt: a later offset that is accepted as the log's start.
  func difference(from state: ReplicatedState, mayStartAt: UInt64 = 0) -> String? {
    guard state.tail.nextOffset == nextOffset else {
      return "the log ends before offset \(state.tail.nextOffset), expected \(nextOffset)"
    }
    // A node that is not an initial member knows no members until it applies a membership entry.
    let isNonMember = state.members.isEmpty && !hasMembers
    guard state.members == members || isNonMember else { return "the members differ" }
    guard (start.offset...max(start.offset, mayStartAt)).contains(state.start.offset),
      state.start.index == start.index
    else {
      return
        "the log starts at offset \(state.start.offset) (entry \(state.start.index)), expected \(start.offset) (entry \(start.index))"
    }
    guard state.featureLevel == featureLevel else {
      return "the feature level is \(state.featureLevel), not \(featureLevel)"
    }
    let found = state.cursors[CursorClients.name]
    guard found?.revision == cursor?.revision, found?.nextOffset == cursor?.nextOffset else {
      return "the cursor differs"
    }
    guard state.bucket.manifest == manifest else { return "the manifest differs" }
    guard group.matches(state.groups[GroupJob.name]) else { return "the consumer group differs" }
    guard queues.matches(state.queues) else { return "the leases or counts of the queues differ" }
    guard kafkaGroup.matches(state) else { return "the group of Kafka clients differs" }
    guard sequences.matches(state.sequences) else { return "the batches of Kafka producers differ" }
    guard users.matches(state.access) else { return "the users or stored rules differ" }
    let table = state.producers.producers
    guard table.count == producers.count else {
      return "it has \(table.count) producers, not \(producers.count)"
    }
    for producer in producers {
      guard let other = table[producer.id], other.epoch == producer.epoch,
        other.appended == producer.appended
      else { return "the last requests of producer \(producer.id) differ" }
    }
    return logs.transactions.difference(from: state) ?? logs.difference(from: state.logs)
  }
}
