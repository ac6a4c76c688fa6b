import Foundation
import TestSupport
import Testing

extension RealProcesses {
  /// Tests the real `distlog-client` with a real server.
  @Suite struct ClientProgramTests {
    @Test func `records are read back unchanged after the server was killed`() async throws {
      let server = try await ServerProcess.started(["--storage-segment-bytes": "1MiB"])
      // Empty lines, spaces and all kinds of letters are data.
      let lines = (0..<20_000).map { number in
        switch number % 4 {
        case 0: ""
        case 1: "  line \(number) with spaces at its end  "
        case 2: "Zeile \(number) \u{00fc}\u{4e2d}\u{1f600}"
        default: String(repeating: "x", count: number % 300)
        }
      }
      let text = lines.joined(separator: "\n") + "\n"
      let produced = try await DistlogClientProcess(server).run(["produce"], input: text)
      #expect(produced.status == 0, "\(produced.errorOutput)")
      #expect(produced.errorOutput.contains("20,000 records"), "\(produced.errorOutput)")
      try await blocking {
        server.kill()
        try server.start()
      }
      let consumed = try await DistlogClientProcess(server).run([
        "consume", "--from", "earliest", "--to", "end",
      ])
      #expect(consumed.status == 0, "\(consumed.errorOutput)")
      #expect(consumed.output == text, "not the same bytes")
      #expect(try await blocking { try server.terminate() } == 0)
    }

    @Test(arguments: ["lines", "nul", "length", "json"])
    func `produce and consume leave every byte unchanged, in each framing`(framing: String)
      async throws
    {
      let server = try await ServerProcess.started()
      let folder = try TemporaryFolder()
      var random = SplitMix64(state: 7)
      var input = Data()
      for number in 0..<3_000 {
        let count = number % 50 == 0 ? 0 : Int(random.next() % 300)
        // Any bytes except the terminator. With length framing, any bytes.
        var value = (0..<count).map { _ in UInt8(truncatingIfNeeded: random.next()) }
        switch framing {
        case "lines": input += value.map { $0 == 0x0A ? 0 : $0 } + [0x0A]
        case "nul": input += value.map { $0 == 0 ? 0x0A : $0 } + [0]
        case "length": input += withUnsafeBytes(of: UInt32(count).bigEndian) { $0 + value }
        default:
          value = Array(Data(value).base64EncodedString().utf8)
          input += Array("{\"value\":\"".utf8) + value + Array("\"}\n".utf8)
        }
      }
      try input.write(to: URL(fileURLWithPath: folder.file("in")))
      let encoding: String = framing == "json" ? "--encoding base64" : ""
      let run = try await ClientRun.script(
        """
        set -e
        "$@" produce --frame \(framing) \(encoding) --file in
        "$@" produce --frame \(framing) \(encoding) < in
        "$@" consume --frame \(framing) > out
        """, server, in: folder)
      #expect(run.status == 0, "\(run.errorOutput)")
      var output = try Data(contentsOf: URL(fileURLWithPath: folder.file("out")))
      if framing == "json" {
        // The output also has offsets and times.
        let text = String(decoding: output, as: UTF8.self)
        let values = try text.split(separator: "\n").map { line in
          let object = try JSONSerialization.jsonObject(with: Data(line.utf8)) as? [String: Any]
          return "{\"value\":\"\(object?["value"] as? String ?? "?")\"}\n"
        }
        output = Data(values.joined().utf8)
      }
      #expect(output == input + input, "not the same bytes")
    }

    @Test func `records are read back at their acknowledged offsets`() async throws {
      let server = try await ServerProcess.started()
      let client = DistlogClientProcess(server)
      let produced = try await client.run(
        ["produce", "--batch", "3", "--ack-output", "json"],
        input: (0..<10).map { "value \($0)\n" }.joined())
      #expect(produced.status == 0, "\(produced.errorOutput)")
      var offsets: [Int] = []
      for line in produced.output.split(separator: "\n") {
        let object = try JSONSerialization.jsonObject(with: Data(line.utf8)) as? [String: Any]
        let first = try #require(Int("\(object?["offset"] ?? "")"), "\(line)")
        let last = try #require(Int("\(object?["lastOffset"] ?? "")"), "\(line)")
        #expect(object?["durability"] as? String == "DURABILITY_QUORUM_SYNCED", "\(line)")
        offsets += first...last
      }
      let consumed = try await client.run(["consume", "--format", "%o=%v"])
      let expected = offsets.enumerated().map { "\($1)=value \($0)\n" }.joined()
      #expect(offsets.count == 10 && consumed.output == expected, "\(consumed.output)")
      let each = try await client.run([
        "produce", "--log", "default", "a", "b", "--ack-output", "offsets",
      ])
      #expect(each.output == "10\n11\n")
    }

    @Test func `a reader that closes the pipe early does not cause an error`() async throws {
      let server = try await ServerProcess.started()
      let folder = try TemporaryFolder()
      let run = try await ClientRun.script(
        """
        seq 200000 | "$@" produce
        "$@" consume | head -n 1
        echo "${PIPESTATUS[@]}"
        """, server, in: folder)
      #expect(run.output == "1\n0 0\n", "\(run.errorOutput)")
      #expect(!run.errorOutput.contains("error"), "\(run.errorOutput)")
    }

    @Test func `an interrupted reader prints its summary`() async throws {
      let server = try await ServerProcess.started()
      let produced = try await DistlogClientProcess(server).run([
        "produce", "--log", "default", "one", "two",
      ])
      #expect(produced.status == 0, "\(produced.errorOutput)")
      let follower = try ClientRun(server, ["consume", "--follow"])
      #expect(try await follower.line() == "one")
      #expect(try await follower.line() == "two")
      follower.interrupt()
      #expect(try await follower.ended().status == 130)
      let text = follower.errorOutput
      #expect(text.hasPrefix("2 records, 6 B, ") && text.hasSuffix(", last offset 1\n"), "\(text)")
    }

    @Test func `servers --watch prints the servers, and waits for changes`() async throws {
      let server = try await ServerProcess.started()
      let watch = try ClientRun(server, ["servers", "--watch"])
      #expect(try await watch.line()?.contains("REACHABLE") == true, "\(watch.errorOutput)")
      #expect(try await watch.line()?.contains(server.address) == true)
      #expect(try await watch.line() == "")
      watch.interrupt()
      #expect(try await watch.ended().status == 130)
    }

    @Test func `an interrupted producer sends its buffered records and prints its summary`()
      async throws
    {
      let server = try await ServerProcess.started()
      let producer = try ClientRun(server, ["produce", "--ack-output", "offsets"])
      producer.writeNumbersWithoutEnd()
      for number in 0..<100 { #expect(try await producer.line() == "\(number)") }
      producer.interrupt()
      let (status, rest) = try await producer.ended()
      #expect(status == 130, "\(producer.errorOutput)")
      let acknowledged = 100 + rest.split(separator: "\n").count
      #expect(producer.errorOutput.contains(", last offset \(acknowledged - 1)\n"))
      let read = try await DistlogClientProcess(server).run(["consume"])
      #expect(read.output == (0..<acknowledged).map { "\($0)\n" }.joined())
    }

    @Test func `a reader goes on after the server was killed and restarted`() async throws {
      // With a fixed address, which was free a moment ago, the restarted server can be found again.
      let server = try await ServerProcess.started(["--listen": try await Self.freeAddress()])
      let client = DistlogClientProcess(server)
      _ = try await client.run(["produce", "before"])
      let follower = try ClientRun(server, ["consume", "--follow"])
      #expect(try await follower.line() == "before")
      try await blocking { server.kill() }
      #expect(try await follower.says("continuing over a new connection"))
      try await blocking { try server.start() }
      _ = try await client.run(["produce", "after"])
      #expect(try await follower.line() == "after")
      follower.interrupt()
      #expect(try await follower.ended().status == 130)
    }

    @Test func `a record that is too large is reported, and so are the lines that are in the log`()
      async throws
    {
      let server = try await ServerProcess.started()
      let client = DistlogClientProcess(server)
      let long = String(repeating: "x", count: (1 << 20) + 1)
      let large = try await client.run(["produce", "--batch", "1"], input: "a\nb\nc\n\(long)\nd\n")
      #expect(large.status == 1)
      for words in [
        "line 4 (1,048,577 bytes)", "1048576", "lines 1-3 are in the log (last offset 2)",
      ] {
        #expect(large.errorOutput.contains(words), "\(words): \(large.errorOutput)")
      }
      // Larger than the maximum size of a request, so it is rejected before it is sent.
      let huge = try await client.run(
        ["produce", "--batch", "1"], input: "e\n" + String(repeating: "x", count: 5 << 20))
      #expect(huge.status == 1)
      for words in [
        "line 2 of standard input", "request is 4,19", "logs.maxRecordBytes, by default 1 MiB",
        "; line 1 is in the log (offset 3)",
      ] {
        #expect(huge.errorOutput.contains(words), "\(words): \(huge.errorOutput)")
      }
      let read = try await client.run(["consume"])
      #expect(read.output == "a\nb\nc\ne\n")
    }

    @Test func `a producer whose server is killed reports which lines may be in the log`()
      async throws
    {
      let server = try await ServerProcess.started()
      let producer = try ClientRun(
        server, ["produce", "--batch", "5", "--ack-output", "offsets", "--timeout", "2s"])
      producer.writeNumbersWithoutEnd()
      for _ in 0..<200 { _ = try await producer.line() }
      try await blocking { server.kill() }
      let (status, rest) = try await producer.ended()
      let text = producer.errorOutput
      // Mostly some records are in flight. On a busy machine, the server may just have answered all of them.
      let isInDoubt = text.contains("; later lines may be there, too")
      #expect(status == (isInDoubt ? 75 : 69), "\(text)")
      let acknowledged = 200 + rest.split(separator: "\n").count
      let written = "lines 1-\(acknowledged) are in the log (last offset \(acknowledged - 1))"
      #expect(text.contains(written), "\(text)")
      try await blocking { try server.start() }
      let read = try await DistlogClientProcess(server).run(["consume"])
      let lines = read.output.split(separator: "\n").map { Int($0) }
      #expect(isInDoubt ? lines.count >= acknowledged : lines.count == acknowledged)
      #expect(lines == (0..<lines.count).map { $0 }, "not the lines in their order")
    }

    private static func freeAddress() async throws -> String {
      let server = try await ServerProcess.started()
      let address = server.address
      try await blocking { server.kill() }
      return address
    }
  }
}
