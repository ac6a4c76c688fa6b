/// An index of the subjects in rules, by the clients that they mean as `LooseName`s.
struct Namesakes: Sendable {
  private typealias Entry = (written: ExactName, meant: LooseName)

  /// By `LooseName.key`. Patterns have `patternKey`.
  private var entries: [[UInt8]: [Entry]] = [:]
  private static let patternKey: [UInt8] = [UInt8(ascii: "*")]

  var isEmpty: Bool { entries.isEmpty }

  mutating func insert(_ subject: String) {
    for (key, meant) in Self.meanings(of: subject) {
      entries[key, default: []].append((ExactName(subject), meant))
    }
  }

  mutating func remove(_ subject: String) {
    for (key, _) in Self.meanings(of: subject) {
      entries[key]?.removeAll { $0.written == ExactName(subject) }
      if entries[key]?.isEmpty == true { entries[key] = nil }
    }
  }

  /// The other subjects that mean this client or role.
  /// - Parameter isClient: whether a subject is known to name a client as it is. Then its case is no slip.
  func all(meaning subject: ExactName, isClient: (ExactName) -> Bool) -> [ExactName] {
    guard !isEmpty else { return [] }
    let found: [Entry] =
      entries[LooseName.key(of: subject.text), default: []] + entries[Self.patternKey, default: []]
    return found.filter { written, meant in
      written != subject
        && (meant.includes(subject.text, ignoringCase: false)
          || !isClient(written) && meant.includes(subject.text, ignoringCase: true))
    }.map(\.written)
  }

  private static func meanings(of subject: String) -> [(key: [UInt8], meant: LooseName)] {
    LooseName.items(of: subject).map(LooseName.init).map {
      ($0.isPattern ? patternKey : LooseName.key(of: $0.name), $0)
    }
  }
}
