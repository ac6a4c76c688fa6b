extension Authorizer {
  /// A hash of what limits an action of a subject among the logs with these names and prefixes; 0 if nothing does. The order
  /// of the rules has no effect on it, nor have rules about other subjects, actions or logs.
  package func fingerprint(subject: String, action: Action, names: Set<String>, prefixes: [String])
    -> UInt64
  {
    let names = names.union(prefixes.compactMap(Self.topic))
    var limits = names.filter { !allows(subject: subject, action: action, object: $0) }
    let rules = rules(of: subject, action)
    for prefix in prefixes where Self.topic(ofPartition: prefix) == nil {
      let whole = prefix + "*"
      func objects(_ effect: PolicyRule.Effect) -> [String] {
        rules.compactMap { $0.effect == effect ? $0.object.text(within: prefix) : nil }
      }
      limits.formUnion(objects(.deny))
      let allowed = objects(.allow)
      if !allowed.contains(whole) {
        limits.formUnion(["only " + whole] + allowed.map { "allow " + $0 })
      }
    }
    guard !limits.isEmpty else { return 0 }
    // FNV-1a.
    return limits.sorted().joined(separator: "\n").utf8.reduce(0xcbf2_9ce4_8422_2325) {
      ($0 ^ UInt64($1)) &* 0x100_0000_01b3
    }
  }
}

extension ObjectPattern {
  /// The pattern for those of its logs whose names start with `prefix`; nil if there can be none.
  fileprivate func text(within prefix: String) -> String? {
    switch self {
    case .everything: prefix + "*"
    case .prefix(let own) where prefix.utf8.starts(with: own.utf8): prefix + "*"
    case .prefix(let own), .exactly(let own): own.utf8.starts(with: prefix.utf8) ? text : nil
    }
  }
}
