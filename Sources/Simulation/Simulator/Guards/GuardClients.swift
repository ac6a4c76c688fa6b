import ClusterProtocol
import CommitLog
import LogState
import Raft
import Replication
import Terms

/// Writers with guards and ids, who race for a few keys and tags of one indexed log, and its operator.
struct GuardClients {
  static let log: String = "guarded"
  /// Time between two steps, in nanoseconds.
  static let interval: UInt64 = 15_000_000

  var random: SeededRandom
  var model: GuardModel = GuardModel()
  /// Those whose answer is not checked yet.
  var attempts: [GuardedWrite.Attempt] = []
  /// Each batch of a Kafka producer has an epoch of its own.
  private var epoch: UInt32 = 0

  init(seed: UInt64) { random = SeededRandom(seed: seed ^ 0x67_7561_7264) }

  /// A write by a client that has read `log` a moment ago. Some repeat an earlier one, or reuse its id or its guard.
  mutating func nextWrite(to log: NamedLog, history: UInt64) -> GuardedWrite {
    let earlier: GuardedWrite? = model.writes.suffix(random.oneIn(2) ? 4 : 200)
      .randomElement(using: &random)
    if let earlier, earlier.id != nil, random.oneIn(5) { return earlier }
    var write: GuardedWrite = plainWrite()
    if random.oneIn(3) { write.tag = term(.tag) }
    if random.oneIn(2) {
      write.id = random.oneIn(8) ? earlier?.id : RecordTerm(.id, Array("\(write.number)".utf8))
    }
    let end: UInt64 = log.offsets.upperBound
    var origin: GuardOrigin = GuardOrigin(
      offset: random.oneIn(8) ? 0 : end - min(end, random.below(4)))
    if random.oneIn(2) { (origin.log, origin.history) = (log.id, history) }
    if !random.oneIn(4) { write.guarded = (random.oneIn(4) ? term(.tag) : write.key, origin) }
    if random.oneIn(8) { write.guarded = earlier?.guarded }
    model.writes.append(write)
    return write
  }

  /// The requests of the operator and of a Kafka producer, for a leader whose log ends with `state`.
  mutating func step(_ state: ReplicatedState) -> [TopicClients.Request] {
    var settings: LogSettings = LogSettings(retentionBytes: -1, retentionMs: -1)
    settings.index = 1
    func request(_ action: LogRequest.Action) -> [TopicClients.Request] {
      [.command(.changeLog(LogRequest(Self.log, action)))]
    }
    guard let log = state.logs[Self.log] else {
      return random.oneIn(4) ? request(.create(settings, ifNotExists: true)) : []
    }
    switch random.below(400) {
    case 0: return request(.delete)
    case 1..<16:
      let end: UInt64 = model.end(of: log.id)
      let start: UInt64 = end - min(end, random.below(3))
      model.mayLose(before: start, of: log.id)
      return request(.truncate(before: start))
    case 16..<40: return [.append(kafkaBatch())]
    default: return []
    }
  }

  /// The leader does not see the terms of its records.
  private mutating func kafkaBatch() -> AppendBatch {
    let (batch, write): (AppendBatch, GuardedWrite) = (AppendBatch(), plainWrite())
    model.writes.append(write)
    (batch.isSequenced, epoch) = (true, epoch + 1)
    batch.begin()
    batch.keep(
      bytes: LineBatch.add([write.record], to: batch), log: Self.log, wantsInlineFailure: true,
      condition: .init(producer: ProducerStamp(id: 1 << 62, epoch: epoch, sequence: 0)),
      for: GuardedWrite.Attempt(write, on: 0))
    return batch
  }

  private mutating func plainWrite() -> GuardedWrite {
    GuardedWrite(number: model.writes.count, key: term(.key))
  }

  /// Keys and tags have the same bytes, and must not be confused.
  private mutating func term(_ kind: RecordTerm.Kind) -> RecordTerm {
    RecordTerm(kind, Array("t\(random.below(5))".utf8))
  }
}
