import GroupCoordinator
import Replication

extension KafkaGroupRequest.Action {
  /// A piece is handled in one turn of the Raft group's event loop, and must fit into an entry.
  private static let pieceLimit: (offsets: Int, bytes: Int) = (10_000, 4 << 20)

  /// The action as several, if it changes too many offsets for one entry.
  /// - Parameter bytesOfEach: what each offset takes besides its metadata.
  func pieces(bytesOfEach: Int) -> [Self] {
    switch self {
    case .commit(let offsets):
      Self.split(offsets) { bytesOfEach + $0.metadata.utf8.count }.map(Self.commit)
    case .deleteOffsets(let logs): Self.split(logs) { _ in bytesOfEach }.map(Self.deleteOffsets)
    case .join, .sync, .heartbeat, .consumerHeartbeat, .leave, .delete, .configure: [self]
    }
  }

  private static func split<Item>(_ items: [Item], bytes: (Item) -> Int) -> [[Item]] {
    var pieces: [[Item]] = [[]]
    var sum: Int = 0
    for item in items {
      sum += bytes(item)
      if pieces[pieces.count - 1].count == pieceLimit.offsets || sum > pieceLimit.bytes {
        pieces.append([])
        sum = bytes(item)
      }
      pieces[pieces.count - 1].append(item)
    }
    return pieces
  }
}
