// The kinds of channel that the form offers, and the request that a filled form stands for.

import type { ListedChannel } from "../../../api/generated";
import { type FieldLabels, inFormWords } from "../../../ui/form-words";
import { commaList, mergeAlternatives, parseMatchers, quotedMatcher, splitTerms, withoutBraces } from "../matchers";

export interface ChannelSetting {
  /** Its name in the API. */
  key: string;
  label: string;
  placeholder?: string;
  help?: string;
  /** The first is the default. */
  choices?: Record<string, string>;
  isOptional?: boolean;
  isSecret?: boolean;
}

export interface ChannelDraft {
  name: string;
  kind: string;
  /** Comma-separated. */
  severities: string;
  labels: string;
}

export interface NewChannel {
  name: string;
  kind: string;
  settings: Record<string, string>;
  filter: string[];
}

const text = (key: string, label: string, placeholder = ""): ChannelSetting => ({ key, label, placeholder });
const secret = (key: string, label: string): ChannelSetting => ({ key, label, isSecret: true });
const optional = (setting: ChannelSetting): ChannelSetting => ({ ...setting, isOptional: true });
const webhookUrl = (key: string) => text(key, "Webhook URL", "https://");
const API_URL = optional(text("api_url", "API URL", "the provider's"));

export const SEVERITIES = { critical: "critical", warning: "warning", info: "info" };

export const CHANNEL_KINDS: Record<string, { name: string; settings: ChannelSetting[] }> = {
  email: {
    name: "Email",
    settings: [
      text("to", "To", "ops@example.org"),
      text("from", "From", "strobe@example.org"),
      text("smarthost", "SMTP server", "mail.example.org:587"),
      optional(text("auth_username", "User name")),
      optional(secret("auth_password", "Password")),
      {
        key: "require_tls",
        label: "Require TLS",
        choices: { "": "On", false: "Off: send unencrypted, the password too" },
      },
    ],
  },
  discord: { name: "Discord", settings: [webhookUrl("webhook_url")] },
  incidentio: {
    name: "incident.io",
    settings: [text("url", "Alert source URL", "https://"), optional(secret("alert_source_token", "Token"))],
  },
  mattermost: { name: "Mattermost", settings: [webhookUrl("webhook_url")] },
  msteamsv2: { name: "Microsoft Teams", settings: [webhookUrl("webhook_url")] },
  ntfy: {
    name: "ntfy",
    settings: [
      text("topic", "Topic"),
      optional(text("api_url", "Server", "https://ntfy.sh")),
      optional(secret("bearer_token", "Access token")),
    ],
  },
  opsgenie: { name: "Opsgenie", settings: [secret("api_key", "API key"), API_URL] },
  pagerduty: { name: "PagerDuty", settings: [secret("routing_key", "Routing key"), { ...API_URL, key: "url" }] },
  pushover: {
    name: "Pushover",
    settings: [secret("user_key", "User key"), secret("token", "Application token"), API_URL],
  },
  // The API's default is a public server, which should not get the token of a private one.
  rocketchat: {
    name: "Rocket.Chat",
    settings: [
      text("api_url", "Server", "https://chat.example.org"),
      text("token_id", "User ID"),
      secret("token", "Access token"),
      text("channel", "Channel", "#alerts"),
    ],
  },
  slack: { name: "Slack", settings: [webhookUrl("api_url")] },
  sms: {
    name: "SMS",
    settings: [
      { key: "provider", label: "Provider", choices: { twilio: "Twilio", vonage: "Vonage" } },
      text("account", "Account SID or API key"),
      secret("secret", "Auth token or API secret"),
      text("from", "From", "+15555550100"),
      text("to", "To", "+15555550101"),
      API_URL,
    ],
  },
  victorops: {
    name: "Splunk On-Call (VictorOps)",
    settings: [secret("api_key", "API key"), text("routing_key", "Routing key"), API_URL],
  },
  telegram: {
    name: "Telegram",
    settings: [
      { ...secret("bot_token", "Bot token"), help: "Create a bot with @BotFather, and add it to the chat." },
      text("chat_id", "Chat ID", "-1001234567890"),
      optional(text("message_thread_id", "Topic ID")),
      API_URL,
    ],
  },
  webex: { name: "Webex", settings: [text("room_id", "Room ID"), secret("bearer_token", "Bot token"), API_URL] },
  webhook: { name: "Webhook", settings: [webhookUrl("url"), optional(secret("bearer_token", "Bearer token"))] },
  wechat: {
    name: "WeChat",
    settings: [
      text("corp_id", "Corp ID"),
      secret("api_secret", "API secret"),
      optional(text("agent_id", "Agent ID")),
      text("to_user", "To user", "@all"),
      API_URL,
    ],
  },
};

/** Empty for a kind that only the command line can add. */
export function settingsOf(kind: string): ChannelSetting[] {
  return CHANNEL_KINDS[kind]?.settings ?? [];
}

export function labelsOf(kind: string): FieldLabels {
  return { name: "Name", ...Object.fromEntries(settingsOf(kind).map(({ key, label }) => [key, label])) };
}

/** Rewords the result of a delivery. A channel of an alertmanager.yml is edited by its keys, so it keeps them. */
export function explainAnswer(answer: string, channel: Pick<ListedChannel, "is_added" | "kind"> | undefined): string {
  return inFormWords(answer, channel?.is_added ? labelsOf(channel.kind) : {});
}

export function initialValue({ choices = {} }: ChannelSetting): string {
  return Object.keys(choices)[0] ?? "";
}

/** Throws if the label filter is malformed. */
export function newChannel(
  { name, kind, severities, labels }: ChannelDraft,
  typed: Record<string, string>,
): NewChannel {
  const settings = settingsOf(kind).flatMap((setting) => {
    const raw = typed[setting.key] ?? initialValue(setting);

    // A space may be part of a password. Around a token, it was pasted by mistake.
    const value = setting.key === "auth_password" ? raw : raw.trim();
    return value ? [[setting.key, value]] : [];
  });

  refuseBareSeverity(labels);
  const ofSeverities = commaList(severities).map((value) => ({ name: "severity", operator: "=", value }));
  const filter = mergeAlternatives([...ofSeverities, ...parseMatchers(labels)]).map(quotedMatcher);
  return { name: name.trim(), kind, settings: Object.fromEntries(settings), filter };
}

/** The arguments of the command that adds the channel. It reads a value with a single `@` in front from a file. */
export function addChannelCommand({ name, kind, settings, filter }: NewChannel): string[] {
  const pairs = Object.entries(settings).map(([key, value]) => `${key}=${value.replace(/^@/, "@@")}`);
  return ["alerts", "add-channel", name || "NAME", kind, ...pairs, ...filter.flatMap((matcher) => ["--only", matcher])];
}

/** A bare word is a host, so the channel would get nothing. A host that has such a name needs quotes or `instance=`. */
function refuseBareSeverity(labels: string): void {
  for (const term of splitTerms(withoutBraces(labels))) {
    const severity = term.replace(/^!\s*/, "").toLowerCase();
    if (!Object.hasOwn(SEVERITIES, severity)) continue;

    const operator = term.startsWith("!") ? "!=" : "=";
    throw new Error(`“${term}” would be read as a host. For the severity, use severity${operator}${severity}.`);
  }
}
