package import ClusterProtocol
package import CommitLog
import Maintenance

/// The name of the object that announces a restore point. The leader writes it after the commit: a manifest without one may be
/// a deposed leader's, whose objects are being deleted.
package struct RestoreMarker: Sendable, Equatable, CustomStringConvertible {
  package static let prefix: String = "restore-points/"

  package let manifest: ObjectName
  /// The last entry.
  package let index: UInt64
  /// In nanoseconds since 1970.
  package let time: UInt64

  package init(_ manifest: ObjectName, index: UInt64, time: UInt64) {
    (self.manifest, self.index, self.time) = (manifest, index, time)
  }

  /// Nil if there is no restore point yet.
  package init?(latestOf state: BucketState) {
    guard let name = ObjectName(state.restorePoint) else { return nil }
    (manifest, index, time) = (name, state.restoreIndex, state.restoreTime)
  }

  package init?(_ text: String) {
    let parts: [Substring] = text.dropFirst(Self.prefix.count).split(separator: "-")
    guard parts.count == 5, let index = UInt64(parts[3]), let time = UInt64(parts[4]),
      let name = ObjectName(ObjectName.Kind.manifest.prefix + parts[..<3].joined(separator: "-"))
    else { return nil }
    (manifest, self.index, self.time) = (name, index, time)
    guard description == text else { return nil }
  }

  package var description: String { "\(Self.stem(of: manifest))-\(index)-\(time)" }

  /// What operators call the restore point.
  package var name: String { "\(manifest.owner)-\(manifest.term)-\(manifest.counter)" }

  /// How the name of a manifest's marker begins.
  package static func stem(of manifest: ObjectName) -> String {
    "\(prefix)\(manifest.description.dropFirst(manifest.kind.prefix.count))"
  }

  /// The restore points in a bucket, the oldest first. Waits for the store.
  package static func all(in store: any ObjectStore) throws(ObjectStoreError) -> [RestoreMarker] {
    let markers: [RestoreMarker] = try store.allNames(prefix).compactMap { RestoreMarker($0) }
    let manifests: Set<String> = Set(try store.allNames(ObjectName.Kind.manifest.prefix))
    // A late request can bring back an expired marker. The newest never expires: its loss must not go unnoticed.
    return markers.filter { manifests.contains($0.manifest.description) || $0 == markers.last }
  }
}
