import NIOCore
import NIOPosix
import RPC

/// The ports of one server of `distlogd dev`, which must also start next to a Kafka broker or another `dev`.
struct DevPorts {
  static let usual: Int = 8401
  private static let usualKafka: Int = 9092

  let rpc: Int
  let http: Int
  let health: Int
  let kafka: Int

  /// - Parameters:
  ///   - first: the first server's port for gRPC, from which the others follow; 0 for any free ports.
  ///   - firstKafka: nil for Kafka's usual ports beside the usual `first` if they are free, and otherwise any free ones.
  static func chosen(for servers: Int, from first: Int, kafka firstKafka: Int?, on host: String)
    async -> [DevPorts]
  {
    let any: [Int] = Array(repeating: 0, count: 4 * servers)
    let free: [Int] = await bind(any, on: host) ?? any
    var kafka: [Int] = Array(free.suffix(servers))
    if let firstKafka {
      kafka = Array(firstKafka..<firstKafka + servers)
    } else if first == usual {
      kafka = await bind(Array(usualKafka..<usualKafka + servers), on: host) ?? kafka
    }
    return (0..<servers).map { place in
      let own: [Int] =
        first == 0
        ? Array(free[3 * place..<3 * place + 3]) : [0, 100, 200].map { first + place + $0 }
      return DevPorts(rpc: own[0], http: own[1], health: own[2], kafka: kafka[place])
    }
  }

  private static func bind(_ ports: [Int], on host: String) async -> [Int]? {
    var listeners: [any Channel] = []
    for port in ports {
      let listener = try? await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
        .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
        .listen(host: host, port: port).get()
      if let listener { listeners.append(listener) }
    }
    let bound = listeners.compactMap { $0.localAddress?.port }
    for listener in listeners { try? await listener.close() }
    return bound.count == ports.count ? bound : nil
  }
}
