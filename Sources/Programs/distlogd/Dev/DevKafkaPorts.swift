import NIOCore
import NIOPosix
import RPC

/// Chooses the Kafka ports of `distlogd dev`, which must also start next to a Kafka broker or another `dev`.
enum DevKafkaPorts {
  static let usual = 9092

  /// The ports from `first` on if all are free; otherwise, or without `first`, any free ones.
  static func free(_ count: Int, on host: String, from first: Int?) async -> [Int] {
    if let first, let ports = await bind(Array(first..<first + count), on: host) { return ports }
    let any = [Int](repeating: 0, count: count)
    return await bind(any, on: host) ?? any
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
