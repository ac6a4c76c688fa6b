/// State of one HTTP/2 stream. It has a fixed address, which nghttp2 stores with the stream, so that callbacks find it
/// without a table of their own and without reference counting.
struct StreamState {
  let id: Int32
  /// The owner's object for this stream, not retained.
  var context: UnsafeMutableRawPointer?
  /// Body bytes not yet sent in DATA frames.
  var output = ByteQueue()
  /// Trailers to send after the last byte of `output`. Without trailers, the last DATA frame has END_STREAM.
  var trailers: Unmanaged<HTTP2HeaderList>?
  /// Neighbours in the session's list of open streams. `next` also links free states in the pool.
  var next: UnsafeMutablePointer<StreamState>?
  var previous: UnsafeMutablePointer<StreamState>?
  /// Next stream in the session's list of streams whose output buffer `pump` has emptied.
  var nextDrained: UnsafeMutablePointer<StreamState>?
  /// Bytes that a request with `content-length` has yet to send. Negative if it has sent too many.
  var bodyBytesLeft: Int?
  /// Received bytes that the owner has not given back.
  var heldBytes: Int = 0
  /// Nil until the owner gives bytes back.
  var window: ReceiveWindow?
  /// The second in which `window` was last resized. Before the first time, nghttp2 reopens the window.
  var resizedIn: UInt64?
  var isOnDrainedList = false
  /// Whether nghttp2 has taken all of `output`, and no longer asks for more. The next write must then submit DATA.
  var isIdle: Bool = false
  /// Whether this side has ended the stream: no more bytes can be written.
  var isEnded = false
  /// Whether the HEADERS frame was submitted without END_STREAM, so that a body can be written.
  var hasBody = false
  var isClosed = false
  var hasFinalHeaders = false
  var peerEnded = false
  /// Whether the DATA frame being received has END_STREAM. The stream's receive window then needs no update.
  var isLastFrame = false
  /// Whether the chunk being delivered is the last one of a DATA frame with END_STREAM.
  var isLastChunk = false

  init(id: Int32) { self.id = id }
}

/// A reference to an open stream of an `HTTP2Session`. Valid until the delegate's `streamClosed` call for it returns.
package struct HTTP2Stream: Equatable {
  let state: UnsafeMutablePointer<StreamState>

  package var id: Int32 { state.pointee.id }

  /// The owner's object for this stream as an unretained pointer; nil until set.
  package var context: UnsafeMutableRawPointer? {
    get { state.pointee.context }
    nonmutating set { state.pointee.context = newValue }
  }

  /// Body bytes written but not yet sent in DATA frames.
  package var bufferedBytes: Int { state.pointee.output.count }

  /// Whether this side has ended the stream, by `end` or with END_STREAM on its HEADERS.
  package var isEnded: Bool { state.pointee.isEnded }

  /// Whether the chunk being delivered is certainly the peer's last. False for the last chunk of a padded frame, and
  /// for a chunk followed by an empty frame with END_STREAM.
  package var isLastChunk: Bool { state.pointee.isLastChunk }

  /// Whether the peer has sent END_STREAM.
  package var peerEnded: Bool { state.pointee.peerEnded }
}
