import Foundation
import NIOCore
import NIOPosix
import RPC
import TestSupport
import Testing

/// Tests the server with other clients.
@Suite(.timeLimit(.minutes(1))) struct InteropTests {
  @Test func `the standard Python client for gRPC works with the server`() async throws {
    let script = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
      .appendingPathComponent("grpcio_client.py").path
    let certificates = try TestCertificates.shared.get()
    let files = try certificates.leaf("root")
    let ca = try certificates.authority().certificate
    try await withServer { server in
      let command = [
        try Programs.python, script, "\(server.server.port)", ca, files.certificate, files.key,
      ]
      // On a thread of its own, because it blocks until the command ends.
      let run = try await NIOThreadPool.singleton.runIfActive {
        try Subprocess.run(command, timeoutSeconds: 50)
      }
      #expect(run.output.hasSuffix("all good\n"), "\(run.errorOutput)")
      #expect(run.status == 0)
    }
  }

  @Test(arguments: [
    "GET / HTTP/1.1\r\nHost: x\r\n\r\n", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "\u{0}",
  ])
  func `the server closes a connection with plain text on the TLS port, and keeps running`(
    text: String
  ) async throws {
    try await withServer { server in
      let closed = MultiThreadedEventLoopGroup.singleton.next().makePromise(of: Void.self)
      let plain = try await ClientBootstrap(group: closed.futureResult.eventLoop)
        .connect(host: "127.0.0.1", port: server.server.port).get()
      plain.closeFuture.cascade(to: closed)
      try await plain.writeAndFlush(ByteBuffer(string: text)).get()
      if text.count == 1 {
        // One byte is not enough to recognise plain text. The server would wait
        // for the handshake timeout.
        try await plain.close().get()
      }
      try await closed.futureResult.get()
      let channel = try server.channel()
      #expect(try await channel.unary("/test.Echo/Unary", Array("on".utf8)).text == "on")
      await channel.close()
    }
  }
}
