package import ClusterProtocol
package import CommitLog

/// The objects below `owners/`, by their names. They say which histories may upload and evict, and which one may delete.
///
/// The highest claim owns the prefix. A shared claim displaces nobody: the claims before it stay in force, and nobody deletes.
package struct BucketOwners: Sendable {
  package static let prefix: String = "owners/"

  /// Ascending.
  package private(set) var claims: [UInt64] = []
  /// The marks of clusters that have found another one with their own number, and have stopped uploading.
  package private(set) var disputes: [(number: UInt64, name: String)] = []
  /// The highest number of any claim or mark.
  package private(set) var last: UInt64 = 0
  private var shared: Set<UInt64> = []

  package init(_ names: [String]) {
    for name in names {
      let digits: Substring = name.dropFirst(Self.prefix.count).prefix { $0 != "-" }
      guard let number = Self.number(Self.prefix + digits) else { continue }
      if name == Self.claim(number) {
        claims.append(number)
      } else if name == Self.sharing(number) {
        shared.insert(number)
      } else if name.hasPrefix(Self.dispute(number)) {
        disputes.append((number, name))
      } else {
        continue
      }
      last = max(last, number)
    }
    claims.sort()
  }

  /// Waits for the store.
  package init(in store: any ObjectStore) throws(ObjectStoreError) {
    self.init(try store.allNames(Self.prefix))
  }

  /// 0 if there is no claim.
  package var highest: UInt64 { claims.last ?? 0 }

  /// Whether clusters on copies of the same data folders may need the objects.
  package var isDisputed: Bool { isShared(highest) || disputes.contains { $0.number == highest } }

  package func isShared(_ number: UInt64) -> Bool { shared.contains(number) }

  /// The claims that may upload and evict, ascending.
  package var inForce: ArraySlice<UInt64> { claims[(claims.lastIndex { !isShared($0) } ?? 0)...] }

  /// Whether the history with this state may evict. Waits for the store.
  package static func admits(_ state: BucketState, in store: any ObjectStore)
    throws(ObjectStoreError) -> Bool
  {
    guard state.isOwned, let manifest = ObjectName(state.manifest) else { return false }
    return try BucketOwners(in: store).inForce.contains(manifest.owner)
  }

  // MARK: Names

  package static func claim(_ number: UInt64) -> String { prefix + String(number) }

  /// Written before a claim, to make it a shared one.
  package static func sharing(_ number: UInt64) -> String { claim(number) + "-shared" }

  /// How the names of `disputes` begin. Version 1.2 knows only this very name.
  package static func dispute(_ number: UInt64) -> String { claim(number) + "-disputed" }

  /// Nil unless `name` is that of a claim.
  package static func number(_ name: String) -> UInt64? {
    guard let number = UInt32(name.dropFirst(prefix.count)), name == claim(UInt64(number))
    else { return nil }
    return UInt64(number)
  }

  // MARK: Contents of claims and disputes

  package static func withChecksum(_ line: String) -> String {
    "\(line)\n\(CRC32C.checksum(Array(line.utf8)))\n"
  }

  /// Nil if it is damaged.
  package static func line(of bytes: [UInt8]) -> String? {
    let line = String(
      decoding: bytes.prefix(256).prefix { $0 != UInt8(ascii: "\n") }, as: UTF8.self)
    return bytes.starts(with: withChecksum(line).utf8) ? line : nil
  }

  /// The manifest that the writer had committed.
  package static func manifest(namedIn bytes: [UInt8]) -> ObjectName? {
    line(of: bytes)?.split(separator: " ").last.flatMap { ObjectName(String($0)) }
  }
}

extension ObjectStore {
  package func allItems(_ prefix: String) throws(ObjectStoreError) -> [ObjectList.Item] {
    var items: [ObjectList.Item] = []
    while true {
      let page: ObjectList = try list(prefix, after: items.last?.name)
      items += page.items
      guard page.hasMore, !page.items.isEmpty else { return items }
    }
  }

  package func allNames(_ prefix: String) throws(ObjectStoreError) -> [String] {
    try allItems(prefix).map(\.name)
  }
}
