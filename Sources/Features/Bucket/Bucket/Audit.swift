import CommitLog
import Maintenance
import Replication
import Raft

/// Checks in the background that the latest restore point could be restored. What it finds, the next round repairs.
///
/// Each run lists all objects, and reads a byte of some. Now and then it goes on to read objects whole, within a budget.
final class Audit<D: Disk> {
  /// Of the objects with records, in each run. A listing does not show that reading is forbidden.
  private static var probedPacks: Int { 8 }

  /// When the last complete listing began, in nanoseconds since 1970, and for which owner.
  private(set) var checked: (time: UInt64, owner: UInt64)?
  /// Whether the current run has got that far.
  private(set) var hasListed: Bool = false
  private let session: Session<D>
  private var budget: CheckBudget
  private var nextReading: Instant
  /// The last entry of the last object that was probed, and that was read.
  private var probed: UInt64?
  private var read: UInt64?
  /// Whether the last reading has got beyond the manifests and the checkpoint, which can use up its budget.
  private var hasReadPacks: Bool = true
  /// That of the restore point, which a later manifest does not list.
  private var checkpoint: (point: ObjectName, object: StoredObject)?

  init(_ session: Session<D>, at now: Instant) {
    self.session = session
    budget = CheckBudget(bytesPerDay: session.options.checkedBytesPerDay)
    nextReading = now + session.options.readingInterval
  }

  /// - Parameter time: the cluster time.
  func run(_ current: Manifest, at now: Instant, time: UInt64) -> Step<D> {
    hasListed = false
    budget.refill(at: now)
    let reads: Bool = now >= nextReading && budget.isLeft
    if reads { nextReading = now + session.options.readingInterval }
    // A new leader must not begin with the same objects each time.
    let start: UInt64? =
      current.packs.isEmpty
      ? nil : current.packs[Int(time / 1_000 % UInt64(current.packs.count))].indexes.upperBound
    (probed, read) = (probed ?? start, read ?? start)
    return session.listKept { [self] in
      try checkMarker { [self] in
        try checkHead(current, whole: reads && exchange(&hasReadPacks, with: false)) { [self] in
          try checkPacks(current) { [self] in
            (checked, hasListed) = ((time, current.name.owner), true)
            return reads ? readPacks(current.packs(after: read)[...]) : .done
          }
        }
      }
    }
  }

  private func checkMarker(then: @escaping Step<D>.Next) throws -> Step<D> {
    guard let marker = session.announced else { return try then() }
    return session.list(marker.description) { [self] found in
      if found.isEmpty, session.announced == marker {
        note("its object \(marker) is missing", of: marker.manifest)
      }
      return try then()
    }
  }

  /// The current manifest, that of the restore point, and its checkpoint.
  private func checkHead(_ current: Manifest, whole: Bool, then: @escaping Step<D>.Next) throws
    -> Step<D>
  {
    if let object = current.checkpoint { checkpoint = (current.name, object) }
    let point: ObjectName? = current.restorePoint.flatMap {
      $0.owner == current.name.owner ? $0 : nil
    }
    let last: Step<D>.Next = { [self] in
      guard let (owner, object) = checkpoint, owner == point else { return try then() }
      return check(object, whole: whole, then: then)
    }
    return check(manifest: current.name, whole: whole) { [self] in
      guard let point, point != current.name else { return try last() }
      return check(manifest: point, whole: whole || checkpoint?.point != point, then: last)
    }
  }

  private func check(manifest name: ObjectName, whole: Bool, then: @escaping Step<D>.Next) -> Step<
    D
  > {
    session.inspect(name, range: whole ? nil : 0..<1) { [self] finding in
      let fault: String? = finding.fault { (bytes) throws(CommitLogError) in
        guard whole else { return }
        budget.spend(UInt64(bytes.count))
        if let object = try Manifest(decoding: bytes, named: name).checkpoint {
          checkpoint = (name, object)
        }
      }
      note(fault, of: name)
      return try then()
    }
  }

  /// The last byte also shows that an object is not cut.
  private func check(_ object: StoredObject, whole: Bool, then: @escaping Step<D>.Next) -> Step<D> {
    session.inspect(object.name, range: whole ? nil : object.size - 1..<object.size) {
      [self] finding in
      if whole { budget.spend(object.size) }
      let fault: String? = finding.fault { (bytes) throws(CommitLogError) in
        if whole { try object.check(bytes) }
      }
      let isCut: Bool = finding.bytes?.isEmpty == true
      note(isCut ? "it has less than its \(object.size) bytes" : fault, of: object.name)
      return try then()
    }
  }

  private func checkPacks(_ current: Manifest, then: @escaping Step<D>.Next) throws -> Step<D> {
    session.list(ObjectName.Kind.pack.prefix) { [self] items in
      var listed: [String: ObjectList.Item] = [:]
      for item in items {
        Pacing.rest()
        listed[item.name] = item
      }
      // A round may have replaced some since the listing began.
      let needed = Set<ObjectName>((session.manifest?.packs ?? []).map(\.name))
      for pack in current.packs
      where needed.contains(pack.name) && session.damaged[pack.name] == nil {
        Pacing.rest()
        if let fault = pack.stored.fault(listedAs: listed[pack.name.description]) {
          session.note(fault, of: pack.name)
        }
      }
      return try probe(current.packs(after: probed).prefix(Self.probedPacks), then: then)
    }
  }

  private func probe(_ packs: ArraySlice<PackObject>, then: @escaping Step<D>.Next) throws -> Step<
    D
  > {
    guard let pack = packs.first else { return try then() }
    return check(pack.stored, whole: false) { [self] in
      probed = pack.indexes.upperBound
      return try probe(packs.dropFirst(), then: then)
    }
  }

  private func readPacks(_ packs: ArraySlice<PackObject>) -> Step<D> {
    let packs: ArraySlice<PackObject> = packs.drop { session.damaged[$0.name] != nil }
    if packs.isEmpty { hasReadPacks = true }
    guard let pack = packs.first, budget.isLeft else { return .done }
    return check(pack.stored, whole: true) { [self] in
      (read, hasReadPacks) = (pack.indexes.upperBound, true)
      return readPacks(packs.dropFirst())
    }
  }

  /// An object that is no longer needed may have been deleted.
  private func note(_ fault: String?, of name: ObjectName) {
    guard let fault, session.damaged[name] == nil, let current = session.ownManifest else { return }
    let isNeeded: Bool =
      switch name.kind {
      case .pack: current.packs.contains { $0.name == name }
      case .manifest: name == current.name || name == current.restorePoint
      case .checkpoint: checkpoint?.point == current.restorePoint
      }
    if isNeeded { session.note(fault, of: name) }
  }
}

extension Manifest {
  /// All packs, in a circle that begins after this entry.
  fileprivate func packs(after entry: UInt64?) -> [PackObject] {
    let first: Int = packs.firstIndex { $0.indexes.upperBound > entry ?? 0 } ?? 0
    return Array(packs[first...] + packs[..<first])
  }
}
