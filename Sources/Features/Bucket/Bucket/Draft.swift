import CommitLog
import Replication

/// The objects of the next manifest. Each is one of the committed manifest, or was uploaded and read back since.
final class Draft<D: Disk> {
  let session: Session<D>
  var packs: [PackObject] = []

  init(_ session: Session<D>) { self.session = session }

  func writer(from index: UInt64) -> PackWriter<D> {
    let writer: PackWriter<D> = PackWriter(
      inMemory: session.engine, from: index, capacity: Int(session.options.objectBytes))
    writer.pace { Pacing.rest() }
    return writer
  }

  /// How much to read at once. Small reads are short and stay in the CPU's cache, but each one of a pack searches a section.
  func readBytes(for writer: PackWriter<D>) -> Int {
    writer.nextIndex < session.engine.firstIndex ? 512 << 10 : 96 << 10
  }

  /// Appends the pack, or puts it in place of those with the same entries. Drops it if it has more than `most` bytes.
  func upload(_ writer: PackWriter<D>, atMost most: UInt64 = .max, then: @escaping Step<D>.Next)
    throws -> Step<D>
  {
    let (new, bytes): (PackObject, [UInt8]) = try writer.finish(as: session.newName(.pack))
    return try new.size <= most ? upload(new, bytes, then: then) : then()
  }

  /// The same for a pack that is finished.
  func upload(_ new: PackObject, _ bytes: [UInt8], then: @escaping Step<D>.Next) -> Step<D> {
    session.upload(new.stored, bytes) { [self] in
      let first: Int =
        packs.firstIndex { $0.indexes.upperBound >= new.indexes.lowerBound } ?? packs.count
      let count: Int = packs.count { $0.indexes.overlaps(new.indexes) }
      packs.replaceSubrange(first..<first + count, with: [new])
      session.unlisted = packs
      // The latest restore point would keep the old objects for ever.
      if count > 0 { session.needsRestorePoint = true }
      return try then()
    }
  }

  /// Adds the rest of an object's live records, as far as this server has them. Returns whether that was all.
  func copyLocally(
    _ object: PackObject, to writer: PackWriter<D>, _ basis: UploadBasis<D>,
    cutsBatches: Bool = false
  ) throws -> Bool {
    let last: UInt64 = object.indexes.upperBound
    guard writer.nextIndex <= last else { return true }
    if basis.isAllDeleted(object) {
      return try writer.add(Pieces(writer.nextIndex...last, asOfIndex: basis.index))
    }
    guard writer.nextIndex > basis.evicted else { return false }
    let maxBytes: Int = readBytes(for: writer)
    // After local damage, the caller turns to another copy.
    try? writer.add(through: last) { (next) throws(CommitLogError) in
      try basis.reader.read(next, keeping: basis.live, cutsBatches: cutsBatches, maxBytes: maxBytes)
    }
    return writer.nextIndex > last
  }

  /// Downloads an object, and notes whether it is damaged. Passes on what there is of it.
  func download(_ object: PackObject, then: @escaping ([UInt8]?, _ isSound: Bool) throws -> Step<D>)
    -> Step<D>
  {
    session.inspect(object.name) { [session] finding in
      let fault: String? = finding.fault { (bytes) throws(CommitLogError) in
        try object.stored.check(bytes)
      }
      session.damaged[object.name] = fault
      return try then(finding.bytes, fault == nil)
    }
  }
}
