internal import LogAPI
internal import Protobuf
internal import RPC

/// Finds out whether the addresses of a client lead to several clusters that accept writes.
enum ClusterSurvey {
  /// Tells clusters apart, also those that were restored with one cluster id.
  struct Identity: Equatable {
    let cluster: String
    let instance: String

    init(_ list: GetServersResponse) { (cluster, instance) = (list.clusterId, list.instanceId) }

    func differs(from other: Identity) -> Bool {
      cluster != other.cluster
        || instance != other.instance && !instance.isEmpty && !other.instance.isEmpty
    }
  }

  typealias Answer = (address: ServerAddress, list: GetServersResponse)

  /// Asks all these servers at once, and returns the answers that arrive in time.
  static func ask(_ servers: [(ServerAddress, RPCChannel)], timeout: Duration) async -> [Answer] {
    await withTaskGroup(of: Answer?.self) { group in
      for (address, channel) in servers {
        group.addTask {
          guard
            let bytes = try? await channel.unary(
              LogMethod.getServers.path, GetServersRequest().serialized(), timeout: timeout),
            let list = try? GetServersResponse(serialized: bytes)
          else { return nil }
          return (address, list)
        }
      }
      var answers: [Answer] = []
      for await case let answer? in group { answers.append(answer) }
      return answers
    }
  }

  /// Throws if servers of different clusters know a leader. A server that is left over from a former cluster knows none.
  static func check(_ answers: [Answer]) throws(DistlogError) {
    let led = answers.filter { !$0.list.leaderId.isEmpty && !$0.list.clusterId.isEmpty }
      .map { (address: "\($0.address)", identity: Identity($0.list)) }
      .sorted { $0.address < $1.address }
    guard led.contains(where: { one in led.contains { $0.identity.differs(from: one.identity) } })
    else { return }
    let sharesID = Set(led.map { $0.identity.cluster }).count == 1
    let places = led.map { address, identity in
      "\(address) to \(identity.cluster)" + (sharesID ? " (copy \(identity.instance))" : "")
    }
    throw DistlogError(
      .configuration, reason: .clusterMismatch,
      "the servers belong to different clusters: " + places.joined(separator: ", "),
      hint:
        "list servers of one cluster only. Each `distlogd restore`, and a first start without join.resolver, makes a cluster of its own: "
        + "keep the one that has the history, move the others' data folders aside, and start them with its servers in join.resolver. "
        + "If they have records of their own, copy those first: docs/operations.md#the-cluster-is-split"
    )
  }
}
