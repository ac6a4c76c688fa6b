package import ClusterProtocol

extension RetentionDefaults {
  package static var weekOfOffsets: RetentionDefaults {
    var defaults: RetentionDefaults = .standard
    defaults.offsetRetention = 7 * 86_400_000_000_000
    return defaults
  }
}
