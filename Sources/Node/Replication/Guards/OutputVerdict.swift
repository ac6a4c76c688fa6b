import CommitLog
import Terms

/// What the leader has found out about the ids in one request of a worker's outputs, for an indexed log.
///
/// A worker's commit stores its outputs once. But after a reset or a redrive it handles a record again, and only their ids then
/// show that the outputs are repeats. The check has the stages of a `WriteCheck`: `OutputSearch` searches the index before the
/// command is submitted, and the builder accepts this result only if no later record may have one of the ids.
///
/// Unlike a client's write, a commit has the outputs of many records. So each output is judged alone: a repeat is left out, and the
/// others are stored. Outputs that conflict never get here, because their records have failed.
package final class OutputVerdict: Sendable {
  let log: UInt64
  let history: UInt64
  /// The search has covered the offsets before this one.
  let end: UInt64
  /// As in `RecentTerms`, of all the ids.
  let hashes: [UInt32]
  /// By the place of an output in its request: the offset of the stored record that it repeats.
  let repeats: [Int: UInt64]

  init(log: UInt64, history: UInt64, end: UInt64, hashes: [UInt32], repeats: [Int: UInt64]) {
    self.log = log
    self.history = history
    self.end = end
    self.hashes = hashes
    self.repeats = repeats
  }
}

extension [AppendBatch.AtomicRequest] {
  /// The outputs to store: without those that repeat a stored record, or an earlier one of these. A request may become several.
  package var withoutRepeats: [AppendBatch.AtomicRequest] {
    guard contains(where: { $0.outputVerdict != nil }) else { return self }
    var seen: [UInt64: Set<[UInt8]>] = [:]
    return flatMap { request -> [AppendBatch.AtomicRequest] in
      guard let verdict = request.outputVerdict else { return [request] }
      return request.records.singles.enumerated().compactMap { place, single in
        guard verdict.repeats[place] == nil else { return nil }
        if let id = single.firstID, !seen[verdict.log, default: []].insert(id).inserted {
          return nil
        }
        // An indexed log has one partition, so the record needs no route.
        return AppendBatch.AtomicRequest(log: request.log, condition: nil, records: single)
      }
    }
  }
}

extension BatchRecords {
  /// The first id of the next record.
  var firstID: [UInt8]? {
    var rest: BatchRecords = self
    return rest.next()?.id
  }

  var hasIDs: Bool {
    var rest: BatchRecords = self
    while let record = rest.next() { if record.id != nil { return true } }
    return false
  }
}

extension RecordFields {
  /// A worker may copy the headers of a record that has several ids. The first one counts.
  var id: [UInt8]? {
    var found: [UInt8]?
    RecordTerm.forEach(in: headers) { if $0 == .id, found == nil { found = [UInt8]($1) } }
    return found
  }
}
