import CommitLog

/// Keeps a server from giving up its sound copy of a damaged object. It reads objects whole as far as its budget allows.
struct EvictionChecks: Sendable {
  var budget: CheckBudget
  /// The objects that the leader has found damaged.
  var damaged: [String] = []
  /// The object that has failed its last check. It is read again whatever the budget.
  private var doubted: ObjectName?

  init(bytesPerDay: UInt64) { budget = CheckBudget(bytesPerDay: bytesPerDay) }

  /// Waits for the bucket.
  mutating func inspect<D: Disk>(_ object: StoredObject, _ engine: LogEngine<D>)
    throws(CommitLogError)
  {
    guard !damaged.contains(object.name.description) else {
      throw .remote(
        object: object.name.description, isLost: false,
        why: "it is damaged, so this server keeps its copy")
    }
    guard budget.isLeft || doubted == object.name else { return }
    doubted = object.name
    budget.spend(object.size)
    try engine.verify(object)
    doubted = nil
  }
}
