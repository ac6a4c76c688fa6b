package import ClusterProtocol
package import CommitLog

/// The objects `owners/<number>`. The highest names the history that may upload, evict and delete.
package enum BucketOwner {
  package static let prefix: String = "owners/"

  package static func name(_ number: UInt64) -> String { prefix + String(number) }

  /// The object by which a second cluster with this number keeps the first from deleting anything.
  package static func dispute(_ number: UInt64) -> String { name(number) + "-disputed" }

  package static func number(_ name: String) -> UInt64? {
    guard let number = UInt32(name.dropFirst(prefix.count)), name == Self.name(UInt64(number))
    else { return nil }
    return UInt64(number)
  }

  /// Whether the history with this state still owns the prefix. Waits for the store.
  package static func isCurrent(_ state: BucketState, in store: any ObjectStore)
    throws(ObjectStoreError) -> Bool
  {
    guard state.isOwned, let manifest = ObjectName(state.manifest) else { return false }
    return try store.allNames(prefix).compactMap(number).max() == manifest.owner
  }
}

extension ObjectStore {
  func allItems(_ prefix: String) throws(ObjectStoreError) -> [ObjectList.Item] {
    var items: [ObjectList.Item] = []
    while true {
      let page: ObjectList = try list(prefix, after: items.last?.name)
      items += page.items
      guard page.hasMore, !page.items.isEmpty else { return items }
    }
  }

  func allNames(_ prefix: String) throws(ObjectStoreError) -> [String] {
    try allItems(prefix).map(\.name)
  }
}
