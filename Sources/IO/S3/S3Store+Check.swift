package import CommitLog
internal import Synchronization

extension S3Store {
  /// Tries each kind of request that a server makes. Returns warnings.
  ///
  /// If an object exists below `owners`, the contents of the prefix stay as they are, even in a store that ignores
  /// conditions: that object is written with its own bytes. Otherwise a temporary object takes its place.
  package func check(owners: String) throws(ObjectStoreError) -> [String] {
    let temporary: String = "check-" + String(UInt64.random(in: 0...UInt64.max), radix: 16)
    if let owner: ObjectList.Item = try list(owners, after: nil).items.first {
      try check(existing: owner.name, get(owner.name, range: nil))
    } else {
      let bytes: [UInt8] = Array(temporary.utf8)
      _ = try create(temporary, bytes)
      do {
        try check(existing: temporary, bytes)
      } catch {
        // The first error is the one to report.
        try? delete(temporary)
        throw error
      }
    }
    try delete(temporary)
    let seconds: Int = clockError.load(ordering: .relaxed)
    guard seconds != 0 else { return [] }
    let relation: String = seconds > 0 ? "behind" : "ahead of"
    return [
      "this machine's clock is \(abs(seconds)) s \(relation) the store's; requests are signed with the store's time"
    ]
  }

  private func check(existing name: String, _ bytes: [UInt8]) throws(ObjectStoreError) {
    let part: S3Response = try read(name, range: 1..<UInt64(max(2, bytes.count)))
    guard part.status != 200 else {
      throw ObjectStoreError(
        .denied,
        "the store at \(address.url) ignores Range, so each read would fetch a whole object")
    }
    guard part.status == 416 || part.body[...] == bytes.dropFirst() else {
      throw ObjectStoreError(
        .unavailable, "the store returns damaged bytes for \(address.url)/\(name)")
    }
    if try create(name, bytes) {
      throw ObjectStoreError(
        .denied,
        "the store at \(address.url) ignores If-None-Match, so two clusters could overwrite each other's objects"
      )
    }
  }
}
