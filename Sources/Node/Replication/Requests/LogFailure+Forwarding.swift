import ClusterProtocol
import LogState

/// Failures in the leader's answer to another server. The numbers of the kinds must not change.
extension LogFailure {
  fileprivate static let fromNonLeader: UInt32 = 1

  var forwarded: ForwardedFailure {
    switch self {
    case .draining, .notLeader, .noLeader, .unsearched: .init(Self.fromNonLeader)
    case .diskFull(let file): .init(2, [], [file])
    case .majorityLacksSpace(let text): .init(2, [1], [text])
    case .outOfFiles(let file): .init(3, [], [file])
    case .outcomeUnknown(let reason): .init(4, [], [reason])
    case .fenced(let reason): .init(5, [], [reason])
    case .overloaded(let limit): .init(6, [UInt64(limit)])
    case .producerTooFast: .init(7)
    case .guarded(let why): .init(50, [why.kind.rawValue] + why.numbers, [why.log])
    case .offsetMismatch(let next, let log): .init(8, [next], [log])
    case .leadershipLost(let term, let index): .init(9, [term, index])
    case .producer(.unknown): .init(10)
    case .producer(.notYours): .init(11)
    case .producer(.fenced(let epoch)): .init(12, [UInt64(epoch)])
    case .producer(.gap(let expected)): .init(13, [expected])
    case .producer(.tooOld): .init(14)
    case .producer(.transaction(let why)): .init(31, [why.rawValue])
    case .caller(.denied(let subject, let action, let object)):
      .init(15, [], [subject, action, object])
    case .caller(.tooMany(let limit)): .init(16, [UInt64(limit)])
    case .caller(.cancelled): .init(17)
    case .log(.notFound(let name)): .init(18, [], [name])
    case .log(.tooMany): .init(19)
    case .log(.readOnly(let name)): .init(20, [], [name])
    case .log(.closed(let name)): .init(21, [], [name])
    case .log(.stream(let why)):
      .init(22, [why.kind.rawValue, why.number, why.end, why.isClosed ? 1 : 0], [why.contentType])
    case .log(.subjectLimit(let subject, let limit)): .init(23, [UInt64(limit)], [subject])
    case .log(.partitions(let name, let why)): .init(30, [why.rawValue], [name])
    case .log(.queue(let name, .notAQueue)): .init(32, [], [name])
    case .log(.queue(let name, .lacks(let feature))): .init(33, [], [name, feature])
    case .log(.queue(let name, .full(let limit))): .init(34, [limit], [name])
    case .log(.queue(let name, .clusterFull)): .init(35, [], [name])
    case .log(.queue(let name, .badJob(let place, let flaw))):
      .init(36, [UInt64(place)], [name, flaw])
    // A server that does not know the second number still refuses that record.
    case .log(.notJSON(let name, let place)):
      .init(36, [UInt64(place), 1], [name, "its value is no JSON"])
    case .log(.queue(let name, .unconverted)): .init(37, [], [name])
    case .log(.queue(let name, .missing)): .init(38, [], [name])
    case .log(.partitionNeeded(let name, let count)): .init(24, [UInt64(count)], [name])
    case .log(.exists), .log(.beyondEnd), .log(.tooManyLabels), .log(.defaultNotCompacted),
      .log(.queue(_, .tooManyQueues)):
      preconditionFailure("an append cannot fail with \(self)")
    }
  }

  init(_ failure: ForwardedFailure) {
    func number(_ place: Int) -> UInt64 {
      place < failure.numbers.count ? failure.numbers[place] : 0
    }
    func text(_ place: Int) -> String { place < failure.texts.count ? failure.texts[place] : "" }
    switch failure.kind {
    case Self.fromNonLeader: self = .noLeader
    case 2: self = number(0) == 1 ? .majorityLacksSpace(text(0)) : .diskFull(file: text(0))
    case 3: self = .outOfFiles(file: text(0))
    case 4: self = .outcomeUnknown(reason: text(0))
    case 5: self = .fenced(reason: text(0))
    case 6: self = .overloaded(limit: Int(clamping: number(0)))
    case 7: self = .producerTooFast
    case 8: self = .offsetMismatch(next: number(0), log: text(0))
    case 9: self = .leadershipLost(term: number(0), index: number(1))
    case 10: self = .producer(.unknown)
    case 11: self = .producer(.notYours)
    case 12: self = .producer(.fenced(epoch: UInt32(clamping: number(0))))
    case 13: self = .producer(.gap(expected: number(0)))
    case 14: self = .producer(.tooOld)
    case 15: self = .caller(.denied(subject: text(0), action: text(1), object: text(2)))
    case 16: self = .caller(.tooMany(limit: Int(clamping: number(0))))
    case 17: self = .caller(.cancelled)
    case 18: self = .log(.notFound(text(0)))
    case 19: self = .log(.tooMany)
    case 20: self = .log(.readOnly(text(0)))
    case 21: self = .log(.closed(text(0)))
    case 23: self = .log(.subjectLimit(text(0), limit: Int(clamping: number(0))))
    case 24: self = .log(.partitionNeeded(text(0), among: UInt32(clamping: number(0))))
    case 30: self = .log(.partitions(text(0), PartitionRefusal(rawValue: number(0)) ?? .alone))
    case 31:
      self = .producer(.transaction(TransactionalBatchRefusal(rawValue: number(0)) ?? .unknownID))
    case 32: self = .log(.queue(text(0), .notAQueue))
    case 33: self = .log(.queue(text(0), .lacks(text(1))))
    case 34: self = .log(.queue(text(0), .full(limit: number(0))))
    case 35: self = .log(.queue(text(0), .clusterFull))
    case 36 where number(1) == 1: self = .log(.notJSON(text(0), place: Int(clamping: number(0))))
    case 36: self = .log(.queue(text(0), .badJob(Int(clamping: number(0)), flaw: text(1))))
    case 37: self = .log(.queue(text(0), .unconverted))
    case 38: self = .log(.queue(text(0), .missing))
    default:
      if failure.kind == 50, let kind = GuardRefusal.Kind(rawValue: number(0)) {
        self = .guarded(GuardRefusal(kind, of: text(0), Array(failure.numbers.dropFirst())))
        return
      }
      if failure.kind == 22, let kind = StreamRefusal.Kind(rawValue: number(0)) {
        let why = StreamRefusal(
          kind: kind, number: number(1), end: number(2), isClosed: number(3) != 0,
          contentType: text(0))
        self = .log(.stream(why))
        return
      }
      self = .outcomeUnknown(
        reason: "the leader has a later version, and its answer is unknown here")
    }
  }
}

extension ForwardedFailure {
  /// Whether the request was not written because the server that got it does not lead, or is stopping.
  var isFromNonLeader: Bool { kind == LogFailure.fromNonLeader }
}
