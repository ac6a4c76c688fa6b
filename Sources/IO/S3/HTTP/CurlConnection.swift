internal import CCurl
internal import CommitLog
internal import Foundation

/// Makes HTTP requests with libcurl, and keeps the connection between them. One thread at a time may use it.
final class CurlConnection: @unchecked Sendable {
  private static let connectSeconds: Int = 10
  /// A transfer has stalled if it is slower than this for so long.
  private static let stall: (bytesPerSecond: Int, seconds: Int) = (1 << 10, 15)
  private static let cancelMilliseconds: Int32 = 100
  private static let bufferBytes: Int = 256 << 10
  /// The limits of a response with an object, and of any other. A page of a list has about 1 MiB at most.
  private static let maxBytes: (object: Int, other: Int) = (3 << 30, 8 << 20)
  /// A larger Content-Length gets its memory only as the bytes arrive.
  private static let maxReservedBytes: Int = 128 << 20
  private static let maxAuthorityBytes: Int = 4 << 20
  private static let isStarted: Bool = ccurl_start() == CURLE_OK

  private let multi: UnsafeMutableRawPointer?
  private let easy: UnsafeMutableRawPointer?
  private let message: UnsafeMutablePointer<CChar> = .allocate(capacity: Int(CURL_ERROR_SIZE))
  private let hasRejectedCertificate: UnsafeMutablePointer<Bool> = .allocate(capacity: 1)
  private var response: S3Response = .init()
  private var readsObject: Bool = false

  init() {
    multi = Self.isStarted ? curl_multi_init() : nil
    easy = Self.isStarted ? curl_easy_init() : nil
  }

  /// False if descriptors or memory were lacking.
  var isUsable: Bool { multi != nil && easy != nil }

  deinit {
    curl_easy_cleanup(easy)
    curl_multi_cleanup(multi)
    message.deallocate()
    hasRejectedCertificate.deallocate()
  }

  func perform(_ request: HTTPRequest, isCancelled: () -> Bool) throws(TransportFailure)
    -> S3Response
  {
    guard isUsable else { throw TransportFailure(text: "libcurl cannot start") }
    var headers: UnsafeMutablePointer<curl_slist>?
    for (name, value) in request.headers {
      headers = curl_slist_append(headers, "\(name): \(value)")
    }
    defer {
      curl_easy_reset(easy)
      curl_slist_free_all(headers)
      response = S3Response()
    }
    readsObject = request.readsObject
    configure(request.route)
    if let proxy: Proxy = request.route.proxy { try use(proxy) }
    ccurl_set_text(easy, CURLOPT_URL, request.url)
    ccurl_set_text(easy, CURLOPT_CUSTOMREQUEST, request.method)
    ccurl_set_pointer(easy, CURLOPT_HTTPHEADER, headers)
    let code: CURLcode = request.body.withUnsafeBytes {
      (body: UnsafeRawBufferPointer) -> CURLcode in
      if request.method == "PUT" || request.method == "POST" {
        ccurl_set_body(easy, body.baseAddress, body.count)
      }
      curl_multi_add_handle(multi, easy)
      var code: CURLcode = CURLE_AGAIN
      while code == CURLE_AGAIN, !isCancelled() {
        Pacing.rest()
        code = ccurl_step(multi, Self.cancelMilliseconds)
      }
      curl_multi_remove_handle(multi, easy)
      return code
    }
    guard code == CURLE_OK else { throw failure(code, request.route) }
    response.status = ccurl_status(easy)
    if response.status == 407, request.route.proxy != nil { throw Self.refusal(byProxy: 407) }
    return response
  }

  private func configure(_ route: Route) {
    message.pointee = 0
    hasRejectedCertificate.pointee = false
    ccurl_set_defaults(easy)
    ccurl_set_pointer(easy, CURLOPT_ERRORBUFFER, message)
    ccurl_set_text(easy, CURLOPT_USERAGENT, "distlog")
    ccurl_set_number(easy, CURLOPT_CONNECTTIMEOUT, Self.connectSeconds)
    ccurl_set_number(easy, CURLOPT_LOW_SPEED_LIMIT, Self.stall.bytesPerSecond)
    ccurl_set_number(easy, CURLOPT_LOW_SPEED_TIME, Self.stall.seconds)
    ccurl_set_number(easy, CURLOPT_BUFFERSIZE, Self.bufferBytes)
    ccurl_set_number(easy, CURLOPT_UPLOAD_BUFFERSIZE, Self.bufferBytes)
    ccurl_set_number(easy, CURLOPT_TIMEOUT, route.timeoutSeconds ?? 0)
    if let authority: String = route.authority {
      ccurl_set_text(easy, CURLOPT_CAINFO, authority)
      ccurl_set_text(easy, CURLOPT_CAPATH, nil)
    }
    let context: UnsafeMutableRawPointer = Unmanaged.passUnretained(self).toOpaque()
    ccurl_set_pointer(easy, CURLOPT_HEADERDATA, context)
    ccurl_set_pointer(easy, CURLOPT_WRITEDATA, context)
    ccurl_set_callback(easy, CURLOPT_HEADERFUNCTION) { bytes, _, count, owner in
      guard let owner else { return 0 }
      return Unmanaged<CurlConnection>.fromOpaque(owner).takeUnretainedValue()
        .receive(header: UnsafeRawBufferPointer(start: bytes, count: count))
    }
    ccurl_set_callback(easy, CURLOPT_WRITEFUNCTION) { bytes, _, count, owner in
      guard let owner else { return 0 }
      return Unmanaged<CurlConnection>.fromOpaque(owner).takeUnretainedValue()
        .receive(body: UnsafeRawBufferPointer(start: bytes, count: count))
    }
  }

  private func use(_ proxy: Proxy) throws(TransportFailure) {
    ccurl_set_proxy(easy, proxy.url)
    guard proxy.usesTLS else { return }
    ccurl_watch_certificates(easy, hasRejectedCertificate)
    guard let path: String = proxy.authority else { return }
    let own: String
    do {
      own = try SmallFile.text(at: path, maxBytes: Self.maxAuthorityBytes)
    } catch {
      throw TransportFailure(text: "\(path) \(error)", cause: .untrustedProxy)
    }
    // libcurl takes one bundle of CAs, and not every system has a folder of them besides.
    let system: String? = ccurl_system_authorities().flatMap {
      try? SmallFile.text(at: String(cString: $0), maxBytes: Self.maxAuthorityBytes)
    }
    ccurl_trust_proxy(easy, path, own + "\n" + (system ?? ""))
  }

  private func receive(header: UnsafeRawBufferPointer) -> Int {
    guard let colon: Int = header.firstIndex(of: UInt8(ascii: ":")) else { return header.count }
    var value: String {
      String(decoding: header[(colon + 1)...], as: UTF8.self)
        .trimmingCharacters(in: .whitespacesAndNewlines)
    }
    switch String(decoding: header[..<colon], as: UTF8.self).lowercased() {
    case "content-length":
      response.body.reserveCapacity(max(0, min(Int(value) ?? 0, Self.maxReservedBytes)))
    case "content-range": response.range = value
    case "etag": response.tag = value
    case "x-amz-version-id" where value != "null": response.hasVersion = true
    case "x-amz-delete-marker" where value == "true": response.hasVersion = true
    case "x-amz-bucket-region": response.region = value
    case "date":
      let seconds: Int = curl_getdate(value, nil)
      response.date = seconds > 0 ? seconds : nil
    default: break
    }
    return header.count
  }

  private var maxResponseBytes: Int {
    readsObject && ccurl_status(easy) < 300 ? Self.maxBytes.object : Self.maxBytes.other
  }

  private func receive(body: UnsafeRawBufferPointer) -> Int {
    guard response.body.count + body.count <= maxResponseBytes else { return 0 }
    Pacing.rest()
    response.body.append(contentsOf: body)
    return body.count
  }

  private func failure(_ code: CURLcode, _ route: Route) -> TransportFailure {
    if code == CURLE_AGAIN { return TransportFailure(text: "the server is stopping") }
    if code == CURLE_WRITE_ERROR {
      return TransportFailure(
        text:
          "the store answers \(ccurl_status(easy)) with more than \(maxResponseBytes) bytes; check bucket.url"
      )
    }
    // The code for a refused tunnel differs between the versions of libcurl.
    let tunnel: Int = ccurl_tunnel_status(easy)
    if tunnel >= 300 { return Self.refusal(byProxy: tunnel) }
    if code == CURLE_SSL_CONNECT_ERROR, tunnel != 0, hasRejectedCertificate.pointee {
      return TransportFailure(text: "the host's certificate is not trusted", cause: .untrustedHost)
    }
    let cause: TransportFailure.Cause =
      switch code {
      case CURLE_COULDNT_RESOLVE_PROXY, CURLE_COULDNT_RESOLVE_HOST, CURLE_COULDNT_CONNECT,
        CURLE_SSL_CONNECT_ERROR, CURLE_SEND_ERROR, CURLE_RECV_ERROR, CURLE_GOT_NOTHING,
        CURLE_PARTIAL_FILE, CURLE_SEND_FAIL_REWIND, CURLE_WEIRD_SERVER_REPLY:
        .broken
      case CURLE_OPERATION_TIMEDOUT: .timedOut
      case CURLE_PEER_FAILED_VERIFICATION, CURLE_SSL_CACERT_BADFILE:
        route.proxy?.usesTLS == true && tunnel == 0 ? .untrustedProxy : .untrustedHost
      default: .lasting
      }
    return TransportFailure(
      text: message.pointee == 0
        ? String(cString: curl_easy_strerror(code)) : String(cString: message), cause: cause)
  }

  private static func refusal(byProxy status: Int) -> TransportFailure {
    TransportFailure(text: "the proxy answers \(status)", cause: .proxyStatus(status))
  }
}
