package import Protobuf

/// The methods of grpc.health.v1 (Protos/health.proto).
package enum HealthMethod: String, CaseIterable, Sendable {
  case check = "/grpc.health.v1.Health/Check"
  case watch = "/grpc.health.v1.Health/Watch"

  package var shape: StreamingShape {
    switch self {
    case .check: .unary
    case .watch: .serverStreaming
    }
  }
}

/// Requests the health of one service. An empty name means the whole server.
package struct HealthCheckRequest: TableDrivenMessage {
  package var service = ""

  package init() {}

  package init(service: String) { self.service = service }

  package static let descriptorName = "grpc.health.v1.HealthCheckRequest"
  package static let table: [TableField<Self>] = [
    .string(1, "service", \.service)
  ]
}

package struct HealthCheckResponse: TableDrivenMessage {
  /// Whether a service can handle requests. An open enum, as in proto3: peers may send values not listed here.
  package struct ServingStatus: RawRepresentable, Hashable, Sendable {
    package var rawValue: Int32

    package init(rawValue: Int32) { self.rawValue = rawValue }

    package static let unknown = ServingStatus(rawValue: 0)
    package static let serving = ServingStatus(rawValue: 1)
    package static let notServing = ServingStatus(rawValue: 2)
    /// Watch reports this for an unknown service. Check fails with NOT_FOUND instead.
    package static let serviceUnknown = ServingStatus(rawValue: 3)
  }

  package var status = ServingStatus.unknown

  package init() {}

  package init(status: ServingStatus) { self.status = status }

  package static let descriptorName = "grpc.health.v1.HealthCheckResponse"
  package static let table: [TableField<Self>] = [
    .enumeration(
      1, "status", of: "grpc.health.v1.HealthCheckResponse.ServingStatus", \.status.rawValue)
  ]
}
