import AccessControl
package import ClusterProtocol
import Glibc
package import LogState
import Passwords
import Synchronization

/// The cluster, as the origin of a server's users and stored rules.
package protocol AccessSource: AnyObject, Sendable {
  /// Puts all changes in force that were committed before the call. Returns false unless that succeeds before a client would give up.
  func catchUp() async -> Bool
  /// Waits until a revision is in force on all servers. Returns the names of those that do not confirm it in time; nil
  /// if this one stops.
  func servers(lacking revision: UInt64) async -> [String]?
}

/// This server's copy of the users and stored rules, and how far it can be relied on. Any thread.
package final class UserDirectory: Sendable {
  private struct State {
    /// Nil until the server has opened its log.
    var table: AccessTable?
    weak var source: (any AccessSource)?
  }

  private let state: Mutex<State> = .init(State())
  private let confirmed: Atomic<Bool> = .init(false)

  package var table: AccessTable { state.withLock { $0.table } ?? AccessTable() }

  package var source: (any AccessSource)? {
    get { state.withLock { $0.source } }
    set { state.withLock { $0.source = newValue } }
  }

  /// Whether the table has caught up with a leader since the server's start, and is not known to have fallen behind.
  package var isConfirmed: Bool { confirmed.load(ordering: .acquiring) }

  /// Whether the cluster has ever stored something, or may have.
  var mayBeInUse: Bool { state.withLock { $0.table?.revision != 0 } }

  func replace(_ table: AccessTable, isConfirmed: Bool) {
    state.withLock { $0.table = table }
    confirmed.store(isConfirmed, ordering: .releasing)
  }

  /// The verifiers by which a user can log in, and stay logged in. Kafka's tools can set one password for each hash.
  /// - Parameter scram: nil for a password as it is: the one that was set last, and the one before a rotation.
  func verifiers(of name: String, for scram: ScramHash?) -> [PasswordVerifier] {
    let all: [PasswordVerifier] = verifiers(of: name)
    if let scram { return all.filter { $0.hash == scram } }
    return Array(all.prefix(1)) + all.filter { !$0.isCurrent }.prefix(1)
  }

  /// The verifiers of a user that are valid now, the newest first.
  package func verifiers(of name: String) -> [PasswordVerifier] {
    let all: [PasswordVerifier] =
      state.withLock { $0.table?[UserName.prefix + name]?.verifiers } ?? []
    return all.allSatisfy(\.isCurrent)
      ? all : all.filter { $0.isCurrent || $0.notAfter >= time(nil) }
  }
}
