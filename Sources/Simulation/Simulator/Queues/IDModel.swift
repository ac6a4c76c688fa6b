/// Which jobs of a queue must be dropped because of their ids, and which must not be (invariant 5).
struct IDModel {
  enum Verdict { case kept, dropped, either }

  private struct Use {
    let offset: UInt64
    var verdict: Verdict
    var end: End?
  }

  struct End {
    let index: UInt64
    /// The end of its window; nil if the cluster's time was not known.
    let until: UInt64?
    /// Nil if the entry does not show whether the job was handled or cancelled.
    let freesID: Bool?
    /// The label of its output that has its id.
    let heir: UInt64?
    /// Whether the cluster's time has ever reached `until`. It may have gone back since.
    var isOver: Bool = false
  }

  private var uses: [String: [Use]] = [:]

  func verdict(_ offset: UInt64, _ id: String?) -> Verdict {
    id.flatMap { uses[$0]?.last { $0.offset == offset }?.verdict } ?? .kept
  }

  /// Notes the cluster's time of an entry that has removed notes.
  mutating func pass(_ time: UInt64) {
    uses = uses.mapValues { all in
      all.map { use in
        var use: Use = use
        if let until = use.end?.until, until <= time { use.end?.isOver = true }
        return use
      }
    }
  }

  /// - Parameter isOpen: whether the job's transaction may still abort.
  mutating func add(
    _ job: JobBook.Sent, at offset: UInt64, in index: UInt64, written: UInt64, isOpen: Bool
  ) {
    guard let id = job.id else { return }
    var verdict: Verdict = isOpen ? .either : .kept
    let earlier: [Use] = uses[id] ?? []
    for use in earlier where use.verdict != .dropped && verdict != .dropped {
      let drops: Bool? = use.end.map { Self.drops($0, job, in: index, written: written) } ?? true
      if drops != false { verdict = drops == true && use.verdict == .kept ? .dropped : .either }
    }
    uses[id, default: []].append(Use(offset: offset, verdict: verdict))
  }

  mutating func decide(_ offset: UInt64, _ id: String?, _ verdict: Verdict, end: End? = nil) {
    guard let id, let place = uses[id]?.lastIndex(where: { $0.offset == offset }) else { return }
    uses[id]?[place] = Use(offset: offset, verdict: verdict, end: end)
    if verdict == .dropped { uses[id]?.remove(at: place) }
    // The id was free for this job, so the earlier ones have no say any more.
    if verdict == .kept { uses[id]?.removeAll { $0.offset < offset && $0.end != nil } }
  }

  /// Nil if both are right.
  private static func drops(_ end: End, _ job: JobBook.Sent, in index: UInt64, written: UInt64)
    -> Bool?
  {
    if end.heir == job.label { return false }
    guard let until = end.until, let frees = end.freesID else { return nil }
    if frees || written >= until { return end.index == index ? nil : false }
    return end.isOver ? nil : true
  }
}
