import CNghttp2

extension HTTP2Session {
  /// Processes `bytes` from the peer and calls the delegate. `now`, in nanoseconds of a monotonic clock, refills the
  /// flood budgets. After an error, call `pump` once, as a GOAWAY may be queued, and close the connection.
  package func receive(_ bytes: UnsafeRawBufferPointer, now: UInt64) throws(HTTP2Error) {
    flood.pointee.refill(now: now)
    (pausedAt, receivedAt) = (nil, now)
    let taken = nghttp2_session_mem_recv(
      raw, bytes.baseAddress?.assumingMemoryBound(to: UInt8.self), bytes.count)
    if arrivedBytes > 0 {
      nghttp2_session_consume_connection(raw, arrivedBytes)
      arrivedBytes = 0
    }
    if let failure { throw failure }
    guard taken >= 0 else {
      let error = HTTP2Error(code: taken)
      // Queue a GOAWAY here, because nghttp2 queues none when it fails with this error.
      if error == .flooded { terminate(.enhanceYourCalm) }
      throw error
    }
    if pausedAt != nil { pausedAt = taken }
  }

  /// Lets `receive` return before it completes another header block; see `pausedAt`.
  package func pauseAtNextHeader() { wantsPause = true }

  /// The stream whose header block is being received; 0 outside a header block.
  package var openHeaderBlock: Int32 { flood.pointee.openBlock }

  // MARK: - Called by nghttp2's callbacks

  func beganFrame(_ header: nghttp2_frame_hd) -> Int32 {
    // Any frame except CONTINUATION ends an open header block. nghttp2 does not report the end of a malformed block.
    if UInt32(header.type) != NGHTTP2_CONTINUATION.rawValue { flood.pointee.openBlock = 0 }
    switch UInt32(header.type) {
    case NGHTTP2_DATA.rawValue:
      frameBytesLeft = header.length
      if mayBeEmpty(header), header.flags & UInt8(NGHTTP2_FLAG_END_STREAM.rawValue) == 0 {
        flood.pointee.countControl()
      } else {
        flood.pointee.refund(1)
        return 0
      }
    case NGHTTP2_HEADERS.rawValue: flood.pointee.headerBlockStarted()
    case NGHTTP2_CONTINUATION.rawValue: flood.pointee.countContinuation()
    case NGHTTP2_RST_STREAM.rawValue: flood.pointee.countReset()
    default: flood.pointee.countControl()
    }
    return flood.pointee.isExceeded ? stopFlood() : 0
  }

  func beganHeaders(_ frame: UnsafeRawPointer) -> Int32 {
    let id: Int32 = frame.load(as: nghttp2_frame_hd.self).stream_id
    block.begin()
    flood.pointee.headerBlockAccepted(to: id)
    guard role == .server else { return 0 }
    let opensStream: Bool = frame.load(as: nghttp2_headers.self).cat == NGHTTP2_HCAT_REQUEST
    rules = RequestRules(isTrailers: !opensStream)
    if opensStream { nghttp2_session_set_stream_user_data(raw, id, addStream(id)) }
    return 0
  }

  @inline(__always)
  func header(_ name: OpaquePointer, _ value: OpaquePointer) -> Int32 {
    let field: RequestRules.Role = block.append(
      name: name, value: value, isRequest: role == .server)
    guard rules.accept(field) else { return rejectBlock() }
    // Close the connection if the block is far over the limit: HPACK can expand a few bytes enormously (HPACK bomb).
    guard block.listSize <= 16 * settings.maxHeaderListSize else { return stopFlood() }
    guard wantsPause else { return 0 }
    (wantsPause, pausedAt) = (false, 0)
    return NGHTTP2_ERR_PAUSE.rawValue
  }

  func dataChunk(
    _ chunk: UnsafeRawBufferPointer, _ state: UnsafeMutablePointer<StreamState>?, _ flags: UInt8
  ) {
    arrivedBytes += chunk.count
    frameBytesLeft -= chunk.count
    guard let state, let delegate else { return }
    if let left: Int = state.pointee.bodyBytesLeft {
      state.pointee.bodyBytesLeft = left - chunk.count
      guard left >= chunk.count else { return resetMalformed(state.pointee.id) }
    }
    if flags & UInt8(NGHTTP2_FLAG_END_STREAM.rawValue) != 0 {
      state.pointee.isLastFrame = true
      state.pointee.isLastChunk = frameBytesLeft == 0
    }
    state.pointee.heldBytes += chunk.count
    delegate.received(chunk, on: HTTP2Stream(state: state))
  }

  func frameReceived(_ frame: UnsafeRawPointer) -> Int32 {
    let header = frame.load(as: nghttp2_frame_hd.self)
    let endStream = header.flags & UInt8(NGHTTP2_FLAG_END_STREAM.rawValue) != 0
    switch UInt32(header.type) {
    case NGHTTP2_DATA.rawValue:
      // Padding uses up the window, too, and the owner never sees it.
      if frameBytesLeft > 0, !endStream, let state = state(of: header.stream_id) {
        reopenResizedWindow(state)
      }
      guard endStream, let state = state(of: header.stream_id) else { break }
      guard (state.pointee.bodyBytesLeft ?? 0) == 0 else {
        resetMalformed(header.stream_id)
        break
      }
      state.pointee.peerEnded = true
      delegate?.receivedEnd(on: HTTP2Stream(state: state))
    case NGHTTP2_HEADERS.rawValue:
      guard let state = state(of: header.stream_id) else { break }
      let category = frame.load(as: nghttp2_headers.self).cat
      headersReceived(state, category, endStream: endStream)
    case NGHTTP2_PING.rawValue where header.flags & UInt8(NGHTTP2_FLAG_ACK.rawValue) != 0:
      let opaque = frame.load(as: nghttp2_ping.self).opaque_data
      let payload = withUnsafeBytes(of: opaque) { $0.loadUnaligned(as: UInt64.self) }
      delegate?.receivedPingAcknowledgement(payload)
    case NGHTTP2_SETTINGS.rawValue where header.flags & UInt8(NGHTTP2_FLAG_ACK.rawValue) == 0:
      delegate?.receivedSettings()
    case NGHTTP2_SETTINGS.rawValue: settingsAcknowledged()
    case NGHTTP2_GOAWAY.rawValue:
      let goAway = frame.load(as: nghttp2_goaway.self)
      delegate?.receivedGoAway(
        lastStreamID: goAway.last_stream_id, HTTP2ErrorCode(rawValue: goAway.error_code))
    default: break
    }
    return 0
  }

  func closed(_ state: UnsafeMutablePointer<StreamState>, _ code: UInt32) {
    if code == 0, state.pointee.peerEnded, state.pointee.isEnded { flood.pointee.streamCompleted() }
    // nghttp2 is about to free the stream, so a write by the delegate must submit nothing.
    state.pointee.isIdle = false
    delegate?.streamClosed(HTTP2Stream(state: state), HTTP2ErrorCode(rawValue: code))
    release(state)
  }

  // MARK: - Details

  /// Whether a DATA frame is empty or may hold only padding: at most 255 bytes and a length byte.
  private func mayBeEmpty(_ header: nghttp2_frame_hd) -> Bool {
    header.length == 0
      || header.length <= 256 && header.flags & UInt8(NGHTTP2_FLAG_PADDED.rawValue) != 0
  }

  private func headersReceived(
    _ state: UnsafeMutablePointer<StreamState>, _ category: nghttp2_headers_category,
    endStream: Bool
  ) {
    flood.pointee.openBlock = 0
    block.complete()
    defer { block.end() }
    if role == .server, !acceptRequestBlock(state, category, endStream: endStream) {
      return resetMalformed(state.pointee.id)
    }
    state.pointee.peerEnded = endStream
    var kind = HTTP2HeaderKind.trailers
    if category == NGHTTP2_HCAT_REQUEST {
      kind = .request
    } else if !state.pointee.hasFinalHeaders, role == .client {
      let isInformational = block.count > 0 && block[0].value.first == UInt8(ascii: "1")
      kind = isInformational ? .informational : .response
    }
    if kind == .request || kind == .response { state.pointee.hasFinalHeaders = true }
    delegate?.received(block, kind, on: HTTP2Stream(state: state), endStream: endStream)
  }

  /// Returns false if the complete header block makes the request malformed (RFC 9113 section 8.1).
  private func acceptRequestBlock(
    _ state: UnsafeMutablePointer<StreamState>, _ category: nghttp2_headers_category,
    endStream: Bool
  ) -> Bool {
    if category == NGHTTP2_HCAT_REQUEST {
      // The delegate refuses a block that has lost fields.
      guard !block.isTooLarge else { return true }
      guard block.revision == checkedRevision || rules.isComplete(block) else { return false }
      checkedRevision = block.revision
      state.pointee.bodyBytesLeft = rules.contentLength(block)
      if !endStream { return true }
    }
    return endStream && (state.pointee.bodyBytesLeft ?? 0) == 0
  }

  /// Returns the code with which nghttp2 skips the rest of the header block.
  @inline(never)
  private func rejectBlock() -> Int32 {
    block.removeAll()
    resetMalformed(openHeaderBlock)
    return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE.rawValue
  }

  /// RFC 9113 section 8.1.1.
  private func resetMalformed(_ id: Int32) {
    nghttp2_submit_rst_stream(raw, 0, id, HTTP2ErrorCode.protocolError.rawValue)
  }

  private func stopFlood() -> Int32 {
    failure = .flooded
    nghttp2_session_terminate_session(raw, HTTP2ErrorCode.enhanceYourCalm.rawValue)
    return NGHTTP2_ERR_CALLBACK_FAILURE.rawValue
  }
}
