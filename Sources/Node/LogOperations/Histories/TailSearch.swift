import Indexing
import Terms

/// Finds the offsets of a log's last records that have one of some terms. Confined to the event loop of its read.
final class TailSearch {
  private let context: ReadContext
  private let log: LogHandle
  private let each: (UInt64) -> Void
  private var search: TermSearch
  private var missing: UInt64

  /// - Parameter end: later records do not count.
  /// - Parameter each: gets the offsets, the highest first.
  init(
    last count: UInt64, with terms: TermSet, in log: LogHandle, before end: UInt64 = .max,
    _ context: ReadContext,
    each: @escaping (UInt64) -> Void
  ) {
    (self.context, self.log, self.each, missing) = (context, log, each, count)
    search = TermSearch(terms, in: log.offsets.clamped(to: 0..<end), isBackward: true)
    search.maxBytes = 1 << 20
  }

  /// Searches, and then goes on with `rest`.
  func run(mayStay: Bool = true, then rest: @escaping ReadStep.Rest) throws(OperationError)
    -> ReadStep
  {
    search.maxRecords = Int(clamping: missing)
    let core: LogServiceCore = context.loop.core
    return try context.step(of: search, in: core.applied(log), mayStay: mayStay) {
      [self] step throws(OperationError) in
      search = step.search
      let matches: [TermSearch.Match] = search.takeMatches()
      if let failure = step.failure, matches.isEmpty { throw core.failure(of: failure) }
      for match in matches { each(match.offset) }
      missing -= UInt64(matches.count)
      guard missing > 0, search.progress != .finished else { return try rest() }
      return try run(mayStay: false, then: rest)
    }
  }
}
