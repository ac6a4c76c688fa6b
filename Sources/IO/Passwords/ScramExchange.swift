import GRPCWire

/// The messages of one SCRAM login, on the server's side (RFC 5802 section 7). It computes no keys, and draws no nonce.
package struct ScramExchange: Sendable {
  /// The reason never quotes the message.
  package struct Invalid: Error, Equatable {
    package let reason: String
  }

  /// The client-first-message.
  package struct Opening: Sendable {
    package let user: String
    package let nonce: [UInt8]
    /// The GS2 header, with its last comma.
    fileprivate let header: [UInt8]
    fileprivate let bare: [UInt8]

    package init(_ message: [UInt8]) throws(Invalid) {
      var attributes = try Attributes(message)
      guard attributes.take("p") == nil else {
        throw Invalid(reason: "channel binding is not supported")
      }
      let hasFlag: Bool = attributes.skip("n") || attributes.skip("y")
      let role: ArraySlice<UInt8>? = attributes.take("a")
      guard hasFlag, role != nil || attributes.skip("") else {
        throw Invalid(reason: "it does not begin with a GS2 header, such as \"n,,\"")
      }
      header = Array(message[..<attributes.position])
      bare = Array(message[attributes.position...])
      guard attributes.take("m") == nil else {
        throw Invalid(reason: "mandatory extensions are not supported")
      }
      guard let name = attributes.take("n"), let user = Self.unescaped(name) else {
        throw Invalid(reason: "it has no valid user name")
      }
      guard role == nil || role == name else {
        throw Invalid(reason: "its authorization id differs from the user name")
      }
      guard let nonce = attributes.take("r"), nonce.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else {
        throw Invalid(reason: "it has no valid nonce")
      }
      try attributes.skipExtensions(leaving: 0)
      (self.user, self.nonce) = (user, Array(nonce))
    }

    private static func unescaped(_ name: ArraySlice<UInt8>) -> String? {
      var (rest, bytes): (ArraySlice<UInt8>, [UInt8]) = (name, [])
      while var byte = rest.popFirst() {
        if byte == UInt8(ascii: "=") {
          guard rest.starts(with: "2C".utf8) || rest.starts(with: "3D".utf8) else { return nil }
          if rest.starts(with: "2C".utf8) { byte = UInt8(ascii: ",") }
          rest.removeFirst(2)
        }
        bytes.append(byte)
      }
      return String(validating: bytes, as: UTF8.self)
    }
  }

  package static let maxMessageBytes: Int = 4 << 10

  /// The server-first-message.
  package let challenge: [UInt8]
  private let opening: Opening
  /// The client's nonce, then the server's.
  private let nonce: [UInt8]

  /// - Parameter serverNonce: random, printable, and without a comma.
  package init(_ opening: Opening, serverNonce: [UInt8], salt: [UInt8], iterations: UInt32) {
    self.opening = opening
    nonce = opening.nonce + serverNonce
    challenge = Array("r=".utf8) + nonce + Array(",s=\(Self.base64(salt)),i=\(iterations)".utf8)
  }

  /// Reads the client-final-message. Returns its ClientProof, and the AuthMessage that both sides sign.
  package func proof(in message: [UInt8]) throws(Invalid) -> (proof: [UInt8], signed: [UInt8]) {
    var attributes = try Attributes(message)
    // Some clients leave out the authorization id here. It can only repeat the user name.
    let headers: [[UInt8]?] = [opening.header, Array(opening.header.prefix(1)) + Array(",,".utf8)]
    guard headers.contains(attributes.takeBase64("c")) else {
      throw Invalid(reason: "its channel binding differs from the first message's header")
    }
    // Before 2.6.1, librdkafka repeats its own nonce first. Its proof still covers the server's.
    guard let echo = attributes.take("r"), [nonce, opening.nonce + nonce].contains(Array(echo))
    else {
      throw Invalid(reason: "its nonce differs from the server's")
    }
    try attributes.skipExtensions(leaving: 1)
    let end: Int = attributes.position - 1
    guard let proof = attributes.takeBase64("p") else {
      throw Invalid(reason: "it does not end with a proof in base64")
    }
    let parts: [[UInt8]] = [opening.bare, challenge, Array(message[..<end])]
    return (proof, Array(parts.joined(separator: ",".utf8)))
  }

  /// The server-final-message.
  package static func confirmation(signature: [UInt8]) -> [UInt8] {
    Array("v=\(base64(signature))".utf8)
  }

  private static func base64(_ bytes: [UInt8]) -> String {
    Base64.encode(bytes, isPadded: true)
  }
}

/// The parts of a message between its commas, which are read from the front.
private struct Attributes {
  private var rest: ArraySlice<ArraySlice<UInt8>>
  private let end: Int

  init(_ message: [UInt8]) throws(ScramExchange.Invalid) {
    guard message.count <= ScramExchange.maxMessageBytes, !message.contains(0) else {
      throw .init(reason: "it has a zero byte, or more than \(ScramExchange.maxMessageBytes) bytes")
    }
    rest = message.split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false)[...]
    end = message.count
  }

  /// The byte position of the next part.
  var position: Int { rest.first?.startIndex ?? end }

  mutating func skip(_ text: String) -> Bool {
    rest.first?.elementsEqual(text.utf8) == true && rest.popFirst() != nil
  }

  /// The value of the next part, if it has this name and is not empty.
  mutating func take(_ name: Unicode.Scalar) -> ArraySlice<UInt8>? {
    guard let next = rest.first, next.count > 2, next.starts(with: "\(name)=".utf8) else {
      return nil
    }
    return rest.removeFirst().dropFirst(2)
  }

  mutating func takeBase64(_ name: Unicode.Scalar) -> [UInt8]? {
    take(name).flatMap { Base64.decode(String(decoding: $0, as: UTF8.self)) }
  }

  /// Kafka's extensions have names of several letters.
  mutating func skipExtensions(leaving count: Int) throws(ScramExchange.Invalid) {
    while rest.count > count {
      if skip("tokenauth=true") { throw .init(reason: "delegation tokens are not supported") }
      if take("m") != nil { throw .init(reason: "mandatory extensions are not supported") }
      let part: ArraySlice<UInt8> = rest.removeFirst()
      let tail: ArraySlice<UInt8> = part.drop { (0x61...0x7A).contains($0 | 0x20) }
      guard tail.count < part.count, tail.count > 1, tail.first == UInt8(ascii: "=") else {
        throw .init(reason: "an extension is not of the form name=value")
      }
    }
  }
}
