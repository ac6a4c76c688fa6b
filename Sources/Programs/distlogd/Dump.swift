import ArgumentParser
import ClientProgram
import CommitLog
import Foundation
import JSON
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
  @Option(name: .long, help: "The log to print.")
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
    var buffer = Data()
    let isTerminal: Bool = OutputSink.standardOutput.isTerminal
    func print(_ record: Record, isOpen: Bool) -> Bool {
      let text: String = line(record, isOpen: isOpen) + "\n"
      buffer.append(contentsOf: (isTerminal ? text.escapingControls : text).utf8)
      if buffer.count > 1 << 16 { flush(&buffer) }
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
        log, folder: folder, from: from, .withCodecs, print, skipped: skipped)
      {
        FileHandle.standardError.write(Data("distlogd: \(folder) has no log \"\(log)\"\n".utf8))
        throw ArgumentParser.ExitCode.validationFailure
      }
    } catch let code as ArgumentParser.ExitCode {
      throw code
    } catch {
      flush(&buffer)
      Exit.leave(error)
    }
    flush(&buffer)
    if faults > 0 { throw ExitCode(10) }
  }

  private func flush(_ buffer: inout Data) {
    Exit.write(buffer)
    buffer.removeAll(keepingCapacity: true)
  }

  private func line(_ record: Record, isOpen: Bool) -> String {
    if output == .table {
      return "\(record.offset)  \(CalendarTime.format(record.timestamp))  "
        + "\(Self.text(record.key))  \(Self.text(record.value))\(isOpen ? "  (open transaction)" : "")"
    }
    var object = JSONObject()
    object.set("offset", record.offset)
    object.set("timestamp", time: record.timestamp)
    object.set("term", record.term)
    if !record.key.isEmpty { object.set("key", Data(record.key).base64EncodedString()) }
    object.set("value", Data(record.value).base64EncodedString())
    if record.hasEmptyKey { object.set("hasEmptyKey", true) }
    if record.hasNullValue { object.set("hasNullValue", true) }
    if isOpen { object.set("inOpenTransaction", true) }
    if !record.headers.isEmpty {
      object.set(
        "headers",
        record.headers.map { header in
          var one = JSONObject()
          one.set("name", header.name)
          one.set("value", Data(header.value).base64EncodedString())
          if header.hasNullValue { one.set("hasNullValue", true) }
          return one
        })
    }
    return object.text
  }

  private static func text(_ bytes: [UInt8]) -> String {
    JSONText.quoted(String(decoding: bytes, as: UTF8.self))
  }
}
