import ClusterProtocol
import CommitLog
import Maintenance
import Replication

/// Keeps the last restore point of each cluster that a take-over displaces.
///
/// It runs after the claim, so it sees each manifest that those clusters can still commit, and before the new owner's first
/// manifest, so nothing is deleted meanwhile.
struct Displacement<D: Disk> {
  let session: Session<D>
  let owner: UInt64
  /// The manifest that the new owner goes on from.
  let continued: ObjectName?

  func keepPoints(then: @escaping Step<D>.Next) -> Step<D> {
    session.listPoints { markers, all in
      let manifests: [ObjectName] = all.filter { $0.owner < owner }
      // An owner with a restore point has dealt with those before it, unless it has displaced nobody. Without one, it still
      // needs what it has gone on from.
      let first: UInt64 =
        markers.map(\.manifest.owner).last { $0 < owner && !session.owners.isShared($0) } ?? 0
      var lastOfOwner: [UInt64: ObjectName] = [:]
      for name in manifests where name.owner >= first { lastOfOwner[name.owner] = name }
      // These clusters have stopped at the manifest that their object names.
      let stopped: [String] =
        session.owners.claims.filter { (first..<owner).contains($0) && lastOfOwner[$0] == nil }
        .map(BucketOwners.claim) + session.owners.disputes.filter { $0.number >= first }.map(\.name)
      return try readManifests(namedIn: stopped[...], []) { named in
        let ends = Set<ObjectName>(named).intersection(manifests)
        let uploading: [KeptPoint] = lastOfOwner.values.map {
          KeptPoint(upTo: $0, markers, manifests)
        }
        let points: [KeptPoint] =
          uploading.filter { !isContinued($0) }
          + ends.filter { $0 != continued }.map { KeptPoint(upTo: $0, markers, manifests) }
        return keep(Set(points.map(\.description)).sorted()[...], then: then)
      }
    }
  }

  private func isContinued(_ side: KeptPoint) -> Bool {
    // The original of a cluster that may be a copy needs the same manifest.
    guard let continued, !session.hasMoved else { return false }
    // The later manifests of the owner itself were never committed.
    return side.last == continued || session.state.isOwned && side.keeps(continued)
  }

  private func readManifests(
    namedIn objects: ArraySlice<String>, _ found: [ObjectName],
    then: @escaping ([ObjectName]) throws -> Step<D>
  ) throws -> Step<D> {
    guard let object = objects.first else { return try then(found) }
    var before: [UInt8]?
    return .request {
      let bytes: [UInt8] = try session.store.get(object, range: nil)
      // Damage that the next attempt does not find has happened on the way.
      guard
        bytes.isEmpty || BucketOwners.line(of: bytes) != nil
          || exchange(&before, with: bytes) == bytes
      else { throw ObjectStoreError(.unavailable, "\(object) is damaged") }
      let name: [ObjectName] = BucketOwners.manifest(namedIn: bytes).map { [$0] } ?? []
      return try readManifests(namedIn: objects.dropFirst(), found + name, then: then)
    }
  }

  private func keep(_ names: ArraySlice<String>, then: @escaping Step<D>.Next) -> Step<D> {
    guard let name = names.first else { return session.listKept(then: then) }
    return .request {
      _ = try session.create(name, [])
      return keep(names.dropFirst(), then: then)
    }
  }
}
