import NIOCore
import RPC
import Serving

/// A response that goes on whenever a log has new records.
package protocol HTTPFollower: AnyObject {
  func takeTurn()
}

/// Serves the followers of an event loop in short slices between polls of the sockets. A commit needs several polls, and would
/// otherwise wait at each for all followers of the commit before it. Subjects take turns.
final class FollowerTurns {
  /// A slice lasts as long as the loop's other work before it, within these limits. So a busy loop does not starve followers.
  private static let slices = TimeAmount.microseconds(200)...TimeAmount.milliseconds(4)

  private let waiting: FairQueue<String, any HTTPFollower> = FairQueue()
  private let nextSlice: AfterPoll
  /// When the pending or running slice was requested; nil if there is none.
  private var requested: NIODeadline?

  init(_ eventLoop: any EventLoop) { nextSlice = AfterPoll(eventLoop) }

  func start() -> EventLoopFuture<Void> { nextSlice.start { [weak self] in self?.runSlice() } }

  func add(_ follower: any HTTPFollower, of subject: String) {
    waiting.append(follower, of: subject)
    requestSlice()
  }

  private func requestSlice() {
    guard requested == nil, !waiting.isEmpty else { return }
    requested = .now()
    nextSlice.request()
  }

  private func runSlice() {
    let began = NIODeadline.now()
    let waited = began - (requested ?? began)
    let end = began + min(max(waited, Self.slices.lowerBound), Self.slices.upperBound)
    while let follower: any HTTPFollower = waiting.popFirst() {
      follower.takeTurn()
      if NIODeadline.now() >= end { break }
    }
    requested = nil
    requestSlice()
  }
}
