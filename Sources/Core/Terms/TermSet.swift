/// The terms that a read or a guard asks for. A record matches if it has any of them.
///
/// A read or an erasure can narrow that by `required` tags, of which a record must have each.
package struct TermSet: Sendable, Equatable {
  /// The most keys and tags that a client may name in one request.
  package static let maxCount: Int = 256

  package static let maxRequired: Int = 32

  /// Invariant: they ascend by `compare`, so none occurs twice.
  package let terms: [RecordTerm]
  /// Invariant: they are distinct, at most `maxRequired`, and absent if `terms` is empty.
  package private(set) var required: [[UInt8]] = []

  package init(_ terms: [RecordTerm] = []) {
    let distinct: [RecordTerm] = terms.count > 1 ? Array(Set(terms)) : terms
    self.terms = distinct.sorted { first, second in
      second.bytes.withUnsafeBytes { Self.compare(first, second.kind, $0) < 0 }
    }
  }

  package var isEmpty: Bool { terms.isEmpty }

  /// The set without its required tags.
  package var wider: TermSet {
    var set: TermSet = self
    set.required = []
    return set
  }

  /// An empty set stands for all records, so it takes the first of the tags as its term.
  package func narrowed(by tags: [[UInt8]]) -> TermSet {
    guard let first = tags.first else { return self }
    precondition(tags.count <= Self.maxRequired, "\(tags.count) required tags")
    var set: TermSet = isEmpty ? TermSet([RecordTerm(.tag, first)]) : self
    set.required = Set(tags).subtracting(isEmpty ? [first] : [])
      .sorted { $0.lexicographicallyPrecedes($1) }
    return set
  }

  package subscript(kind: RecordTerm.Kind) -> [[UInt8]] {
    terms.filter { $0.kind == kind }.map(\.bytes)
  }

  /// Whether an encoded log.v1.Record matches. All match an empty set.
  package func matches(_ record: UnsafeRawBufferPointer) -> Bool {
    isEmpty || firstMatch(in: record) != nil && hasRequired(record)
  }

  /// Whether an encoded log.v1.Record has all required tags.
  package func hasRequired(_ record: UnsafeRawBufferPointer) -> Bool {
    guard !required.isEmpty else { return true }
    var found: UInt64 = 0
    RecordTerm.forEach(in: record) { kind, bytes in
      guard kind == .tag,
        let place = required.firstIndex(where: {
          $0.count == bytes.count && $0.elementsEqual(bytes)
        })
      else { return }
      found |= 1 << place
    }
    return found.nonzeroBitCount == required.count
  }

  /// The first term of an encoded log.v1.Record that is in `terms`.
  package func firstMatch(in record: UnsafeRawBufferPointer) -> RecordTerm? {
    var found: Int?
    RecordTerm.forEach(in: record) { kind, bytes in
      if found == nil { found = place(of: kind, bytes) }
    }
    return found.map { terms[$0] }
  }

  /// Where a term is in `terms`; nil if the set lacks it.
  package func place(of kind: RecordTerm.Kind, _ bytes: UnsafeRawBufferPointer) -> Int? {
    var (low, high): (Int, Int) = (0, terms.count)
    while low < high {
      let middle: Int = (low + high) / 2
      let order: Int = Self.compare(terms[middle], kind, bytes)
      if order == 0 { return middle }
      if order < 0 { low = middle + 1 } else { high = middle }
    }
    return nil
  }

  /// Orders by kind, length and bytes. The last bytes count first, because keys often share a prefix.
  private static func compare(
    _ term: RecordTerm, _ kind: RecordTerm.Kind, _ bytes: UnsafeRawBufferPointer
  ) -> Int {
    guard term.kind == kind else { return Int(term.kind.rawValue) - Int(kind.rawValue) }
    guard term.bytes.count == bytes.count else { return term.bytes.count - bytes.count }
    var place: Int = bytes.count - 1
    while place >= 0, term.bytes[place] == bytes[place] { place -= 1 }
    return place < 0 ? 0 : Int(term.bytes[place]) - Int(bytes[place])
  }
}
