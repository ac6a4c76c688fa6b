import ClientProgram

/// A command with flags that have no effect in some combinations. Released versions accept them, so they get a warning.
protocol IgnoresArguments {
  var ignoredArguments: [String] { get }
}

extension ProduceCommand: IgnoresArguments {
  var ignoredArguments: [String] {
    var found: [String] = []
    if !values.isEmpty, frame != .lines {
      found.append("--frame has no effect on values in arguments: each is written as it is")
    }
    if values.isEmpty, frame == .json, keySep != nil {
      found.append("--key-sep has no effect with --frame json, whose lines have \"key\"")
    }
    if maxInFlight > usableInFlight {
      found.append(
        "--max-in-flight above \(usableInFlight) has no effect without --no-idempotent"
      )
    }
    return found
  }
}

/// A command that takes its settings only from flags and variables.
protocol IgnoresContext: Verb, IgnoresArguments {}

extension IgnoresContext {
  var ignoredArguments: [String] {
    connection.context == nil
      ? [] : ["--context has no effect on this command; it takes --ca or DISTLOG_CA"]
  }
}

extension CertCreateCommand: IgnoresContext {}
extension CertRevokeCommand: IgnoresContext {}
extension TokenMintCommand: IgnoresContext {}
extension ContextSaveCommand: IgnoresContext {}
