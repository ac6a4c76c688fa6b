import ClusterProtocol
import LogState

/// Counts the cursors that an entry creates against the limits of the cluster and of their subjects.
struct CursorBudget {
  private let limits: SubjectLimits
  private var cursors: Int
  private var offsets: (count: Int, bytes: Int)
  private var creators: SubjectCounts

  init(_ table: CursorTable, _ limits: SubjectLimits) {
    self.limits = limits
    cursors = table.count
    offsets = table.offsetUse
    creators = table.creators
  }

  /// Returns a new cursor with its creator.
  mutating func admit(_ cursor: CursorState, by subject: String) throws(CursorRefusal)
    -> CursorState
  {
    var new: CursorState = cursor
    new.creator = subject
    if new.isInFurtherPartition {
      guard offsets.count < CursorTable.maxOffsets,
        offsets.bytes + new.bytes <= CursorTable.maxOffsetBytes
      else { throw .tooManyOffsets }
    } else if cursors >= CursorTable.limit {
      throw .tooMany(limit: CursorTable.limit)
    }
    guard limits.cursors == 0 || creators[subject] < limits.cursors else {
      throw .subjectLimit(subject, limit: limits.cursors)
    }
    creators.add(1, to: new.creator)
    if new.isInFurtherPartition {
      offsets = (offsets.count + 1, offsets.bytes + new.bytes)
    } else {
      cursors += 1
    }
    return new
  }
}
