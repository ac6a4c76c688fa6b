import CNghttp2

/// One HTTP/2 connection, client or server, without a socket (RFC 9113, by nghttp2). Received bytes become delegate
/// calls, submitted messages become bytes to send.
///
/// The owner reopens stream windows with `giveBack`. The session itself reopens the connection window as soon as data
/// arrives, so that one stream that nobody reads does not stall the others. Not Sendable: used on one thread.
package final class HTTP2Session {
  package enum Role: Sendable { case client, server }

  package let role: Role
  package let settings: HTTP2Settings
  /// Receives the session's events; not retained. Must be set before the first `receive`.
  package unowned(unsafe) var delegate: (any HTTP2SessionDelegate)?

  let pool: HTTP2Pool
  /// Without it, receive windows keep their initial size.
  let windows: WindowBudget?
  /// The nghttp2 session; nil only before `init` has finished.
  var raw: OpaquePointer?
  let block: HTTP2HeaderBlock
  /// Limits on frames that can flood this side. Behind a pointer to avoid exclusivity checks, as in `HTTP2HeaderBlock`.
  let flood: UnsafeMutablePointer<FloodGuard>
  // Unchecked properties are plain values that each frame uses, and that nothing accesses across a call.
  /// Head of the list of open streams, newest first.
  @exclusivity(unchecked) var firstStream: UnsafeMutablePointer<StreamState>?
  @exclusivity(unchecked) package internal(set) var streamCount = 0
  /// Memory of the output buffers of all open streams, in bytes.
  @exclusivity(unchecked) package internal(set) var outputCapacity = 0
  /// Head of the list of streams whose output buffer `pump` has emptied since the last `takeDrained`, oldest first.
  @exclusivity(unchecked) var firstDrained: UnsafeMutablePointer<StreamState>?
  @exclusivity(unchecked) var lastDrained: UnsafeMutablePointer<StreamState>?
  /// DATA bytes received by the current `receive` call and not yet returned to the connection window.
  @exclusivity(unchecked) var arrivedBytes = 0
  /// Bytes of the current DATA frame that are still to be received, padding included.
  @exclusivity(unchecked) var frameBytesLeft = 0
  /// The time of the latest `receive`. Like the next two, in nanoseconds.
  @exclusivity(unchecked) var receivedAt: UInt64 = 0
  @exclusivity(unchecked) var settingsSentAt: UInt64?
  var roundTrip: UInt64?
  /// Checks the current header block, on a server.
  @exclusivity(unchecked) var rules: RequestRules = RequestRules(isTrailers: false)
  /// The revision of the latest header block that was a complete request.
  @exclusivity(unchecked) var checkedRevision: Int = -1
  /// Target of the running `pump` call; nil outside `pump`.
  var output: HTTP2Output?
  var outputLimit = 0
  /// Error that made a callback stop nghttp2; `receive` throws it.
  var failure: HTTP2Error?
  @exclusivity(unchecked) var wantsPause = false
  /// How many bytes the last `receive` has processed, if it has paused. The next one must get the rest, even if that is empty.
  @exclusivity(unchecked) package internal(set) var pausedAt: Int?

  package init(
    role: Role, settings: HTTP2Settings = HTTP2Settings(), pool: HTTP2Pool = HTTP2Pool(),
    windows: WindowBudget? = nil
  ) throws(HTTP2Error) {
    self.role = role
    self.settings = settings
    self.pool = pool
    self.windows = windows
    block = HTTP2HeaderBlock(limit: settings.maxHeaderListSize)
    flood = .allocate(capacity: 1)
    flood.initialize(to: FloodGuard(settings.flood))
    try open()
  }

  deinit {
    // Delete the nghttp2 session first, because it refers to the stream states.
    if let raw { nghttp2_session_del(raw) }
    while let state = firstStream { release(state) }
    while let state = firstDrained {
      firstDrained = state.pointee.nextDrained
      pool.giveStream(state)
    }
    block.deallocate()
    flood.deallocate()
  }

  private func open() throws(HTTP2Error) {
    let noMemory = HTTP2Error(code: Int(NGHTTP2_ERR_NOMEM.rawValue))
    guard let callbacks = HTTP2Callbacks.make() else { throw noMemory }
    defer { nghttp2_session_callbacks_del(callbacks) }
    var options: OpaquePointer?
    guard nghttp2_option_new(&options) == 0 else { throw noMemory }
    defer { nghttp2_option_del(options) }
    nghttp2_option_set_no_auto_window_update(options, 1)
    nghttp2_option_set_no_closed_streams(options, 1)
    nghttp2_option_set_max_outbound_ack(options, 256)
    nghttp2_option_set_max_settings(options, 32)
    distlog_option_lift_rate_limits(options)
    if role == .client { nghttp2_option_set_peer_max_concurrent_streams(options, 100) }
    // `RequestRules` replaces these checks.
    if role == .server { nghttp2_option_set_no_http_messaging(options, 1) }
    let user = Unmanaged.passUnretained(self).toOpaque()
    var memory = pool.smallBlocks.functions
    let code =
      role == .server
      ? nghttp2_session_server_new3(&raw, callbacks, user, options, &memory)
      : nghttp2_session_client_new3(&raw, callbacks, user, options, &memory)
    guard code == 0 else { throw HTTP2Error(code: Int(code)) }
    try submitSettings()
  }

  private func submitSettings() throws(HTTP2Error) {
    var entries = [
      entry(NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, settings.streamWindow),
      entry(NGHTTP2_SETTINGS_MAX_FRAME_SIZE, settings.maxFrameSize),
      entry(NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, settings.maxHeaderListSize),
    ]
    if role == .server {
      entries.append(
        entry(NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, settings.maxConcurrentStreams))
    } else {
      entries.append(entry(NGHTTP2_SETTINGS_ENABLE_PUSH, 0))
    }
    try check(nghttp2_submit_settings(raw, 0, entries, entries.count))
    try check(
      nghttp2_session_set_local_window_size(raw, 0, 0, Int32(clamping: settings.connectionWindow)))
  }

  private func entry(_ id: nghttp2_settings_id, _ value: Int) -> nghttp2_settings_entry {
    nghttp2_settings_entry(settings_id: Int32(id.rawValue), value: UInt32(clamping: value))
  }

  /// Whether the session has ended: nothing is left to read or write.
  package var isFinished: Bool {
    nghttp2_session_want_read(raw) == 0 && nghttp2_session_want_write(raw) == 0
  }

  /// How many concurrent streams the peer allows this side to open; a large number if the peer sets no limit.
  package var peerMaxConcurrentStreams: Int {
    Int(nghttp2_session_get_remote_settings(raw, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS))
  }

  /// Calls `body` for each open stream, newest first. `body` may reset or end any stream.
  package func forEachStream(_ body: (HTTP2Stream) -> Void) {
    var next = firstStream
    while let state = next {
      next = state.pointee.next
      body(HTTP2Stream(state: state))
    }
  }

  func check(_ code: Int32) throws(HTTP2Error) {
    guard code == 0 else { throw HTTP2Error(code: Int(code)) }
  }

  // MARK: - Open streams

  /// The state of a stream that nghttp2 reports. Most frames are of the newest one.
  @inline(__always)
  func state(of id: Int32) -> UnsafeMutablePointer<StreamState>? {
    if let firstStream, firstStream.pointee.id == id { return firstStream }
    return nghttp2_session_get_stream_user_data(raw, id)?.assumingMemoryBound(to: StreamState.self)
  }

  func addStream(_ id: Int32) -> UnsafeMutablePointer<StreamState> {
    let state = pool.takeStream(id: id)
    state.pointee.next = firstStream
    firstStream?.pointee.previous = state
    firstStream = state
    streamCount += 1
    outputCapacity += state.pointee.output.capacity
    return state
  }

  /// Removes a stream from the list of open streams and returns its memory to the pool. If `takeDrained` still has
  /// the stream on its list, it returns the memory later.
  func release(_ state: UnsafeMutablePointer<StreamState>) {
    if let previous = state.pointee.previous {
      previous.pointee.next = state.pointee.next
    } else {
      firstStream = state.pointee.next
    }
    state.pointee.next?.pointee.previous = state.pointee.previous
    streamCount -= 1
    if let second: UInt64 = state.pointee.resizedIn { windows?.remove(askedIn: second) }
    outputCapacity -= state.pointee.output.capacity
    state.pointee.trailers?.release()
    state.pointee.trailers = nil
    state.pointee.isClosed = true
    state.pointee.context = nil
    if !state.pointee.isOnDrainedList { pool.giveStream(state) }
  }
}

/// The SETTINGS that a session sends to its peer, and its limits on the peer's frames. Sizes are in bytes.
package struct HTTP2Settings: Sendable, Equatable {
  package var maxConcurrentStreams = 256
  /// Initial receive window of a stream, in bytes.
  package var streamWindow = 256 << 10
  /// Receive window of the connection, in bytes. Reopened as soon as data arrives: it limits only data in flight.
  package var connectionWindow: Int = 2 * ReceiveWindow.maxBytes
  package var maxFrameSize = 64 << 10
  package var maxHeaderListSize = 16 << 10
  package var flood = FloodGuard.Limits()

  package init() {}
}

/// The linked nghttp2 library.
package enum HTTP2Library {
  /// nghttp2's version, such as "1.52.0".
  package static var version: String {
    guard let info = nghttp2_version(0), let text = info.pointee.version_str else { return "" }
    return String(cString: text)
  }
}
