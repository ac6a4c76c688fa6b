package import Raft
package import CommitLog

/// The acknowledged entries that a server may have lost, because a start cut the damaged end of its log (rule 32).
package struct TailLoss: Equatable, Sendable {
  /// The latest term in which a lost entry can have been acknowledged.
  package var term: UInt64
  /// The first offset that may be lost.
  package var offset: UInt64
  /// How often the log's end had been cut when this loss was recorded (`TailDoubt.cuts`). Identifies the loss.
  package var cuts: UInt32
}

/// The file `hardstate`: a server's term and vote, in both slots of a `TwoSlotFile`.
///
/// Each save writes and syncs one slot, then the other, so that one damaged slot does no harm. After a torn write, the
/// other slot has the previous state, and nothing was sent that depends on the new one. If both slots are damaged, the
/// vote is unknown, and the server must not start as a voter (rule 2).
///
///     byte  size  field
///        0     4  magic "DLHS"
///        8     2  format, 2
///       10     2  flags: bit 0 = a vote was given, bit 1 = there is a loss
///       12     4  reserved, 0
///       24    16  the node's own id
///       40     8  term
///       48    16  the node voted for; format 1 ends here
///       64    24  the loss: term, offset, and in 4 bytes the cuts; 4 bytes reserved, 0
package struct HardStateFile<File: DiskFile>: Sendable {
  private let node: NodeID
  private var slots: TwoSlotFile<File>
  package private(set) var current = HardState()
  /// The possible loss at the log's end; nil: the log is complete as far as this server knows.
  package private(set) var loss: TailLoss?

  /// Opens the file `hardstate` in `folder`. Creates it if the server has never been in a group (`isNew`).
  package init<D: Disk>(
    in folder: String, of node: NodeID, disk: D, isNew: Bool
  ) throws(CommitLogError) where D.File == File {
    let path = folder + "/hardstate"
    do throws(CommitLogError) {
      guard disk.exists(path) else {
        throw .corrupt(
          file: path, position: 0, offset: 0,
          what: "the file with the vote is missing; \(CommitLogError.remedy)")
      }
      self.init(try disk.open(path), node)
      try read(path)
    } catch {
      // If a crash interrupted the first start, the file may be incomplete. It is created again.
      guard isNew else { throw error }
      self.init(try disk.create(path), node)
      try save(HardState())
      try disk.syncFolder(folder)
      return
    }
    // Saves the state again, because after a failed fsync in an earlier process it may be only in the page cache.
    try save(current)
  }

  private init(_ file: File, _ node: NodeID) {
    self.node = node
    slots = TwoSlotFile(file, magic: 0x5348_4C44, slotBytes: [64, 88])
  }

  private mutating func read(_ path: String) throws(CommitLogError) {
    let (newest, flaws) = slots.read { [node] (content) throws(CommitLogError) in
      try Self.decode(content, path, node)
    }
    for flaw in flaws {
      guard case .corrupt = flaw else { throw flaw }
    }
    guard let newest else {
      throw .corrupt(
        file: path, position: 0, offset: 0,
        what:
          "both copies of this server's vote are damaged, so it could vote twice in a term; "
          + CommitLogError.remedy)
    }
    (current, loss) = newest
  }

  /// Records a possible loss unless it is recorded already; nil clears the recorded one. Durable on return.
  package mutating func note(_ loss: TailLoss?) throws(CommitLogError) {
    guard self.loss?.cuts != loss?.cuts else { return }
    self.loss = loss
    try save(current)
  }

  /// Saves term and vote; durable on return.
  package mutating func save(_ state: HardState) throws(CommitLogError) {
    current = state
    let vote = state.vote ?? NodeID(low: 0)
    let lost = loss ?? TailLoss(term: 0, offset: 0, cuts: 0)
    let flags = (state.vote == nil ? 0 : 1) | (loss == nil ? 0 : 2) as UInt16
    let numbers = [
      node.high, node.low, state.term, vote.high, vote.low, lost.term, lost.offset,
      UInt64(lost.cuts),
    ]
    // Writes the older slot first. The newer one stays valid until that write is durable.
    for _ in 0..<2 { try slots.writeSynced((flags, 0, numbers)) }
  }

  private static func decode(
    _ content: SlotContent, _ path: String, _ node: NodeID
  ) throws(CommitLogError) -> (HardState, TailLoss?)? {
    let numbers = content.numbers
    let owner = NodeID(high: numbers[0], low: numbers[1])
    guard owner == node else {
      throw .foreign(file: path, expected: "\(node)", found: "\(owner)")
    }
    guard numbers[2] < 1 << 62 else { return nil }
    let vote = NodeID(high: numbers[3], low: numbers[4])
    let state = HardState(term: numbers[2], vote: content.flags & 1 != 0 ? vote : nil)
    guard content.flags & 2 != 0, numbers.count > 5 else { return (state, nil) }
    let cuts = UInt32(truncatingIfNeeded: numbers[7])
    return (state, TailLoss(term: numbers[5], offset: numbers[6], cuts: cuts))
  }
}
