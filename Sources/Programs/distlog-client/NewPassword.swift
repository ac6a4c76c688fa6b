import ArgumentParser
import ClientProgram
import DistlogClient
import JSON

/// The password that a command gives to a user: a chosen one, or a random one that it prints.
struct NewPassword: ParsableArguments {
  @Option(
    help: ArgumentHelp(
      "Take the password from this file, or from standard input with -. (default: a random one)",
      valueName: "file"),
    completion: .file())
  var newPasswordFile: String?

  /// Prints a random password whenever `store` may have stored it.
  @MainActor
  func set(
    for user: String, _ context: VerbContext, saying summary: (AccessUpdate) -> String,
    by store: (DistlogClient, _ password: String) async throws -> AccessUpdate
  ) async throws {
    let client: DistlogClient = try context.client()
    let password: String =
      try newPasswordFile.map(ChosenPassword.read) ?? UserLogin.randomPassword()
    let update: AccessUpdate
    do {
      update = try await store(client, password)
    } catch var error as DistlogError where error.isOutcomeUnknown {
      try show(user, password, in: JSONObject(), context)
      error.hint =
        "the password may be stored: keep it, and repeat the command with it in --new-password-file"
      throw error
    }
    try show(user, password, in: update.json, context)
    context.notes.prompt(
      summary(update) + (newPasswordFile == nil ? "; the password is shown only once" : ""))
    try update.requireConfirmation()
  }

  @MainActor
  private func show(
    _ user: String, _ password: String, in object: JSONObject, _ context: VerbContext
  ) throws {
    var object: JSONObject = object
    object.set("user", user)
    guard newPasswordFile == nil else { return try context.show(json: object, table: "") }
    object.set("password", password)
    do { try context.output.write((context.isJSON ? object.text : password) + "\n") } catch {
      throw ProgramFailure.io(
        "the new password of \(user) cannot be written to standard output",
        hint: "`distlog-client user rotate` makes another")
    }
  }
}
