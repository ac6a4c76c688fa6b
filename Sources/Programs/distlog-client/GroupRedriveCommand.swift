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

  private static let maxNamed: Int = 20

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The group's name.", completion: Completion.groups)
  var name: String

  @Argument(
    help: ArgumentHelp("Offsets in the dead-letter log, not in the source.", valueName: "offset"))
  var offsets: [UInt64] = []

  @Flag(help: "Take all waiting letters.")
  var all: Bool = false

  @Flag(help: "Give the letters up instead. They stay in their log, but can no longer be redriven.")
  var discard: Bool = false

  @OptionGroup var confirmation: Confirmation

  func validate() throws {
    guard all == offsets.isEmpty else { throw ValidationError("Give either offsets or --all.") }
  }

  func run(_ context: VerbContext) async throws {
    let client: DistlogClient = try context.client()
    let chosen: String = all ? "" : await chosenLetters(client)
    let goesOn: Bool = try await confirmation.permits(context) {
      let count: UInt64 = try await client.previewRedrive(
        ofGroup: name, offsets: all ? nil : offsets, discards: discard)
      return Confirmation.Effect(
        text: "\(discard ? "discard" : "redrive") \(letters(count))\(chosen)", json: json(count))
    }
    guard goesOn else { return }
    let count: UInt64 = try await client.redriveGroup(
      name, offsets: all ? nil : offsets, discards: discard)
    try context.show(json: json(count), table: "\(outcome): \(letters(count))\(chosen)\n")
  }

  /// Names the letters with their origins, because the two kinds of offsets are easily confused.
  @MainActor
  private func chosenLetters(_ client: DistlogClient) async -> String {
    // The redrive itself reports a missing group, right or letter.
    guard let log = try? await client.describeGroup(name).options.deadLetterLog else { return "" }
    let sorted: [UInt64] = Set(offsets).sorted()
    var names: [String] = []
    for offset in sorted.prefix(Self.maxNamed) {
      let source: String? = try? await Self.origin(ofLetter: offset, in: log, client)
      names.append("letter \(offset) (\(source ?? "origin unknown"))")
    }
    if sorted.count > names.count { names.append("and \(sorted.count - names.count) more") }
    return ": " + names.joined(separator: ", ")
  }

  private static func origin(ofLetter offset: UInt64, in log: String, _ client: DistlogClient)
    async throws -> String?
  {
    var options: ConsumeOptions = ConsumeOptions()
    (options.log, options.maxRecords, options.isLinearizable) = (log, 1, true)
    options.start = .offset(offset)
    options.stop = .end
    for try await letter in client.consume(options) {
      var headers: [String: String] = [:]
      for header in letter.headers {
        headers[header.name] = String(decoding: header.value, as: UTF8.self)
      }
      guard letter.offset == offset, let source = headers["distlog-log"], LogName.isLog(source),
        let original = UInt64(headers["distlog-offset"] ?? "")
      else { return nil }
      return "offset \(original) of \(source)"
    }
    return nil
  }

  private var outcome: String { discard ? "discarded" : "redriven" }

  private func letters(_ count: UInt64) -> String {
    "\(DecimalText.grouped(count)) dead letter\(count == 1 ? "" : "s") of the group \(name)"
  }

  private func json(_ count: UInt64) -> JSONObject {
    [outcome: count]
  }
}
