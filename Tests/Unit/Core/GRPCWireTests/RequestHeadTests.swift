import GRPCWire
import Testing

@Suite struct RequestHeadTests {
  private func head(
    _ method: String = "POST", type: String? = "application/grpc", encoding: String? = nil,
    timeout: String? = nil
  ) -> RequestHead {
    var head = RequestHead()
    (head.method, head.path) = (method, "/a.B/C")
    (head.contentType, head.encoding, head.timeout) = (type, encoding, timeout)
    return head
  }

  @Test(arguments: [
    "application/grpc", "application/grpc+proto", "application/grpc;charset=utf-8",
    "application/grpc+proto; a=b", "Application/GRPC", "application/grpc ;x=y",
  ])
  func `a gRPC content type is accepted`(type: String) {
    #expect(head(type: type).verdict(isKnown: true) == .accept(timeout: nil))
  }

  @Test(arguments: [
    nil, "", "text/html", "application/json", "application/grpc-web", "application/grpc+json",
    "application/grpcx", "xapplication/grpc", ";application/grpc",
  ])
  func `any other content type gets HTTP 415`(type: String?) {
    #expect(head(type: type).verdict(isKnown: true) == .refuseHTTP(status: 415))
  }

  @Test(arguments: ["GET", "PUT", "post", "HEAD", "", "CONNECT"])
  func `any other method than POST gets HTTP 405`(method: String) {
    #expect(head(method).verdict(isKnown: true) == .refuseHTTP(status: 405))
  }

  @Test func `an unknown path is UNIMPLEMENTED`() {
    guard case .refuse(let status, let headers) = head().verdict(isKnown: false) else {
      Issue.record("not refused")
      return
    }
    #expect(status.code == .unimplemented)
    #expect(headers.isEmpty)
  }

  @Test func `an unknown encoding is UNIMPLEMENTED, with a list of the supported ones`() {
    guard case .refuse(let status, let headers) = head(encoding: "zstd").verdict(isKnown: true)
    else {
      Issue.record("not refused")
      return
    }
    #expect(status.code == .unimplemented)
    #expect(headers["grpc-accept-encoding"] == "identity,deflate,gzip")
    #expect(head(encoding: "identity").verdict(isKnown: true) == .accept(timeout: nil))
  }

  @Test func `a timeout is parsed, and a malformed one is INTERNAL`() {
    #expect(head(timeout: "5S").verdict(isKnown: true) == .accept(timeout: .seconds(5)))
    guard case .refuse(let status, _) = head(timeout: "5x").verdict(isKnown: true) else {
      Issue.record("not refused")
      return
    }
    #expect(status.code == .internal)
  }

  @Test func `binary metadata that is not base64 is INTERNAL`() {
    let bad = Metadata([("trace-bin", "!!")])
    guard case .refuse(let status, _) = head().verdict(isKnown: true, metadata: bad) else {
      Issue.record("not refused")
      return
    }
    #expect(status.code == .internal)
    let good = Metadata([("trace-bin", "AQI"), ("other", "!!")])
    #expect(head().verdict(isKnown: true, metadata: good) == .accept(timeout: nil))
  }

  @Test(.timeLimit(.minutes(1)))
  func `20,000 binary headers with the same name are checked within a minute`() {
    let many = Metadata([(String, String)](repeating: ("trace-bin", "AQI"), count: 20_000))
    #expect(head().verdict(isKnown: true, metadata: many) == .accept(timeout: nil))
  }
}
