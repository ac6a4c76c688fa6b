import ArgumentParser
import ClientProgram

struct DistlogClientCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "distlog-client",
    abstract: "Write to, read from and manage distlog, a replicated commit log.",
    discussion: """
        seq 1 1000 | distlog-client produce
        distlog-client consume --from tail:10 --follow
        distlog-client cluster status

      Results go to standard output, everything else to standard error. `help connection` shows how to name servers and \
      certificates, by flags or environment variables; `help exit-codes` lists the exit codes.
      """,
    version: VersionCommand.text,
    subcommands: [
      ProduceCommand.self, ConsumeCommand.self, CatCommand.self, TailCommand.self, GetCommand.self,
      ServersCommand.self, ClusterCommand.self, LogCommand.self, CursorCommand.self,
      GroupCommand.self, QueueCommand.self, TransactionCommand.self, EraseCommand.self,
      ErasureCommand.self, BackupCommand.self,
      BucketCommand.self,
      BenchCommand.self, ContextCommand.self,
      UserCommand.self, AclCommand.self, VersionCommand.self,
      DoctorCommand.self, CertCommand.self, TokenCommand.self, ConnectionCommand.self,
      ExitCodesCommand.self, CompletionCommand.self,
    ])

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions
}
