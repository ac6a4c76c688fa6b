import CommitLog
import Replication
import LogState

/// What cleaning remembers from one round to the next. A pass weighs all objects, and may take many rounds.
struct CleaningProgress {
  /// `ReplicatedState.lastChange` when the last complete pass began, and when the current one did.
  var cleaned: UInt64?
  var began: UInt64?
  /// The last entry of the last object that it has weighed.
  var weighed: UInt64 = 0
  /// Of new entries, since the last cleaning.
  var uploadedBytes: UInt64 = 0
  /// The estimated live bytes of objects whose rewriting has saved too little.
  var futile: [ObjectName: UInt64] = [:]
}

/// Drops dead objects, merges small neighbors, and rewrites an object that is half dead, or a quarter if it has a compacted log.
final class Cleaner<D: Disk> {
  /// Counts only if the round succeeds.
  private(set) var progress: CleaningProgress
  private let draft: Draft<D>
  private let session: Session<D>
  /// What this round may still copy, before compression, and how many pages of directories it may read.
  private var bytesLeft: Int
  private var pagesLeft: Int
  /// How many more logs it may look up. Each object can have all logs, and new entries wait meanwhile.
  private var logsLeft: Int
  /// Whether it has found no dead objects and no small neighbors since its last change.
  private var hasSearched: Bool = false

  init(_ draft: Draft<D>) {
    (self.draft, session, progress) = (draft, draft.session, draft.session.cleaning)
    let options: UploadOptions = draft.session.options
    bytesLeft = Int(options.roundBytes / 4 + draft.session.cleaning.uploadedBytes)
    pagesLeft = Int(min(512, 16 + options.interval / 500_000_000))
    logsLeft = pagesLeft * 16_384
  }

  func run(then: @escaping Step<D>.Next) -> Step<D> {
    .work { [self] basis in
      guard progress.cleaned != basis.state.lastChange, bytesLeft > 0, pagesLeft > 0 else {
        return try then()
      }
      (progress.began, progress.uploadedBytes) = (progress.began ?? basis.state.lastChange, 0)
      let again: Step<D>.Next = { [self] in run(then: then) }
      if !hasSearched, let dead = deadObjects(basis) { return rewrite(dead, then: again) }
      // Merging frees nothing, so it is no reason for a round.
      if !hasSearched, basis.state.lacksRestorePoint, let small = smallNeighbors() {
        return rewrite(small, then: again)
      }
      hasSearched = true
      for object in draft.packs where object.indexes.upperBound > progress.weighed {
        guard logsLeft > 0 else { return try then() }
        logsLeft -= Int(clamping: object.summary.logCount)
        Pacing.rest()
        progress.weighed = object.indexes.upperBound
        guard session.damaged[object.name] == nil, !basis.isAllLive(object) else { continue }
        return try weigh(object, basis.live, then: again)
      }
      progress.cleaned = progress.began
      (progress.began, progress.weighed) = (nil, 0)
      return try then()
    }
  }

  /// The first neighbors without live records, unless all are empty already.
  private func deadObjects(_ basis: UploadBasis<D>) -> ArraySlice<PackObject>? {
    draft.packs.split { (object: PackObject) -> Bool in
      Pacing.rest()
      return !basis.isAllDeleted(object)
    }.first { $0.contains { $0.summary.logCount > 0 } }
  }

  /// An object joins those after it unless it is much larger. So a record is copied only a few times.
  private func smallNeighbors() -> ArraySlice<PackObject>? {
    let (packs, most): ([PackObject], UInt64) = (draft.packs, session.options.objectBytes)
    var (end, sum): (Int, UInt64) = (packs.count, 0)
    for place in packs.indices.reversed() {
      let bytes: UInt64 =
        session.damaged[packs[place].name] == nil ? packs[place].summary.rawBytes : most
      // Retention empties the first object again and again.
      let isWorthIt: Bool = bytes > 0 || place > 0
      if isWorthIt, sum <= most / 2, bytes <= min(most / 2 - most / 128, 2 * sum + most / 256) {
        sum += bytes
        continue
      }
      if end - place > 2 { return packs[place + 1..<end] }
      (end, sum) = (place + 1, bytes)
    }
    return end > 1 ? packs[..<end] : nil
  }

  private func weigh(
    _ object: PackObject, _ logs: LiveLogs, page: Int = 0, all: UInt64 = 0, live: UInt64 = 0,
    then: @escaping Step<D>.Next
  ) throws -> Step<D> {
    guard page == object.pages.count else {
      pagesLeft -= 1
      return session.inspect(object.name, range: object.pages[page]) { [self] finding in
        guard let bytes = finding.bytes,
          let found = try? object.weigh(page: page, bytes, keeping: logs)
        else {
          session.suspect(object.name)
          return try then()
        }
        return try weigh(
          object, logs, page: page + 1, all: all + found.all, live: live + found.live, then: then)
      }
    }
    let isPlain: Bool = object.summary.allLogs { id, _ in logs.records(id)?.removed.isEmpty != false
    }
    let before: UInt64 = progress.futile[object.name] ?? all
    guard live + max(1, before / (isPlain ? 2 : 4)) <= before else { return try then() }
    progress.futile[object.name] = live
    return rewrite([object], atMost: object.size - object.size / 8, then: then)
  }

  /// Replaces neighbors by one object. Downloads those whose records this server lacks.
  private func rewrite(
    _ objects: ArraySlice<PackObject>, to begun: PackWriter<D>? = nil, atMost most: UInt64 = .max,
    then: @escaping Step<D>.Next
  ) -> Step<D> {
    hasSearched = false
    let writer: PackWriter<D> = begun ?? draft.writer(from: objects.first?.indexes.lowerBound ?? 1)
    // The rest of a batch can take more space than the batch.
    let cuts: Bool = most != .max
    return .work { [self] basis in
      let logs: LiveLogs = basis.live
      let left: ArraySlice<PackObject> = try objects.drop {
        try draft.copyLocally($0, to: writer, basis, cutsBatches: cuts)
      }
      guard let object = left.first else {
        charge(writer.rawBytes)
        return try draft.upload(writer, atMost: most, then: then)
      }
      return draft.download(object) { [self] bytes, isSound in
        guard let bytes, isSound else {
          charge(object.size)
          return try then()
        }
        let reader: PieceReader<D> = try PieceReader(session.engine, object: object, bytes: bytes)
        try writer.add(through: object.indexes.upperBound) { (next) throws(CommitLogError) in
          try reader.read(next, keeping: logs, cutsBatches: cuts)
        }
        return rewrite(left.dropFirst(), to: writer, atMost: most, then: then)
      }
    }
  }

  /// While a disk is low on space, a round copies about one object.
  private func charge(_ bytes: UInt64) {
    let most: UInt64 = session.options.objectBytes
    if session.isUrgent { bytesLeft = min(bytesLeft, Int(most)) }
    bytesLeft -= Int(max(bytes, most / 16))
  }
}
