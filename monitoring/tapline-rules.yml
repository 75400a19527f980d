# Prometheus rules for the six questions of the start page. They need `serve --page --metrics` (docs/reference/page.md).
# Several centrals report the same figures, so each rule takes their maximum.
groups:
  - name: tapline
    rules:
      - alert: TaplineFiguresMissing
        expr: absent(tapline_page_read_timestamp_seconds > time() - 300)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No central reports current figures, so the other alerts are blind.
          description: Check tapline-central and PostgreSQL. The taps keep their pours.
      # These two have the problems and severities of `tapline-central status`. The codes that they leave out have
      # alerts of their own below.
      - alert: TaplineCriticalProblem
        expr: max by (code) (tapline_critical_problems{code!="gap"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Guests can't pour, or pours aren't charged: {{ $labels.code }}."
          description: The start page says what to do.
      - alert: TaplineNeedsSomebody
        expr: max by (code) (tapline_warnings{code!~"backup|clock_offset|rollout_failed"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Something needs somebody: {{ $labels.code }}."
          description: The start page says what to do.
      - alert: TaplineDevicesNeedSomebody
        expr: max by (bar) (tapline_bar_troubled_devices) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Devices that need somebody: {{ $value }}. {{ $labels.bar }}"
          description: The start page names them and says what to do.
      - alert: TaplineKegRunsOut
        expr: max by (tap) (tapline_keg_lasts_seconds) < 2 * 3600
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "The keg on {{ $labels.tap }} is empty or nearly empty."
          description: Have the next keg ready.
      - alert: TaplinePouredButNotCharged
        expr: max by (bar) (abs(tapline_yesterday_difference_litres)) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Yesterday's poured and charged litres differ by {{ $value }}. {{ $labels.bar }}"
          description: Look at the quarantine, and run tapline-central reconcile.
      - alert: TaplinePoursArriveLate
        expr: max(tapline_recent_pours{delay="later"}) / sum(max by (delay) (tapline_recent_pours)) > 0.1
        for: 30m
        labels: {severity: info}
        annotations:
          summary: Over a tenth of the pours of the last 24 hours arrived more than an hour late.
          description: They are charged. Check the bars' networks.
      - alert: TaplineBackupIsOld
        expr: max(tapline_warnings{code="backup"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: There is no recent verified backup.
          description: Check tapline-backup.timer, and run tapline-central backup take.
      - alert: TaplinePoursAreFlagged
        expr: max by (flag) (tapline_flagged_pours_unseen) > 0
        for: 5m
        labels: {severity: info}
        annotations:
          summary: "Charged pours with the flag {{ $labels.flag }}: {{ $value }}."
          description: Check them on the page or with tapline-central pours list --unseen, then mark them as seen.
      - alert: TaplineDatabaseLostWrites
        expr: max(tapline_gaps_unseen) > 0
        labels: {severity: critical}
        annotations:
          summary: A restore or failover has lost a period. Its top-ups, card handovers and corrections may be missing.
          description: The start page names the period. Enter what is missing, then mark the gap as seen.
      - alert: TaplineClockIsWrong
        expr: max(tapline_warnings{code="clock_offset"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Devices whose clock is wrong by more than a minute: {{ $value }}."
          description: Check their time server, or mark the clock as seen on the device's page.
      - alert: TaplineRolloutStopped
        expr: max by (device) (tapline_rollout_failed) > 0
        labels: {severity: warning}
        annotations:
          summary: "The rollout of a journal revision has stopped, because it failed on {{ $labels.device }}."
          description: For the cause, run `tapline-central rollout status`. Fix it and resume, skip the device, or roll back.
