import ClusterProtocol
import CommitLog
import LogState
import Replication
import SimulatedDisk
import Terms

/// All records that the logs of `GuardClients` have ever had. It judges each of them, and each verdict, by a full scan (rule 63).
struct GuardModel {
  private struct Log {
    /// By offset.
    var stored: [GuardedWrite] = []
    /// Earlier records may be truncated.
    var keptFrom: Int = 0
  }

  /// By number.
  var writes: [GuardedWrite] = []
  /// By id.
  private var logs: [UInt64: Log] = [:]

  func end(of log: UInt64) -> UInt64 { UInt64(logs[log]?.stored.count ?? 0) }

  /// Call before a truncation is requested. It may hit a later log of the same name, which counts as well.
  mutating func mayLose(before offset: UInt64, of log: UInt64) {
    for (id, own) in logs where id >= log {
      logs[id]?.keptFrom = max(own.keptFrom, Int(offset))
    }
  }

  /// Reads the records that are new to the model. Returns whether it has all of this log's. Other checks judge failed reads.
  mutating func follow(_ log: NamedLog, _ reader: LogReader<SimulatedDisk>) throws -> Bool {
    var own: Log = logs.removeValue(forKey: log.id) ?? Log()
    defer { logs[log.id] = own }
    own.keptFrom = max(own.keptFrom, Int(log.offsets.lowerBound))
    var cursor: LogCursor = LogCursor(nextOffset: UInt64(own.stored.count))
    while cursor.nextOffset < log.offsets.upperBound {
      var records: [Record] = []
      _ = try? reader.read(&cursor, of: log.parts, limit: .max, maxRecords: .max, maxBytes: .max) {
        records = $0.decoded
      }
      guard records.first?.offset == UInt64(own.stored.count) else { return false }
      for record in records {
        guard let number = Int(String(decoding: record.value, as: UTF8.self)),
          writes.indices.contains(number)
        else { throw Breach("guards: offset \(record.offset) has a record from elsewhere") }
        try check(writes[number], after: own, in: log.id)
        own.stored.append(writes[number])
      }
    }
    return true
  }

  private func check(_ write: GuardedWrite, after log: Log, in id: UInt64) throws {
    let place: String = "write \(write.number) is at offset \(log.stored.count) of log \(id)"
    if let own = write.id, let earlier = first(own, from: log.keptFrom, log) {
      throw Breach("guards: \(place), but its id is at offset \(earlier)")
    }
    guard let (term, origin) = write.guarded else { return }
    guard origin.log == 0 || origin.log == id, origin.offset <= log.stored.count else {
      throw Breach("guards: \(place), but its guard is for \(origin)")
    }
    let isBare: Bool = origin.offset == 0 && origin.log == 0
    if let earlier = first(term, from: isBare ? log.keptFrom : Int(origin.offset), log) {
      throw Breach("guards: \(place), but offset \(earlier) conflicts with \(origin)")
    }
  }

  /// The model has followed the verdict's log to its end.
  func check(_ verdict: Verdict, on write: GuardedWrite) throws {
    guard let log = logs[verdict.log] else { return }
    let found: GuardedWrite? = verdict.witnesses.first.map { log.stored[Int($0)] }
    func lacks(_ term: RecordTerm?, from offset: UInt64) -> Bool {
      term.flatMap { first($0, from: max(log.keptFrom, Int(offset)), log) } ?? .max >= verdict.end
    }
    let isRight: Bool =
      switch verdict.finding {
      case .nothing:
        lacks(write.id, from: 0)
          && lacks(write.guarded?.term, from: write.guarded?.origin.offset ?? 0)
      case .key, .tag:
        write.guarded.map { term, origin in
          found?.terms.contains(term) == true && verdict.witnesses[0] >= origin.offset
        } == true && lacks(write.id, from: 0)
      case .id: found?.id == write.id && found?.number != write.number
      case .duplicate: found?.number == write.number && verdict.offsets == verdict.witnesses
      case .repeatedID: false
      }
    guard isRight else { throw Breach("guards: write \(write.number) gets \(verdict)") }
  }

  private func first(_ term: RecordTerm, from offset: Int, _ log: Log) -> Int? {
    log.stored.dropFirst(offset).firstIndex { $0.terms.contains(term) }
  }
}
