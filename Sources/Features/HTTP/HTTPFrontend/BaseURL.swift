import HTTP1

extension HTTPExchange {
  /// The URL at which the client reaches this port, perhaps through a proxy, without a slash at its end. It comes from the
  /// request's headers, so it is good only for the response to that request.
  var baseURL: String {
    let scheme = forwarded("proto").flatMap { ["http", "https"].contains($0) ? $0 : nil }
    let host = forwarded("host") ?? request.values("host").first ?? ""
    let prefix = (forwarded("prefix") ?? "").split(separator: "/").map { "/\($0)" }.joined()
    return "\(scheme ?? (client.usesTLS ? "https" : "http"))://\(host)\(prefix)"
  }

  /// Of several proxies, the one next to the client comes first.
  private func forwarded(_ name: String) -> String? {
    request.values("x-forwarded-" + name).first?.split { $0 == "," || $0.isWhitespace }.first
      .map(String.init)
  }
}
