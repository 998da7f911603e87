openapi: 3.0.3
info:
  title: jlq
  version: "1"
  description: |
    The HTTP API of `jlq serve`. Ranges, times and filters have the syntax of the command line; see
    `jlq help offsets`, `jlq help time` and `jlq help filter`. An unknown query parameter is an error.
    Parameters belong in the query string. An operation without a `requestBody` refuses a body with the status 400, unless that is empty, `{}` or `null`.

    A cursor is a position between records, written as PARTITION:OFFSET pairs, such as `0:15,1:20`. Reading
    forward starts at each offset, and reading in reverse starts before it. A log outside a topic is partition 0.
    A rotated, compressed or framed log has a number from 1 to 9999 instead, which changes with each rotation.

    A position is an opaque cursor that also identifies the history of the log. It is accepted wherever a cursor is.
    If the log was replaced or restored since, the status is 409, and the error has a `reason`.

    Log shippers use their own protocols, which docs/13-ingest.md describes: `POST /v1/logs` (OTLP), `POST /loki/api/v1/push`,
    and `POST /_bulk`, `/INDEX/_bulk`, `/INDEX/_doc` or `/INDEX/events`. These store in the log `inbox`, or in NAME under
    the prefix `/ingest/NAME`. docs/reference/http-api.md lists the probes that the server answers, such as `GET /_license`.
    The shipper's time replaces a logger's time without a zone if the two agree in UTC, or if all entries of that source in the
    request agree on one offset. If a record keeps such a time although it differs, the response has its usual status and the header `Jlq-Warning`,
    with a quoted message. OTLP also has the message in a partial success that rejects no record.
  license: {name: Apache-2.0}
security:
  - token: []
paths:
  /healthz:
    get:
      summary: Check that the server is running
      operationId: health
      security: []
      responses:
        "200": {description: "The text `ok`.", content: {text/plain: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /openapi.yaml:
    get:
      summary: Get this file
      operationId: openapi
      security: []
      responses:
        "200": {description: The description of the API., content: {application/yaml: {}}}
        default: {$ref: "#/components/responses/Error"}
  /metrics:
    get:
      summary: Get metrics for Prometheus
      operationId: metrics
      responses:
        "200": {description: The text exposition format., content: {text/plain: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/access:
    get:
      summary: Find out whether the token can make changes
      operationId: access
      responses:
        "200":
          description: The permissions of the token.
          content:
            application/json:
              schema:
                type: object
                required: [write]
                properties:
                  write: {type: boolean}
                  reason: {type: string, description: Why changes are refused.}
        default: {$ref: "#/components/responses/Error"}
  /v1/alerts:
    get:
      summary: List alert rules, their state and recent notifications
      operationId: alerts
      responses:
        "200": {description: The lists are empty without `--alerts`., content: {application/json: {schema: {$ref: "#/components/schemas/Alerts"}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs:
    get:
      summary: List the logs
      operationId: listLogs
      responses:
        "200":
          description: The logs, by name.
          content:
            application/json:
              schema:
                type: object
                required: [logs]
                properties:
                  logs: {type: array, items: {$ref: "#/components/schemas/Log"}}
        default: {$ref: "#/components/responses/Error"}
  /v1/search:
    get:
      summary: Count the matches in each log, and get the newest matches of all logs
      description: If a log cannot be searched, the request fails with that log's error, unless you pass `on_bad=skip`. A log without timestamps is only reported, if another has some.
      operationId: search
      parameters: [
        {$ref: "#/components/parameters/where"}, {$ref: "#/components/parameters/filter"}, {$ref: "#/components/parameters/level"},
        {$ref: "#/components/parameters/grep"}, {$ref: "#/components/parameters/fixed"}, {$ref: "#/components/parameters/ignore_case"},
        {$ref: "#/components/parameters/decoded"},
        {$ref: "#/components/parameters/since"}, {$ref: "#/components/parameters/until"},
        {$ref: "#/components/parameters/time_field"}, {$ref: "#/components/parameters/time_layout"}, {$ref: "#/components/parameters/zone"}, {$ref: "#/components/parameters/record_zone"}, {$ref: "#/components/parameters/now"}, {$ref: "#/components/parameters/scan"},
        {$ref: "#/components/parameters/on_bad"}, {$ref: "#/components/parameters/on_mismatch"}, {$ref: "#/components/parameters/truncate"},
        {$ref: "#/components/parameters/summary"},
        {name: logs, in: query, description: "A name, or a pattern such as `nginx/*`. `*` also matches slashes. The status is 404 if no log matches.", schema: {type: string}},
        {name: limit, in: query, description: The maximum number of records to return. A response also ends after 4 MiB., schema: {type: integer, minimum: 0, maximum: 10000, default: 100}}]
      responses:
        "200":
          description: The result covers the logs that did not fail. `warnings` names the fields of the filter that no searched log has.
          content:
            application/json:
              schema:
                allOf: [{$ref: "#/components/schemas/Notes"}]
                required: [count, searched, failed, warned, logs, problems, records]
                properties:
                  count: {type: integer, description: All matches.}
                  searched: {type: integer, description: The logs that were read to their end.}
                  failed: {type: integer, description: The logs that could not be searched. Without `on_bad=skip` these are only logs without timestamps.}
                  warned: {type: integer, description: The searched logs that have warnings.}
                  affected: {type: integer, description: The searched logs that have a notice with `affects_result`.}
                  logs: {type: array, description: "The logs with matches, by name. `untimed` counts the matches without a time.", items: {required: [name, count], properties: {name: {type: string}, count: {type: integer}, untimed: {type: integer}}}}
                  problems: {type: array, description: "The first 20 logs of each of `failed`, `warned` and `affected`.", items: {allOf: [{$ref: "#/components/schemas/Notes"}], required: [name], properties: {name: {type: string}, error: {type: string}}}}
                  records: {type: array, description: "Newest first, and then those without a time.", items: {allOf: [{$ref: "#/components/schemas/Entry"}], required: [log], properties: {log: {type: string}}}}
                  filter: {$ref: "#/components/schemas/FilterParts"}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}:
    parameters: [{$ref: "#/components/parameters/log"}]
    get:
      summary: Get the size, rate and groups of a log
      operationId: getLog
      responses:
        "200": {description: The log., content: {application/json: {schema: {$ref: "#/components/schemas/Log"}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/stat:
    parameters: [{$ref: "#/components/parameters/log"}]
    get:
      summary: Get segments, record sizes, the audit checkpoint and problems
      description: The `id` of a partition identifies it and its copies. On a cluster, each partition has a `stream` with its leader and replicas, and no segments or record sizes. `bucket` gives the replicas of the topics and groups. In object storage, `archive` gives the number and size of the objects instead.
      operationId: stat
      responses:
        "200": {description: The output of `jlq stat --json`., content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/records:
    parameters: [{$ref: "#/components/parameters/log"}]
    get:
      summary: Stream or follow records
      operationId: readRecords
      description: |
        The response is the stored lines. If the query fails after the first record, the server sends a line that
        starts with `error:` and breaks the connection, so the client reports an incomplete response.

        An erased record is a blank line, which a filter, a search, a sort, a time range or `on_bad=skip` omits. If `offset`
        is a range of only that record, such as `42:43`, the status is 410 with the reason `erased`.

        With `follow=true` or `Accept: text/event-stream`, the response is server-sent events. It starts at the end of
        the log unless `offset`, `since`, `cursor` or `Last-Event-ID` is set. Each record is an unnamed event. Its ID is the
        record's offset, with a checksum in a plain file, or a cursor in a topic. The named events have JSON data: `ready` comes first, `warning` has
        a Notice in `notice` and its message in `warning`, `end` follows the last of `limit` records, and `error` ends the stream.
        After each batch, the ID of a `position` event is the position, which an EventSource sends back when it reconnects.
      parameters:
        - {$ref: "#/components/parameters/offset"}
        - {$ref: "#/components/parameters/where"}
        - {$ref: "#/components/parameters/filter"}
        - {$ref: "#/components/parameters/level"}
        - {$ref: "#/components/parameters/grep"}
        - {$ref: "#/components/parameters/fixed"}
        - {$ref: "#/components/parameters/ignore_case"}
        - {$ref: "#/components/parameters/decoded"}
        - {$ref: "#/components/parameters/latest"}
        - {$ref: "#/components/parameters/related"}
        - {$ref: "#/components/parameters/since"}
        - {$ref: "#/components/parameters/until"}
        - {$ref: "#/components/parameters/time_field"}
        - {$ref: "#/components/parameters/time_layout"}
        - {$ref: "#/components/parameters/zone"}
        - {$ref: "#/components/parameters/record_zone"}
        - {$ref: "#/components/parameters/now"}
        - {$ref: "#/components/parameters/scan"}
        - {$ref: "#/components/parameters/on_bad"}
        - {$ref: "#/components/parameters/on_mismatch"}
        - {$ref: "#/components/parameters/input"}
        - {$ref: "#/components/parameters/order"}
        - {$ref: "#/components/parameters/reverse"}
        - {$ref: "#/components/parameters/sort"}
        - {name: limit, in: query, description: The maximum number of records to return. The default is all., schema: {type: integer, minimum: 0}}
        - {name: follow, in: query, description: Wait for new records and send events., schema: {type: boolean}}
        - {name: cursor, in: query, description: Where to start following. It replaces `since` and the start of `offset`., schema: {type: string}}
        - {name: positions, in: query, description: "If true, the ID of each event is a position. With either value, there are no `position` events.", schema: {type: boolean}}
        - {name: entries, in: query, description: Make the data of each event an Entry instead of the stored line., schema: {type: boolean}}
        - {$ref: "#/components/parameters/truncate"}
        - {name: Last-Event-ID, in: header, description: Resume after this event. It replaces `cursor`., schema: {type: string}}
      responses:
        "200":
          description: The records. For each notice, the trailer `Jlq-Notice` has its JSON, and the trailer `Jlq-Warning` has its quoted message.
          headers:
            Jlq-Notice: {description: "The same as the trailer, if the body has at most 32 KiB.", schema: {type: string}}
          content:
            application/x-ndjson: {}
            text/event-stream: {}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Append records
      operationId: appendRecords
      description: |
        The body is one JSON value per line, optionally with `Content-Encoding: gzip`, `deflate` (a zlib stream,
        also under the name `zlib`), `snappy` (one block) or `zstd`. The response is sent once
        all records are durable. If a line is invalid, the status is 400 and nothing is stored, unless `on_bad` or `wrap_text`
        is set. An append token is sufficient. A log that does not exist is created: a plain file if the name ends in .jsonl, .ndjson or .records, otherwise a partition.

        On a cluster, a new log is always a partition, and only each batch of up to 1,000 records is atomic. The records
        of other producers can come between batches; see `runs`. A record above the cluster's `max_payload` gives 413.
      parameters:
        - name: Idempotency-Key
          in: header
          description: |
            Makes the request safe to repeat. A repeat stores only the records that are missing, and returns all offsets that the log remembers.
            Other records under the same key give 422. The key has 1 to 255 bytes, and may be a quoted string. A partition
            remembers at least its last 100,000 keys. A plain file gives 400.
          schema: {type: string, minLength: 1}
        - {name: atomic, in: query, description: "Store all records at consecutive offsets or none, even after a crash. More than 32 MiB of records give 413. A plain file, records for several partitions, or more than 1,000 records on a cluster give 400.", schema: {type: boolean}}
        - {name: expect, in: query, description: Store nothing and return 409 unless the first record gets this offset. A repeat of an `Idempotency-Key` succeeds anyway. A topic also requires `partition`., schema: {type: integer, minimum: 0}}
        - {name: key, in: query, description: The field whose value selects the partition of a topic. The default is round-robin. It cannot be combined with `partition` or `expect`., schema: {type: string}}
        - {name: partition, in: query, description: The partition of a topic that receives all records., schema: {type: integer, minimum: 0}}
        - {name: input, in: query, description: "`array` stores the elements of a JSON array, which may be the only member of an object, as in `{\"logs\":[…]}`. `lines` stores each line as one record. So does the default, which also warns if the first line holds an array of objects.", schema: {type: string, enum: [lines, array]}}
        - {name: on_bad, in: query, description: "`skip` stores the valid lines, and counts the others in `skipped`. Blank lines are ignored, but an explicit `fail` rejects one before a record.", schema: {type: string, enum: [fail, skip]}}
        - {name: wrap_text, in: query, description: "Store a line that is not JSON as `{\"time\":…,\"msg\":…}`, as `jlq append --wrap-text` does.", schema: {type: boolean}}
      # With application/json in this list, a generated client would encode all lines as one JSON string.
      requestBody:
        required: true
        description: The lines, with any content type.
        content: {text/plain: {schema: {type: string}}, application/x-ndjson: {}, "*/*": {}}
      responses:
        "200":
          description: The records are durable.
          headers:
            Idempotent-Replayed: {description: Present if earlier requests with the same `Idempotency-Key` had stored all records., schema: {type: boolean, enum: [true]}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Stored"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/page:
    parameters: [{$ref: "#/components/parameters/log"}]
    get:
      summary: Get a page of records with their IDs
      operationId: readPage
      parameters:
        - {$ref: "#/components/parameters/offset"}
        - {$ref: "#/components/parameters/where"}
        - {$ref: "#/components/parameters/filter"}
        - {$ref: "#/components/parameters/level"}
        - {$ref: "#/components/parameters/grep"}
        - {$ref: "#/components/parameters/fixed"}
        - {$ref: "#/components/parameters/ignore_case"}
        - {$ref: "#/components/parameters/decoded"}
        - {$ref: "#/components/parameters/latest"}
        - {$ref: "#/components/parameters/related"}
        - {$ref: "#/components/parameters/since"}
        - {$ref: "#/components/parameters/until"}
        - {$ref: "#/components/parameters/time_field"}
        - {$ref: "#/components/parameters/time_layout"}
        - {$ref: "#/components/parameters/zone"}
        - {$ref: "#/components/parameters/record_zone"}
        - {$ref: "#/components/parameters/now"}
        - {$ref: "#/components/parameters/scan"}
        - {$ref: "#/components/parameters/on_bad"}
        - {$ref: "#/components/parameters/on_mismatch"}
        - {$ref: "#/components/parameters/order"}
        - {$ref: "#/components/parameters/reverse"}
        - {$ref: "#/components/parameters/sort"}
        - {name: limit, in: query, description: The maximum number of records to return. A page also ends after 4 MiB., schema: {type: integer, minimum: 0, maximum: 10000, default: 100}}
        - {name: cursor, in: query, description: "Where to start within the selected records. `@TIME` is the position of a time in each partition.", schema: {type: string}}
        - {$ref: "#/components/parameters/truncate"}
        - {$ref: "#/components/parameters/summary"}
        - {name: column, in: query, description: "A field, such as `.usage.ms` or `.content[].type`, whose values each Entry gets in `columns`. They come from the whole record, whatever `truncate` is. The parameter can be repeated.", schema: {type: array, maxItems: 100, items: {type: string}}}
      responses:
        "200":
          description: The records in reading order.
          content:
            application/json:
              schema:
                allOf:
                  - {$ref: "#/components/schemas/Notes"}
                  - type: object
                    required: [records, start, end, start_position, end_position, more, now]
                    properties:
                      records: {type: array, items: {$ref: "#/components/schemas/Entry"}}
                      start: {type: string, description: The cursor at which reading started. It continues in the other direction.}
                      end: {type: string, description: The cursor of the next page.}
                      start_position: {type: string, description: "`start` as a position."}
                      end_position: {type: string, description: "`end` as a position. Pass it as the `cursor` of the next page."}
                      more: {type: boolean, description: The page ended before the end of the range. The next page can be empty.}
                      now: {type: string, format: date-time, description: The time from which relative times were counted.}
                      filter: {$ref: "#/components/schemas/FilterParts"}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/count:
    parameters: [{$ref: "#/components/parameters/log"}]
    get:
      summary: Count records, in total or by field and time
      operationId: count
      parameters:
        - {$ref: "#/components/parameters/offset"}
        - {$ref: "#/components/parameters/where"}
        - {$ref: "#/components/parameters/filter"}
        - {$ref: "#/components/parameters/level"}
        - {$ref: "#/components/parameters/grep"}
        - {$ref: "#/components/parameters/fixed"}
        - {$ref: "#/components/parameters/ignore_case"}
        - {$ref: "#/components/parameters/decoded"}
        - {$ref: "#/components/parameters/latest"}
        - {$ref: "#/components/parameters/related"}
        - {$ref: "#/components/parameters/since"}
        - {$ref: "#/components/parameters/until"}
        - {$ref: "#/components/parameters/time_field"}
        - {$ref: "#/components/parameters/time_layout"}
        - {$ref: "#/components/parameters/zone"}
        - {$ref: "#/components/parameters/record_zone"}
        - {$ref: "#/components/parameters/now"}
        - {$ref: "#/components/parameters/scan"}
        - {$ref: "#/components/parameters/on_bad"}
        - {$ref: "#/components/parameters/on_mismatch"}
        - {$ref: "#/components/parameters/input"}
        - {name: before, in: query, description: "Count only the records before this cursor, such as the `end_position` of a page. It cannot be combined with `input`.", schema: {type: string}}
        - {name: by, in: query, description: "Fields to group by, such as `level(),user.id`, `pattern()` or `items[].name`.", schema: {type: string}}
        - {name: every, in: query, description: "The length of time buckets, such as `5m` or `1d`.", schema: {type: string}}
        - {name: top, in: query, description: Keep only this many of the largest groups., schema: {type: integer, minimum: 0}}
        - {name: stats, in: query, description: "Add the sum, min, mean, max and percentiles of these fields, such as `ms` or `usage.in,usage.out`. With several, the columns have names such as `usage.in_sum`. Above 524,288 numbers in all groups and fields together, a group may have estimated percentiles and the key `percentiles_estimated`, or `FIELD_percentiles_estimated`.", schema: {type: string}}
        - {name: distinct, in: query, description: "Add the number of distinct values of this field. Above 524,288 values in all groups together, a group may have an estimate and the key `distinct_estimated`.", schema: {type: string}}
        - {name: share, in: query, description: "Add the fraction of each group that matches this filter, which is as in `where`, from 0 to 1.", schema: {type: string}}
        - {name: sample, in: query, description: Count only this random fraction of the records. The counts are not scaled., schema: {type: number, minimum: 0, maximum: 1}}
      responses:
        "200":
          description: The counts.
          content:
            application/json:
              schema:
                allOf:
                  - {$ref: "#/components/schemas/Notes"}
                  - type: object
                    required: [count]
                    properties:
                      count: {type: integer, description: The selected records.}
                      elements: {type: integer, description: "The counted array elements, if `by` has `[]`."}
                      columns: {type: array, items: {type: string}, description: The keys of a group in order.}
                      groups: {type: array, items: {type: object}, description: "With `by`, `every`, `stats`, `distinct` or `share`: the rows of `jlq count --json`."}
                      omitted: {type: integer, description: Groups that `top` removed.}
                      filter: {$ref: "#/components/schemas/FilterParts"}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/fields:
    parameters: [{$ref: "#/components/parameters/log"}]
    get:
      summary: Describe the fields of the last matching records
      operationId: fields
      parameters:
        - {$ref: "#/components/parameters/offset"}
        - {$ref: "#/components/parameters/where"}
        - {$ref: "#/components/parameters/filter"}
        - {$ref: "#/components/parameters/level"}
        - {$ref: "#/components/parameters/grep"}
        - {$ref: "#/components/parameters/fixed"}
        - {$ref: "#/components/parameters/ignore_case"}
        - {$ref: "#/components/parameters/decoded"}
        - {$ref: "#/components/parameters/latest"}
        - {$ref: "#/components/parameters/related"}
        - {$ref: "#/components/parameters/since"}
        - {$ref: "#/components/parameters/until"}
        - {$ref: "#/components/parameters/time_field"}
        - {$ref: "#/components/parameters/time_layout"}
        - {$ref: "#/components/parameters/zone"}
        - {$ref: "#/components/parameters/record_zone"}
        - {$ref: "#/components/parameters/now"}
        - {$ref: "#/components/parameters/scan"}
        - {$ref: "#/components/parameters/on_bad"}
        - {$ref: "#/components/parameters/on_mismatch"}
        - {$ref: "#/components/parameters/input"}
        - {name: limit, in: query, description: The number of records to examine., schema: {type: integer, minimum: 0, maximum: 100000, default: 2000}}
      responses:
        "200": {description: The output of `jlq stat --fields --json`., content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/Notes"}], type: object, required: [records, fields]}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/groups/{group}:
    parameters: [{$ref: "#/components/parameters/log"}, {$ref: "#/components/parameters/group"}]
    get:
      summary: Get the progress, members and lag history of a group
      operationId: getGroup
      responses:
        "200":
          description: The group.
          content:
            application/json:
              schema:
                allOf:
                  - {$ref: "#/components/schemas/Group"}
                  - type: object
                    required: [partitions, members, history]
                    properties:
                      partitions: {type: array, items: {type: object}, description: The rows of `jlq group show --json`.}
                      members:
                        type: array
                        items:
                          type: object
                          properties:
                            id: {type: string}
                            name: {type: string}
                            pid: {type: integer}
                            host: {type: string}
                            since: {type: string, format: date-time}
                      history:
                        type: array
                        description: The last 720 measurements since the server started, oldest first.
                        items:
                          type: object
                          required: [time, lag]
                          properties:
                            time: {type: string, format: date-time}
                            lag: {type: integer}
        default: {$ref: "#/components/responses/Error"}
    delete:
      summary: Delete a group
      operationId: deleteGroup
      description: >-
        Its offsets are deleted, and its dead letters are kept. The status is 409 while the group has a member. The server is one
        until no message is leased and no client has used the group for ten seconds.
      responses:
        "200":
          description: The group as it was. `partitions` has the rows of `jlq group show --json`.
          content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/Group"}, {type: object, required: [partitions]}]}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/groups/{group}/fetch:
    parameters: [{$ref: "#/components/parameters/log"}, {$ref: "#/components/parameters/group"}]
    post:
      summary: Lease the next messages of a group
      operationId: fetch
      description: |
        A message that is neither acked nor nacked before its lease ends counts as nacked. After `--max-attempts` it
        becomes a dead letter, unless the group is ordered. A retry is alone in its response. Each partition has at most 1,024 unfinished messages. The first fetch creates the group.
      parameters:
        - {name: limit, in: query, description: The maximum number of messages to return. A response also ends after 4 MiB., schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
        - {name: wait, in: query, description: "How long to wait for the first message, up to `5m`. The rotation of a plain file can add up to 30 seconds.", schema: {type: string, default: 20s}}
        - {name: lease, in: query, description: "How long the client has to answer, up to `12h`.", schema: {type: string, default: 30s}}
        - name: ordered
          in: query
          description: |
            Lease the messages of one partition, and deliver no more of it until they are finished. A retry comes first.
            After the last attempt of a record, one fetch gets 409 with the reason `stuck`, and the next delivers that record again.
            A nack with `dead` skips it. A fetch also stops before a gap, until the group is moved.
            `true` makes the group ordered until it is deleted, and `false` suspends that. The default is the group's mode.
            The status is 409 while other clients fetch for the group in the other mode.
          schema: {type: boolean}
        - name: on_mismatch
          in: query
          description: |
            `fail` stops a partition before a block that does not match its checksum. `warn` delivers its records with a notice.
            The status is 409 while a client that passed the other value waits for or holds a message of the group.
          schema: {type: string, enum: [fail, warn], default: fail}
        - {name: start, in: query, description: "Where a new group starts: `start`, `end`, N, -N or @TIME.", schema: {type: string, default: start}}
      responses:
        "200":
          description: The messages. The list is empty if none arrived in time.
          content:
            application/json:
              schema:
                allOf: [{$ref: "#/components/schemas/Notes"}]
                required: [messages]
                properties:
                  messages:
                    type: array
                    items:
                      type: object
                      required: [receipt, id, partition, offset, attempts]
                      properties:
                        receipt: {type: string, description: Identifies this delivery in later requests.}
                        id: {type: string}
                        partition: {type: integer}
                        offset: {type: integer}
                        attempts: {type: integer}
                        record: {nullable: true, description: "The record, if it is valid JSON."}
                        record_b64: {type: string, format: byte, description: The record otherwise.}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/groups/{group}/ack:
    parameters: [{$ref: "#/components/parameters/log"}, {$ref: "#/components/parameters/group"}]
    post:
      summary: Mark messages as processed
      operationId: ack
      description: |
        The response is sent once the acks are durable. If some leases have ended, the status is 409 and the other messages are acked.
        If the ack leaves out an earlier message of an ordered batch, the status is 409 and nothing is acked.
      requestBody: {$ref: "#/components/requestBodies/Receipts"}
      responses:
        "200": {$ref: "#/components/responses/Count"}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/groups/{group}/renew:
    parameters: [{$ref: "#/components/parameters/log"}, {$ref: "#/components/parameters/group"}]
    post:
      summary: Extend the leases of messages
      operationId: renew
      description: If some leases have ended, the status is 409 and the others are renewed.
      parameters:
        - {name: lease, in: query, description: "How long the leases last from now, up to `12h`. The default is the `lease` of their fetch.", schema: {type: string}}
      requestBody: {$ref: "#/components/requestBodies/Receipts"}
      responses:
        "200": {$ref: "#/components/responses/Count"}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/groups/{group}/nack:
    parameters: [{$ref: "#/components/parameters/log"}, {$ref: "#/components/parameters/group"}]
    post:
      summary: Report that messages failed, so that they are retried
      operationId: nack
      description: Without `dead`, this also ends the leases of the later messages of an ordered batch, which costs them no attempt.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [receipts]
              properties:
                receipts: {type: array, items: {type: string}}
                error: {type: string, description: The reason to store in a dead letter.}
                dead: {type: boolean, description: Write dead letters without further attempts.}
      responses:
        "200": {$ref: "#/components/responses/Count"}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/groups/{group}/seek:
    parameters: [{$ref: "#/components/parameters/log"}, {$ref: "#/components/parameters/group"}]
    post:
      summary: Set the offsets of a group, as `jlq group reset` does
      operationId: seek
      description: >-
        All leases end. The status is 409 while a consumer outside this server holds one of the partitions.
        Pass either `to`, or a body with the `plan` of a dry run. A plan sets the offsets of that dry run, even if more records have arrived.
        It is refused with 409 if the log was rotated or replaced since, or if the group was moved back so that it would skip more records.
      requestBody:
        content: {application/json: {schema: {type: object, properties: {plan: {type: object}}}}}
      parameters:
        - {name: to, in: query, description: "`start`, `end`, N, -N or @TIME. A prefix such as `orders-0@` selects one partition.", schema: {type: string}}
        - {name: create, in: query, description: Create the group if it does not exist., schema: {type: boolean}}
        - {$ref: "#/components/parameters/dry_run"}
        - {$ref: "#/components/parameters/time_field"}
        - {$ref: "#/components/parameters/time_layout"}
        - {$ref: "#/components/parameters/zone"}
        - {$ref: "#/components/parameters/record_zone"}
        - {$ref: "#/components/parameters/scan"}
      responses:
        "200":
          description: The old and new offsets.
          content:
            application/json:
              schema:
                allOf: [{$ref: "#/components/schemas/Notes"}]
                required: [moved]
                properties:
                  plan: {type: object, description: Only in a dry run. Its content is opaque.}
                  moved:
                    type: array
                    items:
                      type: object
                      required: [partition, from, to]
                      properties:
                        partition: {type: integer}
                        from: {type: integer}
                        to: {type: integer}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/groups/{group}/dead:
    parameters: [{$ref: "#/components/parameters/log"}, {$ref: "#/components/parameters/group"}]
    get:
      summary: List pending dead letters
      operationId: listDead
      parameters:
        - {name: limit, in: query, description: The maximum number of dead letters to return. A response also ends after 4 MiB., schema: {type: integer, minimum: 0, maximum: 10000, default: 100}}
        - {name: skip, in: query, description: The number of dead letters to omit at the start., schema: {type: integer, minimum: 0}}
      responses:
        "200":
          description: The dead letters, by partition and then oldest first.
          content:
            application/json:
              schema:
                allOf: [{$ref: "#/components/schemas/Notes"}]
                required: [count, dead]
                properties:
                  count: {type: integer, description: All pending dead letters.}
                  through: {type: object, additionalProperties: {type: integer}, description: "The `number` of each partition's last pending dead letter, whatever `limit` is."}
                  dead: {type: array, items: {type: object}, description: "The rows of `jlq dead list --json`. `name` identifies a dead letter, and its record's ID is `partition`@`offset`."}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/groups/{group}/dead/redrive:
    parameters: [{$ref: "#/components/parameters/log"}, {$ref: "#/components/parameters/group"}]
    post:
      summary: Deliver dead letters to the group again
      operationId: redriveDead
      requestBody: {$ref: "#/components/requestBodies/DeadLetters"}
      responses:
        "200": {$ref: "#/components/responses/Count"}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/groups/{group}/dead/skip:
    parameters: [{$ref: "#/components/parameters/log"}, {$ref: "#/components/parameters/group"}]
    post:
      summary: Dismiss dead letters without delivering them
      operationId: skipDead
      description: This also stops their redrive. Only a message that a client has already fetched can still be processed.
      requestBody: {$ref: "#/components/requestBodies/DeadLetters"}
      responses:
        "200": {$ref: "#/components/responses/Count"}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/topic:
    parameters: [{$ref: "#/components/parameters/log"}]
    post:
      summary: Create a topic
      operationId: createTopic
      description: The topic gets the signing key and the retention of new logs. The status is 409 if the name is taken, or the server has `--max-logs` logs.
      parameters:
        - {name: partitions, in: query, schema: {type: integer, minimum: 1, maximum: 10000, default: 1}}
      responses:
        "200": {$ref: "#/components/responses/Topic"}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/partitions:
    parameters: [{$ref: "#/components/parameters/log"}]
    post:
      summary: Add partitions to a topic
      operationId: addPartitions
      description: Most keys then map to a different partition.
      parameters:
        - {name: count, in: query, schema: {type: integer, minimum: 1, maximum: 10000, default: 1}}
      responses:
        "200": {$ref: "#/components/responses/Topic"}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/partitions/{partition}:
    parameters: [{$ref: "#/components/parameters/log"}, {$ref: "#/components/parameters/partition"}]
    delete:
      summary: Delete a partition of a topic and its records
      operationId: deletePartition
      description: The status is 409 unless the partition is hidden from everyone, is consumed by every group and has no pending dead letters, or `force` is set.
      parameters:
        - {$ref: "#/components/parameters/dry_run"}
        - {name: force, in: query, schema: {type: boolean}}
        - {name: plan, in: query, description: "The `plan` of a dry run. The status is 409 if records have arrived since, or the objections have changed, even with `force`.", schema: {type: string}}
      responses:
        "200": {description: "The output of `jlq topic delete --json`, and `plan`.", content: {application/json: {schema: {type: object, required: [done, partitions, plan], properties: {plan: {type: string}}}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/partitions/{partition}/hide:
    parameters: [{$ref: "#/components/parameters/log"}, {$ref: "#/components/parameters/partition"}]
    post:
      summary: Hide a partition of a topic
      operationId: hidePartition
      parameters: [{$ref: "#/components/parameters/from"}]
      responses:
        "200": {$ref: "#/components/responses/Topic"}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/partitions/{partition}/unhide:
    parameters: [{$ref: "#/components/parameters/log"}, {$ref: "#/components/parameters/partition"}]
    post:
      summary: Make a hidden partition visible
      operationId: unhidePartition
      parameters: [{$ref: "#/components/parameters/from"}]
      responses:
        "200": {$ref: "#/components/responses/Topic"}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/audit:
    parameters: [{$ref: "#/components/parameters/log"}]
    get:
      summary: Verify an audit log against the key that the log names
      operationId: verifyAudit
      description: |
        This reads the whole log, and waits for a running writer to sign the last lines, as `jlq verify` does.
        The server has no public key, so the result does not show who signed the log; `jlq verify --public-key` does.
      responses:
        "200":
          description: The result, whether or not the log passed.
          content:
            application/json:
              schema:
                type: object
                required: [ok, problems, strict_ok, caveat, findings, omitted, partitions]
                properties:
                  ok: {type: boolean, description: "The signed records are intact, and the log has no unauthorized change, such as a trim or an added line."}
                  problems: {type: array, items: {type: string}, description: The first 100 reasons why `ok` is false.}
                  strict_ok: {type: boolean, description: The same as `ok`.}
                  caveat: {type: string, description: A sentence that says so.}
                  findings: {type: array, items: {type: object}, description: "The first 1,000 problems and notes, with the keys of `jlq verify --json`."}
                  omitted: {type: integer, description: The number of further findings.}
                  partitions: {type: array, items: {type: object}, description: The JSON form of audit.PartitionReport.}
        default: {$ref: "#/components/responses/Error"}
  /v1/logs/{log}/proof:
    parameters: [{$ref: "#/components/parameters/log"}]
    get:
      summary: Get the proof that a record is in an audit log
      operationId: proof
      parameters:
        - {name: offset, in: query, required: true, description: "One record, such as `42`, `-1` or `orders-0@42`.", schema: {type: string}}
      responses:
        "200": {description: A proof for `jlq audit check`., content: {text/plain: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
components:
  securitySchemes:
    # Basic is not listed as an alternative, because some generated clients would send it in place of the Bearer header.
    token: {type: http, scheme: bearer, description: "The server also accepts Basic authentication, with the token as the password and any user name."}
  parameters:
    log: {name: log, in: path, required: true, description: "The name of a topic, partition or file. Its slashes need no escaping.", schema: {type: string}}
    group: {name: group, in: path, required: true, schema: {type: string}}
    partition: {name: partition, in: path, required: true, schema: {type: integer, minimum: 0}}
    offset: {name: offset, in: query, description: "A range, such as `2:8`, `-10`, `@-1h` or `orders-0@5:9`. Its times select as `since` and `until` do.", schema: {type: string}}
    where: {name: where, in: query, description: "An expression such as `.status >= 500`, or pairs such as `service=payments level=error`. If it is repeated, all must match.", schema: {type: array, items: {type: string}}}
    filter: {name: filter, in: query, description: "Like `where`, but it may also have words and quoted phrases that a record must contain, such as `timeout service=payments`.", schema: {type: string}}
    level: {name: level, in: query, description: "The least severe level, such as `warn`.", schema: {type: string}}
    grep: {name: grep, in: query, description: A regular expression for the stored line., schema: {type: string}}
    fixed: {name: fixed, in: query, description: Treat `grep` as literal text., schema: {type: boolean}}
    ignore_case: {name: ignore_case, in: query, description: Let `grep` match letters in any case., schema: {type: boolean}}
    decoded: {name: decoded, in: query, description: "Let `grep` also match the line with its JSON escapes decoded, including those of JSON within a string.", schema: {type: boolean, default: true}}
    since: {name: since, in: query, description: Select records at or after this time., schema: {type: string}}
    until: {name: until, in: query, description: Select records before this time., schema: {type: string}}
    time_field: {name: time_field, in: query, description: The field that holds the timestamp. The default is detected., schema: {type: string}}
    time_layout: {name: time_layout, in: query, description: "The format of the timestamp, for strftime or Go, such as `%d/%m/%Y %H:%M:%S`. Most formats need none.", schema: {type: string}}
    now: {name: now, in: query, description: "The time from which `-5m`, `today` and other relative times count. Pass the `now` of a page to select the same range again.", schema: {type: string, format: date-time}}
    scan: {name: scan, in: query, description: "Ignore stored times, and read every record.", schema: {type: boolean}}
    zone: {name: zone, in: query, description: "The zone of buckets, and of times without one in parameters and records, such as `Europe/Berlin`. The default is the server's zone.", schema: {type: string}}
    record_zone: {name: record_zone, in: query, description: "The zone of the records' times that have none, if it differs from `zone`. `local` is the server's zone.", schema: {type: string}}
    on_bad: {name: on_bad, in: query, description: "Fail at a damaged record or one that a filter cannot parse, or skip it with a warning. `skip` also accepts the gaps that `jlq help warnings` lists. A blank line fails only if a record follows it and `fail` is passed explicitly.", schema: {type: string, enum: [fail, skip], default: fail}}
    on_mismatch: {name: on_mismatch, in: query, description: "`warn` returns records that do not match their checksum, with a notice. `fail` treats their block as damaged, so `on_bad` applies to it.", schema: {type: string, enum: [warn, fail], default: fail}}
    input: {name: input, in: query, description: "Read the records inside the lines of a file, as `--input` does. Offsets then count those records. It is an error for a partition or topic, and with `follow`.", schema: {type: string, enum: [auto, lines, array, docker, journald, otlp, logfmt, python], default: auto}}
    order: {name: order, in: query, description: How to combine the partitions of a topic., schema: {type: string, enum: [time, partition], default: time}}
    reverse: {name: reverse, in: query, description: Read the last record first., schema: {type: boolean}}
    sort:
      name: sort
      in: query
      description: |
        Sort by these keys, such as `latency_ms:desc,user.id`. Ties keep their order, and missing values come last.
        Quoted numbers and RFC 3339 times are ordered by value. For other times, durations or sizes in different forms,
        the status is 422, unless the key is a function such as `duration(.took)`, or `on_bad` is `skip`.
        `reverse` inverts the keys and the ties. The status is 422 if the records to return need more than 32 MiB.
        A sorted page is the only one: its cursors and positions are empty, and `cursor` is refused. So is `follow`.
      schema: {type: string}
    latest:
      name: latest
      in: query
      description: |
        Keep only the last record for each value of this field, after `offset`, `since` and `until`, and before filters and counts.
        Records in which the field is missing, null or empty are all kept. Each page considers the whole range as it is then,
        whatever the cursor. The status is 422 if the values need more than 32 MiB, which holds 240,000 UUIDs. `follow` is refused.
      schema: {type: string}
    related:
      name: related
      in: query
      description: |
        Select every record in which this field has the same value as in a match of `where`, `level` or `grep`.
        `offset`, `since` and `until` limit both the matches and the result. Each page takes its values from the
        whole range as it is then, whatever the cursor. The status is 422 if they need more than 32 MiB. `follow` is refused.
      schema: {type: string}
    summary: {name: summary, in: query, description: "Give each Entry a `summary` of at most this many characters, and `nested`. A wide character counts twice.", schema: {type: integer, minimum: 24, maximum: 1000}}
    truncate: {name: truncate, in: query, description: Cut the data and message of an Entry to this many bytes., schema: {type: integer, minimum: 0}}
    dry_run: {name: dry_run, in: query, description: Report the change without making it., schema: {type: boolean}}
    from: {name: from, in: query, description: The clients that the change applies to., schema: {type: string, enum: [both, producers, consumers], default: both}}
  requestBodies:
    Receipts:
      required: true
      content: {application/json: {schema: {type: object, required: [receipts], properties: {receipts: {type: array, items: {type: string}}}}}}
    DeadLetters:
      required: true
      description: Either `ids` or `all`. If an ID is not a pending dead letter, the status is 404 and the others are changed. If one matches several, the status is 409, the error has their names, and nothing is changed.
      content:
        application/json:
          schema:
            type: object
            properties:
              ids: {type: array, items: {type: string}, description: "Names of dead letters, such as `orders-0@42/7`. A record ID or an offset is enough if only one pending dead letter has it."}
              all: {type: boolean}
              through: {type: object, additionalProperties: {type: integer}, description: The `through` of a listing. Dead letters that came after that listing are not changed.}
  responses:
    Count:
      description: The number of messages or dead letters that were changed.
      content: {application/json: {schema: {type: object, required: [count], properties: {count: {type: integer}}}}}
    Topic:
      description: The new content of topic.json.
      content: {application/json: {schema: {type: object, required: [name, partitions]}}}
    Error:
      description: |
        400 invalid request or record, 401 no valid token, 403 change or origin not allowed or log read-only, 404 not found,
        408 the client was too slow, 409 conflict or locked, 410 records were trimmed or erased, 413 body or record too large,
        415 unknown content encoding, 422 reused idempotency key, or the log's records do not allow the request, or it needs local files,
        429 too many requests, 500 damage, I/O error or denial by the object store,
        503 shutting down, or cluster or object store unavailable, 507 disk full.
      content:
        application/json:
          schema:
            type: object
            required: [error]
            properties:
              error: {type: string, description: A message for people. Its wording can change.}
              reason: {type: string, description: "A stable code: `replaced` or `truncated` for a position that cannot be continued, `erased` for a single erased record, `stuck` for an ordered fetch that has stopped, `no_time` if no record has the time that a request needs, `too_many_groups` for a count that exceeds the limits, the code of a notice such as `records_trimmed` for a read with a gap, and `key_reused` or `not_atomic` for an append."}
              parameter: {type: string, description: The invalid query parameter.}
              line: {type: integer, description: "The invalid line of the body, from 1."}
              column: {type: integer, description: "The invalid character of that line, `where` or `share`, from 1."}
              next: {type: integer, description: The log's next offset if `expect` differs from it.}
              expired: {type: array, items: {type: string}, description: The receipts whose lease had ended.}
              stored: {$ref: "#/components/schemas/Stored"}
              unknown: {type: boolean, description: A failed append may have stored more than `stored`. It is safe to repeat if it had an `Idempotency-Key`.}
  schemas:
    Notes:
      type: object
      properties:
        skipped: {type: integer, description: Records that `on_bad=skip` omitted.}
        warnings: {type: array, items: {type: string}, description: The message of each notice.}
        notices: {type: array, items: {$ref: "#/components/schemas/Notice"}, description: "Up to 10 of each code, and then one that counts the others."}
    FilterParts:
      type: object
      description: How the parameter `filter` was read. It is absent without that parameter.
      required: [words, expression]
      properties:
        words: {type: array, items: {type: string}, description: "The words and phrases, without quotes."}
        expression: {type: string, description: "The expression with which the filter ends, or an empty string."}
    Notice:
      type: object
      description: A problem that did not stop the read.
      required: [code, message, affects_result]
      properties:
        code: {type: string, description: "A stable name, such as `checksum_mismatch`. `jlq help warnings` lists the codes. Later versions may add some."}
        message: {type: string, description: "The problem and its remedy, for people to read."}
        affects_result: {type: boolean, description: The result may be wrong or incomplete.}
        log: {type: string}
        records:
          type: object
          description: The offsets that the notice is about. `to` is the first one after them.
          required: [partition, from, to]
          properties: {partition: {type: integer}, from: {type: integer}, to: {type: integer}}
        omitted: {type: integer, description: The number of notices with this code that the response leaves out.}
    Stored:
      type: object
      required: [count]
      properties:
        first: {type: integer, description: "The offset of the first record. Omitted for a topic, or if a repeat finds it forgotten."}
        count: {type: integer}
        repeated: {type: integer, description: Those of `count` that earlier requests with the same `Idempotency-Key` had stored.}
        keyless: {type: integer, description: The records that lacked the field `key` and were distributed round-robin.}
        skipped: {type: integer, description: The invalid lines that `on_bad=skip` did not store.}
        wrapped: {type: integer, description: The lines that `wrap_text` stored as text.}
        warnings: {type: array, items: {type: string}, description: "The first 10 skipped lines, arrays that were not split, and lost records that a repeat stored again."}
        runs: {$ref: "#/components/schemas/Runs"}
        missing_lines:
          type: array
          items: {type: integer}
          description: Only in an error, if some partitions of a topic failed. The lines of the body, from 1, that are not known to be stored. Without it, the first `count` lines are stored.
        partitions:
          type: array
          description: Only for a topic. The records of a partition are consecutive unless it has `runs`. Only a repeat can lack `first`.
          items:
            type: object
            required: [partition, count]
            properties:
              partition: {type: integer}
              first: {type: integer}
              count: {type: integer}
              runs: {$ref: "#/components/schemas/Runs"}
    Runs:
      type: array
      description: The ranges of offsets that the records got, in the order of the body. In a repeat, a range lacks `first` if its offsets are forgotten. Omitted if there is only one, as always in a local log without an `Idempotency-Key`.
      items:
        type: object
        required: [count]
        properties:
          first: {type: integer}
          count: {type: integer}
    Entry:
      type: object
      required: [id, partition, offset, size, data]
      properties:
        id: {type: string, description: "Such as `orders-0@42`, or `0@42` outside a topic."}
        partition: {type: integer}
        offset: {type: integer}
        time: {type: string, format: date-time}
        level: {type: string, enum: [trace, debug, info, notice, warn, error, fatal]}
        message: {type: string}
        size: {type: integer, description: The bytes of the stored line.}
        checksum: {type: string, description: "The CRC-32 of the whole stored line, in hexadecimal. After a rotation, it distinguishes the record from another with the same ID."}
        data: {type: string, description: "The stored line as a string, so that numbers stay exact. Invalid UTF-8 becomes U+FFFD."}
        truncated: {type: boolean}
        suspect: {type: boolean, description: "The record may be wrong, because its block does not match the checksum from when it was written."}
        erased: {type: boolean, description: "The record was erased, so `data` is blank."}
        summary: {type: string, description: "The whole record on one line for people, as in `--format brief` but without the time. With `grep` or the words of `filter`, it shows the text around a match. Its form can change in any release."}
        nested: {type: boolean, description: "`summary` shows the record better than its fields do, because its text lies in nested arrays."}
        columns:
          type: array
          description: One item for each parameter `column`, in their order.
          items:
            type: object
            required: [values]
            properties:
              values: {type: array, items: {type: string}, description: "Each value as JSON in a string. A missing field has none, and only a field with `[]` can have several."}
              truncated: {type: boolean, description: "The field exceeds 4 KiB or 100 values, so the last value is cut or further ones are left out."}
    Group:
      type: object
      required: [group, lag, age_seconds, dead_letters, active]
      properties:
        group: {type: string}
        lag: {type: integer}
        age_seconds: {type: number, description: The age of the oldest unconsumed record.}
        dead_letters: {type: integer}
        active: {type: boolean, description: A consumer holds a partition.}
        ordered: {type: boolean, description: The group delivers each partition in order. It is absent otherwise.}
    Log:
      type: object
      required: [name, kind, records, bytes, records_per_second, partitions, groups]
      properties:
        name: {type: string}
        kind: {type: string, enum: [topic, partition, file]}
        topic: {type: string, description: "The topic name in record IDs, if any."}
        records: {type: integer, nullable: true, description: Null for a discovered or compressed file that is not counted yet.}
        files: {type: integer, description: "The number of files of a rotated, compressed or framed log. Its `bytes` is their size on disk."}
        bytes: {type: integer, description: "The size of the records before compression. On a cluster, what one replica stores."}
        records_per_second: {type: number, description: The append rate between the last two measurements.}
        last_append: {type: string, format: date-time}
        audit: {type: boolean}
        cluster: {type: boolean, description: The log is on a cluster.}
        archive: {type: boolean, description: The log is a read-only copy in object storage. Its entry in the list of logs can be a minute old.}
        error: {type: string, description: Why the other values are incomplete.}
        partitions:
          type: array
          items:
            type: object
            required: [partition, start, next, bytes]
            properties:
              partition: {type: integer}
              start: {type: integer}
              next: {type: integer}
              bytes: {type: integer}
              hidden: {type: string, enum: [from producers, from consumers, from all]}
        groups: {type: array, items: {$ref: "#/components/schemas/Group"}}
    Alerts:
      type: object
      required: [rules, alerts, events]
      properties:
        rules:
          type: array
          items:
            type: object
            required: [name, log, group, below, matched]
            properties:
              name: {type: string}
              log: {type: string}
              group: {type: string}
              max_lag: {type: integer}
              max_age_seconds: {type: number}
              max_dead_letters: {type: integer}
              where: {type: string}
              max_matches: {type: integer, description: Absent if 0. It applies if there is a window.}
              window_seconds: {type: number}
              max_silence_seconds: {type: number}
              unreadable: {type: boolean}
              below: {type: integer}
              notify: {type: array, items: {type: string}}
              matched: {type: integer, description: "The groups that the rule covers, or the logs if `group` is empty."}
        alerts:
          type: array
          items:
            type: object
            required: [rule, log, group, state, since, lag, age_seconds, dead_letters]
            properties:
              rule: {type: string}
              log: {type: string}
              group: {type: string}
              state: {type: string, enum: [firing, ok]}
              since: {type: string, format: date-time}
              lag: {type: integer}
              age_seconds: {type: number}
              dead_letters: {type: integer}
              matches: {type: integer, description: The matching records in the window. Absent if 0.}
              error: {type: string, description: Why the log could not be measured.}
        events:
          type: array
          description: The last 100 changes, newest first.
          items:
            type: object
            required: [time, rule, log, group, state, summary, deliveries]
            properties:
              time: {type: string, format: date-time}
              rule: {type: string}
              log: {type: string}
              group: {type: string}
              state: {type: string, enum: [firing, resolved]}
              summary: {type: string}
              deliveries:
                type: array
                items:
                  type: object
                  required: [receiver, state, attempts]
                  properties:
                    receiver: {type: string}
                    state: {type: string, enum: [pending, sent, failed]}
                    attempts: {type: integer}
                    error: {type: string}
