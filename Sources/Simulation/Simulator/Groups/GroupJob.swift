import ClusterProtocol
import CommitLog
import GroupCoordinator
import Replication
import LogState
import SimulatedDisk

/// What the simulated consumer group does: it turns each order into one invoice.
struct GroupJob {
  static let name = "billing"
  static let invoices = "billing.invoices"
  static let deadLetters = "billing.dead"
  static let maxAttempts: UInt32 = 2
  /// The most orders of one slot in a commit.
  static let batch = 4

  let slots: UInt32
  /// Whether the source is a prefix of two logs. Otherwise it is one log.
  let hasPrefix: Bool

  static func owns(_ log: String) -> Bool { log.hasPrefix("billing.") }

  var sources: [String] { ["billing.orders.a"] + (hasPrefix ? ["billing.orders.b"] : []) }

  var definition: GroupDefinition {
    var definition = GroupDefinition(logs: hasPrefix ? ["billing.orders.*"] : sources)
    definition.slots = slots
    definition.settings.sessionMs = 500
    definition.settings.processingLimitMs = 1_000
    definition.settings.retryMs = 20
    definition.settings.maxAttempts = Self.maxAttempts
    definition.settings.deadLetterLog = Self.deadLetters
    return definition
  }

  /// Retention deletes nearly every order that the group does not hold.
  func settings(of log: String) -> LogSettings {
    var settings = LogSettings(retentionBytes: -1, retentionMs: -1)
    if sources.contains(log) { (settings.retentionRecords, settings.retainForCursors) = (2, 1) }
    return settings
  }
}

/// A record of the group's source. Its place determines its content, and what it does to a worker.
struct Order: Hashable, CustomStringConvertible {
  let log: String
  let offset: UInt64

  var description: String { "\(log)/\(offset)" }
  var key: UInt8 { UInt8(offset / 2 % 7) }
  var record: Record { Record(value: Array(description.utf8), key: [key]) }
  var killsWorker: Bool { offset % 150 == 40 }

  func fails(after attempts: UInt32, isRedriven: Bool) -> Bool {
    offset % 37 == 11 && (!isRedriven || offset % 2 == 0) || offset % 23 == 5 && attempts == 0
  }
}

/// The output for an order, signed by the owner that has made it.
struct Invoice: Hashable {
  let order: Order
  /// This and `epoch` are 0 for a dead letter.
  let member: UInt64
  let epoch: UInt64
  /// The position at which the worker got the order. It tells apart the letters that an order has after a reset.
  let place: UInt64

  var record: Record { Record(value: Array("\(order)/\(member)/\(epoch)/\(place)".utf8)) }
}

extension Invoice {
  init?(_ record: Record) {
    let fields = String(decoding: record.value, as: UTF8.self).split(separator: "/")
    let numbers = fields.dropFirst().compactMap { UInt64($0) }
    guard numbers.count > 3 else { return nil }
    self.init(
      order: Order(log: String(fields[0]), offset: numbers[0]), member: numbers[1],
      epoch: numbers[2], place: numbers[3])
  }
}

extension Replica<SimulatedDisk> {
  /// Committed records of a named log; nil if this server cannot serve them now.
  func records(_ offsets: Range<UInt64>, of name: String) -> [Record]? {
    guard let log = applied.logs[name], offsets.clamped(to: log.offsets) == offsets else {
      return nil
    }
    var (cursor, records) = (LogCursor(nextOffset: offsets.lowerBound), [Record]())
    while records.count < offsets.count {
      do throws(CommitLogError) {
        _ = try LogReader(engine, reach: .bucket).read(
          &cursor, of: log.parts, limit: .max, maxRecords: offsets.count - records.count,
          maxBytes: .max
        ) { records += $0.decoded }
      } catch {
        return nil
      }
    }
    return records
  }
}
