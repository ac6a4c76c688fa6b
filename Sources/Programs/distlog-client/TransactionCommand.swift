import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

struct TransactionCommand: ParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "transaction", abstract: "List and abort open transactions of Kafka's producers.",
    discussion: """
        distlog-client transaction list
        distlog-client transaction abort billing-1

      Readers of a log wait at the first record of an open transaction; `log show` names it.
      """,
    subcommands: [TransactionListCommand.self, TransactionAbortCommand.self])
}

struct TransactionListCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "list", abstract: "List the open transactions, oldest first.",
    discussion: """
        distlog-client transaction list

      Shows the ids on which you have the action `transaction`, each with up to ten topics and groups.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  func run(_ context: VerbContext) async throws {
    let all: [OpenTransaction] = try await context.client().transactions().sorted {
      $0.started < $1.started
    }
    var table: Table = Table([
      ("ID", .left), ("AGE", .right), ("TIMEOUT", .right), ("SUBJECT", .left),
      ("PARTITIONS", .right), ("TOPICS", .left), ("GROUPS", .left),
    ])
    func cell(_ names: [String]) -> String { names.isEmpty ? "-" : names.joined(separator: ",") }
    for one in all {
      table.add([
        one.id, DurationText.format(one.age), DurationText.exact(one.timeout), one.subject,
        String(one.partitions), cell(one.topics), cell(one.groups),
      ])
    }
    try context.show(json: ["transactions": all.map(\.details)], table: table.text)
  }
}

struct TransactionAbortCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "abort", abstract: "Abort an open transaction, so that readers go on.",
    discussion: """
        distlog-client transaction abort billing-1 --dry-run
        distlog-client transaction abort billing-1 --yes

      Acts like its timeout: its records are removed, its groups' offsets stay, and its commit fails. A producer that means to \
      commit it after a restart, as Flink does, loses these records.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The id, as `transaction list` shows it.", completion: Completion.transactions)
  var id: String

  @OptionGroup var confirmation: Confirmation

  func validate() throws {
    guard !id.isEmpty else { throw ValidationError("The id must not be empty.") }
  }

  func run(_ context: VerbContext) async throws {
    let client: DistlogClient = try context.client()
    let shown: OpenTransaction = try await client.transaction(id)
    let goesOn: Bool = try await confirmation.permits(context) {
      Confirmation.Effect(
        text: "abort the transaction \(shown.summary), and permanently remove its records",
        json: shown.details)
    }
    guard goesOn else { return }
    if !confirmation.yes, try await client.transaction(id).started != shown.started {
      throw ProgramFailure(
        .precondition, code: .notConfirmed,
        "that transaction has ended, and its producer has begun another; nothing was done")
    }
    try await client.abortTransaction(id)
    try context.show(json: ["aborted": id], table: "the transaction \(id) is aborted\n")
  }
}

extension OpenTransaction {
  var summary: String {
    "\(id) (open for \(DurationText.format(age)), timeout \(DurationText.exact(timeout)))"
  }

  var json: JSONObject {
    var object: JSONObject = JSONObject()
    object.set("id", id)
    object.set("started", time: started)
    object.set("openMs", age.inNanoseconds / 1_000_000)
    object.set("timeoutMs", timeout.inNanoseconds / 1_000_000)
    return object
  }

  fileprivate var details: JSONObject {
    var object: JSONObject = json
    object.set("subject", subject)
    object.set("partitions", partitions)
    object.set("topics", topics)
    object.set("groups", groups)
    return object
  }
}
