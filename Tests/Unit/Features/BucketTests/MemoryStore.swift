import CommitLog

/// A store in memory, for tests with one thread.
final class MemoryStore: ObjectStore, @unchecked Sendable {
  var objects: [String: [UInt8]] = [:]
  var archived: Set<String> = []
  /// Whether a request with this method and name is denied.
  var denies: (String, String) -> Bool = { _, _ in false }
  var comparesChecksums = false
  private(set) var storedBytes = 0
  private(set) var readBytes = 0

  func names(_ prefix: String) -> [String] { objects.keys.filter { $0.hasPrefix(prefix) }.sorted() }

  func verifiesUploads() -> Bool { comparesChecksums }

  func put(_ name: String, _ bytes: [UInt8]) throws(ObjectStoreError) {
    try allow("PUT", name)
    guard objects[name] == nil else { throw ObjectStoreError(.exists, name) }
    objects[name] = bytes
    storedBytes += bytes.count
  }

  func get(_ name: String, range: Range<UInt64>?) throws(ObjectStoreError) -> [UInt8] {
    try allow("GET", name)
    guard let all = objects[name] else { throw ObjectStoreError(.missing, name) }
    if archived.contains(name) { throw ObjectStoreError(.archived, name) }
    let bytes = range.map { Array(all.dropFirst(Int($0.lowerBound)).prefix($0.count)) } ?? all
    readBytes += bytes.count
    return bytes
  }

  func list(_ prefix: String, after: String?) throws(ObjectStoreError) -> ObjectList {
    try allow("LIST", prefix)
    let items = names(prefix).filter { $0 > after ?? "" }.map {
      ObjectList.Item(
        name: $0, size: UInt64(objects[$0]?.count ?? 0), isArchived: archived.contains($0))
    }
    return ObjectList(items: Array(items.prefix(5)), hasMore: items.count > 5)
  }

  func delete(_ name: String) throws(ObjectStoreError) {
    try allow("DELETE", name)
    objects[name] = nil
  }

  private func allow(_ method: String, _ name: String) throws(ObjectStoreError) {
    if denies(method, name) { throw ObjectStoreError(.denied, "\(method) \(name) is denied") }
  }
}
