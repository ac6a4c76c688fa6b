import ClusterProtocol
package import LogOperations
import ReplicaAccess
import LogState

/// Dead-letter logs, as this server knows them.
extension GroupOperations {
  /// Which of these offsets of a log are letters that a group still has. The others were handled or discarded, or never were its letters.
  package func letters(
    of name: String, among offsets: Range<UInt64>, in log: String, by caller: Requester
  ) async throws(OperationError) -> (waiting: [Range<UInt64>], redriving: [Range<UInt64>]) {
    try RequestName.check(group: name, mayBeKafka: false)
    _ = try caller.require([("consume", log)], in: name)
    // An operator looks right after a redrive, perhaps on another server.
    if core.runner.status.leader != nil { _ = await core.runner.linearizableEnd() }
    guard let group = core.runner.logs.groups[name] else { throw .noSuchGroup(name) }
    let handle: LogHandle = try core.log(named: log)
    func ranges(_ runs: [LetterRun]) -> [Range<UInt64>] {
      runs.filter { $0.log == handle.id }.sorted()
        .map { $0.offsets.clamped(to: offsets).clamped(to: handle.offsets) }.filter { !$0.isEmpty }
    }
    return (ranges(group.letters.waiting), ranges(group.letters.queue))
  }
}
