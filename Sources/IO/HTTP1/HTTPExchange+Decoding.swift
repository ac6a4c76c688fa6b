import Gzip
import Logging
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
  /// Other compressions. What is in neither list, such as a character set in the wrong header, is ignored.
  private static let unsupported = ["br", "zstd", "compress", "x-compress", "dcb", "dcz"]

  /// Whether `decodeBody` has something to do.
  package var hasEncodedBody: Bool {
    request.body.readableBytes > 0 && request.headers.contains { $0.name == "content-encoding" }
  }

  /// Replaces the request's body by the decompressed one. Then calls `done`, unless the client has left.
  /// - Parameter isStrict: refuses unknown codings, too, except for the name of UTF-8.
  package func decodeBody(
    for subject: String, isStrict: Bool, then done: @escaping (DecodingFailure?) -> Void
  ) {
    let codings = request.values("content-encoding").joined(separator: ",").lowercased()
      .split { $0 == "," || $0.isWhitespace }.map(String.init).filter { $0 != "identity" }
    let text = String(codings.joined(separator: ", ").prefix(100))
    let isEncoded: Bool = codings.contains {
      isStrict
        ? $0 != "utf-8" && $0 != "utf8"
        : Self.supported.contains($0) || Self.unsupported.contains($0)
    }
    guard isEncoded else {
      if !codings.isEmpty { warn(ofIgnored: text) }
      return done(nil)
    }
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

  private func warn(ofIgnored codings: String) {
    guard let loop = connection?.loop, loop.nextEncodingWarning <= .now() else { return }
    loop.nextEncodingWarning = .now() + .minutes(1)
    loop.configuration.logger.warning(
      "an unknown Content-Encoding is ignored, and the body is used as it is",
      metadata: ["peer": "\(client.address)", "encoding": "\(codings)"])
  }
}
