import Foundation
import LogAPI
import ProtobufJSON
import Yams

/// Describes the HTTP port in OpenAPI 3.1: the routes from this module's YAML files, and the methods from their descriptors.
package enum OpenAPIDocument {
  /// JSON. The first access takes too long for an event loop.
  package static let text: String = {
    let methods = MethodDescriptions(schema: .published)
    do {
      var document: Object = try load(PackageResources.routes_yaml)
      document.add(["version": ProjectVersion.current], to: "info")
      document.add(methods.paths, to: "paths")
      var components: Object = try load(PackageResources.components_yaml)
      components.add(methods.schemas, to: "schemas")
      document["components"] = components
      let data: Data = try JSONSerialization.data(
        withJSONObject: document, options: [.sortedKeys, .withoutEscapingSlashes])
      return String(decoding: data, as: UTF8.self)
    } catch {
      preconditionFailure("the description of the HTTP port is invalid: \(error)")
    }
  }()

  private static func load(_ file: [UInt8]) throws -> Object {
    guard let object = try Yams.load(yaml: String(decoding: file, as: UTF8.self)) as? Object else {
      preconditionFailure("a file of the HTTP port's description is not a mapping")
    }
    return object
  }
}

/// A JSON object of the description.
typealias Object = [String: Any]

extension Object {
  fileprivate mutating func add(_ members: Object, to name: String) {
    self[name] = (self[name] as? Object ?? [:]).merging(members) { $1 }
  }
}
