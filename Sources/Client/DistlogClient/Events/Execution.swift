internal import FoundationEssentials
internal import LogAPI

/// The stored events of a command.
public struct Execution: Sendable, Equatable {
  /// With their ids and offsets.
  public let records: [Record]
  /// Whether an earlier run with this id has written them.
  public let isDuplicate: Bool
}

/// A command reads a history, asks a function for the events that follow from it, and writes them once.
///
/// The history's guard refuses the write if another one came between, and then the command begins again. Its id is on its events.
/// So the log drops a write that is sent again after a lost response, and a later run of the command finds its events in the history.
extension DistlogClient {
  /// Each is repeated for the client's timeout.
  private static let resends: Int = 3

  /// Reads a history, calls `decide` with it, and writes the events that it returns.
  ///
  /// If another write came between, it reads and calls again, so `decide` should do nothing but decide. Its errors end the command.
  /// After an unknown outcome, the same events are sent again. In a history of one key, events without a key get that one. In a
  /// history of one tag, all get the tag if none has it.
  ///
  /// - Parameters:
  ///   - keys: as for `history`.
  ///   - tags: as for `history`.
  ///   - withTags: as for `history`.
  ///   - log: an indexed log.
  ///   - after: the guard of a snapshot: `decide` gets only the records after it. GUARD_STALE then means that the snapshot is stale.
  ///   - id: names the command, so that it takes effect once however often it is run; by default a random one. The first event
  ///     gets this id, and the others get it with "#event-2" and so on. Events with ids of their own are passed over.
  ///     If the history has such events already, they are the result, and `decide` is not called.
  ///   - attempts: how often `decide` is called at most. Then the last CONFLICT or GUARD_STALE is thrown.
  ///   - decide: returns no events if nothing is to be written.
  @discardableResult
  public func execute(
    keys: [String] = [], tags: [String] = [], withTags: [String] = [], in log: String,
    after: Guard? = nil, id: String? = nil, attempts: Int = 50,
    _ decide: (History) async throws -> [Record]
  ) async throws -> Execution {
    guard attempts > 0 else { throw DistlogError.badOptions("attempts must be 1 or more") }
    let (isNamed, id): (Bool, String) = (id != nil, id ?? UUID().uuidString.lowercased())
    var refusals: Int = 0
    var idRefusal: DistlogError?
    while true {
      let history: History = try await history(
        keys: keys, tags: tags, withTags: withTags, in: log, after: after)
      if let earlier = Execution(of: id, in: history) { return earlier }
      // An earlier run may have events before the snapshot, or without the required tags. Finding them takes the whole history.
      func unseenRun() async throws(DistlogError) -> Execution? {
        guard isNamed, after != nil || !withTags.isEmpty else { return nil }
        var whole = ConsumeOptions(log: log)
        (whole.keys, whole.tags) = (history.guard.keys, history.guard.tags)
        return Execution(of: id, in: try await self.history(whole))
      }
      let decided: [Record]
      do {
        if let idRefusal { throw idRefusal }
        decided = try await decide(history)
      } catch {
        guard let earlier = try await unseenRun() else { throw error }
        return earlier
      }
      guard !decided.isEmpty else {
        return try await unseenRun() ?? Execution(records: [], isDuplicate: false)
      }
      guard !isNamed || decided.contains(where: { $0.eventID == nil }) else {
        throw DistlogError.badOptions(
          "the command's id needs an event without an id of its own, to be stored with")
      }
      let events: [Record] = try decided.placed(in: history.guard).named(by: id)
      do throws(DistlogError) {
        return try await write(events, to: log, guardedBy: history.guard)
      } catch {
        guard !error.isOutcomeUnknown else { throw error }
        if error.reason == .idExists || error.reason == .conflict && error.metadata["term"] == "id"
        {
          idRefusal = error
          continue
        }
        refusals += 1
        guard error.reason == .conflict || error.reason == .guardStale, refusals < attempts else {
          throw error
        }
      }
      // Rivals that all begin again at once would meet again.
      let longest: Int = min(refusals * refusals * 500, 100_000)
      if refusals > 1 { try await Task.sleep(for: .microseconds(Int.random(in: 0...longest))) }
    }
  }

  private func write(_ events: [Record], to log: String, guardedBy condition: Guard)
    async throws(DistlogError) -> Execution
  {
    var resends: Int = 0
    while true {
      do {
        let written: Acknowledgement = try await produce(events, to: log, guards: [condition])
        var stored: [Record] = events
        for (place, offset) in written.recordOffsets.enumerated() { stored[place].offset = offset }
        return Execution(records: stored, isDuplicate: written.idsExist && resends == 0)
      } catch {
        var failure: DistlogError = error
        // A conflict proves that the ids are not stored, and refuses an earlier attempt too, should it still arrive.
        if resends > 0, error.reason != .conflict { failure.setOutcome(isUnknown: true) }
        guard failure.isOutcomeUnknown, resends < Self.resends, !Task.isCancelled else {
          throw failure
        }
        resends += 1
      }
    }
  }
}

extension Execution {
  fileprivate static let suffix: String = "#event-"

  /// The events of an earlier run of a command; nil if the history has none.
  fileprivate init?(of id: String, in history: History) {
    let later: String.UTF8View = (id + Self.suffix).utf8
    let own: [Record] = history.records.filter { record in
      guard let text = record.eventID?.utf8 else { return false }
      return text.elementsEqual(id.utf8)
        || text.starts(with: later) && UInt(Substring(text.dropFirst(later.count))) != nil
    }
    guard !own.isEmpty else { return nil }
    self.init(records: own, isDuplicate: true)
  }
}

extension [Record] {
  /// Gives events that the history could not find its only key or tag.
  fileprivate func placed(in history: Guard) throws(DistlogError) -> [Record] {
    var events: [Record] = self
    if history.keys.count == 1, history.tags.isEmpty {
      for place in indices where events[place].key.isEmpty { events[place].key = history.keys[0] }
    }
    let isFound: Bool = events.contains { event in
      history.keys.contains(event.key)
        || event.tags.contains { history.tags.contains([UInt8]($0.utf8)) }
    }
    if isFound { return events }
    guard history.keys.isEmpty, history.tags.count == 1 else {
      throw .badOptions(
        "none of the events has a key or tag of the history, so the next command would not see them"
      )
    }
    return events.map { $0.asEvent(tags: [String(decoding: history.tags[0], as: UTF8.self)]) }
  }

  fileprivate func named(by id: String) -> [Record] {
    var numbered: Int = 0
    return map { event in
      if let own = event.eventID { return event.asEvent(id: own) }
      numbered += 1
      return event.asEvent(id: numbered == 1 ? id : "\(id)\(Execution.suffix)\(numbered)")
    }
  }
}
