import Gzip
import NIOCore
import RPC

/// Request bodies with a `Content-Encoding` (RFC 9110 section 8.4).
extension HTTPExchange {
  package enum DecodingFailure {
    case unsupported(codings: String)
    case malformed(String)
    case tooLarge(limit: Int)
    case noMemory
  }

  private static let supported = ["gzip", "x-gzip", "deflate"]
  /// These leave the body as it is. Some clients put the character set in this header.
  private static let plain: [String] = ["identity", "utf-8", "utf8"]

  /// Whether `decodeBody` has something to do.
  package var hasEncodedBody: Bool {
    request.body.readableBytes > 0 && request.headers.contains { $0.name == "content-encoding" }
  }

  /// Replaces the request's body by the decompressed one. Then calls `done`, unless the client has left.
  package func decodeBody(for subject: String, then done: @escaping (DecodingFailure?) -> Void) {
    let codings = request.values("content-encoding").joined(separator: ",").lowercased()
      .split { $0 == "," || $0.isWhitespace }.map(String.init).filter { !Self.plain.contains($0) }
    let text = String(codings.joined(separator: ", ").prefix(100))
    guard !codings.isEmpty else { return done(nil) }
    guard Self.supported.contains(text) else { return done(.unsupported(codings: text)) }
    let (body, limit) = (request.body, HTTPLimits.bodyBytes)
    if let result = body.withUnsafeReadableBytes({ Inflation.inflateIfSmall($0, limit: limit) }) {
      return done(accept(result))
    }
    runInBackground(for: subject) {
      body.withUnsafeReadableBytes { Inflation.inflate($0, limit: limit) }
    } then: {
      done(self.accept($0))
    }
  }

  private func accept(_ result: Result<[UInt8], Inflation.Failure>) -> DecodingFailure? {
    switch result {
    case .success(let bytes): replaceBody(with: bytes) ? nil : .noMemory
    case .failure(.tooLarge): .tooLarge(limit: HTTPLimits.bodyBytes)
    case .failure(.malformed(let reason)): .malformed(reason)
    }
  }
}
