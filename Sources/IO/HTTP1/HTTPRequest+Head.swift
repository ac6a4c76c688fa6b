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
      let uri = URLComponents(string: head.uri), uri.path.isASCII,
      // Foundation reads a part whose escapes are not UTF-8 as empty.
      [uri.percentEncodedPath, uri.percentEncodedQuery ?? ""].allSatisfy({
        $0.removingPercentEncoding != nil
      })
    else { return nil }
    let query = (uri.queryItems ?? []).map { (name: $0.name, value: $0.value ?? "") }
    guard query.allSatisfy({ $0.name.isASCII && $0.value.isASCII }) else { return nil }
    self.init(
      method: head.method.rawValue, path: uri.path.isEmpty ? "/" : uri.path, query: query,
      headers: head.headers.map { ($0.name.lowercased(), $0.value) }, body: ByteBuffer(),
      id: Self.newID())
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
