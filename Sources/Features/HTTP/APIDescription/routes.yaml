# The routes of the HTTP port. OpenAPIDocument adds the version, components.yaml, and the methods of log.proto.
openapi: 3.1.0
info:
  title: distlog
  description: >-
    The port listen.http. Any server takes any request. Streams follow the Durable Streams protocol. The paths that begin with
    /log.v1. are the unary methods of log.proto by the Connect protocol; they also take application/proto, and the field names of
    log.proto. A parameter, condition or member that a route cannot obey gets 400.
servers: [{url: ..}]
security: [{certificate: []}, {token: []}, {password: []}, {}]
paths:
  /v1/stream/{log}:
    parameters: [&log {$ref: "#/components/parameters/log"}]
    put:
      operationId: createStream
      tags: [Streams]
      summary: Create a log with the request's Content-Type
      parameters:
        - &closed {name: Stream-Closed, in: header, description: "`true` closes the log for good.", schema: &text {type: string}}
        - {name: Stream-TTL, in: header, description: Idle seconds until the log is deleted., schema: &count {type: integer, minimum: 0}}
        - {name: Stream-Expires-At, in: header, description: When the log is deleted (RFC 3339)., schema: *text}
        - {name: Distlog-Partitions, in: header, schema: *count}
        - {name: Distlog-Compact, in: header, description: "`true` keeps only the latest record of each key.", schema: *text}
        - {name: Distlog-Compact-After, in: header, description: A duration such as 10m., schema: *text}
        - {name: Distlog-Tombstone-Retention, in: header, description: A duration such as 7d., schema: *text}
        - {name: Distlog-Index, in: header, description: "`true` finds the records of a key or tag without a scan.", schema: *text}
      requestBody: &values
        description: One record of the log's content type. In a JSON log, each element of an array is a record.
        content: {application/json: {schema: {}}, "*/*": {}}
      responses:
        "200":
          description: The log exists with these settings.
          headers: &end
            Stream-Next-Offset: {required: true, description: Where to read on., schema: *text}
            Stream-Closed: &flag {schema: {type: string, enum: ["true"]}}
        "201": {description: The log is new., headers: {<<: *end, Location: {required: true, schema: *text}}}
        <<: &errors {4XX: {$ref: "#/components/responses/Problem"}, 5XX: {$ref: "#/components/responses/Problem"}}
    post:
      operationId: appendToStream
      tags: [Streams]
      summary: Append to a log, or close it
      parameters:
        - *closed
        - {name: Stream-Seq, in: header, description: Must sort after the log's last one., schema: {type: string, minLength: 1, maxLength: 128}}
        - &producerId {$ref: "#/components/parameters/producerId"}
        - &producerEpoch {$ref: "#/components/parameters/producerEpoch"}
        - &producerSeq {$ref: "#/components/parameters/producerSeq"}
      requestBody: *values
      responses:
        "200":
          description: A producer's new request is stored.
          headers: &written
            <<: [*end, &producer {Producer-Epoch: {schema: *count}, Producer-Seq: {schema: *count}}]
        "204": {description: The request is stored; that of a producer was before., headers: *written}
        <<: *errors
    get:
      operationId: readStream
      tags: [Streams]
      summary: Read or follow a log
      parameters:
        - {name: offset, in: query, description: "`-1` for the oldest record, `now`, or a Stream-Next-Offset.", schema: *text}
        - {name: time, in: query, description: Start at this time (RFC 3339)., schema: *text}
        - {name: tail, in: query, description: Start at the last so many records that match., schema: *count}
        - {name: live, in: query, schema: {type: string, enum: [long-poll, sse]}}
        - {name: cursor, in: query, description: "The last Stream-Cursor or, with `partitions`, a cursor's name.", schema: *text}
        - &timeout {name: timeout, in: query, description: In seconds., schema: {type: integer, minimum: 1, maximum: 300, default: 20}}
        - {name: limit, in: query, description: Most records in a response., schema: {type: integer, minimum: 1, maximum: 10000}}
        - {name: view, in: query, description: "Adds offset, time, key and headers.", schema: {type: string, enum: [records, ndjson]}}
        - {name: encoding, in: query, description: "With `view`: json, text or base64.", schema: *text}
        - &partitions {name: partitions, in: query, description: Means the whole topic., schema: {type: string, enum: [all]}}
        - {name: key, in: query, description: Only records with one of these keys or tags. Repeat it for several., schema: &texts {type: array, items: *text}}
        - {name: tag, in: query, description: Like `key`., schema: *texts}
        - {name: withTag, in: query, description: "Only records that also have this tag. Repeatable.", schema: {type: array, maxItems: 32, items: {type: string, minLength: 1}}}
        - {name: Distlog-Guard, in: header, description: "Read on after the history that returned it. 412 if that has changed.", schema: *text}
        - {name: backward, in: query, description: "Newest first, from the end or before `offset`.", schema: {type: boolean}}
        - {name: onLost, in: query, description: "With `partitions`: fail or skip at deleted records.", schema: *text}
        - {name: If-None-Match, in: header, schema: *text}
        - {name: Last-Event-ID, in: header, schema: *text}
      responses:
        "200":
          description: The values in the log's content type, the records in a view, or server-sent events.
          headers: &read
            Stream-Next-Offset: {description: Where to read on; missing with events., schema: *text}
            Stream-Up-To-Date: *flag
            Stream-Closed: *flag
            Stream-Cursor: {schema: *text}
            Stream-SSE-Data-Encoding: {schema: *text}
            ETag: {schema: *text}
            Distlog-Guard: {description: "With `key` or `tag` in one log: the guard of what was read. Keep the last page's; backward, the first's.", schema: *text}
            Distlog-Open-Transaction: {schema: *text}
            Distlog-Lost-Records: {schema: *count}
            Distlog-Partition: {schema: *count}
            Distlog-Partitions: {schema: *count}
          content:
            application/json: {schema: {type: array, items: {}}}
            application/vnd.distlog.records+json: {schema: {type: array, items: &record {$ref: "#/components/schemas/Record"}}}
            application/vnd.distlog.records+ndjson: {}
            text/event-stream: {}
            "*/*": {}
        "204": {description: A long poll has found no record., headers: *read}
        "304": {description: The ETag is still valid.}
        <<: *errors
    head:
      operationId: describeStream
      tags: [Streams]
      summary: Get a log's end and settings
      responses:
        "200":
          description: Content-Type is that of the log.
          headers:
            <<: *end
            Distlog-Start-Offset: {required: true, schema: *text}
            Distlog-Partitions: {schema: *count}
            Distlog-Compact: *flag
            Distlog-Index: *flag
            Stream-TTL: {schema: *count}
            Stream-Expires-At: {schema: *text}
        4XX: {description: The request is refused.}
        5XX: {description: The server cannot answer.}
    delete:
      operationId: deleteStream
      tags: [Streams]
      summary: Delete a log
      responses: {"204": {description: The log is deleted.}, <<: *errors}

  /v1/records/{log}:
    post:
      operationId: appendRecords
      tags: [Records]
      summary: Append records with keys and headers, all or none
      parameters:
        - *log
        - {name: expectedOffset, in: query, description: Append only if the log ends here., schema: *count}
        - {name: unchangedSince, in: query, description: Append only if no written key has a record at or after this offset; 0 for new keys., schema: *count}
        - {name: Distlog-Guard, in: header, description: "Append only if the history that returned it is unchanged. Separate several by commas.", schema: *text}
        - {name: partitioner, in: query, description: "Write by key: murmur2 or crc32.", schema: *text}
        - *producerId
        - *producerEpoch
        - *producerSeq
      requestBody:
        required: true
        description: One NewRecord on each line, up to 10,000. A record must not span lines.
        content: {application/json: {schema: {$ref: "#/components/schemas/NewRecord"}}, application/x-ndjson: {}}
      responses:
        "200":
          description: The records are stored.
          headers: *producer
          content: {application/json: {schema: {$ref: "#/components/schemas/Appended"}}}
        "204": {description: The producer's request was stored before., headers: *producer}
        "409": {$ref: "#/components/responses/Problem", description: "A guard, an id or another condition is in conflict with the log."}
        "412": {$ref: "#/components/responses/Problem", description: A guard is stale. Read the history again.}
        <<: *errors
  /v1/keys/{log}:
    get:
      operationId: readKey
      tags: [Records]
      summary: Get the latest record of a key
      parameters:
        - *log
        - {name: key, in: query, required: true, schema: {type: string, minLength: 1}}
        - {name: encoding, in: query, schema: {$ref: "#/components/schemas/Encoding"}}
        - *timeout
      responses: {"200": {description: The record., content: {application/json: {schema: *record}}}, <<: *errors}
  /:
    post:
      operationId: appendToDefault
      tags: [Records]
      summary: Append one record to the log default
      requestBody: {required: true, content: &single {application/json: {schema: {$ref: "#/components/schemas/SingleRecord"}}}}
      responses:
        "200":
          description: The record is stored.
          content: {application/json: {schema: {type: object, required: [offset], properties: {offset: *count}}}}
        <<: *errors
    get:
      operationId: readFromDefault
      tags: [Records]
      summary: Read one record of the log default
      parameters: [{name: offset, in: query, required: true, schema: *count}]
      responses: {"200": {description: The record., content: *single}, <<: *errors}

  /v1/groups/{name}/work:
    post:
      operationId: work
      tags: [Workers]
      summary: Commit a worker's results, and get its next records
      description: After no response, 429 or 5xx, send the same request again, to any server.
      parameters: [&name {name: name, in: path, required: true, schema: *text, example: billing}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/WorkRequest"}}}}
      responses:
        "200": {description: The next records., content: {application/json: {schema: {$ref: "#/components/schemas/Work"}}}}
        <<: *errors
  /v1/queues/{name}/work:
    post:
      operationId: workOnQueue
      tags: [Workers]
      summary: Store the results of a worker's jobs, and get its next ones
      description: As for a group. A record's id is its offset.
      parameters: [{<<: *name, example: emails}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/QueueWorkRequest"}}}}
      responses:
        "200": {description: The next jobs., content: {application/json: {schema: {$ref: "#/components/schemas/Work"}}}}
        <<: *errors

  /v1/cursors/{log}:
    get:
      operationId: readCursors
      tags: [Cursors]
      summary: List the cursors of a log, or of logs such as shop-*
      parameters:
        - *log
        - &prefix {name: prefix, in: query, schema: *text}
        - &after {name: after, in: query, description: The last name of the previous page., schema: *text}
        - {name: afterLog, in: query, description: "With several logs, the last one of the previous page.", schema: *text}
      responses:
        "200": {description: A page., content: {application/json: {schema: {$ref: "#/components/schemas/CursorPage"}}}}
        <<: *errors
  /v1/cursors/{log}/{name}:
    parameters: [*log, *name, *partitions]
    get:
      operationId: readCursor
      tags: [Cursors]
      summary: Get a cursor
      responses: &cursor
        "200": {description: The cursor., content: {application/json: {schema: {$ref: "#/components/schemas/Cursor"}}}}
        <<: *errors
    put:
      operationId: writeCursor
      tags: [Cursors]
      summary: Commit a cursor
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/CursorCommit"}}}}
      responses: *cursor
    delete:
      operationId: removeCursor
      tags: [Cursors]
      summary: Delete a cursor
      responses: {"204": {description: The cursor is deleted.}, <<: *errors}

  /v1/logs:
    get:
      operationId: showLogs
      tags: [Overview]
      summary: List logs with their cursors
      parameters:
        - *prefix
        - *after
        - {name: sort, in: query, schema: {type: string, enum: [name, records, bytes, written, -name, -records, -bytes, -written]}}
        - &skip {name: skip, in: query, schema: {type: integer, minimum: 0, maximum: 1000000000}}
        - &limit {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
        - *partitions
      responses:
        "200": {description: A page., content: {application/json: {schema: {$ref: "#/components/schemas/LogPage"}}}}
        <<: *errors
  /v1/consumers:
    get:
      operationId: showConsumers
      tags: [Overview]
      summary: List groups and cursors
      parameters: [*prefix, {name: topic, in: query, schema: {type: string}}, *skip, *limit, *partitions]
      responses:
        "200": {description: A page., content: {application/json: {schema: {$ref: "#/components/schemas/ConsumerPage"}}}}
        <<: *errors
  /v1/group:
    get:
      operationId: showGroup
      tags: [Overview]
      summary: Get a group with its members and blocked slots
      parameters: [{<<: *name, in: query}]
      responses:
        "200": {description: The group., content: {application/json: {schema: {$ref: "#/components/schemas/Consumer"}}}}
        <<: *errors
  /v1/letters:
    get:
      operationId: showLetters
      tags: [Overview]
      summary: Get the offsets of a group's dead letters that wait, or are redriven and may be unhandled
      parameters:
        - {name: group, in: query, required: true, schema: {type: string}}
        - {name: log, in: query, required: true, schema: {type: string}}
        - {name: from, in: query, schema: {type: integer, minimum: 0}}
        - {name: to, in: query, description: The offset after the last one., schema: {type: integer, minimum: 0}}
      responses:
        "200":
          description: Ranges of offsets, each without its `to`.
          content:
            application/json:
              schema:
                type: object
                required: [waiting, redriving]
                properties:
                  waiting: &offsetRanges
                    type: array
                    items: {type: object, required: [from, to], properties: {from: {type: integer}, to: {type: integer}}}
                  redriving: *offsetRanges
        <<: *errors
  /v1/cluster:
    get:
      operationId: showCluster
      tags: [Overview]
      summary: Get the servers and alarms
      responses:
        "200": {description: The cluster., content: {application/json: {schema: {$ref: "#/components/schemas/Cluster"}}}}
        <<: *errors
  /v1/whoami:
    get:
      operationId: showCaller
      tags: [Overview]
      summary: Get the caller's name in the access rules
      responses:
        "200": {description: The caller., content: {application/json: {schema: {$ref: "#/components/schemas/Caller"}}}}
        <<: *errors

  /v1/openapi.json:
    get:
      operationId: showDescription
      tags: [Server]
      responses: {"200": {description: This document., content: {application/json: {schema: {type: object}}}}, <<: *errors}
  /metrics:
    get:
      operationId: showMetrics
      tags: [Server]
      responses: {"200": {description: Metrics for Prometheus., content: &plain {text/plain: {schema: *text}}}, <<: *errors}
  /ui:
    get:
      <<: &open {tags: [Server], security: []}
      operationId: showPage
      responses: {"200": {description: The web console., content: {text/html: {}}}, <<: *errors}
    head: &head {<<: *open, responses: {default: {description: The status of GET.}}}
  /livez:
    get:
      <<: *open
      operationId: probeLiveness
      responses: {"200": {description: The server runs., content: *plain}, <<: *errors}
    head: *head
  /readyz:
    get:
      <<: *open
      operationId: probeReadiness
      parameters: [{name: verbose, in: query, description: List all checks., schema: *text}]
      responses:
        "200": {description: The server is ready., content: *plain}
        "503": {description: The checks that fail., content: *plain}
        <<: *errors
    head: *head
  /leader:
    get:
      <<: *open
      operationId: probeLeadership
      responses:
        "200": {description: This server leads., content: *plain}
        "503": {description: "Another server leads, or none.", content: *plain}
        <<: *errors
    head: *head
  /version:
    get:
      <<: *open
      operationId: showVersion
      responses: {"200": {description: The server's version., content: *plain}, <<: *errors}
    head: *head
