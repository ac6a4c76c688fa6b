internal import LogAPI
internal import TextFormats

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

  /// Reads a `text`, or a bare offset.
  package init?(text: String) {
    let parts: [Substring] = text.split(
      separator: "~", maxSplits: 1, omittingEmptySubsequences: false)
    guard let offset = UInt64(parts[0]) else { return nil }
    self.init(unchangedSince: offset)
    guard parts.count == 2 else { return }
    let words: [Substring] = parts[1].split(separator: ".", omittingEmptySubsequences: false)
    guard case let numbers = words.suffix(3).compactMap({ UInt64($0) }), numbers.count == 3,
      numbers[2] > 0, words.count > 3
    else { return nil }
    (logID, history, erasures) = (numbers[0], numbers[1], numbers[2])
    for word in words.dropLast(3) {
      guard let term = Base64.decode(String(word.dropFirst())), !term.isEmpty else { return nil }
      switch word.first {
      case "k": keys.append(term)
      case "t": tags.append(term)
      default: return nil
      }
    }
  }

  /// The guard of a read up to this offset, for the command line. After the offset and `~` come its keys and tags in base64, each
  /// after `k` or `t`, and then the log, the history and the erasures. Those are last, so that a text that is cut is refused.
  package func text(upTo offset: UInt64) -> String {
    let terms: [String] =
      keys.map { "k" + Base64.encode($0) } + tags.map { "t" + Base64.encode($0) }
    return "\(offset)~"
      + (terms + [logID, history ?? 0, erasures].map { "\($0)" }).joined(separator: ".")
  }

  init(_ message: LogAPI.Guard) {
    (keys, tags, offset) = (message.keys, message.tags, message.offset)
    (logID, history, erasures) = (message.logID, message.history, message.erasures)
    count = Count(records: message.records, end: message.countedEnd)
  }

  var message: LogAPI.Guard {
    var message: LogAPI.Guard = LogAPI.Guard()
    (message.keys, message.tags, message.offset) = (keys, tags, offset)
    (message.logID, message.history, message.erasures) = (logID, history, erasures)
    message.records = count.records
    message.countedEnd = count.end
    return message
  }
}
