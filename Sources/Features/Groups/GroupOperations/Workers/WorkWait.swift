import LogOperations
import ReplicaAccess
import LogAPI
import NIOCore
import Serving

/// One read of a worker's slots. At the end of the source, it waits for a record, a new assignment or its deadline.
/// Confined to the event loop, except for `run`.
final class WorkWait: @unchecked Sendable {
  /// The page is nil if no slot was read.
  typealias Outcome = (page: SlotPage?, assignment: GroupAssignment)

  /// Slots that have passed only the records of others are committed after this time, so that they hold back neither
  /// retention nor the group's lag.
  private static let idleCommitDelay: TimeAmount = .seconds(1)

  private let member: WorkMember
  private let loop: ServiceLoop
  private let address: String
  private var assignment: GroupAssignment
  private var deadline: NIODeadline
  private var session: ReadSession<SlotSource>?
  private var timer: Scheduled<Void>?
  private var endWatch: (() -> Void)?
  private var continuation: CheckedContinuation<Result<Outcome, OperationError>, Never>?
  private var isCancelled: Bool = false

  init(
    _ member: WorkMember, _ assignment: GroupAssignment, until deadline: NIODeadline,
    on loop: ServiceLoop, address: String
  ) {
    (self.member, self.assignment, self.deadline) = (member, assignment, deadline)
    (self.loop, self.address) = (loop, address)
  }

  func run(_ read: ReadGroupRequest) async throws(OperationError) -> Outcome {
    try await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        loop.eventLoop.execute {
          self.continuation = continuation
          self.guarded { () throws(OperationError) in try self.begin(read) }
        }
      }
    } onCancel: {
      loop.eventLoop.execute {
        self.isCancelled = true
        self.finish(.failure(.deadlineExceeded))
      }
    }.get()
  }

  private func begin(_ read: ReadGroupRequest) throws(OperationError) {
    guard !isCancelled else { throw .deadlineExceeded }
    guard !loop.isDraining else { throw .stopping }
    guard !read.slots.isEmpty else { return try idle() }
    var context = ReadContext(loop, subject: member.caller.subject, address: address)
    context.rights = { [caller = member.caller] in
      ObjectRights(
        version: 0, permits: { caller.permits("consume", $0) }, fingerprint: { _, _ in 0 })
    }
    let session = ReadSession(try SlotSource(read, context))
    self.session = session
    session.open { [self] event in
      guarded { () throws(OperationError) in
        switch event {
        case .ready: try step(session)
        case .tick(_, let isStalled): if isStalled, session.isWaiting { throw .stalled }
        case .failed(let error): throw error
        }
      }
    }
  }

  private func step(_ session: ReadSession<SlotSource>) throws(OperationError) {
    switch try session.read({ finish(.success(($0, assignment))) }) {
    case .more: try step(session)
    case .pending, .finished: break
    case .atEnd:
      if session.source.page.shouldCommit, case let soon = NIODeadline.now() + Self.idleCommitDelay,
        soon < deadline
      {
        deadline = soon
        timer.take()?.cancel()
      }
      session.stayOpen()
      loop.blocked(session)
      session.wait()
      try idle()
    }
  }

  /// Called whenever there is nothing to read. A read that is under way is never cut short: a slow one would never end.
  private func idle() throws(OperationError) {
    guard .now() < deadline else {
      guard !loop.core.runner.status.isStalled else { throw .stalled }
      try session?.refresh()
      return finish(.success((session?.source.page, assignment)))
    }
    timer = timer ?? loop.eventLoop.scheduleTask(deadline: deadline) { self.wake() }
    guard endWatch == nil else { return }
    var request = HeartbeatGroupRequest()
    (request.group, request.generation, request.waitMs) = (
      member.group, assignment.generation, .max
    )
    endWatch = PendingAssignment(
      watch: loop.core.groupFeature.assignments, request: request, answer: assignment
    )
    .deliver(on: loop.eventLoop) { [self] news in
      guarded { () throws(OperationError) in try hear(news.get()) }
    }
  }

  /// Most changes of a large group concern other members, and the wait goes on.
  private func hear(_ new: GroupAssignment) throws(OperationError) {
    let old: GroupAssignment = exchange(&assignment, with: new)
    guard new.generation > old.generation, new.slots == old.slots else { return wake() }
    endWatch = nil
    if session?.isWaiting != false { try idle() }
  }

  private func wake() {
    deadline = .distantPast
    if session?.isWaiting != false { guarded(idle) }
  }

  private func guarded(_ body: () throws(OperationError) -> Void) {
    guard continuation != nil else { return }
    do { try body() } catch { finish(.failure(error)) }
  }

  private func finish(_ result: Result<Outcome, OperationError>) {
    continuation.take()?.resume(returning: result)
    session.take()?.close()
    timer.take()?.cancel()
    endWatch.take()?()
  }
}
