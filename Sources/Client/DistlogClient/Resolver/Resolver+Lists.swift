internal import GRPCWire
internal import LogAPI
internal import NIOCore
internal import Protobuf
internal import RPC
internal import TLS

/// Asks one server for its list of servers.
extension Resolver {
  /// The timeout of a request to one server when others can be asked instead.
  static let shortTimeout = Duration.milliseconds(400)

  func ask(_ address: ServerAddress) async -> Result<ServerSearch.Match, DistlogError> {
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
