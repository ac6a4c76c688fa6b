package import Terms
package import ClusterProtocol
import CommitLog

/// The logs that a consumer group reads, and how their records fall into slots. Shared by all copies of the group's state.
package final class GroupSource: Sendable, Equatable {
  package let origin: GroupOrigin
  package let names: Set<String>
  /// Without their stars. Unless the source is one log, each name also stands for its partitions, present or future.
  package let prefixes: [String]
  /// Those of `prefixes` that the group's creator has given.
  private let givenPrefixes: [String]
  /// The id of the log, if the source is one log. Then positions are offsets; otherwise see `GroupPosition`.
  package let log: UInt64?
  package let slotCount: UInt32
  /// The tags of which a record must have one; empty if the group gets all records.
  package let filter: TermSet
  private let isByLog: Bool
  /// By the id of a log: its first record in the source. Only after a start at a time in several logs, for which one position
  /// is not enough: see `TimeStart`.
  package let startOffsets: [UInt64: UInt64]

  package static let maxStartOffsets: Int = 10_000

  package static var defaultLog: String { LogLabel.default.name }

  package init(_ origin: GroupOrigin, startOffsets: [UInt64: UInt64] = [:]) {
    self.origin = origin
    self.startOffsets = startOffsets
    names = Set(origin.logs.filter { !$0.hasSuffix("*") })
    givenPrefixes = origin.logs.filter { $0.hasSuffix("*") }.map { String($0.dropLast()) }
    log = names.count == 1 && givenPrefixes.isEmpty && !origin.isPartitioned ? origin.log : nil
    prefixes = givenPrefixes + (log == nil ? names.sorted().map(LogTable.partitionPrefix) : [])
    slotCount = min(max(1, origin.slots), ConsumerGroup.maxSlots)
    isByLog = origin.byLog
    filter = TermSet(origin.tags.map { RecordTerm(.tag, Array($0.utf8)) })
  }

  package static func == (left: GroupSource, right: GroupSource) -> Bool {
    left === right || left.origin == right.origin && left.startOffsets == right.startOffsets
  }

  package var patterns: [String] { origin.logs }

  package func contains(_ log: LogLabel) -> Bool { !log.belongsToQueue && contains(log.name) }

  /// For a log that is not a queue.
  package func contains(_ name: String) -> Bool {
    givenPrefixes.contains { name.hasPrefix($0) } || names.contains(name)
      || !names.isEmpty && LogTable.topic(ofPartition: name).map(names.contains) == true
  }

  /// The id of the log with which the group is deleted, if the source is one name.
  var soleLog: UInt64? { origin.isPartitioned ? origin.log : log }

  /// Whether its logs can get no further records. Partitions are closed together.
  package func isClosed(in table: LogTable) -> Bool {
    givenPrefixes.isEmpty && names.allSatisfy { table[$0]?.isClosed == true }
  }

  /// Passes each named log of the source that has records in the entry `index` or later to `body`, once.
  package func scan(
    _ table: LogTable, fromEntry index: UInt64, _ body: (UnsafePointer<NamedLog>) -> Void
  ) {
    func isRecent(_ log: UnsafePointer<NamedLog>) -> Bool {
      log.pointee.parts.lastEntry ?? 0 >= index && !log.pointee.offsets.isEmpty
        && !log.pointee.belongsToQueue
    }
    guard let few = table.few(named: names, orWith: prefixes) else {
      return table.scan { if isRecent($0), contains($0.pointee.name) { body($0) } }
    }
    for log in few { withUnsafePointer(to: log) { if isRecent($0) { body($0) } } }
  }

  /// The slot of those records of a log whose keys and offsets do not count.
  package func slot(ofLog name: String) -> UInt32 {
    CRC32C.checksum(Array(name.utf8)) % slotCount
  }

  /// The slot of a record.
  /// - Parameter logSlot: `slot(ofLog:)` of the record's log.
  @inline(__always)
  package func slot(key: UnsafeRawBufferPointer, offset: UInt64, logSlot: UInt32) -> UInt32 {
    if isByLog { return logSlot }
    if !key.isEmpty { return CRC32C.checksum(key) % slotCount }
    return log == nil ? logSlot : UInt32(offset % UInt64(slotCount))
  }
}

/// Positions in a source of several logs: the index of an entry, and how many of its records, of all logs, come before.
package enum GroupPosition {
  /// An entry has at most 256 KiB of records and then one more request, which has at most 250,000.
  private static let recordBits: UInt64 = 19

  package static func of(index: UInt64, record: UInt32 = 0) -> UInt64 {
    index << recordBits | UInt64(record)
  }

  package static func index(_ position: UInt64) -> UInt64 { position >> recordBits }
}
