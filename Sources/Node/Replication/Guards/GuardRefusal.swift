/// Why a write with guards, ids or tags has stored nothing.
package struct GuardRefusal: Hashable, Sendable {
  /// The numbers are sent to other servers.
  package enum Kind: UInt64, Sendable {
    /// The verdict is outdated. `number` is the entry after which the receiving server searches again.
    case searchAgain
    /// `numbers` has the offset of each record. Front ends report a success.
    case duplicate
    /// `number` is the offset of the committed record that has such a term.
    case keyConflict, tagConflict, idConflict
    case repeatedID
    /// The guard is stale.
    case restored, recreated, removed
    /// `numbers` has the guard's offset, and the start and end of the log.
    case beyondEnd
    case notIndexed
    /// The request has ids, but no verdict: its call cannot wait for one.
    case uncheckedID
    /// `number` is the place of the record in its request.
    case tooManyTags, tooManyIDs, compacted
    /// The guard is stale.
    case erased
    /// The receiving server makes this of an `idConflict` that may be a repeat.
    case idExists
  }

  package let kind: Kind
  package let log: String
  package let numbers: [UInt64]

  package init(_ kind: Kind, of log: String, _ numbers: [UInt64] = []) {
    (self.kind, self.log, self.numbers) = (kind, log, numbers)
  }

  package var number: UInt64 { numbers.first ?? 0 }
}

extension LogFailure {
  /// Whether a write was refused only because its verdict is outdated.
  package var asksForSearch: Bool {
    if case .guarded(let why) = self { why.kind == .searchAgain } else { false }
  }

  /// The offsets of the records of a write that was dropped because its ids exist; nil for a real failure.
  package var offsetsOfDuplicate: [UInt64]? {
    guard case .guarded(let why) = self, why.kind == .duplicate else { return nil }
    return why.numbers
  }
}
