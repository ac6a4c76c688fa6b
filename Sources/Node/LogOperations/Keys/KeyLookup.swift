import CommitLog
import GroupAccess
package import LogAPI
import LogState
import NIOCore

/// One linearizable request for a key's latest record. Confined to its event loop.
///
/// With an index that is nearly up to date, it stays there. Otherwise its steps take turns with the scans of other clients.
package final class KeyLookup {
  package typealias Answer = (Result<GetLatestResponse, OperationError>) -> Void
  private typealias Step = Result<GetLatestResponse?, OperationError>

  private let loop: ServiceLoop
  private let subject: String
  /// Nil once the caller has its answer, or has left.
  private var done: Answer?
  /// Nil unless it is under way.
  private var search: KeySearch?
  private var job: ReaderThread.Job?

  /// Starts the look-up. The caller checks the access rules.
  package init(
    _ request: GetLatestRequest, for subject: String, on loop: ServiceLoop,
    then done: @escaping Answer
  ) {
    self.loop = loop
    self.subject = subject
    self.done = done
    guard !request.key.isEmpty else {
      finish(.failure(.invalid("key", "must not be empty")))
      return
    }
    loop.catchUp { refusal in
      guard self.done != nil else { return }
      if let refusal { return self.finish(.failure(refusal)) }
      self.proceed(
        after: Step { () throws(OperationError) -> GetLatestResponse? in try self.begin(request) })
    }
  }

  /// Call when the caller has left.
  package func cancel() {
    guard done.take() != nil, let search, !loop.core.keyMaps.beginUnattended(search.logs[0]) else {
      return
    }
    job?.cancel()
    self.search = nil
  }

  private func begin(_ request: GetLatestRequest) throws(OperationError) -> GetLatestResponse? {
    let search: KeySearch = try KeySearch(request, loop.core)
    self.search = search
    var use: ReadReports.Use?
    loop.readReports.keep(loop.core.runner.log(id: search.logs[0]), with: &use, by: subject)
    return try search.step(loop.logReader, mayBlock: false)
  }

  private func proceed(after step: Step) {
    switch step {
    case .failure(let error): finish(.failure(error))
    case .success(let response?): finish(.success(response))
    case .success(nil):
      guard let search else { return }
      guard !loop.isDraining else { return finish(.failure(.stopping)) }
      let scans: FilteredScan = loop.core.scans
      job = scans.thread.run(for: subject, on: loop.eventLoop) { _ in
        Step { () throws(OperationError) -> GetLatestResponse? in
          try search.step(scans.logReader, mayBlock: true)
        }
      } then: {
        self.proceed(after: $0)
      }
    }
  }

  private func finish(_ result: Result<GetLatestResponse, OperationError>) {
    if let search = search.take(), done == nil { loop.core.keyMaps.endUnattended(search.logs[0]) }
    done.take()?(result)
  }
}
