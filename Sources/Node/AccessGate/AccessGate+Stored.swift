import AccessControl
import ClusterProtocol
import GRPCWire
package import LogState
import Protobuf

/// The users and rules that the cluster stores.
extension AccessGate {
  /// Puts a table in force. Open calls must be checked afterwards. Calls must not overlap.
  /// - Parameter isConfirmed: as in `UserDirectory`.
  package func use(_ table: AccessTable, isConfirmed: Bool) {
    let old: AccessTable = users.table
    var stored: Authorizer = currentRules
    for access in old.all {
      let new: SubjectAccess? = table[access.subject]
      if new == nil { stored.store([], of: access.subject) }
      guard new?.verifiers != access.verifiers else { continue }
      for verifier in access.verifiers
      where new?.verifiers.contains(where: { $0.storedKey == verifier.storedKey }) != true {
        passwords.cache.forget(verifier)
      }
    }
    for access in table.all where old[access.subject]?.rules != access.rules {
      stored.store(access.rules.map { ($0.object, $0.action, $0.denies) }, of: access.subject)
    }
    changeRules { rules in
      rules = rules.withStoredRules(of: stored)
      users.replace(table, isConfirmed: isConfirmed)
    }
  }

  /// Why the stored state refuses a caller whatever it asks for; nil if it does not.
  func storedRefusal(of caller: Caller) -> Status? {
    switch caller.credential {
    case .password(let user, let storedKey, let scram):
      guard users.verifiers(of: user, for: scram).contains(where: { $0.storedKey == storedKey })
      else {
        return .unauthenticated(
          "the user was deleted, or its password was replaced", reason: .passwordInvalid)
      }
    case .certificate, .token, .none: break
    }
    return users.isConfirmed || !users.mayBeInUse || needsNoStoredRules(caller)
      ? nil : .accessNotReady
  }

  /// Whether a server that may lack revocations can serve a caller all the same.
  private func needsNoStoredRules(_ caller: Caller) -> Bool {
    let (rules, subject): (Authorizer, String) = (currentRules, caller.subject)
    if case .password = caller.credential { return false }
    // The log is not open yet, so there is nothing to read.
    if users.table.revision == 0 { return rules.isInFile(subject) }
    // The file's administrator could undo any denial, and has to see what is wrong.
    if rules.withStoredRules(of: nil).allows(subject: subject, action: .access, object: Self.log) {
      return true
    }
    // Monitoring goes on. So do writes, which the leader checks again.
    return rules.isInFile(subject) && !rules.hasStoredRules(subject)
      && [Action.consume, .describe, .cursor, .group, .backup].allSatisfy {
        rules.reach(subject: subject, action: $0) == .none
      }
  }
}
