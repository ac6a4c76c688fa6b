internal import LogAPI
internal import Protobuf
internal import RPC

extension DistlogClient {
  /// Returns the servers of the cluster now, and again after each change of members, roles, leader, addresses or
  /// reachability. A slow reader gets only the latest list.
  ///
  /// ```swift
  /// for try await list in client.watchServers() { print("leader:", list.leaderID) }
  /// ```
  ///
  /// If the server that reports the changes fails, another one continues. The sequence ends with a `DistlogError` if
  /// none does within the configured timeout, and at once if only servers of another cluster answer.
  public func watchServers() -> AsyncThrowingStream<ServerList, any Error> {
    AsyncThrowingStream(bufferingPolicy: .bufferingNewest(1)) { lists in
      let watch = Task {
        do {
          try await reportServers { lists.yield($0) }
          lists.finish()
        } catch {
          lists.finish(throwing: error)
        }
      }
      lists.onTermination = { _ in watch.cancel() }
    }
  }

  /// Calls `report` with each new list of servers.
  private func reportServers(to report: (ServerList) -> Void) async throws {
    let request = WatchServersRequest(includeLearners: true).serialized()
    var order = ServerListOrder()
    var reported: ServerList?
    var limit = ContinuousClock.now + configuration.timeout
    while true {
      let channel = try await resolver.any(
        before: limit, retries: reported != nil, endsAtOtherCluster: true)
      var hasAnswered = false
      do {
        for try await message in channel.serverStream(LogMethod.watchServers.path, request) {
          hasAnswered = true
          let response = try GetServersResponse(serialized: message)
          guard order.admits(response) else { continue }
          let list = ServerList(response)
          if list != reported { report(list) }
          reported = list
        }
        return
      } catch let error as RPCError {
        let failure = DistlogError(error)
        if hasAnswered { limit = .now + configuration.timeout }
        guard failure.mayRetryRead || failure.isTokenExpired, .now < limit else { throw failure }
        _ = await resolver.moveOn(from: channel, failure)
      } catch let error as ProtobufError {
        throw DistlogError.malformedResponse(GetServersResponse.descriptorName, error)
      }
    }
  }
}
