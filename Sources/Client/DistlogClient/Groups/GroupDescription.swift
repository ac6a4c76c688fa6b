internal import LogAPI

/// Settings and progress of a consumer group.
public struct GroupDescription: Sendable, Equatable {
  /// A worker that has a session.
  public struct Member: Sendable, Equatable {
    /// Differs for each session.
    public var id: UInt64
    /// The libraries make it of the worker's host, its process id and a random number.
    public var name: String
    /// The worker's name in the access rules.
    public var subject: String
    /// Number of slots that it owns.
    public var slotCount: Int
  }

  /// A share of the source's records, which one member at a time handles in order.
  public struct Slot: Sendable, Equatable {
    /// From 0.
    public var number: Int
    /// The `Member.id` of its owner; nil if it has none.
    public var owner: UInt64?
    /// See `GroupWork.epoch`.
    public var epoch: UInt64
    /// The slot has passed its records before this position, which is an offset if the source is one log.
    public var position: UInt64
    /// The slot's next record, if that has failed, was put off by its handler, or is the oldest suspect.
    public var blocker: Blocker?
    /// Whether its owners have died, so that its records are handled one at a time to find the cause.
    public var isIsolated: Bool
    var redrivePosition: UInt64
  }

  /// A record that holds up its slot.
  public struct Blocker: Sendable, Equatable {
    /// The record's log.
    public var log: String
    /// The record's offset.
    public var offset: UInt64
    /// Number of failed attempts.
    public var attempts: Int
    /// Why the last attempt failed; empty if this client may not consume the log.
    public var error: String
    /// The record, if it was asked for and this client may consume the log.
    public var record: Record?
    /// Whether it is the oldest record that may have killed the group's workers.
    public var isSuspect: Bool
    /// Whether its handler has rejected it. It is not retried until the group is resumed.
    public var isRejected: Bool
    /// Until when its handler has put it off, in nanoseconds since 1970.
    public var retryAt: UInt64?
  }

  /// The group's name.
  public var name: String
  /// The source: names of logs, and prefixes that end in a star.
  public var logs: [String]
  /// The settings in effect, apart from `start`.
  public var options = GroupOptions()
  /// Number of members.
  public var memberCount: Int
  /// Number of unhandled records. If the slots are far apart, it is an estimate above 0.
  public var lag: UInt64
  /// The timestamp of the first of these records, in nanoseconds since 1970; nil if there is none.
  public var oldestWaiting: UInt64?
  /// Number of slots whose next record has failed.
  public var blockedSlots: Int
  /// Number of dead letters since the group's creation.
  public var deadLetters: UInt64
  /// Number of dead letters that can be redriven.
  public var deadLettersWaiting: UInt64
  /// At most this many redriven letters are not handled yet.
  public var redriving: UInt64
  /// Number of slots with `Slot.isIsolated`.
  public var isolatedSlots: Int
  /// Whether `DistlogClient.pauseGroup` is in effect.
  public var isPaused: Bool
  /// Whether records keep failing and none succeeds, so that the group backs off.
  public var isFailing: Bool
  /// Sentences for operators on what holds the group up; empty in a list of groups.
  public var notes: [String]
  /// Number of records that `DistlogClient.skipRecord` has passed.
  public var skipped: UInt64
  /// If the source is one log: number of records that were deleted before the slowest slot passed them.
  public var lost: UInt64
  /// Whether an update has stated settings.
  package let wasSet: Bool
  /// When a position last changed, in nanoseconds since 1970; 0 if none has.
  public var updated: UInt64
  /// The members; empty in a list of groups.
  public var members: [Member]
  /// The slots; empty in a list of groups.
  public var slots: [Slot]
  /// Set for a group of Kafka clients, which has no slots and no options. `Member.slotCount` counts partitions.
  public var kafka: KafkaGroupDescription?

  init(_ info: GroupInfo) {
    let config = info.config ?? GroupConfig()
    name = info.name
    kafka = info.kafka.map(KafkaGroupDescription.init)
    logs = config.logs
    options.slots = Int(config.slots)
    (options.ordersByLog, options.tagFilter) = (config.byLog, config.tags)
    options.session = .milliseconds(config.sessionMs)
    options.processingLimit = .milliseconds(config.processingLimitMs)
    options.deadLetterLog = config.deadLetterLog.isEmpty ? nil : config.deadLetterLog
    options.maxAttempts = config.maxAttempts == 0 ? nil : Int(config.maxAttempts)
    options.retryDelay = .milliseconds(config.retryMs)
    memberCount = Int(info.memberCount)
    lag = info.lag
    oldestWaiting = info.oldestWaitingUnixNano == 0 ? nil : info.oldestWaitingUnixNano
    blockedSlots = Int(info.blockedSlots)
    deadLetters = info.deadLetters
    (deadLettersWaiting, redriving) = (info.deadLettersWaiting, info.redriving)
    (isolatedSlots, notes) = (Int(info.isolatedSlots), info.notes)
    (isPaused, isFailing) = (info.paused, info.failing)
    skipped = info.skipped
    lost = info.lost
    wasSet = info.wasSet
    updated = info.updatedUnixNano
    members = info.members.map {
      Member(id: $0.memberID, name: $0.name, subject: $0.subject, slotCount: Int($0.slots))
    }
    slots = info.slots.map { slot in
      let state = slot.state ?? GroupSlot()
      let blocker = Blocker(
        log: slot.log, offset: slot.offset, attempts: Int(state.attempts), error: slot.error,
        record: slot.record.map(Record.init(message:)), isSuspect: slot.suspect,
        isRejected: slot.rejected,
        retryAt: slot.retryAtUnixNano == 0 ? nil : slot.retryAtUnixNano)
      let isBlocked: Bool =
        state.attempts > 0 || slot.suspect || slot.rejected || blocker.retryAt != nil
      return Slot(
        number: Int(state.slot), owner: slot.memberID == 0 ? nil : slot.memberID,
        epoch: state.epoch,
        position: state.position, blocker: isBlocked ? blocker : nil, isIsolated: state.isolated,
        redrivePosition: slot.redrivePosition)
    }
  }
}

extension Record {
  fileprivate init(message: LogAPI.Record) {
    self.init(
      value: message.value, key: message.key,
      headers: message.headers.map { Header(name: $0.name, value: $0.value) },
      timestamp: message.timestampUnixNano)
    offset = message.offset
    term = message.term
    (hasEmptyKey, hasNullValue) = (message.hasEmptyKey, message.hasNullValue)
    for place in headers.indices {
      headers[place].hasNullValue = message.headers[place].hasNullValue
    }
  }
}
