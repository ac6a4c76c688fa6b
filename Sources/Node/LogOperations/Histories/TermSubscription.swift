import Indexing
import Terms

/// One follower's place in the `TermWatch` of its source. Confined to the follower's event loop.
struct TermSubscription {
  private let watch: TermWatch
  private let follower: TermFollowers.Follower

  /// - Parameter end: where the source ends now.
  init(_ terms: TermSet, in source: TermWatch.Source, end: UInt64, on loop: ServiceLoop) {
    watch = loop.termWatches[source.key] ?? TermWatch(source, from: end, on: loop)
    follower = watch.followers.add(terms, end: end)
  }

  /// The positions at which records may match.
  var unread: Range<UInt64>? { follower.unread }

  /// The first position from this one on that the follower has to look at.
  func skip(from position: UInt64) -> UInt64 { watch.followers.skip(follower, from: position) }

  func isQuiet(from position: UInt64) -> Bool { follower.isQuiet(from: position) }

  func wait(_ waiter: any TailWaiter) { follower.wake = waiter.recordsCommitted }

  func stopWaiting() { follower.wake = nil }

  /// The follower must call this when its read ends.
  func cancel() { watch.remove(follower) }
}
