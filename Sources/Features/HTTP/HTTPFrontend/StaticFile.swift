import HTTP1
import NIOCore

/// A file of the page /ui, which the program contains (folder `Page`). These files hold no data, so anybody may get them.
struct StaticFile {
  /// The page's links are relative, because a proxy may serve it under a prefix.
  private static let pageInFolder = Array(
    String(decoding: PackageResources.page_html, as: UTF8.self).replacing("=\"ui/", with: "=\"")
      .utf8)

  private static let parts: [String: [UInt8]] = [
    "/ui/page.css": PackageResources.page_css,
    "/ui/tables.css": PackageResources.tables_css,
    "/ui/action.js": PackageResources.action_js,
    "/ui/bucket.js": PackageResources.bucket_js,
    "/ui/charts.js": PackageResources.charts_js,
    "/ui/cluster.js": PackageResources.cluster_js,
    "/ui/command.js": PackageResources.command_js,
    "/ui/consumers.js": PackageResources.consumers_js,
    "/ui/group.js": PackageResources.group_js,
    "/ui/group-actions.js": PackageResources.group_actions_js,
    "/ui/jobs.js": PackageResources.jobs_js,
    "/ui/letters.js": PackageResources.letters_js,
    "/ui/lists.js": PackageResources.lists_js,
    "/ui/logs.js": PackageResources.logs_js,
    "/ui/page.js": PackageResources.page_js,
    "/ui/queue.js": PackageResources.queue_js,
    "/ui/queue-actions.js": PackageResources.queue_actions_js,
    "/ui/queues.js": PackageResources.queues_js,
    "/ui/record.js": PackageResources.record_js,
    "/ui/records.js": PackageResources.records_js,
    "/ui/reset.js": PackageResources.reset_js,
    "/ui/retention.js": PackageResources.retention_js,
    "/ui/router.js": PackageResources.router_js,
    "/ui/server.js": PackageResources.server_js,
    "/ui/session.js": PackageResources.session_js,
    "/ui/sources.js": PackageResources.sources_js,
    "/ui/topic.js": PackageResources.topic_js,
    "/ui/topic-actions.js": PackageResources.topic_actions_js,
    "/ui/users.js": PackageResources.users_js,
    "/ui/view.js": PackageResources.view_js,
    "/ui/waiting.js": PackageResources.waiting_js,
  ]

  private let type: String
  private let bytes: [UInt8]

  init?(_ request: HTTPRequest) {
    guard request.method == "GET" || request.method == "HEAD" else { return nil }
    switch request.path {
    case "/ui": (type, bytes) = ("text/html", PackageResources.page_html)
    case "/ui/": (type, bytes) = ("text/html", Self.pageInFolder)
    default:
      guard let part = Self.parts[request.path] else { return nil }
      (type, bytes) = (request.path.hasSuffix(".css") ? "text/css" : "text/javascript", part)
    }
  }

  /// Leads a browser from the server's bare address to the page. The location is relative, as a proxy may add a prefix.
  static func redirect(_ request: HTTPRequest) -> HTTPResponse? {
    guard request.path == "/", request.method == "GET", request.query.isEmpty,
      request.body.readableBytes == 0, request.values("sec-fetch-dest") == ["document"]
    else { return nil }
    return HTTPResponse(302, headers: [("location", "ui")])
  }

  var response: HTTPResponse {
    let policy =
      "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; "
      + "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"
    return HTTPResponse(
      200, type: type + "; charset=utf-8",
      headers: [("content-security-policy", policy), ("referrer-policy", "no-referrer")], bytes)
  }
}
