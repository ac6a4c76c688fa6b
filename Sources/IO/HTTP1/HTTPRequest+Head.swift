import Foundation
import NIOCore
import NIOHTTP1

extension HTTPRequest {
  /// A request that could not be read.
  init() {
    self.init(method: "", path: "", query: [], headers: [], body: ByteBuffer(), id: Self.newID())
  }

  /// Returns nil if the URI is not valid, or if the request's head has other characters than ASCII. Swift compares such
  /// strings by Unicode's rules, for which a crafted one can take seconds.
  init?(_ head: HTTPRequestHead) {
    guard head.uri.isASCII, head.headers.allSatisfy({ $0.name.isASCII && $0.value.isASCII }),
      head.uri.utf8.count(where: { $0 == UInt8(ascii: "&") }) < Self.maxParameters,
      // In a request, two slashes begin a path. Foundation would take its first part for a host.
      let uri = URLComponents(string: head.uri.hasPrefix("//") ? "//host" + head.uri : head.uri),
      uri.path.isASCII,
      // Foundation reads a part whose escapes are not UTF-8 as empty.
      uri.percentEncodedPath.removingPercentEncoding != nil
    else { return nil }
    var query: [(name: String, value: String)] = []
    for item in uri.percentEncodedQueryItems ?? [] {
      let sent: String = item.value ?? ""
      guard let name = item.name.removingPercentEncoding, name.isASCII,
        let value = name == Self.binaryParameter ? sent : sent.removingPercentEncoding,
        value.isASCII
      else { return nil }
      query.append((name, value))
    }
    self.init(
      method: head.method.rawValue, path: uri.path.isEmpty ? "/" : uri.path, query: query,
      headers: head.headers.map { ($0.name.lowercased(), $0.value) }, body: ByteBuffer(),
      id: Self.newID())
  }

  /// The parameter that can have any bytes. Its value stays percent-encoded.
  package static let binaryParameter: String = "key"

  /// Nil if an escape is malformed.
  package static func bytes(percentEncoded text: String) -> [UInt8]? {
    let parts: [Substring.UTF8View] = text.utf8.split(
      separator: UInt8(ascii: "%"), omittingEmptySubsequences: false)
    var bytes: [UInt8] = Array(parts[0])
    for part in parts.dropFirst() {
      guard part.count >= 2,
        let byte = UInt8(String(decoding: part.prefix(2), as: UTF8.self), radix: 16)
      else { return nil }
      bytes.append(byte)
      bytes.append(contentsOf: part.dropFirst(2))
    }
    return bytes
  }

  /// Each takes 32 bytes, even an empty one.
  private static let maxParameters = 64

  private static func newID() -> String {
    String(UInt64.random(in: .min ... .max), radix: 16)
  }
}

extension String {
  fileprivate var isASCII: Bool { utf8.allSatisfy { $0 < 0x80 && $0 != 0 } }
}
