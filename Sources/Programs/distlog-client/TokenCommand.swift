import AccessTokens
import ArgumentParser
import ClientProgram
import Glibc
import JSON
import TLS

struct TokenCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "token", abstract: "Create access tokens for development.",
    discussion: "  distlog-client token mint --dev alice",
    subcommands: [TokenMintCommand.self])
}

struct TokenMintCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "mint", abstract: "Print an access token, signed with a development key.",
    discussion: """
        distlog-client token mint --dev alice
        distlog-client token mint --dev alice --lifetime 8h

      The key is tokens-key.pem in the folder of the CA certificate: --ca or DISTLOG_CA (default: certs/ca.pem). \
      `distlogd init`, `distlogd dev` and `make certs` create it, together with tokens.jwks, the key set that verifies \
      its tokens. Anyone who has a token can use it until it expires.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "Whom the token identifies. The access rules call alice `token:alice`.")
  var subject: String

  @Flag(help: "Required, to confirm that the token is for development only.")
  var dev = false

  @Option(
    name: .customLong("signing-key"),
    help: ArgumentHelp(
      "The private key that signs the token. After `token`, --key means the same; before it, the TLS key.",
      valueName: "file"))
  var signingKey: String?

  @Option(help: "The issuer that the servers expect.")
  var issuer = "distlog-dev"

  @Option(help: "The audience that the servers expect.")
  var audience = "distlog"

  @Option(
    help: ArgumentHelp("How long the token is valid. (default: 1h)", valueName: "duration"),
    transform: DurationValue.read)
  var lifetime: DurationValue?

  private var duration: Duration { lifetime?.duration ?? .seconds(3600) }

  func validate() throws {
    guard dev else {
      throw ValidationError("Add --dev. In production, get tokens from your identity provider.")
    }
    guard duration >= .seconds(1), duration <= .seconds(3650 * 24 * 3600) else {
      throw ValidationError("--lifetime must be 1s to 3650 days.")
    }
  }

  func run(_ context: VerbContext) async throws {
    let authority = AuthorityFiles(connection.ca ?? context.environment["CA"])
    let own: String = "\(authority.folder)tokens-key.pem"
    if signingKey == nil, access(own, F_OK) != 0,
      let ca = try? CertificateFile(authority.certificate),
      CertificateMaker.isForProduction(ca.details.identity)
    {
      throw ProgramFailure.io(
        "there is no signing key \(own): `distlogd init --servers` makes none",
        hint:
          "give the client a password with `user create`, or a token of the identity provider in auth.jwt.jwks"
      )
    }
    let signer = try Self.signer(signingKey ?? own)
    let start = Int64(time(nil))
    let end = start + duration.components.seconds
    let token: String
    do {
      token = try signer.sign(
        subject: subject, issuer: issuer, audience: audience, from: start, until: end)
    } catch {
      throw ProgramFailure.usage("\(error)")
    }
    let object: JSONObject = ["token": token, "expires": JSONTime(UInt64(end) * 1_000_000_000)]
    try context.show(json: object, table: token + "\n")
  }

  private static func signer(_ file: String) throws(ProgramFailure) -> TokenSigner {
    guard access(file, F_OK) == 0 else {
      throw ProgramFailure.io(
        "there is no signing key \(file)",
        hint: "`make certs` and `distlogd dev` create one beside the CA certificate;"
          + " name that certificate with --ca, or the key with --signing-key")
    }
    let text = try CertCreateCommand.read(file)
    do {
      return try TokenSigner(privateKey: text)
    } catch {
      throw ProgramFailure(
        .configuration, code: .badKeyFile, "cannot sign with \(file): \(error)",
        hint: "name the file tokens-key.pem of the development certificates with --signing-key")
    }
  }
}
