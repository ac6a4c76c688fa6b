import CNghttp2

/// Why an HTTP/2 session has failed, or cannot open another stream.
package enum HTTP2Error: Error, Equatable, CustomStringConvertible {
  /// The peer sent no HTTP/2 connection preface.
  case notHTTP2
  /// The peer sent more control frames than `FloodGuard` or nghttp2 allows, or headers far over the size limit.
  case flooded
  /// Any other nghttp2 error, with its code and text.
  case library(code: Int, String)
  /// All stream ids of the connection are used.
  case noMoreStreams

  init(code: Int) {
    switch Int32(code) {
    case NGHTTP2_ERR_BAD_CLIENT_MAGIC.rawValue: self = .notHTTP2
    case NGHTTP2_ERR_FLOODED.rawValue: self = .flooded
    case NGHTTP2_ERR_STREAM_ID_NOT_AVAILABLE.rawValue: self = .noMoreStreams
    default: self = .library(code: code, String(cString: nghttp2_strerror(Int32(code))))
    }
  }

  package var description: String {
    switch self {
    case .notHTTP2: "the peer does not speak HTTP/2"
    case .flooded: "the peer sent too many HTTP/2 control frames, or far too large headers"
    case .library(let code, let text): "HTTP/2 failed: \(text) (\(code))"
    case .noMoreStreams: "the connection has used all its stream ids"
    }
  }
}

/// An HTTP/2 error code (RFC 9113 section 7).
package struct HTTP2ErrorCode: RawRepresentable, Equatable, Sendable {
  package let rawValue: UInt32
  package init(rawValue: UInt32) { self.rawValue = rawValue }

  package static let noError = Self(rawValue: 0)
  static let protocolError: HTTP2ErrorCode = Self(rawValue: 1)
  package static let internalError = Self(rawValue: 2)
  package static let flowControlError = Self(rawValue: 3)
  package static let refusedStream = Self(rawValue: 7)
  package static let cancel = Self(rawValue: 8)
  package static let enhanceYourCalm = Self(rawValue: 11)
}
