import AccessControl
import AccessTokens
import ClientProgram
import CommitLog
import Foundation
import Joining
import Observability
import Ports
import Settings
import TLS

/// Ends the process with an exit code of sysexits.h.
enum Exit {
  private static let unavailable: Int32 = 69
  private static let software: Int32 = 70
  static let input: Int32 = 74
  private static let configuration: Int32 = 78

  static func orLeave<Value, Failure: Error>(_ body: () throws(Failure) -> Value) -> Value {
    do {
      return try body()
    } catch {
      leave(error)
    }
  }

  /// Writes to standard output; exits with code 74 if that fails.
  static func write(_ text: String) { write(Data(text.utf8)) }

  static func write(_ bytes: Data) {
    do {
      try FileHandle.standardOutput.write(contentsOf: bytes)
    } catch {
      LogSink.standardError.write(
        "distlogd: cannot write to standard output: \(error.localizedDescription)\n")
      LogSink.standardError.flush(seconds: 1)
      exit(input)
    }
  }

  static func leave(_ error: any Error) -> Never {
    LogSink.standardError.write(
      (error as? ProgramFailure)?.text(asJSON: false) ?? "distlogd: \(error)\n")
    LogSink.standardError.flush(seconds: 1)
    exit(code(of: error))
  }

  /// Runs no exit handlers, which could wait for a thread that hangs.
  static func atOnce(_ code: Int32) -> Never {
    LogSink.standardError.flush(seconds: 1)
    _exit(code)
  }

  private static func code(of error: any Error) -> Int32 {
    switch error {
    case let failure as ProgramFailure: failure.exitCode.rawValue
    case is ConfigurationError, is PolicyError, is TokenError, is TLSError: configuration
    case is CommitLogError, is DataFolderError, is DevFolderError, is CocoaError: input
    case let error as ObjectStoreError: error.kind == .unavailable ? unavailable : configuration
    case is ListenError, is HealthPortError: unavailable
    default: software
    }
  }
}
