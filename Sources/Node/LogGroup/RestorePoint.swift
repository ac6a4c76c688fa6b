import ClusterProtocol
package import CommitLog
package import LogState
import Raft

/// A manifest in a bucket, and the replicated state as of its last entry: all that a new cluster needs.
package struct RestorePoint: Sendable {
  /// Why a restore point cannot be used.
  package struct Fault: Error, CustomStringConvertible {
    package let description: String
    /// Whether the point can be used with `allowsLostPacks`.
    package var isOfPacks: Bool = false
  }

  package let manifest: Manifest
  package let state: ReplicatedState
  /// Describes each pack that is missing or has a wrong size.
  package let lostPacks: [String]

  /// Reads manifest and checkpoint, and checks that all objects exist. Changes nothing in the store.
  package init(_ manifestName: String, in store: any ObjectStore, allowsLostPacks: Bool = false)
    throws
  {
    guard let name = ObjectName(manifestName), name.kind == .manifest else {
      throw Fault(description: "\(manifestName) is not the name of a manifest")
    }
    // A failure of the store keeps its type: it is no reason to take an earlier point.
    let encoded: [UInt8] = try store.get(manifestName, range: nil)
    let manifest: Manifest = try Manifest(decoding: encoded, named: name)
    guard let checkpoint = manifest.checkpoint else {
      throw Fault(description: "\(name) has no checkpoint")
    }
    if let pack = manifest.packs.first(where: { $0.asOfIndex > manifest.lastIndex }) {
      throw Fault(description: "\(pack.name) lacks records that were deleted after \(name)")
    }
    let lost: [String] = try Self.findLostPacks(of: manifest, in: store)
    let bytes: [UInt8] = try store.get("\(checkpoint.name)", range: nil)
    try checkpoint.check(bytes)
    guard var state = try? ReplicatedState(serialized: bytes),
      state.position.index == manifest.lastIndex
    else { throw Fault(description: "\(checkpoint.name) does not fit \(name)") }
    guard state.featureLevel <= FeatureLevel.current else {
      throw CommitLogError.laterVersion(what: manifestName, level: state.featureLevel)
    }
    if let first = lost.first, !allowsLostPacks {
      let count: String =
        lost.count > 1 ? "; \(lost.count) objects are missing or have a wrong size" : ""
      throw Fault(description: first + count, isOfPacks: true)
    }
    // The checkpoint precedes the entry that has named its manifest.
    state.bucket = BucketState(
      restorePoint: manifestName, index: manifest.lastIndex, time: manifest.time)
    self.manifest = manifest
    self.state = state
    lostPacks = lost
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

  /// Throws if the checkpoint is lost.
  private static func findLostPacks(of manifest: Manifest, in store: any ObjectStore) throws
    -> [String]
  {
    var sizes: [String: UInt64] = [:]
    for kind in [ObjectName.Kind.pack, .checkpoint] {
      for item in try store.allItems(kind.prefix) { sizes[item.name] = item.size }
    }
    var lost: [String] = []
    for object in manifest.objects where sizes["\(object.name)"] != object.size {
      let fault: String =
        sizes["\(object.name)"].map { "has \($0) bytes instead of \(object.size)" } ?? "is missing"
      let text: String = "the object \(object.name) \(fault)"
      guard object.name.kind == .pack else { throw Fault(description: text) }
      lost.append(text)
    }
    return lost
  }
}
