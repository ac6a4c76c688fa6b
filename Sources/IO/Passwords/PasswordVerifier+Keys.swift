package import ClusterProtocol

/// The keys of RFC 5802 section 3.
extension PasswordVerifier {
  package init(_ hash: ScramHash, salted: [UInt8], salt: [UInt8], iterations: UInt32) {
    self.init()
    (hashBits, self.salt, self.iterations) = (hash.rawValue, salt, iterations)
    storedKey = hash.digest(hash.hmac(Array("Client Key".utf8), key: salted))
    serverKey = hash.hmac(Array("Server Key".utf8), key: salted)
  }

  /// Takes milliseconds.
  /// - Parameter other: lends its salt and iterations. SCRAM names these before the client's proof, so only passwords that
  ///   share them can be valid together.
  package init(_ hash: ScramHash, password: [UInt8], like other: PasswordVerifier?) {
    let salt: [UInt8] = other?.salt ?? Secret.text(Secret.random())
    let iterations: UInt32 = other?.iterations ?? ScramHash.iterations.lowerBound
    self.init(
      hash, salted: hash.salted(password, salt: salt, iterations: iterations), salt: salt,
      iterations: iterations)
  }

  package var hash: ScramHash { ScramHash(rawValue: hashBits) ?? .sha256 }

  /// Takes milliseconds.
  package func accepts(password: [UInt8]) -> Bool {
    Secret.areEqual(Self(hash, password: password, like: self).storedKey, storedKey)
  }

  /// The ServerSignature for an AuthMessage; nil if the ClientProof is wrong.
  package func signature(of message: [UInt8], proof: [UInt8]) -> [UInt8]? {
    guard proof.count == hash.bytes else { return nil }
    let clientKey: [UInt8] = zip(proof, hash.hmac(message, key: storedKey)).map { $0 ^ $1 }
    guard Secret.areEqual(hash.digest(clientKey), storedKey) else { return nil }
    return hash.hmac(message, key: serverKey)
  }
}
