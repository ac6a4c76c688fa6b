import ClusterProtocol
import LogAPI
import Protobuf
import Replication
import Terms

extension WriteCheck {
  private static var tooManyTerms: OperationError {
    .invalid("guards", "more than \(TermSet.maxCount) keys and tags in all")
  }

  /// One for each request of a write. They share the limit of terms.
  static func all(of requests: [ParsedRequest]) throws(OperationError) -> [WriteCheck] {
    var terms: Int = 0
    return try requests.map { request throws(OperationError) -> WriteCheck in
      let check: WriteCheck = try WriteCheck(request.view)
      terms += check.termCount
      guard terms <= TermSet.maxCount else { throw tooManyTerms }
      return check
    }
  }

  /// - Parameter records: those of the request. Their keys are the terms of a guard that names none.
  convenience init(_ guards: [LogAPI.Guard], for records: some Sequence<RecordView>)
    throws(OperationError)
  {
    var (checked, count): ([WriteCheck.Guard], Int) = ([], 0)
    var written: TermSet?
    for (place, given) in guards.enumerated() {
      var terms: TermSet = try TermSet(keys: given.keys, tags: given.tags)
      if terms.isEmpty {
        terms =
          written
          ?? TermSet(records.filter { !$0.key.isEmpty }.map { RecordTerm(.key, [UInt8]($0.key)) })
        written = terms
      }
      guard !terms.isEmpty else {
        throw .invalid("guards[\(place)]", "it names no key or tag, and no record has a key")
      }
      count += terms.terms.count
      guard count <= TermSet.maxCount else { throw Self.tooManyTerms }
      var origin: GuardOrigin = GuardOrigin(
        offset: given.offset, log: given.logID, history: given.history, erasures: given.erasures)
      // A client may have moved the offset of a history's first page to its last.
      if given.countedEnd == given.offset { origin.records = given.records }
      checked.append(WriteCheck.Guard(terms, origin))
    }
    self.init(checked)
  }

  private convenience init(_ request: ProduceRequestView) throws(OperationError) {
    let guards: [LogAPI.Guard]
    do throws(ProtobufError) {
      // A guard with one term has up to four fields, and later versions may add some.
      guards = try request.guards(atMost: 8 * TermSet.maxCount)
    } catch {
      if case .tooManyFields = error { throw Self.tooManyTerms }
      throw .undecodable("ProduceRequest", error)
    }
    if request.hasRecord {
      try self.init(guards, for: CollectionOfOne(request.record))
    } else {
      try self.init(guards, for: request.records)
    }
  }
}
