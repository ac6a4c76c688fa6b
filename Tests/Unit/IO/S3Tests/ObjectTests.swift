import CommitLog
import Testing

@testable import S3

struct ObjectTests {
  private let world = FakeWorld()
  private let large: [UInt8] = Array(repeating: 7, count: 256 << 10)
  private let exists: S3Response = .error(412, "PreconditionFailed")

  private func start(tag: String) -> S3Response {
    S3Response(status: 206, body: [7], range: "bytes 0-0/\(large.count)", tag: "\"\(tag)\"")
  }

  @Test func `an object that exists with the same MD5 is not downloaded`() throws {
    world.answer(exists, start(tag: try #require(Digest.md5(large)).hex))
    try world.store().put("a", large)
    #expect(world.requests.map { $0.headers["range"] } == [nil, "bytes=0-0"])
  }

  @Test func `an object with another ETag is compared by its bytes`() throws {
    let store: S3Store = try world.store()
    world.answer(exists, start(tag: "encrypted"), S3Response(status: 200, body: large))
    try store.put("a", large)
    world.answer(exists, start(tag: "encrypted"), .ok("other"))
    #expect(#expect(throws: ObjectStoreError.self) { try store.put("a", large) }?.kind == .exists)
  }

  @Test func `an object of an archive class counts as archived until a restore has finished`()
    throws
  {
    func entry(_ name: String, _ storage: String, restoring: Bool? = nil) -> (String, String) {
      let status: String? = restoring.map {
        "<RestoreStatus><IsRestoreInProgress>\($0)</IsRestoreInProgress></RestoreStatus>"
      }
      return (name, "<StorageClass>\(storage)</StorageClass>" + (status ?? ""))
    }
    world.answer(
      .page(entry("a", "GLACIER")),
      .page(
        entry("a", "GLACIER"), entry("b", "DEEP_ARCHIVE"), entry("c", "GLACIER", restoring: true),
        entry("d", "GLACIER", restoring: false), entry("e", "GLACIER_IR"), entry("f", "ARCHIVE")))
    let items: [ObjectList.Item] = try world.store().list("", after: nil).items
    #expect(items.map(\.isArchived) == [true, true, true, false, false, false])
    #expect(
      world.requests.map { $0.headers["x-amz-optional-object-attributes"] } == [
        nil, "RestoreStatus",
      ])
  }

  @Test func `a store that cannot list restores still lists archived objects`() throws {
    world.answer(
      .page(("a", "<StorageClass>GLACIER</StorageClass>")), .error(501, "NotImplemented"))
    #expect(try world.store().list("", after: nil).items.map(\.isArchived) == [true])
  }

  @Test func `a store verifies uploads once it has refused a wrong checksum`() throws {
    let store: S3Store = try world.store()
    world.answer(.error(403, "AccessDenied"), .error(400, "BadDigest"))
    #expect((0..<3).map { _ in store.verifiesUploads() } == [false, true, true])
    #expect(world.methods == ["PUT", "PUT"])
    let probe: HTTPRequest = world.requests[1]
    #expect(probe.url.hasPrefix("https://store.example/logs/p/check-"))
    #expect(probe.headers["content-md5"] != Digest.md5(probe.body)?.base64)
    #expect(probe.headers["x-amz-content-sha256"] == Digest.sha256(probe.body).hex)
  }

  @Test(arguments: [200, 412])
  func `a probe that the store has accepted is deleted, and not repeated`(status: Int) throws {
    let store: S3Store = try world.store()
    world.answer(S3Response(status: status), .error(403, "AccessDenied"))
    #expect((0..<2).map { _ in store.verifiesUploads() } == [false, false])
    #expect(world.methods == ["PUT", "DELETE"])
    #expect(world.requests[0].url == world.requests[1].url)
  }

  @Test func `a check fails if a new object cannot be read, although the owner can`() throws {
    world.answer(
      .page(("owners/1", "")), .ok("owner"), .ok(),
      .error(403, "AccessDenied", "no policy allows kms:Decrypt"), .ok())
    let failure = #expect(throws: ObjectStoreError.self) {
      try world.store().check(owners: "owners/")
    }
    #expect(failure?.kind == .denied)
    #expect(failure?.description.contains("needs the rights kms:GenerateDataKey") == true)
    #expect(world.methods == ["GET", "GET", "PUT", "GET", "DELETE"])
    #expect(Set(world.requests[2...].map(\.url)).count == 1)
  }

  @Test func `a check fails if a new object comes back damaged`() throws {
    world.answer(.page(), .ok(), .ok("other"))
    world.answer { [world] _ in
      S3Response(status: 206, body: Array(world.requests[1].body.dropFirst()), range: "bytes 1-")
    }
    let failure = #expect(throws: ObjectStoreError.self) {
      try world.store().check(owners: "owners/")
    }
    #expect(failure?.description.contains("damaged bytes") == true)
  }
}
