extension CommitLog {
  /// Reads the records of the data folder `path` from the offset `start` on (nil: all), even while a server uses it.
  /// Changes nothing. `record` returns false to stop; `skipped` gets a message for each unreadable or evicted part.
  package static func dump(
    folder path: String, from start: UInt64?, _ options: Options, _ record: (Record) throws -> Bool,
    skipped: (String) -> Void
  ) throws {
    let disk = LinuxDisk(readOnly: true)
    let folder = DataFolder(path: path)
    guard disk.exists(folder.logsFolder) else {
      throw CommitLogError.notADataFolder(folder: path, why: "there is no folder \"logs\" in it")
    }
    let (identity, logFolder) = try ids(folder, disk, skipped)
    let meta = try? MetaFile(
      reading: try disk.open(DataFolder.metaFile(in: logFolder)),
      logInstanceID: identity.logInstanceID, note: { _ in })
    let from = max(start ?? 0, meta?.current.startOffset ?? 0)
    let stores = try readableStores(disk, logFolder, identity, skipped)
    // The offset where the log must end; known only if the log was closed cleanly.
    let end = meta.flatMap { $0.current.isClean ? $0.current.nextOffset : nil }
    var expected = from
    var failure: (any Error)?
    let evicted: EvictedOffsets = EvictedOffsets()
    let goesOn = try dumpPacked(folder: path, log: 0, options.codec, evicted, skipped: skipped) {
      part, content in
      if let text = evicted.report(from: from, before: part.baseOffset) { skipped(text) }
      guard part.endOffset > from else { return true }
      expected = part.endOffset
      let run: RecordRun = RecordRun(content, part.offsets)
      do {
        return try run.decoded.allSatisfy { try $0.offset < from || record($0) }
      } catch {
        failure = error
        return false
      }
    }
    if let failure { throw failure }
    guard goesOn else { return }
    // A running server may have packed some of these segments since they were opened.
    let unpacked = expected
    for (number, store) in stores.enumerated() {
      let next = number + 1 < stores.count ? stores[number + 1].header.baseOffset : nil
      if let text = evicted.report(from: expected, before: store.header.baseOffset) {
        skipped(text)
      } else if store.header.baseOffset > expected {
        skipped("\(logFolder): offsets \(expected)-\(store.header.baseOffset - 1) are missing")
      }
      expected = max(expected, next ?? 0)
      if let next, next <= from { continue }
      guard try dump(store, end: next ?? end, from: unpacked, record, skipped: skipped) else {
        return
      }
    }
  }

  /// Like `dump`, for a named log. Its record `start.offset` is in the entry `start.index` or a later one.
  package static func dump(
    _ tree: PartTree, folder path: String, from start: (offset: UInt64, index: UInt64),
    _ options: Options,
    _ record: (Record) -> Bool, skipped: (String) -> Void
  ) throws {
    var next: UInt64 = start.offset
    let evicted: EvictedOffsets = EvictedOffsets()
    let first: UInt64 = tree.removed.firstKept(from: next)
    func pass(_ part: PartHeader, _ content: UnsafeRawBufferPointer) -> Bool {
      if part.log == tree.log, let text = evicted.report(from: first, before: part.baseOffset) {
        skipped(text)
      }
      guard part.log == tree.log,
        part.endOffset > tree.removed.firstKept(from: max(next, part.baseOffset))
      else { return true }
      defer { next = part.endOffset }
      do {
        return try part.withRecords(of: content, options.decoder) {
          $0.decoded.allSatisfy {
            $0.offset < next || tree.removed.contains($0.offset) || record($0)
          }
        }
      } catch {
        skipped("\(error.what); skipping its records")
        return true
      }
    }
    try dumpEntries(folder: path) { (_) -> UInt64? in
      // The segments were opened first, so the dump misses none that a running server packs meanwhile.
      let goesOn: Bool = try dumpPacked(
        folder: path, log: tree.log, options.codec, evicted, skipped: skipped, pass)
      return goesOn ? start.index : nil
    } _: { header, body in
      (header.parts(in: body) ?? []).allSatisfy { pass($0, $0.content(in: body)) }
    } skipped: {
      skipped($0)
    }
    if let text = evicted.report(from: first, before: tree.endOffset) { skipped(text) }
  }

  /// Passes the packed parts of the log with this id to `body`, until it returns false; then the result is false, too.
  /// Otherwise like `dump`.
  private static func dumpPacked(
    folder path: String, log: UInt64, _ codec: (any BlockCodec)?, _ evicted: EvictedOffsets,
    skipped: (String) -> Void,
    _ body: (PartHeader, _ content: UnsafeRawBufferPointer) -> Bool
  ) throws -> Bool {
    let disk = LinuxDisk(readOnly: true)
    let (identity, logFolder) = try ids(DataFolder(path: path), disk) { _ in }
    let meta = try? MetaFile(
      reading: try disk.open(DataFolder.metaFile(in: logFolder)),
      logInstanceID: identity.logInstanceID, note: { _ in }
    ).current
    guard meta?.hasPacks != false else { return true }
    let floor = meta?.firstIndex ?? 1
    var goesOn = true
    let (packs, _) = try Pack.all(disk, in: logFolder, of: identity.logInstanceID, floor: floor) {
      skipped("\($0)")
    }
    evicted.isPending = packs.first?.isRemote == true
    for pack in packs where goesOn && !pack.isRemote {
      if pack.file == nil {
        skipped(
          "\(logFolder): the packed records of the entries \(pack.header.indexes) are missing")
      }
      try pack.checkDecodable(with: codec)
      try pack.check(codec: codec) { piece, bytes in
        if piece.part.log == log, piece.index < meta?.firstIndex ?? .max {
          goesOn = body(piece.part, piece.content(in: bytes))
        }
        return goesOn
      } failed: {
        skipped("\($0); skipping these records")
      }
    }
    return goesOn
  }

  /// Passes the entries of the data folder `path` to `entry`, until it returns false. Otherwise like `dump`.
  ///
  /// - Parameter first: gets the log's own folder, and returns the index of the first entry to pass; nil for none.
  package static func dumpEntries(
    folder path: String, from first: (_ logFolder: String) throws -> UInt64?,
    _ entry: (FrameHeader, _ body: UnsafeRawBufferPointer) -> Bool, skipped: (String) -> Void
  ) throws {
    let disk = LinuxDisk(readOnly: true)
    let folder = DataFolder(path: path)
    guard disk.exists(folder.logsFolder) else {
      throw CommitLogError.notADataFolder(folder: path, why: "there is no folder \"logs\" in it")
    }
    let (identity, logFolder) = try ids(folder, disk, skipped)
    let stores = try readableStores(disk, logFolder, identity, skipped)
    guard let start = try first(logFolder) else { return }
    var goesOn = true
    for store in stores[(stores.lastIndex { $0.header.firstIndex <= start } ?? 0)...] where goesOn {
      var scan = try FrameScan(store.file, store.header)
      while case .flaw(let what) = try scan.run({ (header, _, body) in
        if goesOn, header.index >= start { goesOn = entry(header, body) }
      }), goesOn {
        let position = scan.position
        // At the end of the log, this may be a torn write.
        guard try scan.skipFlaw() || store.name != stores.last?.name else { break }
        skipped(
          "\(store.file.path), byte \(position): \(what); skipping to the next readable entry")
        if scan.position == position { break }
      }
    }
  }

  /// The folder's ids, read from a segment if the identity file is unreadable.
  private static func ids(
    _ folder: DataFolder, _ disk: LinuxDisk, _ skipped: (String) -> Void
  ) throws -> (LogIdentity, logFolder: String) {
    do {
      let identity = try folder.readIdentity(disk)
      return (identity, folder.logFolder(identity.logInstanceID))
    } catch {
      let logs = try disk.names(in: folder.logsFolder).compactMap(UniqueID.init)
      guard logs.count == 1,
        let assumed = try SegmentHeader.ids(disk, in: folder.logFolder(logs[0]))
      else { throw error }
      skipped("\(error); using the ids in the segments instead")
      return (assumed, folder.logFolder(logs[0]))
    }
  }

  private static func readableStores(
    _ disk: LinuxDisk, _ logFolder: String, _ identity: LogIdentity, _ skipped: (String) -> Void
  ) throws -> [Inspector<LinuxDisk>.Store] {
    var stores: [Inspector<LinuxDisk>.Store] = []
    for name in try Inspector.storeNames(disk, logFolder) {
      let path = logFolder + "/" + name + ".store"
      do {
        let file = try disk.open(path)
        let (header, _) = try SegmentHeader.find(
          file, name: name, identity: identity, after: stores.last.map { ($0.file, $0.header) },
          firstIndex: nil)
        if stores.contains(where: { $0.header.firstIndex == header.firstIndex }) {
          skipped("\(path) is a copy of another segment; skipping it")
          continue
        }
        stores.append(
          .init(name: name, file: file, header: header, size: try file.size()))
      } catch {
        skipped("\(error); skipping this segment")
      }
    }
    return stores.sorted { $0.header.firstIndex < $1.header.firstIndex }
  }

  private static func dump(
    _ store: Inspector<LinuxDisk>.Store, end: UInt64?, from: UInt64,
    _ record: (Record) throws -> Bool, skipped: (String) -> Void
  ) throws -> Bool {
    var scan = try FrameScan(store.file, store.header)
    var failure: (any Error)?
    var goesOn = true
    while true {
      let stop = try scan.run { (header, _, body) in
        guard goesOn, header.recordCount > 0, header.nextOffset > from else { return }
        let body = header.records(in: body).bytes
        var place = 0
        while goesOn, place < body.count {
          guard let next = RecordFormat.read(body, &place) else {
            skipped(
              "\(store.file.path): the records of the batch at offset \(header.baseOffset) "
                + "cannot be read after byte \(place) of the batch"
            )
            return
          }
          guard next.offset >= from else { continue }
          do { goesOn = try record(next) } catch {
            failure = error
            goesOn = false
          }
        }
      }
      if let failure { throw failure }
      guard goesOn, case .flaw(let what) = stop else {
        if goesOn, let end, scan.nextOffset < end {
          skipped("\(store.file.path) ends at offset \(scan.nextOffset) instead of \(end)")
        }
        return goesOn
      }
      let place = (scan.position, scan.nextOffset)
      // No valid frame follows: maybe a torn write. Report missing records only if the log is known to have had them.
      guard try scan.skipFlaw() else {
        if let end, place.1 < end {
          skipped(
            "\(store.file.path), byte \(place.0): \(what); skipping offsets \(place.1)-\(end - 1)"
          )
        }
        return true
      }
      skipped(
        "\(store.file.path), byte \(place.0): \(what); skipping from offset \(place.1) "
          + "to the next readable record, at offset \(scan.nextOffset)")
    }
  }
}

/// The evicted records that a dump skips. Only the log's first local record shows where they end.
private final class EvictedOffsets {
  var isPending: Bool = false

  /// The message, at the first call, if any of them were asked for.
  func report(from first: UInt64, before local: UInt64) -> String? {
    defer { isPending = false }
    guard isPending, first < local else { return nil }
    return
      "skipping offsets \(first)-\(local - 1), which are evicted to the bucket; read them through a server"
  }
}

extension Pack {
  /// For those who need all records: `check` leaves out what it cannot decompress.
  func checkDecodable(with codec: (any BlockCodec)?) throws(CommitLogError) {
    if codec == nil, needsCodec { throw lacksCodec }
  }
}
