import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

struct GroupResetCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "reset", abstract: "Move a group, to repeat or skip records.",
    discussion: """
        distlog-client group reset billing --to earliest
        distlog-client group reset billing --to @-1h --yes

      Running members go on at the new position. Repeated records produce their outputs again.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The group's name.", completion: Completion.groups)
  var name: String

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp("The next record to read: \(StartPosition.forms).", valueName: "position"),
    transform: StartPosition.read)
  var to: StartPosition

  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    let client = try context.client()
    let before = try await client.describeGroup(name)
    let start = try await SourceLogs(before.logs).start(to, client)
    let goesOn = try await confirmation.permits(context) {
      let target =
        switch start {
        case .earliest: "the oldest record"
        case .next: "the end"
        case .offset(let offset): "offset \(offset)"
        case .time(let time): CalendarTime.format(time)
        }
      let (group, preview) = try await client.previewReset(name, to: start)
      var effect: Confirmation.Effect = .init(json: group.json)
      preview.add(to: &effect.json)
      effect.text =
        "move the group \(name), whose lag is \(DecimalText.grouped(group.lag)), to \(target)"
        + ", and make it \(preview.text)"
        + (group.redriving > 0 ? ". It still gets its redriven records, each once" : "")
      if group.deadLettersWaiting > 0, start != .next {
        effect.text?.append(". Dead letters whose records come again stop waiting")
      }
      return effect
    }
    guard goesOn else { return }
    let group = try await client.resetGroup(name, to: start)
    try context.show(json: group.json, table: group.table)
  }
}

struct GroupSkipCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "skip", abstract: "Pass a record that blocks a group, without handling it.",
    discussion: """
        distlog-client group skip billing
        distlog-client group skip billing --slot 17 --yes

      The record stays in its log, and does not become a dead letter.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The group's name.", completion: Completion.groups)
  var name: String

  @Option(help: ArgumentHelp("The blocked slot, if `group show` lists several.", valueName: "n"))
  var slot: Int?

  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    let client = try context.client()
    let held: [GroupDescription.Slot] = try await client.describeGroup(name).slots.filter {
      $0.blocker != nil && $0.number == slot ?? $0.number
    }
    let failed: [GroupDescription.Slot] = held.filter { $0.blocker?.hasFailed == true }
    let blocked: [GroupDescription.Slot] = failed.isEmpty ? held : failed
    let hint = "`distlog-client group show \(name)` lists the blocked slots"
    guard let target = blocked.first, let blocker = target.blocker else {
      throw ProgramFailure(
        .precondition, code: .nothingToSkip,
        "no failed record blocks \(slot.map { "slot \($0) of " } ?? "")the group \(name)",
        hint: hint)
    }
    guard blocked.count == 1 else {
      throw ProgramFailure.usage(
        "\(blocked.count) slots are blocked: choose one with --slot",
        hint: hint)
    }
    let record = "offset \(blocker.offset) of \(blocker.log)"
    let goesOn = try await confirmation.permits(context) {
      Confirmation.Effect(text: "make the group \(name) skip \(record)", json: blocker.json)
    }
    guard goesOn else { return }
    try await client.skipRecord(of: target, inGroup: name)
    try context.show(
      json: ["skipped": blocker.json], table: "the group \(name) has skipped \(record)\n")
  }
}

struct GroupDeleteCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "delete", abstract: "Delete a group.",
    discussion: """
        distlog-client group delete billing --yes

      Its members end with an error. A new member starts again at the oldest record. A group of Kafka clients must be empty.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The group's name.", completion: Completion.groups)
  var name: String

  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    let client = try context.client()
    let goesOn = try await confirmation.permits(context) {
      let group = try await client.describeGroup(name)
      let members = "\(group.memberCount) member\(group.memberCount == 1 ? "" : "s")"
      return Confirmation.Effect(
        text:
          "delete the group \(name), which has \(members) and a lag of \(DecimalText.grouped(group.lag))",
        json: group.json)
    }
    guard goesOn else { return }
    try await client.deleteGroup(name)
    try context.show(json: ["deleted": name], table: "the group \(name) is deleted\n")
  }
}
