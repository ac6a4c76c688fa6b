internal import GRPCWire
internal import LogAPI
internal import NIOCore
internal import Protobuf
internal import RPC
internal import TLS

/// Finds a server for a request: the leader, or any that answers.
extension Resolver {
  /// Returns a connected channel, preferably to the server that answered last.
  ///
  /// - Parameters:
  ///   - retries: whether to retry until `limit` while no server answers.
  ///   - endsAtOtherCluster: whether not to retry if only servers of another cluster answer.
  func any(
    before limit: ContinuousClock.Instant, retries: Bool = false, endsAtOtherCluster: Bool = false
  ) async throws(DistlogError) -> RPCChannel {
    try await retrying(before: limit, retries: retries, endsAtOtherCluster: endsAtOtherCluster) {
      resolver throws(DistlogError) in
      try await resolver.firstConnected(before: limit)
    }
  }

  /// Returns a connected channel for a long read. Takes the servers in turn, so that reads are spread over the cluster.
  /// A single configured server is preferred, because the user has chosen it.
  func reader(before limit: ContinuousClock.Instant) async throws(DistlogError) -> RPCChannel {
    let channel: RPCChannel
    if configuration.servers.count > 1 {
      // The first server in the list decides which cluster is meant.
      if cluster.isEmpty { _ = try await any(before: limit) }
      channel = try await retrying(before: limit) { resolver throws(DistlogError) in
        try await resolver.firstConnected(
          of: resolver.picker.next(of: resolver.addresses, at: .now), before: limit)
      }
    } else {
      channel = try await any(before: limit)
    }
    reads[Self.address(of: channel), default: 0] += 1
    return channel
  }

  /// Returns a channel to the leader, or to any server that answers if no leader is known.
  ///
  /// - Parameter retries: whether to retry until `limit` while no server answers.
  func leader(
    before limit: ContinuousClock.Instant, retries: Bool
  ) async throws(DistlogError) -> RPCChannel {
    try await retrying(before: limit, retries: retries) { resolver throws(DistlogError) in
      try await resolver.findLeader(before: limit)
    }
  }

  /// Like `leader`, but also asks the members that this search has learned: a server that is cut off names no leader.
  func leaderAmongMembers(
    before limit: ContinuousClock.Instant
  ) async throws(DistlogError) -> RPCChannel {
    let known = addresses.count
    let first = try await leader(before: limit, retries: false)
    guard leader == nil, addresses.count > known else { return first }
    let second = try? await leader(before: limit - (limit - .now) / 2, retries: false)
    return leader == nil ? first : second ?? first
  }

  func awaitLeader(before limit: ContinuousClock.Instant) async throws(DistlogError) {
    _ = try await retrying(before: limit, retries: true) { resolver throws(DistlogError) in
      try await resolver.findLeader(before: limit, isRequired: true)
    }
  }

  static let firstPause = Duration.milliseconds(25)
  private static let longestPause = Duration.milliseconds(400)

  /// Repeats the search `find` until it returns a server that has not just failed, or until `limit`. An error of
  /// `find` ends the search, unless `retries` is true and a server may answer later.
  private func retrying(
    before limit: ContinuousClock.Instant, retries: Bool = false, endsAtOtherCluster: Bool = false,
    _ find: (isolated Resolver) async throws(DistlogError) -> RPCChannel
  ) async throws(DistlogError) -> RPCChannel {
    var pause = Self.firstPause
    while true {
      guard !isClosed else { throw .closed }
      // Renew the token here and not on the event loop, because this may read a file.
      credentials.token?.renew()
      let failure: DistlogError
      var wait = pause
      do throws(DistlogError) {
        let channel = try await find(self)
        let address = Self.address(of: channel)
        try await survey(beforeUsing: address)
        guard let backoff = backoffs[address], backoff.until > .now else {
          backoffs[address] = nil
          hasAnswered = true
          if refusal?.failure.delaysLogin == true { refusal = nil }
          return channel
        }
        leader = nil
        failure = backoff.failure
        wait = min(pause, backoff.until - .now)
      } catch {
        guard !isClosed else { throw .closed }
        if error.reason == .clusterMismatch, endsAtOtherCluster || error.origin == .configuration {
          throw error
        }
        let isRetryable = error.isTransient && error.reason != .unknownHost
        let mayRecover: Bool = try credentials.mayRecover(from: error)
        guard mayRecover || retries && (hasAnswered || isRetryable) else { throw error }
        failure = error
        // The time may end while the server holds the next login.
        if mayRecover, error.reason == .notReady { refusal = (error.notWritten, .now) }
        // There can be no new token before its source is read again.
        if error.isTokenExpired { wait = CurrentToken.maxAge }
      }
      guard .now + wait < limit else { throw failure }
      guard (try? await Task.sleep(for: wait)) != nil else { throw .cancelled }
      pause = min(pause * 2, Self.longestPause)
    }
  }

  /// Throws if the configured addresses lead to several clusters. Asks them before the first request, and again when a
  /// server has a restored copy of the cluster: the client may follow it there only if no other copy is in use.
  private func survey(beforeUsing address: ServerAddress) async throws(DistlogError) {
    guard let list = lists[address], !list.clusterId.isEmpty,
      case let identity = ClusterSurvey.Identity(list), identity != surveyed
    else { return }
    // Usually all addresses are those of members, and nobody is asked.
    let isCopy = surveyed?.differs(from: identity) == true
    let members = isCopy ? [] : list.servers.compactMap { try? ServerAddress($0.rpcAddr) }
    let others = configuration.servers.filter { $0 != address && !members.contains($0) }
    if !others.isEmpty {
      let answers = await ClusterSurvey.ask(
        others.map { ($0, channel(to: $0)) }, timeout: min(configuration.timeout / 10, .seconds(2)))
      guard !Task.isCancelled else { throw .cancelled }
      try ClusterSurvey.check(answers + [(address, list)])
    }
    if isCopy { leaderTerm = 0 }
    surveyed = identity
  }

  /// Connects to the first server that answers. If all fail, throws the most specific error, with the messages of all.
  private func firstConnected(
    of servers: [ServerAddress]? = nil, before limit: ContinuousClock.Instant
  ) async throws(DistlogError) -> RPCChannel {
    let search = await ServerSearch.run(servers ?? inOrder, before: limit) { await self.verify($0) }
    switch search.match {
    case .found(let address, let channel):
      if servers == nil { current = address.flatMap { addresses.firstIndex(of: $0) } ?? current }
      return channel
    case .knowsNone(let channel): return channel
    case nil: throw failure(of: search)
    }
  }

  /// Connects to a server and verifies its cluster id once per connection: a server of another cluster may now have
  /// this address, and there the offsets and producer ids mean something else.
  private func verify(_ address: ServerAddress) async -> Result<ServerSearch.Match, DistlogError> {
    let channel = channel(to: address)
    if isVerified(address) { return .success(.found(address, channel)) }
    do {
      let list = try await list(of: channel)
      // A server that is not a member of any cluster is used only if there is no other.
      return .success(list.servers.isEmpty ? .knowsNone(channel) : .found(address, channel))
    } catch {
      return .failure(error)
    }
  }

  func isVerified(_ address: ServerAddress) -> Bool {
    guard let connection = channels[address]?.connection, connection != 0 else { return false }
    return verified[address] == connection
  }

  /// The known servers, in the order in which to ask them.
  private var inOrder: [ServerAddress] {
    addresses.indices.map { addresses[(current + $0) % addresses.count] }
  }

  /// The error of a search that found no server. If the time was up before a server had answered, the reason for which
  /// an earlier attempt failed says more.
  func failure(of search: ServerSearch) -> DistlogError {
    if search.isTimeUp, search.failures.allSatisfy(\.meansSilence), let recentRefusal {
      return recentRefusal
    }
    return noting(.combining(search.failures) ?? .silent(addresses, for: configuration.timeout))
  }

  /// The error in `refusal`; nil if it is too old to explain why a request still waits.
  private var recentRefusal: DistlogError? {
    guard let refusal, .now - refusal.at < configuration.timeout * 2 else { return nil }
    return refusal.failure
  }

  /// Returns the error, and remembers it if it says why servers cannot be used.
  @discardableResult
  func noting(_ failure: DistlogError) -> DistlogError {
    if failure.isRefusal { refusal = (failure.notWritten, .now) }
    return failure
  }

  /// Returns a channel to the leader. If no server knows one, throws if `isRequired`, else returns any server.
  private func findLeader(
    before limit: ContinuousClock.Instant, isRequired: Bool = false
  ) async throws(DistlogError) -> RPCChannel {
    // No search is needed: if a request to this leader had failed, `leader` would be nil.
    if let leader {
      if isVerified(leader) { return channel(to: leader) }
      current = addresses.firstIndex(of: leader) ?? current
    }
    let search = await ServerSearch.run(inOrder, before: limit) { await self.ask($0) }
    switch search.match {
    case .found(let address, let channel):
      leader = address ?? leader
      return channel
    case .knowsNone(let channel):
      guard !isRequired else { throw noting(.noLeader) }
      return channel
    case nil: throw failure(of: search)
    }
  }

  /// Number of known servers besides the one that `any` prefers.
  var others: Int { addresses.count - 1 }

  /// Reports that a request waits for the leader, or for a new access token if the servers refuse the present one.
  func reportWait(upTo longest: Duration) {
    guard recentRefusal?.awaitsPassword != true else { return }  // `credentials` reports that
    let isTokenExpired = recentRefusal?.isTokenExpired == true
    configuration.onWaiting?(
      isTokenExpired ? .accessToken(file: configuration.accessToken?.file) : .leader, longest)
  }
}
