import ClusterProtocol
import LogAPI
import Protobuf
import Replication
import Terms

extension WriteCheck {
  /// - Parameter records: those of the request. Their keys are the terms of a guard that names none.
  convenience init(_ guards: [LogAPI.Guard], for records: some Sequence<RecordView>)
    throws(OperationError)
  {
    var (checked, count): ([WriteCheck.Guard], Int) = ([], 0)
    for (place, given) in guards.enumerated() {
      var terms: TermSet = try TermSet(keys: given.keys, tags: given.tags)
      if terms.isEmpty {
        terms = TermSet(
          records.filter { !$0.key.isEmpty }.map { RecordTerm(.key, [UInt8]($0.key)) })
      }
      guard !terms.isEmpty else {
        throw .invalid("guards[\(place)]", "it names no key or tag, and no record has a key")
      }
      count += terms.terms.count
      guard count <= TermSet.maxCount else {
        throw .invalid("guards", "more than \(TermSet.maxCount) keys and tags in all")
      }
      let origin: GuardOrigin = GuardOrigin(
        offset: given.offset, log: given.logID, history: given.history)
      checked.append(WriteCheck.Guard(terms, origin))
    }
    self.init(checked)
  }

  convenience init(_ request: ProduceRequestView) throws(OperationError) {
    let guards: [LogAPI.Guard]
    do throws(ProtobufError) {
      guards = try request.guards(atMost: TermSet.maxCount)
    } catch {
      throw .undecodable("ProduceRequest", error)
    }
    if request.hasRecord {
      try self.init(guards, for: CollectionOfOne(request.record))
    } else {
      try self.init(guards, for: request.records)
    }
  }
}
