import ClusterProtocol
import CommitLog
import LogState
import Replication
import Terms

/// One request for the log of `GuardClients`. A record's value has the number of its write, and its place in it.
struct GuardedWrite {
  struct Guard {
    let terms: [RecordTerm]
    let origin: GuardOrigin

    /// Whether it concerns only the records that remain.
    var isBare: Bool { origin.offset == 0 && origin.log == 0 }
  }

  /// One submission of a write.
  final class Attempt: AppendCaller {
    let write: GuardedWrite
    let node: Int
    let subject: String = ""
    var cut: LogFailure?
    let hasUnanswered: Bool = false
    var verdict: Verdict = Verdict()
    /// The last committed entry at the submission, and the last one that the receiving server had applied.
    var (committed, applied): (UInt64, UInt64) = (0, 0)
    var answer: Result<UInt64, LogFailure>?

    init(_ write: GuardedWrite, on node: Int) { (self.write, self.node) = (write, node) }

    func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
      answer = requests.first.map { .success($0.firstOffset) }
    }

    func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {
      answer = .failure(failure)
    }
  }

  let number: Int
  /// Those of each record: a key, and perhaps a tag and an id.
  var terms: [[RecordTerm]]
  var guards: [Guard] = []
  var stamp: ProducerStamp?

  /// With the places of their records.
  var ids: [(place: Int, id: RecordTerm)] {
    terms.enumerated().flatMap { place, own in own.filter { $0.kind == .id }.map { (place, $0) } }
  }

  var repeatsID: Bool { Set(ids.map(\.id)).count < ids.count }

  var records: [Record] {
    terms.enumerated().map { place, own in
      var record: Record = Record(value: Array("\(number).\(place)".utf8), key: own[0].bytes)
      record.headers = own.dropFirst().map {
        .init(name: $0.kind == .id ? "distlog-id" : "distlog-tag", value: $0.bytes)
      }
      return record
    }
  }

  /// Nil if it needs no verdict.
  func newCheck() -> WriteCheck? {
    guards.isEmpty && ids.isEmpty
      ? nil : WriteCheck(guards.map { WriteCheck.Guard(TermSet($0.terms), $0.origin) })
  }
}
