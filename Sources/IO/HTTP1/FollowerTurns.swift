import NIOCore
import RPC

/// A response that goes on whenever a log has new records.
package protocol HTTPFollower: AnyObject {
  func takeTurn()
}

/// Serves the followers of an event loop in short slices between polls of the sockets. A commit needs several polls, and would
/// otherwise wait at each for all followers of the commit before it. Subjects take turns.
final class FollowerTurns {
  /// A slice lasts as long as the loop's other work before it, within these limits. So a busy loop does not starve followers.
  private static let slices = TimeAmount.microseconds(200)...TimeAmount.milliseconds(4)

  private final class Lane {
    let subject: String
    var followers = CircularBuffer<any HTTPFollower>()

    init(_ subject: String) { self.subject = subject }
  }

  /// Those with followers. Unlike a `FairQueue`, this hashes nothing for each follower of a subject.
  private var lanes = CircularBuffer<Lane>()
  private var lanesBySubject: [String: Lane] = [:]
  private let nextSlice: AfterPoll
  /// When the pending or running slice was requested; nil if there is none.
  private var requested: NIODeadline?

  init(_ eventLoop: any EventLoop) { nextSlice = AfterPoll(eventLoop) }

  func start() -> EventLoopFuture<Void> { nextSlice.start { [weak self] in self?.runSlice() } }

  func add(_ follower: any HTTPFollower, of subject: String) {
    lane(of: subject).followers.append(follower)
    requestSlice()
  }

  private func lane(of subject: String) -> Lane {
    if let last = lanes.last, last.subject == subject { return last }
    if let known = lanesBySubject[subject] { return known }
    let lane = Lane(subject)
    lanesBySubject[subject] = lane
    lanes.append(lane)
    return lane
  }

  private func requestSlice() {
    guard requested == nil, !lanes.isEmpty else { return }
    requested = .now()
    nextSlice.request()
  }

  private func runSlice() {
    let began = NIODeadline.now()
    let waited = began - (requested ?? began)
    let end = began + min(max(waited, Self.slices.lowerBound), Self.slices.upperBound)
    while let lane = lanes.popFirst() {
      let follower = lane.followers.removeFirst()
      if lane.followers.isEmpty { lanesBySubject[lane.subject] = nil } else { lanes.append(lane) }
      follower.takeTurn()
      if NIODeadline.now() >= end { break }
    }
    requested = nil
    requestSlice()
  }
}
