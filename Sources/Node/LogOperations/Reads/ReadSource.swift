/// What a `ReadSession` reads: one log, several logs, or slots of a group. A source has a position and tells what comes
/// next there. The session does all waiting for it, and is the only caller of these functions.
package protocol ReadSource: AnyObject {
  associatedtype Batch

  var context: ReadContext { get }
  /// Whether this server has to catch up with the leader before `begin`.
  var catchUp: CatchUp { get }
  /// The ids of the logs that must not expire while they are read.
  var keptLogs: [UInt64] { get }

  /// Finds the start. `.more` means that it is known.
  /// - Parameter doubt: why a catch-up that was not required has failed.
  func begin(doubt: OperationError?) throws(OperationError) -> ReadStep
  /// Passes the next batches to `deliver`, and moves past them.
  func read(_ deliver: (Batch) -> Void) throws(OperationError) -> ReadStep
  /// Brings the position up to date without reading. Returns whether `read` has something to report.
  func refresh() throws(OperationError) -> Bool
  /// Has `waiter` called once, when there may be more to read.
  func wait(_ waiter: any TailWaiter)
  func stopWaiting(_ waiter: any TailWaiter)
  /// Releases what must not outlast the session.
  func close()
}

extension ReadSource {
  package func close() {}
}

package enum CatchUp {
  case needless
  /// The read goes on if no leader answers.
  case preferred
  case required
}

/// The result of a step of a `ReadSource`.
package enum ReadStep {
  /// The rest of a step. It runs on the event loop, unless the session has ended.
  package typealias Rest = () throws(OperationError) -> ReadStep

  case more
  case atEnd
  case finished
  /// The step needs another thread or server. The function starts that work, and returns it if it can be cancelled.
  case later((_ resume: @escaping (@escaping Rest) -> Void) -> ReaderThread.Job?)
}
