import ArgumentParser
import ClientProgram
import CommitLog
import Foundation
import JSON
import enum LogAPI.LogName
import KafkaRecords
import Replication
import LogState

struct Dump: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Print the records of a data folder, without a server.",
    discussion: """
        distlogd dump ./distlog-data --from 1000 -n 10

      Prints one JSON object per record, or one line of text with `-o table`. Changes nothing, and also works while the \
      server runs. Damaged and evicted records are skipped and reported on standard error; the exit code is then 10. Records of aborted \
      transactions are left out, and those of open ones are marked.
      """)

  @Argument(help: "The data folder.")
  var folder: String
  @Option(name: .long, help: "The log to print, or a partition such as orders@0.")
  var log = "default"
  @Option(name: .long, help: "The first offset to print (default: the log's start).")
  var from: UInt64?
  @Option(name: [.short, .customLong("count")], help: "Stop after this many records.")
  var n: Int?
  @Option(name: [.short, .long], help: "json or table.")
  var output = OutputForm.json

  func run() throws {
    signal(SIGPIPE, SIG_DFL)
    OpenFiles.raiseLimit()
    var left = n ?? .max
    var faults = 0
    guard left > 0 else { return }
    var buffer: OutputBuffer = OutputBuffer()
    let isTerminal: Bool = OutputSink.standardOutput.isTerminal
    func flush() {
      buffer.withUnsafeBytes { bytes in
        if isTerminal {
          Exit.write(String(decoding: bytes, as: UTF8.self).escapingControls)
        } else {
          Exit.write(Data(bytes))
        }
      }
      buffer.removeAll()
    }
    func print(_ record: Record, isOpen: Bool) -> Bool {
      if output == .table {
        Self.writeRow(record, isOpen: isOpen, to: &buffer)
      } else {
        Self.writeJSON(record, isOpen: isOpen, to: &buffer)
      }
      if buffer.count > 1 << 16 { flush() }
      left -= 1
      return left > 0
    }
    func skipped(_ what: String) {
      faults += 1
      FileHandle.standardError.write(Data("distlogd: \(what)\n".utf8))
    }
    do {
      if log == "default" {
        try CommitLog.dump(
          folder: folder, from: from, .withCodecs, { print($0, isOpen: false) }, skipped: skipped)
      } else if try !LogTable.dump(
        LogName.canonical(log), folder: folder, from: from, .withCodecs, check: requireOnePartition,
        print, skipped: skipped)
      {
        throw refusal("\(folder) has no log \"\(log)\"")
      }
    } catch let code as ArgumentParser.ExitCode {
      throw code
    } catch {
      flush()
      Exit.leave(error)
    }
    flush()
    if faults > 0 { throw ExitCode(10) }
  }

  private func requireOnePartition(among count: UInt32) throws {
    guard count > 1, LogName.isPlain(log) else { return }
    throw refusal(
      "\"\(log)\" has \(count) partitions: name one, from \(log)@0 to \(log)@\(count - 1)")
  }

  private func refusal(_ text: String) -> ArgumentParser.ExitCode {
    FileHandle.standardError.write(Data("distlogd: \(text)\n".utf8))
    return .validationFailure
  }

  private static func writeRow(_ record: Record, isOpen: Bool, to line: inout OutputBuffer) {
    line.append(decimal: record.offset)
    line.append(literal: "  ")
    line.append(time: record.timestamp)
    line.append(literal: "  ")
    record.key.withUnsafeBytes { line.appendQuoted($0) }
    line.append(literal: "  ")
    record.value.withUnsafeBytes { line.appendQuoted($0) }
    line.append(literal: isOpen ? "  (open transaction)\n" : "\n")
  }

  private static func writeJSON(_ record: Record, isOpen: Bool, to line: inout OutputBuffer) {
    line.append(literal: "{\"offset\":")
    line.append(decimal: record.offset)
    if record.timestamp == 0 {
      line.append(literal: ",\"timestamp\":null")
    } else {
      line.append(literal: ",\"timestamp\":\"")
      line.append(time: record.timestamp)
      line.append(literal: "\"")
    }
    line.append(literal: ",\"term\":")
    line.append(decimal: record.term)
    if !record.key.isEmpty { write(",\"key\":\"", record.key, to: &line) }
    write(",\"value\":\"", record.value, to: &line)
    if record.hasEmptyKey { line.append(literal: ",\"hasEmptyKey\":true") }
    if record.hasNullValue { line.append(literal: ",\"hasNullValue\":true") }
    if isOpen { line.append(literal: ",\"inOpenTransaction\":true") }
    for (place, header) in record.headers.enumerated() {
      line.append(literal: place == 0 ? ",\"headers\":[{\"name\":" : ",{\"name\":")
      line.appendQuoted(header.name)
      write(",\"value\":\"", header.value, to: &line)
      if header.hasNullValue { line.append(literal: ",\"hasNullValue\":true") }
      line.append(literal: place == record.headers.count - 1 ? "}]" : "}")
    }
    line.append(literal: "}\n")
  }

  /// - Parameter start: the member up to the opening quote of its string.
  private static func write(_ start: StaticString, _ bytes: [UInt8], to line: inout OutputBuffer) {
    line.append(literal: start)
    bytes.withUnsafeBytes { line.appendBase64($0) }
    line.append(literal: "\"")
  }
}
