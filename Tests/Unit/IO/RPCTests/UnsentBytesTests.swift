import Testing

@testable import RPC

struct UnsentBytesTests {
  @Test(arguments: [1, 2, 5, 7, 100])
  func messagesLeaveWholeAndInOrder(pieceBytes: Int) {
    let shared: [UInt8] = [9, 2, 3, 4, 9]
    var unsent = UnsentBytes()
    [UInt8(1)].withUnsafeBytes {
      unsent.add($0, shared[1..<4])
      unsent.add($0, [])
      unsent.add($0, shared[4...])
    }
    var sent: [UInt8] = []
    var piece = [UInt8](repeating: 0, count: pieceBytes)
    while !unsent.isEmpty {
      let count = piece.withUnsafeMutableBytes { unsent.move(to: $0) }
      sent += piece[..<count]
    }
    #expect(sent == [0, 0, 0, 0, 4, 1, 2, 3, 4, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 2, 1, 9])
  }
}
