/// Chooses the server for each read: the healthy ones in turn. One that has failed is ejected for a while.
struct Picker {
  static let ejection = Duration.seconds(5)

  /// Servers that others cannot reach, according to the latest list of servers.
  var unreachable: Set<ServerAddress> = []
  private var ejectedUntil: [ServerAddress: ContinuousClock.Instant] = [:]
  /// Starts at random, so that the clients of a cluster do not all begin at the same server.
  private var turn = Int.random(in: 0..<1024)

  mutating func eject(_ server: ServerAddress, at now: ContinuousClock.Instant) {
    ejectedUntil = ejectedUntil.filter { $0.value > now }
    ejectedUntil[server] = now + Self.ejection
  }

  /// The order in which to try `servers` for the next read. Unhealthy ones come last, the latest failure at the end.
  mutating func next(
    of servers: [ServerAddress], at now: ContinuousClock.Instant
  ) -> [ServerAddress] {
    turn += 1
    let healthy = servers.filter { !unreachable.contains($0) && ejectedUntil[$0] ?? now <= now }
    let others = servers.filter { !healthy.contains($0) }
    return healthy.indices.map { healthy[(turn + $0) % healthy.count] }
      + others.sorted { ejectedUntil[$0] ?? now < ejectedUntil[$1] ?? now }
  }
}
