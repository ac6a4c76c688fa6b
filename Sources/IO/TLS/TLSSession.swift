internal import COpenSSL
internal import Synchronization

/// One TLS connection without a socket: encrypts and decrypts data in memory.
///
/// Used on one thread at a time. After each call, even one that threw, there may be ciphertext to send
/// (`pendingBytes`). After an error this is the alert that tells the peer the reason.
package final class TLSSession {
  package enum Role: Sendable {
    case server
    /// `serverName` is the host name or IP address that the server's certificate must be valid for.
    case client(serverName: String)
  }

  package enum State: Equatable, Sendable {
    case handshaking
    case established
    /// The peer sent close_notify. Nothing more can be received, but data can still be sent.
    case closedByPeer
    case failed(TLSError)
  }

  /// Maximum plaintext in one TLS record, in bytes (RFC 8446 section 5.1).
  package static let maxRecordBytes = 16384
  private static let maxRecordOverhead = 32
  /// How many records without data a peer may send at first. Data that it sends allows more (`bytesForEmptyRecord`).
  /// Such a record costs the receiver far more than its size suggests: a KeyUpdate (RFC 8446 section 4.6.3) requires
  /// new keys for both directions, and a response.
  private static let maxEmptyRecords = 32
  /// For this many bytes received, a peer may send one more record without data: the more data, the more often it must
  /// renew its keys (RFC 8446 section 5.5).
  private static let bytesForEmptyRecord = 64 << 10
  /// Limit on pending responses to records without data, in bytes. A peer that does not read them is disconnected.
  private static let maxUnreadAnswers = 64 << 10

  /// How many more sessions of this process may keep their two buffers of 16 KiB. The others allocate and free one for each
  /// read and write, which is slow in a large heap. The connections between servers are among the first.
  private static let mayKeepBuffers = Atomic(32)

  package let context: TLSContext
  /// Address of the peer for messages, as `host:port`.
  package let peer: String
  package private(set) var state = State.handshaking
  /// Identity in the peer's verified certificate; nil before the handshake ends, or if a client presented none.
  package private(set) var peerIdentity: PeerIdentity?
  /// Whether this server has presented its external certificate.
  var isExternal: Bool = false
  /// The names by which the client knows the servers; nil if it uses the advertised ones.
  package var externalHosts: ExternalHosts? { isExternal ? context.external?.hosts : nil }

  private let isServer: Bool
  private let ssl: OpaquePointer
  private let wire: UnsafeMutablePointer<TLSWire>
  private var refusal: TLSError?
  private var emptyRecordsLeft = TLSSession.maxEmptyRecords
  /// Data received since the last record without data, in bytes.
  private var bytesSinceEmptyRecord = 0
  private var isFlooded = false
  private var keepsBuffers = false
  private var helloLimit = ClientHelloLimit()

  package init(_ context: TLSContext, role: Role, peer: String) throws(TLSError) {
    ERR_clear_error()
    guard let ssl = SSL_new(context.pointer) else { throw .setup(OpenSSLError.takeText()) }
    wire = .allocate(capacity: 1)
    wire.initialize(to: TLSWire())
    self.context = context
    self.peer = peer
    self.ssl = ssl
    if case .server = role { isServer = true } else { isServer = false }
    guard let bio = TLSWireMethod.shared.makeBIO(wire) else {
      throw .setup(OpenSSLError.takeText())
    }
    SSL_set_bio(ssl, bio, bio)
    SSL_set_ex_data(ssl, 0, Unmanaged.passUnretained(self).toOpaque())
    switch role {
    case .server: SSL_set_accept_state(ssl)
    case .client(let name):
      SSL_set_connect_state(ssl)
      try expect(serverName: name)
    }
  }

  deinit {
    if keepsBuffers { Self.mayKeepBuffers.add(1, ordering: .relaxed) }
    SSL_free(ssl)
    wire.pointee.releaseSpill()
    wire.deinitialize(count: 1)
    wire.deallocate()
  }

  private func keepBuffersIfAllowed() {
    keepsBuffers = Self.mayKeepBuffers.subtract(1, ordering: .relaxed).newValue >= 0
    if keepsBuffers {
      cossl_keep_buffers(ssl)
    } else {
      Self.mayKeepBuffers.add(1, ordering: .relaxed)
    }
  }

  /// Whether `state` is `established`. Comparing it would take a copy.
  package var isEstablished: Bool { if case .established = state { true } else { false } }

  /// TLS version and cipher for logs, such as `TLSv1.3 TLS_AES_128_GCM_SHA256`.
  package var summary: String {
    let cipher = SSL_CIPHER_get_name(SSL_get_current_cipher(ssl)).map { String(cString: $0) }
    return "\(String(cString: SSL_get_version(ssl))) \(cipher ?? "")"
  }

  /// Starts a client's handshake. A server's handshake starts with the first `receive`.
  package func start() throws(TLSError) { try handshake() }

  /// Decrypts all of `ciphertext` into `scratch` and passes the plaintext to `deliver`. `scratch` must hold
  /// `maxRecordBytes`. With more space, `deliver` gets several records at once. Data decrypted before an error is
  /// delivered before the error is thrown.
  package func receive(
    _ ciphertext: UnsafeRawBufferPointer, scratch: UnsafeMutableRawBufferPointer,
    _ deliver: (UnsafeRawBufferPointer) -> Void
  ) throws(TLSError) {
    precondition(scratch.count >= Self.maxRecordBytes, "scratch of \(scratch.count) bytes")
    if case .failed = state { throw .closed(peer: peer) }
    if case .closedByPeer = state { return }
    wire.pointee.input = ciphertext.baseAddress
    wire.pointee.inputCount = ciphertext.count
    defer {
      wire.pointee.input = nil
      wire.pointee.inputCount = 0
    }
    if case .handshaking = state {
      if isServer { try checkHello(ciphertext) }
      try handshake()
    }
    if isEstablished { try readRecords(scratch, deliver) }
  }

  private func readRecords(
    _ scratch: UnsafeMutableRawBufferPointer, _ deliver: (UnsafeRawBufferPointer) -> Void
  ) throws(TLSError) {
    var filled = 0
    clearErrors()
    while true {
      var count = 0
      let result = SSL_read_ex(
        ssl, scratch.baseAddress.map { $0 + filled }, scratch.count - filled, &count)
      guard result == 1 else {
        // Input is left, but OpenSSL returns no data: it has processed a record without data.
        guard !wire.pointee.isInputExhausted, SSL_get_error(ssl, 0) == SSL_ERROR_WANT_READ else {
          break
        }
        countEmptyRecord()
        if isFlooded { break }
        continue
      }
      filled += count
      bytesSinceEmptyRecord += count
      // Another call would only allocate a buffer to find that out.
      if wire.pointee.inputCount == 0, SSL_has_pending(ssl) == 0 {
        return deliver(UnsafeRawBufferPointer(rebasing: scratch[..<filled]))
      }
      if scratch.count - filled < Self.maxRecordBytes {
        deliver(UnsafeRawBufferPointer(rebasing: scratch[..<filled]))
        filled = 0
        if case .failed = state { return }
      }
    }
    let reason = SSL_get_error(ssl, 0)
    if filled > 0 { deliver(UnsafeRawBufferPointer(rebasing: scratch[..<filled])) }
    if isFlooded { throw .flooded(peer: peer) }
    switch reason {
    case SSL_ERROR_WANT_READ: return
    case SSL_ERROR_ZERO_RETURN: state = .closedByPeer
    default: throw fail()
    }
  }

  /// `SSL_get_error` needs an empty queue. Clearing one takes longer than looking at it.
  private func clearErrors() { if ERR_peek_error() != 0 { ERR_clear_error() } }

  private func countEmptyRecord() {
    emptyRecordsLeft = min(
      Self.maxEmptyRecords,
      emptyRecordsLeft + bytesSinceEmptyRecord / Self.bytesForEmptyRecord)
    bytesSinceEmptyRecord = 0
    emptyRecordsLeft -= 1
    isFlooded = emptyRecordsLeft < 0 || pendingBytes > Self.maxUnreadAnswers
  }

  /// Encrypts all of `plaintext`. Writes ciphertext to `output`, starting with what is still pending, and returns the
  /// number of bytes written. What does not fit stays pending; `maxCiphertextBytes` says how much space is enough.
  package func write(
    _ plaintext: UnsafeRawBufferPointer, into output: UnsafeMutableRawBufferPointer
  ) throws(TLSError) -> Int {
    switch state {
    case .handshaking: preconditionFailure("write before the handshake of \(peer) is done")
    case .failed: throw .closed(peer: peer)
    case .established, .closedByPeer: break
    }
    let drained = wire.pointee.drain(into: output)
    guard plaintext.count > 0 else { return drained }
    wire.pointee.output = output.baseAddress.map { $0 + drained }
    wire.pointee.outputCount = output.count - drained
    var taken = 0
    let result = SSL_write_ex(ssl, plaintext.baseAddress, plaintext.count, &taken)
    let written = output.count - wire.pointee.outputCount
    wire.pointee.output = nil
    wire.pointee.outputCount = 0
    // The queue was not cleared, so older errors may be of other work on this thread.
    guard result == 1 else { throw fail(ERR_peek_last_error()) }
    return written
  }

  /// Space in bytes that `write` needs for this much plaintext, pending ciphertext included.
  package func maxCiphertextBytes(for plaintextBytes: Int) -> Int {
    let records = plaintextBytes / Self.maxRecordBytes + 1
    return plaintextBytes + records * Self.maxRecordOverhead + pendingBytes
  }

  /// Ciphertext waiting to be sent, in bytes: handshake messages, alerts, and output that did not fit.
  package var pendingBytes: Int { wire.pointee.spillCount }

  /// Moves pending ciphertext to `output`; returns the bytes moved.
  package func takePending(into output: UnsafeMutableRawBufferPointer) -> Int {
    wire.pointee.drain(into: output)
  }

  /// Queues a close_notify, which tells the peer that no more data follows.
  package func close() {
    if state == .handshaking { return }
    if case .failed = state { return }
    ERR_clear_error()
    SSL_shutdown(ssl)
    ERR_clear_error()
  }
}

// MARK: - Handshake

extension TLSSession {
  /// The session that an `SSL *` belongs to, for callbacks.
  static func of(_ ssl: OpaquePointer?) -> TLSSession? {
    guard let raw = SSL_get_ex_data(ssl, 0) else { return nil }
    return Unmanaged<TLSSession>.fromOpaque(raw).takeUnretainedValue()
  }

  /// Requires a server certificate that is valid for `name`. Only alternative names count, not the CN (RFC 9525).
  private func expect(serverName name: String) throws(TLSError) {
    SSL_set_hostflags(
      ssl, UInt32(X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT))
    if X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name) == 1 { return }
    ERR_clear_error()
    // Certificates have an absolute name without its final dot, and so must SNI (RFC 6066 section 3).
    let plain = name.count > 1 && name.hasSuffix(".") ? String(name.dropLast()) : name
    guard X509_VERIFY_PARAM_set1_host(SSL_get0_param(ssl), name, 0) == 1,
      plain == name || X509_VERIFY_PARAM_add1_host(SSL_get0_param(ssl), plain, 0) == 1,
      cossl_set_server_name(ssl, plain) == 1
    else {
      ERR_clear_error()
      throw .setup("\"\(name)\" is not a host name")
    }
  }

  /// Rejects a ClientHello over 16 KiB. Checks nothing once TLS 1.2 is negotiated, because the limit would then also
  /// apply to client certificates.
  private func checkHello(_ bytes: UnsafeRawBufferPointer) throws(TLSError) {
    guard SSL_version(ssl) >= TLS1_3_VERSION, helloLimit.isExceeded(by: bytes) else { return }
    refusal = .protocolViolation(peer: peer, "its ClientHello is too long")
    throw fail()
  }

  private func handshake() throws(TLSError) {
    ERR_clear_error()
    let result = SSL_do_handshake(ssl)
    guard result == 1 else {
      if SSL_get_error(ssl, result) == SSL_ERROR_WANT_READ { return }
      throw fail()
    }
    var name: UnsafePointer<UInt8>?
    var count: UInt32 = 0
    SSL_get0_alpn_selected(ssl, &name, &count)
    let selected = UnsafeBufferPointer(start: name, count: Int(count))
    guard
      context.protocols.contains(where: { selected.elementsEqual($0.utf8) })
        || count == 0 && context.allowsNoProtocol
    else {
      recordNoCommonProtocol()
      SSL_shutdown(ssl)
      throw fail()
    }
    if let certificate = SSL_get1_peer_certificate(ssl) {
      peerIdentity = PeerIdentity(x509: certificate)
      X509_free(certificate)
    }
    state = .established
    keepBuffersIfAllowed()
  }

  func recordNoCommonProtocol() {
    refusal = .noCommonProtocol(
      peer: peer, expected: context.protocols.joined(separator: " or "))
  }

  func recordVerifyFailure(code: Int32, depth: Int32, certificate: PeerIdentity?) {
    guard refusal == nil else { return }
    var reason = VerifyText.reason(code: code, certificate, asServer: !isServer)
    // Name the CA whose certificate failed. If that is an unknown self-signed CA, `reason` names it already.
    if depth > 0, code != X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN, let certificate {
      reason = "is signed by \(certificate.subject), which \(reason)"
    }
    refusal = .certificateRefused(peer: peer, code: code, reason: reason)
  }

  /// Marks the session as failed. The reason comes from a callback, or else from OpenSSL's error `code`.
  private func fail(_ code: UInt = ERR_peek_error()) -> TLSError {
    ERR_clear_error()
    let error = refusal ?? meaning(of: code)
    state = .failed(error)
    return error
  }

  private func meaning(of code: UInt) -> TLSError {
    let reason = cossl_error_reason(code)
    if cossl_error_library(code) == ERR_LIB_SSL {
      switch reason {
      case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE: return .noCertificate(peer: peer)
      case SSL_R_HTTP_REQUEST, SSL_R_HTTPS_PROXY_REQUEST, SSL_R_WRONG_VERSION_NUMBER:
        return .notTLS(peer: peer)
      case SSL_R_UNSUPPORTED_PROTOCOL, SSL_R_VERSION_TOO_LOW: return .versionTooOld(peer: peer)
      case SSL_AD_REASON_OFFSET..<(SSL_AD_REASON_OFFSET + 256):
        let alert = UInt8(truncatingIfNeeded: reason - SSL_AD_REASON_OFFSET)
        let name = String(cString: SSL_alert_desc_string_long(Int32(alert)))
        return .alertReceived(peer: peer, alert: alert, name: name)
      default: break
      }
    }
    return .protocolViolation(peer: peer, OpenSSLError.text(of: code))
  }
}

extension TLSSession {
  /// Verifies the peer's certificate again, with the CAs and revocation lists of `context` and the current time.
  /// Returns nil if the certificate passes, or if the peer presented none.
  package func recheckPeer(by context: TLSContext) -> TLSError? {
    guard let certificate = SSL_get1_peer_certificate(ssl) else { return nil }
    defer { X509_free(certificate) }
    do throws(TLSError) {
      let refusal = try VerifyText.refusal(
        of: certificate, chain: SSL_get_peer_cert_chain(ssl),
        by: SSL_CTX_get_cert_store(context.pointer), asServer: !isServer)
      guard let (code, reason) = refusal else { return nil }
      return .certificateRefused(peer: peer, code: code, reason: reason)
    } catch {
      return error
    }
  }
}
