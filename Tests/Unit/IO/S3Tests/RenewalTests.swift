import CommitLog
import Foundation
import Synchronization
import Testing

@testable import S3

struct RenewalTests {
  private let world = FakeWorld()
  private let container: [String: String] = ["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "/key"]

  private func renewed(_ runtime: S3Runtime? = nil) throws -> RenewedKey {
    RenewedKey(try KeyChain(world.options(container)).source(), runtime: runtime ?? world.runtime)
  }

  @Test(arguments: [("01:00:00", 2700), ("00:10:00", 300)])
  func `a key is renewed 15 minutes before its end, or after half of a short life`(
    end: String, due: Int
  ) throws {
    let keys: RenewedKey = try renewed()
    world.answer(.key("a", until: end), .key("b", until: "09:00:00"))
    #expect(try keys.current().keyID == "a")
    world.pass(seconds: due - 1)
    #expect(try keys.current().keyID == "a")
    world.pass(seconds: 1)
    #expect(try keys.current().keyID == "b")
  }

  @Test func `after a failed renewal the old key serves until it expires`() throws {
    let keys: RenewedKey = try renewed()
    world.answer(.key("a"))
    _ = try keys.current()
    world.pass(seconds: 3500)
    for _ in 0..<100 {
      #expect(try keys.current().keyID == "a")
      world.pass(seconds: 1)
    }
    // After pauses of 1, 2, 4 and 8 s, and then each 16 s.
    #expect(world.requests.count == 1 + 10)
    let reason: String =
      "there is no new key from the container endpoint http://169.254.170.2: no answer"
    #expect(throws: ObjectStoreError(.unavailable, reason)) { try keys.current() }
    world.answer(.key("b", until: "02:00:00"))
    world.pass(seconds: 16)
    #expect(try keys.current().keyID == "b")
    #expect(keys.fault == nil)
  }

  @Test func `requests do not wait for a renewal, and start only one`() throws {
    final class Held: Sendable {
      let work: Mutex<[@Sendable () -> Void]?> = Mutex(nil)
    }
    let held = Held()
    var runtime: S3Runtime = world.runtime
    runtime.detach = { work in
      if held.work.withLock({ $0?.append(work) }) == nil { work() }
    }
    let keys: RenewedKey = try renewed(runtime)
    world.answer(.key("a"), .key("b", until: "02:00:00"))
    _ = try keys.current()
    held.work.withLock { $0 = [] }
    world.pass(seconds: 3000)
    #expect(try (0..<3).map { _ in try keys.current().keyID } == ["a", "a", "a"])
    let started: [@Sendable () -> Void] = held.work.withLock { $0 ?? [] }
    try #require(started.count == 1)
    started[0]()
    #expect(try keys.current().keyID == "b")
  }

  @Test func `threads without a key share one renewal`() throws {
    var runtime: S3Runtime = world.runtime
    runtime.detach = S3Runtime.system().detach
    let keys: RenewedKey = try renewed(runtime)
    world.answer(.key("a"))
    DispatchQueue.concurrentPerform(iterations: 16) { _ in
      _ = try? keys.current()
    }
    #expect(try keys.current().keyID == "a")
    #expect(world.requests.count == 1)
  }

  @Test func `a key that the store calls expired is replaced, but not at each refusal`() throws {
    let store = try S3Store(world.options(container), runtime: world.runtime)
    let expired: S3Response = .error(400, "ExpiredToken")
    world.answer(.key("a"), expired, .key("b"), .ok(), expired)
    try store.delete("x")
    #expect(throws: ObjectStoreError.self) { try store.delete("x") }
    #expect(world.requests.map(\.keyID) == [nil, "a", nil, "b", "b"])
    world.pass(seconds: 5)
    world.answer(expired)
    let failure = #expect(throws: ObjectStoreError.self) { try store.delete("x") }
    #expect(failure?.description.contains("in use, because there is no new key") == true)
  }

  @Test func `a key that arrives expired is left to the store's judgement`() throws {
    let keys: RenewedKey = try renewed()
    world.pass(seconds: 7200)
    world.answer(.key("a"))
    #expect(try (0..<2).map { _ in try keys.current().keyID } == ["a", "a"])
    #expect(world.requests.count == 1)
  }

  @Test func `a changed profile takes effect, and a broken one does not`() throws {
    func write(_ keyID: String) throws {
      try world.write(".aws/credentials", "aws_access_key_id=\(keyID)\naws_secret_access_key=s")
      world.pass(seconds: 10)
    }
    try write("a")
    let keys: RenewedKey = try renewed()
    var found: [String] = []
    for keyID in ["a", "b", ""] {
      try write(keyID)
      found.append(try keys.current().keyID)
    }
    #expect(found == ["a", "b", "b"])
    #expect(keys.fault?.contains("needs both") == true)
  }
}
