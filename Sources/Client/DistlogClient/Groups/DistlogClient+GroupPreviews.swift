internal import LogAPI

/// What a move of a group or a cursor does to its records.
package struct MovePreview: Sendable {
  package var skipped: UInt64 = 0
  package var repeated: UInt64 = 0
  /// How many of `skipped` have failed or are put off.
  package var blockers: UInt32 = 0
  package var isEstimate: Bool = false

  package init() {}
}

extension DistlogClient {
  /// Describes a group before `resetGroup`, and throws where that would.
  package func previewReset(_ name: String, to start: GroupOptions.Start)
    async throws(DistlogError) -> (group: GroupDescription, preview: MovePreview)
  {
    var request: DescribeGroupRequest = .init()
    (request.group, request.previewReset) = (name, GroupStart(start))
    let info: GroupInfo = try await callGroups(.describeGroup, request, isRepeatable: true)
    guard let counted = info.resetPreview else { throw .unexpectedResponse("no preview") }
    var preview: MovePreview = .init()
    (preview.skipped, preview.repeated) = (counted.skipped, counted.repeated)
    (preview.blockers, preview.isEstimate) = (counted.skippedBlockers, counted.estimated)
    return (GroupDescription(info), preview)
  }

  /// Counts the letters that `redriveGroup` would take, and throws where it would.
  package func previewRedrive(ofGroup name: String, offsets: [UInt64]?, discards: Bool)
    async throws(DistlogError) -> UInt64
  {
    var request = DescribeGroupRequest()
    request.group = name
    request.previewRedrive = RedriveGroupRequest(name, offsets: offsets, discards: discards)
    let info: GroupInfo = try await callGroups(.describeGroup, request, isRepeatable: true)
    guard let counted = info.redrivePreview else { throw .unexpectedResponse("no preview") }
    return counted.count
  }

  /// Of the groups that this client may see: those that are deleted with a log, and those whose dead-letter log it is.
  package func groups(needing log: String) async throws(DistlogError) -> (
    deleted: [GroupDescription], withLetters: [GroupDescription]
  ) {
    var request: ListGroupsRequest = .init()
    request.log = log
    var found: [GroupDescription] = []
    do {
      found = try await groups(request)
    } catch {
      // A deletion does not need the right to see groups, and reports a wrong name itself.
      if error.origin != .server || error.isTransient { throw error }
    }
    return (
      found.filter { $0.logs == [log] || $0.logs == [log, log + "@*"] },
      found.filter { $0.options.deadLetterLog == log }
    )
  }
}
