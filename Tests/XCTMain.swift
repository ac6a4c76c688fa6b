import Testing

/// The entry point of the Swift tests. Without a file of this name, SwiftPM generates one from the compiler's index, which the
/// quick build does not write.
@main struct TestProgram {
  static func main() async { await Testing.__swiftPMEntryPoint() as Never }
}
