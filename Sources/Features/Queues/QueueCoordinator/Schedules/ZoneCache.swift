import Jobs
import Raft

/// Reads the TZif file of a time zone; nil if there is none.
package typealias ZoneSource = @Sendable (_ name: String) -> [UInt8]?

/// The time zones that the leader has looked up. It reads their files again often, so a new tzdata needs no restart.
final class ZoneCache {
  /// In nanoseconds.
  private static let lifetime: UInt64 = 10_000_000_000

  private let source: ZoneSource
  /// Grows when a zone's file changes.
  private(set) var version: Int = 0
  private var zones: [String: (file: [UInt8]?, rules: ZoneRules?)] = [:]
  private var expiry: Instant = .zero

  init(_ source: @escaping ZoneSource) { self.source = source }

  func rules(of name: String, at now: Instant) -> ZoneRules? {
    guard !name.isEmpty else { return .utc }
    refresh(at: now)
    if let known = zones[name] { return known.rules }
    let file: [UInt8]? = source(name)
    let rules: ZoneRules? = file.flatMap(ZoneRules.init(tzif:))
    zones[name] = (file, rules)
    return rules
  }

  /// Forgets the zones that have changed, and the names that are no zones.
  func refresh(at now: Instant) {
    guard expiry <= now else { return }
    expiry = now + Self.lifetime
    let known: Int = zones.values.count { $0.rules != nil }
    zones = zones.filter { $1.rules != nil && source($0) == $1.file }
    if zones.count < known { version += 1 }
  }
}
