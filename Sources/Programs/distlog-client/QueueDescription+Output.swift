import ClientProgram
import DistlogClient
import JSON
import LogAPI

extension QueueDescription {
  private var jobCounts: [(name: String, value: UInt64)] {
    [("ready", ready), ("delayed", delayed), ("running", running), ("dead", dead)]
  }

  private var totals: [(name: String, value: UInt64)] {
    [("handled", handled), ("failures", failures), ("duplicates", duplicates)]
  }

  private var durations: [(key: String, title: String, value: Duration)] {
    [
      ("retryDelayMs", "retry delay", options.retryDelay ?? .zero),
      ("processingLimitMs", "processing limit", options.processingLimit ?? .zero),
      ("idWindowMs", "id window", options.idWindow ?? .zero),
    ]
  }

  /// What needs an operator's attention; empty if nothing does.
  private var state: String {
    let isFull: Bool = jobCounts.reduce(0) { $0 &+ $1.value } >= options.maxJobs ?? .max
    let states: [(applies: Bool, text: String)] = [
      (isPaused, "paused"), (isFull, "full"), (isCounting, "counting"),
      (hasShrunkIDWindow, "id window shrunk"),
    ]
    return states.filter(\.applies).map(\.text).joined(separator: ", ")
  }

  private var oldestText: String { ready == 0 ? "-" : DurationText.format(oldestReady) }

  var countsText: String {
    jobCounts.map { "\(DecimalText.grouped($0.value)) \($0.name)" }.joined(separator: ", ")
  }

  var json: JSONObject {
    var object: JSONObject = ["name": name]
    for count in jobCounts + totals { object.set(count.name, count.value) }
    object.set("oldestReadyMs", Int((oldestReady / .milliseconds(1)).rounded()))
    object.set("workers", workers)
    object.set("bytes", bytes)
    object.set("paused", isPaused)
    object.set("counting", isCounting)
    object.set("idWindowShrunk", hasShrunkIDWindow)
    object.set("created", time: created)
    object.set("contentType", contentType)
    object.set("maxJobs", options.maxJobs)
    object.set("maxAttempts", options.maxAttempts)
    for each in durations { object.set(each.key, each.value.inNanoseconds / 1_000_000) }
    return object
  }

  var table: String {
    var table = Table([("FIELD", .left), ("VALUE", .left)])
    table.add(["name", name])
    if !state.isEmpty { table.add(["state", state]) }
    for count in jobCounts { table.add([count.name, DecimalText.grouped(count.value)]) }
    table.add(["oldest ready", oldestText])
    table.add(["workers", "\(workers)"])
    table.add(["size", ByteCountText.format(bytes)])
    for count in totals { table.add([count.name, DecimalText.grouped(count.value)]) }
    table.add(["created", CalendarTime.format(created)])
    if !contentType.isEmpty { table.add(["content type", contentType]) }
    table.add(["max jobs", DecimalText.grouped(options.maxJobs ?? 0)])
    table.add(["max attempts", "\(options.maxAttempts ?? 0)"])
    for each in durations {
      table.add([each.title, each.value == .zero ? "none" : DurationText.exact(each.value)])
    }
    return table.text
  }

  static func table(of queues: [QueueDescription]) -> String {
    var table = Table([
      ("NAME", .left), ("READY", .right), ("DELAYED", .right), ("RUNNING", .right),
      ("DEAD", .right), ("OLDEST READY", .right), ("WORKERS", .right), ("STATE", .left),
    ])
    for queue in queues {
      let counts: [String] = queue.jobCounts.map { DecimalText.grouped($0.value) }
      table.add([queue.name] + counts + [queue.oldestText, "\(queue.workers)", queue.state])
    }
    return table.text
  }
}
