import Bucket
import Replication
import Testing

struct UploadTests {
  let store = MemoryStore()

  @Test(arguments: [("GET", "packs/"), ("PUT", "checkpoints/"), ("GET", "manifests/")])
  func `a failure that lasts stores the records once`(method: String, prefix: String) throws {
    let server = try OnlyServer(store)
    let (old, before) = (Set(store.names("")), store.storedBytes)
    store.denies = { $0 == method && $1.hasPrefix(prefix) && !old.contains($1) }
    server.append(2)
    server.run(seconds: 30)
    #expect(server.status.phase == .failing)
    #expect((20_000..<30_000).contains(store.storedBytes - before))
    store.denies = { _, _ in false }
    server.run()
    #expect(try OnlyServer(store, restoring: RestoreMarker.all(in: store).last).read() == [0, 1])
  }

  @Test(arguments: [false, true])
  func `an upload is read back whole unless the store compares checksums`(compares: Bool) throws {
    store.comparesChecksums = compares
    let server = try OnlyServer(store, checkedBytes: 0)
    server.append(10)
    server.run()
    #expect(server.status.phase == .current)
    #expect((store.readBytes > 100_000) == !compares)
  }

  @Test func `only a forced save makes a restore point without changes`() throws {
    let server = try OnlyServer(store)
    let first = server.status.restoreIndex
    #expect(server.ask(.save(isForced: false)) == .done)
    #expect(server.status.restoreIndex == first)
    #expect(server.ask(.save(isForced: true)) == .done)
    #expect(server.status.restoreIndex > first)
  }
}
