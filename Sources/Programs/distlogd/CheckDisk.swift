import JSON
import LogAPI
import ArgumentParser
import ClientProgram
import CommitLog
import Foundation

struct CheckDisk: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "check-disk",
    abstract:
      "Measure how fast a disk writes and syncs, which limits how fast records are acknowledged.",
    discussion: """
        distlogd check-disk /var/lib/distlog

      Writes blocks of 4 KiB, 64 KiB and 1 MiB to a temporary file, with fdatasync after each. The verdict is the 99th \
      percentile for 4 KiB: good up to 5 ms, slow up to 25 ms, unfit above. Exits 10 if the disk is unfit.
      """)

  @Argument(help: "A folder on the disk to measure.")
  var folder: String
  @Option(help: "Total duration in seconds.")
  var seconds = 10.0
  @Option(name: [.short, .long], help: "table or json.")
  var output = OutputForm.table

  private static let sizes = [4 << 10, 64 << 10, 1 << 20]

  func validate() throws {
    guard seconds >= 0.3, seconds <= 600 else {
      throw ValidationError("--seconds must be 0.3 to 600")
    }
  }

  func run() throws {
    var probes: [DiskProbe] = []
    for size in Self.sizes {
      Progress.show("check-disk: writing blocks of \(ByteCountText.format(UInt64(size)))")
      probes.append(
        Exit.orLeave { () throws(CommitLogError) in
          try DiskProbe(
            folder: folder, groupBytes: size, seconds: seconds / Double(Self.sizes.count))
        })
    }
    Progress.clear()
    let slowest = probes[0].quantile(0.99)
    let verdict = slowest <= 5_000_000 ? "good" : slowest <= 25_000_000 ? "slow" : "unfit"
    print(output == .json ? json(probes, verdict) : table(probes, verdict))
    if verdict == "unfit" { throw ExitCode(10) }
  }

  private func table(_ probes: [DiskProbe], _ verdict: String) -> String {
    var table = Table([
      ("BYTES A WRITE", .right), ("WRITES/S", .right), ("MIB/S", .right), ("P50", .right),
      ("P99", .right), ("MAX", .right),
    ])
    for probe in probes {
      let mib = probe.groupsPerSecond * Double(probe.groupBytes) / 1_048_576
      table.add([
        "\(probe.groupBytes)", "\(Int(probe.groupsPerSecond))", String(format: "%.1f", mib),
        Self.milliseconds(probe.quantile(0.5)), Self.milliseconds(probe.quantile(0.99)),
        Self.milliseconds(probe.times.last ?? 0),
      ])
    }
    return table.text
      + "\n\(verdict): a 4 KiB write and sync takes \(Self.milliseconds(probes[0].quantile(0.5))) (median), "
      + "\(Self.milliseconds(probes[0].quantile(0.99))) (99th percentile)"
  }

  private func json(_ probes: [DiskProbe], _ verdict: String) -> String {
    var object = JSONObject()
    object.set("verdict", verdict)
    object.set(
      "writes",
      probes.map { probe in
        var one = JSONObject()
        one.set("bytes", probe.groupBytes)
        one.set("writes", probe.times.count)
        one.set("writesPerSecond", probe.groupsPerSecond)
        one.set("p50Microseconds", Double(probe.quantile(0.5)) / 1000)
        one.set("p99Microseconds", Double(probe.quantile(0.99)) / 1000)
        one.set("maxMicroseconds", Double(probe.times.last ?? 0) / 1000)
        return one
      })
    return object.text
  }

  private static func milliseconds(_ nanoseconds: UInt64) -> String {
    String(format: "%.2f ms", Double(nanoseconds) / 1e6)
  }
}
