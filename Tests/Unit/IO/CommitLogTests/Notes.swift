import Synchronization

/// Collects the notes of a recovery.
final class Notes: Sendable {
  private let all = Mutex<[String]>([])

  var count: Int { all.withLock { $0.count } }
  func add(_ note: String) { all.withLock { $0.append(note) } }
  func clear() { all.withLock { $0.removeAll() } }
}

extension [UInt8] {
  /// Start of the last occurrence of `part`; nil if there is none.
  func lastRange(of part: [UInt8]) -> Int? {
    indices.last { starts in self[starts...].starts(with: part) }
  }
}
