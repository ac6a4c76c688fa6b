package import ClusterProtocol
package import CommitLog

/// The objects `owners/<number>`. The highest names the history that may upload, evict and delete.
package enum BucketOwner {
  package static let prefix: String = "owners/"

  package static func name(_ number: UInt64) -> String { prefix + String(number) }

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
  func allNames(_ prefix: String) throws(ObjectStoreError) -> [String] {
    var names: [String] = []
    while true {
      let page: ObjectList = try list(prefix, after: names.last)
      names += page.items.map(\.name)
      guard page.hasMore, !page.items.isEmpty else { return names }
    }
  }
}
