import ClusterProtocol
import CommitLog
import LogAPI
import LogOperations
import LogState
import ReplicaAccess

/// Decides again and again whether a group has passed its records of one log, up to and including an offset.
///
/// The positions of the slots do not tell that: a slot that has no records there may stay behind for long. So it searches for the
/// oldest record that its slot has not passed, and goes on from there once that slot has moved.
struct GroupProgressWait {
  /// How many reads one look-up makes, before other clients get their turn.
  private static let readsPerLookup: Int = 16

  private let call: MethodCall
  private let groupID: UInt64
  private let log: LogHandle
  private let offset: UInt64
  /// The group has passed what lies before this position.
  private var position: UInt64 = 0
  /// The slot of the record at `position`, if that is not handled.
  private var waitingSlot: UInt32?
  /// The reset as of which those two hold.
  private var startedAsOf: UInt64 = 0

  /// The handler of AwaitGroup.
  static func run(_ call: MethodCall) async throws(OperationError) -> AwaitResponse {
    let request = try AwaitGroupRequest(request: call.request)
    let wait: ProgressWait = try await ProgressWait(call, waitMs: request.waitMs)
    guard let group = call.core.runner.logs.groups[call.name] else {
      return try await run(wait, forKafkaGroup: request, call)
    }
    let source: GroupSource = group.source
    guard !request.log.isEmpty || source.patterns.count == 1 && source.names.count == 1 else {
      throw .invalid("log", "the group reads several logs: name the one that has the record")
    }
    let name: String = request.log.isEmpty ? source.patterns[0] : request.log
    guard source.contains(LogName.meant(by: name)), !call.core.isQueue(name) else {
      throw .invalid("log", "the group reads \(source.patterns.joined(separator: ", "))")
    }
    var progress = GroupProgressWait(
      call: call, groupID: group.id, log: try wait.log(named: name, having: request.offset),
      offset: request.offset)
    return try await wait.run { () throws(OperationError) in try await progress.hasPassed() }
  }

  /// Such a group has a cursor in each log.
  private static func run(
    _ wait: ProgressWait, forKafkaGroup request: AwaitGroupRequest, _ call: MethodCall
  ) async throws(OperationError) -> AwaitResponse {
    guard try await call.core.kafkaGroups.known().groups[call.name] != nil else {
      throw .noSuchGroup(call.name)
    }
    guard !request.log.isEmpty else {
      throw .invalid("log", "for a group of Kafka clients, name the log that has the record")
    }
    try call.caller.rights(.getCursor, on: LogName.meant(by: request.log)).check()
    return try await wait.run(
      untilCursor: KafkaGroupName.cursorPrefix + call.name, passes: request.offset, in: request.log)
  }

  private mutating func hasPassed() async throws(OperationError) -> Bool {
    while !Task.isCancelled {
      guard let group = call.core.runner.logs.groups[call.name], group.id == groupID else {
        throw .noSuchGroup(call.name)
      }
      guard call.core.log(id: log.id) != nil else { throw .logDeleted(log.name) }
      if exchange(&startedAsOf, with: group.startedAsOf) != group.startedAsOf {
        position = 0
        waitingSlot = nil
      }
      if group.source.log != nil, group.lowestPosition > offset { return true }
      if let waitingSlot, group.slots[Int(waitingSlot)].position <= position { return false }
      let step: Step = try await call.core.lookUp(in: group.source, for: call.caller.subject) {
        [self] (lookup) throws(CommitLogError) in try search(group, lookup)
      }
      switch step {
      case .passed: return true
      case .held: return false
      case .reached(let next, let slot):
        position = next
        waitingSlot = slot
      }
    }
    throw .deadlineExceeded
  }

  private enum Step: Sendable {
    case passed
    /// The group has yet to meet deleted records, or an open transaction.
    case held
    /// With the slot of an unhandled record at that position; nil if the search is unfinished.
    case reached(UInt64, slot: UInt32?)
  }

  private func search(_ group: ConsumerGroup, _ lookup: SourceLookup) throws(CommitLogError) -> Step
  {
    var end: UInt64 = offset + 1
    if group.source.log == nil {
      let entry: UInt64? = try lookup.reader().place(before: offset + 1, of: log.parts)?.entry
      end = min(lookup.end, entry.map { GroupPosition.of(index: $0 + 1) } ?? .max)
    }
    var next: UInt64 = max(position, group.lowestPosition)
    guard next < end else { return .passed }
    guard try lookup.lost(of: group) == 0, lookup.stableEnd(from: next) >= end else { return .held }
    next = max(next, try lookup.start())
    let skip: (UInt64) throws(CommitLogError) -> UInt64 = lookup.skipping()
    for _ in 0..<Self.readsPerLookup where next < end {
      let (found, after): ([SourceLookup.Found], UInt64) = try lookup.records(
        from: next, limit: .max)
      let unhandled: SourceLookup.Found? = found.first {
        $0.log == log.name && $0.record.offset <= offset
          && group.slots[Int($0.slot)].position <= $0.position
      }
      if let unhandled { return .reached(unhandled.position, slot: unhandled.slot) }
      next = try skip(after)
    }
    return next < end ? .reached(next, slot: nil) : .passed
  }
}
