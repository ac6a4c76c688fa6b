import Bucket
import ClusterProtocol
import CommitLog
import Replication
import LogState
import Raft
import SimulatedDisk

/// Runs the uploader of a `HistoryCluster` with one server, for an operator who repeats each command until it succeeds or is refused.
final class ClusterUploader {
  private struct OpenRequest {
    let request: UploadRequest
    /// The last one before the request.
    let change: UInt64
  }

  /// Why the last take-over was refused; nil if it was not.
  private(set) var refusal: String?
  private let node: Replica<SimulatedDisk>
  private let cluster: HistoryCluster
  private unowned let bucket: SimulatedBucket
  private let history: Int
  private let uploader: Uploader<SimulatedDisk>
  private var step: (work: UploadStep, time: UInt64)?
  private var open: [UInt64: OpenRequest] = [:]
  private var lastID: UInt64 = 0

  /// - Parameter address: where the server runs, if not where its log says.
  init(
    _ node: Replica<SimulatedDisk>, of cluster: HistoryCluster, _ bucket: SimulatedBucket,
    history: Int, address: String? = nil
  ) {
    (self.node, self.cluster, self.history) = (node, cluster, history)
    self.bucket = bucket
    uploader = Uploader(
      node, store: StoreClient(bucket.store, history: history), options: bucket.options,
      addressOf: address.map { address in { _ in address } })
  }

  var status: UploadStatus { uploader.status(at: cluster.instant) ?? UploadStatus() }
  var hasOpenRequests: Bool { !open.isEmpty }

  func request(_ request: UploadRequest) {
    switch request {
    case .takeOver:
      bucket.checker.claims.mayClaim.insert(history)
      refusal = nil
    case .discard(let name): bucket.checker.keeps.discarded.insert(name)
    case .save, .check: break
    }
    lastID += 1
    open[lastID] = OpenRequest(request: request, change: node.applied.lastChange)
    uploader.request(request, id: lastID)
  }

  /// As `bucket verify` does for a damaged object.
  func suspect(_ name: ObjectName) { uploader.suspect("\(name)") }

  /// Runs the step that is due, if there is one, and starts the next.
  func advance() throws {
    if let (work, time) = step, time <= bucket.store.now {
      step = nil
      work.run()
      uploader.finished(at: cluster.instant)
    }
    while let action = uploader.next(at: cluster.instant) {
      switch action {
      case .run(let work): step = (work, bucket.store.now + bucket.delay())
      case .effects(let effects): cluster.carryOut(node, effects)
      case .fetch: uploader.fetched(nil)
      case .answer(let id, let answer): try answered(id, answer)
      }
    }
  }

  private func answered(_ id: UInt64, _ answer: UploadAnswer) throws {
    guard let asked = open.removeValue(forKey: id) else {
      throw Breach("the uploader answers a request twice")
    }
    switch (answer, asked.request) {
    case (.done, .save): try bucket.checker.checkSaved(node.applied.bucket, through: asked.change)
    case (.refused(let why), .takeOver): refusal = why
    case (.done, _), (.refused, _): break
    case (.failed, _), (.notLeader, _): request(asked.request)
    }
  }
}
