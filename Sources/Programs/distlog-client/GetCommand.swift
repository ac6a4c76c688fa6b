import ArgumentParser
import ClientProgram
import DistlogClient
import Foundation
import JSON

struct GetCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "get", abstract: "Print the latest value of a key.",
    discussion: """
        distlog-client get prices apple
        distlog-client get prices apple -o json
        distlog-client get users AAAAKg== --base64 --frame whole

      Works in any log, and in all partitions of a topic. Reflects every acknowledged write. The exit code is 11 if the key \
      has no record, or a tombstone has deleted it.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The log's name.")
  var log: String

  @Argument(help: ArgumentHelp("The record's key.", valueName: "key"))
  var recordKey: String

  @Flag(help: "The key is in base64, as `consume --frame json` prints it.")
  var base64: Bool = false

  @Option(help: "Output format.")
  var frame: Framing?

  @Option(
    help: ArgumentHelp("Output format with escapes: \(RecordFormat.help).", valueName: "format"))
  var format: String?

  func validate() throws { _ = try (keyBytes(), RecordWriter.chosen(frame, format)) }

  func run(_ context: VerbContext) async throws {
    let writer: RecordWriter =
      try RecordWriter.chosen(frame, format) ?? .framing(context.isJSON ? .json : .lines)
    let batch: RecordBatch = try await context.client().latestBatch(
      key: keyBytes(), in: context.log(log))
    var text: OutputBuffer = OutputBuffer()
    try batch.forEach { record throws(DistlogError) in
      try writer.adapted(to: context.output).write(
        record, of: batch.log, isOneOfSeveral: true, to: &text)
      return true
    }
    try text.withUnsafeBytes { try context.output.write($0) }
  }

  private func keyBytes() throws -> [UInt8] {
    guard !recordKey.isEmpty else { throw ValidationError("The key must not be empty.") }
    guard base64 else { return Array(recordKey.utf8) }
    guard let bytes = Data(base64Encoded: recordKey) else {
      throw ValidationError("The key is not valid base64.")
    }
    return Array(bytes)
  }
}
