import Foundation
internal import Glibc
import NIOCore
import NIOHTTP1
import NIOPosix
package import TLS

/// A client's connection, for one request at a time. It follows no redirect. Its owner must close it.
package struct HTTPClientConnection: Sendable {
  package struct Response: Sendable {
    let head: HTTPResponseHead
    /// The start of the body, if `isCut`.
    package internal(set) var body: [UInt8] = []
    package internal(set) var isCut: Bool = false

    package var status: Int { Int(head.status.code) }

    /// An empty header counts as none.
    /// Without the blanks at its end, which the parser keeps (RFC 9110 section 5.5).
    package subscript(header: String) -> String? {
      head.headers[header].map { $0.trimmingCharacters(in: .whitespaces) }.first { !$0.isEmpty }
    }
  }

  package struct Failure: Error, CustomStringConvertible {
    package let description: String
    /// Whether the server has ended the connection before any response.
    package var isUnanswered: Bool = false
  }

  private let channel: any Channel
  private let address: HTTPAddress
  private let reader: NIOLoopBound<HTTPResponseReader>

  /// Connects, and completes the handshake if there is a `tls`.
  package init(to address: HTTPAddress, tls: TLSContext?, timeout: Duration) async throws(Failure) {
    let deadline: NIODeadline = .now() + TimeAmount(timeout)
    self.address = address
    do {
      let channel: any Channel = try await ClientBootstrap(
        group: .singletonMultiThreadedEventLoopGroup
      )
      .connectTimeout(TimeAmount(timeout)).connect(host: address.host, port: address.port).get()
      self.channel = channel
      reader = try await channel.eventLoop.flatSubmit {
        HTTPResponseReader.install(in: channel, to: address, tls: tls, deadline: deadline)
      }.get()
    } catch {
      throw Failure(error)
    }
  }

  /// Gets one small document, on a connection of its own.
  package static func get(
    _ address: HTTPAddress, tls: TLSContext? = nil, headers: [(String, String)] = [],
    maxBytes: Int, timeout: Duration
  ) async throws(Failure) -> Response {
    let deadline: NIODeadline = .now() + TimeAmount(timeout)
    let connection: Self = try await Self(to: address, tls: tls, timeout: timeout)
    let timer: Scheduled<Void> = connection.channel.eventLoop.scheduleTask(deadline: deadline) {
      connection.reader.value.end(Failure(description: "no response in time"))
    }
    defer {
      timer.cancel()
      connection.close()
    }
    return try await connection.send(headers: headers, body: nil, keeping: maxBytes)
  }

  /// Whether it may take another request. The server can end it at any moment.
  package var isOpen: Bool { channel.isActive }

  package func close() { channel.close(promise: nil) }

  /// Sends a POST, or without a body a GET, and waits for the response's end. A cancellation closes the connection.
  /// - Parameter maxBytes: the rest of the response's body is read and dropped.
  package func send(headers: [(String, String)], body: [UInt8]?, keeping maxBytes: Int)
    async throws(Failure) -> Response
  {
    let length: [(String, String)] = body.map { [("Content-Length", "\($0.count)")] } ?? []
    let head = HTTPRequestHead(
      version: .http1_1, method: body == nil ? .GET : .POST, uri: address.target,
      headers: HTTPHeaders([("Host", address.authority)] + length + headers))
    do {
      return try await withTaskCancellationHandler {
        try await channel.eventLoop.flatSubmit {
          reader.value.send(head, body ?? [], keeping: maxBytes)
        }.get()
      } onCancel: {
        close()
      }
    } catch {
      throw Failure(error)
    }
  }
}

extension HTTPClientConnection.Failure {
  /// Has the cause in plain words, such as "connection refused".
  init(_ error: any Error) {
    switch error {
    case let failure as Self: self = failure
    case let failure as NIOConnectionError:
      self =
        failure.connectionErrors.last.map { Self($0.error) } ?? Self(description: "unknown host")
    case let failure as IOError:
      self.init(
        description: String(cString: strerror(failure.errnoCode)).lowercased(), isUnanswered: true)
    case ChannelError.connectTimeout: self.init(description: "no connection in time")
    case ChannelError.ioOnClosedChannel: self = .closed
    case is HTTPParserError:
      self.init(description: "the response is incomplete, or no HTTP: \(error)")
    default: self.init(description: "\(error)")
    }
  }

  static let closed: Self = .init(
    description: "the server closed the connection", isUnanswered: true)
}
