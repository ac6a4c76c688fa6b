import ClusterProtocol
package import CommitLog
import GRPCWire
import Maintenance
import Replication
import LogState
import NIOCore
import Protobuf
package import Raft
import Synchronization

/// Packing: `maintenanceThread` writes the packs, and reads their records for other servers.
extension ReplicaRunner {
  func pack(_ run: PackingRun) {
    maintenanceThread.run { [disk = replica.disk, eventLoop, self] in
      let pacer: Pacer = Pacer { [engine = disk.engine] in engine.tail.nextIndex }
      var result: PackingResult = disk.maintenance.pack(run) { [unowned self] in
        if awaitedJobs.load(ordering: .relaxed) == 0 { pacer.rest() }
      }
      result.rested = pacer.rested
      let space = disk.meter.measure()
      eventLoop.execute { [self, result] in
        replica.measured(space)
        let before: String? = replica.maintenance.cleaning?.text
        step { replica.finish(.packing(result), at: $0) }
        if let text = replica.maintenance.cleaning?.text, text != before { notice(.cleaning(text)) }
      }
    }
  }

  /// What cleaning does or waits for, as of an applied entry.
  package func cleaning() async -> (text: String, index: UInt64)? {
    await onLoop { [self] in replica.maintenance.cleaning }
  }

  /// Asks the leader for its state, to learn what is deleted.
  func askForState(_ request: StateRequest, from node: NodeID) {
    // A second more for each 4 MiB.
    let timeout: Duration = .seconds(10 + (replica.ledger.mostStateBytes ?? 0) >> 22)
    Task { [self] in
      var state: ReplicatedState?
      if let address = await address(of: node) {
        state = await questions.state(request, of: address, timeout: timeout)
      }
      eventLoop.execute { [self, state] in step { replica.learned(state, at: $0) } }
    }
  }

  func fetch(_ indexes: ClosedRange<UInt64>, from node: NodeID) {
    Task { [self] in
      let response: FetchResponse? = await askForPieces(indexes, of: node)
      let found: Pieces? = response?.pieces(of: indexes)
      let referral: Referral? = response.flatMap {
        Referral(
          entry: indexes.lowerBound, manifest: $0.manifest, asOfIndex: $0.asOfIndex,
          lastEvicted: $0.packedIndex)
      }
      let result: MaintenanceResult = referral.map { .referral($0) } ?? .fetch(found)
      eventLoop.execute { [self] in step { replica.finish(result, at: $0) } }
    }
  }

  /// Asks another server for the live records of these entries.
  package func pieces(_ indexes: ClosedRange<UInt64>, of node: NodeID) async -> Pieces? {
    await askForPieces(indexes, of: node)?.pieces(of: indexes)
  }

  private func askForPieces(_ indexes: ClosedRange<UInt64>, of node: NodeID) async -> FetchResponse?
  {
    var request = FetchRequest()
    request.clusterID = "\(identity.clusterID)"
    request.logID = "\(identity.logInstanceID)"
    request.index = indexes.lowerBound
    request.endIndex = indexes.upperBound + 1
    request.onlyLive = true
    guard let address = await address(of: node),
      let answer = try? await questions.ask(
        .fetch, request.serialized(), at: address, timeout: .seconds(10))
    else { return nil }
    return try? FetchResponse(serialized: answer)
  }

  /// Answers such a request.
  func livePieces(_ request: FetchRequest) async -> Result<FetchResponse, Status> {
    let missing = Status(
      .notFound,
      "this server does not have the records of entry \(request.index) of the requested log")
    guard request.clusterID == "\(identity.clusterID)",
      request.logID == "\(identity.logInstanceID)",
      request.index >= 1, request.index < request.endIndex,
      let (liveness, referral) = try? await eventLoop.submit({ [self] in
        let facts: ReplicaFacts = replica.facts(at: Self.now())
        return (facts.liveness, replica.maintenance.referral(for: request.index, facts))
      }).get()
    else { return .failure(missing) }
    if let referral {
      var response: FetchResponse = FetchResponse()
      (response.manifest, response.asOfIndex) = ("\(referral.manifest)", referral.asOfIndex)
      response.packedIndex = referral.lastEvicted
      return .success(response)
    }
    let found = await attempt(on: maintenanceThread) { (disk) throws(CommitLogError) in
      try disk.maintenance.pieces(request.index...request.endIndex - 1, liveness)
    }
    switch found {
    case .success(let pieces?):
      var response = FetchResponse()
      response.frames = pieces.bytes
      response.lastIndex = pieces.indexes.upperBound
      response.asOfIndex = pieces.asOfIndex
      response.isUnlinked = pieces.isUnlinked
      response.lacksRemoved = pieces.lacksRemoved
      return .success(response)
    case .success(nil), .failure(.incomplete): return .failure(missing)
    case .failure(let error):
      noteDamage(error)
      return .failure(Status(.dataLoss, "\(error)"))
    }
  }

  /// The alarm that this server lacks old records.
  var incompleteAlarm: ServerAlarm? {
    let remedy: String
    switch replica.catchUp.fetch {
    case nil: return nil
    case .bucketFailed(let why):
      return ServerAlarm(
        .incomplete, "this server lacks old records, and cannot read the bucket: \(why)")
    case .awaitsBucket:
      return ServerAlarm(
        .incomplete,
        "this server lacks old records that were uploaded; it waits for another server, or for the bucket, "
          + "which the cluster may have to own first: see \"distlog-client bucket status\"")
    case _ where replica.latest.members.count == 1:
      remedy =
        "there is no other server to get them from: run \"distlogd verify\" on its data folder, and restore a backup"
    case .awaitsSpace: remedy = "there is no room for them: free disk space, or replace the server"
    case .stalled: remedy = "no other server that is up has sent them: start the others"
    case .running:
      remedy =
        "it is getting them from other servers, and counts as down until then: remove no server"
    }
    let lost: String =
      switch replica.maintenance.packing.gapContent {
      case nil: ""
      case .lost(let records): ". If no server has them, give them up: \(records.advice)"
      case .unknown(let error):
        ". Delete nothing yet: it cannot tell which they are: "
          + (error == .needsStore ? "it is searching the bucket" : error.description)
      }
    return ServerAlarm(
      .incomplete, "this server lacks old records, or they are damaged; \(remedy)\(lost)")
  }
}

extension FetchResponse {
  fileprivate func pieces(of indexes: ClosedRange<UInt64>) -> Pieces? {
    guard indexes.contains(lastIndex) else { return nil }
    return Pieces(
      indexes.lowerBound...lastIndex, asOfIndex: asOfIndex, bytes: frames, isUnlinked: isUnlinked,
      lacksRemoved: lacksRemoved)
  }
}
