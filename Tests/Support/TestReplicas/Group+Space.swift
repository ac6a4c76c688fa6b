import ClusterProtocol
import CommitLog
import LogState
import Raft
import SimulatedDisk
import Testing

import Maintenance
package import Replication

/// Finite disks, and the clients that fill them.
extension Group {
  /// No request waits so long for space.
  static let longestWaitMs: UInt64 = SpaceLedger.patience / 1_000_000 + 500

  /// A group of the current feature level with the logs "kept" and "gone".
  package static func withLogs(_ count: Int, level: UInt32 = FeatureLevel.current) throws -> (
    Group, leader: Int
  ) {
    let group = try Group(count, level: level)
    group.run(milliseconds: 300)
    let leader = try #require(group.leader)
    #expect(group.finishUpgrade(leader) == .done)
    for name in ["kept", "gone"] {
      group.changeLog(name, .create(LogSettings(), ifNotExists: false))
    }
    return (group, leader)
  }

  @discardableResult
  package func changeLog(_ name: String, _ action: LogRequest.Action) -> CommandOutcome? {
    request(.changeLog(LogRequest(name, action)), of: leader ?? 1)
  }

  /// Gives a disk the size that leaves `room` bytes above `storage.full`.
  package func limit(_ number: Int, room: Int) {
    let disk = disks[number - 1]
    disk.volume = .init(size: 16 << 20)
    self[number].prepareSpace()
    disk.volume?.foreign = Int(self[number].ledger.last?.free ?? 0) - Self.fullBytes - room
    self[number].prepareSpace()
  }

  /// Limits all disks, and waits until the leader has heard of it.
  package func limitAll(room: Int) {
    for number in 1...disks.count { limit(number, room: room) }
    run(milliseconds: 200)
  }

  /// Lets so much time pass that commits stop waiting for space.
  package func losePatience() { run(milliseconds: Self.longestWaitMs) }

  /// Lets another program take the last byte, and all that becomes free.
  package func besiege(_ number: Int) { disks[number - 1].volume?.appetite = .max }

  /// Lets another program take all but `bytes` of a limited disk, once.
  package func takeSpace(_ number: Int, leaving bytes: Int = 0) {
    let disk: SimulatedDisk = disks[number - 1]
    disk.volume?.foreign = (disk.volume?.size ?? 0) - disk.used - bytes
  }

  /// Runs retention and packing on all servers.
  package func maintain(rounds: Int = 4) throws {
    for _ in 0..<rounds {
      for number in 1...disks.count { try applyRetention(number) }
      run(milliseconds: 400)
    }
  }

  /// Appends one entry with a record for each log. Returns whether it is committed.
  @discardableResult
  package func append(to logs: [String?], bytes: Int = 1_000) -> Bool {
    guard let leader else { return false }
    let (batch, call) = (AppendBatch { _, _ in }, NotingCall())
    let before = offsets(logs[0], on: leader).upperBound
    for log in logs {
      let value = UInt8(truncatingIfNeeded: offsets(log, on: leader).upperBound)
      batch.add(
        [Record(value: Array(repeating: value, count: bytes))], log: log, isAtomic: logs.count > 1,
        for: call)
    }
    carryOut(leader, self[leader].append(batch, at: now))
    run(milliseconds: 10)
    return offsets(logs[0], on: leader).upperBound > before
  }

  /// Appends a record as `append` does, but waits for its outcome. Returns false if it is refused for a full disk.
  package func accepts(_ log: String?, bytes: Int = 1_000) throws -> Bool {
    let leader: Int = try #require(leader)
    let value: UInt8 = UInt8(truncatingIfNeeded: offsets(log, on: leader).upperBound)
    let call: NotingCall = propose(leader, Array(repeating: value, count: bytes), to: log)
    run(milliseconds: Self.longestWaitMs) { !call.outcomes.isEmpty }
    switch call.outcomes.first {
    case .appended?: return true
    case .failed(.diskFull)?: return false
    case let other:
      Issue.record("a record is neither stored nor refused: \(String(describing: other))")
      return false
    }
  }

  /// Repeats `write` until it returns false, also after the servers have had time to clean. Needs `runsRetention`.
  package func fill(by write: () throws -> Bool) throws {
    var count: Int = 0
    repeat {
      while try write() {
        count += 1
        try #require(count < 1_000, "the disks do not fill")
      }
      run(milliseconds: 2_000)
    } while try write()
  }

  package func fill(_ log: String?) throws { try fill { try accepts(log) } }

  /// Whether records are stored again within five seconds. Needs `runsRetention`.
  package func resumesWrites() throws -> Bool {
    for _ in 0..<25 {
      run(milliseconds: 200)
      if try leader != nil && accepts("kept", bytes: 10) { return true }
    }
    return false
  }

  package func offsets(_ log: String?, on number: Int) -> Range<UInt64> {
    let state = self[number].applied
    return log.map { state.logs[$0]?.offsets ?? 0..<0 } ?? state.start
      .offset..<state.tail.nextOffset
  }

  /// Reads the live records that `append` has written, checks their values, and returns their number.
  package func readable(_ log: String?, on number: Int) throws -> Int {
    let (node, offsets) = (self[number], offsets(log, on: number))
    var records: [Record] = []
    if let log = log.flatMap({ node.applied.logs[$0] }) {
      var cursor = LogCursor(nextOffset: offsets.lowerBound)
      while cursor.nextOffset < offsets.upperBound {
        _ = try LogReader(node.engine, reach: .disk).read(
          &cursor, of: log.parts, limit: .max, maxRecords: .max, maxBytes: .max
        ) {
          records += $0.decoded
        }
      }
    } else if log == nil {
      records = try LogReader(node.engine, reach: .disk).read(
        from: offsets.lowerBound, maxRecords: .max, maxBytes: .max)
    }
    #expect(records.map(\.value.last) == offsets.map { UInt8(truncatingIfNeeded: $0) })
    return records.count
  }
}
