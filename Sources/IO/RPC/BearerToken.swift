internal import Synchronization

/// The access token that calls carry (RFC 6750), or the credentials of another scheme. Several channels can share it. It can be replaced at any time, from
/// any thread; calls that were sent before keep the old token.
package final class BearerToken: Sendable {
  private let scheme: String
  private let header: Mutex<[UInt8]>
  private let replaced = Atomic<Int>(0)

  package init(_ token: String, scheme: String = "Bearer") {
    self.scheme = scheme
    header = Mutex(Array("\(scheme) \(token)".utf8))
  }

  /// Version of the token: how often it was replaced.
  var generation: Int { replaced.load(ordering: .acquiring) }

  /// The value of the header `authorization`.
  var headerValue: [UInt8] { header.withLock { $0 } }

  package func replace(_ token: String) {
    header.withLock { $0 = Array("\(scheme) \(token)".utf8) }
    replaced.add(1, ordering: .acquiringAndReleasing)
  }
}
