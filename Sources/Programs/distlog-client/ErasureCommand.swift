import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

struct ErasureCommand: ParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "erasure", abstract: "Show the erasures whose bytes are not gone yet.",
    discussion: "  distlog-client erasure list", subcommands: [ErasureListCommand.self])
}

struct ErasureListCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "list", abstract: "List the open erasures, oldest first.",
    discussion: """
        distlog-client erasure list

      Shows each one's deadline, and where its bytes may still be. An erasure leaves the list when its sweep is finished.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Flag(help: "Also list the last 1,000 finished ones.")
  var finished: Bool = false

  func run(_ context: VerbContext) async throws {
    let (all, remains): ([Erasure], String) = try await context.client().listErasures(
      finished: finished)
    var table: Table = Table([
      ("ID", .right), ("LOG", .left), ("RECORDS", .right), ("SUBJECT", .left), ("DEADLINE", .left),
      ("PENDING", .left),
    ])
    for one in all {
      table.add([
        String(one.id), one.log.isEmpty ? "-" : one.log, String(one.records), one.subject,
        CalendarTime.format(one.deadline), one.pendingText,
      ])
    }
    var object: JSONObject = ["erasures": all.map(\.jsonWithProgress)]
    object.set("remains", remains.isEmpty ? nil : remains)
    let note: String = remains.isEmpty ? "" : "Erased bytes remain after a sweep: \(remains).\n"
    try context.show(json: object, table: table.text + note)
  }
}

extension Erasure {
  var pendingText: String {
    if let finished {
      return "finished at \(CalendarTime.format(finished))" + (remains.map { ", but \($0)" } ?? "")
    }
    guard isSweeping else { return "everywhere; the sweep is due at \(CalendarTime.format(sweep))" }
    let places: [String] = pending.map { "\($0.server ?? "the bucket"): \($0.detail)" }
    return places.isEmpty ? "nowhere" : places.joined(separator: "; ")
  }

  var json: JSONObject {
    var object: JSONObject = ["id": id, "log": log, "subject": subject, "records": records]
    object.set("erased", time: erased)
    object.set("sweep", time: sweep)
    object.set("deadline", time: deadline)
    object.set("remains", remains)
    return object
  }

  /// Only a list of erasures has their progress.
  fileprivate var jsonWithProgress: JSONObject {
    var object: JSONObject = json
    object.set("sweeping", isSweeping)
    if let finished { object.set("finished", time: finished) }
    object.set(
      "pending",
      pending.map { (holder) -> JSONObject in ["server": holder.server, "detail": holder.detail] })
    return object
  }
}
