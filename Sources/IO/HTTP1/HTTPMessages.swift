package import NIOCore
import NIOHTTP1
import RPC
package import TLS

/// A request with its whole body.
package struct HTTPRequest {
  package var method: String
  /// The path without the query, such as `/readyz`, percent-decoded.
  package var path: String
  /// The parameters of the query, in order; percent-decoded, except for `binaryParameters`.
  package var query: [(name: String, value: String)]
  /// Headers with lower-case names, in order.
  package var headers: [(name: String, value: String)]
  package var body: ByteBuffer
  /// A unique id that the response repeats in its header `x-request-id`.
  package var id: String

  /// All values of a header. `name` must be lower-case.
  package func values(_ name: String) -> [String] {
    headers.compactMap { $0.name == name ? $0.value : nil }
  }

  /// The first of those.
  package func firstValue(_ name: String) -> String? { headers.first { $0.name == name }?.value }

  /// The first value of a query parameter.
  package func parameter(_ name: String) -> String? { query.first { $0.name == name }?.value }
}

/// A response. Caches must not store it, unless it has the header `cache-control`.
package struct HTTPResponse: Sendable {
  package var status: Int
  package var headers: [(name: String, value: String)]
  package var body: [UInt8]

  package init(
    _ status: Int, type: String? = nil, headers: [(name: String, value: String)] = [],
    _ body: [UInt8] = []
  ) {
    self.status = status
    self.headers = (type.map { [("content-type", $0)] } ?? []) + headers
    self.body = body
  }

  /// The usual words for a status code, such as "Not Found".
  package static func title(of status: Int) -> String {
    HTTPResponseStatus(statusCode: status).reasonPhrase
  }

  package static func text(_ status: Int, _ text: String) -> HTTPResponse {
    HTTPResponse(status, type: "text/plain; charset=utf-8", Array(text.utf8))
  }
}

/// The client of a connection.
package struct HTTPClient: Sendable {
  /// The client's identity from its certificate; nil without TLS, or if the client sent no certificate.
  package let identity: PeerIdentity?
  /// The client's `address:port`.
  package let address: String
  package let usesTLS: Bool
  /// The names by which the client knows the servers; nil if it uses the advertised ones.
  package let externalHosts: ExternalHosts?

  package var host: String { ServerConnectionInfo.host(in: address) }
}
