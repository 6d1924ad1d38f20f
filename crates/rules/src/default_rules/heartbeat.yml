# For a dead man's switch: a service elsewhere that raises the alarm when this alert stops coming.
groups:
  - name: strobe-heartbeat
    interval: 15s
    rules:
      - alert: Heartbeat
        expr: vector(1)
        labels: {severity: none}
        annotations:
          summary: 'Alerting is working'
          description: 'This alert always fires. Act when it stops arriving.'
          runbook_url: '{{ $externalURL }}/#/alerts/runbook?name=Heartbeat'
