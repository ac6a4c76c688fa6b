import ArgumentParser
import ClientProgram

struct TailCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "tail", abstract: "Print the last records, then new ones as they are written.",
    discussion: """
        distlog-client tail             the last 10, then new ones
        distlog-client tail -n 3        the last 3; also tail -3
        distlog-client tail -f -n 3     the last 3, then new ones
        distlog-client tail 'orders-*'  new records of all these logs, each after its log's name
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Option(
    parsing: .unconditional,  // so that `--from -5` fails with the list of accepted forms
    help: ArgumentHelp(
      "Start position: \(StartPosition.forms). (default: tail:10)", valueName: "position"),
    transform: StartPosition.read)
  var from: StartPosition?

  @Flag(name: .shortAndLong, help: "With -n: after the last records, print new ones, too.")
  var follow = false

  @OptionGroup var reading: ReadingOptions

  func validate() throws {
    guard from == nil || reading.number == nil || !follow else {
      throw ValidationError(
        "With --from, -n is the number of records after which tail stops: leave out -f.")
    }
  }

  func run(_ context: VerbContext) async throws {
    var reading = reading
    let isSeveral = try !reading.several(context).isEmpty
    guard from != nil || !isSeveral || reading.number == nil else {
      throw ProgramFailure.usage("several logs have no last records: leave out -n, or give --from")
    }
    guard from == nil, let last = reading.number else {
      return try await reading.run(from: from ?? (isSeveral ? .next : .tail(10)), to: nil, context)
    }
    if follow { reading.number = nil }
    try await reading.run(from: .tail(last), to: follow ? nil : .end, context)
  }
}
