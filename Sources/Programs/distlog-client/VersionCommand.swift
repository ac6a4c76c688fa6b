import ArgumentParser
import ClientProgram
import DistlogClient
import JSON

struct VersionCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "version", abstract: "Print the versions of this program and its libraries.")

  /// The text of `version` and `--version`.
  static var text: String {
    """
    distlog-client \(ClientVersion.distlog)
    \(ClientVersion.openSSL)
    nghttp2 \(ClientVersion.nghttp2)
    """
  }

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  func run(_ context: VerbContext) async throws {
    let object: JSONObject = [
      "version": ClientVersion.distlog, "openssl": ClientVersion.openSSL,
      "nghttp2": ClientVersion.nghttp2,
    ]
    try context.show(json: object, table: Self.text + "\n")
  }
}
