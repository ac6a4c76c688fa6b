import ClusterProtocol
package import CommitLog
package import LogState
import Maintenance
import Raft

/// A manifest in a bucket, and the replicated state as of its last entry: all that a new cluster needs.
package struct RestorePoint: Sendable {
  /// Why a restore point cannot be used.
  package struct Fault: Error, CustomStringConvertible {
    package let description: String
    /// Whether the point can be used with `allowsLostPacks`.
    package var isOfPacks: Bool = false
  }

  /// How many packs `readPacks` probes beyond those that it reads.
  private static let probedPacks: Int = 100

  package let manifest: Manifest
  package let state: ReplicatedState
  /// Describes each pack that is missing, archived or of a wrong size.
  package let lostPacks: [String]
  private let lostNames: Set<ObjectName>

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
    let lost: [(name: ObjectName, fault: String)] = try Self.findLostPacks(of: manifest, in: store)
    let bytes: [UInt8] = try store.get("\(checkpoint.name)", range: nil)
    try checkpoint.check(bytes)
    guard var state = try? ReplicatedState(serialized: bytes),
      state.position.index == manifest.lastIndex
    else { throw Fault(description: "\(checkpoint.name) does not fit \(name)") }
    guard state.featureLevel <= FeatureLevel.current else {
      throw CommitLogError.laterVersion(what: manifestName, level: state.featureLevel)
    }
    if !allowsLostPacks, let fault = Fault(ofPacks: lost.map(\.fault)) { throw fault }
    // The checkpoint precedes the entry that has named its manifest.
    state.bucket = BucketState(
      restorePoint: manifestName, index: manifest.lastIndex, time: manifest.time)
    self.manifest = manifest
    self.state = state
    (lostPacks, lostNames) = (lost.map(\.fault), Set(lost.map(\.name)))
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

  /// Reads the newest packs whole, up to about `maxBytes`, and the last byte of some others. Waits for the store.
  /// - Returns: the faults, and how many bytes are verified.
  package func readPacks(
    in store: any ObjectStore, maxBytes: UInt64,
    progress: (_ done: UInt64, _ all: UInt64) -> Void = { _, _ in }
  ) throws(ObjectStoreError) -> (faults: [String], bytes: UInt64) {
    var (faults, done): ([String], UInt64) = ([], 0)
    let (all, spacing): (UInt64, Int) = (
      min(maxBytes, manifest.bytes), 1 + manifest.packs.count / Self.probedPacks
    )
    for (number, pack) in manifest.packs.enumerated().reversed()
    where !lostNames.contains(pack.name) {
      let isWhole: Bool = done < maxBytes
      guard isWhole || number % spacing == 0 else { continue }
      let fault: String? = try store.fault(
        of: pack.name, range: isWhole ? nil : pack.size - 1..<pack.size
      ) {
        (bytes) throws(CommitLogError) in
        if isWhole { try pack.stored.check(bytes) }
      }
      if let fault { faults.append(Self.describe(fault, of: pack.name)) }
      if isWhole { done += pack.size }
      progress(min(done, all), all)
    }
    return (faults, done)
  }

  private static func describe(_ fault: String, of name: ObjectName) -> String {
    fault.hasPrefix("it ")
      ? "the object \(name)\(fault.dropFirst(2))" : "the object \(name): \(fault)"
  }

  /// Throws if the checkpoint is lost.
  private static func findLostPacks(of manifest: Manifest, in store: any ObjectStore) throws
    -> [(name: ObjectName, fault: String)]
  {
    var listed: [String: ObjectList.Item] = [:]
    for kind in [ObjectName.Kind.pack, .checkpoint] {
      for item in try store.allItems(kind.prefix) { listed[item.name] = item }
    }
    var lost: [(name: ObjectName, fault: String)] = []
    for object in manifest.objects {
      guard let fault = object.fault(listedAs: listed["\(object.name)"]) else { continue }
      let text: String = describe(fault, of: object.name)
      guard object.name.kind == .pack else { throw Fault(description: text) }
      lost.append((object.name, text))
    }
    return lost
  }
}

extension RestorePoint.Fault {
  /// Nil if there are none.
  package init?(ofPacks faults: [String]) {
    guard let first = faults.first else { return nil }
    let count: String = faults.count > 1 ? "; \(faults.count) objects cannot be used" : ""
    self.init(description: first + count, isOfPacks: true)
  }
}
