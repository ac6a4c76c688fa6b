internal import Metrics

/// One row of a report: a load with its results, costs and limiting factor.
struct Row: Codable {
  struct Latency: Codable {
    var p50: Double
    var p90: Double
    var p99: Double
    var p999: Double
    var max: Double

    init?(_ histogram: LatencyHistogram) {
      guard histogram.count > 0 else { return nil }
      p50 = Double(histogram.quantile(0.5)) / 1000
      p90 = Double(histogram.quantile(0.9)) / 1000
      p99 = Double(histogram.quantile(0.99)) / 1000
      p999 = Double(histogram.quantile(0.999)) / 1000
      max = Double(histogram.maximum) / 1000
    }
  }

  /// Groups of records that the server wrote to disk, one sync per group, and the disk's own speed at that group size.
  struct Groups: Codable {
    var perSecond: Double
    var meanBytes: Double
    var reference: DiskReference
    /// Number of bytes by which the log grew per record.
    var bytesPerRecord: Double
  }

  var name: String
  var records: UInt64
  var seconds: Double
  var recordsPerSecond: Double
  var messagesPerSecond: Double
  var mibPerSecond: Double
  var latencyMicroseconds: Latency?
  var serverMicrosecondsPerRecord: Double
  var leaderMicrosecondsPerRecord: Double
  var clientMicrosecondsPerRecord: Double
  var serverCores: Double
  var clientCores: Double
  /// CPU cores used by other processes and the kernel's own threads.
  var otherCores: Double
  var serverBusiestThread: Double
  var clientBusiestThread: Double
  var serverResidentMiB: Double
  /// Bytes written to disk per record, summed over all servers.
  var storedBytesPerRecord: Double
  var groups: Groups?
  var errors: [String: Int]
  /// Text that says what was verified, and the result.
  var verified: String
  var bound: String = ""

  init(_ name: String, _ tally: Tally, _ usage: Usage, valueBytes: Int, verified: String) {
    self.name = name
    records = tally.records
    seconds = usage.seconds
    recordsPerSecond = Double(tally.records) / usage.seconds
    messagesPerSecond = Double(tally.messages) / usage.seconds
    mibPerSecond = recordsPerSecond * Double(valueBytes) / 1_048_576
    latencyMicroseconds = Latency(tally.latency)
    let each = 1e6 / Double(max(1, tally.records))
    serverMicrosecondsPerRecord = usage.serverCPU * each
    leaderMicrosecondsPerRecord = usage.leaderCPU * each
    clientMicrosecondsPerRecord = usage.clientCPU * each
    serverCores = usage.serverCPU / usage.seconds
    clientCores = usage.clientCPU / usage.seconds
    otherCores = usage.otherCPU / usage.seconds
    serverBusiestThread = usage.serverThread
    clientBusiestThread = usage.clientThread
    serverResidentMiB = Double(usage.serverResident) / 1_048_576
    storedBytesPerRecord = Double(usage.storedBytes) / Double(max(1, tally.records))
    errors = tally.errors
    self.verified = verified
  }

  var errorCount: Int { errors.values.reduce(0, +) }
}

extension Row {
  /// Sets `bound` to a text that says what limits the throughput of this row: CPU, disk or waiting.
  mutating func deriveBound(cores: Int) {
    var parts: [String] = []
    if serverCores + clientCores + otherCores > 0.9 * Double(cores) {
      let shares = [serverCores, clientCores, otherCores].map { Row.decimal($0, 2) }
      parts.append(
        "CPU: all \(cores) cores are busy (server \(shares[0]), client \(shares[1]), "
          + "others and kernel \(shares[2]))")
    }
    if serverBusiestThread > 0.85 { parts.append("the server's busiest thread") }
    if clientBusiestThread > 0.85 { parts.append("the load generator's thread") }
    if let share = diskShare, share > 0.5 || (parts.isEmpty && share > 0.3) {
      parts.append("the disk: about \(Int(min(1, share) * 100)) % of the time in write+fdatasync")
    }
    if parts.isEmpty { parts.append("waiting: thread wake-ups and round trips") }
    bound = parts.joined(separator: "; ")
  }

  /// Estimated share of the time spent in write+fdatasync, from the measurement of the disk alone.
  private var diskShare: Double? {
    groups.map { $0.perSecond * $0.reference.meanMicroseconds / 1e6 }
  }
}
