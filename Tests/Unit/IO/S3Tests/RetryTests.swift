import CommitLog
import Testing

@testable import S3

struct RetryTests {
  private let world = FakeWorld()

  @Test(arguments: [
    (503, "SlowDown"), (409, "ConditionalRequestConflict"), (400, "RequestTimeout"),
    (400, "BadDigest"), (200, "InternalError"), (400, "KMS.ThrottlingException"),
    (400, "RequestLimitExceeded"),
  ])
  func `a write is repeated after a transient error, three times at most`(status: Int, code: String)
    throws
  {
    let (store, error): (S3Store, S3Response) = (try world.store(), .error(status, code))
    world.answer(error, error, error, .ok(), error, error, error, error, .ok())
    try store.put("a", [1])
    let failure = #expect(throws: ObjectStoreError.self) { try store.put("b", [1]) }
    #expect(failure?.kind == .unavailable)
    #expect(failure?.description.hasSuffix("the store answers \(status) \(code)") == true)
    #expect(world.requests.count == 8)
  }

  @Test func `a 200 with an error is repeated for a deletion and a list, but is an object's text`()
    throws
  {
    let (store, late): (S3Store, S3Response) = (try world.store(), .error(200, "InternalError"))
    world.answer(late, .ok(), late, .page(("a", "<Error>no root</Error>")), late)
    try store.delete("a")
    #expect(try store.list("", after: nil).items == [ObjectList.Item(name: "a", size: 1)])
    #expect(try store.get("a", range: nil) == late.body)
    #expect(world.methods == ["DELETE", "DELETE", "GET", "GET", "GET"])
  }

  @Test func `a write that is refused with 429 is repeated a second later`() throws {
    world.answer(.error(429, "TooManyRequests"), .ok())
    try world.store().put("a", [1])
    #expect((1000...1100).contains(world.sleptMilliseconds))
  }

  @Test func `a cancelled store does not pause`() throws {
    let store: S3Store = try world.store()
    world.answer(.error(429, "TooManyRequests"))
    store.cancel()
    #expect(throws: ObjectStoreError.self) { try store.put("a", [1]) }
    #expect(world.sleptMilliseconds == 0)
  }

  @Test func `a broken connection is replaced, and an untrusted one names bucket.ca`() throws {
    world.answer { _ throws(TransportFailure) in throw TransportFailure(text: "x", cause: .broken) }
    world.answer { _ throws(TransportFailure) in
      throw TransportFailure(text: "y", cause: .untrustedHost)
    }
    let failure = #expect(throws: ObjectStoreError.self) { try world.store().delete("a") }
    #expect(failure?.kind == .denied)
    #expect(failure?.description.contains("y; check bucket.ca") == true)
  }

  @Test(arguments: [
    (TransportFailure.Cause.broken, 4), (.proxyStatus(503), 4), (.timedOut, 2), (.lasting, 1),
    (.proxyStatus(407), 1), (.untrustedProxy, 1),
  ])
  func `the store and each source of keys get as many attempts as can help`(
    cause: TransportFailure.Cause, attempts: Int
  ) throws {
    let sources: [[String: String]] = [
      ["AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b"], [:],
      ["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "/key"],
      ["AWS_WEB_IDENTITY_TOKEN_FILE": try world.write("token", "t"), "AWS_ROLE_ARN": "r"],
    ]
    for variables in sources {
      let world = FakeWorld()
      for _ in 0..<5 {
        world.answer { _ throws(TransportFailure) in throw TransportFailure(text: "x", cause: cause)
        }
      }
      var options: S3Options = try world.options(variables)
      options.usesInstanceRole = true
      let store = try S3Store(options, runtime: world.runtime)
      let failure = #expect(throws: ObjectStoreError.self) { try store.delete("a") }
      #expect(world.requests.count == attempts)
      #expect(
        failure?.description.contains("hop limit") == (variables.isEmpty && cause == .timedOut))
    }
  }

  @Test func `a refused time is replaced by the store's`() throws {
    var skewed: S3Response = .error(403, "RequestTimeTooSkewed")
    skewed.date = FakeWorld.start + 3600
    world.answer(skewed, .ok())
    try world.store().delete("a")
    #expect(
      world.requests.map { $0.headers["x-amz-date"] } == ["20130524T000000Z", "20130524T010000Z"])
  }

  @Test(arguments: [
    (404, "NoSuchKey", "", ObjectStoreError.Kind.missing, "404 NoSuchKey"),
    (403, "InvalidObjectState", "", .archived, "restore it"),
    (403, "AccessDenied", "", .denied, "AWS_ACCESS_KEY_ID needs the right s3:GetObject"),
    (403, "AccessDenied", "not authorized to perform: kms:Decrypt", .denied, "kms:GenerateDataKey"),
    (400, "KMS.DisabledException", "", .denied, "must be enabled"),
    (400, "XMinioAdminBucketQuotaExceeded", "", .denied, "raise the bucket's quota"),
    (403, "ObjectLockedByBucketPolicy", "", .denied, "remove the lock"),
    (400, "ExpiredToken", "for the-secret", .denied, "(for ***); renew"),
  ])
  func `a lasting refusal is not repeated, and names its remedy`(
    status: Int, code: String, message: String, kind: ObjectStoreError.Kind, text: String
  ) throws {
    world.answer(.error(status, code, message))
    let failure = #expect(throws: ObjectStoreError.self) { try world.store().get("a", range: nil) }
    #expect(failure?.kind == kind)
    #expect(failure?.description.contains(text) == true)
    #expect(world.requests.count == 1)
  }
}
