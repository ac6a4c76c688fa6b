package import CommitLog
import Maintenance

/// The name of the object by which a take-over keeps the last restore point of a cluster that it displaces.
///
/// It also keeps that cluster's later manifests. They have no checkpoint, but its servers may have evicted records by them.
package struct KeptPoint: Sendable, Equatable, CustomStringConvertible {
  package static let prefix: String = "kept/"

  /// The restore point. If the cluster has made none, this is its first manifest, with the entry 0.
  package let point: RestoreMarker
  /// Invariant: of the same owner, and not before `point`.
  package let last: ObjectName

  /// For the cluster whose manifests end with `last`.
  package init(upTo last: ObjectName, _ markers: [RestoreMarker], _ manifests: [ObjectName]) {
    let own: [ObjectName] = manifests.filter { $0.owner == last.owner && $0 <= last }
    let existing = Set<ObjectName>(own)
    point =
      markers.last { existing.contains($0.manifest) }
      ?? RestoreMarker(own.first ?? last, index: 0, time: 0)
    self.last = last
  }

  package init?(_ text: String) {
    let parts: [Substring] = text.dropFirst(Self.prefix.count).split(separator: "-")
    guard parts.count == 7,
      let point = RestoreMarker(RestoreMarker.prefix + parts[..<5].joined(separator: "-")),
      let term = UInt64(parts[5]), let counter = UInt64(parts[6])
    else { return nil }
    self.point = point
    last = ObjectName(.manifest, owner: point.manifest.owner, term: term, counter: counter)
    guard description == text, point.manifest <= last else { return nil }
  }

  package var description: String {
    "\(Self.prefix)\(point.description.dropFirst(RestoreMarker.prefix.count))-\(last.term)-\(last.counter)"
  }

  package func keeps(_ manifest: ObjectName) -> Bool {
    point.manifest <= manifest && manifest <= last
  }

  /// Waits for the store.
  package static func all(in store: any ObjectStore) throws(ObjectStoreError) -> [KeptPoint] {
    try store.allNames(prefix).compactMap { KeptPoint($0) }
  }
}
