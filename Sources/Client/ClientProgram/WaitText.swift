package import DistlogClient
import LogAPI

/// Describes what a request waits for.
package enum WaitText {
  package static func format(
    _ what: ClientConfiguration.Awaited, upTo longest: Duration
  ) -> String {
    let time = DurationText.format(longest)
    return switch what {
    case .leader: "no leader answers; waiting up to \(time) more"
    case .password(let file):
      "the password is no longer accepted; waiting up to \(time) for a new one in \(file)"
    case .accessToken(let file):
      "the access token has expired; waiting up to \(time) for a new one"
        + (file.map { " in \($0)" } ?? "")
    }
  }
}
