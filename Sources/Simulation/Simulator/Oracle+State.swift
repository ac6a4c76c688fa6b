import ClusterProtocol
import Raft

/// The expected replicated state and log start after any committed entry.
extension Oracle {
  /// Number of entries between two stored states.
  private static let stateStep = 256

  /// The expected state after the committed entry `index`.
  mutating func state(at index: UInt64) -> Replay {
    let end = Int(index)
    var state = states[min(end / Oracle.stateStep, states.count - 1)]
    while Int(state.index) < end {
      let place = Int(state.index)
      state.apply(committed[place], bodies[state.index + 1] ?? [], parts[state.index + 1] ?? [])
      if Int(state.index) == states.count * Oracle.stateStep { states.append(state) }
    }
    return state
  }

  /// Records a log start that a client or retention has requested. Only such a log start may be committed later.
  mutating func noteRequestedStart(_ start: LogStart) { requestedStarts.append(start) }

  /// The log start after all entries committed so far.
  var start: LogStart { starts.last?.start ?? LogStart() }

  /// The log start after the entry `index`.
  func start(at index: UInt64) -> LogStart {
    starts.last { $0.index <= index }?.start ?? LogStart()
  }

  /// Records a committed log start, and checks that it was requested. One before the current start has no effect.
  mutating func noteLogStart(_ entry: LogStart, by index: UInt64) {
    // Named logs may need some of the entries.
    if !requestedStarts.contains(where: {
      $0.offset == entry.offset
        && ($0.index == entry.index || $0.index > entry.index && !created.isEmpty)
    }) {
      fail("entry \(index) moves the log start to offset \(entry.offset), which nobody requested")
    }
    checkUnneeded(through: entry.index)
    var next = start
    next.offset = max(next.offset, entry.offset)
    next.index = max(next.index, entry.index)
    starts.append((index, next))
  }
}
