import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

struct ClusterVerifyCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "verify",
    abstract: "Check that all servers hold the same records.",
    discussion: """
        distlog-client cluster verify

      Every server reads its records from disk and computes checksums; this command compares them. Exits 0 if they are \
      equal; 10 if they differ, a server is damaged, is or may be incomplete, or does not answer, or the servers have no records in common.
      Records that a server has evicted to the bucket are skipped: `bucket verify` checks those.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Option(
    help: ArgumentHelp(
      "Compare only this log, or all partitions of this topic. (default: all that you may describe)",
      valueName: "log"))
  var log: String?

  func run(_ context: VerbContext) async throws {
    let view = try await settledView(context.client())
    // These refuse reads, and so count as missing.
    let sick: [String] = view.status.alarms.filter {
      $0.kind == .storageFailed || $0.kind == .oldVersion || $0.kind == .slowDisk
    }
    .map(\.server)
    let replicas = view.status.replicas.filter {
      !sick.contains($0.id) || view.status.replicas.count == 1
    }
    let servers = view.servers.servers.filter { server in replicas.contains { $0.id == server.id } }
    let missing = view.servers.servers.map(\.id).filter { id in !servers.contains { $0.id == id } }
    var clients: [String: DistlogClient] = [:]
    // A server that lacks records cannot be compared. Its alarm does not say in which logs they are.
    let incomplete = view.status.alarms.filter { $0.kind == .incomplete }
    for server in servers where !incomplete.contains(where: { $0.server == server.id }) {
      clients[server.id] = try context.client(at: server.address)
    }
    if clients.isEmpty, let alarm = incomplete.first {
      throw failure(incomplete: alarm.server, alarm.message)
    }
    let only = try context.log(log)
    var named = try await describeLogs(clients, only: only)
    // A server's own report says more than the start of its default log.
    let isReported = replicas.contains(where: \.mayBeIncomplete)
    var starts = StartCheck(named.filter { $0.key != LogName.default || !isReported })
    let first = LogName.meant(by: only)
    let copies = named.removeValue(forKey: first)
    let held =
      try (first == LogName.default ? nil : copies).map(offsets)
      ?? Dictionary(replicas.map { ($0.id, $0.offsets) }) { $1 }
    for replica in replicas where replica.lagRecords > 1000 {
      context.notes.warn(
        "\(replica.id) is \(DecimalText.grouped(replica.lagRecords)) records behind the leader; these are not compared"
      )
    }
    let firstName: String = copies?.values.first?.explicitName ?? first
    let result = try await compare(firstName, held, clients, &starts)
    var summary = VerifySummary(firstName, result)
    for (stored, copies) in named.sorted(by: { $0.key < $1.key }) {
      let name: String = copies.values.first?.explicitName ?? stored
      do {
        summary.add(name, try await compare(name, offsets(copies), clients, &starts))
      } catch let failure as ProgramFailure
        where failure.code == .nothingInCommon || failure.code == .logNotFound
      {
        context.notes.warn("log \"\(name)\" was not compared: \(failure.message)")
      }
    }
    try await starts.run(clients, context)
    let isSame = summary.isSame
    summary.missing = missing
    summary.incomplete = incomplete.map(\.server) + view.undecided
    try context.show(json: summary.json, table: summary.table)
    guard isSame, missing.isEmpty else {
      let what =
        isSame
        ? "\(missing.joined(separator: ", ")) did not answer\(sick.isEmpty ? "" : ", or cannot store records: see `cluster status`")"
        : "the servers hold different records"
      throw ProgramFailure(.unhealthy, code: isSame ? .unreachable : .diverged, what)
    }
    if let alarm = incomplete.first { throw failure(incomplete: alarm.server, alarm.message) }
    if let id = view.undecided.first {
      throw ProgramFailure(
        .unhealthy, code: .incomplete, "\(id) is catching up, and may lack old records",
        hint: "verify again when `cluster health` succeeds")
    }
  }

  private func failure(incomplete server: String, _ message: String) -> ProgramFailure {
    ProgramFailure(
      .unhealthy, code: .incomplete, "\(server): \(message)",
      hint: "verify again when `cluster status` no longer shows this alarm")
  }

  /// The cluster's state when each server knows whether it lacks old records, or at the timeout.
  @MainActor
  private func settledView(_ client: DistlogClient) async throws -> ClusterView {
    let end = ContinuousClock.now + client.configuration.timeout
    while true {
      let view = try await ClusterView(client)
      guard !view.undecided.isEmpty, .now < end else { return view }
      try await Task.sleep(for: .milliseconds(100))
    }
  }

  /// The logs, by name and server: the log or topic `only`, or all if that is empty.
  private func describeLogs(
    _ clients: [String: DistlogClient], only: String
  ) async throws -> [String: [String: LogDescription]] {
    var held: [String: [String: LogDescription]] = [:]
    for (id, client) in clients {
      var logs: [LogDescription]
      do {
        logs = only.isEmpty ? try await client.logs() : [try await client.describeLog(only)]
        if !only.isEmpty, LogName.isPlain(only), logs[0].partitions > 1 {
          logs += try await client.logs(prefix: only + "@")
        }
      } catch {
        guard LogName.isDefault(only), error.reason == .aclDenied else { throw error }
        return [:]
      }
      for log in logs {
        held[log.name, default: [:]][id] = log
      }
    }
    return held
  }

  /// A log's offsets on each server.
  private func offsets(_ copies: [String: LogDescription]) throws -> [String: Range<UInt64>] {
    guard Set(copies.values.map(\.instanceID)).count == 1 else {
      throw ProgramFailure(
        .unhealthy, code: .nothingInCommon,
        "the log was created again, and a server still has the earlier one",
        hint: "try again when `cluster status` shows no lag")
    }
    return copies.mapValues(\.offsets)
  }

  /// Compares the records of a log that all servers hold.
  /// - Parameter held: the log's offsets on each server that knows it.
  @MainActor
  private func compare(
    _ log: String, _ held: [String: Range<UInt64>], _ clients: [String: DistlogClient],
    _ starts: inout StartCheck
  ) async throws -> VerifySummary.Comparison {
    let servers = clients.sorted { $0.key < $1.key }
    let common = CommonOffsets(servers.map { held[$0.key] ?? 0..<0 })
    guard !common.isNothing else {
      let own = servers.map { "\($0.key) \(RecordsText.offsets(held[$0.key] ?? 0..<0))" }
      throw ProgramFailure(
        .unhealthy, code: .nothingInCommon,
        "no record is on all servers, so there is nothing to compare; offsets on each server: \(own.joined(separator: ", "))",
        hint: "a server that was just started may still be catching up: see `cluster status`")
    }
    var (start, end) = (common.offsets.lowerBound, common.offsets.upperBound)
    var parts: [String: [LogChecksum]] = clients.mapValues { _ in [] }
    var (next, isSame): (UInt64, Bool) = (start, true)
    var evicted: Int = 0
    while next < end {
      do {
        let sums: [String: LogChecksum] = try await checksums(of: log, next..<end, clients)
        if let skipped = sums.values.first(where: \.isEvicted)?.offsets {
          if start == next { start = skipped.upperBound }
          (next, evicted) = (skipped.upperBound, evicted + skipped.count)
          continue
        }
        for (id, sum) in sums { parts[id]?.append(sum) }
        isSame = isSame && areSame(sums)
        next = sums.values.map(\.offsets.upperBound).min() ?? end
      } catch let moved as StartMoved {
        // Retention removed records during the comparison. Start again further on: skip the removed records and as many
        // more, so that retention does not catch up with the second attempt.
        starts.note(moved.offset, of: LogName.canonical(log), on: moved.server)
        start = min(end, moved.offset + (moved.offset - start))
        (next, parts) = (start, clients.mapValues { _ in [] })
        guard start < end else {
          throw ProgramFailure(
            .unhealthy, code: .nothingInCommon,
            "retention removed the records before they were compared",
            hint: "try again, or raise the retention with `log set`")
        }
      }
    }
    return (parts, start..<end, isSame, evicted)
  }

  /// Retention moved the log's start to `offset`.
  private struct StartMoved: Error {
    let offset: UInt64
    let server: String
  }

  /// Every server ends a checksum at the same record.
  private func areSame(_ sums: [String: LogChecksum]) -> Bool {
    let all: [[UInt64]] = sums.values.map { [$0.offsets.upperBound, UInt64($0.crc32c)] }
    return Set(all).count <= 1
  }

  /// Each server's checksum from the start of `offsets`. Asks again while a difference may come from removals that not all have applied.
  @MainActor
  private func checksums(
    of log: String, _ offsets: Range<UInt64>, _ clients: [String: DistlogClient]
  ) async throws -> [String: LogChecksum] {
    let timeout: Duration = clients.values.first?.configuration.timeout ?? .zero
    let deadline: ContinuousClock.Instant = .now + timeout
    var earlier: [String: UInt32]?
    while true {
      var sums: [String: LogChecksum] = [:]
      for (id, client) in clients.sorted(by: { $0.key < $1.key }) {
        sums[id] = try await checksum(of: log, offsets, at: id, client)
        if sums[id]?.isEvicted == true { return sums }
      }
      if areSame(sums) || Set(sums.values.map(\.removedRecords)).count == 1 { return sums }
      if let earlier, ContinuousClock.now >= deadline {
        // A difference that stands still is real.
        if earlier == sums.mapValues(\.crc32c) { return sums }
        throw ProgramFailure(
          .unhealthy, code: .nothingInCommon,
          "compaction or aborts kept removing records while they were compared",
          hint: "try again, or raise --timeout")
      }
      earlier = sums.mapValues(\.crc32c)
      try await Task.sleep(for: .milliseconds(200))
    }
  }

  @MainActor
  private func checksum(
    of log: String, _ offsets: Range<UInt64>, at id: String, _ client: DistlogClient
  ) async throws -> LogChecksum {
    do {
      return try await client.checksum(of: log, offsets, skipsEvicted: true)
    } catch {
      if error.reason == .offsetTruncated,
        let moved = error.metadata["start"].flatMap(UInt64.init),
        moved > offsets.lowerBound
      {
        throw StartMoved(offset: moved, server: id)
      }
      var failure = ProgramFailure(error)
      if error.reason == .recordCorrupt {
        failure.exitCode = .unhealthy
        failure.hint =
          "the server repairs damaged records from other servers and logs the repair: run `cluster verify` again in a moment"
      }
      failure.message = "\(id): \(failure.message)"
      throw failure
    }
  }
}
