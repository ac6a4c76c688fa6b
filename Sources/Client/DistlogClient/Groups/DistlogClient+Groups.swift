internal import LogAPI
internal import Protobuf

extension DistlogClient {
  /// Creates a member of a consumer group. It joins when it is iterated or run. The first member creates the group.
  ///
  /// - Parameters:
  ///   - name: the group's name: 1 to 128 letters, digits, dots, dashes and underscores.
  ///   - logs: the source: names of logs, or prefixes such as `orders-*`; empty for the source that the group has.
  ///   - options: the settings of the member, and of its group.
  public func group(
    _ name: String, logs: [String], _ options: GroupMember.Options = .init()
  ) throws(DistlogError) -> GroupMember {
    GroupMember(driver: try MemberDriver(self, group: name, logs: logs, options))
  }

  /// Creates a group without members. Throws an error with the reason GROUP_EXISTS if it exists, unless `ifNotExists` is true
  /// and it has the given settings, or was updated.
  @discardableResult
  public func createGroup(
    _ name: String, logs: [String], _ options: GroupOptions = .init(), ifNotExists: Bool = false
  ) async throws(DistlogError) -> GroupDescription {
    var request = CreateGroupRequest()
    request.group = name
    request.config = try options.config(logs: logs)
    request.start = GroupStart(options.start)
    request.ifNotExists = ifNotExists
    if ifNotExists, options.start != .earliest { try await warnOfUnusedStart(ofGroup: name) }
    let group: GroupDescription = .init(
      try await callGroups(.createGroup, request, isRepeatable: ifNotExists))
    if ifNotExists, !group.wasSet, case let kept = options.differences(from: group.options),
      !kept.isEmpty
    {
      throw .groupExists(name, withOther: kept.joined(separator: ", "))
    }
    return group
  }

  package func warnOfUnusedStart(ofGroup name: String) async throws(DistlogError) {
    do {
      _ = try await describeGroup(name)
      warnings.say(
        "the group \(name) exists, so the given start has no effect; `group reset` moves it")
    } catch {
      // The call that follows reports a refusal.
      if error.origin != .server || error.isTransient { throw error }
    }
  }

  /// Returns a group with its members and slots, and if `withRecords` is true, with up to 2 MiB of the records that block them.
  public func describeGroup(
    _ name: String, withRecords: Bool = false
  ) async throws(DistlogError) -> GroupDescription {
    var request = DescribeGroupRequest()
    request.group = name
    request.withRecords = withRecords
    return GroupDescription(try await callGroups(.describeGroup, request, isRepeatable: true))
  }

  /// Returns the groups whose names start with `prefix` and that the access rules let this client use, by name.
  public func groups(prefix: String = "") async throws(DistlogError) -> [GroupDescription] {
    var request = ListGroupsRequest()
    request.prefix = prefix
    return try await groups(request)
  }

  func groups(_ first: ListGroupsRequest) async throws(DistlogError) -> [GroupDescription] {
    var request: ListGroupsRequest = first
    var groups: [GroupDescription] = []
    while true {
      let page: ListGroupsResponse = try await callGroups(.listGroups, request, isRepeatable: true)
      groups += page.groups.map { GroupDescription($0) }
      guard page.more, let last = page.groups.last?.name, last > request.after else {
        return groups
      }
      request.after = last
    }
  }

  /// Moves all slots of a group. Running members drop their uncommitted work, and go on there.
  @discardableResult
  public func resetGroup(
    _ name: String, to start: GroupOptions.Start
  ) async throws(DistlogError) -> GroupDescription {
    var request = ResetGroupRequest()
    request.group = name
    request.start = GroupStart(start)
    return GroupDescription(try await callGroups(.resetGroup, request, isRepeatable: false))
  }

  /// Passes the next record of a slot without handling it. It does not become a dead letter.
  ///
  /// Throws an error with the reason SLOT_MOVED if the slot has moved since `describeGroup` returned it.
  @discardableResult
  public func skipRecord(
    of slot: GroupDescription.Slot, inGroup name: String
  ) async throws(DistlogError) -> GroupDescription {
    var request = SkipGroupRecordRequest()
    request.group = name
    request.slot = UInt32(exactly: slot.number) ?? .max
    request.position = slot.position
    request.redrivePosition = slot.redrivePosition
    // A repeat would report a skip that succeeded as SLOT_MOVED.
    return GroupDescription(try await callGroups(.skipGroupRecord, request, isRepeatable: false))
  }

  /// Deletes a group with its progress. Its members end with the reason GROUP_NOT_FOUND.
  public func deleteGroup(_ name: String) async throws(DistlogError) {
    var request = DeleteGroupRequest()
    request.group = name
    let _: DeleteGroupResponse = try await callGroups(.deleteGroup, request, isRepeatable: false)
  }

  func callGroups<Response: ProtobufMessage>(
    _ method: LogMethod, _ request: some ProtobufMessage, isRepeatable: Bool
  ) async throws(DistlogError) -> Response {
    try await callLeader(path: method.path, request.serialized(), isRepeatable: isRepeatable)
  }
}

extension DistlogError {
  package static func groupExists(_ name: String, withOther settings: String) -> DistlogError {
    DistlogError(
      .server, reason: .groupExists, "the group \(name) exists with other settings: \(settings)",
      hint: "leave them out to keep the group as it is; `distlog-client group set` changes settings"
    )
  }
}
