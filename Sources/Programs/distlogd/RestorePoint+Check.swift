import ClientProgram
import CommitLog
import JSON
import LogState
import Replication

extension RestorePoint {
  /// Opens a restore point for a command. Throws `BUCKET_DAMAGED` if it cannot be used.
  /// - Parameter maxBytes: how much of its records to read; nil for none at all.
  /// - Returns: it, and how many bytes of its records are verified.
  static func checked(
    _ marker: RestoreMarker, in store: any ObjectStore, allowsLostPacks: Bool,
    reading maxBytes: UInt64?,
    hint: String
  ) throws -> (RestorePoint, UInt64) {
    do {
      let point: RestorePoint = try RestorePoint(
        "\(marker.manifest)", in: store, allowsLostPacks: allowsLostPacks)
      defer { Progress.clear() }
      let (faults, bytes): ([String], UInt64) =
        try maxBytes.map {
          try point.readPacks(in: store, maxBytes: $0, progress: Progress.meter("check"))
        } ?? ([], 0)
      if !allowsLostPacks, let fault = Fault(ofPacks: faults) { throw fault }
      for fault in point.lostPacks + faults {
        note("Warning: \(fault). Its records are counted, but reads of them fail.")
      }
      return (point, bytes)
    } catch let error where isDamage(error) {
      let rest: String =
        (error as? Fault)?.isOfPacks == true
        ? "; `restore --allow-lost-objects` restores the other records" : ""
      throw ProgramFailure(
        .localIO, code: .bucketDamaged,
        "the restore point \(marker.name) cannot be used: \(error)",
        hint: hint + rest)
    }
  }

  /// The state at a restore point; nil if its manifest or checkpoint is damaged.
  static func state(of marker: RestoreMarker, in store: any ObjectStore) throws -> ReplicatedState?
  {
    do {
      return try RestorePoint("\(marker.manifest)", in: store, allowsLostPacks: true).state
    } catch let error where isDamage(error) {
      return nil
    }
  }

  private static func isDamage(_ error: any Error) -> Bool {
    error is Fault || (error as? CommitLogError)?.isRemote == true
      || [.missing, .archived].contains((error as? ObjectStoreError)?.kind)
  }
}

extension RestoreMarker {
  var text: String { "\(name) of \(CalendarTime.format(time)), up to entry \(index)" }
}
