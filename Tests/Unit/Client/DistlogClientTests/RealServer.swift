import DistlogClient
import Glibc
import TestSupport
import Testing

/// Tests against a real server, one after another.
@Suite(.serialized) struct RealServerTests {}

/// A server that keeps its address when it is restarted, and clients for it.
struct RealServer {
  let process: ServerProcess

  /// Starts the server and waits until it is ready.
  init() async throws {
    let port = try #require(Self.freePort())
    process = try await ServerProcess.started(["--listen": "127.0.0.1:\(port)"])
  }

  func client(timeout: Duration = .seconds(50)) throws -> DistlogClient {
    let folder = process.certificates
    var configuration = ClientConfiguration(
      servers: [try ServerAddress(process.address)],
      tls: .init(
        ca: "\(folder)/ca.pem", certificate: "\(folder)/root.pem", key: "\(folder)/root-key.pem"))
    configuration.timeout = timeout
    return try DistlogClient(configuration)
  }

  /// Kills the server with SIGKILL, and starts it again on the same data.
  func killAndRestart() async throws {
    try await blocking { [process] in
      process.kill()
      try process.start()
    }
  }

  /// A loopback port that is free at the moment.
  static func freePort() -> UInt16? {
    let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
    guard descriptor >= 0 else { return nil }
    defer { close(descriptor) }
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_addr.s_addr = UInt32(INADDR_LOOPBACK).bigEndian
    var length = socklen_t(MemoryLayout<sockaddr_in>.size)
    let isBound = withUnsafeMutablePointer(to: &address) { pointer in
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        bind(descriptor, $0, length) == 0 && getsockname(descriptor, $0, &length) == 0
      }
    }
    return isBound ? UInt16(bigEndian: address.sin_port) : nil
  }
}
