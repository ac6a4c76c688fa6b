import GRPCWire
import LogAPI
import Protobuf
import RPC
import Testing

@testable import DistlogClient

@Suite struct EarlierServerTests {
  @Test func `compaction fails at a server that ignores the setting`() throws {
    var (options, info) = (LogOptions(), LogInfo())
    (options.compacts, info.config) = (false, LogConfig())
    try options.checkCompaction(info)
    options.compacts = true
    #expect(throws: DistlogError.self) { try options.checkCompaction(info) }
  }

  @Test(arguments: [true, false])
  func `a read of all partitions fails at a server that ignores the option`(answers: Bool)
    async throws
  {
    let method = RPCMethod(path: LogMethod.consumeStream.path, shape: .serverStreaming) { _ in
      Script { _, _, call in
        if answers { call.send(ConsumeResponse()) }
        call.finish(.ok)
      }
    }
    let error = await #expect(throws: DistlogError.self) {
      try await ScriptedServer.with([method]) { client in
        var options = ConsumeOptions()
        options.readsAllPartitions = true
        for try await _ in client.consume(options) {}
      }
    }
    #expect(error?.code == "UNIMPLEMENTED")
  }
}
