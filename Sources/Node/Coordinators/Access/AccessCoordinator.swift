import ClusterProtocol
import CommitLog
import Mutants
import Replication
import LogState
import Protobuf

/// Validates changes of users and stored rules against the log's end, and writes one entry for each request.
final class AccessCoordinator: Coordinator {
  static let maxUsers: Int = 10_000
  static let maxRules: Int = 50_000
  /// A subject's prefixes are searched one by one.
  static let maxRulesOfSubject: Int = 2_000

  private var requests: [(id: UInt64, request: AccessChanges)] = []

  /// What revocations have written since there was last room for other commands.
  private var reserveBytes: UInt64 = 0

  var hasRequests: Bool { !requests.isEmpty }

  func begin(_ request: AccessChanges, id: UInt64, on host: any CoordinatorHost)
    throws(CommandRefusal)
  {
    try host.requireWritable()
    let bytes = UInt64(request.serialized().count)
    if host.takesCommands, host.admit(state: bytes, expires: false) {
      reserveBytes = 0
    } else {
      try useReserve(bytes + UInt64(FrameHeader.size), for: request.changes, on: host)
    }
    requests.append((id, request))
  }

  /// Revocations may use the reserve, but must leave it room for the deletion of a log. Those that shrink the state get more.
  private func useReserve(
    _ bytes: UInt64, for changes: [AccessChange], on host: any CoordinatorHost
  ) throws(CommandRefusal) {
    let table: AccessTable = host.latest.access
    let shrinks: Bool = changes.allSatisfy { $0.granted.isEmpty && $0.verifiers.isEmpty }
    guard changes.allSatisfy({ $0.isRevocation(in: table) }),
      reserveBytes + bytes <= host.window / (shrinks ? 16 : 32)
    else { throw .diskFull }
    reserveBytes += bytes
  }

  func takeAll() -> [UInt64] { exchange(&requests, with: []).map(\.id) }

  func write(on host: any CoordinatorHost) {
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
