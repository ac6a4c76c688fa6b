import ClusterProtocol
import CommitLog
import GroupCoordinator
import LogOperations
import ReplicaAccess
import LogAPI
import Replication
import LogState

/// One call of ReadRedriven.
struct RedriveRead: Sendable {
  private static let defaultRecords: Int = 1_000
  /// A response ends after so many letters or bytes, of whichever slots.
  private static let maxScanned: (letters: Int, bytes: Int) = (10_000, 16 << 20)

  private let request: ReadGroupRequest
  private let group: ConsumerGroup
  private let maxBytes: Int
  /// The places that are left for each slot that works on the queue.
  private var wanted: [UInt32: Range<UInt64>] = [:]

  init(_ request: ReadGroupRequest, of group: ConsumerGroup, maxBytes: Int) throws(OperationError) {
    guard !request.slots.isEmpty, Set(request.slots).count == request.slots.count else {
      throw .invalid("slots", "name at least one slot, and each once")
    }
    guard request.positions.count == request.slots.count else {
      throw .invalid(
        "positions", "\(request.positions.count) positions for \(request.slots.count) slots")
    }
    (self.request, self.group) = (request, group)
    self.maxBytes = request.maxBytes == 0 ? maxBytes : min(maxBytes, Int(request.maxBytes))
    for (number, place) in zip(request.slots, request.positions) {
      guard number < group.slots.count else {
        throw OperationError(.noSuchSlot(number, count: group.slots.count), of: group.name)
      }
      let end: UInt64 = group.slots[Int(number)].redriveEnd
      if place < end { wanted[number] = place..<end }
    }
  }

  func run(on core: LogServiceCore, for caller: Requester) async throws(OperationError)
    -> ReadGroupResponse
  {
    let page: Page = try await core.lookUp(in: group.source, for: caller.subject) {
      (lookup) throws(CommitLogError) in try read(lookup)
    }
    try caller.require(Set(page.found.map(\.log)).sorted().map { ("consume", $0) }, in: group.name)
    var response: ReadGroupResponse = ReadGroupResponse()
    for found in page.found {
      if response.batches.last?.log != found.log { response.batches.append(GroupRecords()) }
      let last: Int = response.batches.count - 1
      response.batches[last].log = found.log
      response.batches[last].slots.append(found.slot)
      response.batches[last].positions.append(found.position)
      response.batches[last].records.append(LogAPI.Record(found))
    }
    response.positions = zip(request.slots, request.positions).map { slot, place -> UInt64 in
      max(place, min(page.reached, wanted[slot]?.upperBound ?? 0))
    }
    response.shouldCommit = response.positions != request.positions
    response.endPosition = group.letters.places.upperBound
    guard !page.lost.isEmpty else { return response }
    var loss: GroupLoss = GroupLoss()
    (loss.records, loss.cause) = (UInt64(page.lost.count), ErrorReason.offsetTruncated.name)
    response.losses = [loss]
    core.groupFeature.missedRecords.note(
      letters: page.lost, of: group, among: core.runner.logs.groups)
    return response
  }

  private struct Page: Sendable {
    var found: [SourceLookup.Found] = []
    /// The places of deleted letters. A page has either these or letters.
    var lost: Range<UInt64> = 0..<0
    var reached: UInt64
  }

  private func read(_ lookup: SourceLookup) throws(CommitLogError) -> Page {
    let end: UInt64 = wanted.values.map(\.upperBound).max() ?? 0
    let maxRecords: Int = request.maxRecords == 0 ? Self.defaultRecords : Int(request.maxRecords)
    var queue: LetterLookup = LetterLookup(
      group.letters, from: wanted.values.map(\.lowerBound).min() ?? 0, lookup)
    let start: UInt64 = queue.place
    var page: Page = Page(reached: start)
    var left: (letters: Int, bytes: Int) = Self.maxScanned
    var bytes: Int = 0
    while page.reached < end, left.letters > 0, left.bytes > 0,
      let letters = try queue.next(limit: left.letters)
    {
      guard page.reached == start || queue.hasPassedLoss != page.lost.isEmpty else { break }
      for found in letters {
        let size: Int = found.letter(to: "").bytes
        left = (left.letters - 1, left.bytes - size)
        guard wanted[found.slot]?.contains(found.position) == true else { continue }
        bytes += size
        guard page.found.isEmpty || page.found.count < maxRecords && bytes <= maxBytes else {
          page.reached = found.position
          return page
        }
        page.found.append(found)
      }
      page.reached = min(end, queue.place)
      if queue.hasPassedLoss { page.lost = start..<page.reached }
    }
    return page
  }
}
