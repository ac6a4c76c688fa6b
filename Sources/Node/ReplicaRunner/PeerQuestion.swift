package import ClusterProtocol
import Dispatch
import Synchronization
package import NIOCore
package import RPC
package import TLS

/// A client for single requests to other servers, such as for their status. Each request opens its own connection.
/// Raft messages do not use this client: they have streams (`PeerStream`).
package struct PeerClient: Sendable {
  private let tls: TLSContext?
  private let eventLoop: any EventLoop

  /// - Parameter tls: this server's client certificate; nil for plaintext, in tests.
  package init(tls: TLSContext?, on eventLoop: any EventLoop) {
    self.tls = tls
    self.eventLoop = eventLoop
  }

  /// Returns a connection to each address of a host name. That of a headless Kubernetes service, for example, has one for
  /// each server.
  /// - Parameter channels: the connections that exist already, by address. Those to other addresses are dropped.
  package func channels(
    to address: PeerAddress, _ names: NameLookUps, reusing channels: [String: RPCChannel]
  ) -> [String: RPCChannel] {
    let configuration = address.channel(tls)
    let found = names.latest(configuration)
    // Without several addresses, the usual connection attempt looks the name up, and reports the reason if it fails.
    guard found.count > 1 else {
      let name = "\(address)"
      return [name: channels[name] ?? RPCChannel(configuration, on: eventLoop)]
    }
    var all: [String: RPCChannel] = [:]
    for single in found {
      let name = "\(address) \(single)"
      var configuration = configuration
      configuration.lookUp = { _, _ in [single] }
      all[name] = channels[name] ?? RPCChannel(configuration, on: eventLoop)
    }
    return all
  }

  func ask(
    _ method: RaftMethod, _ request: [UInt8], at address: PeerAddress,
    timeout: Duration = .seconds(1)
  ) async throws(RPCError) -> [UInt8] {
    try await connected(to: address) { (channel) throws(RPCError) in
      try await channel.unary(method.path, request, timeout: timeout)
    }
  }

  /// Exchanges introductions with the server at `address`, and returns that server's.
  package func meet(_ own: Introduction, at address: PeerAddress, timeout: Duration)
    async throws(RPCError) -> Introduction?
  {
    try await connected(to: address) { (channel) throws(RPCError) in
      try await channel.meet(own, timeout: timeout)
    }
  }

  /// Sends a request, and passes each response message to `receive` until `receive` returns false.
  func stream(
    _ method: RaftMethod, _ request: [UInt8], at address: PeerAddress, timeout: Duration,
    _ receive: (_ response: [UInt8]) -> Bool
  ) async throws(RPCError) {
    try await connected(to: address) { (channel) throws(RPCError) in
      var responses = channel.serverStream(method.path, request, timeout: timeout)
        .makeAsyncIterator()
      while let response = try await responses.next(), receive(response) {}
    }
  }

  func connected<Value: Sendable>(
    to address: PeerAddress, _ body: (RPCChannel) async throws(RPCError) -> Value
  ) async throws(RPCError) -> Value {
    var configuration = address.channel(tls)
    // Enough for the largest log entry and the message around it.
    configuration.maxMessageBytes = 17 << 20
    let channel = RPCChannel(configuration, on: eventLoop)
    let result: Result<Value, RPCError>
    do throws(RPCError) {
      result = .success(try await body(channel))
    } catch {
      result = .failure(error)
    }
    await channel.close()
    return try result.get()
  }
}

/// The addresses of host names. They are looked up in the background, so that a slow name server delays nobody.
package final class NameLookUps: Sendable {
  private struct Name {
    var found: [SocketAddress] = []
    var isRunning = false
  }

  private let names = Mutex<[String: Name]>([:])

  package init() {}

  /// Returns the addresses as of the last look-up, and starts the next one.
  func latest(_ configuration: RPCChannelConfiguration) -> [SocketAddress] {
    let key = configuration.authority
    let (found, isRunning) = names.withLock { names in
      defer { names[key, default: Name()].isRunning = true }
      return (names[key]?.found ?? [], names[key]?.isRunning ?? false)
    }
    guard !isRunning else { return found }
    DispatchQueue.global().async { [self] in
      let new = configuration.lookUp(configuration.host, configuration.port)
      names.withLock { $0[key] = Name(found: new ?? found) }
    }
    return found
  }
}
