internal import COpenSSL
internal import CommitLog
internal import Foundation

/// A request of S3's protocol.
///
/// It signs itself: libcurl's signatures differ between its versions, and older ones ignore the hash of the body.
struct S3Request {
  let method: String
  let body: [UInt8]
  /// By name in lower case. All are signed.
  var headers: [String: String]
  private let path: String
  private let query: String
  private let bodyHash: String

  var readsObject: Bool { method == "GET" && query.isEmpty }
  var target: String { query.isEmpty ? path : "\(path)?\(query)" }

  init(
    _ method: String, path: String, query: [String: String] = [:], headers: [String: String] = [:],
    body: [UInt8] = []
  ) {
    self.method = method
    self.body = body
    self.headers = headers
    self.path = Self.escaped(path, keeping: "-._~/")
    self.query = query.sorted { $0.key < $1.key }
      .map { "\($0.key)=\(Self.escaped($0.value, keeping: "-._~"))" }.joined(separator: "&")
    bodyHash = Self.hex(Self.sha256(body))
  }

  /// The request with the headers of AWS Signature Version 4.
  /// - Parameter time: in seconds since 1970.
  func signed(by credentials: S3Credentials, host: String, region: String, time: Int) -> S3Request {
    let stamp: String = Self.stamp(time)
    var result: S3Request = self
    result.headers["host"] = host
    result.headers["x-amz-date"] = stamp
    result.headers["x-amz-content-sha256"] = bodyHash
    result.headers["x-amz-security-token"] = credentials.token
    let sorted: [(key: String, value: String)] = result.headers.sorted { $0.key < $1.key }
    let names: String = sorted.map { $0.key }.joined(separator: ";")
    let lines: String = sorted.map { "\($0.key):\($0.value)\n" }.joined()
    let canonical: String = [method, path, query, lines, names, bodyHash].joined(separator: "\n")
    let parts: [String] = [String(stamp.prefix(8)), region, "s3", "aws4_request"]
    let scope: String = parts.joined(separator: "/")
    let digest: String = Self.hex(Self.sha256(Array(canonical.utf8)))
    var signature: [UInt8] = Array("AWS4\(credentials.secret)".utf8)
    for text in parts + ["AWS4-HMAC-SHA256\n\(stamp)\n\(scope)\n\(digest)"] {
      signature = Self.hmac(Array(text.utf8), key: signature)
    }
    result.headers["authorization"] =
      "AWS4-HMAC-SHA256 Credential=\(credentials.keyID)/\(scope), SignedHeaders=\(names), Signature=\(Self.hex(signature))"
    return result
  }

  private static func stamp(_ time: Int) -> String {
    var seconds: time_t = time
    var fields: tm = tm()
    gmtime_r(&seconds, &fields)
    var text: [CChar] = Array(repeating: 0, count: 32)
    let count: Int = Int(strftime(&text, 32, "%Y%m%dT%H%M%SZ", &fields))
    return String(decoding: text.prefix(count).map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
  }

  private static func escaped(_ text: String, keeping signs: String) -> String {
    text.utf8.map { (byte: UInt8) -> String in
      let character: Character = Character(Unicode.Scalar(byte))
      let isPlain: Bool = character.isLetter || character.isNumber || signs.contains(character)
      return byte < 128 && isPlain ? String(character) : "%" + hex([byte]).uppercased()
    }.joined()
  }

  private static func hex(_ bytes: [UInt8]) -> String {
    bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
  }

  // If OpenSSL fails, these return zeros, and the store refuses the request.

  private static func sha256(_ bytes: [UInt8]) -> [UInt8] {
    var digest: [UInt8] = Array(repeating: 0, count: 32)
    guard let context = EVP_MD_CTX_new() else { return digest }
    defer { EVP_MD_CTX_free(context) }
    guard EVP_DigestInit_ex(context, EVP_sha256(), nil) == 1 else { return digest }
    Pacing.forEachSlice(of: bytes) { _ = EVP_DigestUpdate(context, $0.baseAddress, $0.count) }
    EVP_DigestFinal_ex(context, &digest, nil)
    return digest
  }

  private static func hmac(_ bytes: [UInt8], key: [UInt8]) -> [UInt8] {
    var digest: [UInt8] = Array(repeating: 0, count: 32)
    EVP_Q_mac(nil, "HMAC", nil, "SHA256", nil, key, key.count, bytes, bytes.count, &digest, 32, nil)
    return digest
  }
}
