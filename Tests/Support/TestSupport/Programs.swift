internal import Foundation

/// Paths of the programs under test, and of the repository's tools.
package enum Programs {
  package struct Missing: Error, CustomStringConvertible {
    package let description: String
  }

  /// The repository's root folder.
  package static let repository = URL(fileURLWithPath: #filePath)
    .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
    .deletingLastPathComponent().path

  /// The folder of the build that the tests belong to. It has the programs, too.
  ///
  /// DISTLOG_BIN_DIR overrides it, for example with the folder of the release build.
  package static let folder: String = {
    if let given = environment("DISTLOG_BIN_DIR") { return given }
    let link = try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
    let candidates =
      [link, CommandLine.arguments.first, bundlePath]
      .compactMap { $0 }.map { URL(fileURLWithPath: $0).deletingLastPathComponent().path }
    return candidates.first { isExecutable($0 + "/distlogd") } ?? "\(repository)/.build/debug"
  }()

  /// The path of a program of this repository.
  package static func path(_ name: String) throws -> String {
    let path = "\(folder)/\(name)"
    guard isExecutable(path) else {
      throw Missing(description: "there is no \(path): build it first, or set DISTLOG_BIN_DIR")
    }
    return path
  }

  /// A Python with the packages that the scripts need: DISTLOG_PYTHON, or the one of `make deps`.
  package static var python: String {
    get throws {
      let candidates = [
        environment("DISTLOG_PYTHON"), "\(repository)/.tools/venv/bin/python",
      ]
      guard let found = candidates.compactMap({ $0 }).first(where: isExecutable) else {
        throw Missing(description: "there is no Python environment: run `make deps`")
      }
      return found
    }
  }

  package static func environment(_ name: String) -> String? {
    ProcessInfo.processInfo.environment[name].flatMap { $0.isEmpty ? nil : $0 }
  }

  /// `swift test` runs the tests in a helper process, and passes the path of the test bundle with
  /// this flag.
  private static var bundlePath: String? {
    let arguments = CommandLine.arguments
    guard let flag = arguments.firstIndex(of: "--test-bundle-path"),
      arguments.indices.contains(flag + 1)
    else { return nil }
    return arguments[flag + 1]
  }

  private static func isExecutable(_ path: String) -> Bool {
    FileManager.default.isExecutableFile(atPath: path)
  }
}

/// Runs blocking code, such as a wait for a process, on a thread of its own. The threads of tasks
/// are few.
package func blocking<Value: Sendable>(
  _ body: @escaping @Sendable () throws -> Value
) async throws -> Value {
  try await withCheckedThrowingContinuation { continuation in
    let thread = Thread { continuation.resume(with: Result(catching: body)) }
    thread.stackSize = 1 << 20
    thread.start()
  }
}
