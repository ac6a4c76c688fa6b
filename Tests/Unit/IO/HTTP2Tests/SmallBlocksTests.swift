import CNghttp2
import Testing

@testable import HTTP2

@Suite struct SmallBlocksTests {
  @Test func `a block that is used again is large enough, and calloc clears it`() throws {
    let blocks = SmallBlocks()
    let memory = blocks.functions
    for bytes in Array(0...600) + (0...600).reversed() {
      let block = try #require(memory.calloc(1, bytes, memory.mem_user_data))
      #expect(malloc_usable_size(block) >= bytes)
      #expect(UnsafeRawBufferPointer(start: block, count: bytes).allSatisfy { $0 == 0 })
      block.initializeMemory(as: UInt8.self, repeating: 7, count: bytes)
      memory.free(block, memory.mem_user_data)
    }
    let kept = blocks.keptBytes
    #expect(kept > 0 && memory.calloc(.max, 2, memory.mem_user_data) == nil)
  }

  @Test func `a block that is too large to be used again is not kept`() {
    let blocks = SmallBlocks()
    let memory = blocks.functions
    for bytes in 513...600 {
      memory.free(memory.malloc(bytes, memory.mem_user_data), memory.mem_user_data)
    }
    let kept = blocks.keptBytes
    #expect(kept == 0)
  }

  @Test func `at most 512 KiB are kept`() {
    let blocks = SmallBlocks()
    let memory = blocks.functions
    for block in (0..<10_000).map({ _ in memory.malloc(256, memory.mem_user_data) }) {
      memory.free(block, memory.mem_user_data)
    }
    let kept = blocks.keptBytes
    #expect((500 << 10...512 << 10).contains(kept))
  }
}
