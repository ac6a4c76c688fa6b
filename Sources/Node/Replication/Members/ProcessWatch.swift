import Raft

/// What happens to the connections between this server and another one.
package enum LinkEvent: Sendable {
  /// The other server has opened a stream. `incarnation` identifies its process; 0 if its version sends none.
  case opened(_ incarnation: UInt64)
  /// Such a stream has ended.
  case closed(_ incarnation: UInt64)
  /// This server has no connection to the other one either, and its port refuses new ones.
  case refused
}

/// Tells from its connections whether another server's process has ended.
///
/// Lost connections are no proof: a proxy between the servers may have failed, or the network may have reset them. But if
/// there is none in either direction and the port refuses new ones, no process is left. The same is true of the old
/// process if a new one has opened a stream: a data folder can have only one.
struct ProcessWatch {
  enum Finding {
    /// The process that was there before has ended.
    case ended
    case hasStreams
    case hasNoStreams
  }

  private struct Process {
    /// The process that opened the last stream.
    private var incarnation: UInt64?
    private var streams = 0

    var hasStreams: Bool { streams > 0 }

    /// Returns whether the process that was there before has ended.
    mutating func note(_ event: LinkEvent) -> Bool {
      switch event {
      case .opened(let new):
        let isOther = incarnation.map { $0 != new && $0 != 0 && new != 0 } ?? false
        streams = isOther ? 1 : streams + 1
        incarnation = new
        return isOther
      case .closed(let old):
        if old == incarnation { streams = max(0, streams - 1) }
        return false
      case .refused: return incarnation != nil && streams == 0
      }
    }
  }

  /// More than a group has members. Servers that are no members may connect, too.
  private static let maxWatched = 64

  private var processes: [NodeID: Process] = [:]

  mutating func note(_ event: LinkEvent, of node: NodeID) -> Finding {
    var process = processes[node] ?? Process()
    let hasEnded = process.note(event)
    if processes.count >= Self.maxWatched { processes.removeAll() }
    processes[node] = process
    return hasEnded ? .ended : process.hasStreams ? .hasStreams : .hasNoStreams
  }
}
