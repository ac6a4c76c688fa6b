package import CommitLog
internal import Foundation
internal import Synchronization

/// The objects below one prefix of a bucket. Calls block, and any number of threads may make them.
package final class S3Store: ObjectStore, Sendable {
  private static let maxEmptyPages: Int = 10_000
  /// A smaller object costs less to read than a request for its ETag.
  private static let minBytesForTag: Int = 256 << 10

  let address: S3Address
  let dialect: S3Dialect
  let client: S3Client
  /// Whether the store compares Content-MD5; nil until it has shown that.
  let comparesChecksums: Mutex<Bool?> = Mutex(nil)

  /// What the operator has asked for in AWS's variables or files, and does not get.
  package let warnings: [String]

  /// Where the key comes from. Completes "the key ...".
  package var keyOrigin: String { client.keys.origin }

  package var keepsVersions: Bool { client.keepsVersions.load(ordering: .relaxed) }

  /// Finds the source of the key. Makes no request.
  package convenience init(_ options: S3Options) throws(S3SettingError) {
    try self.init(options, runtime: .system())
  }

  init(_ options: S3Options, runtime: S3Runtime) throws(S3SettingError) {
    let chain: KeyChain = try KeyChain(options)
    let keys: any KeySupply
    var sts: Endpoint?
    if let path: String = options.credentials {
      keys = try CredentialsFile(path)
    } else {
      let source: any KeySource = try chain.source()
      (keys, sts) = (RenewedKey(source, runtime: runtime), (source as? RoleKey)?.endpoint)
    }
    warnings = chain.wantsFIPS ? Self.warningsOfFIPS(store: options.address, sts: sts) : []
    address = options.address
    dialect = options.dialect
    client = S3Client(options, keys: keys, runtime: runtime)
  }

  /// An endpoint that the operator has named is never replaced. Only AWS's show FIPS in their names.
  private static func warningsOfFIPS(store: S3Address, sts: Endpoint?) -> [String] {
    let named: [(host: String?, remedy: String)] = [
      (store.hostName, "set the region's endpoint s3-fips in bucket.url"),
      (sts?.hostName, "remove the URL that AWS's variables or the profile give STS"),
    ]
    return named.compactMap { host, remedy in
      guard let host, AWSPartition.anyHas(host: host), !host.contains("s3-fips."),
        !host.contains("sts-fips."), !host.hasPrefix("sts.us-gov-")
      else { return nil }
      return
        "AWS_USE_FIPS_ENDPOINT or use_fips_endpoint is true, but \(host) is no FIPS endpoint: \(remedy)"
    }
  }

  /// Makes running and later requests fail.
  package func cancel() { client.cancel() }

  /// Also succeeds if the object exists with these very bytes: the answer to an earlier attempt may have been lost.
  package func put(_ name: String, _ bytes: [UInt8]) throws(ObjectStoreError) {
    let checksum: Digest? = Digest.md5(bytes)
    if try create(name, bytes, checksum: checksum) { return }
    guard try has(name, bytes, checksum: checksum) else {
      throw ObjectStoreError(.exists, "\(address.url)/\(name) exists with other contents")
    }
  }

  package func get(_ name: String, range: Range<UInt64>?) throws(ObjectStoreError) -> [UInt8] {
    if range?.isEmpty == true { return [] }
    let response: S3Response = try read(name, range: range)
    guard let range, response.status != 206 else { return response.body }
    if response.status == 416 { return [] }
    // The store has ignored the range.
    let count = Int(clamping: range.upperBound - range.lowerBound)
    return Array(response.body.dropFirst(Int(clamping: range.lowerBound)).prefix(count))
  }

  package func delete(_ name: String) throws(ObjectStoreError) {
    _ = try client.send(S3Request("DELETE", path: address.path(of: name)), to: .delete, name) {
      $0.status == 204 || $0.status == 200 || $0.code == "NoSuchKey"
    }
  }

  package func list(_ prefix: String, after: String?) throws(ObjectStoreError) -> ObjectList {
    let page: ObjectList = try list(prefix, after: after, headers: [:])
    guard page.items.contains(where: \.isArchived) else { return page }
    // S3 lists restored copies only on request, and other stores may refuse the header.
    do {
      return try list(
        prefix, after: after, headers: ["x-amz-optional-object-attributes": "RestoreStatus"])
    } catch {
      guard error.kind == .denied else { throw error }
      return page
    }
  }

  /// Returns false if the object exists.
  func create(_ name: String, _ bytes: [UInt8], checksum: Digest?) throws(ObjectStoreError) -> Bool
  {
    try client.send(upload(name, bytes, checksum: checksum), to: .write, name) {
      $0.status == 200 || $0.status == 412
    }.status == 200
  }

  /// Object Lock needs a checksum, and Content-MD5 is the one that all stores know.
  func upload(_ name: String, _ bytes: [UInt8], checksum: Digest?) -> S3Request {
    var headers: [String: String] = ["content-type": "application/octet-stream"]
    headers[dialect.condition.name.lowercased()] = dialect.condition.value
    headers["content-md5"] = checksum?.base64
    return S3Request("PUT", path: address.path(of: name), headers: headers, body: bytes)
  }

  func read(_ name: String, range: Range<UInt64>?) throws(ObjectStoreError) -> S3Response {
    var request = S3Request("GET", path: address.path(of: name))
    request.headers["range"] = range.map { "bytes=\($0.lowerBound)-\($0.upperBound - 1)" }
    let expected: [Int] = range == nil ? [200] : [200, 206, 416]
    let response: S3Response = try client.send(request, to: .read, name) {
      expected.contains($0.status)
    }
    if let range, response.status == 206 {
      guard response.range?.hasPrefix("bytes \(range.lowerBound)-") == true,
        UInt64(response.body.count) <= range.upperBound - range.lowerBound
      else {
        throw client.failure(
          .unavailable, .read, name, "the store has sent another range than \(range)")
      }
    }
    return response
  }

  /// An ETag that is the MD5 proves equality. Another one proves nothing: that of an encrypted object is no MD5.
  private func has(_ name: String, _ bytes: [UInt8], checksum: Digest?) throws(ObjectStoreError)
    -> Bool
  {
    if let checksum, bytes.count >= Self.minBytesForTag {
      let start: S3Response = try read(name, range: 0..<1)
      if start.status == 200 { return start.body == bytes }
      if start.tag?.lowercased() == "\"\(checksum.hex)\"", start.range == "bytes 0-0/\(bytes.count)"
      {
        return true
      }
    }
    return try get(name, range: nil) == bytes
  }

  private func list(_ prefix: String, after: String?, headers: [String: String])
    throws(ObjectStoreError) -> ObjectList
  {
    var query: [String: String] = ["list-type": "2", "prefix": address.prefix + prefix]
    query["start-after"] = after.map { address.prefix + $0 }
    let path: String = address.bucketPath.isEmpty ? "/" : address.bucketPath
    // A page may be empty although more follow.
    for _ in 0..<Self.maxEmptyPages {
      let request = S3Request("GET", path: path, query: query, headers: headers)
      let xml: XMLText = try client.send(request, to: .list, prefix) {
        $0.status == 200 || $0.code == "NoSuchKey"
      }.xml
      guard let page = ObjectList(xml, below: address.prefix, prefix: prefix, after: after) else {
        break
      }
      if !page.items.isEmpty || !page.hasMore { return page }
      guard let token: String = xml["NextContinuationToken"] else { break }
      query["continuation-token"] = token
    }
    throw client.failure(
      .denied, .list, prefix,
      "the answer is no sorted list of objects; check that bucket.url names a bucket, and bucket.style"
    )
  }
}
