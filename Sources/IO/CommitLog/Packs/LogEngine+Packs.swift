import Synchronization

/// What the owner of a log needs to know about a pack.
package struct PackSummary: Sendable {
  package static let headerBytes = UInt64(PackHeader.size)

  package let indexes: ClosedRange<UInt64>
  /// No other local pack of this process has it.
  package let id: UInt64
  /// Size of the file without its header; 0 for a remote pack.
  package let bytes: UInt64
  package let isRemote: Bool
  /// The size of a remote pack's object, which may have later entries, too.
  package let remoteBytes: UInt64
  package let isGap: Bool
  /// False for a gap, and after a read has found damage.
  package let isSound: Bool
  /// Whether the pack is a whole segment.
  package let isSegment: Bool
  package let isSorted: Bool
  /// `bytes` without compression.
  package let rawBytes: UInt64
  fileprivate let sections: [PackSection]
  /// The first offset of the default log's records, and the one after the last.
  package let defaultStart: UInt64
  package let defaultEnd: UInt64

  init(
    _ header: PackHeader, _ sections: [PackSection], isGap: Bool = false, isSound: Bool = true,
    isRemote: Bool = false, id: UInt64 = 0
  ) {
    self.id = id
    (self.sections, self.isGap, self.isSound, self.isRemote) = (sections, isGap, isSound, isRemote)
    (indexes, isSegment, isSorted) = (header.indexes, header.isSegment, header.isSorted)
    (defaultStart, defaultEnd) = (header.defaultStart, header.defaultEnd)
    bytes = isRemote ? 0 : header.fileBytes - Self.headerBytes
    rawBytes = isRemote ? 0 : header.rawBytes - Self.headerBytes
    remoteBytes = isRemote ? header.fileBytes : 0
  }

  /// The most logs in one section of a sorted pack.
  package var logCount: UInt64 { sections.reduce(0) { max($0, $1.logs.count) } }

  /// Whether all logs in a sorted pack match. `fits` gets each with the first entry of each section that has it.
  package func allLogs(_ fits: (_ log: UInt64, _ entry: UInt64) -> Bool) -> Bool {
    sections.allSatisfy { section in
      section.logs.allSatisfy { fits($0, section.entries.lowerBound) }
    }
  }
}

extension LogEngine {
  /// The packs in order: none, or from the first entry to at least the one before the log's first.
  package var packs: [PackSummary] { currentView.packs.map { $0.summary } }

  /// Those that are not remote.
  package var localPacks: [PackSummary] { currentView.localPacks.map { $0.summary } }

  /// As in `Pieces`, for any pack.
  package var packsLackRemoved: Bool { currentView.packs.contains { $0.header.lacksRemoved } }

  /// The packs that are missing or damaged.
  package var packFaults: [(indexes: ClosedRange<UInt64>, isGap: Bool)] {
    currentView.localPacks.filter { !$0.isSound }.map { ($0.header.indexes, $0.isGap) }
  }

  /// The last entry that packs cover; 0 if there are none.
  package var lastPacked: UInt64 { currentView.packs.lastIndex }

  /// No records of earlier entries are on this disk, or to be fetched.
  package var firstKeptIndex: UInt64 {
    @_specialize(where D == LinuxDisk) get { currentView.firstKeptIndex }
  }

  /// Throws `incomplete` unless consumers may read the entry `index`, which is before the log's first.
  package func checkReadable(_ index: UInt64) throws(CommitLogError) {
    _ = try currentView.pack(ofIndex: index)
  }

  /// The same for all entries before the log's first.
  package func checkPacksReadable() throws(CommitLogError) {
    try currentView.checkPacksReadable()
  }

  /// The offsets of the default log that may be in a missing pack: those between the records before and after it.
  package func defaultOffsets(inGap gap: ClosedRange<UInt64>) -> Range<UInt64> {
    let view = currentView
    let headers = view.packsBelowFloor.map(\.header).filter { $0.defaultCount > 0 }
    let start = headers.last { $0.lastIndex < gap.lowerBound }?.defaultEnd ?? 0
    let end = headers.first { $0.firstIndex > gap.upperBound }?.defaultStart ?? view.floorOffset
    return start..<max(start, end)
  }

  /// `defaultBytes` without what is known to be records of named logs, in frames of atomic appends. Reads the headers of up
  /// to four more segments to find out, the newest first.
  /// - Parameter committed: the last entry that is known to be committed.
  package func ownDefaultBytes(committed: UInt64) throws(CommitLogError) -> UInt64 {
    let view = currentView.fromStart
    var (sum, left) = (UInt64(0), 4)
    for (segment, next) in zip(view.segments, view.segments.dropFirst()).reversed()
    where segment.baseOffset < next.baseOffset && next.firstIndex <= committed + 1 {
      if left > 0, segment.sharedBytes.withLock({ $0 }) == nil {
        left -= 1
        // Stays 0 if the segment is damaged.
        segment.sharedBytes.withLock { $0 = 0 }
        var (place, bytes) = (try segment.frame(at: 0), UInt64(0))
        while true {
          if place.header.recordCount > 0 { bytes += UInt64(place.header.partsLength) }
          guard place.end < segment.end else { break }
          place = try segment.frame(after: place)
        }
        segment.sharedBytes.withLock { $0 = bytes }
      }
      sum += segment.sharedBytes.withLock { $0 ?? 0 }
    }
    return max(sum, defaultBytes) - sum
  }

  /// The entries and the size of each segment that has entries, and whether it is the open one.
  package var segmentSizes: [(indexes: ClosedRange<UInt64>, bytes: UInt64, isOpen: Bool)] {
    let view = currentView
    // A key path of a generic type would be built at each call.
    let ends: [UInt64] = view.segments.dropFirst().map { $0.firstIndex } + [view.tail.nextIndex]
    return zip(view.segments, ends).filter { $0.firstIndex < $1 }.map {
      ($0.firstIndex...$1 - 1, $0.end, $0 === view.segments.last)
    }
  }

  /// The files in the data folder that may have records, but are not part of the log: drafts, files that the reserve has yet to
  /// overwrite, and what a repair has set aside.
  package func strayFiles() throws(CommitLogError) -> (own: [String], saved: [String]) {
    let view = currentView
    let used: Set<String> = Set(
      view.localPacks.compactMap { $0.file?.path } + view.segments.map { $0.store.path })
    let own: [String] = try disk.names(in: folder).filter { name in
      if ReserveName.isPart(name) { return ReserveName.number(of: name) == nil }
      return [".pack", ".pack.new", ".store", ".store.new"].contains(where: name.hasSuffix)
        && !used.contains(folder + "/" + name)
    }
    let data: String = folder.split(separator: "/", omittingEmptySubsequences: false).dropLast(2)
      .joined(separator: "/")
    return (own, try disk.names(in: data).filter { $0.hasPrefix("saved-") }.map { data + "/" + $0 })
  }

  /// When the oldest segment was last written, in nanoseconds since 1970.
  package func oldestSegmentTime() throws(CommitLogError) -> UInt64 {
    try currentView.segments[0].store.modificationTime()
  }

  /// Size of the oldest segment, and of all.
  package var segmentBytes: (oldest: UInt64, all: UInt64) {
    let segments = currentView.segments
    return (segments[0].end, segments.reduce(0) { $0 + $1.end })
  }
}

/// Changes of a log's packs. The caller makes one at a time, and neither restarts the log nor removes segments meanwhile.
extension LogEngine {
  /// Makes a finished pack part of the log, in place of those that it covers; durable on return. Returns false if it
  /// neither continues the packs nor replaces whole ones, because the log has changed since it was begun.
  /// It may also replace the last evicted entries.
  package func install(_ new: PackWriter<D>) throws(CommitLogError) -> Bool {
    let (old, header) = (currentView.packs, new.header)
    if let evicted = currentView.evicted, header.firstIndex <= evicted.last {
      guard header.lastIndex == evicted.last else { return false }
      // What an earlier attempt has left must not count when these entries are local again.
      try disk.removePacks(in: folder, into: reserve) { $0.lowerBound <= evicted.last }
      let rest: EvictedEntries? = evicted.before(
        header.firstIndex, offset: header.defaultCount > 0 ? header.defaultStart : .max)
      try replaceEvicted(by: rest) { () throws(CommitLogError) -> [Pack<D.File>] in
        [try publish(new)] + old.filter { !$0.isRemote }
      }
      return true
    }
    let (first, last) = (
      old.place(ofIndex: header.firstIndex), old.place(ofIndex: header.lastIndex)
    )
    guard
      header.firstIndex == (first < old.count ? old[first].header.firstIndex : old.lastIndex + 1),
      last == old.count || old[last].header.lastIndex == header.lastIndex || old[last].isGap
    else { return false }
    var packs = old[..<first] + [try publish(new)] as [Pack]
    if last < old.count {
      packs.extend(to: old[last].header.lastIndex)
      packs += old[(last + 1)...]
    }
    try withWriter { [packs] (writer) throws(CommitLogError) in try writer.replacePacks(by: packs) }
    try disk.removePacks(in: folder, beside: packs, into: reserve) {
      $0 != header.indexes && $0.overlaps(header.indexes)
    }
    return true
  }

  /// Makes the oldest segment, which has the entries `indexes`, a pack as it is; durable on return. That takes no space.
  /// Does nothing unless the packs end before it.
  package func installAsPack(_ indexes: ClosedRange<UInt64>) throws(CommitLogError) {
    let view = currentView
    guard view.firstIndex == indexes.lowerBound, segmentEnds.first == indexes.upperBound,
      view.packs.lastIndex + 1 == view.firstIndex
    else { return }
    try withWriter { (writer) throws(CommitLogError) in try writer.checkWritable() }
    try raiseFeatureLevel(to: FeatureLevel.segmentPacks)
    let (segment, name) = (
      view.segments[0],
      PackHeader(firstIndex: indexes.lowerBound, lastIndex: indexes.upperBound).name
    )
    let (path, places) = (folder + "/" + name, folder + "/" + name + PackHeader.placesSuffix)
    for old in [path, places] where disk.exists(old) { try disk.remove(old) }
    try disk.link(folder + "/" + Segment<D.File>.indexName(segment.name), to: places)
    try disk.syncFolder(folder)
    let pack = try Pack.open(
      try disk.open(segment.store.path, named: path), indexes, of: identity.logInstanceID, disk)
    try disk.link(segment.store.path, to: path)
    try withWriter { (writer) throws(CommitLogError) in
      try writer.orPoison(always: true) { (writer) throws(CommitLogError) in
        try writer.disk.syncFolder(writer.folder)
      }
      try writer.replacePacks(by: view.packs + [pack])
    }
  }

  /// Gives a finished pack its name, durably. After a failure, no file is left that the log does not know of, or the log
  /// takes no more writes.
  private func publish(_ new: PackWriter<D>) throws(CommitLogError) -> Pack<D.File> {
    try withWriter { (writer) throws(CommitLogError) in try writer.checkWritable() }
    try raiseFeatureLevel(to: FeatureLevel.packs)
    let path = folder + "/" + new.header.name
    let replaces = disk.exists(path)
    reserve.claim(path)
    try disk.rename(new.path, to: path)
    do throws(CommitLogError) {
      try disk.syncFolder(folder)
      return Pack(new.header, try disk.open(path), sections: new.sections)
    } catch {
      if error.isRetryable, replaces || (try? disk.remove(path)) != nil { throw error }
      try withWriter { (writer) in writer.poison = writer.poison ?? error.description }
      throw error
    }
  }

  /// Removes what packs have of the log's first entry and later ones. They were fetched for a snapshot, and need not be
  /// of the same entries as the segments: an operator may have begun a new history since.
  package func cutPacksAtFloor() throws(CommitLogError) {
    let view = currentView
    guard view.packs.lastIndex >= view.firstIndex else { return }
    if let evicted = view.evicted, evicted.last >= view.firstIndex {
      try replaceEvicted(by: evicted.before(view.firstIndex, offset: view.floorOffset)) { [] }
      return try disk.removePacks(in: folder, into: reserve)
    }
    var packs = Array(view.packsBelowFloor)
    if let last = packs.last, last.header.lastIndex >= view.firstIndex {
      packs.removeLast()
      if last.file != nil {
        let reader: PieceReader<D> = PieceReader(self, reach: .disk, view: view)
        let writer = try PackWriter(self, from: last.header.firstIndex, name: "cut")
        defer { writer.discard() }
        try writer.add(through: view.firstIndex - 1) { (indexes) throws(CommitLogError) in
          try reader.read(indexes) { _ in true }
        }
        try writer.finish()
        packs.append(try publish(writer))
      }
    }
    try withWriter { [packs] (writer) throws(CommitLogError) in try writer.replacePacks(by: packs) }
    try disk.removePacks(in: folder, into: reserve) { $0.upperBound >= view.firstIndex }
  }

  /// Notes that a log without packs lacks live records before its first entry, so that they are fetched; durable on return.
  /// - Parameter offset: the default log's first live record.
  package func openGap(from offset: UInt64) throws(CommitLogError) {
    try raiseFeatureLevel(to: FeatureLevel.packs)
    try ifWritable { (writer) throws(CommitLogError) in
      if writer.view.packs.isEmpty { try writer.replacePacks(by: [], servingFrom: offset) }
    }
  }

  /// Lets a gap end with the entry `index`, unless a pack covers that one. A pack of the next entries can then be installed.
  package func endGap(at index: UInt64) throws(CommitLogError) {
    var packs: [Pack<D.File>] = currentView.packs
    let place: Int = packs.place(ofIndex: index)
    guard index > 0,
      place == packs.count || packs[place].isGap && packs[place].header.lastIndex > index
    else { return }
    if place < packs.count {
      let gap: ClosedRange<UInt64> = packs[place].header.indexes
      packs[place] = Pack(gap: index + 1...gap.upperBound)
      packs.insert(Pack(gap: gap.lowerBound...index), at: place)
    } else {
      if packs.last?.isGap == true { packs.removeLast() }
      packs.extend(to: index)
    }
    try raiseFeatureLevel(to: FeatureLevel.packs)
    try ifWritable { [packs] (writer) throws(CommitLogError) in try writer.replacePacks(by: packs) }
  }

  /// Serves the default log from `offset` on again, as far as packs have its records; durable on return.
  package func lowerStart(to offset: UInt64) throws(CommitLogError) {
    guard case let view = currentView, max(offset, view.firstOffset) < view.startOffset,
      !view.packs.isEmpty
    else { return }
    try ifWritable { (writer) throws(CommitLogError) in
      try writer.replacePacks(by: writer.view.packs, servingFrom: offset)
    }
  }

  /// Removes the oldest segment if sound packs have its records, and returns its size.
  /// - Parameter prepare: as for `applyRetention`.
  package func removePackedSegment(
    _ prepare: (_ last: UInt64) throws(CommitLogError) -> Bool
  ) throws(CommitLogError) -> RetentionStep? {
    try ifWritable { (writer) throws(CommitLogError) in
      let view = writer.view
      guard view.segments.count > 1, case let last = view.segments[1].firstIndex - 1,
        view.packs.lastIndex >= last,
        view.packs[
          view.packs.place(ofIndex: min(last, view.firstIndex))...view.packs.place(ofIndex: last)
        ]
        .allSatisfy(\.isSound),
        try prepare(last)
      else { return nil }
      try writer.dropSegments(
        before: view.segments[1], startOffset: view.startOffset, keepsPacks: true)
      return RetentionStep(
        cause: .request, removed: view.startOffset..<view.startOffset, bytes: view.segments[0].end)
    }
  }

  /// Prepares the packs for a log whose last entries were given up: other entries will get their indexes. The packs become
  /// readable although those entries may have deleted what they lack. The log must be opened again afterwards.
  package func acceptPacks() throws(CommitLogError) {
    try cutPacksAtFloor()
    let view = currentView
    for pack in view.packs where pack.header.asOfIndex >= view.tail.nextIndex {
      var header = pack.header
      header.asOfIndex = view.tail.commitMark
      try pack.file?.write(header.encoded(for: identity.logInstanceID), at: 0)
      try pack.file?.sync()
    }
  }
}

extension LogWriter {
  /// - Parameter evicted: given if the remote packs are new.
  mutating func replacePacks(
    by packs: [Pack<D.File>], of evicted: EvictedEntries? = nil, servingFrom offset: UInt64 = .max
  ) throws(CommitLogError) {
    let before = view
    view.packs = packs
    if let evicted { view.evicted = evicted }
    view.packs.extend(to: view.firstIndex - 1)
    view.startOffset = max(min(offset, view.startOffset), view.firstOffset)
    do throws(CommitLogError) {
      if before.packs.isEmpty != view.packs.isEmpty || view.startOffset < before.startOffset {
        try orPoison { (writer) throws(CommitLogError) in
          try writer.meta.writeDurably(writer.currentMeta)
        }
      }
    } catch {
      view = before
      throw error
    }
    box.publish(view)
  }
}

extension Disk {
  /// Also the remote ones; durable on return.
  func removeAllPacks(in folder: String, into reserve: Reserve<Self>? = nil) throws(CommitLogError)
  {
    try removeManifest(in: folder)
    try removePacks(in: folder, into: reserve)
  }

  func removeManifest(in folder: String) throws(CommitLogError) {
    guard case let path = folder + "/" + EvictedEntries.fileName, exists(path) else { return }
    try remove(path)
    try syncFolder(folder)
  }

  /// Removes the packs for whose entries `isObsolete` is true; durable on return.
  /// - Parameter packs: the log's packs. One that has replaced a whole segment of the same name needs no index.
  func removePacks(
    in folder: String, beside packs: [Pack<File>] = [], into reserve: Reserve<Self>? = nil,
    where isObsolete: (ClosedRange<UInt64>) -> Bool = { _ in true }
  ) throws(CommitLogError) {
    let all = try names(in: folder)
    var names = all.filter { PackHeader.indexes(named: $0).map(isObsolete) == true }
    let indexed = Set(all).subtracting(names).subtracting(
      packs.filter { $0.file != nil && $0.segment == nil }.map(\.header.name))
    names += all.filter {
      $0.hasSuffix(PackHeader.placesSuffix)
        && !indexed.contains(String($0.dropLast(PackHeader.placesSuffix.count)))
    }
    for name in names {
      reserve?.claim(folder + "/" + name)
      try remove(folder + "/" + name)
    }
    if !names.isEmpty { try syncFolder(folder) }
  }
}
