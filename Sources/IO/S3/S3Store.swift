package import CommitLog
internal import Foundation
internal import Synchronization

/// The objects below one prefix of a bucket. Calls block, and any number of threads may make them.
package final class S3Store: ObjectStore, Sendable {
  private static let maxAttempts: Int = 4
  /// The longest pause before the second attempt. It doubles with each further one.
  private static let pauseMicroseconds: UInt32 = 100_000
  private static let maxIdleConnections: Int = 24
  private static let maxEmptyPages: Int = 10_000

  let address: S3Address
  /// Seconds by which the store's clock is ahead, once it has refused a request for that.
  let clockError: Atomic<Int> = Atomic(0)
  private let region: String
  private let authority: String?
  private let file: CredentialsFile
  private let idle: Mutex<[CurlConnection]> = Mutex([])
  private let isCancelled: Atomic<Bool> = Atomic(false)

  /// - Parameters:
  ///   - credentials: a file in AWS's format.
  ///   - authority: a PEM file that replaces the system's CAs.
  package init(_ address: S3Address, region: String, credentials: String, authority: String?)
    throws(S3SettingError)
  {
    file = try CredentialsFile(credentials)
    self.address = address
    self.region = region
    self.authority = authority
  }

  /// Makes running and later requests fail.
  package func cancel() { isCancelled.store(true, ordering: .relaxed) }

  /// Also succeeds if the object exists with these very bytes: the answer to an earlier attempt may have been lost.
  package func put(_ name: String, _ bytes: [UInt8]) throws(ObjectStoreError) {
    if try create(name, bytes) { return }
    guard try get(name, range: nil) == bytes else {
      throw ObjectStoreError(.exists, "\(address.url)/\(name) exists with other contents")
    }
  }

  package func get(_ name: String, range: Range<UInt64>?) throws(ObjectStoreError) -> [UInt8] {
    if range?.isEmpty == true { return [] }
    let response: S3Response = try read(name, range: range)
    guard let range, response.status != 206 else { return response.body }
    if response.status == 416 { return [] }
    // The store has ignored the range.
    let count: Int = Int(clamping: range.upperBound - range.lowerBound)
    return Array(response.body.dropFirst(Int(clamping: range.lowerBound)).prefix(count))
  }

  package func delete(_ name: String) throws(ObjectStoreError) {
    _ = try send(
      S3Request("DELETE", path: address.path(of: name)), "delete", name, right: "s3:DeleteObject"
    ) {
      $0.status == 204 || $0.status == 200 || $0.code == "NoSuchKey"
    }
  }

  package func list(_ prefix: String, after: String?) throws(ObjectStoreError) -> ObjectList {
    var query: [String: String] = ["list-type": "2", "prefix": address.prefix + prefix]
    query["start-after"] = after.map { address.prefix + $0 }
    let path: String = address.bucketPath.isEmpty ? "/" : address.bucketPath
    // A page may be empty although more follow.
    for _ in 0..<Self.maxEmptyPages {
      let response: S3Response = try send(
        S3Request("GET", path: path, query: query), "list", prefix, right: "s3:ListBucket"
      ) {
        $0.status == 200 || $0.code == "NoSuchKey"
      }
      guard let page: ObjectList = parse(response.xml, of: prefix, after: after) else { break }
      if !page.items.isEmpty || !page.hasMore { return page }
      guard let token: String = response.xml["NextContinuationToken"] else { break }
      query["continuation-token"] = token
    }
    throw failure(
      .denied, "list", prefix,
      "the answer is no sorted list of objects; check that bucket.url names a bucket, and bucket.style"
    )
  }

  /// Returns false if the object exists.
  func create(_ name: String, _ bytes: [UInt8]) throws(ObjectStoreError) -> Bool {
    let request: S3Request = S3Request(
      "PUT", path: address.path(of: name),
      headers: ["content-type": "application/octet-stream", "if-none-match": "*"], body: bytes)
    let response: S3Response = try send(request, "write", name, right: "s3:PutObject") {
      $0.status == 200 || $0.status == 412
    }
    return response.status == 200
  }

  func read(_ name: String, range: Range<UInt64>?) throws(ObjectStoreError) -> S3Response {
    var request: S3Request = S3Request("GET", path: address.path(of: name))
    request.headers["range"] = range.map { "bytes=\($0.lowerBound)-\($0.upperBound - 1)" }
    let expected: [Int] = range == nil ? [200] : [200, 206, 416]
    let response: S3Response = try send(request, "read", name, right: "s3:GetObject") {
      expected.contains($0.status)
    }
    if let range, response.status == 206 {
      guard response.range?.hasPrefix("bytes \(range.lowerBound)-") == true,
        UInt64(response.body.count) <= range.upperBound - range.lowerBound
      else {
        throw failure(.unavailable, "read", name, "the store has sent another range than \(range)")
      }
    }
    return response
  }

  private func parse(_ xml: XMLText, of prefix: String, after: String?) -> ObjectList? {
    guard let result: XMLText = xml.elements("ListBucketResult").first,
      let hasMore: Bool = Bool(result["IsTruncated"] ?? "")
    else { return nil }
    var items: [ObjectList.Item] = []
    for entry in result.elements("Contents") {
      guard let key: String = entry["Key"], key.utf8.starts(with: (address.prefix + prefix).utf8),
        let size: UInt64 = UInt64(entry["Size"] ?? "")
      else { return nil }
      // Consoles make such an object for a folder.
      if key.hasSuffix("/") { continue }
      let name: String = String(
        decoding: key.utf8.dropFirst(address.prefix.utf8.count), as: UTF8.self)
      let previous: String = items.last?.name ?? after ?? ""
      guard previous.utf8.lexicographicallyPrecedes(name.utf8) else { return nil }
      items.append(ObjectList.Item(name: name, size: size))
    }
    return ObjectList(items: items, hasMore: hasMore)
  }

  /// Repeats a request after transient errors. `verb`, `name` and `right` are for the text of an error.
  private func send(
    _ request: S3Request, _ verb: String, _ name: String, right: String,
    accepts: (S3Response) -> Bool
  ) throws(ObjectStoreError) -> S3Response {
    var kind: ObjectStoreError.Kind = .unavailable
    var why: String = ""
    for attempt in 0..<Self.maxAttempts {
      if attempt > 0 {
        let longest: UInt32 = Self.pauseMicroseconds << (attempt - 1)
        usleep(UInt32.random(in: (longest / 2)...longest))
      }
      let key: (credentials: S3Credentials, fault: String?) = file.current()
      do throws(CurlConnection.Failure) {
        let response: S3Response = try perform(request, key.credentials)
        if accepts(response) { return response }
        kind =
          response.isTransient ? .unavailable : response.code == "NoSuchKey" ? .missing : .denied
        why = response.explanation(right: right, region: region, hiding: key.credentials.secrets)
        if let fault: String = key.fault { why += "; an earlier key is in use, because \(fault)" }
        if response.code == "RequestTimeTooSkewed", let date: Int = response.date {
          clockError.store(date - Self.now, ordering: .relaxed)
        } else if !response.isTransient {
          break
        }
      } catch {
        kind = error.isUntrusted ? .denied : .unavailable
        why = error.text + (error.isUntrusted ? "; check bucket.ca and the host in bucket.url" : "")
        if !error.isBroken { break }
      }
    }
    throw failure(kind, verb, name, why)
  }

  private func perform(_ request: S3Request, _ credentials: S3Credentials) throws(CurlConnection
    .Failure) -> S3Response
  {
    let connection: CurlConnection =
      idle.withLock { $0.popLast() } ?? CurlConnection(authority: authority)
    defer {
      idle.withLock {
        if connection.isUsable, $0.count < Self.maxIdleConnections { $0.append(connection) }
      }
    }
    let signed: S3Request = request.signed(
      by: credentials, host: address.host, region: region,
      time: Self.now + clockError.load(ordering: .relaxed))
    return try connection.perform(signed, origin: address.origin) {
      isCancelled.load(ordering: .relaxed)
    }
  }

  private func failure(_ kind: ObjectStoreError.Kind, _ verb: String, _ name: String, _ why: String)
    -> ObjectStoreError
  {
    ObjectStoreError(kind, "cannot \(verb) \(address.url)/\(name): \(why)")
  }

  private static var now: Int { Int(Date().timeIntervalSince1970) }
}
