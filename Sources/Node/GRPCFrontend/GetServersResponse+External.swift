import LogAPI
import TLS

extension GetServersResponse {
  /// The list for a client that knows the servers by `hosts`; unchanged if that is nil.
  func naming(_ hosts: ExternalHosts?) -> GetServersResponse {
    guard let hosts else { return self }
    var list: GetServersResponse = self
    for (place, server) in servers.enumerated() {
      list.servers[place].rpcAddr = hosts.address(server.rpcAddr, of: server.id)
    }
    return list
  }
}
