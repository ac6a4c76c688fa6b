import ErasureCoordinator
import Indexing
import CommitLog
package import ClusterProtocol
package import LogAPI
import LogOperations
import LogState
import Protobuf
import ReplicaAccess
import Replication

extension EraseRequest: DetailedRequest {
  /// A key or tag may name the very person who is erased.
  var audited: [UInt8]? {
    var shown: EraseRequest = self
    (shown.keys, shown.tags, shown.withTags) = ([], [], [])
    return dryRun ? nil : shown.serialized()
  }

  var newField: String? { withTags.isEmpty ? nil : "narrowing by tags" }
}

extension MethodCall {
  private static var erasuresInPage: Int { 500 }

  func erase(_ request: EraseRequest) async throws(OperationError) -> EraseResponse {
    var eraser: Eraser = try Eraser(request, self)
    return try await eraser.run()
  }

  func listErasures(_ request: ListErasuresRequest) async throws(OperationError)
    -> ListErasuresResponse
  {
    try requireLeader()
    guard await core.runner.linearizableEnd() != nil,
      let (erasures, isKept) = await core.runner.readState({
        ($0.erasures, $0.erasures.hasHad(request.id, $0.histories))
      })
    else { throw .noLeaderToAsk }
    if request.finished {
      try await core.requireLevel(FeatureLevel.version21, for: "a list of finished erasures")
    }
    let seesAll: Bool = caller.permits("cluster.read", LogName.default)
    func isWanted(_ erasure: ErasureState) -> Bool {
      erasure.id > request.after && (request.id == 0 || erasure.id == request.id)
    }
    func isVisible(_ erasure: ErasureState) -> Bool {
      seesAll || erasure.subject == caller.subject
        || !erasure.log.isEmpty && caller.permits("truncate", LogName.meant(by: erasure.log))
    }
    let wanted: [ErasureState] = erasures.open.filter(isWanted)
    var shown: [ErasureState] = wanted.filter(isVisible)
    // To a client that waits for this erasure, its absence would say that it is finished.
    guard request.id == 0 || shown.count == wanted.count else {
      throw .aclDenied(subject: caller.subject, action: "cluster.read", object: LogName.default)
    }
    guard request.id == 0 || isKept else {
      throw .positionMismatch(
        "this cluster has had no erasure \(request.id), or a restore or a recovery has undone it: erase the records again"
      )
    }
    let finished: [ErasureState] = erasures.finished.filter { isWanted($0) && isVisible($0) }
    let survey: SweepSurvey? = shown.isEmpty ? nil : await core.survey.sweepSurvey()
    let keepsVersions: Bool = core.survey.bucketKeepsVersions
    for place in shown.indices { shown[place].leavesVersions = keepsVersions }
    var response: ListErasuresResponse = ListErasuresResponse()
    // The erasure that a client waits for may have finished without a trace.
    let isForgotten: Bool = request.id != 0 && finished.isEmpty
    if (shown + finished).contains(where: \.leavesVersions) || isForgotten && keepsVersions {
      response.remains = ErasureInfo.oldVersions
    }
    if request.id != 0, let own = (shown + finished).first {
      response.remains = ErasureInfo(own).remains
    }
    if request.finished { shown = (shown + finished).sorted { $0.id < $1.id } }
    response.more = shown.count > Self.erasuresInPage
    response.erasures = shown.prefix(Self.erasuresInPage).map { (erasure) -> ErasureInfo in
      var info: ErasureInfo = ErasureInfo(erasure)
      guard erasure.finished == 0, let survey else { return info }
      info.pending = survey.holders(of: erasure, among: erasures).map {
        ErasureHolder(server: $0.server, detail: $0.detail)
      }
      return info
    }
    return response
  }
}

extension ErasureInfo {
  static let oldVersions: String =
    "the bucket keeps old versions of its objects, until a lifecycle rule with NoncurrentVersionExpiration removes them"

  init(_ erasure: ErasureState) {
    self.init()
    (id, log, subject, records) = (erasure.id, erasure.log, erasure.subject, erasure.records)
    (erasedUnixNano, sweepUnixNano) = (erasure.time, erasure.due)
    deadlineUnixNano = erasure.deadline
    finishedUnixNano = erasure.finished
    isSweeping = erasure.sweep > 0 && erasure.finished == 0
    let causes: [String?] = [
      erasure.isIncomplete
        ? "it is incomplete, so only another erasure removes the records that it has left" : nil,
      erasure.leavesVersions ? Self.oldVersions : nil,
    ]
    remains = causes.compactMap { $0 }.joined(separator: "; and ")
  }
}

extension LogServiceCore {
  /// Begins and finishes sweeps while this server leads, until the task is cancelled.
  /// - Parameters:
  ///   - raise: gets the alarms about erasures whenever they change.
  ///   - onFinish: gets each erasure that this server has finished.
  func keepErasures(raise: ([ServerAlarm]) -> Void, onFinish: (ErasureInfo) -> Void) async {
    var raised: [ServerAlarm] = []
    while (try? await Task.sleep(for: .seconds(1))) != nil {
      let alarms: [ServerAlarm] = runner.isLeader ? await advanceErasures(onFinish) : []
      if alarms.map(\.message) != raised.map(\.message) { raise(alarms) }
      raised = alarms
    }
  }

  /// A request that fails is made again next time.
  private func advanceErasures(_ onFinish: (ErasureInfo) -> Void) async -> [ServerAlarm] {
    guard let (erasures, logTime) = await runner.readState({ ($0.erasures, $0.tail.lastLogTime) })
    else { return [] }
    let time: UInt64 = max(clock(), logTime)
    if erasures.isDue(at: time) {
      _ = await runner.request(.coordinated(ErasureRequest.sweep), by: nil)
    }
    if !erasures.sweeps.isEmpty, let request = await survey.sweepSurvey().request(for: erasures) {
      _ = await runner.request(.coordinated(request), by: nil)
      if let left: Set<UInt64> = await runner.readState({ Set($0.erasures.open.map(\.id)) }) {
        for var erasure in erasures.open where !left.contains(erasure.id) {
          erasure.leavesVersions = survey.bucketKeepsVersions
          onFinish(ErasureInfo(erasure))
        }
      }
    }
    guard case let late = erasures.open.count(where: { $0.deadline < time }), late > 0 else {
      return []
    }
    let text: String =
      "\(late) \(late == 1 ? "erasure has" : "erasures have") missed the deadline: "
      + "`distlog-client erasure list` shows where bytes remain"
    return [ServerAlarm(.erasureOverdue, text)]
  }

  /// Takes back a report's claim that the files are clean, until the indexes are clean too.
  package func addIndexes(to report: inout ServerReport) {
    guard report.sweptIndex > 0, case let (swept, isStuck) = indexes.sweep(asOf: report.sweptIndex),
      swept < report.sweptIndex
    else { return }
    report.sweptIndex = swept
    report.unswept =
      "index files are left" + (isStuck ? ", and the sweep lacks disk space or has failed" : "")
  }
}
