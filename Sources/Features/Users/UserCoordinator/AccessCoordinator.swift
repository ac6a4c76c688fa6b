package import ClusterProtocol
import CommitLog
import Mutants
package import Replication
import LogState
import Protobuf

/// Validates changes of users and stored rules against the log's end, and writes one entry for each request.
package final class AccessCoordinator: Coordinator {
  static let maxUsers: Int = 10_000
  static let maxRules: Int = 50_000
  /// A subject's prefixes are searched one by one.
  static let maxRulesOfSubject: Int = 2_000

  private var requests: [(id: UInt64, request: AccessChanges)] = []

  package init() {}

  package var hasRequests: Bool { !requests.isEmpty }

  package func begin(_ request: AccessChanges, id: UInt64, on host: any CoordinatorHost)
    throws(CommandRefusal)
  {
    try host.requireWritable()
    let bytes = UInt64(request.serialized().count)
    let revokes: Bool = request.changes.allSatisfy { $0.isRevocation(in: host.latest.access) }
    let need: SpaceRequest = .init(revokes ? .free : .add, bytes: bytes, state: bytes)
    if try host.admit(need, for: request, id: id) { requests.append((id, request)) }
  }

  package func takeAll() -> [UInt64] { exchange(&requests, with: []).map(\.id) }

  package func write(on host: any CoordinatorHost) {
    var (id, request): (UInt64, AccessChanges) = requests.removeFirst()
    let outcome: AccessOutcome = Self.outcome(
      of: request,
      after: Mutant.usersJudgedByApplied.isOn ? host.applied.access : host.latest.access)
    var entry = LogChanges()
    if case .changed(let revision, _, _) = outcome {
      request.revision = revision
      entry.access = request
    }
    // Even a refusal gets an entry. Its commit proves that it does not rest on a deposed leader's state.
    host.propose(.logs, entry)
    host.answerWhenCommitted([(id, .coordinated(CoordinatorAnswer(outcome)))])
  }

  static func outcome(of request: AccessChanges, after latest: AccessTable) -> AccessOutcome {
    var table: AccessTable = latest
    var (granted, revoked): (Int, Int) = (0, 0)
    for change in request.changes {
      let old: SubjectAccess? = table[change.subject]
      switch change.kind {
      case .create where old?.isUser == true && old?.hasPassword(change.verifiers) != true:
        return .userExists(subject: change.subject)
      case .rotate where old?.isUser != true, .delete where old == nil:
        return .userNotFound(subject: change.subject)
      default: table.apply(change, at: 0)
      }
      let (before, after) = (Set(old?.rules ?? []), Set(table[change.subject]?.rules ?? []))
      guard after.count <= maxRulesOfSubject else {
        return .tooMany("stored rules of one subject", limit: maxRulesOfSubject)
      }
      granted += after.subtracting(before).count
      revoked += before.subtracting(after).count
    }
    guard table.userCount <= maxUsers else { return .tooMany("users", limit: maxUsers) }
    guard table.ruleCount <= maxRules else { return .tooMany("stored rules", limit: maxRules) }
    return .changed(revision: latest.revision + 1, granted: granted, revoked: revoked)
  }
}

extension AccessChange {
  /// Whether it adds neither a user nor a permission.
  fileprivate func isRevocation(in table: AccessTable) -> Bool {
    granted.allSatisfy(\.denies) && (verifiers.isEmpty || table[subject]?.isUser == true)
  }
}
