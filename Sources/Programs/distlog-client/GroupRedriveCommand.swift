import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

struct GroupRedriveCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "redrive", abstract: "Give dead letters back to their group.",
    discussion: """
        distlog-client group redrive billing --all
        distlog-client group redrive billing 3 17 --yes

      Only this group gets them, each once, after the later records of their keys that it has handled meanwhile.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The group's name.", completion: Completion.groups)
  var name: String

  @Argument(help: ArgumentHelp("Offsets in the dead-letter log.", valueName: "offset"))
  var offsets: [UInt64] = []

  @Flag(help: "Take all waiting letters.")
  var all: Bool = false

  @Flag(help: "Give the letters up instead. They stay in their log, but can no longer be redriven.")
  var discard: Bool = false

  @OptionGroup var confirmation: Confirmation

  func validate() throws {
    guard all == offsets.isEmpty else { throw ValidationError("Give either offsets or --all.") }
  }

  @MainActor
  func run(_ context: VerbContext) async throws {
    let client: DistlogClient = try context.client()
    let goesOn: Bool = try await confirmation.permits(context) {
      let group: GroupDescription = try await client.describeGroup(name)
      let count: UInt64 = all ? group.deadLettersWaiting : UInt64(Set(offsets).count)
      return Confirmation.Effect(
        text: "\(discard ? "discard" : "redrive") \(letters(count))", json: json(count))
    }
    guard goesOn else { return }
    let count: UInt64 = try await client.redriveGroup(
      name, offsets: all ? nil : offsets, discards: discard)
    try context.show(json: json(count).text, table: "\(outcome): \(letters(count))\n")
  }

  private var outcome: String { discard ? "discarded" : "redriven" }

  private func letters(_ count: UInt64) -> String {
    "\(DecimalText.grouped(count)) dead letter\(count == 1 ? "" : "s") of the group \(name)"
  }

  private func json(_ count: UInt64) -> JSONObject {
    var object: JSONObject = JSONObject()
    object.set(outcome, count)
    return object
  }
}
