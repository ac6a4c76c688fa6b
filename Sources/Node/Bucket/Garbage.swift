import CommitLog
import LogGroup
import Raft

/// Deletes expired manifests, then checks ownership, then deletes the objects that no remaining manifest lists.
///
/// A take-over claims first, and then looks for its manifest. So either it misses that, or this check fails.
final class Garbage<D: Disk> {
  private let session: Session<D>
  /// The manifests that were read, so that each is read once.
  private var known: Set<ObjectName> = []
  /// For each of their objects, the last manifest that lists it. Manifests expire in order.
  private var lastListed: [ObjectName: ObjectName] = [:]

  init(_ session: Session<D>) { self.session = session }

  /// - Parameters:
  ///   - current: committed by this owner. Later manifests have only its objects, and those with later names.
  ///   - time: the cluster time.
  ///   - lastOld: later restore points are young, whatever their times say. If nil, all are.
  func collect(before current: Manifest, at time: UInt64, lastOld: ObjectName?) -> Step<D> {
    ifOwner(of: current) { [self] in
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
        let expired: [String] = markers.filter { $0.manifest < first }.map(\.description)
        return try delete(expired[...]) { [self] in expire(before: first, current) }
      }
    }
  }

  private func expire(before first: ObjectName, _ current: Manifest) -> Step<D> {
    session.list(ObjectName.Kind.manifest.prefix) { [self] items in
      let names: [ObjectName] = items.compactMap { ObjectName($0.name) }
      if !names.contains(current.name) { session.suspect(current.name) }
      let expired: [String] = names.filter { $0 < first }.map(\.description)
      return try delete(expired[...]) { [self] in
        known = known.filter { $0 >= first }
        lastListed = lastListed.filter { $0.value >= first }
        if session.mutant == .garbageIgnoresKeptManifests {
          (known, lastListed) = (Set(names), [:])
        }
        note(current)
        let unread: [ObjectName] = names.filter { $0 >= first && !known.contains($0) }
        return read(unread[...], current)
      }
    }
  }

  /// A manifest that cannot be read keeps all objects until it expires: the damage may have happened on the way.
  private func read(_ names: ArraySlice<ObjectName>, _ current: Manifest) -> Step<D> {
    guard let name = names.first else {
      return ifOwner(of: current) { [self] in
        sweep(.pack, current) { [self] in sweep(.checkpoint, current) { .done } }
      }
    }
    return .request { [self] in
      if let bytes = try session.read(name) { note(try Manifest(decoding: bytes, named: name)) }
      return read(names.dropFirst(), current)
    }
  }

  private func note(_ manifest: Manifest) {
    known.insert(manifest.name)
    for object in manifest.objects {
      Pacing.rest()
      lastListed[object.name] = max(lastListed[object.name] ?? manifest.name, manifest.name)
    }
  }

  /// The listing also shows failed uploads, and objects that are lost.
  private func sweep(_ kind: ObjectName.Kind, _ current: Manifest, then: @escaping Step<D>.Next)
    -> Step<D>
  {
    session.list(kind.prefix) { [self] items in
      var (sizes, unused): ([ObjectName: UInt64], [String]) = ([:], [])
      for item in items {
        Pacing.rest()
        guard let name = ObjectName(item.name) else { continue }
        sizes[name] = item.size
        if lastListed[name] == nil, name < current.name || session.mutant == .garbageIgnoresOrder {
          unused.append(item.name)
        }
      }
      for object in current.objects
      where object.name.kind == kind && sizes[object.name] != object.size {
        session.suspect(object.name)
      }
      return try delete(unused[...], then: then)
    }
  }

  private func ifOwner(of current: Manifest, then: @escaping Step<D>.Next) -> Step<D> {
    session.highestOwner { [session] highest in
      guard highest == current.name.owner else { return .done }
      guard !session.isDisputed else {
        throw UploadRefusal(
          "another cluster with copies of the same data folders may need them: stop one of the two, and run "
            + "`distlog-client bucket take-over --yes` on the one that is to go on")
      }
      return try then()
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
