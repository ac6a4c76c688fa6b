import GRPCWire
import HTTP2

/// Prebuilt response headers, one set for each event loop.
final class ResponseHeaders {
  /// Response headers, sent before the first message.
  let begin = HTTP2HeaderList([":status": "200", "content-type": "application/grpc"])
  /// The same for the first response of a connection, and for a call with compressed requests.
  let beginWithEncodings: HTTP2HeaderList = HTTP2HeaderList([
    ":status": "200", "content-type": "application/grpc",
    "grpc-accept-encoding": "identity,deflate,gzip",
  ])
  /// Trailers of a successful call.
  let ok = HTTP2HeaderList(["grpc-status": "0"])

  func trailers(_ status: Status) -> HTTP2HeaderList {
    let list = HTTP2HeaderList()
    for entry in status.trailers().entries { list.append(entry.name, entry.value) }
    return list
  }

  /// A Trailers-Only response: a single HEADERS frame with the status, for a call without response messages.
  func trailersOnly(_ status: Status, extra: Metadata = Metadata()) -> HTTP2HeaderList {
    let list = HTTP2HeaderList([
      ":status": "200", "content-type": "application/grpc",
      "grpc-accept-encoding": "identity,deflate,gzip",
    ])
    for entry in extra.entries where entry.name != "grpc-accept-encoding" {
      list.append(entry.name, entry.value)
    }
    for entry in status.trailers().entries { list.append(entry.name, entry.value) }
    return list
  }

  /// A plain HTTP response, for a request that is not gRPC.
  func http(status: Int) -> HTTP2HeaderList {
    let list = HTTP2HeaderList()
    list.append(":status", "\(status)")
    if status == 405 { list.append("allow", "POST") }
    list.append("date", HTTPDate.now)
    list.append("content-length", "0")
    return list
  }
}
