import ArgumentParser
import ClientProgram
import DistlogClient
import HTTP1

/// The flags with which `queue work` sends each job to a web route.
struct PostOptions: ParsableArguments {
  @Option(
    help: ArgumentHelp(
      "Send each job's value to this route, in a POST. A status of 2xx means handled.",
      valueName: "url"))
  var post: String?

  @Option(
    help: ArgumentHelp(
      "The Content-Type of those requests. (default: application/json)", valueName: "type"))
  var contentType: String?

  @Option(
    help: ArgumentHelp(
      "A file with a bearer token for the route. It may be replaced at any time.", valueName: "file"
    ), completion: .file())
  var postTokenFile: String?

  @Option(
    help: ArgumentHelp(
      "The CA of an https route. (default: those of the system)", valueName: "file"),
    completion: .file())
  var postCa: String?

  func validate() throws {
    guard post != nil || (contentType == nil && postTokenFile == nil && postCa == nil) else {
      throw ValidationError("--content-type, --post-token-file and --post-ca need --post.")
    }
    if let contentType,
      !contentType.contains("/") || !contentType.utf8.allSatisfy({ (0x20...0x7E).contains($0) })
    {
      throw ValidationError("--content-type must be a media type, such as text/plain.")
    }
  }

  /// Nil without `--post`.
  func open(_ client: DistlogClient, notes: Notes) throws -> JobRoute? {
    guard let post else { return nil }
    // The URL may have a password, so the error does not repeat it.
    guard let address = HTTPAddress(url: post) else {
      throw ProgramFailure.usage(
        "--post needs a URL such as http://localhost:3000/jobs, with http or https and without a user.",
        hint: post.contains("@") ? "for credentials, use --post-token-file" : nil)
    }
    guard address.isSecure || postCa == nil else {
      throw ProgramFailure.usage("--post-ca needs a URL with https.")
    }
    return try JobRoute(
      address, contentType: contentType ?? "application/json", tokenFile: postTokenFile, ca: postCa,
      client: client, notes: notes)
  }
}
