import Foundation
import Observability
import Testing

@Suite struct LogSinkTests {
  @Test func `log lines are written whole and in order`() throws {
    let pipe = Pipe()
    let sink = LogSink(descriptor: pipe.fileHandleForWriting.fileDescriptor)
    for number in 0..<1000 { sink.write("line \(number)\n") }
    sink.flush(seconds: 10)
    try pipe.fileHandleForWriting.close()
    let text = String(decoding: pipe.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
    #expect(text == (0..<1000).map { "line \($0)\n" }.joined())
  }

  @Test func `lines that cannot be written are dropped, and the process continues`() throws {
    let full = open("/dev/full", O_WRONLY)
    defer { close(full) }
    for descriptor in [full, -1] {
      let sink = LogSink(descriptor: descriptor)
      for number in 0..<100 { sink.write("line \(number)\n") }
      sink.flush(seconds: 10)
    }
  }

  @Test(arguments: ["x", "{"])
  func `a slow reader of the log blocks nobody, and a log line counts the dropped lines`(
    first: String
  ) throws {
    let pipe = Pipe()
    let sink = LogSink(descriptor: pipe.fileHandleForWriting.fileDescriptor)
    let line = first + String(repeating: "x", count: 1022) + "\n"
    let notice = "log lines dropped, because the reader of the log is too slow: "
    let prefix = first == "{" ? "{\"level\":\"warning\",\"msg\":\"" + notice : notice
    // Three times the limit of the queue. The pipe takes 64 KiB.
    for _ in 0..<3072 { sink.write(line) }
    // Dropped lines may be reported several times: once each time the queue has space again.
    var (written, dropped, rest) = (0, 0, "")
    while written + dropped < 3072 {
      let taken = pipe.fileHandleForReading.availableData
      try #require(!taken.isEmpty)
      let text = rest + String(decoding: taken, as: UTF8.self)
      let end = text.lastIndex(of: "\n").map { text.index(after: $0) } ?? text.startIndex
      rest = String(text[end...])
      for line in text[..<end].split(separator: "\n") {
        if line.hasPrefix(first + "x") { written += 1 }
        if line.hasPrefix(prefix) {
          dropped += try #require(Int(line.dropFirst(prefix.count).prefix { $0.isNumber }))
        }
      }
    }
    sink.flush(seconds: 10)
    #expect(written + dropped == 3072)
    // The lines in the queue, in the write in progress and in the pipe are kept.
    #expect(dropped >= 3072 - 2 * 1024 - 64)
  }
}
