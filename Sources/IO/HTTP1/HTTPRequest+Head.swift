import Foundation
import NIOCore
import NIOHTTP1
import Synchronization

extension HTTPRequest {
  /// A request that could not be read.
  init() {
    self.init(method: "", path: "", query: [], headers: [], body: ByteBuffer(), id: Self.newID())
  }

  /// Returns nil if the URI is not valid, or if the request's head has other characters than ASCII. Swift compares such
  /// strings by Unicode's rules, for which a crafted one can take seconds.
  init?(_ head: HTTPRequestHead) {
    guard head.headers.allSatisfy({ $0.name.isASCII && $0.value.isASCII }),
      let (path, query) = head.uri.isPlainPath ? (head.uri, []) : Self.split(head.uri)
    else { return nil }
    self.init(
      method: head.method.rawValue, path: path, query: query,
      headers: head.headers.map { ($0.name.asciiLowercased, $0.value) }, body: ByteBuffer(),
      id: Self.newID())
  }

  private static func split(_ target: String) -> (String, [(name: String, value: String)])? {
    guard target.isASCII,
      target.utf8.count(where: { $0 == UInt8(ascii: "&") }) < Self.maxParameters,
      // In a request, two slashes begin a path. Foundation would take its first part for a host.
      let uri = URLComponents(string: target.hasPrefix("//") ? "//host" + target : target),
      uri.path.isASCII,
      // Foundation reads a part whose escapes are not UTF-8 as empty.
      uri.percentEncodedPath.removingPercentEncoding != nil
    else { return nil }
    var query: [(name: String, value: String)] = []
    for item in uri.percentEncodedQueryItems ?? [] {
      let sent: String = item.value ?? ""
      guard let written = item.name.removingPercentEncoding, written.isASCII,
        case let name = Self.withoutPlace(written),
        let value = Self.binaryParameters.contains(name) ? sent : sent.removingPercentEncoding,
        value.isASCII
      else { return nil }
      query.append((name, value))
    }
    return (uri.path.isEmpty ? "/" : uri.path, query)
  }

  /// The parameters that can have any bytes. Their values stay percent-encoded.
  package static let binaryParameters: [String] = ["key", "tag", "withTag"]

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

  /// axios, jQuery and PHP write the elements of a list as `key[]` or `key[0]`.
  private static func withoutPlace(_ name: String) -> String {
    guard name.hasSuffix("]"), let open = name.firstIndex(of: "["),
      name[open...].dropFirst().dropLast().allSatisfy(\.isNumber)
    else { return name }
    return String(name[..<open])
  }

  /// Each takes 32 bytes, even an empty one. A history can have 256 keys.
  private static let maxParameters = 300

  /// Only the first id asks the kernel for a random number.
  private static let lastID: Atomic<UInt64> = Atomic(.random(in: .min ... .max))

  private static func newID() -> String {
    let step: UInt64 = 0x9E37_79B9_7F4A_7C15
    return String(lastID.wrappingAdd(step, ordering: .relaxed).newValue >> 4, radix: 16)
  }
}

extension String {
  fileprivate var isASCII: Bool { hasOnly { $0 < 0x80 && $0 != 0 } }

  /// Whether this URI is a path without a query or escapes.
  fileprivate var isPlainPath: Bool {
    utf8.first == UInt8(ascii: "/")
      && hasOnly {
        switch Unicode.Scalar($0) {
        case "a"..."z", "A"..."Z", "0"..."9", "/", ".", "-", "_", "@": true
        default: false
        }
      }
  }

  fileprivate var asciiLowercased: String {
    var text: String = self
    return text.withUTF8 { bytes in
      String(unsafeUninitializedCapacity: bytes.count) { target in
        for (place, byte) in bytes.enumerated() {
          target[place] = (0x41...0x5A).contains(byte) ? byte | 0x20 : byte
        }
        return bytes.count
      }
    }
  }

  private func hasOnly(_ isValid: (UInt8) -> Bool) -> Bool {
    var text: String = self
    return text.withUTF8 { $0.allSatisfy(isValid) }
  }
}
