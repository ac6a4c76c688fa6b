import ClusterProtocol
import LogState
import Testing

struct AccessTableTests {
  private func edit(_ bits: UInt32, key: [UInt8]) -> AccessChange {
    var (change, verifier) = (AccessChange(.edit, of: "user:a"), PasswordVerifier())
    (verifier.hashBits, verifier.storedKey) = (bits, key)
    (change.verifiers, change.granted) = ([verifier], [StoredRule(object: "x", action: "read")])
    return change
  }

  @Test func `a user that loses its last verifier loses its rules`() {
    var table = AccessTable()
    for change in [edit(256, key: [1]), edit(512, key: [2]), edit(256, key: [3])] {
      table.apply(change, at: 1)
    }
    #expect(table["user:a"]?.verifiers.map(\.storedKey) == [[3], [2]])
    table.apply(edit(256, key: []), at: 2)
    #expect([table.userCount, table.ruleCount] == [1, 1])
    table.apply(edit(512, key: []), at: 3)
    #expect([table.userCount, table.ruleCount, table.all.count] == [0, 0, 0])
  }

  @Test
  func
    `a replaced password ends in time although the log time is ahead, and a repeat only shortens that`()
  {
    var (table, rotation) = (AccessTable(), AccessChange(.rotate, of: "user:a"))
    table.apply(edit(256, key: [1]), at: 1)
    (rotation.verifiers, rotation.passwordTime) = (edit(256, key: [2]).verifiers, 100_000_000_000)
    for (seconds, end): (UInt32, UInt64) in [(60, 160), (90, 160), (5, 105)] {
      rotation.keepOldSeconds = seconds
      table.apply(rotation, at: 900_000_000_000)
      #expect(table["user:a"]?.verifiers.map(\.notAfter) == [0, end])
    }
  }

  @Test func `subjects that look alike are different`() {
    var (table, change) = (AccessTable(), edit(256, key: []))
    change.subject = "\u{E9}"
    table.apply(change, at: 1)
    #expect(table["\u{E9}"] != nil)
    #expect(table["e\u{301}"] == nil)
  }
}
