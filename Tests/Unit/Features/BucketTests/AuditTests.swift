import Bucket
import CommitLog
import Replication
import LogState
import Testing

struct AuditTests {
  enum Fault: CaseIterable { case lost, damaged, archived, forbidden }

  let store = MemoryStore()

  private func largest(_ prefix: String) throws -> String {
    try #require(
      store.names(prefix).max { store.objects[$0]?.count ?? 0 < store.objects[$1]?.count ?? 0 })
  }

  private func flipBit(of name: String) throws {
    let middle = try #require(store.objects[name]).count / 2
    store.objects[name]?[middle] ^= 1
  }

  @Test(arguments: ["packs/", "checkpoints/", "manifests/"], Fault.allCases)
  func `the leader finds and replaces an object that a restore could not use`(
    kind: String, fault: Fault
  ) throws {
    let server = try OnlyServer(store)
    server.append(2)
    server.run()
    let name = try largest(kind)
    switch fault {
    case .lost: store.objects[name] = nil
    case .damaged: try flipBit(of: name)
    case .archived: store.archived = [name]
    case .forbidden: break
    }
    store.denies = { $0 == "PUT" || fault == .forbidden && $0 == "GET" && $1 == name }
    server.run(seconds: 14)
    #expect(server.status.damaged.map(\.object) == [name])
    store.denies = { fault == .forbidden && $0 == "GET" && $1 == name }
    server.run()
    #expect(server.status.phase == .current && store.objects[name] == nil)
    #expect(try OnlyServer(store, restoring: RestoreMarker.all(in: store).last).read() == [0, 1])
  }

  @Test func `a key that the store refuses is a failure, and no damage`() throws {
    let server = try OnlyServer(store)
    store.denies = { _, _ in true }
    server.run()
    #expect(server.status.phase == .failing && server.status.damaged.isEmpty)
  }

  @Test func `the audit reads no more than its budget and one object`() throws {
    let server = try OnlyServer(store, checkedBytes: 24 * 30_000)
    server.append(2)
    server.run()
    let before = store.readBytes
    server.run(seconds: 100)
    #expect((30_000..<55_000).contains(store.readBytes - before))
  }

  @Test func `a server does not evict its copy of a damaged object`() throws {
    let first = try OnlyServer(store, checkedBytes: 0)
    first.append(8)
    first.run()
    try flipBit(of: largest("packs/"))
    store.denies = { method, _ in method == "PUT" }
    let server = try OnlyServer(store, copyOf: first, evicts: true)
    #expect(server.replica.engine.evictedThrough == 0)
    store.denies = { _, _ in false }
    server.run(seconds: 16)
    #expect(server.replica.engine.evictedThrough > 0)
    #expect(try server.read() == Array(0..<8))
  }

  @Test func `fetching records back does not make them count as given up for an earlier reader`()
    throws
  {
    let first = try OnlyServer(store)
    first.append(2)
    first.run()
    store.denies = { $0 == "GET" && $1.hasPrefix("packs/") }
    let server = try OnlyServer(store, restoring: RestoreMarker.all(in: store).last)
    let (engine, state) = (server.replica.engine, server.replica.applied)
    let (end, packs) = (engine.evictedEnd, try #require(engine.manifest).packs)
    store.denies = { _, _ in false }
    server.run()
    try #require(engine.evictedThrough == 0)
    var needed = NeededRecords()
    for pack in packs { needed.add(pack, upTo: end, state.logs, defaultStart: 0, engine) }
    #expect(needed.description == "the log \"default\" (before offset 2)")
  }

  @Test func `damage that no server can repair is known after a restart`() throws {
    let first = try OnlyServer(store, evicts: true)
    first.append(8)
    first.run()
    let name = try largest("packs/")
    try flipBit(of: name)
    first.run(seconds: 14)
    let server = try OnlyServer(store, copyOf: first, evicts: true, checkedBytes: 0)
    #expect(server.status.phase == .damaged && server.status.detail.hasPrefix(name))
  }
}
