import ClientProgram
import Foundation
import TextFile
import LogAPI

/// Named sets of connection settings, so that nobody has to type them. Each is a file with a line for each setting, as in
/// `SERVERS=host:8400`: the names of the environment variables without `DISTLOG_`.
struct Contexts {
  /// The settings that a context can have.
  static let keys = ClientVariables.ofContext

  private let folder: URL

  init() throws(ProgramFailure) {
    let variables = ProcessInfo.processInfo.environment
    guard
      let base = variables["XDG_CONFIG_HOME"].flatMap({ $0.isEmpty ? nil : $0 })
        ?? variables["HOME"].map({ $0 + "/.config" })
    else {
      throw ProgramFailure(
        .configuration, code: .noHome, "there is no folder for contexts",
        hint: "set HOME or XDG_CONFIG_HOME")
    }
    folder = URL(fileURLWithPath: base).appending(path: "distlog/contexts")
  }

  /// The names of all contexts, sorted.
  func names() throws -> [String] {
    guard FileManager.default.fileExists(atPath: folder.path) else { return [] }
    return try FileManager.default.contentsOfDirectory(atPath: folder.path)
      .filter(Self.isName).sorted()
  }

  /// The name of the context in use; nil if there is none.
  var current: String? {
    guard let text = try? TextFile.read(currentFile.path) else { return nil }
    let name = TypedText.trimmed(text)
    return name.isEmpty ? nil : name
  }

  /// Makes a context the one that all commands use; nil for none.
  func use(_ name: String?) throws {
    if let name { _ = try read(name) }
    try write((name ?? "") + "\n", to: currentFile)
  }

  func read(_ name: String) throws(ProgramFailure) -> [String: String] {
    guard Self.isName(name), FileManager.default.fileExists(atPath: file(name).path) else {
      throw ProgramFailure(
        .configuration, code: .noContext, "there is no context \"\(name)\"",
        hint: "`distlog-client context list` shows them")
    }
    return try ContextFile(file(name).path).settings
  }

  func save(_ name: String, _ settings: [String: String]) throws {
    guard Self.isName(name) else {
      throw ProgramFailure(
        .usage, code: .badName, "\"\(name)\" is no name for a context",
        hint: "use letters, digits, dots, dashes and underscores")
    }
    let lines = Self.keys.compactMap { key in settings[key].map { "\(key)=\($0)\n" } }
    try write(lines.joined(), to: file(name))
  }

  func delete(_ name: String) throws {
    _ = try read(name)
    try FileManager.default.removeItem(at: file(name))
    if current == name { try use(nil) }
  }

  private func file(_ name: String) -> URL { folder.appending(path: name) }

  private var currentFile: URL {
    folder.deletingLastPathComponent().appending(path: "current-context")
  }

  /// Writes a whole file or nothing.
  private func write(_ text: String, to file: URL) throws {
    do {
      try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
      try text.write(to: file, atomically: true, encoding: .utf8)
    } catch {
      throw ProgramFailure.io("\(file.path) cannot be written: \(error.localizedDescription)")
    }
  }

  static func isName(_ text: String) -> Bool {
    !text.isEmpty && !text.hasPrefix(".") && text.utf8.count <= 128
      && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) }
  }
}
