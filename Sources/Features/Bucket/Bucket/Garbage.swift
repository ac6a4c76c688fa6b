import CommitLog
import Maintenance
import Mutants
import Replication

/// Deletes expired manifests, then checks ownership, then deletes the objects that no remaining manifest lists.
///
/// A take-over claims first, and then looks for its manifest. So either it misses that, or this check fails.
final class Garbage<D: Disk> {
  private let session: Session<D>
  /// The manifests that were read, so that each is read once.
  private var known: Set<ObjectName> = []
  /// For each object of those that expire in order, the last one that lists it.
  private var lastListed: [ObjectName: ObjectName] = [:]
  /// The kept points as of this collection, and the objects of their manifests.
  private var kept: [KeptPoint] = []
  private var keptObjects: Set<ObjectName> = []
  /// The first manifest that this collection leaves.
  private var oldest: ObjectName?

  init(_ session: Session<D>) { self.session = session }

  /// - Parameters:
  ///   - current: committed by this owner. Later manifests have only its objects, and those with later names.
  ///   - time: the cluster time.
  ///   - lastOld: later restore points are young, whatever their times say. If nil, all are.
  func collect(before current: Manifest, at time: UInt64, lastOld: ObjectName?) -> Step<D> {
    ifOwner(of: current) { [self] in
      session.listKept { [self] in
        if kept != session.kept, !Mutant.garbageIgnoresKeptPoints.isOn {
          (kept, known, lastListed, keptObjects) = (session.kept, [], [:], [])
        }
        return expireMarkers(before: current, at: time, lastOld: lastOld)
      }
    }
  }

  private func isKept(_ manifest: ObjectName) -> Bool { kept.contains { $0.keeps(manifest) } }

  private func expireMarkers(before current: Manifest, at time: UInt64, lastOld: ObjectName?)
    -> Step<D>
  {
    session.list(RestoreMarker.prefix) { [self] items in
      let markers: [RestoreMarker] = items.compactMap { RestoreMarker($0.name) }
      // All before this restore point were replaced long enough ago.
      let oldest: ObjectName? = markers.last { (marker: RestoreMarker) -> Bool in
        guard let latest = current.restorePoint, let lastOld,
          marker.manifest <= min(latest, lastOld)
        else { return false }
        return marker.time <= time - min(time, session.options.keep)
      }?.manifest
      let first: ObjectName = oldest ?? ObjectName(.manifest, owner: 0, term: 0, counter: 0)
      let expired: [RestoreMarker] = markers.filter { $0.manifest < first && !isKept($0.manifest) }
      return try delete(expired.map(\.description)[...]) { [self] in expire(before: first, current)
      }
    }
  }

  private func expire(before first: ObjectName, _ current: Manifest) -> Step<D> {
    session.list(ObjectName.Kind.manifest.prefix) { [self] items in
      let names: [ObjectName] = items.compactMap { ObjectName($0.name) }
      oldest = (names.filter { $0 >= first || isKept($0) } + [current.name]).min()
      let expired: [String] = names.filter { $0 < first && !isKept($0) }.map(\.description)
      return try delete((expired + rehearsals(in: items, current))[...]) { [self] in
        known = known.filter { $0 >= first || isKept($0) }
        lastListed = lastListed.filter { $0.value >= first }
        if Mutant.garbageIgnoresKeptManifests.isOn {
          (known, lastListed) = (Set(names), [:])
        }
        note(current)
        let unread: [ObjectName] = names.filter {
          ($0 >= first || isKept($0)) && !known.contains($0)
        }
        return read(unread[...], current)
      }
    }
  }

  private func rehearsals(in items: [ObjectList.Item], _ current: Manifest) -> [String] {
    items.map(\.name).filter { Rehearsal.origin(of: $0) ?? current.name < current.name }
  }

  /// A manifest that cannot be read keeps all objects until it expires: the damage may have happened on the way.
  private func read(_ names: ArraySlice<ObjectName>, _ current: Manifest) -> Step<D> {
    guard let name = names.first else {
      return ifOwner(of: current) { [self] in
        sweep(.pack, current) { [self] in
          sweep(.checkpoint, current) { [self] in
            session.sweep.status.oldestManifest = oldest
            return .done
          }
        }
      }
    }
    return .request { [self] in
      if let bytes = try session.read(name) { note(try Manifest(decoding: bytes, named: name)) }
      return read(names.dropFirst(), current)
    }
  }

  private func note(_ manifest: Manifest) {
    known.insert(manifest.name)
    guard !isKept(manifest.name) else { return keptObjects.formUnion(manifest.objects.map(\.name)) }
    for object in manifest.objects {
      Pacing.rest()
      lastListed[object.name] = max(lastListed[object.name] ?? manifest.name, manifest.name)
    }
  }

  /// The listing also shows failed uploads.
  private func sweep(_ kind: ObjectName.Kind, _ current: Manifest, then: @escaping Step<D>.Next)
    -> Step<D>
  {
    session.list(kind.prefix) { [self] items in
      var unused: [String] = rehearsals(in: items, current)
      for item in items {
        Pacing.rest()
        guard let name = ObjectName(item.name), lastListed[name] == nil,
          !keptObjects.contains(name),
          name < current.name || Mutant.garbageIgnoresOrder.isOn
        else { continue }
        unused.append(item.name)
      }
      return try delete(unused[...], then: then)
    }
  }

  private func ifOwner(of current: Manifest, then: @escaping Step<D>.Next) -> Step<D> {
    session.listOwners { owners in
      owners.highest == current.name.owner && !owners.isDisputed ? try then() : .done
    }
  }

  private func delete(_ names: ArraySlice<String>, then: @escaping Step<D>.Next) throws -> Step<D> {
    guard let name = names.first else { return try then() }
    return .request { [self] in
      try session.store.delete(name)
      return try delete(names.dropFirst(), then: then)
    }
  }
}
