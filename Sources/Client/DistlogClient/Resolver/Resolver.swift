internal import GRPCWire
internal import LogAPI
internal import NIOCore
internal import Protobuf
internal import RPC
internal import TLS

/// The client's resolver. It has the servers that the client knows, with a channel to each: the configured ones and those
/// learned from server lists. `Picker` spreads reads over them.
/// Tracks the leader, the server that answered last, and the servers to avoid for a while after a failure.
actor Resolver {
  /// The error of a server that failed, and the time before which no request is sent to it.
  struct Backoff {
    let until: ContinuousClock.Instant
    let failure: DistlogError
  }

  let configuration: ClientConfiguration
  private let tls: CurrentTLS
  nonisolated let warnings: Warnings
  /// The cluster's feature level, according to the server that was asked last.
  nonisolated let featureLevel: Monitor<UInt32> = Monitor(0)
  nonisolated let newFields: Monitor<[NewField]> = Monitor(NewField.all)
  var credentials: ClientCredentials
  nonisolated let eventLoop: any EventLoop
  var addresses: [ServerAddress]
  var channels: [ServerAddress: RPCChannel] = [:]
  var current = 0
  var leader: ServerAddress?
  /// The highest term for which a server has named the leader.
  var leaderTerm: UInt64 = 0
  var backoffs: [ServerAddress: Backoff] = [:]
  /// For each server whose cluster id was verified, the id of the connection on which that happened.
  var verified: [ServerAddress: Int] = [:]
  /// The id of the cluster that this client uses: that of the first server that answered.
  var cluster = ""
  /// The last answer of each server to GetServers.
  var lists: [ServerAddress: GetServersResponse] = [:]
  /// The cluster for which `survey` has found no rival.
  var surveyed: ClusterSurvey.Identity?
  /// Whether any server has answered. The configuration is then right, and later failures count as temporary.
  var hasAnswered = false
  var isClosed = false
  /// Number of reads begun at each server.
  var reads: [ServerAddress: Int] = [:]
  var picker = Picker()
  /// Follows changes of the servers.
  var watch: Task<Void, Never>?
  /// Of the lists that `watch` gets.
  var order: ServerListOrder = .init()
  /// The latest error that says why servers that answer cannot be used. It is thrown instead of a mere timeout.
  var refusal: (failure: DistlogError, at: ContinuousClock.Instant)?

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

  func channel(to address: ServerAddress) -> RPCChannel {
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

  static func address(of channel: RPCChannel) -> ServerAddress {
    ServerAddress(host: channel.configuration.host, port: channel.configuration.port)
  }

  func learn(_ found: [ServerAddress]) {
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
}
