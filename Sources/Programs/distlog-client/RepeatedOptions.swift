import ArgumentParser
import ClientProgram

/// Refuses options that take one value and were given several. ArgumentParser keeps the last without a word.
enum RepeatedOptions {
  /// The options that are not named after their property.
  private static let customNames: [String: String] = ["_number": "-n", "_flag": "--log"]

  /// - Parameter arguments: those from which `command` was parsed.
  static func refuse(in arguments: [String], of command: some ParsableArguments)
    throws(ProgramFailure)
  {
    var values: [String: String] = [:]
    for (flag, value) in ArgumentRewriting.options(in: arguments) {
      guard let earlier = values.updateValue(value, forKey: flag), earlier != value,
        singleOptions(of: command).contains(flag)
      else { continue }
      throw .usage(
        "\(flag) is given as both \"\(earlier)\" and \"\(value)\"", hint: "it takes one value")
    }
  }

  fileprivate static func singleOptions(of arguments: some ParsableArguments) -> [String] {
    // An alias or a script sets these, and its caller overrides them on purpose.
    guard !(arguments is ConnectionOptions) else { return [] }
    return Mirror(reflecting: arguments).children.flatMap { label, value -> [String] in
      guard let label, let property = value as? any OptionProperty else { return [] }
      let name: [String] = label.dropFirst().map {
        $0.isUppercase ? "-\($0.lowercased())" : "\($0)"
      }
      return property.singleOptions(named: customNames[label] ?? "--" + name.joined())
    }
  }
}

/// A property wrapper that declares options.
private protocol OptionProperty {
  func singleOptions(named name: String) -> [String]
}

extension Option: OptionProperty {
  fileprivate func singleOptions(named name: String) -> [String] {
    Mirror(reflecting: wrappedValue).displayStyle == .collection ? [] : [name]
  }
}

extension OptionGroup: OptionProperty {
  fileprivate func singleOptions(named _: String) -> [String] {
    RepeatedOptions.singleOptions(of: wrappedValue)
  }
}
