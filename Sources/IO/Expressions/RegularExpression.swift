import CRE2
import Glibc

/// A client's regular expression, in the syntax of RE2/J, as in Kafka. A match takes linear time in the length of the text.
package struct RegularExpression: ~Copyable {
  package enum Failure: Error, Equatable, CustomStringConvertible {
    case tooLong(bytes: Int)
    /// With RE2's reason. That includes a program beyond `maxMemory`.
    case invalid(String)
    case tooSlow(limit: Duration)

    package var description: String {
      switch self {
      case .tooLong(let bytes):
        "the regular expression has \(bytes) bytes; the limit is \(RegularExpression.maxBytes)"
      case .invalid(let reason): "the regular expression is not valid in RE2: \(reason)"
      case .tooSlow(let limit): "the regular expression needs more than \(limit) of processor time"
      }
    }
  }

  /// It bounds what the parser takes, which `maxMemory` does not.
  package static let maxBytes: Int = 4_096
  /// Bytes for the compiled program and its caches.
  private static let maxMemory: Int64 = 1 << 20
  /// Reading the clock costs more than most matches.
  private static let matchesPerCheck: Int = 8

  private let compiled: OpaquePointer

  package init(_ text: String) throws(Failure) {
    guard text.utf8.count <= Self.maxBytes else { throw .tooLong(bytes: text.utf8.count) }
    let source: String = RE2Syntax.translate(text)
    let new: OpaquePointer = distlog_expression_new(source, source.utf8.count, Self.maxMemory)
    if let reason = distlog_expression_error(new).map({ String(cString: $0) }) {
      distlog_expression_free(new)
      throw .invalid(reason)
    }
    compiled = new
  }

  deinit { distlog_expression_free(compiled) }

  /// The items whose whole name matches.
  /// - Parameter limit: of this thread's processor time, so a busy machine does not cause a failure.
  package func filter<Item>(
    _ items: [Item], within limit: Duration = .seconds(1), by name: (Item) -> String
  ) throws(Failure) -> [Item] {
    let end: Duration = Self.processorTime + limit
    var found: [Item] = []
    for (place, item) in items.enumerated() {
      if place % Self.matchesPerCheck == 1, Self.processorTime > end {
        throw .tooSlow(limit: limit)
      }
      let text: String = name(item)
      if distlog_expression_matches(compiled, text, text.utf8.count) { found.append(item) }
    }
    return found
  }

  private static var processorTime: Duration {
    var time = timespec()
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
    return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
  }
}
