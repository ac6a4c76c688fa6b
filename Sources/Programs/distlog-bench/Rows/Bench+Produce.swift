internal import Metrics
internal import LogAPI
internal import Protobuf
internal import RPC

extension Bench {
  struct ProduceLoad: Sendable {
    var name: String
    var isStream: Bool
    var connections: Int
    /// Number of requests in flight, summed over all connections.
    var inFlight: Int
    var valueBytes = 128
    var recordsPerRequest = 1

    static let pipelined = ProduceLoad(
      name: "pipelined produce, 128 B, 8 connections", isStream: true, connections: 8,
      inFlight: 8 * 4096)
    static let callers256 = ProduceLoad(
      name: "produce, 128 B, 256 in flight", isStream: false, connections: 8, inFlight: 256)
  }

  func produce(_ load: ProduceLoad) async throws -> (row: Row, outcome: Outcome) {
    let bytes = RecordBytes(
      valueBytes: load.valueBytes, recordsPerRequest: load.recordsPerRequest, logs: logs)
    let before = try await size()
    var outcome = try await run(
      load, bytes, on: server, answers: .produce,
      path: (load.isStream ? LogMethod.produceStream : LogMethod.produce).path)
    let after = try await size()
    let verified = try await verify(&outcome, bytes)
    var row = Row(
      load.name, outcome.tally, outcome.usage, valueBytes: load.valueBytes, verified: verified)
    row.groups = try groups(outcome, before, after)
    return (row, outcome)
  }

  /// Runs the same load against the echo server, to measure the RPC layer alone.
  func echo(_ load: ProduceLoad, on echo: Target) async throws -> Row {
    let bytes = RecordBytes(valueBytes: load.valueBytes)
    let outcome = try await run(
      load, bytes, on: echo, answers: .echo,
      path: load.isStream ? EchoService.streamPath : EchoService.unaryPath)
    return Row(
      load.name, outcome.tally, outcome.usage, valueBytes: load.valueBytes,
      verified: "each answer equals its request")
  }

  func run(
    _ load: ProduceLoad, _ bytes: RecordBytes, on target: Target, answers: AnswerKind, path: String
  ) async throws -> Outcome {
    let each = load.inFlight / load.connections
    return try await run(on: target, connections: load.connections) { index, channel in
      let first = UInt64(index) << 40
      return load.isStream
        ? StreamLoad(
          channel, path: path, answers: answers, bytes: bytes, inFlight: each, firstNumber: first)
        : UnaryLoad(
          channel, path: path, answers: answers, bytes: bytes, inFlight: each, firstNumber: first)
    }
  }

  /// Size of a log, in bytes and in frames. A frame is a batch of records with its header and checksum.
  private struct Size {
    var bytes: UInt64
    var frames: UInt64
  }

  private func size() async throws -> Size {
    let channel = channel(to: server)
    let log = try await channel.unary(LogMethod.describeLog.path, [])
    let servers = try await channel.unary(LogMethod.getServers.path, [])
    await channel.close()
    // Only the server that answers has an index in the list.
    let frames = try GetServersResponse(serialized: servers).servers.map(\.appliedIndex).max() ?? 0
    return Size(bytes: try LogInfo(serialized: log).bytes, frames: frames)
  }

  /// Estimates size and rate of the groups of records that the server wrote to disk, one sync per group. Then measures
  /// write+fdatasync alone with groups of that size.
  ///
  /// The mean size is the larger of two lower bounds. One is log bytes per frame, because a group holds at least one
  /// frame. The other is bytes per write call, because the disk thread also makes write calls to wake event loops.
  private func groups(_ outcome: Outcome, _ before: Size, _ after: Size) throws -> Row.Groups? {
    let (usage, tally) = (outcome.usage, outcome.tally)
    guard let folder, after.frames > before.frames, usage.diskCalls > 0, tally.pairs.count > 0
    else { return nil }
    let written = Double(after.bytes - before.bytes)
    let perSecond = Double(tally.records) / usage.seconds * written / Double(tally.pairs.count)
    let mean = max(
      written / Double(after.frames - before.frames),
      perSecond * usage.seconds / Double(usage.diskCalls))
    let reference = try DiskReference.measure(
      folder: folder, groupBytes: max(512, Int(mean)), seconds: min(1, seconds / 4))
    return Row.Groups(
      perSecond: perSecond / mean, meanBytes: mean, reference: reference,
      bytesPerRecord: written / Double(tally.pairs.count))
  }
}
