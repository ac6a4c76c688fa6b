import DistlogClient

/// Reads the password that a user is to get.
package enum ChosenPassword {
  private static let maxFileBytes: Int = 16 << 10

  /// - Parameter path: a file or a pipe; "-" is standard input.
  package static func read(from path: String) throws -> String {
    let input = try InputSource(opening: path)
    guard !input.isTerminal else {
      throw ProgramFailure.usage(
        "a terminal would show the password as it is typed",
        hint: "give it in a file, or through a pipe")
    }
    let name: String = "the password in \(input.name)"
    if path != "-", input.isRegularFile { return try UserLogin.password(inFile: path, name) }
    let bell = try Bell()
    var bytes = [UInt8](repeating: 0, count: maxFileBytes)
    var count: Int = 0
    while count < maxFileBytes {
      let outcome: InputSource.Outcome = try bytes[count...].withUnsafeMutableBytes {
        try input.read(into: $0, wait: nil, bell: bell)
      }
      if outcome == .end { break }
      if case .bytes(let more) = outcome { count += more }
    }
    return try UserLogin.password(fromPipe: Array(bytes[..<count]), name)
  }
}
