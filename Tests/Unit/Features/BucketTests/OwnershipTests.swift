import Bucket
import ClusterProtocol
import CommitLog
import Maintenance
import Replication
import LogState
import Testing

struct OwnershipTests {
  let store = MemoryStore()

  /// The owner, with the first of its records only in the bucket.
  private func evicting() throws -> OnlyServer {
    let server = try OnlyServer(store, evicts: true)
    server.append(8)
    server.run()
    try #require(server.replica.engine.evictedThrough > 0)
    return server
  }

  @Test func `a take-over by an empty cluster keeps the last restore point until it is discarded`()
    throws
  {
    _ = try evicting()
    let last = try #require(RestoreMarker.all(in: store).last)
    let empty = try OnlyServer(store)
    #expect(empty.status.advice.contains("restore --from-bucket"))
    #expect(empty.ask(.takeOver) == .done)
    empty.append()
    empty.run()
    #expect(empty.status.kept.map(\.point) == [last])
    #expect(try OnlyServer(store, restoring: last, evicts: true).read() == Array(0..<8))
    #expect(empty.ask(.discard("1-1-1")) != .done)
    #expect(empty.ask(.discard(last.name)) == .done)
    #expect(store.names("").allSatisfy { ObjectName($0)?.owner != 1 && !$0.hasPrefix("kept/") })
  }

  @Test(arguments: [false, true])
  func `a take-over keeps a point only if the restored history lacks it`(isOutdated: Bool) throws {
    let first = try evicting()
    let second = try OnlyServer(store, restoring: RestoreMarker.all(in: store).last)
    if isOutdated {
      first.append()
      first.run()
    }
    #expect(second.ask(.takeOver) == .done)
    #expect(second.status.kept.count == (isOutdated ? 1 : 0))
  }

  @Test func `a take-over uses no number again whose claim is lost`() throws {
    _ = try evicting()
    store.objects["owners/1"] = nil
    let empty = try OnlyServer(store)
    #expect(empty.ask(.takeOver) == .done)
    #expect(store.names("owners/") == ["owners/2"])
    #expect(empty.status.kept.count == 1)
  }

  @Test func `a copy at a new address uploads beside its original, and neither deletes`() throws {
    let original = try evicting()
    let before = Set(store.names(""))
    let copy = try OnlyServer(store, address: "b:1", copyOf: original, evicts: true)
    copy.truncate(before: 8)
    for server in [copy, original] {
      server.append()
      server.run()
      #expect(server.status.phase == .current && server.status.isDisputed)
    }
    #expect(before.isSubset(of: store.names("")))
    #expect(try RestoreChoices(in: store).disputed.map(\.manifest.owner) == [1, 2])
    #expect(copy.ask(.takeOver) == .done)
    original.run()
    #expect(!copy.status.isDisputed && original.status.phase == .notOwned)
    #expect(try original.read() == Array(0..<9))
  }

  @Test func `a restart at the same address is no dispute`() throws {
    let restarted = try OnlyServer(store, copyOf: evicting(), evicts: true)
    #expect(restarted.status.phase == .current)
    #expect(store.names("owners/") == ["owners/1"])
  }

  @Test func `a copy with a key that only reads changes nothing, and stops evicting`() throws {
    let original = try evicting()
    store.denies = { method, _ in method == "PUT" || method == "DELETE" }
    let copy = try OnlyServer(store, address: "b:1", copyOf: original, evicts: true)
    #expect(copy.status.phase == .notOwned)
    #expect(!copy.replica.applied.bucket.isOwned)
  }

  @Test func `a copy that cannot reach the store still knows of its move after a restart`() throws {
    let original = try OnlyServer(store)
    store.denies = { _, _ in true }
    let first = try OnlyServer(store, address: "b:1", copyOf: original)
    try #require(first.replica.applied.members.map(\.address) == ["b:1"])
    store.denies = { _, _ in false }
    let second = try OnlyServer(store, address: "b:1", copyOf: first)
    #expect(second.status.phase == .current && second.status.isDisputed)
  }

  @Test func `a take-over keeps the point of an owner that has made none of its own`() throws {
    _ = try evicting()
    let last = try #require(RestoreMarker.all(in: store).last)
    store.denies = { $0 == "PUT" && $1.hasPrefix("restore-points/") }
    #expect(try OnlyServer(store, restoring: last).ask(.takeOver) == .done)
    store.denies = { _, _ in false }
    let empty = try OnlyServer(store)
    #expect(empty.ask(.takeOver) == .done)
    #expect(empty.status.kept.first?.point == last)
  }

  @Test func `an emptied bucket is taken over once the evicted records are given up`() throws {
    let server = try evicting()
    store.objects = [:]
    server.run()
    #expect(server.status.damaged.map(\.object) == ["owners/1"])
    let end = server.replica.engine.evictedEnd.defaultOffset
    let why = String(describing: try #require(server.ask(.takeOver)))
    #expect(why.hasPrefix("refused") && why.contains("(before offset \(end))"))
    server.truncate(before: end)
    #expect(server.ask(.takeOver) == .done)
    let restored = try OnlyServer(store, restoring: RestoreMarker.all(in: store).last)
    #expect(try restored.read() == Array(UInt8(end)..<8))
  }

  @Test func `shared claims leave the claims before them in force`() {
    let names = ["1", "2", "3", "3-shared", "3-disputed", "10-shared", "x", "4-other"].map {
      "owners/" + $0
    }
    let owners = BucketOwners(names)
    #expect(Array(owners.inForce) == [2, 3])
    #expect(owners.isDisputed && owners.last == 10)
    #expect(Array(BucketOwners(names + ["owners/11"]).inForce) == [11])
  }
}
