/// Configuration of a `DistlogClient`: servers, TLS files, credentials and timeout.
public struct ClientConfiguration: Sendable {
  /// PEM files for TLS. They may be renewed at any time: each new connection uses what they hold then.
  public struct TLSFiles: Sendable {
    /// The CA certificate that signed the servers' certificates.
    public var ca: String
    /// This client's certificate, followed by any intermediate certificates; nil for none.
    public var certificate: String?
    /// The private key of `certificate`; nil if there is no certificate.
    public var key: String?

    /// Creates the set of files. The certificate names the client in the access rules. distlogd requires one, unless
    /// its setting `tls.clientAuth` is `optional`; then a client can have an access token or a password instead.
    public init(ca: String, certificate: String? = nil, key: String? = nil) {
      self.ca = ca
      self.certificate = certificate
      self.key = key
    }
  }

  /// What a request waits for.
  package enum Awaited: Sendable, Equatable {
    case leader
    /// A new access token, because the servers say that the present one has expired. `file`: where it will be; nil if
    /// the token is not from a file.
    case accessToken(file: String?)
    /// A new password, because the servers no longer accept the present one.
    case password(file: String)
  }

  /// Addresses of one or more servers of the cluster. The client learns the others from them.
  public var servers: [ServerAddress]
  /// The certificates for TLS.
  public var tls: TLSFiles
  /// The access token to send with every call; nil for none. With a token, servers do not look at the name in the
  /// client's certificate.
  public var accessToken: AccessToken?
  /// The user and password to send with every call, instead of an access token; nil for none.
  public var login: UserLogin?
  /// The name that the servers' certificates must contain; nil for the host name of each address.
  public var serverName: String?
  /// Maximum duration of a connection attempt, of a single request, and of the wait for the next acknowledgement.
  public var timeout: Duration = .seconds(10)
  /// Whether records get the trace context of the task that writes them as the headers `traceparent` and `tracestate`, so that the
  /// trace includes their consumers. Has no effect unless the application has a tracer (swift-distributed-tracing).
  public var addsTraceHeaders = true
  /// Called, on any thread, with what an operator should know although no call fails: a wait, or a loss that the
  /// caller has accepted. By default, the text goes to standard error.
  public var onWarning: @Sendable (String) -> Void = { Warnings.toStandardError($0) }
  /// Whether the client also uses servers that it learns from those in `servers`.
  package var asksOthers = true
  /// Called when a request has waited 2 s, and when a read has lost its connection because the access token has expired
  /// and there is no new one. `longest` is how long it may still wait.
  package var onWaiting: (@Sendable (_ what: Awaited, _ longest: Duration) -> Void)?

  /// Creates a configuration with default settings.
  public init(servers: [ServerAddress], tls: TLSFiles) {
    self.servers = servers
    self.tls = tls
  }
}
