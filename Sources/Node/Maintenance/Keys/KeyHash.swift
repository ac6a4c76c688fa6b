/// SipHash-1-3 with 128 bits of output (Aumasson and Bernstein, 2012). It stands for a record's key: without the secret,
/// no producer can choose a key that replaces another one.
package struct KeyHash: Equatable {
  package var low: UInt64 = 0
  package var high: UInt64 = 0

  private struct State {
    var v0: UInt64 = 0x736F_6D65_7073_6575
    var v1: UInt64 = 0x646F_7261_6E64_6F6D
    var v2: UInt64 = 0x6C79_6765_6E65_7261
    var v3: UInt64 = 0x7465_6462_7974_6573

    @inline(__always)
    mutating func round() {
      v0 &+= v1
      v2 &+= v3
      v1 = rotated(v1, 13) ^ v0
      v3 = rotated(v3, 16) ^ v2
      v0 = rotated(v0, 32) &+ v3
      v2 &+= v1
      v1 = rotated(v1, 17) ^ v2
      v3 = rotated(v3, 21) ^ v0
      v2 = rotated(v2, 32)
    }

    @inline(__always)
    mutating func add(_ word: UInt64) {
      v3 ^= word
      round()
      v0 ^= word
    }

    @inline(__always)
    mutating func output() -> UInt64 {
      round()
      round()
      round()
      return v0 ^ v1 ^ v2 ^ v3
    }

    @inline(__always)
    private func rotated(_ word: UInt64, _ bits: UInt64) -> UInt64 {
      (word &<< bits) | (word &>> (64 &- bits))
    }
  }

  init() {}

  package init(_ bytes: UnsafeRawBufferPointer, secret: (UInt64, UInt64)) {
    var state: State = State()
    state.v0 ^= secret.0
    state.v1 ^= secret.1 ^ 0xEE
    state.v2 ^= secret.0
    state.v3 ^= secret.1
    var place: Int = 0
    while place + 8 <= bytes.count {
      state.add(UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: place, as: UInt64.self)))
      place += 8
    }
    var last: UInt64 = UInt64(bytes.count) &<< 56
    while place < bytes.count {
      last |= UInt64(bytes[place]) &<< UInt64(8 * (place & 7))
      place += 1
    }
    state.add(last)
    state.v2 ^= 0xEE
    low = state.output()
    state.v1 ^= 0xDD
    high = state.output()
  }
}
