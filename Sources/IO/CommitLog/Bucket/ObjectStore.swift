/// The objects under one prefix of a bucket. Calls block, and come from several threads at once.
package protocol ObjectStore: Sendable {
  /// Never overwrites: fails with `exists` instead.
  func put(_ name: String, _ bytes: [UInt8]) throws(ObjectStoreError)
  /// - Parameter range: not empty, and cut at the object's end; nil for all.
  func get(_ name: String, range: Range<UInt64>?) throws(ObjectStoreError) -> [UInt8]
  /// One page of the names with this prefix, in ascending order.
  func list(_ prefix: String, after: String?) throws(ObjectStoreError) -> ObjectList
  /// A missing object is no error.
  func delete(_ name: String) throws(ObjectStoreError)
  /// Whether the store has proven that it refuses an upload whose bytes differ from their checksum. Can make requests.
  func verifiesUploads() throws(ObjectStoreError) -> Bool
  /// Whether an answer has shown that the bucket keeps old versions of deleted objects.
  var keepsVersions: Bool { get }
}

extension ObjectStore {
  package func verifiesUploads() -> Bool { false }
  package var keepsVersions: Bool { false }

  /// Reads an object, and returns what is wrong with it; nil if nothing. Throws the faults of the store and of the key.
  package func fault(
    of name: ObjectName, range: Range<UInt64>? = nil,
    check: ([UInt8]) throws(CommitLogError) -> Void = { _ in }
  ) throws(ObjectStoreError) -> String? {
    let finding: ObjectFinding
    do throws(ObjectStoreError) {
      finding = .bytes(try get(name.description, range: range))
    } catch {
      if error.kind == .denied { _ = try list(name.description, after: nil) }
      finding = try ObjectFinding(error)
    }
    return finding.fault(check)
  }
}

/// A page of a listing.
package struct ObjectList: Sendable {
  package struct Item: Sendable, Equatable {
    package static let archivedFault: String = "it is in an archive class, and cannot be read"

    package var name: String
    package var size: UInt64
    /// Whether its storage class keeps it from being read.
    package var isArchived: Bool

    package init(name: String, size: UInt64, isArchived: Bool = false) {
      (self.name, self.size, self.isArchived) = (name, size, isArchived)
    }
  }

  package var items: [Item]
  package var hasMore: Bool

  package init(items: [Item], hasMore: Bool) { (self.items, self.hasMore) = (items, hasMore) }
}

/// A failed request. Its text has no secrets.
package struct ObjectStoreError: Error, Equatable, CustomStringConvertible {
  package enum Kind: Sendable {
    /// The bucket exists, but not the object.
    case missing
    case exists
    /// The object is in a storage class from which it cannot be read.
    case archived
    /// Settings, credentials or rights are wrong.
    case denied
    /// The request may have taken effect, or still do so.
    case unavailable
  }

  package let kind: Kind
  package let description: String

  package init(_ kind: Kind, _ description: String) {
    (self.kind, self.description) = (kind, description)
  }
}

extension CommitLogError {
  /// The answer is in the bucket, which is beyond the `Reach` of the read.
  package static let needsStore: CommitLogError = .remote(
    object: "records", isLost: false, why: "this operation cannot wait for it")

  package init(_ error: ObjectStoreError, object: ObjectName) {
    self = object.failure(error.description)
  }

  /// The description without the object's name.
  package var faultOfObject: String {
    if case .remote(_, _, let why) = self { why } else { description }
  }

  package var isRemote: Bool { if case .remote = self { true } else { false } }
}
