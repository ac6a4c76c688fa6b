internal import Synchronization

/// The file of `bucket.credentials`. It is read for each request, which costs far less than the request.
final class CredentialsFile: KeySupply {
  private struct State {
    /// The last valid contents.
    var text: String
    var credentials: S3Credentials
    var fault: String?
  }

  let origin: String = "in bucket.credentials"
  private let path: String
  private let state: Mutex<State>

  var fault: String? { state.withLock { $0.fault } }

  init(_ path: String) throws(S3SettingError) {
    let text: String = try SmallFile.text(at: path)
    let credentials = try S3Credentials(text)
    self.path = path
    state = Mutex(State(text: text, credentials: credentials))
  }

  /// The file's key. While the file is missing or invalid, this is its last valid key.
  func current() -> S3Credentials {
    let known: State = state.withLock { $0 }
    do throws(S3SettingError) {
      let text: String = try SmallFile.text(at: path)
      let credentials = text == known.text ? known.credentials : try S3Credentials(text)
      state.withLock { $0 = State(text: text, credentials: credentials) }
      return credentials
    } catch {
      state.withLock { $0.fault = "\(path) \(error)" }
      return known.credentials
    }
  }

  func replace(_ refused: S3Credentials) -> Bool { current() != refused }
}
