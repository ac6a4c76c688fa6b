package import ClusterProtocol
import CommitLog
package import Replication
package import LogState

/// A request to the leader about one consumer group. Its form and the caller's rights have been checked.
package struct GroupRequest: Sendable {
  package enum Action: Sendable {
    case create(GroupDefinition, ifNotExists: Bool)
    case join(GroupJoin)
    case heartbeat(member: UInt64, busyMs: UInt32)
    /// Sets those of a member's flags that are true.
    case announce(member: UInt64, takesRedrives: Bool, isLeaving: Bool)
    case setSession(member: UInt64, milliseconds: UInt32)
    /// Notes how many records of each slot a member has.
    case hold(member: UInt64, records: [UInt32: UInt32], busyMs: UInt32)
    case commit(GroupCommit)
    case leave(member: UInt64)
    /// `asOf` and `startOffsets` are as in `GroupDefinition`.
    case reset(
      position: UInt64, asOf: UInt64 = 0, startOffsets: [UInt64: UInt64] = [:],
      replayed: ReplayedLetters? = nil)
    /// Moves a slot past one record.
    case skip(slot: UInt32, from: UInt64, to: UInt64, isRedriving: Bool = false)
    case update(GroupUpdate)
    case redrive(GroupRedrive)
    case delete
  }

  package let name: String
  package let subject: String
  package let action: Action
  /// The id that the group must have; nil permits any.
  package let groupID: UInt64?

  package init(_ name: String, subject: String, _ action: Action, groupID: UInt64? = nil) {
    self.name = name
    self.subject = subject
    self.action = action
    self.groupID = groupID
  }

  /// The member that makes the request.
  var member: UInt64? {
    switch action {
    case .heartbeat(let member, _), .announce(let member, _, _), .leave(let member),
      .setSession(let member, _), .hold(let member, _, _):
      member
    case .commit(let commit): commit.member
    case .create, .join, .reset, .skip, .update, .redrive, .delete: nil
    }
  }

  /// Of a request with settings. Without `groupID`, it creates the group if that does not exist.
  var definition: GroupDefinition? {
    switch action {
    case .create(let definition, _): definition
    case .join(let join): join.definition
    case .update(let update): update.definition
    case .heartbeat, .announce, .setSession, .hold, .commit, .leave, .reset, .skip, .redrive,
      .delete:
      nil
    }
  }

  /// The most disk space that its records take.
  var recordBytes: UInt64 {
    guard case .commit(let commit) = action else { return 0 }
    let letters = commit.steps.reduce(0) { $0 + ($1.record?.letter?.bytes ?? 0) }
    return UInt64(letters + (commit.outputs?.batch.cost ?? 0))
  }

  /// Its records ask for their space when they are written.
  func space(in groups: GroupTable) -> SpaceRequest {
    switch action {
    case .delete: groups[name] == nil ? SpaceRequest(.free) : .deletion
    // The end of its session would count against the record.
    case .leave(let id)
    where groups[name]?.slots.contains(where: { $0.owner == id && $0.isAttempting }) == true:
      .deletion
    default: SpaceRequest(.advance)
    }
  }
}

extension Command {
  package static func group(_ request: GroupRequest) -> Command { .coordinated(request) }
}

/// A group as a client describes it. Numbers that are 0, no tags and an empty dead-letter log are left open.
package struct GroupDefinition: Sendable {
  /// Names and prefixes, sorted, each once. Not empty.
  package let logs: [String]
  package var slots: UInt32 = 0
  package var isByLog = false
  /// Sorted by their bytes, each once.
  package var tags: [String] = []
  /// Whether the source was one partitioned log when `position` was looked up.
  package var isPartitioned = false
  package var settings = GroupSettings()
  /// Where a new group starts.
  package var position: UInt64 = 0
  /// The entry as of which `position` was looked up; 0: the latest.
  package var asOf: UInt64 = 0
  /// As in `GroupSource`.
  package var startOffsets: [UInt64: UInt64] = [:]
  /// A log that the caller may create. That happens if it is missing and is the group's dead-letter log.
  package var creatableLog: String?

  package init(logs: [String]) { self.logs = Set(logs).sorted() }

  /// Lacks ids and subject.
  package var origin: GroupOrigin {
    var origin = GroupOrigin()
    (origin.logs, origin.slots, origin.byLog) = (logs, slots == 0 ? 64 : slots, isByLog)
    origin.isPartitioned = isPartitioned
    origin.tags = tags
    return origin
  }
}

package struct GroupJoin: Sendable {
  package var definition: GroupDefinition
  /// Unless it is empty, the new member replaces the subject's member of this name.
  package var memberName: String
  /// Unless it is 0, a member of this name and instance stays.
  package var instance: UInt32 = 0
  /// 0 for a member that reports the records that it has.
  package var maxUncommitted: UInt32 = 1_000
  package var takesRedrives: Bool = false
  /// 0 stands for the group's.
  package var sessionMs: UInt32 = 0

  package init(_ definition: GroupDefinition, memberName: String = "") {
    self.definition = definition
    self.memberName = memberName
  }
}

/// See `log.v1.UpdateGroupRequest`.
package struct GroupUpdate: Sendable {
  package var definition: GroupDefinition
  package var clearsMaxAttempts: Bool = false
  package var clearsDeadLetterLog: Bool = false
  /// Nil leaves it as it is.
  package var isPaused: Bool?

  package init(_ definition: GroupDefinition, isPaused: Bool? = nil) {
    (self.definition, self.isPaused) = (definition, isPaused)
  }
}

/// See `log.v1.RedriveGroupRequest`.
package struct GroupRedrive: Sendable {
  /// Logs are given by id: those for which the caller's rights were checked.
  package enum Choice: Sendable {
    case all(logs: [UInt64])
    case offsets(Set<UInt64>, log: UInt64)
  }

  package let choice: Choice
  package let discards: Bool

  package init(_ choice: Choice, discards: Bool = false) {
    (self.choice, self.discards) = (choice, discards)
  }
}

package struct GroupCommit: Sendable {
  package var member: UInt64
  /// Each for another slot. If there are outputs, one must advance: otherwise a repeat could not be recognized.
  package var steps: [SlotStep]
  package var outputs: GroupOutputs?
  /// The slots of the first redriven letters, from the place `start` on.
  package var queueHead: (start: UInt64, slots: [UInt32]) = (0, [])

  package init(member: UInt64, steps: [SlotStep], outputs: GroupOutputs? = nil) {
    self.member = member
    self.steps = steps
    self.outputs = outputs
  }
}

/// What a commit says about one slot; see `log.v1.GroupProgress`.
package struct SlotStep: Sendable {
  package var slot: UInt32
  package var epoch: UInt64
  /// Invariant: from <= to.
  package var from: UInt64
  package var to: UInt64
  package var releases = false
  package var error: String?
  package var isAttempt = false
  /// With `error`, at most one of these two.
  package var isRejected: Bool = false
  package var retryAfterMs: UInt32 = 0
  /// With `error` or `isAttempt`: the record at `to`; nil if it has been deleted.
  package var record: StepRecord?
  /// The position of the last record of its own that the slot passes. Needed only while `ConsumerGroup.awaitsSuccess`.
  package var lastHandled: UInt64?
  /// Whether the slot only moves up to its next record, past those of others. Needed only after it has lost an owner.
  package var onlyApproaches: Bool = false

  package init(slot: UInt32, epoch: UInt64, from: UInt64, to: UInt64) {
    (self.slot, self.epoch, self.from, self.to) = (slot, epoch, from, to)
  }
}

package struct StepRecord: Sendable {
  package var log: String
  package var offset: UInt64
  /// Without it, the record does not become a dead letter in this commit.
  package var letter: DeadLetter?

  package init(log: String, offset: UInt64, letter: DeadLetter? = nil) {
    (self.log, self.offset, self.letter) = (log, offset, letter)
  }
}

package struct GroupOutcome: Equatable, Sendable {
  /// The group after the request; nil if it does not exist.
  package var group: ConsumerGroup?
  /// The member that has made the request, or has joined by it; otherwise 0.
  package var member: UInt64 = 0
  /// Whether the request repeats a commit that is stored.
  package var isDuplicate = false
  /// The slots whose records a commit has made dead letters.
  package var letterSlots: [UInt32] = []
  /// How many letters a redrive has taken.
  package var redriven: UInt64 = 0
}

/// Why a group was not changed, and nothing was appended.
package enum GroupRefusal: Error, Equatable, Sendable {
  package enum Resource: String, Sendable {
    case groups, slots, members
    case startOffsets = "logs that groups start at a time: delete or reset other groups"
  }

  case notFound
  case exists
  /// A group of Kafka clients has this name.
  case kafkaGroup
  /// The group has another source, or other tags or slots.
  case mismatch(GroupOrigin)
  /// The slot has another owner, epoch or position. Nil: the caller is no member.
  case fenced(GroupSlotState?)
  case slotMoved(position: UInt64)
  case noSuchSlot(UInt32, count: Int)
  case beyondEnd(UInt64)
  case notALetter(offset: UInt64)
  /// The group has made dead letters that a reset has not examined.
  case newLetters
  case tooManyRuns(limit: Int)
  case entryTooLarge(bytes: Int)
  case tooMany(Resource, limit: Int)
  case subjectLimit(String, Resource, limit: Int)
  /// The source does not exist, or records cannot be appended.
  case log(LogFailure)
}

/// How many groups one subject may create, and how many members it may have in all groups; 0 = no limit.
package struct GroupLimits: Sendable {
  package var groupsPerSubject = 0
  package var membersPerSubject = 0
  /// How long a group of Kafka clients keeps its offsets without members and commits, in nanoseconds; 0 = while there is room.
  package var offsetRetention: UInt64 = 0

  package init() {}
}
