# For a dead man's switch: a service elsewhere that raises the alarm when this alert stops coming.
groups:
  - name: strobe-heartbeat
    interval: 15s
    rules:
      # A sample can be read only once it is synced, so the alert proves the whole path.
      - record: strobe_heartbeat_timestamp_seconds
        expr: vector(time())

      - alert: Heartbeat
        expr: sgn(max(strobe_heartbeat_timestamp_seconds) > time() - 50)
        labels: {severity: none}
        annotations:
          summary: 'Alerting is working'
          description: 'This alert fires while samples are stored and rules read them. Act when it stops arriving.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=Heartbeat'
