internal import LogAPI

/// The condition of a write: its log has no record with one of these keys or tags at or after `offset`.
///
/// Prefer the guard of a `History`. It also knows which log was read, so a write fails with the reason GUARD_STALE if that log
/// was restored or created again meanwhile.
public struct Guard: Sendable, Equatable {
  /// Without keys and tags, the guard is about the keys of the written records.
  public var keys: [[UInt8]]
  /// Values of the header `distlog-tag`.
  public var tags: [[UInt8]]
  /// 0 means that the keys and tags are new.
  public let offset: UInt64
  /// For a read that goes on after the guard.
  private var withTags: [[UInt8]] = []
  private var logID: UInt64 = 0
  private var history: UInt64?
  /// Rises with each erasure in the log.
  var erasures: UInt64 = 0
  /// As in the message. By it, the guard outlasts erasures of other keys.
  private var count: Count = Count()

  private struct Count: Equatable {
    var records: UInt64 = 0
    var end: UInt64 = 0
  }

  /// Creates a guard from a bare offset.
  public init(keys: [String] = [], tags: [String] = [], unchangedSince offset: UInt64) {
    self.keys = keys.map { Array($0.utf8) }
    self.tags = tags.map { Array($0.utf8) }
    self.offset = offset
  }

  /// Reads the `text` of a guard, or a bare offset.
  public init?(text: String) {
    guard let message = LogAPI.Guard(text: text) else { return nil }
    self.init(message)
  }

  /// The whole guard in one word, to be stored with a snapshot. The command line, HTTP and the Python library take it, too.
  public var text: String { message.text }

  /// The guard of the same read, had it ended at this offset.
  package func text(upTo offset: UInt64) -> String {
    var shorter: LogAPI.Guard = message
    shorter.offset = offset
    return shorter.text
  }

  init(_ message: LogAPI.Guard) {
    (keys, tags, offset) = (message.keys, message.tags, message.offset)
    (logID, history, erasures) = (message.logID, message.history, message.erasures)
    withTags = message.withTags
    count = Count(records: message.records, end: message.countedEnd)
  }

  var message: LogAPI.Guard {
    var message: LogAPI.Guard = LogAPI.Guard()
    (message.keys, message.tags, message.offset) = (keys, tags, offset)
    (message.logID, message.history, message.erasures) = (logID, history, erasures)
    (message.withTags, message.records) = (withTags, count.records)
    message.countedEnd = count.end
    return message
  }
}
