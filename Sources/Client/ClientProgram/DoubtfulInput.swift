internal import AccessControl
import LogAPI

/// Refuses arguments and variables that a parser would take, but that are evidently meant otherwise.
package enum DoubtfulInput {
  private static let offsetFlags: Set<String> = ["--from", "--to", "--before", "--expect-offset"]

  /// Throws for an offset or a count with a sign, which looks like a distance.
  package static func refuse(arguments: [String]) throws(ProgramFailure) {
    for (flag, value) in ArgumentRewriting.options(in: arguments) {
      guard value.hasPrefix("+"), let number = CountText.parse(String(value.dropFirst())) else {
        continue
      }
      if flag == "-n" {
        throw .usage(
          "-n \(value) may mean a number of records, or a start",
          hint: "write -n \(number) for so many records, or --from OFFSET")
      }
      guard offsetFlags.contains(flag) else { continue }
      throw .usage(
        "\(flag) \(value) may mean an offset, or a distance",
        hint: "write the offset without a sign"
          + (flag == "--to" ? "; `cursor set` has --by \(number), `consume` has -n \(number)" : ""))
    }
  }

  /// Throws for a misspelt variable, without which a command would act on another cluster or log.
  package static func refuse(variables: [String: String]) throws(ProgramFailure) {
    let prefix: String = "DISTLOG_"
    for variable in variables.keys.sorted() where variable.hasPrefix(prefix) {
      let name: String = String(variable.dropFirst(prefix.count))
      guard variables[variable] != "", !ClientVariables.all.contains(name),
        let meant = Nearest.misspelt(as: name, among: ClientVariables.all)
      else { continue }
      throw ProgramFailure(
        .configuration, code: .badSetting,
        "there is no variable \(variable); did you mean \(prefix)\(meant)?",
        hint: "correct its name, or unset it")
    }
  }
}

extension ProgramFailure {
  /// A shell makes an empty name of an unset variable, and a server would take it for the default log.
  package static func emptyLogName(_ place: String = "the log's name") -> ProgramFailure {
    .usage(
      "\(place) is empty; nothing was done",
      hint: "is a shell variable unset? The default log has the name default")
  }
}
