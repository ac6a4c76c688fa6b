import CNghttp2

extension HTTP2Session {
  /// Reopens a stream's receive window after the owner has processed `count` bytes of DATA.
  /// - Parameter resizes: whether these bytes count towards the rate that the window follows.
  package func giveBack(_ count: Int, on stream: HTTP2Stream, resizes: Bool = true) {
    let state: UnsafeMutablePointer<StreamState> = stream.state
    guard count > 0, !state.pointee.isLastFrame else { return }
    state.pointee.heldBytes -= count
    if resizes { measure(count, state) }
    if state.pointee.resizedIn == nil {
      nghttp2_session_consume_stream(raw, stream.id, count)
    } else {
      reopenResizedWindow(state)
    }
  }

  /// Sends a WINDOW_UPDATE once a quarter of the window is free. nghttp2's own updates would forget, after a window has
  /// shrunk, that the owner still holds data.
  func reopenResizedWindow(_ state: UnsafeMutablePointer<StreamState>) {
    guard state.pointee.resizedIn != nil, let size: Int = state.pointee.window?.size else { return }
    let open: Int32 = nghttp2_session_get_stream_local_window_size(raw, state.pointee.id)
    let free: Int = size - state.pointee.heldBytes - Int(open)
    guard free >= size / 4 else { return }
    nghttp2_submit_window_update(raw, 0, state.pointee.id, Int32(clamping: free))
  }

  /// Takes the round trip from the first SETTINGS frame. The kernel's would end at a TCP proxy, and gRPC limits PINGs.
  func settingsAcknowledged() {
    guard roundTrip == nil, let settingsSentAt, let windows else { return }
    roundTrip = windows.now() - settingsSentAt
  }

  private func measure(_ count: Int, _ state: UnsafeMutablePointer<StreamState>) {
    if state.pointee.window == nil {
      state.pointee.window = ReceiveWindow(size: settings.streamWindow, at: receivedAt)
    }
    guard state.pointee.window?.processed(count) == true, let roundTrip, let windows else { return }
    let share: Int = windows.share(askedIn: &state.pointee.resizedIn)
    state.pointee.window?.resize(at: windows.now(), roundTrip: roundTrip, share: share)
  }
}
