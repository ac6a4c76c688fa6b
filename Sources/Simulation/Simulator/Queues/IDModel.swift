/// Which jobs of a queue must be dropped because of their ids, and which must not be (invariant 5).
struct IDModel {
  enum Verdict { case kept, dropped, either }

  private struct Use {
    let offset: UInt64
    var verdict: Verdict
    var end: End?
  }

  struct End {
    var index: UInt64
    /// Nil if the job has no last note.
    var window: IDWindow?
    /// Nil if the entry does not show whether the job was handled or cancelled.
    var freesID: Bool?
    /// The label of its output that has its id.
    let heir: UInt64?
    /// Whether the cluster's time has ever reached the window's end. It may have gone back since.
    var isOver: Bool = false
  }

  private var uses: [String: [Use]] = [:]

  func verdict(_ offset: UInt64, _ id: String?) -> Verdict {
    id.flatMap { uses[$0]?.last { $0.offset == offset }?.verdict } ?? .kept
  }

  /// Notes the cluster's time of an entry that has removed notes.
  mutating func pass(_ time: UInt64) {
    change { if let end = $0.end?.window?.earliestEnd, end <= time { $0.end?.isOver = true } }
  }

  mutating func changeWindows(_ body: (inout IDWindow) -> Void) {
    change { use in
      guard var window = use.end?.window else { return }
      body(&window)
      use.end?.window = window
    }
  }

  /// The leader may judge the unfinished jobs by the windows before a change, or by those after it.
  mutating func forgetVerdicts() {
    change { if $0.end == nil { $0.verdict = .either } }
  }

  /// An operator frees the id of a discarded job.
  mutating func free(_ offset: UInt64, in index: UInt64) {
    change { use in
      guard use.offset == offset else { return }
      use.end?.freesID = true
      use.end?.index = index
    }
  }

  private mutating func change(_ body: (inout Use) -> Void) {
    uses = uses.mapValues { all in
      all.map { use in
        var use: Use = use
        body(&use)
        return use
      }
    }
  }

  /// - Parameter isOpen: whether the job's transaction may still abort.
  mutating func add(
    _ job: JobBook.Sent, at offset: UInt64, in index: UInt64, written: ClosedRange<UInt64>,
    isOpen: Bool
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

  /// The id is free at once. Later jobs with it that the leader has not judged yet may stay.
  mutating func purge(_ offset: UInt64, _ id: String?) {
    guard let id else { return }
    let wasDuplicate: Bool = verdict(offset, id) == .dropped
    decide(offset, id, .dropped)
    guard !wasDuplicate else { return }
    // It may have ended the windows of earlier jobs.
    for place in (uses[id] ?? []).indices { uses[id]?[place].end?.isOver = true }
    for (place, use) in (uses[id] ?? []).enumerated()
    where use.offset > offset && use.verdict == .dropped {
      uses[id]?[place].verdict = .either
    }
  }

  /// Nil if both are right.
  private static func drops(
    _ end: End, _ job: JobBook.Sent, in index: UInt64, written: ClosedRange<UInt64>
  )
    -> Bool?
  {
    if end.heir == job.label { return false }
    guard let window = end.window, let frees = end.freesID else { return nil }
    if frees || written.lowerBound >= window.latestEnd { return end.index == index ? nil : false }
    return end.isOver || written.upperBound >= window.earliestEnd ? nil : true
  }
}
