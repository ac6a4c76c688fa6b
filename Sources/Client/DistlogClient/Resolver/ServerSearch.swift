internal import RPC

/// Asks several servers until one can be used, and collects the errors of the others.
struct ServerSearch: Sendable {
  /// A server that answered.
  enum Match: Sendable {
    /// The search succeeded. The address is nil if it must not be remembered, so that the next search starts anew.
    case found(ServerAddress?, RPCChannel)
    /// The server answers, but knows no leader or is not a member.
    case knowsNone(RPCChannel)
  }

  private enum Event: Sendable {
    case answer(Result<Match, DistlogError>)
    /// The hedge delay has passed: ask the next server, too.
    case silence
    case timeUp
    /// A timer was cancelled.
    case cancelled
  }

  /// How long to wait for a server before the next one is asked in parallel.
  private static let hedgeDelay = Duration.milliseconds(200)

  /// The best answer; nil if no server can be used.
  private(set) var match: Match?
  /// The errors of the servers that failed.
  private(set) var failures: [DistlogError] = []
  /// Whether the search ended before all servers had answered.
  private(set) var isTimeUp = false

  private init() {}

  /// Asks the servers in turn. Goes on to the next one if a server fails, knows no leader, or is silent for
  /// `hedgeDelay` (as in RFC 8305), but still accepts a late answer.
  static func run(
    _ servers: [ServerAddress], before limit: ContinuousClock.Instant,
    _ ask: @escaping @Sendable (ServerAddress) async -> Result<Match, DistlogError>
  ) async -> ServerSearch {
    await withTaskGroup(of: Event.self) { group in
      var search = ServerSearch()
      var (next, asked) = (0, 0)
      func askNext() {
        guard next < servers.count else { return }
        let server = servers[next]
        next += 1
        asked += 1
        group.addTask { .answer(await ask(server)) }
        group.addTask {
          (try? await Task.sleep(for: hedgeDelay)).map { .silence } ?? .cancelled
        }
      }
      group.addTask { (try? await Task.sleep(until: limit)).map { .timeUp } ?? .cancelled }
      askNext()
      for await event in group {
        switch event {
        case .answer(.success(.found(let address, let channel))):
          search.match = .found(address, channel)
          group.cancelAll()
          return search
        case .answer(let answer):
          switch answer {
          case .success(let match): search.match = search.match ?? match
          case .failure(let error): search.failures.append(error)
          }
          asked -= 1
          askNext()
          if asked == 0 { group.cancelAll() }
        case .silence: askNext()
        case .timeUp:
          search.isTimeUp = true
          group.cancelAll()
          return search
        case .cancelled: continue
        }
      }
      return search
    }
  }
}
