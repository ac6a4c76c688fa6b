import Glibc
package import NIOCore
package import NIOPosix

extension ServerBootstrap {
  /// Binds to an address. The host "::" stands for all addresses, of IPv4 as well, also if the kernel has no IPv6.
  package func listen(host: String, port: Int) -> EventLoopFuture<any Channel> {
    let host = host == "::" && !Self.hasIPv6 ? "0.0.0.0" : host
    // The resolver refuses even a numeric address if only loopback has its family (AI_ADDRCONFIG).
    guard let address = try? SocketAddress(ipAddress: host, port: port) else {
      return bind(host: host, port: port)
    }
    return bind(to: address)
  }

  private static var hasIPv6: Bool {
    let descriptor = socket(AF_INET6, Int32(SOCK_STREAM.rawValue), 0)
    guard descriptor >= 0 else { return errno != EAFNOSUPPORT }
    close(descriptor)
    return true
  }
}
