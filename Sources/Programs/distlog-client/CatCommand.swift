import ArgumentParser
import ClientProgram

struct CatCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "cat", abstract: "Print all records of the log, then stop.",
    discussion: """
        distlog-client cat
        distlog-client cat --from @-1h
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp(
      "Start position: \(StartPosition.forms). (default: earliest)", valueName: "position"),
    transform: StartPosition.read)
  var from: StartPosition?

  @OptionGroup var reading: ReadingOptions

  func run(_ context: VerbContext) async throws {
    try await reading.run(from: from ?? .earliest, to: .end, context)
  }
}
