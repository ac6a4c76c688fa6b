import HTTP1
import Testing

@Suite struct RouteAddressTests {
  @Test(arguments: [
    ("HTTP://web", "web", 80, "web", "/"),
    ("https://web:443/a%2Fb?c=d#e", "web", 443, "web", "/a%2Fb?c=d"),
    ("http://[::1]:3000/a b/ü", "::1", 3000, "[::1]:3000", "/a%20b/%C3%BC"),
    ("http://my_app:443?a", "my_app", 443, "my_app:443", "/?a"),
    ("http://web/a\r\nHost:x", "web", 80, "web", "/a%0D%0AHost:x"),
  ])
  func `a route's URL names its server and target`(
    url: String, host: String, port: Int, authority: String, target: String
  ) throws {
    let address = try #require(HTTPAddress(url: url))
    #expect((address.host, address.port) == (host, port))
    #expect((address.authority, address.target) == (authority, target))
  }

  @Test(arguments: [
    "", "web:3000/jobs", "/jobs", "ftp://web/", "http:///jobs", "http://web:0", "http://web:65536",
    "http://web:999999999999999999999999", "http://web:http", "http://ada:secret@web/",
    "http://a b/",
  ])
  func `a bad URL is no route`(url: String) {
    #expect(HTTPAddress(url: url) == nil)
  }
}
