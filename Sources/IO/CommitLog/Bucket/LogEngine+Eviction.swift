/// Proof that this server has read the tables of the objects that replace its local entries from the bucket.
package struct Eviction: Sendable {
  /// The entries up to this one were evicted already, and were not checked.
  fileprivate let after: UInt64
  fileprivate let entries: EvictedEntries
  /// The entries of the objects that were not checked, because this log had none of them.
  fileprivate let skipped: [Range<UInt64>]
}

extension LogEngine {
  /// Compares the objects of the entries up to `last` that this log has on disk with their manifest. Waits for the bucket.
  /// - Parameters:
  ///   - readsTables: false only for a mutant of the simulator.
  ///   - inspect: a further check of each of those objects.
  package func checkEviction(
    through last: UInt64, by manifest: Manifest, readsTables: Bool = true,
    inspect: (StoredObject) throws(CommitLogError) -> Void = { _ in }
  ) throws(CommitLogError) -> Eviction {
    guard manifest.log == identity.logInstanceID else {
      throw manifest.name.failure("it belongs to another log, \(manifest.log)")
    }
    guard last <= manifest.lastIndex else {
      throw manifest.name.failure("it ends with entry \(manifest.lastIndex), before \(last)")
    }
    let view: LogView<D.File> = currentView
    let after: UInt64 = view.lastEvicted
    var skipped: [Range<UInt64>] = []
    var entries: EvictedEntries = EvictedEntries(
      manifest: manifest, index: 0, last: last, defaultEnd: 0)
    entries.defaultEnd = entries.objects.map(\.header.defaultEnd).max() ?? 0
    // Nothing may come from a cache.
    let own: ReadAhead = ReadAhead(options.store)
    own.reader.adopt(entries)
    defer { bucket.reader.add(own.reader.faults) }
    for object in entries.objects where object.header.lastIndex > after && readsTables {
      let pack: Pack<D.File> = Pack(
        object.header, nil, sections: object.sections,
        remote: RemoteObject(name: object.name, source: .bucket(own)))
      do throws(CommitLogError) {
        if let offset = try pack.firstDefaultOffset(after: last) { entries.defaultEnd = offset }
      } catch {
        // If the object is lost, the local records that follow show where the default log goes on.
        guard case .remote(_, true, _) = error, last < view.firstIndex,
          view.localPacks.last(where: { $0.isGap })?.header.lastIndex == last
        else { throw error }
        entries.defaultEnd = min(entries.defaultEnd, defaultOffsets(inGap: last...last).upperBound)
      }
      // Where no copy is given up, a check protects nothing, and a lost object would keep a server from catching up.
      let replaced: Range<UInt64> = Range(object.indexes).clamped(to: 0..<last + 1)
      guard view.hasOnDisk(anyOf: replaced) else {
        skipped.append(replaced)
        continue
      }
      try inspect(object.stored)
      let start: [UInt8] = try own.reader.get(0..<UInt64(PackHeader.size), of: object.name)
      guard (try? PackHeader(start, path: "", size: object.size, log: nil)) == object.header,
        try pack.readSections(reach: .bucket).encoded == object.sections.encoded
      else { throw pack.damaged(at: 0, "its tables differ from those in \(manifest.name)") }
    }
    return Eviction(after: after, entries: entries, skipped: skipped)
  }

  /// Reads the checked entries from the bucket from now on, and removes their packs; durable on return. They may reach beyond
  /// the floor. Returns false if they end within a local pack, or the log has changed since the check.
  /// - Parameter index: an entry by which the manifest was committed.
  package func evict(_ eviction: Eviction, by index: UInt64) throws(CommitLogError) -> Bool {
    let (view, last): (LogView<D.File>, UInt64) = (currentView, eviction.entries.last)
    guard eviction.after <= view.lastEvicted, view.lastEvicted < last,
      !view.packs.isEmpty || last + 1 >= view.firstIndex,
      !eviction.skipped.contains(where: { view.hasOnDisk(anyOf: $0) })
    else { return false }
    var later: [Pack<D.File>] = Array(view.packs[view.packs.place(ofIndex: last + 1)...])
    if let next = later.first, next.header.firstIndex <= last {
      guard next.isGap else { return false }
      later[0] = Pack(gap: last + 1...next.header.lastIndex)
    }
    var entries: EvictedEntries = eviction.entries
    entries.index = index
    try replaceEvicted(by: entries) { later }
    try disk.removePacks(in: folder, into: reserve) { $0.upperBound <= last }
    return true
  }
}

extension LogView {
  fileprivate func hasOnDisk(anyOf entries: Range<UInt64>) -> Bool {
    guard !entries.overlaps(firstIndex..<tail.nextIndex) else { return true }
    let later: ArraySlice<Pack<File>> = packs[packs.place(ofIndex: entries.lowerBound)...]
    return later.prefix { $0.header.firstIndex < entries.upperBound }.contains { $0.file != nil }
  }
}

extension Pack {
  /// Of a sorted pack's records of the default log in the entries after `index`.
  fileprivate func firstDefaultOffset(after index: UInt64) throws(CommitLogError) -> UInt64? {
    let loader: PackLoader<File> = PackLoader(codec: nil, cache: nil, reach: .bucket)
    for section in sections(from: index + 1) where section.logs.contains(0) {
      for block in try loader.blocks(of: section, in: self, with: LogSet(ascending: [0]))
      where block.entries.upperBound > index {
        let pieces: [Piece] = try loader.headers(of: block, in: self).pieces
        if let piece = pieces.first(where: { $0.part.log == 0 && $0.index > index }) {
          return piece.part.baseOffset
        }
      }
    }
    return nil
  }
}
