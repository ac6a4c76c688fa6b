internal import Foundation
internal import Glibc

/// Reads the CPU time, memory and disk writes of processes from /proc.
struct ProcessMeter {
  let processes: [Int32]

  /// Counters at one moment. The difference of two readings is the usage in between.
  struct Reading {
    /// User and system CPU time, in nanoseconds.
    var cpu: UInt64 = 0
    /// The part of `cpu` that the first process has used.
    var firstCPU: UInt64 = 0
    /// CPU time of each thread in nanoseconds, by thread id.
    var threads: [Int32: UInt64] = [:]
    /// Bytes written to storage and number of write calls, by thread id.
    var writes: [Int32: (bytes: UInt64, calls: UInt64)] = [:]
    /// Resident memory, in bytes.
    var resident: UInt64 = 0
    /// CPU time of the whole machine in nanoseconds: all processes and the kernel.
    var machine: UInt64 = 0
  }

  func read() -> Reading {
    var reading = Reading()
    for process in processes { read(process, &reading) }
    return reading
  }

  private func read(_ process: Int32, _ reading: inout Reading) {
    let root = "/proc/\(process)"
    // Field 2, the process name, may contain any character. The other fields start after the last parenthesis.
    let fields = Self.text("\(root)/stat").split(separator: ")").last?.split(separator: " ") ?? []
    let tick = 1_000_000_000 / UInt64(max(1, sysconf(Int32(_SC_CLK_TCK))))
    // The fields of the first line are "cpu", user, nice, system, idle, iowait, irq and softirq; see proc(5).
    let all = Self.text("/proc/stat").prefix { $0 != "\n" }.split(separator: " ")
    reading.machine = 0
    for place in [1, 2, 3, 6, 7] where place < all.count {
      reading.machine += (UInt64(all[place]) ?? 0) * tick
    }
    if fields.count > 21 {
      reading.cpu += ((UInt64(fields[11]) ?? 0) + (UInt64(fields[12]) ?? 0)) * tick
      if process == processes.first { reading.firstCPU = reading.cpu }
      reading.resident += (UInt64(fields[21]) ?? 0) * UInt64(max(1, getpagesize()))
    }
    let threads = (try? FileManager.default.contentsOfDirectory(atPath: "\(root)/task")) ?? []
    for thread in threads.compactMap({ Int32($0) }) {
      let task = "\(root)/task/\(thread)"
      let run = Self.text("\(task)/schedstat").split(separator: " ").first.flatMap { UInt64($0) }
      reading.threads[thread] = run ?? 0
      let io = Self.text("\(task)/io")
      reading.writes[thread] = (Self.value("write_bytes", io), Self.value("syscw", io))
    }
  }

  private static func value(_ name: String, _ text: String) -> UInt64 {
    for line in text.split(separator: "\n") where line.hasPrefix("\(name): ") {
      return UInt64(line.dropFirst(name.utf8.count + 2)) ?? 0
    }
    return 0
  }

  private static func text(_ path: String) -> String {
    let file = open(path, O_RDONLY | O_CLOEXEC)
    guard file >= 0 else { return "" }
    defer { close(file) }
    var buffer = [UInt8](repeating: 0, count: 4096)
    let count = Glibc.read(file, &buffer, buffer.count)
    return count > 0 ? String(decoding: buffer[..<count], as: UTF8.self) : ""
  }
}

/// Resources that the servers and the load generator used during a measurement.
struct Usage {
  var seconds: Double
  var serverCPU: Double
  var leaderCPU: Double
  var clientCPU: Double
  /// Share of the measured time (0...1) during which the servers' busiest thread was running.
  var serverThread: Double
  var clientThread: Double
  /// Write calls of the disk thread. That is taken to be the server thread that writes most.
  var diskCalls: UInt64
  /// Bytes written to storage by all threads of all servers.
  var storedBytes: UInt64
  var serverResident: UInt64
  /// CPU time of other processes and of the kernel's own threads, in seconds.
  var otherCPU: Double

  init(
    nanoseconds: UInt64, server: (ProcessMeter.Reading, ProcessMeter.Reading),
    client: (ProcessMeter.Reading, ProcessMeter.Reading)
  ) {
    // Count no usage if a counter fell: a thread that ends while it is read has counters of 0.
    func more(_ now: UInt64, _ before: UInt64) -> UInt64 { now - min(now, before) }
    let whole = Double(max(1, nanoseconds))
    seconds = whole / 1e9
    serverCPU = Double(more(server.1.cpu, server.0.cpu)) / 1e9
    leaderCPU = Double(more(server.1.firstCPU, server.0.firstCPU)) / 1e9
    clientCPU = Double(more(client.1.cpu, client.0.cpu)) / 1e9
    func busiest(_ pair: (ProcessMeter.Reading, ProcessMeter.Reading)) -> Double {
      let used = pair.1.threads.map { more($0.value, pair.0.threads[$0.key] ?? 0) }
      return Double(used.max() ?? 0) / whole
    }
    serverThread = busiest(server)
    clientThread = busiest(client)
    let writes = server.1.writes.map { thread, now in
      let before = server.0.writes[thread] ?? (0, 0)
      return (bytes: more(now.bytes, before.0), calls: more(now.calls, before.1))
    }
    storedBytes = writes.reduce(0) { $0 + $1.bytes }
    diskCalls = writes.max { $0.bytes < $1.bytes }?.calls ?? 0
    serverResident = server.1.resident
    let busy = Double(more(server.1.machine, server.0.machine)) / 1e9
    otherCPU = max(0, busy - serverCPU - clientCPU)
  }
}
