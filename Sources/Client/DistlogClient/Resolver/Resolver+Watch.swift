internal import GRPCWire
internal import LogAPI
internal import NIOCore
internal import Protobuf
internal import RPC
internal import TLS

/// Follows changes of the servers.
extension Resolver {
  /// How long a client must be in use before it follows the servers. Short programs do not need that.
  private static let watchDelay = Duration.seconds(1)

  /// Has a server report changes of members, leader and reachability. The next search starts this again after a failure.
  func followServers(by channel: RPCChannel) {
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
