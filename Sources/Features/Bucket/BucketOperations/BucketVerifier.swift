import ClusterProtocol
import CommitLog
import Glibc
import LogAPI
import Replication

/// Compares the objects of the current manifest and of the newest restore point with their checksums. It goes by their names, a
/// page at a time, so an object that replaces another one meanwhile is still to come. Confined to one thread.
final class BucketVerifier: @unchecked Sendable {
  /// A page ends with the object that reaches one of these.
  private static let page: (objects: UInt64, bytes: UInt64) = (32, 64 << 20)
  private static let markerAttempts: Int = 5

  private let store: any ObjectStore
  /// The objects of each manifest, from one page to the next.
  private var listed: [ObjectName: [StoredObject]] = [:]

  init(_ store: any ObjectStore) { self.store = store }

  /// Throws if the store is unavailable, or refuses the key.
  func verify(_ state: BucketState, after: ObjectName?) throws(ObjectStoreError)
    -> VerifyBucketResponse
  {
    var response: VerifyBucketResponse = VerifyBucketResponse()
    let manifests: Set<ObjectName> = Set(
      [state.manifest, state.restorePoint].compactMap { ObjectName($0) })
    if after == nil, let fault = try checkMarker(state) { response.damaged.append(fault) }
    listed = after == nil ? [:] : listed.filter { manifests.contains($0.key) }
    for name in manifests where listed[name] == nil {
      try read(name, &response) { (bytes) throws(CommitLogError) in
        listed[name] = try Manifest(decoding: bytes, named: name).objects
      }
    }
    var last: ObjectName? = after
    for object in listed.values.joined().sorted(by: { $0.name < $1.name }) {
      if let last {
        guard last < object.name else { continue }
        guard response.objects < Self.page.objects, response.bytes < Self.page.bytes else {
          response.next = last.description
          return response
        }
      }
      try read(object.name, &response) { (bytes) throws(CommitLogError) in try object.check(bytes) }
      response.objects += 1
      response.bytes += object.size
      last = object.name
    }
    listed = [:]
    return response
  }

  /// `restore` offers only points that have their marker.
  private func checkMarker(_ state: BucketState) throws(ObjectStoreError) -> DamagedObject? {
    guard let marker = RestoreMarker(latestOf: state) else {
      return DamagedObject(RestoreMarker.prefix, error: "this cluster has no restore point")
    }
    for attempt in 0..<Self.markerAttempts {
      // The leader writes it just after the commit.
      if attempt > 0 { usleep(100_000) }
      if try !store.list(marker.description, after: nil).items.isEmpty { return nil }
    }
    return DamagedObject(marker.description, error: "it is missing")
  }

  private func read(
    _ name: ObjectName, _ response: inout VerifyBucketResponse,
    check: ([UInt8]) throws(CommitLogError) -> Void
  ) throws(ObjectStoreError) {
    guard let fault = try store.fault(of: name, check: check) else { return }
    response.damaged.append(DamagedObject(name.description, error: fault))
  }
}
