import ClusterProtocol
import CommitLog
import LogState
import Mutants
import Terms

/// The leader's part of guards and ids, which `WriteCheck` explains.
extension EntryBuilder {
  /// A request with a verdict, and its log as of the entries so far. A class, because each check would copy its arrays.
  private final class Checked {
    let name: String
    let verdict: Verdict
    let id: UInt64
    let offsets: Range<UInt64>
    let removed: DeletionVector

    init(
      _ name: String, _ verdict: Verdict, in offsets: Range<UInt64>, without removed: DeletionVector
    ) {
      (self.name, self.verdict, id) = (name, verdict, verdict.log)
      (self.offsets, self.removed) = (offsets, removed)
    }

    func refusal(_ kind: GuardRefusal.Kind, _ numbers: [UInt64] = []) -> GuardRefusal {
      GuardRefusal(kind, of: name, numbers)
    }
  }

  private static let maxTags: Int = 8

  /// Why requests that are appended together are not, for each of them; nil if their terms allow it.
  /// - Parameter targets: none has a refusal.
  @inline(never)
  mutating func judge(_ requests: [AppendBatch.AtomicRequest], in targets: [Target])
    -> [LogFailure]?
  {
    var checked: [Checked] = []
    let refusal: GuardRefusal? =
      collect(requests, targets, into: &checked) ?? refusal(ofVerdicts: checked)
    guard let refusal else { return nil }
    switch refusal.kind {
    case .searchAgain, .keyConflict, .tagConflict, .idConflict: break
    // These rest on the state of the log, which a server that no longer leads may not know.
    default: ensureEntry()
    }
    return requests.map { request in
      guard refusal.kind == .duplicate else { return .guarded(refusal) }
      let offsets: [UInt64] = request.check?.verdict.offsets ?? []
      return .guarded(GuardRefusal(.duplicate, of: request.log ?? "default", offsets))
    }
  }

  /// Asks for another search unless the verdict on the ids of these outputs holds. A compacted log's index has no ids.
  func refusal(ofOutputs request: AppendBatch.AtomicRequest, in target: Target) -> GuardRefusal? {
    let (name, checksIDs): (String, Bool) = (
      request.log ?? "", target.isIndexed && !target.compacts
    )
    if target.compacts, request.condition?.needsQueue == true {
      return GuardRefusal(.compacted, of: name, [0])
    }
    guard let verdict = request.outputVerdict else {
      return checksIDs && request.records.hasIDs ? outdated(name) : nil
    }
    guard checksIDs, let log = logs[id: target.log], verdict.log == log.id,
      verdict.history == history,
      case let end = nextOffset(of: log.id), verdict.end <= end,
      verdict.repeats.values.allSatisfy({ log.offsets.contains($0) && !log.removed.contains($0) }),
      recentTerms.lacks(verdict.hashes, in: verdict.end..<end, of: log.id, in: term)
    else { return outdated(name) }
    return nil
  }

  @inline(never)
  mutating func noteTerms(of records: BatchRecords, at offset: UInt64, of log: UInt64) {
    recentTerms.sweep(at: nextIndex, committed: committed)
    recentTerms.add(records, at: offset, of: log, in: term)
  }

  /// Why an indexed log refuses the terms of these records; nil if it does not.
  static func flaw(ofTerms records: BatchRecords, in target: Target, mayHaveIDs: Bool)
    -> (kind: GuardRefusal.Kind, place: Int)?
  {
    var rest: BatchRecords = records
    while let record = rest.next() {
      guard !record.headers.isEmpty else { continue }
      var (tags, ids): (Int, Int) = (0, 0)
      RecordTerm.forEach(in: record.headers) { kind, _ in
        if kind == .id { ids += 1 } else { tags += 1 }
      }
      let place: Int = records.count - rest.count - 1
      if target.compacts, tags + ids > 0 { return (.compacted, place) }
      if tags > maxTags { return (.tooManyTags, place) }
      if ids > 1 { return (.tooManyIDs, place) }
      if ids > 0, !mayHaveIDs { return (.uncheckedID, place) }
    }
    return nil
  }

  /// Finds the requests that have a verdict for their log. Returns why one lacks it.
  private func collect(
    _ requests: [AppendBatch.AtomicRequest], _ targets: [Target], into checked: inout [Checked]
  ) -> GuardRefusal? {
    for (request, target) in zip(requests, targets) {
      let name: String = request.log ?? "default"
      let verdict: Verdict? = request.check?.verdict
      guard target.isIndexed else {
        if verdict?.guards.isEmpty == false { return GuardRefusal(.notIndexed, of: name) }
        // Its finding may have kept the server from searching the other logs.
        if let verdict, verdict.log != 0 { return outdated(name) }
        continue
      }
      if let flaw = Self.flaw(ofTerms: request.records, in: target, mayHaveIDs: verdict != nil) {
        return GuardRefusal(flaw.kind, of: name, [UInt64(flaw.place)])
      }
      guard let verdict, let log = logs[id: target.log] else { continue }
      guard verdict.log == log.id, verdict.history == history else { return outdated(name) }
      let offsets: Range<UInt64> = log.offsets.lowerBound..<nextOffset(of: log.id)
      guard verdict.end <= offsets.upperBound else { return outdated(name) }
      checked.append(Checked(name, verdict, in: offsets, without: log.removed))
    }
    return nil
  }

  /// Ids come before guards, so that a client without a producer can repeat a guarded write.
  private func refusal(ofVerdicts all: [Checked]) -> GuardRefusal? {
    func first(_ refusal: (Checked) -> GuardRefusal?) -> GuardRefusal? {
      for request in all { if let found = refusal(request) { return found } }
      return nil
    }
    // A server that lags may have found only some ids of a duplicate.
    if all.contains(where: { $0.verdict.finding == .id }), let old = first(refusal(ofAge:)) {
      return old
    }
    return first(refusal(ofWitnesses:)) ?? first { finding(of: $0, ofIDs: true) } ?? first(
      refusal(ofOrigins:))
      ?? first { finding(of: $0, ofIDs: false) } ?? first(refusal(ofAge:))
      ?? first(refusal(ofRemovals:))
  }

  private func finding(of request: Checked, ofIDs: Bool) -> GuardRefusal? {
    let kind: GuardRefusal.Kind
    switch (request.verdict.finding, ofIDs) {
    case (.repeatedID, true): return request.refusal(.repeatedID)
    case (.duplicate, true): kind = .duplicate
    case (.id, true): kind = .idConflict
    case (.key, false): kind = .keyConflict
    case (.tag, false): kind = .tagConflict
    default: return nil
    }
    return request.refusal(kind, request.verdict.witnesses)
  }

  /// A record counts only while it exists.
  private func refusal(ofWitnesses request: Checked) -> GuardRefusal? {
    let isGone: Bool = request.verdict.witnesses.contains {
      !request.offsets.contains($0) || request.removed.contains($0)
    }
    return isGone ? outdated(request.name) : nil
  }

  private func refusal(ofOrigins request: Checked) -> GuardRefusal? {
    for origin in request.verdict.guards {
      if origin.history ?? history != history, !Mutant.guardOutlivesHistory.isOn {
        return request.refusal(.restored)
      }
      if origin.log != 0, origin.log != request.id, !Mutant.guardOutlivesLog.isOn {
        return request.refusal(.recreated)
      }
      if case let offsets = request.offsets, origin.offset > offsets.upperBound,
        !Mutant.guardPassesEnd.isOn
      {
        return request.refusal(.beyondEnd, [origin.offset, offsets.lowerBound, offsets.upperBound])
      }
      if origin.erasures != 0, let log = logs[id: request.id], origin.erasures - 1 != log.erasures,
        let refusal = refusal(ofErasuresIn: log, after: origin, request)
      {
        return refusal
      }
    }
    return nil
  }

  /// For a guard whose read has begun before the log's last erasure: see `RecentRemovals`.
  private func refusal(ofErasuresIn log: NamedLog, after origin: GuardOrigin, _ request: Checked)
    -> GuardRefusal?
  {
    guard origin.erasures <= log.erasures, !Mutant.guardEndsWithAnyErasure.isOn else {
      return request.refusal(.erased)
    }
    switch recentTerms.removals.hasErased(
      request.verdict.hashes, after: origin.erasures - 1, from: log, in: term)
    {
    case false?: return nil
    case true?: return Mutant.guardOutlivesErasure.isOn ? nil : request.refusal(.erased)
    case nil:
      if Mutant.guardOutlivesUnknownErasure.isOn { return nil }
      return origin.records > 0 ? outdated(request.name) : request.refusal(.erased)
    }
  }

  private func refusal(ofAge request: Checked) -> GuardRefusal? {
    let unsearched: Range<UInt64> = request.verdict.end..<request.offsets.upperBound
    return recentTerms.lacks(request.verdict.hashes, in: unsearched, of: request.id, in: term)
      ? nil : outdated(request.name)
  }

  /// A removed record may have had one of the terms. A bare offset 0 concerns only the records that remain.
  private func refusal(ofRemovals request: Checked) -> GuardRefusal? {
    for origin in request.verdict.guards where origin.offset > 0 || origin.log != 0 {
      if origin.offset < request.offsets.lowerBound, !Mutant.guardOutlivesRemoval.isOn {
        return request.refusal(.removed)
      }
      // A guard that knows the number of erasures has been compared with those already.
      guard request.removed.end > origin.offset, let log = logs[id: request.id],
        origin.erasures == 0 || log.mayBeCompacted,
        recentTerms.removals.mayHaveRemoved(
          request.verdict.hashes, from: origin.offset, of: log, in: term)
      else { continue }
      return request.refusal(.removed)
    }
    return nil
  }

  private func outdated(_ name: String) -> GuardRefusal {
    GuardRefusal(.searchAgain, of: name, [lastIndex])
  }
}
