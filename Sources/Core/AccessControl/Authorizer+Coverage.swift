extension Authorizer {
  /// A rule by which a subject is allowed, or denied, a right or one of its parts.
  /// - Parameters:
  ///   - object: a name, or a prefix with its star, which the rule has to cover.
  ///   - orWithin: whether it is enough that the rule covers some names of that prefix.
  package func rule(
    _ effect: PolicyRule.Effect, of subject: String, for right: Grant.Right, on object: String,
    orWithin: Bool
  ) -> PolicyRule? {
    let action: Action = right.action
    let parts: [ActionPart?] =
      right.part == nil ? [nil] + ActionPart.allCases.filter { $0.action == action } : [right.part]
    for part in parts {
      var objects: [String] = [object]
      if orWithin, object.utf8.last == UInt8(ascii: "*") {
        objects += rules(of: subject, action, part: part).map(\.object.text)
          .filter { $0.utf8.starts(with: object.utf8.dropLast()) }.sorted()
      }
      for one in objects {
        let decision: Decision = decide(subject: subject, action: action, part: part, object: one)
        if let rule = decision.rule, rule.effect == effect { return rule }
      }
    }
    return nil
  }
}

extension Grant {
  /// Whether `other` has rights, and only such that this has, too.
  package func covers(_ other: Grant) -> Bool {
    !other.rights.isEmpty
      && other.rights.allSatisfy {
        rights.contains($0) || rights.contains(Right(action: $0.action, part: nil))
      }
  }
}
