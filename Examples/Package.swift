// swift-tools-version: 6.2
import PackageDescription

// A package of its own: it sees of distlog what any other package sees.
let package = Package(
  name: "DistlogExamples",
  dependencies: [.package(name: "distlog", path: "..")],
  targets: [
    .executableTarget(
      name: "CommitLogExample",
      dependencies: [.product(name: "CommitLog", package: "distlog")]),
    .executableTarget(
      name: "DistlogClientExample",
      dependencies: [.product(name: "DistlogClient", package: "distlog")]),
    .executableTarget(
      name: "OutboxExample",
      dependencies: [.product(name: "DistlogClient", package: "distlog")]),
  ],
  swiftLanguageModes: [.v6]
)

// Only for distlog's tests, which build this package in distlog's own build folder. SwiftPM would remove from there the
// packages that the libraries do not need.
if Context.environment["DISTLOG_SHARED_BUILD"] != nil {
  package.dependencies += [
    .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
    .package(url: "https://github.com/jpsim/Yams", from: "6.2.2"),
  ]
}
