import Protobuf

/// The request headers that gRPC defines. A missing `te: trailers` is accepted, as most servers do: this header only
/// detects proxies that drop trailers.
package struct RequestHead: Equatable, Sendable {
  package var method = ""
  package var path = ""
  package var contentType: String?
  package var encoding: String?
  package var timeout: String?

  package init() {}

  /// Whether `encoding` is a compression that servers decode.
  package var isCompressed: Bool {
    encoding.map { $0.isExactly("gzip") || $0.isExactly("deflate") } ?? false
  }

  /// How a server responds to the headers of a request.
  package enum Verdict: Equatable, Sendable {
    /// Start the call. Without a timeout the call has no deadline.
    case accept(timeout: Duration?)
    /// Respond with this HTTP status, because the request is not gRPC.
    case refuseHTTP(status: Int)
    /// Respond with this status and these headers in a trailers-only response.
    case refuse(Status, headers: Metadata)
  }

  /// Decides how to respond to the request headers. Of several errors, only the most basic one is reported.
  ///
  /// - Parameter isKnown: whether the server has a method with this path.
  /// - Parameter metadata: all other headers. The values of "-bin" headers must be base64.
  package func verdict(isKnown: Bool, metadata: Metadata = Metadata()) -> Verdict {
    guard method.isExactly("POST") else { return .refuseHTTP(status: 405) }
    guard let contentType, Self.isGRPC(contentType) else { return .refuseHTTP(status: 415) }
    guard isKnown else {
      return .refuse(Status(.unimplemented, "there is no method \(path)"), headers: Metadata())
    }
    if let encoding, !encoding.isExactly("identity"), !isCompressed {
      return .refuse(
        Status(.unimplemented, "grpc-encoding \(encoding) is not supported"),
        headers: Metadata([("grpc-accept-encoding", "identity,deflate,gzip")]))
    }
    for entry in metadata.entries where entry.name.hasSuffix("-bin") {
      // Check each header separately: a lookup by name would take quadratic time if a client repeats a name many times.
      guard Metadata.binaryValues(joined: entry.value) != nil else {
        return .refuse(
          Status(.internal, "the value of \(entry.name) is not base64"), headers: Metadata())
      }
    }
    guard let timeout else { return .accept(timeout: nil) }
    guard let duration = GRPCTimeout.parse(timeout) else {
      return .refuse(
        Status(.internal, "grpc-timeout \"\(timeout)\" is malformed"), headers: Metadata())
    }
    return .accept(timeout: duration)
  }

  /// Whether the type is "application/grpc" or "application/grpc+proto", with or without parameters.
  package static func isGRPC(_ contentType: String) -> Bool {
    // Fast path: nearly every client sends exactly this text.
    if contentType.isExactly("application/grpc") { return true }
    let type = Substring(contentType.utf8.prefix { $0 != UInt8(ascii: ";") }).trimmingSpaces()
    return type.lowercased().isExactly("application/grpc")
      || type.lowercased().isExactly("application/grpc+proto")
  }
}
