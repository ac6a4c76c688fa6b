// Three services that hand work to each other through outboxes, and an auditor that reads all their logs in one order.
//
//     OutboxExample localhost:8400 certs orders 3      takes three orders
//     OutboxExample localhost:8400 certs payments      charges for what is new in its inbox; with a number, for so many
//     OutboxExample localhost:8400 certs shipping      ships what is paid
//     OutboxExample localhost:8400 certs audit FILE    prints what is new in all logs; FILE keeps its position
//
// Each may be killed at any moment. The next run goes on where it was, and no service does anything twice.

import DistlogClient
import Foundation

let arguments = Array(CommandLine.arguments.dropFirst())
guard arguments.count >= 3 else {
  print("usage: OutboxExample SERVER CERTIFICATES orders|payments|shipping [N] | audit FILE")
  exit(64)
}
let client = try DistlogClient(
  servers: [arguments[0]], ca: "\(arguments[1])/ca.pem", certificate: "\(arguments[1])/root.pem",
  key: "\(arguments[1])/root-key.pem")
let most = arguments.count > 3 ? Int(arguments[3]) ?? .max : .max
for log in ["orders", "to-pay", "payments", "to-ship", "shipments"] {
  try await client.createLog("shop-\(log)", ifNotExists: true)
}

func text(_ record: Record) -> String { String(decoding: record.value, as: UTF8.self) }

/// An order and the message about it are written together: there is never one without the other.
func takeOrders() async throws {
  let first = try await client.describeLog("shop-orders").offsets.upperBound
  for number in first..<first + UInt64(min(most, 1000)) {
    try await client.produceAll([
      Append([Record("order \(number)")], to: "shop-orders", expectedOffset: number),
      Append([Record("order \(number)")], to: "shop-to-pay"),
    ])
  }
}

/// Writes one result for each message in `inbox`, so the end of `results` is where to go on. If a second instance is
/// faster, the expected offset stops this one.
func work(on inbox: String, _ what: String, results: String, outbox: String? = nil) async throws {
  var options = ConsumeOptions()
  options.log = inbox
  options.start = .offset(try await client.describeLog(results).offsets.upperBound)
  options.stop = .end
  for try await message in client.consume(options).prefix(most) {
    var appends = [
      Append([Record("\(what) \(text(message))")], to: results, expectedOffset: message.offset)
    ]
    if let outbox { appends.append(Append([Record(text(message))], to: outbox)) }
    try await client.produceAll(appends)
  }
}

/// A payment never comes before its order, although they are in different logs.
func audit(positionFile: URL) async throws {
  var options = ConsumeOptions()
  options.logs = ["shop-*"]
  options.stop = .end
  if FileManager.default.fileExists(atPath: positionFile.path) {
    options.position = Array(try Data(contentsOf: positionFile))
  }
  for try await batch in client.consume(options).batches {
    for record in try batch.records() { print(batch.log, record.offset, text(record)) }
    // Saved after the work: after a kill in between, one batch is printed again.
    try Data(batch.position).write(to: positionFile, options: .atomic)
  }
}

switch arguments[2] {
case "orders": try await takeOrders()
case "payments":
  try await work(on: "shop-to-pay", "paid", results: "shop-payments", outbox: "shop-to-ship")
case "shipping": try await work(on: "shop-to-ship", "shipped", results: "shop-shipments")
default:
  try await audit(
    positionFile: URL(fileURLWithPath: arguments.count > 3 ? arguments[3] : "audit.position"))
}
await client.close()
