import CommitLog
import LogGroup
import Raft

/// Checks the session's suspects, and rewrites damaged ones from the records that any server still has.
struct ObjectRepair<D: Disk> {
  let draft: Draft<D>
  let then: Step<D>.Next

  /// - Parameter left: how many more this round checks.
  func run(left: Int = 8) throws -> Step<D> {
    let session: Session<D> = draft.session
    guard left > 0, !session.suspects.isEmpty else { return try then() }
    guard let object = draft.packs.first(where: { session.suspects.contains($0.name) }) else {
      session.suspects = []
      return try then()
    }
    return .request {
      let isSound: Bool = try draft.download(object) != nil
      session.suspects.remove(object.name)
      if isSound { return try run(left: left - 1) }
      return fill(draft.writer(from: object.indexes.lowerBound), object, left: left - 1)
    }
  }

  /// - Parameters:
  ///   - turn: selects the server to ask.
  ///   - failures: how many were asked in vain for the next entry.
  private func fill(
    _ writer: PackWriter<D>, _ object: PackObject, turn: Int = 0, failures: Int = 0, left: Int
  ) -> Step<D> {
    .work { basis in
      if try draft.copyLocally(object, to: writer, basis) {
        return try draft.upload(writer) { try run(left: left) }
      }
      let (others, last): ([NodeID], UInt64) = (basis.otherMembers, object.indexes.upperBound)
      guard failures < others.count else { return try run(left: left) }
      return .fetch(writer.nextIndex...last, from: others[turn % others.count]) { pieces in
        guard let pieces, pieces.indexes.upperBound <= last, try writer.add(pieces) else {
          return fill(writer, object, turn: turn + 1, failures: failures + 1, left: left)
        }
        return fill(writer, object, turn: turn, left: left)
      }
    }
  }
}
