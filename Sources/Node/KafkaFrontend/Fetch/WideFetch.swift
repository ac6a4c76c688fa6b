import GroupAccess
import KafkaWire
import LogAPI
import LogGroup
import LogOperations
import LogState
import NIOCore

/// A Fetch for more partitions than a `FetchCall` can watch without delaying the event loop. It looks at them in turns, and
/// has a `FetchCall` read some of those that have news. The client asks again for the others.
final class WideFetch {
  private struct Look {
    var answer: KafkaFetchResponse.Topic
    /// The places of the partitions that a `FetchCall` has to read.
    var news: [Int] = []
  }

  private typealias Place = (topic: Int, partition: Int)

  private static let maxWatched: Int = 10_000
  private static let maxRead: Int = 2_000
  /// Between two looks at all partitions.
  private static let pause: TimeAmount = .milliseconds(100)

  private let request: KafkaFetchRequest
  private let call: KafkaCall<KafkaFetchResponse>
  private let deadline: NIODeadline

  init(_ request: KafkaFetchRequest, _ call: KafkaCall<KafkaFetchResponse>) {
    (self.request, self.call) = (request, call)
    let waitMs: Int64 = request.minBytes > 0 ? Int64(request.maxWaitMs) : 0
    deadline = .now() + .milliseconds(max(0, min(waitMs, FetchCall.limit.waitMs)))
  }

  static func isNeeded(for request: KafkaFetchRequest) -> Bool {
    request.topics.reduce(0) { $0 + max(1, $1.partitions.count) } > maxWatched
  }

  func begin() {
    let version: Int = call.loop.core.runner.logsVersion
    call.map(request.topics, look) { [self] looks in
      let isQuiet: Bool = looks.allSatisfy {
        $0.news.isEmpty && $0.answer.partitions.allSatisfy { $0.errorCode == .none }
      }
      if isQuiet { wait(with: looks, asOf: version) } else { read(looks) }
    }
  }

  private func look(at topic: KafkaFetchRequest.Topic) -> Look {
    let core: LogServiceCore = call.loop.core
    let refusal: KafkaErrorCode? = FetchCall.refusal(of: topic.topic, call)
    var found: Look = Look(answer: .init(topic: topic.topic))
    for (place, asked) in topic.partitions.enumerated() {
      var answer: KafkaFetchResponse.Partition = .init(partitionIndex: asked.partition)
      defer { found.answer.partitions.append(answer) }
      guard refusal == nil, let log = core.log(topic: topic.topic, partition: asked.partition)
      else {
        // Only a `FetchCall` makes sure that a partition does not exist.
        answer.errorCode = refusal ?? .notLeaderOrFollower
        if refusal == nil { found.news.append(place) }
        continue
      }
      if let stale = KafkaErrorCode(
        leaderEpoch: asked.currentLeaderEpoch, current: log.leaderEpochs.current)
      {
        answer.errorCode = stale
        continue
      }
      answer.logStartOffset = Int64(log.offsets.lowerBound)
      answer.highWatermark = Int64(log.offsets.upperBound)
      answer.lastStableOffset = answer.highWatermark
      let mayExpire: Bool =
        log.expiry.idleMs > 0
        && core.runner.log(id: log.id)?.needsReport(ofReadAt: core.clock()) == true
      if asked.fetchOffset != answer.highWatermark || mayExpire { found.news.append(place) }
    }
    return found
  }

  private func wait(with looks: [Look], asOf version: Int) {
    guard .now() < deadline, call.loop.isLeading else { return respond(looks.map(\.answer)) }
    let next: NIODeadline = min(deadline, .now() + Self.pause)
    call.loop.eventLoop.assumeIsolated().scheduleTask(deadline: next) { [self] in
      guard !call.isOver else { return }
      let hasChanged: Bool = call.loop.core.runner.logsVersion != version
      if hasChanged { call.runFairly(begin) } else { wait(with: looks, asOf: version) }
    }
  }

  private func read(_ looks: [Look]) {
    let places: [Place] = choose(from: looks)
    var narrow: KafkaFetchRequest = request
    narrow.minBytes = 0
    narrow.topics = places.map { place in
      var topic: KafkaFetchRequest.Topic = request.topics[place.topic]
      topic.partitions = [topic.partitions[place.partition]]
      return topic
    }
    FetchCall(narrow, call) { [self] response in
      var answers: [KafkaFetchResponse.Topic] = looks.map(\.answer)
      for (place, topic) in zip(places, response.responses) {
        // A partition that the request repeats is read once.
        guard let answer = topic.partitions.first else { continue }
        answers[place.topic].partitions[place.partition] = answer
      }
      respond(answers)
    }.begin()
  }

  /// Any partition may come first, so that none starves.
  private func choose(from looks: [Look]) -> [Place] {
    var all: [Place] = []
    for (topic, look) in looks.enumerated() {
      for partition in look.news { all.append((topic, partition)) }
    }
    guard all.count > Self.maxRead else { return all }
    let first: Int = Int.random(in: all.indices)
    return (first..<first + Self.maxRead).map { all[$0 % all.count] }
  }

  private func respond(_ answers: [KafkaFetchResponse.Topic]) {
    call.respond(inBackground: { KafkaFetchResponse(responses: answers) })
  }
}
