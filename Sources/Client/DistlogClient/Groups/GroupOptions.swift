internal import LogAPI

/// The settings of a consumer group. Those that are nil stay as the group has them; a new group gets the defaults.
public struct GroupOptions: Sendable, Equatable {
  /// Where a new or reset group starts.
  public enum Start: Sendable, Equatable {
    /// The oldest record.
    case earliest
    /// The next record to be written, or the first of an open transaction.
    case next
    /// The record with this offset, if the source is one log.
    case offset(UInt64)
    /// The first record of this time or later, in nanoseconds since 1970.
    case time(UInt64)
  }

  /// Applies only if the group is created.
  public var start = Start.earliest
  /// Number of slots, and so of records that can be handled at a time: 1 to 1,024, by default 64. Fixed at creation.
  /// A prime number, such as 67, spreads similar keys best.
  public var slots: Int?
  /// Whether each log stays in order, whatever its keys. Fixed at creation.
  public var ordersByLog = false
  /// The group gets only the records with one of these tags; empty for all. Fixed at creation; later members inherit it.
  public var tagFilter: [String] = []
  /// How long a silent member keeps its slots; by default 10 seconds.
  public var session: Duration?
  /// How long a handler may take for one record or batch before that fails; by default 5 minutes.
  public var processingLimit: Duration?
  /// The log that gets a record after `maxAttempts`. Without one, a failing record is retried for ever.
  public var deadLetterLog: String?
  /// Number of failures after which a record becomes a dead letter, or raises an alarm. Without it, a new group waits for
  /// five failures with other records succeeding between them, or for ten minutes of failing.
  public var maxAttempts: Int?
  /// The pause after a record's first failure, which doubles up to 30 seconds; by default 200 ms.
  public var retryDelay: Duration?

  /// Creates options that change nothing.
  public init() {}

  func config(logs: [String]) throws(DistlogError) -> GroupConfig {
    // Servers would take it for "unchanged".
    guard deadLetterLog != "" else {
      throw .invalidArgument(
        "deadLetterLog must not be empty: nil keeps it, and `updateGroup` with clearsDeadLetterLog removes it"
      )
    }
    var config = GroupConfig()
    config.logs = logs.map { $0.isEmpty ? LogName.default : $0 }
    (config.byLog, config.tags) = (ordersByLog, tagFilter)
    config.deadLetterLog = deadLetterLog ?? ""
    config.slots = try .setting(slots, "the number of slots")
    config.maxAttempts = try .setting(maxAttempts, "the number of attempts")
    config.sessionMs = try .setting(session, "the session")
    config.processingLimitMs = try .setting(processingLimit, "the processing limit")
    config.retryMs = try .setting(retryDelay, "the retry delay")
    return config
  }

  /// The names of the changeable settings that are set, and that a group has otherwise.
  func differences(from group: GroupOptions) -> [String] {
    func differing(_ setting: KeyPath<GroupOptions, (some Equatable)?>, _ name: String) -> String? {
      self[keyPath: setting] == nil || self[keyPath: setting] == group[keyPath: setting]
        ? nil : name
    }
    return [
      differing(\.session, "session"), differing(\.processingLimit, "processing limit"),
      differing(\.deadLetterLog, "dead-letter log"),
      differing(\.maxAttempts, "max attempts"),
      differing(\.retryDelay, "retry delay"),
    ].compactMap { $0 }
  }
}

extension GroupStart {
  init(_ position: GroupOptions.Start) {
    self.init()
    switch position {
    case .earliest, .time(0): start = .earliest
    case .next: start = .next
    case .offset(let value): offset = value
    case .time(let time): (start, timestampUnixNano) = (.timestamp, time)
    }
  }
}

extension DistlogError {
  static func invalidArgument(_ message: String) -> DistlogError {
    DistlogError(.client, reason: .invalidArgument, message)
  }
}
