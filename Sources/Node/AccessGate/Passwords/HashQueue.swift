import Dispatch
import Serving
import Synchronization

/// Runs the hashing of passwords away from the event loops, one at a time. Senders take turns, and so do the names of one
/// sender. Any thread; the state is confined to `queue`.
final class HashQueue: @unchecked Sendable {
  /// The attempts of one sender for one name.
  struct Lane: Hashable {
    let sender: String
    let name: String
  }

  private final class Flag: Sendable { let isSet: Atomic<Bool> = .init(false) }

  /// Returns whether it was a wrong guess.
  private typealias Job = @Sendable () -> Bool

  private static let maxOfLane: Int = 256
  private static let maxOfSender: Int = 2_048
  /// From one wrong guess of a lane to its next attempt. Longer than a hash, so it hides whether the user exists.
  private static let spacing: DispatchTimeInterval = .milliseconds(50)
  /// The rest after a job, in multiples of its time: right passwords get half a core, and wrong ones a twentieth.
  private static let rest: (right: Int, wrong: Int) = (1, 19)
  /// A longer job was not running all the time.
  private static let longestJobNanoseconds: UInt64 = 20_000_000

  private let queue: DispatchQueue = .init(label: "passwords")
  /// Invariant: each of these lanes is in `ready`, or waits for the end of its `spacing`.
  private var jobs: [Lane: [Job]] = [:]
  private let ready: FairQueue<String, Lane> = .init()
  private var isResting: Bool = false

  /// Returns nil if too many attempts wait, or if the task is cancelled before its turn.
  func run<Value: Sendable>(
    in lane: Lane, _ work: @escaping @Sendable () -> (value: Value, isWrongGuess: Bool)
  ) async -> Value? {
    let cancelled = Flag()
    return await withTaskCancellationHandler {
      await withCheckedContinuation { (caller: CheckedContinuation<Value?, Never>) in
        queue.async { [self] in
          guard jobs[lane]?.count ?? 0 < Self.maxOfLane,
            ready.count(of: lane.sender) < Self.maxOfSender
          else { return caller.resume(returning: nil) }
          add(to: lane) {
            let result = cancelled.isSet.load(ordering: .relaxed) ? nil : work()
            caller.resume(returning: result?.value)
            return result?.isWrongGuess ?? false
          }
        }
      }
    } onCancel: {
      cancelled.isSet.store(true, ordering: .relaxed)
    }
  }

  private func add(to lane: Lane, _ job: @escaping Job) {
    let isNew: Bool = jobs[lane] == nil
    jobs[lane, default: []].append(job)
    if isNew { offer(lane) }
  }

  private func offer(_ lane: Lane) {
    guard jobs[lane]?.isEmpty == false else { return jobs[lane] = nil }
    ready.append(lane, of: lane.sender)
    runNext()
  }

  private func runNext() {
    guard !isResting, let lane = ready.popFirst(), let job = jobs[lane]?.removeFirst() else {
      return
    }
    let began: DispatchTime = .now()
    let isWrong: Bool = job()
    let took = Int(
      min(
        DispatchTime.now().uptimeNanoseconds - began.uptimeNanoseconds, Self.longestJobNanoseconds))
    isResting = true
    queue.asyncAfter(
      deadline: .now() + .nanoseconds(took * (isWrong ? Self.rest.wrong : Self.rest.right))
    ) {
      self.isResting = false
      self.runNext()
    }
    guard isWrong else { return offer(lane) }
    queue.asyncAfter(deadline: began + Self.spacing) { self.offer(lane) }
  }
}
