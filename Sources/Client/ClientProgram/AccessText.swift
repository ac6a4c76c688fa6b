package import DistlogClient
package import JSON

// What `acl whoami` and `acl check` print.

extension ClientIdentity {
  package var table: String {
    var table = Table([("FIELD", .left), ("VALUE", .left)])
    table.add(["subject", subject])
    table.add(["issuer", issuer.isEmpty ? "-" : issuer])
    table.add(["valid until", expires == 0 ? "-" : CalendarTime.format(expires)])
    table.add(["groups", groups.isEmpty ? "none" : groups.joined(separator: ", ")])
    return table.text
  }

  package var json: JSONObject {
    ["subject": subject, "issuer": issuer, "notAfter": JSONTime(expires), "groups": groups]
  }
}

extension AccessDecision {
  package var text: String {
    let verdict = isAllowed ? "allowed" : "denied"
    return rule.isEmpty ? "\(verdict): no rule applies" : "\(verdict) by \(rule)"
  }

  package var json: JSONObject {
    ["allowed": isAllowed, "rule": rule]
  }
}
