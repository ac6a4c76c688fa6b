import ClusterProtocol
import LogState
import Raft
import Replication
import TestReplicas
import Testing
import UserCoordinator

/// Rule 57 on full disks. Three servers have the users "a" and "b".
@Suite struct RevocationTests {
  private let group: Group

  init() throws {
    group = try Group.withLogs(3).0
    group.runsRetention = true
    for name in ["a", "b"] { try #require(isStored(password(.create, of: name, key: 1))) }
  }

  private func password(_ kind: AccessChange.Kind, of name: String, key: UInt8) -> AccessChange {
    var change: AccessChange = AccessChange(kind, of: "user:\(name)")
    var verifier: PasswordVerifier = PasswordVerifier()
    verifier.storedKey = [key]
    change.verifiers = [verifier]
    return change
  }

  private func rule(for object: String, denies: Bool) -> AccessChange {
    var change: AccessChange = AccessChange(.edit, of: "user:b")
    change.granted = [StoredRule(object: object, action: "read", denies: denies)]
    return change
  }

  /// False if the change is refused for a full disk.
  private func isStored(_ change: AccessChange) -> Bool {
    var request: AccessChanges = AccessChanges()
    request.changes = [change]
    let outcome: CommandOutcome? = group.awaitOutcome(of: .coordinated(request))
    if case .changed? = outcome?.answer(as: AccessOutcome.self) { return true }
    #expect(outcome == .refused(.diskFull))
    return false
  }

  @Test func `full disks refuse new users and grants, and take revocations`() throws {
    group.limitAll(room: 50_000)
    try group.fill("gone")
    #expect(
      !isStored(password(.create, of: "c", key: 1)) && !isStored(rule(for: "x", denies: false)))
    #expect(isStored(AccessChange(.delete, of: "user:a")))
    #expect(isStored(password(.rotate, of: "b", key: 2)) && isStored(rule(for: "x", denies: true)))
    group.run(milliseconds: 1_000)
    for number in 1...3 {
      let access: AccessTable = group[number].access
      #expect(access["user:a"] == nil && access["user:b"]?.rules.map(\.denies) == [true])
      #expect(access["user:b"]?.verifiers.map(\.storedKey) == [[2]])
    }
  }

  @Test func `denials end before they take the space for deletions`() throws {
    group.limitAll(room: -1)
    let long: String = String(repeating: "x", count: 200)
    #expect((0..<100).contains { !isStored(rule(for: long + "\($0)", denies: true)) })
    #expect(isStored(AccessChange(.delete, of: "user:b")))
    #expect(group.changeLog("gone", .delete) == .done)
  }

  @Test func `a revocation reaches a follower that takes no entries`() throws {
    let small: Int = try #require(group.leader) % 3 + 1
    group.limit(small, room: -60_000)
    group.run(milliseconds: 200)
    #expect(isStored(AccessChange(.delete, of: "user:a")))
    group.run(milliseconds: 1_000)
    #expect(group[small].applied.access["user:a"] != nil && group[small].access["user:a"] == nil)
  }
}
