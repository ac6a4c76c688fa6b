import CommitLog
import Replication

/// Knows what each cluster needs, whether it runs or not, and checks that nobody deletes it (invariant 8). What a take-over has
/// to keep follows from the histories alone, and not from the objects below `kept/`.
struct KeepChecker {
  /// The names that an operator has given to `discard`.
  var discarded: Set<String> = []
  private let store: SimulatedStore
  /// The last committed manifest of each history whose objects have to stay.
  private var manifests: [Int: Manifest] = [:]
  /// The committed restore points of each history.
  private var points: [Int: [Manifest]] = [:]

  init(_ store: SimulatedStore) { self.store = store }

  /// Ascending.
  var protected: [Int] { manifests.keys.sorted() }

  /// The last one that a restore finds.
  func lastPoint(of history: Int) -> Manifest? {
    guard manifests[history] != nil else { return nil }
    return points[history]?.last { store.everStored.contains($0.marker) }
  }

  /// - Parameter protects: whether the history is protected from now on, if it has not been.
  mutating func committed(_ manifest: Manifest, by history: Int, protects: Bool) {
    if protects || manifests[history] != nil { manifests[history] = manifest }
    if manifest.isRestorePoint { points[history, default: []].append(manifest) }
  }

  mutating func add(twin: Int, of history: Int) { points[twin] = points[history] }

  mutating func protect(_ history: Int, at manifest: Manifest) { manifests[history] = manifest }

  /// Until `protect`, or the next manifest that protects.
  mutating func suspend(_ history: Int) { manifests[history] = nil }

  /// Gives up the histories whose last manifest satisfies the condition.
  mutating func release(where isGivenUp: (ObjectName) -> Bool) {
    for history in protected where manifests[history].map({ isGivenUp($0.name) }) == true {
      (manifests[history], points[history]) = (nil, nil)
    }
  }

  mutating func checkDeletion(of name: String) throws {
    if let kept = KeptPoint(name) { return try discard(kept) }
    let object: ObjectName? = ObjectName(name)
    for history in protected {
      // The objects of a lost manifest are unknown to the cluster.
      let needed: [Manifest] = [manifests[history], lastPoint(of: history)].compactMap { $0 }
      for manifest in needed where !store.lost.contains("\(manifest.name)") {
        guard
          name == manifest.marker || object == manifest.name
            || manifest.objects.contains(where: { $0.name == object })
        else { continue }
        throw Breach(
          "invariant 8: \(name) is deleted, but history \(history) needs it for \(manifest.name)")
      }
    }
  }

  private mutating func discard(_ kept: KeptPoint) throws {
    guard discarded.contains(kept.point.name) else {
      throw Breach("invariant 8: \(kept) is deleted, but no command has named it")
    }
    release(where: kept.keeps)
    for history in points.keys.sorted()
    where points[history]?.contains(where: { kept.keeps($0.name) }) == true {
      points[history]?.removeAll { $0.name <= kept.last }
    }
  }
}

extension Manifest {
  /// The name of the object that announces it, if it is a restore point.
  var marker: String { RestoreMarker(name, index: lastIndex, time: time).description }
}
