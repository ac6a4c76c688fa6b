import CommitLog
import Testing

@testable import S3

struct SignatureTests {
  private func signature(_ request: S3Request) throws -> String {
    let key: S3Credentials = try #require(
      S3Credentials(keyID: "id", secret: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", token: nil))
    let scope = S3Request.Scope(
      host: "examplebucket.s3.amazonaws.com", region: "us-east-1", service: "s3")
    let signed: S3Request = request.signed(by: key, for: scope, time: FakeWorld.start)
    return String(try #require(signed.headers["authorization"]).suffix(64))
  }

  @Test func `the examples of S3's reference get their signatures`() throws {
    #expect(
      try signature(S3Request("GET", path: "/test.txt", headers: ["range": "bytes=0-9"]))
        == "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41")
    #expect(
      try signature(S3Request("GET", path: "/", query: ["prefix": "J", "max-keys": "2"]))
        == "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7")
    let put = S3Request(
      "PUT", path: "/test$file.text",
      headers: [
        "date": "Fri, 24 May 2013 00:00:00 GMT", "x-amz-storage-class": "REDUCED_REDUNDANCY",
      ], body: Array("Welcome to Amazon S3.".utf8))
    #expect(
      try signature(put) == "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd")
  }

  @Test func `Google's signature is that of curl --aws-sigv4 goog`() throws {
    let key: S3Credentials = try #require(S3Credentials(keyID: "id", secret: "secret", token: nil))
    let scope = S3Request.Scope(
      host: "store.example", region: "auto", service: "storage", dialect: .google)
    let request = S3Request("PUT", path: "/logs/a", headers: ["x-goog-if-generation-match": "0"])
    #expect(
      request.signed(by: key, for: scope, time: FakeWorld.start).headers["authorization"]
        == "GOOG4-HMAC-SHA256 Credential=id/20130524/auto/storage/goog4_request, "
        + "SignedHeaders=host;x-goog-content-sha256;x-goog-date;x-goog-if-generation-match, "
        + "Signature=e24d4a7a4af35297edcf1301ca33e8231b254ac088bf1ed6debb844f71a676d1")
  }

  @Test(arguments: [
    "https://storage.googleapis.com/logs/p", "https://logs.storage.googleapis.com/p",
  ])
  func `Google's store gets its own condition, and no header of AWS`(url: String) throws {
    let world = FakeWorld()
    world.answer(.ok(), .page())
    let store: S3Store = try world.store(url: url)
    try store.put("a", [1])
    _ = try store.list("", after: nil)
    #expect(world.requests[0].url == url + "/a")
    #expect(
      world.requests[0].headers.keys.sorted() == [
        "authorization", "content-md5", "content-type", "host", "x-goog-content-sha256",
        "x-goog-date", "x-goog-if-generation-match",
      ])
    #expect(world.requests[1].url.hasSuffix("?list-type=2&prefix=p%2F"))
  }

  @Test func `an upload has its MD5 and a condition, and both are signed`() throws {
    let world = FakeWorld()
    world.answer(.ok())
    try world.store().put("a", Array("abc".utf8))
    let headers: [String: String] = world.requests[0].headers
    // RFC 1321, section A.5.
    #expect(headers["content-md5"] == "kAFQmDzST7DWlj99KOF/cg==")
    #expect(headers["if-none-match"] == "*")
    #expect(
      headers["authorization"]?.contains("=content-md5;content-type;host;if-none-match;") == true)
  }
}
