openapi: 3.1.0
info: {title: 'tapline, the wire', version: '1', description: 'How an agent brings pours to central; docs/reference/wire.md says the
    same in words. tests/e2e/gateway/openapi.py holds this file against the running server. x-codes: the values of a problem''s
    `code`.'}
servers:
- {url: 'https://central.example:8443', description: mutual TLS; the device's certificate says who asks}
- {url: 'http://127.0.0.1:8080', description: 'the loopback, without TLS'}
x-anywhere:
  '400':
    description: not HTTP/1.1
    x-codes: [bad_http]
    content:
      application/problem+json:
        schema: {$ref: '#/components/schemas/Problem'}
  '404':
    description: no such path
    x-codes: [not_found]
    content:
      application/problem+json:
        schema: {$ref: '#/components/schemas/Problem'}
  '405':
    description: '`Allow` names the right method'
    x-codes: [method_not_allowed]
    content:
      application/problem+json:
        schema: {$ref: '#/components/schemas/Problem'}
    headers:
      Allow:
        schema: {type: string}
  '431':
    description: the header is larger than max_header_bytes
    x-codes: [header_too_large]
    content:
      application/problem+json:
        schema: {$ref: '#/components/schemas/Problem'}
  '500':
    description: a fault of central; its log has the line
    x-codes: [internal]
    content:
      application/problem+json:
        schema: {$ref: '#/components/schemas/Problem'}
    headers:
      Retry-After:
        schema: {type: integer, minimum: 0}
  '503':
    description: central is full
    x-codes: [too_many_connections, overloaded]
    content:
      application/problem+json:
        schema: {$ref: '#/components/schemas/Problem'}
    headers:
      Retry-After:
        schema: {type: integer, minimum: 0}
security:
- device: []
- {}
paths:
  /healthz:
    get:
      summary: whether the process serves
      responses:
        '200':
          description: ok
          content:
            text/plain:
              schema: {type: string}
  /v1/status:
    get:
      summary: whether pours are taken now, and when they won't be
      responses:
        '200':
          description: for a page that tells guests; any origin may read it
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Status'}
        '503':
          description: PostgreSQL can't be reached
          x-codes: [not_ready]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
  /readyz:
    get:
      summary: whether requests can be settled
      responses:
        '200':
          description: ready
          content:
            text/plain:
              schema: {type: string}
        '503':
          description: PostgreSQL doesn't answer, can't commit, or isn't at the revision that is needed
          x-codes: [not_ready, wrong_schema]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
          headers:
            Retry-After:
              schema: {type: integer, minimum: 0}
  /v1/hello:
    post:
      summary: who I am, where my journal stands
      parameters:
      - name: Tapline-Controller
        in: header
        required: false
        description: who asks, without TLS; over TLS it doesn't count
        schema: {type: string, pattern: '^[A-Za-z0-9._-]{1,64}$'}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Hello'}
      responses:
        '200':
          description: central's cursor, limits and directives for this journal
          content:
            application/json:
              schema: {$ref: '#/components/schemas/HelloReply'}
        '400':
          description: not a hello
          x-codes: [malformed, no_controller, bad_hello]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '403':
          description: not for this caller
          x-codes: [no_certificate, wrong_authority, certificate_expired, revoked, not_yours]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '409':
          description: an unknown or closed epoch, a history that differs from central's, or two devices with one journal
          x-codes: [unknown_epoch, fork, epoch_closed, two_alive]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '413':
          description: the body is larger than max_body_bytes
          x-codes: [oversized]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '415':
          description: the body isn't JSON
          x-codes: [unsupported_media_type]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '426':
          description: no version of the wire in common, or a journal revision that isn't settled; with central_revision
            and journal_minimum
          x-codes: [upgrade_required, journal_too_old, journal_too_new]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '503':
          description: PostgreSQL is away, a contract is being applied, or many journals come back at once
          x-codes: [not_ready, being_changed, not_your_turn]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
          headers:
            Retry-After:
              schema: {type: integer, minimum: 0}
  /v1/enroll:
    post:
      summary: exchange an enrolment code for a device certificate
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/EnrollRequest'}
      responses:
        '200':
          description: the certificate
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Enrolled'}
        '400':
          description: not a request
          x-codes: [malformed, bad_request]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '403':
          description: the code is wrong, used, expired or locked, or there is no TLS
          x-codes: [code_wrong, code_used, code_used_up, code_expired, code_locked, tls_required]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '413':
          description: the body is larger than max_body_bytes
          x-codes: [oversized]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '415':
          description: the body isn't JSON
          x-codes: [unsupported_media_type]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '429':
          description: ten refused enrolments within a minute from this address
          x-codes: [too_many_attempts]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
          headers:
            Retry-After:
              schema: {type: integer, minimum: 0}
        '501':
          description: this central hasn't the authority's key
          x-codes: [no_authority]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '503':
          description: PostgreSQL is away
          x-codes: [not_ready]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
          headers:
            Retry-After:
              schema: {type: integer, minimum: 0}
  /v1/findings:
    post:
      summary: replaces the problems that the page shows for this device
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Findings'}
      responses:
        '200':
          description: stored is false for an unknown device
          content:
            application/json:
              schema: {$ref: '#/components/schemas/FindingsReply'}
        '400':
          description: the request is invalid
          x-codes: [malformed, no_controller]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '403':
          description: the certificate is refused
          x-codes: [no_certificate, wrong_authority, certificate_expired, revoked]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '413':
          description: the body exceeds max_body_bytes
          x-codes: [oversized]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '415':
          description: the content type is not JSON
          x-codes: [unsupported_media_type]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '503':
          description: the database is unavailable, or the device awaits approval
          x-codes: [not_ready, pending]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
  /v1/journal-revisions/{revision}:
    get:
      summary: the file of a published user revision
      parameters:
      - name: revision
        in: path
        required: true
        schema: {type: string, pattern: '^[A-Za-z0-9_]{4,32}$'}
      responses:
        '200':
          description: the file
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RevisionFile'}
        '400':
          description: the caller has no name
          x-codes: [no_controller]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '403':
          description: the certificate is refused
          x-codes: [no_certificate, wrong_authority, certificate_expired, revoked]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '404':
          description: no such revision is published
          x-codes: [unknown_revision]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '503':
          description: the database is unavailable, or the device awaits approval
          x-codes: [not_ready, pending]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
  /v1/renew:
    post:
      summary: the next certificate for the same key
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RenewRequest'}
      responses:
        '200':
          description: the certificate
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Enrolled'}
        '400':
          description: not a request
          x-codes: [malformed, bad_request]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '403':
          description: not for this caller
          x-codes: [no_certificate, wrong_authority, not_same_key, grace_over, revoked, tls_required]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '413':
          description: the body is larger than max_body_bytes
          x-codes: [oversized]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '415':
          description: the body isn't JSON
          x-codes: [unsupported_media_type]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '501':
          description: this central hasn't the authority's key
          x-codes: [no_authority]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '503':
          description: PostgreSQL is away, or the device waits for an operator
          x-codes: [not_ready, pending]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
          headers:
            Retry-After:
              schema: {type: integer, minimum: 0}
  /v1/journals/{id}/{epoch}/pours:
    post:
      summary: settle these pours
      parameters:
      - name: Tapline-Controller
        in: header
        required: false
        description: who asks, without TLS; over TLS it doesn't count
        schema: {type: string, pattern: '^[A-Za-z0-9._-]{1,64}$'}
      - name: id
        in: path
        required: true
        schema: {type: string, format: uuid}
      - name: epoch
        in: path
        required: true
        schema: {type: integer, minimum: 1}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Batch'}
      responses:
        '200':
          description: every row up to acked_through is in pours or in quarantine
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Ack'}
        '400':
          description: not a batch, or one that contradicts itself
          x-codes: [malformed, no_controller, bad_journal_id, bad_epoch, bad_revision, empty_batch, too_many_rows, wrong_first_seq,
            wrong_last_seq, not_ascending, absent_mismatch, columns_not_ascending, truncated_not_alone, hash_mismatch]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '403':
          description: not for this caller
          x-codes: [no_certificate, wrong_authority, certificate_expired, revoked, not_yours]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '409':
          description: the batch doesn't continue central's history of the journal, or the epoch accepts no pours
          x-codes: [gap, fork, unknown_journal, epoch_closed, two_alive]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '413':
          description: the body is larger than max_body_bytes
          x-codes: [oversized]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '415':
          description: the body isn't JSON
          x-codes: [unsupported_media_type]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '426':
          description: no version of the wire in common, or a journal revision that isn't settled
          x-codes: [upgrade_required, journal_too_old, journal_too_new]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '503':
          description: central can't accept pours now; retry later
          x-codes: [pending, hold, overloaded, unavailable, busy, stopping, not_ready, unsettled, unknown_schema]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
          headers:
            Retry-After:
              schema: {type: integer, minimum: 0}
  /v1/journals/{id}/epochs:
    post:
      summary: request a new epoch after a fork
      parameters:
      - name: Tapline-Controller
        in: header
        required: false
        description: who asks, without TLS; over TLS it doesn't count
        schema: {type: string, pattern: '^[A-Za-z0-9._-]{1,64}$'}
      - name: id
        in: path
        required: true
        schema: {type: string, format: uuid}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/EpochRequest'}
      responses:
        '200':
          description: the epoch to go on in, and from where
          content:
            application/json:
              schema: {$ref: '#/components/schemas/EpochGrant'}
        '400':
          description: not such a request
          x-codes: [malformed, no_controller, bad_request]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '403':
          description: not for this caller
          x-codes: [no_certificate, wrong_authority, certificate_expired, revoked, not_yours]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '409':
          description: no epoch can be granted now; see docs/reference/forks.md
          x-codes: [unknown_journal, two_alive, another_alive, not_chosen, too_many_epochs]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '413':
          description: the body is larger than max_body_bytes
          x-codes: [oversized]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '415':
          description: the body isn't JSON
          x-codes: [unsupported_media_type]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '503':
          description: PostgreSQL is away, or the device waits for an operator
          x-codes: [not_ready, pending]
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
          headers:
            Retry-After:
              schema: {type: integer, minimum: 0}
components:
  securitySchemes:
    device: {type: mutualTLS, description: a certificate of central's own authority}
  schemas:
    Status:
      type: object
      required: [status, maintenance, planned]
      properties:
        status: {type: string, enum: [open, maintenance]}
        maintenance:
          type: [object, 'null']
          required: [reason, since, until]
          properties:
            reason: {type: string}
            since: {type: string, format: date-time}
            until: {type: [string, 'null']}
        planned:
          type: [object, 'null']
          required: [title, from, until]
          properties:
            title: {type: string}
            from: {type: string}
            until: {type: string}
    Directives:
      type: object
      required: [hold, hold_reason, heartbeat_s]
      properties:
        hold: {type: boolean}
        hold_reason: {type: string}
        heartbeat_s: {type: integer, minimum: 1, maximum: 86400}
        return_s: {type: integer, minimum: 0, maximum: 3600, description: seconds over which agents spread their reconnection after an outage}
    Clock:
      type: object
      required: [utc_ms]
      properties:
        utc_ms: {type: integer, minimum: 0}
        boot_id: {type: string}
    Released:
      type: object
      required: [id, seq, outcome]
      properties:
        id: {type: integer, minimum: 1}
        seq: {type: integer, minimum: 1}
        outcome:
          type: string
          enum: [settled, dismissed]
        evidence: {type: string, maxLength: 512, description: base64}
    Evidence:
      description: pairs of a seq and base64 text; docs/reference/wire.md, Resent pours
      type: array
      maxItems: 500
      items:
        type: array
        minItems: 2
        maxItems: 2
        items:
          oneOf:
          - {type: integer, minimum: 1}
          - {type: string, maxLength: 512}
    Quarantined:
      type: object
      required: [seq, code, detail]
      properties:
        seq: {type: integer, minimum: 1}
        code: {type: string}
        detail: {type: string}
    Value:
      description: docs/reference/wire.md, Values
      oneOf:
      - {type: number}
      - {type: string}
      - type: object
        required: [type]
        properties:
          type:
            type: string
            enum: [integer, real, text, blob]
          text: {type: string}
          b64: {type: string}
    Row:
      type: object
      required: [seq, columns]
      properties:
        seq: {type: integer, minimum: 1}
        columns:
          type: object
          additionalProperties: {$ref: '#/components/schemas/Value'}
        more:
          description: columns that somebody added to the table; neither hashed nor settled
          type: object
          additionalProperties: {$ref: '#/components/schemas/Value'}
    Boot:
      type: object
      required: [boot_id, first_seq]
      properties:
        boot_id: {type: string}
        first_seq: {type: integer, minimum: 0}
        synchronized: {type: boolean}
        steps:
          type: array
          maxItems: 32
          items:
            type: object
            required: [after_seq, delta_ms]
            properties:
              after_seq: {type: integer, minimum: 0}
              delta_ms: {type: integer}
        exchange:
          type: object
          required: [offset_ms, error_ms, at_ms]
          properties:
            offset_ms: {type: integer}
            error_ms: {type: integer, minimum: 0}
            at_ms: {type: integer}
        observed:
          type: object
          required: [through_seq, from_ms, until_ms]
          properties:
            through_seq: {type: integer, minimum: 0}
            unseen:
              type: array
              maxItems: 32
              items:
                type: array
                minItems: 2
                maxItems: 2
                items: {type: integer, minimum: 1}
            from_ms: {type: integer}
            until_ms: {type: integer}
    Hello:
      type: object
      required: [protocol, journal]
      properties:
        protocol:
          type: object
          required: [min, max]
          properties:
            min: {type: integer, minimum: 0}
            max: {type: integer, minimum: 0}
        agent_version: {type: string}
        controller: {type: string}
        journal:
          type: object
          required: [id, epoch, revision, acked, acked_hash, max_seq]
          properties:
            id: {type: string, format: uuid}
            epoch: {type: integer, minimum: 1}
            revision: {type: string}
            oldest_unacked_revision: {type: string}
            acked: {type: integer, minimum: 0}
            acked_before: {type: integer, minimum: 0}
            acked_hash: {type: string, pattern: '^[0-9a-f]{64}$'}
            max_seq: {type: integer, minimum: 0}
            released_through: {type: integer, minimum: 0}
        fingerprint: {type: string}
        depth: {type: integer, minimum: 0}
        free_bytes: {type: integer, minimum: 0, description: left out if it couldn't be measured}
        clock: {$ref: '#/components/schemas/Clock'}
        capabilities:
          type: array
          maxItems: 64
          items: {type: string}
        user_revisions: {$ref: '#/components/schemas/UserRevisionReport'}
        heartbeat_s: {type: integer, minimum: 0, maximum: 3600, description: the idle interval of a metered agent}
        last_hello_number: {type: integer, minimum: 0, description: from the last reply}
        trust:
          type: object
          properties:
            roots:
              type: array
              maxItems: 16
              items: {type: string}
            issuer: {type: string}
            address: {type: string}
    UserRevisionReport:
      type: object
      required: [head]
      properties:
        head: {type: string}
        chain_digest: {type: string}
        oldest_unacked: {type: string}
        accepts_remote: {type: boolean}
        outcome:
          type: object
          required: [attempt, state]
          properties:
            attempt: {type: integer, minimum: 1}
            state: {type: string, enum: [running, waiting, applied, failed]}
            revision: {type: string}
            code: {type: string}
            message: {type: string, maxLength: 1024}
    UserRevisionDirectives:
      type: object
      required: [minimum, app_revisions]
      properties:
        minimum: {type: string}
        app_revisions:
          type: array
          maxItems: 1000
          items: {type: string}
        order:
          type: object
          required: [attempt, direction, target, steps]
          properties:
            attempt: {type: integer, minimum: 1}
            direction: {type: string, enum: [upgrade, downgrade]}
            target: {type: string}
            steps:
              type: array
              maxItems: 1000
              items:
                type: object
                required: [id, digest]
                properties:
                  id: {type: string}
                  digest: {type: string, pattern: '^[0-9a-f]{64}$'}
    RevisionFile:
      type: object
      required: [id, b64]
      properties:
        id: {type: string}
        b64: {type: string}
    HelloReply:
      type: object
      required: [protocol, central_revision, cursor, hash_at_cursor, prunable_through, limits, server_utc_ms, journal_minimum,
        released, directives]
      properties:
        protocol: {type: integer, minimum: 1}
        central_revision: {type: string}
        cursor: {type: integer, minimum: 0}
        hash_at_cursor: {type: string, pattern: '^[0-9a-f]{64}$'}
        prunable_through: {type: integer, minimum: 0}
        limits:
          type: object
          required: [batch_rows, batch_bytes]
          properties:
            batch_rows: {type: integer, minimum: 1}
            batch_bytes: {type: integer, minimum: 1024}
        server_utc_ms: {type: integer, minimum: 0}
        journal_minimum: {type: string, description: 'the lowest journal revision that is settled; empty: none is fixed'}
        taps:
          type: array
          maxItems: 500
          items: {type: integer}
          description: 'the taps that this controller may report for; empty means all'
        released:
          type: array
          maxItems: 500
          items: {$ref: '#/components/schemas/Released'}
        directives: {$ref: '#/components/schemas/Directives'}
        user_revisions: {$ref: '#/components/schemas/UserRevisionDirectives'}
        quarantine_waiting: {type: integer, minimum: 0, maximum: 10000}
        quarantine_code: {type: string}
        pending_approval: {type: boolean}
        hello_number: {type: integer, minimum: 1}
        trust:
          type: object
          properties:
            roots: {type: string, description: PEM}
            issuer: {type: string}
            address: {type: string}
    Batch:
      type: object
      required: [revision, first_seq, last_seq, prev_hash, hash, rows]
      properties:
        revision: {type: string}
        first_seq: {type: integer, minimum: 1}
        last_seq: {type: integer, minimum: 1}
        prev_hash: {type: string, pattern: '^[0-9a-f]{64}$'}
        hash: {type: string, pattern: '^[0-9a-f]{64}$'}
        rows:
          type: array
          maxItems: 500
          items: {$ref: '#/components/schemas/Row'}
        absent:
          type: array
          maxItems: 1000
          items:
            type: array
            minItems: 2
            maxItems: 2
            items: {type: integer, minimum: 1}
        truncated: {type: boolean}
        boots:
          type: array
          maxItems: 64
          items: {$ref: '#/components/schemas/Boot'}
        clock: {$ref: '#/components/schemas/Clock'}
        released_through: {type: integer, minimum: 0}
        acked_before: {type: integer, minimum: 0}
        evidence: {$ref: '#/components/schemas/Evidence'}
    Ack:
      type: object
      required: [acked_through, quarantined, released, prunable_through, directives]
      properties:
        acked_through: {type: integer, minimum: 0}
        quarantined:
          type: array
          maxItems: 500
          items: {$ref: '#/components/schemas/Quarantined'}
        released:
          type: array
          maxItems: 500
          items: {$ref: '#/components/schemas/Released'}
        prunable_through: {type: integer, minimum: 0}
        directives: {$ref: '#/components/schemas/Directives'}
        evidence: {$ref: '#/components/schemas/Evidence'}
    ChainPoint:
      type: object
      required: [seq, hash]
      properties:
        seq: {type: integer, minimum: 0}
        hash: {type: string, pattern: '^[0-9a-f]{64}$'}
    EpochRequest:
      type: object
      required: [epoch, last_common_seq, hash, reason]
      properties:
        epoch: {type: integer, minimum: 1, description: the journal's own}
        last_common_seq: {type: integer, minimum: 0}
        hash: {type: string, pattern: '^[0-9a-f]{64}$', description: the journal's chain at last_common_seq}
        points:
          type: array
          maxItems: 256
          items: {$ref: '#/components/schemas/ChainPoint'}
        max_seq: {type: integer, minimum: 0}
        depth: {type: integer, minimum: 0}
        fingerprint: {type: string}
        reason:
          type: string
          enum: [fork, restored, salvage]
        clock: {$ref: '#/components/schemas/Clock'}
        acked_before: {type: integer, minimum: 0}
    EpochGrant:
      type: object
      required: [epoch, cursor, hash, prunable_through]
      properties:
        epoch: {type: integer, minimum: 1}
        cursor: {type: integer, minimum: 0}
        hash: {type: string, pattern: '^[0-9a-f]{64}$', description: the asker's own chain at cursor}
        prunable_through: {type: integer, minimum: 0}
    EnrollRequest:
      type: object
      required: [code, csr]
      properties:
        code: {type: string}
        csr: {type: string, maxLength: 4096}
        agent_version: {type: string}
        name: {type: string, description: only an image token uses it}
        taps:
          description: only an image token uses them
          type: array
          items: {type: integer}
    Findings:
      type: object
      required: [findings]
      properties:
        findings:
          type: array
          maxItems: 20
          items:
            type: object
            required: [check, text]
            properties:
              check: {type: string, maxLength: 1024}
              subject: {type: string, maxLength: 1024}
              text: {type: string, maxLength: 1024}
              advice: {type: string, maxLength: 1024}
              severity: {type: string, description: 'notice, warning or critical'}
        complete: {type: boolean, description: 'every check had a result; otherwise the device counts as not checked'}
    FindingsReply:
      type: object
      required: [stored]
      properties:
        stored: {type: boolean}
    RenewRequest:
      type: object
      required: [csr]
      properties:
        csr: {type: string, maxLength: 4096}
    Enrolled:
      type: object
      required: [name, certificate, roots, taps, server_utc_ms]
      properties:
        name: {type: string}
        certificate: {type: string}
        roots: {type: string}
        taps:
          type: array
          items: {type: integer}
        server_utc_ms: {type: integer, minimum: 0}
        pending: {type: boolean}
    Problem:
      type: object
      required: [type, status, code, title, action]
      properties:
        type:
          type: string
          enum: ['about:blank']
        status: {type: integer, minimum: 400, maximum: 599}
        code: {type: string}
        title: {type: string}
        detail: {type: string}
        action:
          type: string
          enum: [retry, hold, resync, fork, split, upgrade, renew, wait]
        retry_after_s: {type: integer, minimum: 0}
        expected_seq: {type: integer, minimum: 0}
        central_revision: {type: string, description: 'sent when a hello is refused with 426; same meaning as in HelloReply'}
        journal_minimum: {type: string, description: the same}
        new_journal:
          description: sent when a hello is refused with not_yours and its journal is a copy
          type: object
          required: [id, epoch]
          properties:
            id: {type: string, format: uuid}
            epoch: {type: integer, minimum: 1}
