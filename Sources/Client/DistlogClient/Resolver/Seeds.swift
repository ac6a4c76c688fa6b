internal import GRPCWire
internal import LogAPI
internal import NIOCore
internal import Protobuf
internal import RPC
internal import TLS

/// The servers that a client knows, with a channel to each: the configured ones and those learned from server lists.
/// Tracks the leader, the server that answered last, and the servers to avoid for a while after a failure.
actor Seeds {
  /// The error of a server that failed, and the time before which no request is sent to it.
  private struct Backoff {
    let until: ContinuousClock.Instant
    let failure: DistlogError
  }

  private let configuration: ClientConfiguration
  private let tls: CurrentTLS
  nonisolated let warnings: Warnings
  /// The cluster's feature level, according to the server that was asked last.
  nonisolated let featureLevel: Monitor<UInt32> = Monitor(0)
  nonisolated let newFields: Monitor<[NewField]> = Monitor(NewField.all)
  private var credentials: ClientCredentials
  nonisolated let eventLoop: any EventLoop
  private var addresses: [ServerAddress]
  private var channels: [ServerAddress: RPCChannel] = [:]
  private var current = 0
  private var leader: ServerAddress?
  /// The highest term for which a server has named the leader.
  private var leaderTerm: UInt64 = 0
  private var backoffs: [ServerAddress: Backoff] = [:]
  /// For each server whose cluster id was verified, the id of the connection on which that happened.
  private var verified: [ServerAddress: Int] = [:]
  /// The id of the cluster that this client uses: that of the first server that answered.
  private var cluster = ""
  /// The last answer of each server to GetServers.
  private var lists: [ServerAddress: GetServersResponse] = [:]
  /// The cluster for which `survey` has found no rival.
  private var surveyed: ClusterSurvey.Identity?
  /// Whether any server has answered. The configuration is then right, and later failures count as temporary.
  private var hasAnswered = false
  private var isClosed = false
  /// Number of reads begun at each server.
  private(set) var reads: [ServerAddress: Int] = [:]
  private var picker = Picker()
  /// Follows changes of the servers.
  private var watch: Task<Void, Never>?
  /// Of the lists that `watch` gets.
  private var order: ServerListOrder = .init()
  /// The latest error that says why servers that answer cannot be used. It is thrown instead of a mere timeout.
  private var refusal: (failure: DistlogError, at: ContinuousClock.Instant)?

  init(_ configuration: ClientConfiguration, on eventLoop: any EventLoop) throws(DistlogError) {
    guard !configuration.servers.isEmpty else {
      throw DistlogError(
        .configuration, reason: .noServers, "no server is given",
        hint: "give at least one address as host:port")
    }
    warnings = Warnings(configuration)
    do {
      tls = try CurrentTLS(configuration.tls, warnings: warnings)
    } catch {
      throw DistlogError(
        .configuration, reason: .badCertificateFile, "\(error)")
    }
    credentials = try ClientCredentials(configuration)
    self.configuration = configuration
    self.eventLoop = eventLoop
    addresses = configuration.servers
  }

  private func channel(to address: ServerAddress) -> RPCChannel {
    if let channel = channels[address] { return channel }
    var settings = RPCChannelConfiguration(to: address, configuration)
    settings.tls = tls.context()
    settings.currentTLS = { [tls] in tls.context() }
    settings.token = credentials.token?.shared
    let channel = RPCChannel(settings, on: eventLoop)
    // After `close`, the channel is not stored, so that it closes when the caller releases it.
    if !isClosed { channels[address] = channel }
    return channel
  }

  private static func address(of channel: RPCChannel) -> ServerAddress {
    ServerAddress(host: channel.configuration.host, port: channel.configuration.port)
  }

  private func learn(_ found: [ServerAddress]) {
    guard configuration.asksOthers else { return }
    for address in found where !addresses.contains(address) { addresses.append(address) }
  }

  deinit { watch?.cancel() }

  /// Closes all channels. Pending and later requests fail.
  func close() async {
    isClosed = true
    watch?.cancel()
    for channel in channels.values { await channel.close() }
  }

  // MARK: - Finding a server

  /// Returns a connected channel, preferably to the server that answered last.
  ///
  /// - Parameters:
  ///   - retries: whether to retry until `limit` while no server answers.
  ///   - endsAtOtherCluster: whether not to retry if only servers of another cluster answer.
  func any(
    before limit: ContinuousClock.Instant, retries: Bool = false, endsAtOtherCluster: Bool = false
  ) async throws(DistlogError) -> RPCChannel {
    try await retrying(before: limit, retries: retries, endsAtOtherCluster: endsAtOtherCluster) {
      seeds throws(DistlogError) in
      try await seeds.firstConnected(before: limit)
    }
  }

  /// Returns a connected channel for a long read. Takes the servers in turn, so that reads are spread over the cluster.
  /// A single configured server is preferred, because the user has chosen it.
  func reader(before limit: ContinuousClock.Instant) async throws(DistlogError) -> RPCChannel {
    let channel: RPCChannel
    if configuration.servers.count > 1 {
      // The first server in the list decides which cluster is meant.
      if cluster.isEmpty { _ = try await any(before: limit) }
      channel = try await retrying(before: limit) { seeds throws(DistlogError) in
        try await seeds.firstConnected(
          of: seeds.picker.next(of: seeds.addresses, at: .now), before: limit)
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
    try await retrying(before: limit, retries: retries) { seeds throws(DistlogError) in
      try await seeds.findLeader(before: limit)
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
    _ = try await retrying(before: limit, retries: true) { seeds throws(DistlogError) in
      try await seeds.findLeader(before: limit, isRequired: true)
    }
  }

  private static let firstPause = Duration.milliseconds(25)
  private static let longestPause = Duration.milliseconds(400)

  /// Repeats the search `find` until it returns a server that has not just failed, or until `limit`. An error of
  /// `find` ends the search, unless `retries` is true and a server may answer later.
  private func retrying(
    before limit: ContinuousClock.Instant, retries: Bool = false, endsAtOtherCluster: Bool = false,
    _ find: (isolated Seeds) async throws(DistlogError) -> RPCChannel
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

  private func isVerified(_ address: ServerAddress) -> Bool {
    guard let connection = channels[address]?.connection, connection != 0 else { return false }
    return verified[address] == connection
  }

  /// The known servers, in the order in which to ask them.
  private var inOrder: [ServerAddress] {
    addresses.indices.map { addresses[(current + $0) % addresses.count] }
  }

  /// The error of a search that found no server. If the time was up before a server had answered, the reason for which
  /// an earlier attempt failed says more.
  private func failure(of search: ServerSearch) -> DistlogError {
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
  private func noting(_ failure: DistlogError) -> DistlogError {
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

  // MARK: - Results of requests

  /// Makes the next request go to another server than that of `channel`, which failed or gave no useful response.
  /// Returns the number of other known servers.
  func moveOn(from channel: RPCChannel, _ failure: DistlogError?) -> Int {
    picker.eject(Self.address(of: channel), at: .now)
    if let failure {
      recordFailure(failure, from: channel)
    } else if addresses[current] == Self.address(of: channel) {
      current = (current + 1) % addresses.count
    }
    return addresses.count - 1
  }

  /// Records a failed request: sets the server's backoff, and learns the leader and members from the error's metadata.
  func recordFailure(_ failure: DistlogError, from channel: RPCChannel) {
    let own = Self.address(of: channel)
    noting(failure)
    if failure.awaitsPassword { credentials.token?.expire() }
    // Verify every server again before its next use: others may hang as well.
    verified.removeAll()
    backoffs[own] = Backoff(
      until: .now + (failure.retryAfter ?? Self.firstPause), failure: failure.notWritten)
    // Forget the leader only if it is the failed server: another leader may have been found in the meantime.
    if leader == own { leader = nil }
    if addresses[current] == own { current = (current + 1) % addresses.count }
    // NOT_MEMBER errors list the members in `servers`; NOT_LEADER errors name the leader in `leader_addr`.
    let members = failure.metadata["servers"]?.split(separator: ",") ?? []
    learn(members.compactMap { try? ServerAddress(String($0)) })
    if failure.reason == .notLeader, let text = failure.metadata["leader_addr"],
      let reported = try? ServerAddress(text), reported != own
    {
      learn([reported])
      // Ask the named server first, but do not assume that it still leads: it may just have failed.
      current = addresses.firstIndex(of: reported) ?? current
    }
  }

  /// Asks the other servers whether the leader is no longer the server of `channel`. Remembers the new leader.
  func leadsElsewhere(than channel: RPCChannel) async -> Bool {
    let own = Self.address(of: channel)
    for address in addresses where address != own {
      guard
        let list = try? await list(of: self.channel(to: address), timeout: Self.shortTimeout),
        let reported = list.servers.first(where: \.isLeader),
        let found = try? ServerAddress(reported.rpcAddr), found != own
      else { continue }
      leader = found
      return true
    }
    return false
  }
}

// MARK: - Asking one server

extension Seeds {
  /// The timeout of a request to one server when others can be asked instead.
  private static let shortTimeout = Duration.milliseconds(400)

  private func ask(_ address: ServerAddress) async -> Result<ServerSearch.Match, DistlogError> {
    let channel = channel(to: address)
    do {
      let list = try await list(of: channel)
      guard !list.servers.isEmpty else { return .failure(.notMember(address)) }
      // In a cluster of one server, keep the address that works: the advertised one may be unreachable from here.
      if list.servers.count == 1, list.servers[0].isLeader { return .success(.found(nil, channel)) }
      guard let reported = list.servers.first(where: \.isLeader),
        let found = try? ServerAddress(reported.rpcAddr)
      else { return .success(.knowsNone(channel)) }
      if found == address { return .success(.found(address, channel)) }
      // Check that the reported leader answers: it may have failed without this server knowing that yet.
      let toLeader = self.channel(to: found)
      do throws(DistlogError) {
        _ = try await self.list(of: toLeader, timeout: Self.shortTimeout)
      } catch {
        return error.reason == .unimplemented ? .failure(error) : .success(.knowsNone(channel))
      }
      return .success(.found(found, toLeader))
    } catch {
      return .failure(error)
    }
  }

  func list(
    of channel: RPCChannel, timeout: Duration? = nil
  ) async throws(DistlogError) -> GetServersResponse {
    let timeout = timeout ?? min(configuration.timeout, .seconds(2))
    let address = Self.address(of: channel)
    let answer: [UInt8]
    do {
      answer = try await channel.unary(
        LogMethod.getServers.path, GetServersRequest().serialized(), timeout: timeout)
    } catch {
      let error = DistlogError(error)
      guard error.code == "DEADLINE_EXCEEDED", channel.connection == 0 else { throw error }
      throw .silent([address], for: timeout)
    }
    let list: GetServersResponse
    do {
      list = try GetServersResponse(serialized: answer)
    } catch {
      throw .malformedResponse(GetServersResponse.descriptorName, error)
    }
    if cluster.isEmpty { cluster = list.clusterId }
    guard list.clusterId == cluster || list.clusterId.isEmpty else {
      throw .otherCluster(address, list.clusterId, expected: cluster)
    }
    // Servers before 2.0 name no level. Nor does a later one that has applied no entry yet.
    if list.featureLevel == 0, !isVerified(address) {
      try await channel.requireSupportedVersion(of: address, timeout: timeout)
    }
    featureLevel.read { $0 = list.featureLevel }
    verified[address] = channel.connection
    lists[address] = list
    credentials.noteAccepted()
    if list.term > leaderTerm, list.servers.contains(where: \.isLeader) {
      // The election is over. Its winner may be a server that has just asked this client to wait for it.
      leaderTerm = list.term
      backoffs = backoffs.filter { $0.value.failure.reason != .noLeader }
    }
    learn(list.servers.compactMap { try? ServerAddress($0.rpcAddr) })
    followServers(by: channel)
    return list
  }
}

// MARK: - Following the servers

extension Seeds {
  /// How long a client must be in use before it follows the servers. Short programs do not need that.
  private static let watchDelay = Duration.seconds(1)

  /// Has a server report changes of members, leader and reachability. The next search starts this again after a failure.
  private func followServers(by channel: RPCChannel) {
    guard watch == nil, configuration.asksOthers, !isClosed else { return }
    watch = Task { [weak self] in
      guard (try? await Task.sleep(for: Self.watchDelay)) != nil else { return }
      // An attempt to connect would fail if the server is down, and so would the user's next request, which comes too early
      // after it.
      guard channel.connection != 0 else { return await self?.stopFollowing() ?? () }
      let request = WatchServersRequest(includeLearners: true).serialized()
      do {
        for try await message in channel.serverStream(LogMethod.watchServers.path, request) {
          guard let self, let list = try? GetServersResponse(serialized: message) else { break }
          await self.adopt(list)
        }
      } catch {
        // The next search starts another call.
      }
      await self?.stopFollowing()
    }
  }

  private func stopFollowing() { watch = nil }

  private func adopt(_ list: GetServersResponse) {
    guard list.clusterId == cluster, order.admits(list) else { return }
    var reported: ServerAddress?
    picker.unreachable = []
    // Forget servers that are no longer members, unless the user has named them.
    let preferred = addresses[current]
    let members = list.servers.compactMap { try? ServerAddress($0.rpcAddr) }
    addresses = configuration.servers
    learn(members)
    current = addresses.firstIndex(of: preferred) ?? 0
    for server in list.servers {
      guard let address = try? ServerAddress(server.rpcAddr) else { continue }
      if server.isLeader { reported = address }
      if !server.reachable { picker.unreachable.insert(address) }
    }
    // In a cluster of one server, the advertised address may be unreachable from here.
    if let reported, list.servers.count > 1 { leader = reported }
  }
}
