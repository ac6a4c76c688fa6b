import AccessControl
import ClusterProtocol
import LogAPI
import LogOperations
import LogState
import Protobuf

/// The rules that a ChangeRules request takes away.
///
/// A named rule removes the stored rules of its subject that have the same object and effect, and no further rights. A plain
/// name stands for the user or token of that name, if it is the only one. After the change, no other rule may have the effect
/// of a named one: no wider rule, and none of a role or of the file. Rules for narrower objects may stay if the named one
/// was stored, because that is how a right is narrowed without an interruption.
struct Revocation {
  /// What must not hold afterwards.
  private struct Goal {
    let subject: String
    let rights: [Grant.Right]
    let object: String
    let effect: PolicyRule.Effect
    /// Whether a rule for a narrower object counts.
    let orWithin: Bool
  }

  /// The rules to remove, with their exact subjects.
  private(set) var rules: [AccessRule] = []
  private var goals: [Goal] = []

  init(_ request: ChangeRulesRequest, _ review: RuleReview) throws(OperationError) {
    for rule in request.revoke {
      try add(StoredRule(validating: rule), of: rule.subject, unless: request.grant, review)
    }
    guard !request.revokeAll.isEmpty else { return }
    let subjects: [String] = try Self.subjects(meantBy: request.revokeAll, review)
    for subject in subjects {
      rules += review.table[subject]?.rules.map { AccessRule($0, of: subject) } ?? []
    }
    let all: [Grant.Right] = Grant("admin")?.rights ?? []
    goals = subjects.map {
      Goal(subject: $0, rights: all, object: "*", effect: .allow, orWithin: true)
    }
  }

  /// Throws if another rule has the effect of a revoked one. The rules that `changes` grant are meant to.
  func confirm(_ changes: [AccessChange], _ response: ChangeAccessResponse, _ review: RuleReview)
    throws(OperationError)
  {
    var left: Authorizer = review.rules
    // This server may be among those that have yet to apply the change.
    for change in changes where !goals.isEmpty {
      let changed = Set(change.granted + change.revoked)
      let kept: [StoredRule] =
        review.table[change.subject]?.rules.filter { !changed.contains($0) } ?? []
      left.store(kept.map { ($0.object, $0.action, $0.denies) }, of: change.subject)
    }
    for goal in goals {
      for right in goal.rights {
        let object: String = right.action.isAboutCluster ? LogName.default : goal.object
        guard
          let rule = left.rule(
            goal.effect, of: goal.subject, for: right, on: object, orWithin: goal.orWithin)
        else { continue }
        var text: String =
          "\(response.revoked) \(response.revoked == 1 ? "rule" : "rules") removed, but \(goal.subject) is still "
          + "\(goal.effect == .allow ? "allowed" : "denied") \(right.action.rawValue) by \(left.citation(of: rule))"
        if !response.unconfirmed.isEmpty {
          text +=
            "; the change may not be in force on \(response.unconfirmed.joined(separator: ", "))"
        }
        throw OperationError(
          reason: .rightRemains, text, metadata: [("rule", left.citation(of: rule))])
      }
    }
  }

  private mutating func add(
    _ named: StoredRule, of written: String, unless granted: [AccessRule], _ review: RuleReview
  ) throws(OperationError) {
    let isStoredDenial: Bool = named.denies && review.table[written]?.rules.contains(named) == true
    let subjects: [String] =
      isStoredDenial ? [written] : try Self.subjects(meantBy: written, review)
    guard let grant = Grant(named.action), let subject = subjects.last else { return }
    // The action access leads to every other right, and so stands for an administrator's.
    let access: [Grant.Right] = grant.rights.filter { $0.action == .access }
    var matches: [AccessRule] = []
    for one in subjects {
      matches += (review.table[one]?.rules ?? []).filter { (stored: StoredRule) -> Bool in
        guard stored.object == named.object, stored.denies == named.denies else { return false }
        return stored == named || access.isEmpty && Grant(stored.action).map(grant.covers) == true
      }.map { AccessRule($0, of: one) }
    }
    rules += [AccessRule(named, of: subject)] + matches.filter { !granted.contains($0) }
    goals.append(
      Goal(
        subject: subject, rights: access.isEmpty ? grant.rights : access, object: named.object,
        effect: named.denies ? .deny : .allow, orWithin: matches.isEmpty))
  }

  /// One subject, or two spellings of a certificate.
  private static func subjects(meantBy written: String, _ review: RuleReview)
    throws(OperationError) -> [String]
  {
    let known: [String] = review.subjects(meantBy: written)
    guard known.count < 2 || LooseName.certificate(in: written) != nil else {
      let exact: [String] = known.map {
        UserName.isReserved($0) ? $0 : LooseName.certificatePrefix + $0
      }
      throw .invalid(
        "subject",
        "\(written.debugDescription) is ambiguous: write \(exact.joined(separator: " or "))")
    }
    guard known.allSatisfy({ review.table[$0] == nil && !review.rules.isInFile($0) }),
      written.utf8.contains(where: "*,".utf8.contains), !written.utf8.contains(UInt8(ascii: "="))
    else { return known.isEmpty ? [written] : known }
    throw .invalid(
      "subject", "no rule has the subject \(written.debugDescription): name one client at a time")
  }
}

extension AccessRule {
  init(_ stored: StoredRule, of subject: String) {
    self.init()
    (self.subject, object, action, denies) = (subject, stored.object, stored.action, stored.denies)
  }
}
