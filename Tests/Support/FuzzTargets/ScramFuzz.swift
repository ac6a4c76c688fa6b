import Passwords

/// Reads the input's first line as a client-first-message, and the rest as the client-final-message.
enum ScramFuzz {
  static let seeds: [[UInt8]] = [
    "n,,n=user,r=abc\nc=biws,r=abcSERVER,p=AAAA",
    "n,,n=user,r=abc\nc=biws,r=abcabcSERVER,p=AAA=",
    "y,,n=a=2Cb=3D,r=abc,name=value\nc=eSws,r=abcSERVER,x=1,p=AA==",
    "n,a=u,n=u,r=abc,tokenauth=false\nc=bixhPXUs,r=abcSERVER,p=AAAA",
  ].map { Array($0.utf8) }

  static func run(_ input: FuzzInput) throws(FuzzFinding) {
    let first = Array(input.rest.prefix { $0 != UInt8(ascii: "\n") })
    let final = Array(input.rest.dropFirst(first.count + 1))
    guard let opening = try? ScramExchange.Opening(first) else { return }
    func exchange(_ nonce: String) -> ScramExchange {
      ScramExchange(opening, serverNonce: Array(nonce.utf8), salt: [1], iterations: 4_096)
    }
    let (own, comma): (ScramExchange, UInt8) = (exchange("SERVER"), UInt8(ascii: ","))
    try require(
      !opening.user.isEmpty && !opening.nonce.isEmpty, "an empty name or nonce is accepted")
    try require(
      own.challenge.split(separator: comma).count == 3, "the nonce adds attributes to the challenge"
    )
    guard let signed = try? own.proof(in: final).signed else { return }
    var parts: [ArraySlice<UInt8>] = Array(
      first.split(separator: comma, omittingEmptySubsequences: false).dropFirst(2))
    parts.append(own.challenge[...])
    parts += final.split(separator: comma, omittingEmptySubsequences: false).dropLast()
    try require(
      signed.elementsEqual(parts.joined(separator: [comma])),
      "the proof does not cover all messages")
    try require(
      (try? exchange("ANOTHER").proof(in: final)) == nil, "another login accepts the same message")
  }
}
