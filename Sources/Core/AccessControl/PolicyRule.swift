/// A `p` line of a policy file: allows or denies one subject or group one action on the logs that match `object`.
package struct PolicyRule: Sendable {
  package enum Effect: String, CaseIterable, Sendable {
    case allow
    case deny
  }

  package let subject: String
  package let object: ObjectPattern
  package let action: Action
  package let effect: Effect
  /// Line number in the policy file, starting at 1.
  package let line: Int

  /// The rule in the format of a policy file.
  package var text: String {
    let columns = "p, \(subject), \(object.text), \(action.rawValue)"
    return effect == .deny ? columns + ", deny" : columns
  }
}

/// The logs that a rule applies to: all, those with a common prefix, or one.
package enum ObjectPattern: Sendable {
  case everything
  case prefix(String)
  case exactly(String)

  package var text: String {
    switch self {
    case .everything: "*"
    case .prefix(let beginning): beginning + "*"
    case .exactly(let name): name
    }
  }
}

/// A `g` line of a policy file: adds a subject, or another group, to a group.
package struct PolicyMembership: Sendable {
  package let member: String
  package let group: String
  let line: Int
}
