import AccessControl
import ArgumentParser
import Dispatch
import DistlogClient
import Synchronization

/// Names that a shell completes by asking the cluster, with the settings of the environment and the current context.
enum Completion {
  static let cursors = live { try await $0.cursors().map(\.name) }
  static let groups = live { try await $0.groups().map(\.name) }
  static let queues: CompletionKind = live { try await $0.queues().map(\.name) }
  static let transactions: CompletionKind = live { try await $0.transactions().map(\.id) }
  static let users: CompletionKind = live { try await $0.users().map(\.name) }
  static let subjects: CompletionKind = live {
    Set(
      try await $0.users().map { UserName.prefix + $0.name }
        + $0.rules(of: nil, warns: false).map(\.subject)
    ).sorted()
  }
  static let servers = live { try await $0.servers().servers.map(\.id) }
  static let contexts = CompletionKind.custom { _, _, _ in (try? Contexts().names()) ?? [] }

  private static func live(
    _ names: @escaping @Sendable (DistlogClient) async throws -> [String]
  ) -> CompletionKind {
    // Not an asynchronous completion: those need commands that run asynchronously on their own.
    .custom { (_: [String], _: Int, _: String) -> [String] in
      let found = Mutex<[String]>([])
      let isDone = DispatchSemaphore(value: 0)
      Task.detached {
        let answer = await ask(names)
        found.withLock { $0 = answer }
        isDone.signal()
      }
      isDone.wait()
      return found.withLock { $0 }
    }
  }

  private static func ask(
    _ names: @Sendable (DistlogClient) async throws -> [String]
  ) async -> [String] {
    guard let environment = try? ProgramEnvironment().using(context: nil),
      var configuration = try? ConnectionOptions.parse([]).configuration(environment)
    else { return [] }
    // Nobody waits longer for a completion.
    configuration.timeout = .seconds(1)
    // A shell may run what is between odd characters, and anybody may have chosen the names.
    return ((try? await names(DistlogClient(configuration))) ?? []).filter {
      UserName.isValid(UserName.name(in: $0) ?? $0)
    }
  }
}
