import CommitLog
import KafkaWire
import LogOperations
import LogState
import Protobuf

/// A topic of a `FetchSession`. Its partitions share it, so that its name is hashed once for all of them.
final class SessionTopic {
  /// As the client names it: by its name or its id.
  struct Name: Hashable {
    let text: String
    let id: KafkaUUID

    static func == (left: Name, right: Name) -> Bool {
      left.id == right.id && left.text.isExactly(right.text)
    }

    func hash(into hasher: inout Hasher) {
      var text: String = text
      text.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
      hasher.combine(id)
    }
  }

  let name: Name
  var partitions: [Int32: SessionPartition] = [:]

  init(_ name: Name) { self.name = name }
}

/// A partition of a `FetchSession`.
final class SessionPartition: TailWaiter {
  enum State {
    /// In the session's queue.
    case due
    /// A request has taken it from there, and must have it watched or put it back.
    case taken
    /// Has no error, and nothing to read in its `watchedLog`.
    case watched
  }

  let topic: SessionTopic
  /// What the client has last asked for.
  var asked: KafkaFetchRequest.Partition
  /// The offsets that the client has last got.
  var reported: (start: Int64, stableEnd: Int64, end: Int64) = (-1, -1, -1)
  /// The last request that has looked at it, and its place among the partitions that this request reads.
  var seen: (request: Int, place: Int?) = (0, nil)

  /// Where the last request has stopped before the end of a log. The next one need not search for that place.
  var stop: (log: UInt64, cursor: LogCursor)?

  /// Only the session changes these.
  var state: State = .watched
  /// The id of the log whose next record makes it due.
  var watchedLog: UInt64?
  var lastNamedBy: Int = 0
  /// Nil once it is removed.
  weak var session: FetchSession?

  init(_ topic: SessionTopic, _ asked: KafkaFetchRequest.Partition, _ session: FetchSession) {
    (self.topic, self.asked, self.session) = (topic, asked, session)
  }

  /// Its memory, as if no other partition had its topic.
  var bytes: Int { 256 + topic.name.text.utf8.count }

  func recordsCommitted() { session?.makeDue(self) }

  /// The error if the client knows another leader epoch than the log has.
  func staleness(in log: LogHandle) -> KafkaErrorCode? {
    guard asked.currentLeaderEpoch >= 0 else { return nil }
    return KafkaErrorCode(leaderEpoch: asked.currentLeaderEpoch, current: log.leaderEpochs.current)
  }
}
