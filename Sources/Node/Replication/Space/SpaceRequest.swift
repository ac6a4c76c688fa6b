import CommitLog
import Maintenance

/// What a request declares to the `SpaceLedger`: its class, and about the most disk space that it takes.
package struct SpaceRequest: Sendable {
  package enum Use: Sendable {
    /// Records, also a worker's outputs, and new logs, users and schedules.
    case add
    /// What moves a consumer on: commits, results, and the members and ids that they need.
    case advance
    /// What deletes or protects.
    case free
  }

  /// The end of something that was admitted before, such as a log or a transaction. It is never refused.
  package static let deletion: SpaceRequest = .init(.free, bytes: 0)

  package let use: Use
  /// The size of its records, or of its entry's body.
  package let bytes: UInt64
  /// By how much the replicated state grows.
  package var state: UInt64
  /// The size of the notes that its queue may keep afterwards, beyond those from before the disks were full.
  package var notes: UInt64 = 0
  /// Whether it is one step of a long deletion, which can as well take smaller ones.
  private(set) var isStep: Bool = false

  /// - Parameter bytes: by default, the size of a small command.
  package init(_ use: Use, bytes: UInt64 = 64, state: UInt64 = 0) {
    (self.use, self.bytes, self.state) = (use, bytes, state)
  }

  /// A step of compaction, of a purge, or of the removal of notes.
  /// - Parameters:
  ///   - runs: the number of ranges of adjacent records that it removes.
  ///   - bytes: what else it writes.
  package static func removal(runs: Int, bytes: UInt64 = 0) -> SpaceRequest {
    // A run takes about four bytes, in the entry and in its log's deletion vector.
    let size: UInt64 = 4 * UInt64(runs)
    var request: SpaceRequest = .init(.free, bytes: 96 + size + bytes, state: size)
    request.isStep = true
    return request
  }

  /// By how much it lowers the room.
  package var cost: UInt64 { UInt64(FrameHeader.size) + bytes + state * SpacePlan.costOfState }
}

package enum SpaceAnswer: Sendable {
  case now
  /// The request waits, and asks again.
  case later
  /// The request is refused with `DISK_FULL`.
  case no
}

/// How many more bytes a disk takes before each of the first two classes stops.
package struct Room: Sendable, Equatable {
  package static let unlimited = Room(records: 1 << 60, commands: 1 << 60)
  static let nothing = Room(records: 0, commands: 0)

  /// For the class `add`.
  package var records: UInt64
  /// For the class `advance`, which stops one margin later.
  package var commands: UInt64

  package init(records: UInt64, commands: UInt64) {
    (self.records, self.commands) = (min(records, 1 << 60), min(commands, 1 << 60))
  }

  func less(_ bytes: UInt64) -> Room {
    Room(records: records - min(records, bytes), commands: commands - min(commands, bytes))
  }

  /// The last write may pass the threshold by half a margin, so that a disk that refuses records is full.
  func takes(records bytes: UInt64) -> Bool { records > 0 && bytes <= (records + commands) / 2 }
}
