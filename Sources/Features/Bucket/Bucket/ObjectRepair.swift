import CommitLog
import Replication
import Raft

/// Checks the session's suspects, and rewrites damaged ones from the records that any server still has.
struct ObjectRepair<D: Disk> {
  let draft: Draft<D>
  let then: Step<D>.Next

  /// - Parameter left: how many more this round checks.
  func run(left: Int = 8) throws -> Step<D> {
    let session: Session<D> = draft.session
    guard left > 0, !session.suspects.isEmpty else { return try then() }
    // The newest are the most likely to have their records on a server.
    guard let object = draft.packs.last(where: { session.suspects.contains($0.name) }) else {
      session.suspects = []
      return try then()
    }
    if session.condemned.remove(object.name) != nil, session.damaged[object.name] != nil {
      session.suspects.remove(object.name)
      return fill(draft.writer(from: object.indexes.lowerBound), object, left: left - 1)
    }
    return draft.download(object) { bytes, isSound in
      session.suspects.remove(object.name)
      if isSound { return try run(left: left - 1) }
      return fill(draft.writer(from: object.indexes.lowerBound), object, bytes, left: left - 1)
    }
  }

  /// - Parameters:
  ///   - bytes: what the bucket has of the object, until it has been tried.
  ///   - turn: selects the server to ask.
  ///   - failures: how many were asked in vain for the next entry.
  private func fill(
    _ writer: PackWriter<D>, _ object: PackObject, _ bytes: [UInt8]? = nil, turn: Int = 0,
    failures: Int = 0, left: Int
  ) -> Step<D> {
    .work { basis in
      let (others, last): ([NodeID], UInt64) = (basis.otherMembers, object.indexes.upperBound)
      let (needed, evicted): (NeededRecords, UInt64) = (
        basis.needed(of: [object]), min(last, basis.evicted)
      )
      if let bytes { salvage(bytes, of: object, to: writer, basis) }
      if needed.isEmpty, writer.nextIndex <= evicted {
        _ = try writer.add(Pieces(writer.nextIndex...evicted, asOfIndex: basis.index))
      }
      if try draft.copyLocally(object, to: writer, basis) {
        return try draft.upload(writer) { try run(left: left) }
      }
      guard failures < others.count else {
        draft.session.needed[object.name] = needed.isEmpty ? nil : needed
        return try run(left: left)
      }
      let live: LiveLogs = basis.live
      return .fetch(writer.nextIndex...last, from: others[turn % others.count]) { pieces in
        var pieces: Pieces? = pieces
        pieces?.sweep(by: live, draft.session.engine.options.decoder)
        guard let pieces, pieces.indexes.upperBound <= last, try writer.add(pieces) else {
          return fill(writer, object, turn: turn + 1, failures: failures + 1, left: left)
        }
        return fill(writer, object, turn: turn, left: left)
      }
    }
  }

  /// Copies the live records of the evicted entries up to the first damaged block. The damage may concern only deleted ones.
  private func salvage(
    _ bytes: [UInt8], of object: PackObject, to writer: PackWriter<D>, _ basis: UploadBasis<D>
  ) {
    guard
      let reader = try? PieceReader(
        draft.session.engine, object: object, bytes: bytes, salvages: true)
    else { return }
    try? writer.add(through: min(object.indexes.upperBound, basis.evicted)) {
      (next) throws(CommitLogError) in
      try reader.read(next, keeping: basis.live)
    }
  }
}
