import ClusterProtocol
import CommitLog
import Replication
import LogState
import Raft
import SimulatedDisk

/// The records that a cluster of the profile `prefix` has to have.
struct PrefixContents {
  struct Log {
    /// Nil for the default log.
    let name: String?
    var start: UInt64 = 0
    /// For each offset, the number from which its value is made.
    var seeds: [UInt32] = []

    var end: UInt64 { UInt64(seeds.count) }
    var label: String { name ?? "default" }
  }

  var logs: [Log] = [Log(name: nil), Log(name: "a"), Log(name: "b")]

  static func value(_ seed: UInt32) -> [UInt8] {
    let pattern: [UInt8] = Array("record \(seed) ".utf8)
    return Array(repeatElement(pattern, count: 5 + Int(seed % 60)).joined())
  }

  /// Reads all records of a server, and compares them.
  func check(_ node: Replica<SimulatedDisk>) throws {
    let reader = LogReader<SimulatedDisk>(node.engine, reach: .bucket)
    for log in logs {
      let named: NamedLog? = node.applied.logs.all.first { $0.name == log.name }
      let offsets: Range<UInt64>? =
        log.name == nil ? node.applied.start.offset..<node.committedEnd : named?.offsets
      guard offsets == log.start..<log.end else {
        throw Breach("\(log.label) does not have the offsets \(log.start..<log.end)")
      }
      var cursor = LogCursor(nextOffset: log.start)
      var offset: UInt64 = log.start
      while offset < log.end {
        var records: [Record] = []
        if let named {
          _ = try reader.read(
            &cursor, of: named.parts, limit: .max, maxRecords: .max, maxBytes: .max
          ) { records = $0.decoded }
        } else {
          records = try reader.read(from: offset, maxRecords: 1_000, maxBytes: 1 << 20)
        }
        guard !records.isEmpty else { throw Breach("\(log.label) ends at offset \(offset)") }
        for record in records {
          guard record.offset == offset, offset < log.end,
            record.value == Self.value(log.seeds[Int(offset)])
          else { throw Breach("offset \(offset) of \(log.label) has changed") }
          offset += 1
        }
      }
    }
  }
}
