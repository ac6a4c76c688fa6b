import LogState

/// Changes of cursors that are not in the log yet. Those that arrive during a disk write share the entry after it.
struct CursorQueue {
  private var changes: [(id: UInt64, change: CursorChange)] = []

  var isEmpty: Bool { changes.isEmpty }

  mutating func add(_ change: CursorChange, _ id: UInt64) { changes.append((id, change)) }

  /// Removes and returns the first change of each cursor. A second one has to see the revision of the first.
  mutating func takeFirstOfEachName() -> [(id: UInt64, change: CursorChange)] {
    var names: Set<String> = []
    var taken: [(id: UInt64, change: CursorChange)] = []
    var rest: [(id: UInt64, change: CursorChange)] = []
    for next in changes {
      if names.insert("\(next.change.log ?? "")/\(next.change.name)").inserted {
        taken.append(next)
      } else {
        rest.append(next)
      }
    }
    changes = rest
    return taken
  }

  mutating func takeAll() -> [(id: UInt64, change: CursorChange)] {
    defer { changes = [] }
    return changes
  }
}
