import CommitLog
import Indexing
import LogAPI
import NIOCore

/// Looks at each new record of a log or topic once, for all followers of keys and tags on one event loop.
///
/// Without it, each commit would wake each follower, to search for records that mostly are not its own. The watch is a reader like
/// any other, but without a filter, and shows its records to `TermFollowers`.
///
/// A position is an offset in a log, and the index of an entry in a topic. If the watch cannot go on, as when its log is closed or
/// deleted, all later positions count as unread. Each follower then meets the cause by itself.
///
/// It exists while it has followers, and is confined to its event loop.
final class TermWatch {
  enum Source {
    case log(LogHandle)
    /// Has the topic's first partition.
    case topic(LogHandle)

    var key: Key {
      switch self {
      case .log(let log): Key(id: log.id, isTopic: false)
      case .topic(let first): Key(id: first.id, isTopic: true)
      }
    }
  }

  struct Key: Hashable {
    let id: UInt64
    let isTopic: Bool
  }

  private static let limits: BatchLimits = BatchLimits(records: .max, bytes: 256 << 10)

  let followers: TermFollowers = TermFollowers()
  private let key: Key
  private let loop: ServiceLoop
  private var hasBegun: Bool = false
  /// Nil once the watch has ended.
  private var closeSession: (() -> Void)?

  init(_ source: Source, from end: UInt64, on loop: ServiceLoop) {
    key = source.key
    self.loop = loop
    closeSession = {}
    loop.termWatches[key] = self
    // Later, because a follower makes the watch during its own read.
    loop.eventLoop.assumeIsolated().execute {
      do throws(OperationError) { try self.begin(source, from: end) } catch { self.end() }
    }
  }

  func remove(_ follower: TermFollowers.Follower) {
    followers.remove(follower)
    if followers.isEmpty { end() }
  }

  // MARK: Reading

  private func begin(_ source: Source, from end: UInt64) throws(OperationError) {
    guard closeSession != nil else { return }
    var context = ReadContext(loop, subject: "", address: "")
    context.isForClient = false
    switch source {
    case .log(let log):
      var request = ReadRequest(log.explicitName, from: .offset(HistoryOffset(end, history: nil)))
      request.logID = log.id
      run(LogSource(request, Self.limits, context), position: { $0.next..<$0.next }) {
        [unowned self] batch in
        guard case .stored(let run) = batch.records else { return }
        for record in StoredRecords(run) {
          followers.look(at: record.content, position: record.offset)
        }
      }
    case .topic(let first):
      var request = OrderRequest(try LogSelection(topic: first.name))
      request.start = .end
      run(try OrderSource(request, Self.limits, context), position: { $0.entryInProgress }) {
        [unowned self] batches in look(at: batches)
      }
    }
  }

  /// - Parameter position: gives an empty range at the reader's position, or the entry that it has read in part.
  private func run<Reader: ReadSource>(
    _ reader: Reader, position: @escaping (Reader) -> Range<UInt64>,
    look: @escaping (Reader.Batch) -> Void
  ) {
    let session = ReadSession(reader)
    closeSession = session.close
    session.open { [self] event in
      guard case .ready = event else { return end() }
      if !exchange(&hasBegun, with: true) { followers.begin(at: position(reader).lowerBound) }
      read(session, position, look)
    }
  }

  private func read<Reader: ReadSource>(
    _ session: ReadSession<Reader>, _ position: @escaping (Reader) -> Range<UInt64>,
    _ look: @escaping (Reader.Batch) -> Void
  ) {
    // The usual commit takes one read for its records, and one to find the end.
    for _ in 0..<2 where session.isReady {
      let progress: ReadProgress? = try? session.read(look)
      guard let progress, progress != .finished else { return end() }
      followers.finishStep(at: position(session.source))
      if progress == .atEnd { session.wait() }
    }
    guard session.isReady else { return }
    loop.eventLoop.assumeIsolated().execute { self.read(session, position, look) }
  }

  private func look(at batches: OrderBatches) {
    for batch in batches.all {
      if batch.lost > 0 || batch.gap != nil { followers.matchAll() }
      batches.forEachRecord(of: batch) { followers.look(at: $0, position: followers.checked) }
    }
  }

  private func end() {
    guard let close = closeSession.take() else { return }
    close()
    loop.termWatches[key] = nil
    followers.end()
  }
}
