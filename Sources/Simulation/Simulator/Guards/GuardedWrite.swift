import ClusterProtocol
import CommitLog
import Replication
import Terms

/// One record for the log of `GuardClients`. Its value begins with a number that no other write has, unless it repeats one.
struct GuardedWrite {
  /// One submission of a write.
  final class Attempt: AppendCaller {
    let write: GuardedWrite
    let node: Int
    let subject: String = ""
    var cut: LogFailure?
    let hasUnanswered: Bool = false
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
  let key: RecordTerm
  var tag: RecordTerm?
  var id: RecordTerm?
  var guarded: (term: RecordTerm, origin: GuardOrigin)?

  var terms: [RecordTerm] { [key, tag, id].compactMap { $0 } }

  var record: Record {
    var record: Record = Record(value: Array("\(number)".utf8))
    record.key = key.bytes
    if let tag { record.headers.append(.init(name: "distlog-tag", value: tag.bytes)) }
    if let id { record.headers.append(.init(name: "distlog-id", value: id.bytes)) }
    return record
  }

  /// Nil if it needs no verdict.
  func newCheck() -> WriteCheck? {
    guard let guarded else { return id.map { _ in WriteCheck([]) } }
    return WriteCheck([WriteCheck.Guard(TermSet([guarded.term]), guarded.origin)])
  }
}
