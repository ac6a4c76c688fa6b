package import CommitLog
import Maintenance

/// The restore points that a bucket offers.
package struct RestoreChoices: Sendable {
  /// The oldest first, owner by owner.
  package let points: [RestoreMarker]
  /// In a dispute, the last point of each cluster; otherwise empty.
  package let disputed: [RestoreMarker]
  private let keptPoints: [KeptPoint]

  /// Waits for the store.
  package init(in store: any ObjectStore) throws(ObjectStoreError) {
    let points: [RestoreMarker] = try RestoreMarker.all(in: store)
    let owners: BucketOwners = try BucketOwners(in: store)
    (self.points, keptPoints) = (points, try KeptPoint.all(in: store))
    guard owners.isDisputed else {
      disputed = []
      return
    }
    var last: [RestoreMarker?] = owners.inForce.map { number in
      points.last { $0.manifest.owner == number }
    }
    for (number, name) in owners.disputes where owners.inForce.contains(number) {
      guard let end = BucketOwners.manifest(namedIn: try store.get(name, range: nil)) else {
        continue
      }
      last.append(points.last { $0.manifest <= end })
    }
    let found: [RestoreMarker] = points.filter { last.contains($0) }
    disputed = found.isEmpty ? points.suffix(1) : found
  }

  /// Those that stay until they are discarded.
  package var kept: [RestoreMarker] {
    points.filter { point in keptPoints.contains { $0.keeps(point.manifest) } }
  }
}
