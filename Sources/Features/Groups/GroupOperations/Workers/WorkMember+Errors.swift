import ClusterProtocol
import CommitLog
import LogOperations
import ReplicaAccess
import LogAPI
import Replication
import LogState

extension WorkMember {
  /// Adds to an error about a log the first record that has an output for it.
  func namingRecord(in error: OperationError, among results: [WorkResult], of receipt: WorkReceipt)
    async -> OperationError
  {
    var report: ErrorReport = error.report
    guard error.endsWorker,
      let log = report.metadata.first(where: { $0.0 == "log" || $0.0 == "object" })?.1,
      let result = Self.first(of: results, writingTo: log),
      let position = receipt.position(of: result.id),
      let found = await record(at: position, of: receipt), caller.permits("consume", found.log)
    else { return error }
    let offset: UInt64 = found.record.offset
    report.message += " (group \"\(group)\", offset \(offset) of \"\(found.log)\")"
    report.metadata += [("record_log", found.log), ("record_offset", "\(offset)")]
    return .reported(report)
  }

  /// An output may name a topic where the error names a partition, and the other way round.
  private static func first(of results: [WorkResult], writingTo log: String) -> WorkResult? {
    let topic: String = LogName.topic(of: log)
    return results.first { $0.outputs.contains { LogName.canonical($0.log) == log } }
      ?? results.first { $0.outputs.contains { LogName.topic(of: $0.log) == topic } }
  }

  private func record(at position: UInt64, of receipt: WorkReceipt) async -> SourceLookup.Found? {
    guard let state = core.runner.logs.groups[group],
      let number = receipt.slots.first(where: { $0.records.contains(position) })?.number,
      number < state.slots.count
    else { return nil }
    return try? await core.lookUp(in: state.source, for: caller.subject) {
      (lookup) throws(CommitLogError) -> SourceLookup.Found? in
      try lookup.record(at: position, for: state.slots[Int(number)], of: state)
    }
  }
}
