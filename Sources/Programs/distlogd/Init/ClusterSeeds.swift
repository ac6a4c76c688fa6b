import ReplicaRunner
import LogAPI
import Settings

/// The settings by which a cluster's servers find each other. All are expected for a new cluster, so those with empty
/// disks wait while any other may have the history.
struct ClusterSeeds {
  private let addresses: [PeerAddress]
  private var expected: Int

  init(_ addresses: [PeerAddress]) {
    self.addresses = addresses
    expected = addresses.count
  }

  /// Never expects fewer servers than before: some folders may have been moved away. If none may form a cluster, that stays.
  init(of existing: [ServerFolder], adding further: [PeerAddress] = []) throws {
    self.init(existing.map(\.address) + further)
    let earlier: [Int] = try existing.map {
      let values: SettingValues = try ServerFolder.settings(in: $0.files)
      return Int(values["join.bootstrapExpect"].text) ?? (values["join.seeds"].text.isEmpty ? 1 : 0)
    }
    expected = earlier.allSatisfy { $0 == 0 } ? 0 : earlier.reduce(expected, max)
  }

  var settings: [String: String] {
    [
      "join.seeds": addresses.map(\.description).joined(separator: ","),
      "join.bootstrapExpect": "\(expected)",
    ]
  }

  /// Changes a server's configuration if its seeds lack one of these.
  func complete(in server: ServerFolder) throws {
    let text: String = try ServerFolder.settings(in: server.files)["join.seeds"].text
    let known: [PeerAddress] = TypedText.words(text).compactMap { PeerAddress($0) }
    guard !addresses.allSatisfy(known.contains) else { return }
    let path: String = server.files.file(ServerFolder.configuration)
    try server.files.write(
      ConfigurationEditor.text(of: path, setting: settings), to: ServerFolder.configuration)
  }
}
