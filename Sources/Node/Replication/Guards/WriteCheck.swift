package import ClusterProtocol
package import Terms

/// The guards of one append request, and the verdict on them and on the request's ids.
///
/// A guarded write is stored only if its log has no record with one of the guard's terms at or after the guard's offset, and
/// a write with ids only if none of them exists. Finding that out can take a read from disk, for which the leader's thread
/// never waits. So the work is split at an offset:
///
/// 1. The server that receives the write searches its own index, up to the end of the log as far as it has applied it
///    (`VerdictSearch`). It sends the result along as a `Verdict`, which names that end.
/// 2. The leader knows the terms of the records that it has appended lately, committed or not (`RecentTerms`). If they
///    cover all offsets from the verdict's end on, and none is a term of the write, the verdict still holds (`judge`).
/// 3. Otherwise the leader names an entry. The receiving server waits until it has applied that entry, and begins again.
///
/// So a write never passes because something is unknown, and a conflict always rests on a committed record. A new leader
/// knows no recent terms, which costs a write one repeat at most. Producers' sequences are checked first, so a repeat of a
/// stored write is no conflict.
///
/// It has one owner at a time, as its batch.
package final class WriteCheck {
  package struct Guard: Sendable {
    package let terms: TermSet
    package let origin: GuardOrigin

    package init(_ terms: TermSet, _ origin: GuardOrigin) {
      (self.terms, self.origin) = (terms, origin)
    }
  }

  /// Empty on a leader that has got the request from another server.
  let guards: [Guard]
  /// That of the last search, if there has been one.
  package var verdict: Verdict = Verdict()

  package var hasGuards: Bool { !verdict.guards.isEmpty }
  package var termCount: Int { guards.reduce(0) { $0 + $1.terms.terms.count } }
  /// Approximate memory of the guards and their searches, in bytes.
  var cost: Int {
    guards.reduce(0) { $1.terms.terms.reduce($0 + 128) { $0 + 64 + $1.bytes.count } }
  }

  package init(_ guards: [Guard]) {
    self.guards = guards
    verdict.guards = guards.map(\.origin)
  }

  init(_ verdict: Verdict) { (guards, self.verdict) = ([], verdict) }
}

extension AppendBatch.AtomicRequest {
  package var check: WriteCheck? { condition?.check?.takeUnretainedValue() }
}
