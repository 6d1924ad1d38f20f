# Both Alertmanager and Strobe read this file. MOCK is a server on loopback.
global:
  slack_api_url: MOCK/slack
  pagerduty_url: MOCK/pagerduty
  opsgenie_api_url: MOCK/opsgenie/
  opsgenie_api_key: key
  telegram_api_url: MOCK/telegram
  victorops_api_url: MOCK/victorops/
  victorops_api_key: key
  webex_api_url: MOCK/webex
  wechat_api_url: MOCK/wechat/
  wechat_api_secret: secret
  wechat_api_corp_id: corp
templates: [compared.tmpl]
route: {receiver: ops.night, group_by: [alertname], group_wait: 0s, group_interval: 1s}
receivers:
  - name: ops.night
    webhook_configs:
      - url: MOCK/webhook
    slack_configs:
      - send_resolved: true
        channel: '#{{ .CommonLabels.severity }}'
        title: &title '{{ template "title" . }}'
        fallback: *title
        text: '{{ template "times" . }}'
        link_names: true
        short_fields: true
        fields: [{title: Host, value: '{{ .CommonLabels.host }}'}, {title: a, value: b, short: false}]
        actions:
          - {type: button, text: Query, url: '{{ (index .Alerts 0).GeneratorURL }}'}
          - {type: button, text: Restart, name: restart, value: now, confirm: {text: Really}}
    pagerduty_configs:
      - routing_key: key
        description: *title
        severity: '{{ .CommonLabels.severity }}'
        class: disk
        details: {labels: '{{ template "labels" . }}'}
        links: [{href: '{{ .ExternalURL }}', text: Home}, {href: '{{ .CommonLabels.absent }}'}]
    opsgenie_configs:
      - message: *title
        description: '{{ .CommonAnnotations.summary }}'
        tags: 'disk,{{ .CommonLabels.absent }},{{ .CommonLabels.severity }}'
        priority: P1
        details: {status: '{{ .Status }}'}
        responders: [{type: teams, name: 'db,ops'}, {type: schedule, id: '7'}]
        update_alerts: true
    discord_configs:
      - {webhook_url: MOCK/discord, title: *title, message: '**{{ .CommonAnnotations.summary }}**'}
    telegram_configs:
      - {bot_token: '1:token', chat_id: -5, parse_mode: HTML, message: '{{ template "html" . }}'}
    victorops_configs:
      - routing_key: '{{ .CommonLabels.severity }}'
        message_type: WARNING
        entity_display_name: *title
        state_message: '{{ .CommonAnnotations.note }}'
        custom_fields: {host: '{{ .CommonLabels.host }}'}
    webex_configs:
      - {room_id: room, message: *title, http_config: {authorization: {credentials: token}}}
    wechat_configs:
      - {send_resolved: true, agent_id: '7', to_party: '2', message: *title}
