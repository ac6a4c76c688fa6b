import Jobs
import Raft

/// Reads the TZif file of a time zone; nil if there is none.
package typealias ZoneSource = @Sendable (_ name: String) -> [UInt8]?

/// The time zones that the leader has looked up lately. It forgets them often, so a new tzdata needs no restart.
final class ZoneCache {
  /// In nanoseconds.
  private static let lifetime: UInt64 = 10_000_000_000

  private let source: ZoneSource
  private var zones: [String: ZoneRules?] = [:]
  private var expiry: Instant = .zero

  init(_ source: @escaping ZoneSource) { self.source = source }

  func rules(of name: String, at now: Instant) -> ZoneRules? {
    guard !name.isEmpty else { return .utc }
    if expiry <= now {
      zones = [:]
      expiry = now + Self.lifetime
    }
    if let known = zones[name] { return known }
    let rules: ZoneRules? = source(name).flatMap(ZoneRules.init(tzif:))
    zones[name] = .some(rules)
    return rules
  }
}
