import Glibc
package import NIOCore
package import NIOPosix

extension ServerBootstrap {
  /// Binds to an address. The host "::" stands for all addresses, of IPv4 as well, also if the kernel has no IPv6.
  package func listen(host: String, port: Int) -> EventLoopFuture<any Channel> {
    bind(host: host == "::" && !Self.hasIPv6 ? "0.0.0.0" : host, port: port)
  }

  private static var hasIPv6: Bool {
    let descriptor = socket(AF_INET6, Int32(SOCK_STREAM.rawValue), 0)
    guard descriptor >= 0 else { return errno != EAFNOSUPPORT }
    close(descriptor)
    return true
  }
}
