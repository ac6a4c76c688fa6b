import ClusterProtocol
package import CommitLog
package import LogState
import Raft

/// A manifest in a bucket, and the replicated state as of its last entry: all that a new cluster needs.
package struct RestorePoint: Sendable {
  /// Why a restore point cannot be used.
  package struct Fault: Error, CustomStringConvertible {
    package let description: String
  }

  package let manifest: Manifest
  package let state: ReplicatedState

  /// Reads manifest and checkpoint, and checks that all objects exist. Changes nothing in the store.
  package init(_ manifestName: String, in store: any ObjectStore) throws {
    guard let name = ObjectName(manifestName), name.kind == .manifest else {
      throw Fault(description: "\(manifestName) is not the name of a manifest")
    }
    let manifest: Manifest = try Manifest(name, from: store)
    guard let checkpoint = manifest.checkpoint else {
      throw Fault(description: "\(name) has no checkpoint")
    }
    if let pack = manifest.packs.first(where: { $0.asOfIndex > manifest.lastIndex }) {
      throw Fault(description: "\(pack.name) lacks records that were deleted after \(name)")
    }
    try Self.checkObjects(of: manifest, in: store)
    let bytes: [UInt8] = try store.get("\(checkpoint.name)", range: nil)
    try checkpoint.check(bytes)
    guard var state = try? ReplicatedState(serialized: bytes),
      state.position.index == manifest.lastIndex
    else { throw Fault(description: "\(checkpoint.name) does not fit \(name)") }
    guard state.featureLevel <= FeatureLevel.current else {
      throw CommitLogError.laterVersion(what: manifestName, level: state.featureLevel)
    }
    // The checkpoint precedes the entry that has named its manifest.
    state.bucket = BucketState(
      restorePoint: manifestName, index: manifest.lastIndex, time: manifest.time)
    self.manifest = manifest
    self.state = state
  }

  /// Creates a data folder in which all records are evicted. Its server begins a new history, which does not own the bucket.
  package func restore<D: Disk>(
    into folder: String, disk: D, options: CommitLog.Options, keepsClusterID: Bool = false
  ) throws {
    try LogEngine<D>.restore(
      manifest, LogRestart(behind: state.tail, packedStart: state.start.offset),
      state: state.serialized(), featureLevel: state.featureLevel, into: folder, disk: disk,
      options: options, keepsClusterID: keepsClusterID)
  }

  private static func checkObjects(of manifest: Manifest, in store: any ObjectStore) throws {
    var sizes: [String: UInt64] = [:]
    for kind in [ObjectName.Kind.pack, .checkpoint] {
      var last: String?
      repeat {
        let page: ObjectList = try store.list(kind.prefix, after: last)
        for item in page.items { sizes[item.name] = item.size }
        last = page.hasMore ? page.items.last?.name : nil
      } while last != nil
    }
    let faulty: [StoredObject] = manifest.objects.filter { sizes["\($0.name)"] != $0.size }
    guard let first = faulty.first else { return }
    let fault: String =
      sizes["\(first.name)"].map { "has \($0) bytes instead of \(first.size)" } ?? "is missing"
    let count: String =
      faulty.count > 1 ? "; \(faulty.count) objects are missing or have a wrong size" : ""
    throw Fault(description: "the object \(first.name) \(fault)\(count)")
  }
}
