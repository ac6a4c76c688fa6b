import GRPCWire
import LogAPI
import Protobuf
import RPC
import Testing

@testable import DistlogClient

@Suite struct JobTests {
  @Test func `a job that is scheduled again keeps its id, and has one due time`() {
    let job = Record("x").asJob(id: "a", at: 1).asJob(delay: .microseconds(1_500))
    #expect(job.headers.map(\.name) == ["distlog-id", "distlog-delay"])
    #expect(job.headers.map { String(decoding: $0.value, as: UTF8.self) } == ["a", "2ms"])
  }

  @Test func `a job after other records makes their whole request need a queue`() throws {
    let batch = ProduceBatch(log: "emails")
    batch.append(Record("a"))
    batch.append(Record("b").asJob(id: "b"))
    let request = try ProduceRequest(serialized: batch.withUnsafeBytes { Array($0) })
    #expect(request.log == "emails@queue")
    #expect(request.records.map(\.value) == [[0x61], [0x62]])
  }
}
