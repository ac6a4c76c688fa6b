import Raft
import Replication

/// A message in flight.
struct Parcel {
  var from: Int
  var to: Int
  /// Ids of sender and receiver when the message was sent. A node that gets a new disk also gets a new id.
  var sender: NodeID
  var receiver: NodeID
  var packet: Packet
  var isFromOldVersion: Bool
}

/// The kind of a response. RequestVote responses can be delayed separately.
enum Response { case vote, other }

/// The simulated network. Each direction of a link fails on its own.
///
/// Messages can be delayed, lost, duplicated and reordered. The real transport keeps the order within a stream, but the
/// Raft core must not depend on it.
struct Network {
  /// One in `lossOneIn` messages is lost, one in `doubleOneIn` duplicated, one in `lateOneIn` up to 3 s late; 0 = none.
  var lossOneIn = 0
  var doubleOneIn = 0
  var lateOneIn = 0
  /// One in `lateAnswerOneIn` responses and one in `lateVoteOneIn` RequestVote responses are up to 3 s late; 0 = none.
  var lateAnswerOneIn = 0
  var lateVoteOneIn = 0
  /// What the links of a node add to each message, in nanoseconds.
  var distances: [Int: UInt64] = [:]
  /// Whether all messages on a link take the same time.
  var keepsOrder: Bool = false
  private var cut: [Bool]
  private let nodes: Int
  private var random: SeededRandom

  init(nodes: Int, random: SeededRandom) {
    self.nodes = nodes
    self.random = random
    cut = Array(repeating: false, count: nodes * nodes)
  }

  mutating func setCut(_ isCut: Bool, from: Int, to: Int) { cut[from * nodes + to] = isCut }

  /// Restores all links, ends all faults of messages, and returns the pairs of nodes between which a link was cut.
  mutating func heal() -> [(Int, Int)] {
    lossOneIn = 0
    doubleOneIn = 0
    lateOneIn = 0
    lateAnswerOneIn = 0
    lateVoteOneIn = 0
    distances = [:]
    var pairs: [(Int, Int)] = []
    for from in 0..<nodes {
      for to in 0..<from where isCut(from: from, to: to) || isCut(from: to, to: from) {
        pairs.append((from, to))
      }
    }
    for place in cut.indices { cut[place] = false }
    return pairs
  }

  /// Whether every message on a working link arrives once and without an injected delay.
  var isSound: Bool {
    lossOneIn == 0 && doubleOneIn == 0 && lateOneIn == 0 && lateAnswerOneIn == 0
      && lateVoteOneIn == 0
  }

  func isCut(from: Int, to: Int) -> Bool { cut[from * nodes + to] }

  /// Delays in nanoseconds after which a message (`first`) and its duplicate (`second`) arrive; nil: does not arrive.
  mutating func delays(from: Int, to: Int, answer: Response?) -> (first: UInt64?, second: UInt64?) {
    if isCut(from: from, to: to) { return (nil, nil) }
    if lossOneIn > 0, random.oneIn(lossOneIn) { return (nil, nil) }
    var first = keepsOrder ? 200_000 : delay()
    if !distances.isEmpty { first += max(distances[from] ?? 0, distances[to] ?? 0) }
    if let answer, isLate(answer) {
      first += random.below(random.oneIn(3) ? 3_000_000_000 : 600_000_000 as UInt64)
    }
    guard doubleOneIn > 0, random.oneIn(doubleOneIn) else { return (first, nil) }
    return (first, delay() * 20)
  }

  private mutating func isLate(_ answer: Response) -> Bool {
    if answer == .vote, lateVoteOneIn > 0, random.oneIn(lateVoteOneIn) { return true }
    return lateAnswerOneIn > 0 && random.oneIn(lateAnswerOneIn)
  }

  private mutating func delay() -> UInt64 {
    // Most delays are below 1 ms, 2 % are up to 8 ms, and injected ones up to 3 s.
    let base = 50_000 + random.below(300_000 as UInt64)
    if lateOneIn > 0, random.oneIn(lateOneIn) {
      return base + random.below(3_000_000_000 as UInt64)
    }
    return random.oneIn(50) ? base + random.below(8_000_000 as UInt64) : base
  }
}
