import ClusterProtocol
import CommitLog
import Indexing
import Replication
import LogState
import Raft

/// Follows the committed entries about the topics of `TopicClients`, with code that the server does not use.
struct TopicChecker {
  private struct Partition {
    let name: String
    var count: UInt32 = 0
    var start: UInt64 = 0
    /// By offset: the stamp of each record, its entry, and its place among the records of all topics.
    var records: [(stamp: ProducerStamp, index: UInt64, number: Int)] = []
    /// The offset of the Kafka group.
    var committed: UInt64?
    var isDeleted: Bool = false

    var topic: String { String(name.prefix { $0 != "@" }) }
  }

  private(set) var breach: String?
  /// The last entry that it has followed.
  private(set) var index: UInt64 = 0
  /// How often retention has moved the start of a partition.
  private(set) var trims: Int = 0
  /// Full disks may end a hold.
  var checksHolds: Bool = true
  private var recordCount: Int = 0
  /// By id, with the deleted ones.
  private var partitions: [UInt64: Partition] = [:]
  /// The topic of each member of the Kafka group, and the topics that the group holds.
  private var members: [String: String] = [:]
  private var subscribed: Set<String> = []
  /// The position of each topic's native group, which has the topic's name and one slot.
  private var positions: [String: UInt64] = [:]

  private var existing: [Partition] { partitions.values.filter { !$0.isDeleted } }

  /// Whether all topics exist, and both kinds of groups have passed all their records.
  var isSettled: Bool {
    positions.count == TopicClients.topics.count
      && existing.allSatisfy { partition in
        guard let last = partition.records.last else { return true }
        return partition.committed == UInt64(partition.records.count)
          && GroupPosition.index(positions[partition.topic] ?? 0) > last.index
      }
  }

  // MARK: Entries

  mutating func follow(_ changes: LogChanges, _ parts: [PartHeader], _ cursors: CursorsEntry?) {
    index += 1
    for change in changes.groups where TopicClients.topics.contains(change.name) {
      positions[change.name] =
        change.positions.last ?? change.slots.last?.position ?? positions[change.name]
    }
    for change in changes.sequences where !change.batches.isEmpty { store(change) }
    for part in parts where partitions[part.log].map({ $0.records.count < part.endOffset }) == true
    {
      fail("not once: entry \(index) has records without a stamp")
    }
    for change in changes.changes { apply(change) }
    if !changes.changes.isEmpty { checkWholeness() }
    if let cursors { apply(cursors) }
  }

  private mutating func store(_ change: ProducerBatches) {
    guard let partition = partitions[change.log] else { return }
    let last: ProducerStamp? = partition.records.last?.stamp
    let next: UInt64 = last.map { $0.epoch == change.epoch ? $0.sequence + 1 : 0 } ?? 0
    guard change.epoch >= last?.epoch ?? 0, !partition.isDeleted,
      change.batches == [next, 1, UInt64(partition.records.count)]
    else { return fail("not once: \(partition.name) gets \(change)") }
    let stamp: ProducerStamp = ProducerStamp(
      id: change.producer, epoch: change.epoch, sequence: next)
    partitions[change.log]?.records.append((stamp, index, recordCount))
    recordCount += 1
  }

  private mutating func apply(_ change: LogChange) {
    if TopicClients.owns(change.name) { partitions[change.log] = Partition(name: change.name) }
    guard var partition = partitions[change.log] else { return }
    if let settings = change.settings { partition.count = settings.partitions }
    if change.deletes {
      (partition.isDeleted, partition.committed, positions[partition.topic]) = (true, nil, nil)
    }
    if let start = change.start?.offset, start > partition.start {
      if checksHolds { checkHolds(on: partition, before: start) }
      partition.start = start
      trims += 1
    }
    partitions[change.log] = partition
  }

  private mutating func apply(_ entry: CursorsEntry) {
    for cursor in entry.cursors where cursor.name == TopicClients.cursor {
      partitions[cursor.log]?.committed = cursor.nextOffset
    }
    for change in entry.kafkaGroups where change.name == TopicClients.group {
      for id in change.left { members[id] = nil }
      for member in change.members {
        members[member.id] = String(decoding: member.protocols[0].metadata, as: UTF8.self)
      }
      subscribed.subtract(Set(change.unsubscribed).subtracting(existing.map(\.topic)))
      subscribed.formUnion(members.values)
      guard change.deletes else { continue }
      subscribed = []
      for id in partitions.keys { partitions[id]?.committed = nil }
    }
  }

  private mutating func checkHolds(on partition: Partition, before start: UInt64) {
    let lost: String = "not held: \(partition.name) loses offset \(start - 1)"
    if start > partition.committed ?? (subscribed.contains(partition.topic) ? 0 : .max) {
      fail("\(lost), which the Kafka group has not passed")
    }
    if let position = positions[partition.topic],
      partition.records.prefix(Int(start)).last?.index ?? 0 >= GroupPosition.index(position)
    {
      fail("\(lost), which the native group has not passed")
    }
  }

  private mutating func checkWholeness() {
    for topic in TopicClients.topics {
      let all: [Partition] = existing.filter { $0.topic == topic }
      let names: [String] = all.indices.map { $0 == 0 ? topic : "\(topic)@\($0)" }
      if Set(all.map(\.name)) != Set(names) || all.contains(where: { $0.count != all.count }) {
        fail("not whole: after entry \(index), \(topic) has \(all.map(\.name).sorted())")
      }
    }
  }

  // MARK: Answers and states

  mutating func check(_ answer: Result<UInt64, LogFailure>, to stamp: ProducerStamp, in log: String)
  {
    let ofName: [Partition] = partitions.values.filter { $0.name == log }
    switch answer {
    case .success(let offset):
      if !ofName.contains(where: { $0.records.dropFirst(Int(offset)).first?.stamp == stamp }) {
        fail("lost: \(stamp) is not at offset \(offset) of \(log)")
      }
    case .failure(.producer(let refusal)) where ofName.count < 2:
      fail("forgotten: \(stamp) gets \(refusal), although \(log) was not created again")
    case .failure: break
    }
  }

  mutating func check(_ records: [Record], of log: UInt64) {
    guard let partition = partitions[log] else { return }
    for record in records {
      let stamp: ProducerStamp? = partition.records.dropFirst(Int(record.offset)).first?.stamp
      if stamp.map({ PartitionProducer.value($0, in: partition.name) }) != record.value {
        fail("misplaced: offset \(record.offset) of \(partition.name)")
      }
    }
  }

  /// Looks up all keys of the topics that have several partitions. Other checks judge the reads that fail.
  mutating func check(_ lookups: SimulatedLookups) {
    let table: LogTable = lookups.state.logs
    for first in TopicClients.topics.compactMap({ table[$0] }) where first.partitions > 1 {
      let logs: [NamedLog] = table.partitions(of: first)
      guard
        logs.allSatisfy({ $0.offsets.isEmpty || $0.start.index >= lookups.reader.firstKeptEntry })
      else { continue }
      for key in PartitionProducer.keys {
        guard let (match, outcome) = try? lookups.latest(key, in: first) else { break }
        let isSure: Bool = if case .unknown = outcome { false } else { true }
        check(match, isSure: isSure, of: key, in: logs)
      }
    }
  }

  /// A look-up returns the key's latest record. It may find none if that is deleted, and may not know if a later record of
  /// another partition is.
  /// - Parameter logs: a server's state of all partitions.
  /// - Parameter isSure: whether the look-up has ruled out a loss after `found`.
  private mutating func check(
    _ found: LatestSearch.Match?, isSure: Bool, of key: [UInt8], in logs: [NamedLog]
  ) {
    var latest: (number: Int, partition: Int, offset: UInt64)?
    var (lastDeleted, own): (Int, Int) = (-1, -1)
    for (place, log) in logs.enumerated() {
      let records = (partitions[log.id]?.records ?? []).prefix(Int(log.offsets.upperBound))
      for (offset, record) in zip(UInt64(0)..., records) {
        if offset < log.offsets.lowerBound { lastDeleted = max(lastDeleted, record.number) }
        if found?.partition == place, found?.found.offset == offset { own = record.number }
        if PartitionProducer.key(record.stamp, in: log.name) == key,
          record.number > latest?.number ?? -1
        {
          latest = (record.number, place, offset)
        }
      }
    }
    let remains: Bool = latest.map { logs[$0.partition].offsets.contains($0.offset) } ?? false
    let isLatest: Bool = own == latest?.number
    // Until the place of the last deleted record is known, a later one stands for it.
    let mayDoubt: Bool =
      lastDeleted > own || logs.contains { $0.offsets.lowerBound > 0 && $0.lastDeleted == nil }
    guard found == nil ? !remains : isSure ? isLatest : mayDoubt && (isLatest || !remains) else {
      return fail(
        "get: the key \(key) of \(logs[0].name) is at \(String(describing: latest)), but record \(own) is found, sure: \(isSure)"
      )
    }
  }

  /// Offsets and groups must go with their topic, and subscriptions must survive restarts and snapshots.
  mutating func check(_ state: ReplicatedState) {
    guard state.position.index == index else { return }
    let topics: [String] =
      state.kafkaGroups[TopicClients.group]?.subscriptions.all.map(\.topic) ?? []
    let isSame: Bool =
      partitions.allSatisfy {
        state.cursors[TopicClients.cursor, of: $0]?.nextOffset == $1.committed
      }
      && TopicClients.topics.allSatisfy { state.groups[$0]?.lowestPosition == positions[$0] }
    if !isSame || subscribed != Set(topics) {
      fail("state: the groups differ after entry \(index)")
    }
  }

  private mutating func fail(_ text: String) { breach = breach ?? "topics: \(text)" }
}
