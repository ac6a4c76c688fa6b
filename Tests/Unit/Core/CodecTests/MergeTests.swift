import Glibc
import LogAPI
import Protobuf
import Testing

/// A singular message field that occurs many times is merged each time. This must take linear time.
@Suite struct MergeTests {
  @Test(arguments: [[0x52, 0], [0x52, 2, 0x0A, 0], [0x0A, 0]] as [[UInt8]])
  func `merging twice as many messages takes at most 2.5 times as long`(part: [UInt8]) throws {
    func seconds(_ count: Int) throws -> Double {
      let parts = [[UInt8]](repeating: [0x0A, UInt8(part.count)] + part, count: count)
      let bytes = Array(parts.joined())
      let begun = processorSeconds()
      let request = try ProduceRequest(serialized: bytes)
      #expect(request.record != nil)
      return processorSeconds() - begun
    }
    // Uses the best of four measurements, as other processes may displace the caches.
    let ratios = try (0..<4).map { _ in
      let once = try seconds(5_000)
      return try seconds(10_000) / once
    }
    guard getenv("DISTLOG_STRICT") != nil else { return }  // `make bench ONLY=stalls`
    #expect(ratios.min() ?? .infinity <= 2.5, "\(ratios)")
  }

  private func processorSeconds() -> Double {
    var time = timespec()
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
    return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
  }
}
