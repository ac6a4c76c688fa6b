package import CommitLog

extension ObjectList {
  /// Parses an answer to ListObjectsV2. Nil unless it has only the names that were asked for, in ascending order.
  /// - Parameter folder: the part of each key that is not part of its name.
  package init?(_ xml: XMLText, below folder: String, prefix: String, after: String?) {
    guard let result: XMLText = xml.elements("ListBucketResult").first,
      let hasMore = Bool(result["IsTruncated"] ?? "")
    else { return nil }
    var items: [Item] = []
    for entry in result.elements("Contents") {
      guard let key: String = entry["Key"], key.utf8.starts(with: (folder + prefix).utf8),
        let size = UInt64(entry["Size"] ?? "")
      else { return nil }
      // Consoles make such an object for a folder.
      if key.utf8.last == UInt8(ascii: "/") { continue }
      let name = String(decoding: key.utf8.dropFirst(folder.utf8.count), as: UTF8.self)
      let previous: String = items.last?.name ?? after ?? ""
      guard previous.utf8.lexicographicallyPrecedes(name.utf8) else { return nil }
      let storageClass: String? = entry["StorageClass"]
      let isArchived: Bool =
        (storageClass == "GLACIER" || storageClass == "DEEP_ARCHIVE")
        && entry["IsRestoreInProgress"] != "false"
      items.append(Item(name: name, size: size, isArchived: isArchived))
    }
    self.init(items: items, hasMore: hasMore)
  }
}
