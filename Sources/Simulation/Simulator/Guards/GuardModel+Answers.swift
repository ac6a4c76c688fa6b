import ClusterProtocol
import Indexing
import Replication
import Terms

/// Compares what servers find and answer with a full scan. A search may miss a record that a later entry has removed.
extension GuardModel {
  /// - Parameter entry: the last one that the server has applied.
  func check(
    _ found: [TermSearch.Match], of terms: [RecordTerm], in offsets: Range<UInt64>, of log: UInt64,
    asOf entry: UInt64, with required: [RecordTerm] = []
  ) throws {
    let stored: ArraySlice<Stored> = self[log, offsets]
    var rest: ArraySlice<TermSearch.Match> = found[...]
    for (offset, each) in zip(stored.indices, stored) where each.has(terms) && entry < each.goneBy {
      guard required.allSatisfy(each.terms.contains) else { continue }
      guard let match = rest.first, match.offset == offset else {
        if each.isKept { throw Breach("a history lacks offset \(offset) of log \(log)") }
        continue
      }
      guard try SimulatedIndexes.value(of: match) == Array("\(each.write).\(each.place)".utf8)
      else { throw Breach("a history has another record at offset \(offset) of log \(log)") }
      rest = rest.dropFirst()
    }
    if let extra = rest.first { throw Breach("a history has offset \(extra.offset) of log \(log)") }
  }

  func checkVerdict(of attempt: GuardedWrite.Attempt) throws {
    let (verdict, write): (Verdict, GuardedWrite) = (attempt.verdict, attempt.write)
    guard verdict.log != 0 else { return }
    func lacks(_ terms: [RecordTerm], from offset: UInt64 = 0) -> Bool {
      first(terms, in: min(offset, verdict.end)..<verdict.end, of: verdict.log) == nil
    }
    func committed(at offset: UInt64?) -> Stored? {
      offset.flatMap { self[verdict.log, $0..<$0 + 1].first }.flatMap {
        $0.endedBy <= attempt.applied && attempt.applied < $0.goneBy ? $0 : nil
      }
    }
    func isOwn(_ stored: Stored?, _ place: Int) -> Bool {
      stored?.write == write.number && stored?.place == place
    }
    func isWhole() -> Bool {
      let copies: [Stored] = self[verdict.log, 0..<verdict.end].filter { $0.write == write.number }
      // A record without an id is compared only beside the first copy of an id.
      return write.terms.indices.allSatisfy { place in
        copies.contains { $0.isKept && $0.place == place }
      } && (write.ids.count == write.terms.count || copies.allSatisfy(\.isKept))
    }
    let (ids, witness): ([RecordTerm], UInt64?) = (write.ids.map(\.id), verdict.witnesses.first)
    let isRight: Bool =
      switch verdict.finding {
      case .nothing:
        lacks(ids) && write.guards.allSatisfy { lacks($0.terms, from: $0.origin.offset) }
      case .key, .tag:
        lacks(ids)
          && write.guards.contains { own in
            let kind: RecordTerm.Kind = verdict.finding == .key ? .key : .tag
            return committed(at: witness)?.has(own.terms.filter { $0.kind == kind }) == true
              && verdict.witnesses[0] >= own.origin.offset
          }
      case .id:
        committed(at: witness)?.has(ids) == true && !isWhole()
      case .duplicate:
        verdict.offsets.count == write.terms.count
          && write.terms.indices.allSatisfy { isOwn(committed(at: verdict.offsets[$0]), $0) }
      case .repeatedID: true
      }
    guard isRight, write.repeatsID == (verdict.finding == .repeatedID) else {
      throw Breach("a wrong verdict: \(write) gets \(verdict)")
    }
  }

  func checkAnswer(of attempt: GuardedWrite.Attempt) throws {
    let isRight: Bool =
      switch attempt.answer {
      case .success(let offset)?:
        logs.keys.contains { self[$0, offset..<offset + 1].first?.write == attempt.write.number }
      case .failure(.guarded(let why))?: isTrue(why, to: attempt)
      default: true
      }
    guard let answer = attempt.answer, !isRight else { return }
    throw Breach("a wrong answer: \(attempt.write) gets \(answer) for \(attempt.verdict)")
  }

  private func isTrue(_ why: GuardRefusal, to attempt: GuardedWrite.Attempt) -> Bool {
    let (verdict, write): (Verdict, GuardedWrite) = (attempt.verdict, attempt.write)
    if write.stamp != nil, entries[write.number]?.first ?? .max <= attempt.applied { return false }
    let origins: [GuardOrigin] = write.guards.map(\.origin)
    switch why.kind {
    case .searchAgain, .notIndexed: return true
    case .duplicate:
      return why.numbers == verdict.offsets
        && verdict.witnesses.allSatisfy {
          self[verdict.log, $0..<$0 + 1].first?.goneBy ?? 0 > attempt.committed
        }
    case .keyConflict: return verdict.finding == .key && why.numbers == verdict.witnesses
    case .tagConflict: return verdict.finding == .tag && why.numbers == verdict.witnesses
    case .idConflict: return verdict.finding == .id && why.numbers == verdict.witnesses
    // Only the receiving server makes this one.
    case .idExists: return false
    case .repeatedID: return write.repeatsID
    case .restored: return origins.contains { $0.history ?? history != history }
    case .recreated: return origins.contains { $0.log != 0 && $0.log != verdict.log }
    case .removed:
      return write.guards.contains {
        hasDeleted(after: $0, in: verdict.log)
          || $0.origin.erasures == 0 && erasures[verdict.log] != nil
      }
    case .erased:
      // Without a count, a guard is stale after an erasure that the leader does not remember.
      let terms: [RecordTerm] = write.guards.flatMap(\.terms)
      return verdict.guards.contains { origin in
        origin.erasures > 0
          && erasures[verdict.log, default: []].dropFirst(Int(origin.erasures) - 1).contains {
            origin.records == 0 || $0.contains(where: terms.contains)
          }
      }
    case .beyondEnd: return origins.contains { $0.offset > verdict.end }
    case .uncheckedID, .tooManyTags, .tooManyIDs, .compacted: return false
    }
  }
}
