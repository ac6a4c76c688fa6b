import ClusterProtocol
import LogState
import Testing

@testable import GroupOperations
@testable import LogOperations

struct SubjectRulesTests {
  /// The group "g" reads `app-*`. The subject "spy" lacks only the given rights.
  private func permitsLetters(namedBy subject: String, lacking: Set<String>) -> Bool {
    var origin = GroupOrigin()
    origin.logs = ["app-*"]
    var group = ConsumerGroup("g", origin)
    (group.settings.deadLetterLog, group.settings.deadLetterSubject) = ("dead", subject)
    let rules = SubjectRules(
      permits: { $0 == "root" || lacking.isDisjoint(with: [$1, "\($1) \($2 ?? "")"]) },
      denials: { _, _ in [] }, subjects: { ["root", "spy"] })
    return rules.permitsLetters(from: "app-secret", in: group)
  }

  @Test func `a dead-letter log of an older group gets nothing that one of its readers is denied`()
  {
    #expect(permitsLetters(namedBy: "", lacking: []))
    #expect(!permitsLetters(namedBy: "", lacking: ["consume app-secret"]))
    #expect(
      !permitsLetters(namedBy: "", lacking: ["consume app-secret", "cursor", "group", "produce"]))
    #expect(permitsLetters(namedBy: "", lacking: ["consume app-secret", "consume dead"]))
  }

  @Test func `whoever has named the dead-letter log counts until it is retired`() {
    #expect(permitsLetters(namedBy: "root", lacking: ["consume app-secret"]))
    #expect(!permitsLetters(namedBy: "spy", lacking: ["consume app-secret", "group"]))
    #expect(permitsLetters(namedBy: "spy", lacking: ["consume", "group"]))
  }
}
