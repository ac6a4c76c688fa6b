import HTTP1

/// A file of the page /ui, which the program contains (folder `Page`). These files hold no data, so anybody may get them.
struct StaticFile {
  /// The page's links are relative, because a proxy may serve it under a prefix.
  private static let pageInFolder = Array(
    String(decoding: PackageResources.page_html, as: UTF8.self).replacing("=\"ui/", with: "=\"")
      .utf8)

  private let type: String
  private let bytes: [UInt8]

  init?(_ request: HTTPRequest) {
    guard request.method == "GET" || request.method == "HEAD" else { return nil }
    switch request.path {
    case "/ui": (type, bytes) = ("text/html", PackageResources.page_html)
    case "/ui/": (type, bytes) = ("text/html", Self.pageInFolder)
    case "/ui/page.css": (type, bytes) = ("text/css", PackageResources.page_css)
    case "/ui/page.js": (type, bytes) = ("text/javascript", PackageResources.page_js)
    case "/ui/records.js": (type, bytes) = ("text/javascript", PackageResources.records_js)
    case "/ui/record.js": (type, bytes) = ("text/javascript", PackageResources.record_js)
    case "/ui/lists.js": (type, bytes) = ("text/javascript", PackageResources.lists_js)
    case "/ui/consumers.js": (type, bytes) = ("text/javascript", PackageResources.consumers_js)
    case "/ui/server.js": (type, bytes) = ("text/javascript", PackageResources.server_js)
    case "/ui/sources.js": (type, bytes) = ("text/javascript", PackageResources.sources_js)
    case "/ui/view.js": (type, bytes) = ("text/javascript", PackageResources.view_js)
    default: return nil
    }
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
