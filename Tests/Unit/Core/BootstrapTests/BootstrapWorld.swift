import ClusterProtocol
import Raft

/// Simulates servers that form a cluster, in one thread, with lost messages and crashes between any
/// two steps.
struct BootstrapWorld {
  struct Server {
    let name: String
    let address: String
    /// Whether the server only joins a cluster, and never forms one. It then expects 0 members.
    var onlyJoins = false
    // Durable state.
    var storage: NodeID
    var accepted: InitialCluster?
    var former: [InitialCluster] = []
    var formed: InitialCluster?
    /// Whether the server was an initial member.
    var hasFounded = false
    // State of the running process; nil while the server is down.
    var core: ClusterBootstrap?
  }

  var servers: [Server]
  /// For each seed address, the position in `servers` of the server there.
  let seeds: [Int]
  let expected: Int
  var random: SeededRandom
  var now = Instant(nanoseconds: 1_000_000_000)
  private var lastID: UInt64 = 1000
  /// Ids of the clusters that at least one server has started.
  private(set) var clusters: Set<String> = []

  init(_ names: [String], seeds: [Int], expected: Int, seed: UInt64) {
    self.seeds = seeds
    self.expected = expected
    random = SeededRandom(seed: seed)
    servers = names.enumerated().map { place, name in
      Server(name: name, address: "host\(place):8400", storage: NodeID(low: 1 + UInt64(place)))
    }
  }

  private func own(_ place: Int) -> Member {
    let server = servers[place]
    return Member(
      server.storage, name: server.name, address: server.address, isLearner: false)
  }

  mutating func start(_ place: Int) {
    guard servers[place].core == nil, servers[place].formed == nil else { return }
    servers[place].core = ClusterBootstrap(
      own(place), expected: servers[place].onlyJoins ? 0 : expected, seeds: seeds.count,
      accepted: servers[place].accepted,
      former: servers[place].former)
  }

  mutating func crash(_ place: Int) { servers[place].core = nil }

  /// The introduction with which the server at `place` answers; nil while it is down.
  private mutating func answer(_ place: Int, to question: Introduction) -> Introduction? {
    if let formed = servers[place].formed {
      let initialCluster = InitialCluster(clusterID: formed.clusterID, logID: formed.logID)
      return Introduction(
        own(place), initialCluster: initialCluster, isFormed: true, former: servers[place].former)
    }
    servers[place].core?.heard(question, at: now)
    return servers[place].core?.introduction
  }

  /// Sends an introduction to a seed, or to a member of the accepted proposal.
  mutating func ask(_ place: Int, loss: Bool) {
    guard let question = servers[place].core?.introduction else { return }
    var targets = seeds.enumerated().map { (seed: Int?.some($0.offset), place: $0.element) }
    for member in question.initialCluster?.members ?? [] {
      if let at = servers.firstIndex(where: { $0.address == member.address }) {
        targets.append((nil, at))
      }
    }
    let target = targets[random.below(targets.count)]
    if loss, random.oneIn(4) { return }
    guard let answer = answer(target.place, to: question) else { return }
    if loss, random.oneIn(4) { return }
    servers[place].core?.heard(answer, atSeed: target.seed, at: now)
  }

  /// Performs the next step. With `crashes`, the server may crash before and after each write.
  mutating func step(_ place: Int, crashes: Bool) {
    guard let core = servers[place].core else { return }
    var ids = lastID
    let step = core.next(at: now) {
      ids += 1
      return ("cluster\(ids)", "log\(ids)", 7)
    }
    lastID = ids
    guard let step else { return }
    if crashes, random.oneIn(5) { return crash(place) }
    switch step {
    case .accept(let initialCluster): servers[place].accepted = initialCluster
    case .found(let initialCluster):
      servers[place].formed = initialCluster
      servers[place].hasFounded = true
      clusters.insert(initialCluster.clusterID)
    case .join(let initialCluster): servers[place].formed = initialCluster
    case .restartWithNewID:
      lastID += 1
      var old = servers[place].accepted ?? InitialCluster(clusterID: "none\(lastID)", logID: "none")
      old.members = [own(place)]
      servers[place].former.append(old)
      servers[place].storage = NodeID(low: lastID)
      servers[place].accepted = nil
    }
    if servers[place].formed != nil { return crash(place) }
    if crashes, random.oneIn(5) { return crash(place) }
    if case .accept(let initialCluster) = step {
      servers[place].core?.accepted(initialCluster)
    } else {
      crash(place)
      start(place)
    }
  }

  /// Lets servers act in random order. With `faults`, they crash and restart, and messages are
  /// lost.
  ///
  /// - Parameter undecided: a server that is sometimes configured only to join, and sometimes not.
  mutating func run(turns: Int, faults: Bool, undecided: Int? = nil) {
    for _ in 0..<turns {
      now = now + 10_000_000
      let place = random.below(servers.count)
      if faults, random.oneIn(15) { crash(place) }
      if faults, place == undecided, servers[place].core == nil {
        servers[place].onlyJoins = random.oneIn(2)
      }
      if !faults || random.oneIn(3) { start(place) }
      ask(place, loss: faults)
      step(place, crashes: faults)
    }
  }
}
