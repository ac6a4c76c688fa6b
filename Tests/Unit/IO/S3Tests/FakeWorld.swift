import CommitLog
import Foundation
import Synchronization

@testable import S3

/// A network that answers from a script, a clock that the test moves, and a home folder. Nothing leaves the process.
final class FakeWorld: Transport {
  typealias Answer = @Sendable (HTTPRequest) throws(TransportFailure) -> S3Response

  /// 2013-05-24T00:00:00Z, the time of the examples in S3's reference.
  static let start: Int = 1_369_353_600

  let home: String = NSTemporaryDirectory() + "distlog-\(UUID())"
  let time: Atomic<Int> = Atomic(start)
  private let slept: Atomic<Int> = Atomic(0)
  private let cancelled: Atomic<Bool> = Atomic(false)
  private let script: Mutex<[Answer]> = Mutex([])
  private let received: Mutex<[HTTPRequest]> = Mutex([])

  var requests: [HTTPRequest] { received.withLock { $0 } }
  var methods: [String] { requests.map(\.method) }
  var sleptMilliseconds: Int { slept.load(ordering: .relaxed) }
  var isCancelled: Bool { cancelled.load(ordering: .relaxed) }

  /// Detached work runs at once.
  var runtime: S3Runtime {
    S3Runtime(
      transport: self, now: { self.time.load(ordering: .relaxed) },
      sleep: { self.slept.add($0, ordering: .relaxed) }, detach: { $0() })
  }

  deinit { try? FileManager.default.removeItem(atPath: home) }

  func cancel() { cancelled.store(true, ordering: .relaxed) }

  func perform(_ request: HTTPRequest) throws(TransportFailure) -> S3Response {
    received.withLock { $0.append(request) }
    guard let next: Answer = script.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) else {
      throw TransportFailure(text: "no answer")
    }
    return try next(request)
  }

  func answer(_ responses: S3Response...) {
    for response in responses { answer { _ in response } }
  }

  func answer(by answer: @escaping Answer) { script.withLock { $0.append(answer) } }

  func pass(seconds: Int) { time.add(seconds, ordering: .relaxed) }

  /// Writes a file below the home folder, and returns its path.
  @discardableResult func write(_ name: String, _ text: String) throws -> String {
    try FileManager.default.createDirectory(
      atPath: home + "/.aws", withIntermediateDirectories: true)
    try Data(text.utf8).write(to: URL(filePath: "\(home)/\(name)"))
    return "\(home)/\(name)"
  }

  func options(_ variables: [String: String], url: String = "https://store.example/logs/p") throws
    -> S3Options
  {
    var options = S3Options(try S3Address(url, style: .automatic), region: "eu-west-1")
    options.variables = variables.merging(["HOME": home]) { given, _ in given }
    return options
  }

  func store(url: String = "https://store.example/logs/p") throws -> S3Store {
    let key: [String: String] = [
      "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "the-secret",
    ]
    return try S3Store(options(key, url: url), runtime: runtime)
  }
}

extension S3Response {
  static func ok(_ text: String = "") -> S3Response {
    S3Response(status: 200, body: Array(text.utf8))
  }

  static func error(_ status: Int, _ code: String, _ message: String? = nil) -> S3Response {
    let rest: String = message.map { "<Message>\($0)</Message>" } ?? ""
    let text: String = "<?xml version=\"1.0\"?>\n<Error><Code>\(code)</Code>\(rest)</Error>"
    return S3Response(status: status, body: Array(text.utf8))
  }

  /// - Parameter entries: the name of each object, and further elements.
  static func page(_ entries: (String, String)...) -> S3Response {
    let contents: [String] = entries.map {
      "<Contents><Key>p/\($0)</Key><Size>1</Size>\($1)</Contents>"
    }
    return ok(
      "<ListBucketResult><IsTruncated>false</IsTruncated>\(contents.joined())</ListBucketResult>")
  }

  /// What a container endpoint or an instance answers.
  static func key(_ keyID: String, until time: String = "01:00:00") -> S3Response {
    ok(
      """
      {"AccessKeyId": "\(keyID)", "SecretAccessKey": "\(keyID)-secret", "Token": "\(keyID)-token",
       "Expiration": "2013-05-24T\(time)Z"}
      """)
  }

  /// What STS answers.
  static func role(_ keyID: String) -> S3Response {
    ok(
      """
      <Response><Credentials><AccessKeyId>\(keyID)</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
      <SessionToken>t</SessionToken><Expiration>2013-05-24T01:00:00.000Z</Expiration></Credentials></Response>
      """)
  }
}

extension HTTPRequest {
  var text: String { String(decoding: body, as: UTF8.self) }
  /// The key that has signed the request.
  var keyID: String? {
    headers["authorization"]?.firstMatch(of: /Credential=([^\/]+)/).map { String($0.1) }
  }
}
