import ArgumentParser
import Foundation

/// Writes a line to standard error.
func note(_ text: String) { FileHandle.standardError.write(Data((text + "\n").utf8)) }

/// Warns that a folder which has lost entries, or never had them, also lacks the revocations among them.
func noteEarlierAccess(asOf time: String) {
  note(
    "Users and stored rules are as they were \(time): passwords and rights that were revoked since work again. "
      + "Check `distlog-client user list` and `acl list` before clients connect.")
}

/// Exits with code 10 unless the operator confirms a change with `id`: as `typed` (the flag --confirm) or, if that is
/// nil, in answer to `prompt`.
func requireConfirmation(_ id: String, typed: String?, prompt: String) throws {
  var typed = typed
  if typed == nil {
    note(prompt)
    typed = readLine()
  }
  guard typed == id else {
    note("distlogd: the typed id is not \(id); nothing was changed")
    throw ExitCode(10)
  }
}
