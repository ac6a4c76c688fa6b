internal import JSON
import LogAPI
package import Metrics

/// What `bench` has found when it checked records.
package struct Verification: Equatable, Sendable {
  package var checked: UInt64 = 0
  /// Records that were acknowledged, but are not in the log.
  package var lost: UInt64 = 0
  package var duplicated: UInt64 = 0
  /// Records that follow a later one of the same client.
  package var reordered: UInt64 = 0
  /// Records whose value has changed.
  package var corrupt: UInt64 = 0
  /// Number of clients with a record at another offset than the one that was acknowledged.
  package var misplaced: UInt64 = 0
  /// Records that retention has deleted before they could be checked.
  package var deleted: UInt64 = 0

  package init() {}

  package var hasFaults: Bool { lost + duplicated + reordered + corrupt + misplaced > 0 }

  package mutating func add(_ other: Verification) {
    for count in [
      \Self.checked, \.lost, \.duplicated, \.reordered, \.corrupt, \.misplaced, \.deleted,
    ] {
      self[keyPath: count] += other[keyPath: count]
    }
  }

  var text: String {
    let counts = [
      ("lost", lost), ("duplicated", duplicated), ("reordered", reordered), ("corrupt", corrupt),
    ]
    var text = "\(RecordsText.count(checked)): "
    text += counts.map { "\(DecimalText.grouped($1)) \($0)" }.joined(separator: ", ")
    if misplaced > 0 { text += "; records of \(misplaced) clients are at wrong offsets" }
    if deleted > 0 { text += "; \(DecimalText.grouped(deleted)) more were already deleted" }
    return text
  }

  var json: JSONObject {
    [
      "checked": checked, "lost": lost, "duplicated": duplicated, "reordered": reordered,
      "corrupt": corrupt, "clientsWithWrongOffsets": misplaced, "alreadyDeleted": deleted,
    ]
  }
}

/// Compares the records in a log with those that a run of `bench` was acknowledged.
package struct LogVerifier {
  private struct Client {
    /// The client's records from number 0 on. After an error it sends no more, so they have no gaps.
    let acknowledged: RecordSum
    var found = RecordSum()
    /// One bit for each acknowledged record.
    var seen: [UInt64]
    var next: UInt64 = 0
    /// Whether retention has deleted records of the log since this client's last one. They may have been its next ones.
    var followsSkip = false
  }

  private let run: UInt64
  private var clients: [Client]
  private var reader = BenchValue.Reader()
  private var counts = Verification()
  private var skipped: UInt64 = 0

  package init(run: UInt64, acknowledged: [RecordSum]) {
    self.run = run
    clients = acknowledged.map {
      Client(acknowledged: $0, seen: Array(repeating: 0, count: Int($0.count / 64 + 1)))
    }
  }

  /// Notes that retention has deleted the next records.
  package mutating func skip(_ count: UInt64) {
    guard count > 0 else { return }
    skipped += count
    for client in clients.indices { clients[client].followsSkip = true }
  }

  package mutating func add(_ value: UnsafeRawBufferPointer, at offset: UInt64) {
    switch reader.read(value) {
    case .intact(let label) where label.run == run: add(label, at: offset)
    case .corrupt(let label) where label.run == run:
      counts.corrupt += 1
      add(label, at: offset)
    default: break
    }
  }

  private mutating func add(_ label: BenchValue.Label, at offset: UInt64) {
    // A record without an acknowledgement may or may not be in the log.
    guard label.client < clients.count, label.number < clients[label.client].acknowledged.count
    else { return }
    let (word, bit) = (Int(label.number / 64), UInt64(1) << (label.number % 64))
    guard clients[label.client].seen[word] & bit == 0 else { return counts.duplicated += 1 }
    if label.number < clients[label.client].next {
      counts.reordered += 1
    } else if clients[label.client].followsSkip {
      counts.deleted += label.number - clients[label.client].next
      clients[label.client].followsSkip = false
    }
    clients[label.client].seen[word] |= bit
    clients[label.client].next = max(clients[label.client].next, label.number + 1)
    clients[label.client].found.add(offset: offset, number: label.number)
  }

  package var result: Verification {
    var result = counts
    result.checked = clients.reduce(0) { $0 + $1.found.count }
    let missing = clients.reduce(0) { $0 + $1.acknowledged.count } - result.checked
    for client in clients where client.followsSkip {
      result.deleted += client.acknowledged.count - client.next
    }
    result.deleted = min(result.deleted, missing, skipped)
    result.lost = missing - result.deleted
    result.misplaced = UInt64(
      clients.count { $0.found.count == $0.acknowledged.count && $0.found != $0.acknowledged })
    return result
  }
}

/// Checks a read of a log without knowing what was written: offsets must have no gaps, and the records of `bench` must be
/// intact and in the order of their client.
package struct ReadVerifier {
  /// Maximum number of clients whose last record is remembered. Above it, all are forgotten.
  private static let maxClients = 16 * BenchValue.maxClients

  package private(set) var result = Verification()
  private var reader = BenchValue.Reader()
  private var nextOffset: UInt64?
  /// The number of the next record, by run and client.
  private var nextNumbers: [UInt64: UInt64] = [:]
  /// Whether compaction or an abort may have removed the offsets that a read passes.
  var allowsGaps: Bool = false

  package init() {}

  /// Notes that retention has deleted the next records.
  package mutating func skip(_ count: UInt64) {
    guard count > 0, nextOffset != nil else { return }
    result.deleted += count
    nextOffset = nil
    nextNumbers = [:]
  }

  package mutating func add(_ value: UnsafeRawBufferPointer, at offset: UInt64) {
    result.checked += 1
    let expected = nextOffset ?? offset
    if offset < expected { return result.duplicated += 1 }
    nextOffset = offset + 1
    if offset > expected {
      if !allowsGaps { result.lost += offset - expected }
      nextNumbers = [:]
    }
    switch reader.read(value) {
    case .foreign: break
    case .corrupt(let label):
      result.corrupt += 1
      checkOrder(label)
    case .intact(let label): checkOrder(label)
    }
  }

  private mutating func checkOrder(_ label: BenchValue.Label) {
    if nextNumbers.count > Self.maxClients { nextNumbers = [:] }
    let key = label.run << 12 | UInt64(label.client)
    guard let expected = nextNumbers.updateValue(label.number + 1, forKey: key) else { return }
    if label.number > expected { result.lost += label.number - expected }
    if label.number < expected { result.reordered += 1 }
  }
}
