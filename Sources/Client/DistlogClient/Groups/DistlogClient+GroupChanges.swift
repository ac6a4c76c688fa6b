internal import LogAPI

extension DistlogClient {
  /// Changes the settings that `options` names, also for running members.
  ///
  /// - Parameters:
  ///   - name: the group's name.
  ///   - options: the new settings. `start`, `slots`, `tagFilter` and `ordersByLog` cannot change.
  ///   - clearsMaxAttempts: gives the group the rule of one without `GroupOptions.maxAttempts`.
  ///   - clearsDeadLetterLog: makes the group retry failing records for ever.
  @discardableResult
  public func updateGroup(
    _ name: String, _ options: GroupOptions = .init(), clearsMaxAttempts: Bool = false,
    clearsDeadLetterLog: Bool = false
  ) async throws(DistlogError) -> GroupDescription {
    guard options.start == .earliest else {
      throw .invalidArgument("updateGroup does not move a group: use resetGroup")
    }
    let config: GroupConfig = try options.config(logs: [])
    return try await update(name) {
      $0.config = config
      $0.clearMaxAttempts = clearsMaxAttempts
      $0.clearDeadLetterLog = clearsDeadLetterLog
    }
  }

  /// Makes the members finish their running records, and wait. Does not wait for that.
  @discardableResult
  public func pauseGroup(_ name: String) async throws(DistlogError) -> GroupDescription {
    try await update(name) { $0.pause = true }
  }

  /// Ends a pause, and retries all failed records at once.
  @discardableResult
  public func resumeGroup(_ name: String) async throws(DistlogError) -> GroupDescription {
    try await update(name) { $0.resume = true }
  }

  /// Gives waiting dead letters back to their group, each once, and returns their number. They follow later records of
  /// their keys.
  ///
  /// - Parameters:
  ///   - name: the group's name.
  ///   - offsets: up to 10,000 offsets in the dead-letter log; nil for all waiting letters. If one is no waiting letter of
  ///     this group, nothing is done, and the error has the reason NOT_A_DEAD_LETTER.
  ///   - discards: the letters stop waiting, and are not delivered. They stay in their log.
  @discardableResult
  public func redriveGroup(
    _ name: String, offsets: [UInt64]? = nil, discards: Bool = false
  ) async throws(DistlogError) -> UInt64 {
    guard offsets != [] else { return 0 }
    let request = RedriveGroupRequest(name, offsets: offsets, discards: discards)
    let response: RedriveGroupResponse = try await callGroups(
      .redriveGroup, request, isRepeatable: false)
    return response.count
  }

  private func update(
    _ name: String, _ fill: (inout UpdateGroupRequest) -> Void
  ) async throws(DistlogError) -> GroupDescription {
    var request: UpdateGroupRequest = .init()
    request.group = name
    fill(&request)
    return GroupDescription(try await callGroups(.updateGroup, request, isRepeatable: true))
  }
}

extension RedriveGroupRequest {
  init(_ group: String, offsets: [UInt64]?, discards: Bool) {
    self.init()
    self.group = group
    self.offsets = offsets ?? []
    all = offsets == nil
    discard = discards
  }
}
