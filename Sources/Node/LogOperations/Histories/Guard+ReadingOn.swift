import CommitLog
import LogAPI
import Replication
package import Terms

/// A read can go on after the guard of an earlier one, as when a client has saved a snapshot of an entity.
///
/// That is right only if the earlier read would still return the same records. A restore, a new log of the name, and the deletion
/// of records after the guard all show in the log's state. So does an erasure, but not whose records it has taken. Then the records
/// before the guard are counted again. None is ever added there, so the guard's own count proves that none is missing. The same
/// is done if compaction has removed records after the guard, since one may have been the tombstone of an earlier one.
extension Guard {
  /// How many records the earlier read has passed; nil if it has not counted them from the log's start.
  var count: UInt64? { records > 0 && countedEnd == offset ? records - 1 : nil }

  /// The terms of a read that goes on after this guard.
  /// - Parameters:
  ///   - named: the keys and tags that the request has itself, if any.
  ///   - required: likewise, its required tags.
  package func terms(matching named: TermSet, with required: [[UInt8]]) throws(OperationError)
    -> TermSet
  {
    let wider = try TermSet(keys: keys, tags: tags)
    guard !wider.isEmpty else {
      throw .invalid("after", "a read goes on only after the guard of a history, not a bare offset")
    }
    let own: TermSet = try wider.narrowed(checking: withTags)
    let asked: TermSet = try named.narrowed(checking: required)
    guard asked.isEmpty || asked == own || named.isEmpty && wider.narrowed(by: required) == own
    else {
      throw .invalid("after", "the guard is from a history of other keys or tags")
    }
    return own
  }

  /// Goes on with `rest` if the guard is not stale.
  /// - Parameter current: the cluster's history.
  func check(
    in log: LogHandle, history current: UInt64, _ context: ReadContext,
    then rest: @escaping ReadStep.Rest
  ) throws(OperationError) -> ReadStep {
    func stale(_ kind: GuardRefusal.Kind) -> OperationError {
      OperationError(staleStart: GuardRefusal(kind, of: log.name))
    }
    guard history ?? current == current else { throw stale(.restored) }
    guard logID == 0 || logID == log.id else { throw stale(.recreated) }
    guard offset <= log.offsets.upperBound else {
      throw .offsetOutOfRange(offset: offset, available: log.offsets)
    }
    guard offset >= log.offsets.lowerBound else { throw stale(.removed) }
    let isErased: Bool = erasures != 0 && erasures - 1 != log.erasures
    guard isErased || log.mayBeCompacted && log.removed.end > offset else { return try rest() }
    let cause: GuardRefusal.Kind = isErased ? .erased : .removed
    guard !isErased || erasures <= log.erasures, let count else { throw stale(cause) }
    var remaining: UInt64 = 0
    let search = TailSearch(
      last: .max, with: try TermSet(keys: keys, tags: tags), in: log, before: offset, context
    ) { _ in remaining += 1 }
    return try search.run { () throws(OperationError) -> ReadStep in
      guard remaining == count else { throw stale(cause) }
      return try rest()
    }
  }
}
