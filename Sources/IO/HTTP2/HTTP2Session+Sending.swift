import CNghttp2

extension HTTP2Session {
  /// Appends queued frames to `output` until none is left or `output` holds `limit` bytes. The last frame may exceed
  /// that.
  package func pump(into output: HTTP2Output, upTo limit: Int) throws(HTTP2Error) {
    guard nghttp2_session_want_write(raw) != 0 else { return }
    if settingsSentAt == nil { settingsSentAt = windows?.now() }
    self.output = output
    outputLimit = limit
    defer { self.output = nil }
    while output.count < limit {
      var bytes: UnsafePointer<UInt8>?
      let count = nghttp2_session_mem_send(raw, &bytes)
      guard count >= 0 else { throw HTTP2Error(code: count) }
      guard count > 0, let bytes else { return }
      output.append(bytes, count)
    }
  }

  /// Calls `body` for each writable stream whose output buffer `pump` has emptied since the last call.
  package func takeDrained(_ body: (HTTP2Stream) -> Void) {
    while let state = firstDrained {
      firstDrained = state.pointee.nextDrained
      if firstDrained == nil { lastDrained = nil }
      state.pointee.nextDrained = nil
      state.pointee.isOnDrainedList = false
      if state.pointee.isClosed {
        pool.giveStream(state)
      } else if !state.pointee.isEnded, state.pointee.output.count == 0 {
        body(HTTP2Stream(state: state))
      }
    }
  }

  package var hasDrained: Bool { firstDrained != nil }

  /// Whether the session goes on, and `pump` and `takeDrained` have nothing to do.
  package var isQuiet: Bool {
    !hasDrained && nghttp2_session_want_write(raw) == 0 && nghttp2_session_want_read(raw) != 0
  }

  // MARK: - Messages

  /// Opens a stream with a request. A body may follow unless `endStream` is set.
  package func request(
    _ headers: HTTP2HeaderList, endStream: Bool, context: UnsafeMutableRawPointer?
  )
    throws(HTTP2Error) -> HTTP2Stream
  {
    let id = nghttp2_session_get_next_stream_id(raw)
    guard id < UInt32(1) << 31 else { throw .noMoreStreams }
    let state = addStream(Int32(id))
    state.pointee.context = context
    state.pointee.hasBody = !endStream
    state.pointee.isEnded = endStream
    var provider = provider(state)
    let submitted = headers.withFields { fields, count in
      endStream
        ? nghttp2_submit_request(raw, nil, fields, count, nil, state)
        : nghttp2_submit_request(raw, nil, fields, count, &provider, state)
    }
    guard submitted > 0 else {
      release(state)
      throw HTTP2Error(code: Int(submitted))
    }
    precondition(submitted == state.pointee.id)
    return HTTP2Stream(state: state)
  }

  /// Sends a response's HEADERS. A body may follow unless `endStream` is set.
  package func respond(_ headers: HTTP2HeaderList, endStream: Bool, on stream: HTTP2Stream) {
    let state = stream.state
    guard !state.pointee.hasBody, !state.pointee.isEnded else { return }
    state.pointee.hasBody = !endStream
    state.pointee.isEnded = endStream
    var provider = provider(state)
    let code = headers.withFields { fields, count in
      endStream
        ? nghttp2_submit_response(raw, state.pointee.id, fields, count, nil)
        : nghttp2_submit_response(raw, state.pointee.id, fields, count, &provider)
    }
    if code != 0 { reset(stream, .internalError) }
  }

  /// Appends up to `capacity` bytes to a stream's body. `fill` writes the bytes in place and returns their number.
  package func write(
    _ capacity: Int, on stream: HTTP2Stream, _ fill: (UnsafeMutableRawBufferPointer) -> Int
  ) {
    let state = stream.state
    precondition(state.pointee.hasBody && !state.pointee.isEnded)
    let before = state.pointee.output.capacity
    let target = state.pointee.output.reserve(capacity, from: pool)
    outputCapacity += state.pointee.output.capacity - before
    let used = fill(target)
    precondition(used <= capacity)
    state.pointee.output.commit(used)
    wake(state)
  }

  /// Ends this side of a stream after its buffered bytes, with `trailers` or a bare END_STREAM.
  package func end(_ stream: HTTP2Stream, trailers: HTTP2HeaderList? = nil) {
    let state = stream.state
    guard state.pointee.hasBody, !state.pointee.isEnded else { return }
    state.pointee.isEnded = true
    state.pointee.trailers = trailers.map { Unmanaged.passRetained($0) }
    wake(state)
  }

  /// Resets a stream in both directions and discards its buffered output.
  package func reset(_ stream: HTTP2Stream, _ code: HTTP2ErrorCode) {
    nghttp2_submit_rst_stream(raw, 0, stream.id, code.rawValue)
  }

  // MARK: - The connection

  package func ping(_ payload: UInt64) {
    withUnsafeBytes(of: payload) { bytes in
      _ = nghttp2_submit_ping(
        raw, 0, bytes.baseAddress?.assumingMemoryBound(to: UInt8.self))
    }
  }

  /// First step of a graceful shutdown: sends a GOAWAY with the highest possible stream id, 2^31 - 1. The peer stops
  /// opening streams; those that it has already opened are still accepted.
  package func announceShutdown() { nghttp2_submit_shutdown_notice(raw) }

  /// Second step of a graceful shutdown: sends a GOAWAY that rejects streams newer than the last one received.
  package func goAway() {
    let last = nghttp2_session_get_last_proc_stream_id(raw)
    nghttp2_submit_goaway(raw, 0, last, HTTP2ErrorCode.noError.rawValue, nil, 0)
  }

  /// Sends a GOAWAY and ends the session with all its streams.
  package func terminate(_ code: HTTP2ErrorCode) {
    nghttp2_session_terminate_session(raw, code.rawValue)
  }

  // MARK: - Called by nghttp2's callbacks

  func readData(
    _ state: UnsafeMutablePointer<StreamState>, _ length: Int,
    _ flags: UnsafeMutablePointer<UInt32>
  ) -> Int {
    let buffered = state.pointee.output.count
    let taken = min(length, buffered)
    if taken > 0 { flags.pointee |= NGHTTP2_DATA_FLAG_NO_COPY.rawValue }
    guard taken == buffered else { return taken }
    // Also if the stream goes on: to submit DATA again costs less than to be asked again, to defer and to resume.
    flags.pointee |= NGHTTP2_DATA_FLAG_EOF.rawValue
    if !state.pointee.isEnded {
      state.pointee.isIdle = true
      flags.pointee |= NGHTTP2_DATA_FLAG_NO_END_STREAM.rawValue
    } else if let trailers = state.pointee.trailers {
      state.pointee.trailers = nil
      flags.pointee |= NGHTTP2_DATA_FLAG_NO_END_STREAM.rawValue
      _ = trailers.takeRetainedValue().withFields { fields, count in
        nghttp2_submit_trailer(raw, state.pointee.id, fields, count)
      }
    }
    return taken
  }

  /// Always takes the frame, so that nghttp2 holds no DATA of an idle stream when `pump` returns.
  func sendData(
    _ state: UnsafeMutablePointer<StreamState>, _ frameHeader: UnsafePointer<UInt8>, _ length: Int
  ) -> Int32 {
    guard let output else { return NGHTTP2_ERR_CALLBACK_FAILURE.rawValue }
    output.append(frameHeader, 9)
    if let payload = state.pointee.output.prefix(length).baseAddress {
      output.append(payload, length)
    }
    state.pointee.output.drop(length)
    flood.pointee.refund(2)
    if state.pointee.output.count == 0, !state.pointee.isEnded { noteDrained(state) }
    return output.count < outputLimit ? 0 : NGHTTP2_ERR_PAUSE.rawValue
  }

  /// After a complete response, resets a request that the client is still sending. The code NO_ERROR tells the client
  /// that the response is valid (RFC 9113 section 8.1).
  func sentEnd(_ state: UnsafeMutablePointer<StreamState>) {
    guard role == .server, !state.pointee.peerEnded else { return }
    nghttp2_submit_rst_stream(raw, 0, state.pointee.id, HTTP2ErrorCode.noError.rawValue)
  }

  func sentReset(_ code: UInt32) {
    let isOurChoice =
      code == HTTP2ErrorCode.noError.rawValue || code == HTTP2ErrorCode.cancel.rawValue
    if !isOurChoice { flood.pointee.countReset() }
    // Close the connection after a flow-control error. RFC 9113 requires this if a SETTINGS frame raises a window over
    // 2^31 - 1 (section 6.9.2), where nghttp2 only resets streams, and allows it otherwise (section 5.4.1).
    if code == HTTP2ErrorCode.flowControlError.rawValue { terminate(.flowControlError) }
  }

  // MARK: - Details

  private func provider(_ state: UnsafeMutablePointer<StreamState>) -> nghttp2_data_provider {
    nghttp2_data_provider(
      source: nghttp2_data_source(ptr: state), read_callback: HTTP2Callbacks.readData)
  }

  private func wake(_ state: UnsafeMutablePointer<StreamState>) {
    guard state.pointee.isIdle else { return }
    state.pointee.isIdle = false
    var source: nghttp2_data_provider = provider(state)
    let flags: UInt8 = UInt8(NGHTTP2_FLAG_END_STREAM.rawValue)
    if nghttp2_submit_data(raw, flags, state.pointee.id, &source) != 0 {
      reset(HTTP2Stream(state: state), .internalError)
    }
  }

  private func noteDrained(_ state: UnsafeMutablePointer<StreamState>) {
    outputCapacity -= state.pointee.output.capacity
    state.pointee.output.shrinkIfEmpty(into: pool)
    outputCapacity += state.pointee.output.capacity
    guard !state.pointee.isOnDrainedList else { return }
    state.pointee.isOnDrainedList = true
    if let lastDrained {
      lastDrained.pointee.nextDrained = state
    } else {
      firstDrained = state
    }
    lastDrained = state
  }
}
