//! The templates that exist without any file. They have Alertmanager's names, which people call and redefine.

/// Each text, with all the names that it has.
pub(super) const DEFAULT_TEMPLATES: &[(&str, &str)] = &[
    ("Strobe", "__alertmanager"),
    ("{{ .AlertsURL }}", "__alertmanagerURL"),
    ("{{ .LabelTitle }}", "__subject"),
    ("{{ .DefaultTitle }}", "__title"),
    ("{{ .DefaultHeading }}\n\n{{ .DefaultText }}", "telegram.default.message webex.default.message wechat.default.message"),
    ("{{ .DefaultShortText }}", "sms.default.text"),
    ("{{ _listAlerts . }}", "__text_alert_list"),
    ("{{ _listAlerts . `markdown` }}", "__text_alert_list_markdown"),
    ("{{ template `__text_alert_list` . }}", "pagerduty.default.instances"),
    ("{{ template `__alertmanager` . }}", "slack.default.username pagerduty.default.client mattermost.default.username
         rocketchat.default.alias victorops.default.monitoring_tool"),
    ("{{ template `slack.default.title` . }}", "slack.default.fallback"),
    ("{{ template `mattermost.default.title` . }}", "mattermost.default.fallback"),
    ("{{ if .Alerts.Firing }}danger{{ else }}good{{ end }}", "slack.default.color mattermost.default.color"),
    (
        "{{ template `__alertmanagerURL` . }}",
        "slack.default.titlelink pagerduty.default.clientURL opsgenie.default.source pushover.default.url
         mattermost.default.titlelink rocketchat.default.titlelink",
    ),
    (
        "{{ template `__title` . }}",
        "email.default.subject slack.default.title pagerduty.default.description opsgenie.default.message
         pushover.default.title discord.default.title msteams.default.title msteams.default.summary
         msteamsv2.default.title ntfy.default.title mattermost.default.title rocketchat.default.title
         victorops.default.entity_display_name",
    ),
    (
        "{{ .DefaultText }}",
        "email.default.html email.default.text slack.default.text opsgenie.default.description
         pushover.default.message discord.default.message msteams.default.text
         msteamsv2.default.text ntfy.default.message mattermost.default.text rocketchat.default.text
         victorops.default.state_message",
    ),
    (
        "",
        "__description slack.default.callbackid slack.default.pretext slack.default.iconemoji
         slack.default.iconurl slack.default.footer discord.default.content rocketchat.default.emoji
         rocketchat.default.iconurl wechat.default.agent_id wechat.default.to_user wechat.default.to_party
         wechat.default.to_tag",
    ),
];
