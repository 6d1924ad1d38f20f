//! Services that page somebody or push to a phone, with their keys and defaults.

use crate::channels::schema::KeyType::{
    Choice, Count, Duration, Flag, List, Map, Secret, SecretUrl, Section, Template, Tree, Url,
};
use crate::channels::schema::{BASE, HTTP_CONFIG, KeyGroup, KindSchema};

pub(super) const PAGERDUTY: KindSchema = KindSchema {
    name: "pagerduty",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(Url, "url"),
        KeyGroup(Secret, "routing_key service_key"),
        KeyGroup(Template, "client client_url description severity source component group class"),
        KeyGroup(Map(&Tree), "details"),
        KeyGroup(List(&Section(&[KeyGroup(Template, "src alt href")])), "images"),
        KeyGroup(List(&Section(&[KeyGroup(Template, "href text")])), "links"),
    ],
    required: "routing_key|service_key",
    inherited: "url",
    global_prefix: "pagerduty_",
    defaults: &[
        ("url", "https://events.pagerduty.com/v2/enqueue"),
        ("severity", "error"),
        ("client", "{{ template `pagerduty.default.client` . }}"),
        ("client_url", "{{ template `pagerduty.default.clientURL` . }}"),
        ("description", "{{ template `pagerduty.default.description` . }}"),
    ],
    ..BASE
};

pub(super) const OPSGENIE: KindSchema = KindSchema {
    name: "opsgenie",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(Url, "api_url"),
        KeyGroup(Secret, "api_key"),
        KeyGroup(Template, "message description source tags note priority entity actions"),
        KeyGroup(Map(&Template), "details"),
        KeyGroup(List(&Section(&[KeyGroup(Template, "id name username type")])), "responders"),
        KeyGroup(Flag, "update_alerts"),
    ],
    required: "api_key",
    inherited: "api_url api_key",
    global_prefix: "opsgenie_",
    defaults: &[
        ("api_url", "https://api.opsgenie.com/"),
        ("message", "{{ template `opsgenie.default.message` . }}"),
        ("description", "{{ template `opsgenie.default.description` . }}"),
        ("source", "{{ template `opsgenie.default.source` . }}"),
    ],
    ..BASE
};

pub(super) const VICTOROPS: KindSchema = KindSchema {
    name: "victorops",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(Url, "api_url"),
        KeyGroup(Secret, "api_key"),
        KeyGroup(Template, "routing_key message_type monitoring_tool"),
        KeyGroup(Template, "entity_display_name state_message"),
        KeyGroup(Map(&Template), "custom_fields"),
    ],
    required: "api_key routing_key",
    inherited: "api_url api_key",
    global_prefix: "victorops_",
    defaults: &[
        ("api_url", "https://alert.victorops.com/integrations/generic/20131114/alert/"),
        ("entity_display_name", "{{ template `victorops.default.entity_display_name` . }}"),
        ("state_message", "{{ template `victorops.default.state_message` . }}"),
        ("monitoring_tool", "{{ template `victorops.default.monitoring_tool` . }}"),
    ],
    ..BASE
};

pub(super) const INCIDENTIO: KindSchema = KindSchema {
    name: "incidentio",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(SecretUrl, "url"),
        KeyGroup(Secret, "alert_source_token"),
        KeyGroup(Count, "max_alerts"),
    ],
    required: "url",
    ..BASE
};

pub(super) const PUSHOVER: KindSchema = KindSchema {
    name: "pushover",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(Url, "api_url"),
        KeyGroup(Secret, "user_key token"),
        KeyGroup(Template, "title message url url_title device sound priority"),
        KeyGroup(Duration, "retry expire ttl"),
        KeyGroup(Flag, "html monospace"),
    ],
    required: "user_key token",
    defaults: &[
        ("api_url", "https://api.pushover.net/1/messages.json"),
        ("priority", "{{ if .Alerts.Firing }}2{{ else }}0{{ end }}"),
        ("title", "{{ template `pushover.default.title` . }}"),
        ("message", "{{ template `pushover.default.message` . }}"),
        ("url", "{{ template `pushover.default.url` . }}"),
    ],
    ..BASE
};

pub(super) const NTFY: KindSchema = KindSchema {
    name: "ntfy",
    keys: &[
        HTTP_CONFIG,
        KeyGroup(Url, "api_url"),
        KeyGroup(Secret, "topic"),
        KeyGroup(Template, "title message priority tags"),
    ],
    required: "topic",
    defaults: &[
        ("api_url", "https://ntfy.sh"),
        ("priority", "{{ if .Alerts.Firing }}4{{ else }}2{{ end }}"),
        ("tags", "{{ if .Alerts.Firing }}rotating_light{{ else }}white_check_mark{{ end }}"),
        ("title", "{{ template `ntfy.default.title` . }}"),
        ("message", "{{ template `ntfy.default.message` . }}"),
    ],
    ..BASE
};

pub(super) const SMS: KindSchema = KindSchema {
    name: "sms",
    sends_resolved: false,
    keys: &[
        HTTP_CONFIG,
        KeyGroup(Choice(&["twilio", "vonage"]), "provider"),
        KeyGroup(Url, "api_url"),
        KeyGroup(Secret, "account secret"),
        KeyGroup(Template, "from to text"),
    ],
    required: "provider account secret from to",
    defaults: &[("text", "{{ template `sms.default.text` . }}")],
    ..BASE
};
