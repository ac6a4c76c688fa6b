import ArgumentParser
import ClientProgram
import DistlogClient
import JSON

struct ServersCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "servers", abstract: "List the servers of the cluster.",
    discussion: """
        distlog-client servers
        distlog-client servers -o json
        distlog-client servers --watch     again after each change
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Flag(help: "Print the list again after each change, until Ctrl-C.")
  var watch = false

  func run(_ context: VerbContext) async throws {
    let client = try context.client()
    guard watch else { return try await context.show(client.servers()) }
    for try await list in client.watchServers() {
      try context.show(list)
      if context.output.isReaderGone { return }
      if !context.isJSON { try context.output.write("\n") }
    }
  }

  static func json(_ list: ServerList) -> JSONObject {
    let servers: [JSONObject] = list.servers.map {
      [
        "id": $0.id, "rpcAddr": $0.address, "isLeader": $0.isLeader, "role": $0.role,
        "reachable": $0.isReachable,
      ]
    }
    return ["clusterId": list.clusterID, "leaderId": list.leaderID, "servers": servers]
  }

  static func table(_ list: ServerList) -> String {
    var table = Table([
      ("ID", .left), ("ADDRESS", .left), ("ROLE", .left), ("REACHABLE", .left),
    ])
    for server in list.servers {
      table.add([
        server.id, server.address, server.role, server.isReachable ? "yes" : "no",
      ])
    }
    return table.text
  }
}

extension ServerList.Server {
  var role: String { isLeader ? "leader" : isLearner ? "learner" : "voter" }
}
