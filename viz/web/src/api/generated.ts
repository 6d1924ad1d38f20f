// Generated from docs/openapi.json by `make api`. Do not edit.

export interface ApiRoutes {
  "GET /api/strobe/v1/alerts": {
    params: {
      alerts_limit?: number;
      alerts_offset?: number;
      filter?: string[];
      fingerprint?: string[];
      group?: string;
      group_by?: string;
      host?: string;
      limit?: number;
      offset?: number;
      q?: string;
      receiver?: string;
      state?: string;
    };
    body: never;
    response: AlertPage;
  };
  "POST /api/strobe/v1/alerts/ack": {
    params: {
      /**
       * Who acknowledges. It is ignored if a user is signed in.
       */
      by?: string;
      /**
       * What is being done.
       */
      comment?: string;
      /**
       * How long it lasts, such as `4h`. Default: until the alert resolves.
       */
      duration?: string;
      /**
       * Label matchers, such as `severity=critical`. All must match.
       */
      filter?: string[];
      /**
       * The id of an alert.
       */
      fingerprint?: string[];
      /**
       * The name of a machine.
       */
      host?: string;
      /**
       * Words that must all occur in the labels or the summary.
       */
      q?: string;
      /**
       * The name of a receiver that the alerts are routed to.
       */
      receiver?: string;
      /**
       * How often to send a reminder while the alert fires, such as `1h`.
       */
      remind?: string;
      /**
       * `firing`, `acknowledged`, `silenced` or `inhibited`.
       */
      state?: string;
    };
    body: never;
    response: AckCount;
  };
  "GET /api/strobe/v1/alerts/history": {
    params: {
      filter?: string[];
      fingerprint?: string[];
      from_ms?: number;
      host?: string;
      limit?: number;
      offset?: number;
      q?: string;
      to_ms?: number;
    };
    body: never;
    response: AlertHistory;
  };
  "GET /api/strobe/v1/alerts/lines": {
    params: {
      fingerprint: string;
    };
    body: never;
    response: AlertLines;
  };
  "GET /api/strobe/v1/alerts/link": {
    params: {
      token: string;
    };
    body: never;
    response: LinkPreview;
  };
  "POST /api/strobe/v1/alerts/link": {
    params: {
      /**
       * Who uses the link. Default: the receiver of the notification.
       */
      by?: string;
      /**
       * What is being done.
       */
      comment?: string;
      /**
       * The token of a link in a notification.
       */
      token: string;
    };
    body: never;
    response: LinkOutcome;
  };
  "GET /api/strobe/v1/alerts/summary": {
    params: {};
    body: never;
    response: AlertSummary;
  };
  "POST /api/strobe/v1/alerts/unack": {
    params: {
      /**
       * Label matchers, such as `severity=critical`. All must match.
       */
      filter?: string[];
      /**
       * The id of an alert.
       */
      fingerprint?: string[];
      /**
       * The name of a machine.
       */
      host?: string;
      /**
       * Words that must all occur in the labels or the summary.
       */
      q?: string;
      /**
       * The name of a receiver that the alerts are routed to.
       */
      receiver?: string;
      /**
       * `firing`, `acknowledged`, `silenced` or `inhibited`.
       */
      state?: string;
    };
    body: never;
    response: UnackCount;
  };
  "GET /api/strobe/v1/archive": {
    params: {};
    body: never;
    response: BucketStatus;
  };
  "POST /api/strobe/v1/archive/resume": {
    params: {};
    body: never;
    response: BucketStatus;
  };
  "POST /api/strobe/v1/archive/sync": {
    params: {};
    body: never;
    response: BucketStatus;
  };
  "POST /api/strobe/v1/ask": {
    params: {
      /**
       * The machine's name, or its host id.
       */
      host: string;
      /**
       * `top`, `ss`, `mounts`, `doctor` or `burst`.
       */
      what: string;
    };
    body: never;
    response: unknown;
  };
  "GET /api/strobe/v1/audit": {
    params: {
      last?: number;
      verify?: "1";
    };
    body: never;
    response: AuditVerification;
  };
  "GET /api/strobe/v1/audit/entries": {
    params: {
      cursor?: string;
      failed?: "1";
      format?: string;
      limit?: number;
      search?: string;
      since?: string;
      until?: string;
      what?: string;
      who?: string;
    };
    body: never;
    response: AuditListing;
  };
  "GET /api/strobe/v1/bursts": {
    params: {
      host?: string;
      start?: string;
      end?: string;
    };
    body: never;
    response: ListedBurst[];
  };
  "GET /api/strobe/v1/changes": {
    params: {
      from_ms?: number;
      instance?: string;
      to_ms?: number;
    };
    body: never;
    response: ChangeReport;
  };
  "GET /api/strobe/v1/channels": {
    params: {};
    body: never;
    response: ChannelList;
  };
  "POST /api/strobe/v1/channels/add": {
    params: {};
    body: NewChannel;
    response: SavedChannel;
  };
  "GET /api/strobe/v1/channels/added": {
    params: {};
    body: never;
    response: AddedChannelList;
  };
  "GET /api/strobe/v1/channels/export": {
    params: {};
    body: never;
    response: ExportedChannels;
  };
  "GET /api/strobe/v1/channels/log": {
    params: {
      channel?: string;
      limit?: number;
      offset?: number;
    };
    body: never;
    response: DeliveryLog;
  };
  "POST /api/strobe/v1/channels/remove": {
    params: {};
    body: ReceiverName;
    response: ReceiverName;
  };
  "POST /api/strobe/v1/channels/test": {
    params: {
      /**
       * A channel, such as `ops/email/0`, or a receiver that has only one.
       */
      channel: string;
    };
    body: never;
    response: ChannelTestResult;
  };
  "GET /api/strobe/v1/checks": {
    params: {};
    body: never;
    response: ListedCheck[];
  };
  "POST /api/strobe/v1/checks/add": {
    params: {
      /**
       * A URL, the name of a site or job, or a check of a machine, such as `https:443/health`, `tls:993`, `icmp` or `tcp:22`.
       */
      check: string;
      /**
       * Makes it a job that should run at these times, such as `30 2 * * *`, or as in systemd's `OnCalendar`, `Mon..Fri 02:30`.
       */
      cron?: string;
      /**
       * Makes it a job that should run this often, such as `1d`.
       */
      every?: string;
      /**
       * How late a job may end. By default, `1h`.
       */
      grace?: string;
      /**
       * A machine, a DNS name or an IP address. For a URL it is only a name, by default the URL's host.
       */
      host?: string;
      /**
       * How often it runs, such as `5m`. By default, `broker.check_interval`.
       */
      interval?: string;
      /**
       * Labels for routing and label rights, such as `team=shop,env=prod`.
       */
      labels?: string;
      /**
       * The SHA-256 of a certificate to trust.
       */
      pin?: string;
      /**
       * How many redirects are followed: 0 to 10, the default.
       */
      redirects?: string;
      /**
       * Another check of the same host, which this one takes the place of.
       */
      replaces?: string;
      /**
       * The statuses that count as success, such as `200-299,401`. By default, 2xx.
       */
      status?: string;
      /**
       * Text that the body must contain.
       */
      text?: string;
      /**
       * How long an attempt may take, such as `10s`. By default, `broker.check_timeout`.
       */
      timeout?: string;
      /**
       * The time zone of `cron`. By default, UTC.
       */
      zone?: string;
    };
    body: never;
    response: unknown;
  };
  "POST /api/strobe/v1/checks/new-url": {
    params: {
      /**
       * A URL, the name of a site or job, or a check of a machine, such as `https:443/health`, `tls:993`, `icmp` or `tcp:22`.
       */
      check: string;
      /**
       * A machine, a DNS name or an IP address. For a URL it is only a name, by default the URL's host.
       */
      host?: string;
    };
    body: never;
    response: unknown;
  };
  "POST /api/strobe/v1/checks/pause": {
    params: {
      /**
       * A URL, the name of a site or job, or a check of a machine, such as `https:443/health`, `tls:993`, `icmp` or `tcp:22`.
       */
      check: string;
      /**
       * A machine, a DNS name or an IP address. For a URL it is only a name, by default the URL's host.
       */
      host?: string;
    };
    body: never;
    response: unknown;
  };
  "POST /api/strobe/v1/checks/remove": {
    params: {
      /**
       * A URL, the name of a site or job, or a check of a machine, such as `https:443/health`, `tls:993`, `icmp` or `tcp:22`.
       */
      check: string;
      /**
       * A machine, a DNS name or an IP address. For a URL it is only a name, by default the URL's host.
       */
      host?: string;
    };
    body: never;
    response: unknown;
  };
  "POST /api/strobe/v1/checks/resume": {
    params: {
      /**
       * A URL, the name of a site or job, or a check of a machine, such as `https:443/health`, `tls:993`, `icmp` or `tcp:22`.
       */
      check: string;
      /**
       * A machine, a DNS name or an IP address. For a URL it is only a name, by default the URL's host.
       */
      host?: string;
    };
    body: never;
    response: unknown;
  };
  "GET /api/strobe/v1/checks/series": {
    params: {
      end: string;
      function: string;
      metric: string;
      start: string;
      step: string;
      check?: string[];
      host?: string[];
      window?: string;
    };
    body: never;
    response: unknown;
  };
  "POST /api/strobe/v1/checks/series": {
    params: {
      /**
       * A check without its options. By default, all.
       */
      check?: string[];
      /**
       * Unix seconds or RFC 3339.
       */
      end: string;
      /**
       * What is taken of each window: `avg`, `min`, `max`, `sum`, `count` or `last`.
       */
      function: string;
      /**
       * A machine or site. By default, all.
       */
      host?: string[];
      /**
       * Such as `strobe_check_up`.
       */
      metric: string;
      /**
       * Unix seconds or RFC 3339.
       */
      start: string;
      /**
       * Seconds, or a duration such as `5m`.
       */
      step: string;
      /**
       * By default, the step.
       */
      window?: string;
    };
    body: never;
    response: unknown;
  };
  "GET /api/strobe/v1/cluster": {
    params: {};
    body: never;
    /**
     * The brokers with their vitals and hosts, and what is wrong.
     */
    response: ClusterOverview | SingleBrokerOverview;
  };
  "GET /api/strobe/v1/dashboards": {
    params: {
      query?: string;
    };
    body: never;
    response: DashboardList;
  };
  "POST /api/strobe/v1/dashboards/delete": {
    params: {};
    body: DashboardUid;
    response: SavedDashboard;
  };
  "GET /api/strobe/v1/dashboards/get": {
    params: {
      uid: string;
      version?: number;
    };
    body: never;
    response: StoredDashboard;
  };
  "POST /api/strobe/v1/dashboards/import": {
    params: {
      folder?: string;
      overwrite?: "1";
    };
    body: DashboardText;
    response: SavedDashboard;
  };
  "POST /api/strobe/v1/dashboards/restore": {
    params: {};
    body: DashboardRestore;
    response: SavedDashboard;
  };
  "POST /api/strobe/v1/dashboards/save": {
    params: {};
    body: DashboardUpload;
    response: SavedDashboard;
  };
  "GET /api/strobe/v1/dashboards/versions": {
    params: {
      uid: string;
    };
    body: never;
    response: DashboardHistory;
  };
  "POST /api/strobe/v1/history": {
    params: {};
    body: HistoryRequest;
    response: HistoryResponse;
  };
  "GET /api/strobe/v1/hosts": {
    params: {};
    body: never;
    response: ListedMachine[];
  };
  "POST /api/strobe/v1/hosts/add": {
    params: {
      /**
       * Its IP address or DNS name.
       */
      address?: string;
      /**
       * A health check to run, such as `tcp:22`.
       */
      check?: string[];
      /**
       * The group that it belongs to.
       */
      group?: string;
      /**
       * The machine's name, or its host id.
       */
      host: string;
      /**
       * A tag for it.
       */
      tag?: string[];
    };
    body: never;
    response: unknown;
  };
  "POST /api/strobe/v1/hosts/find": {
    params: {};
    body: never;
    response: unknown;
  };
  "POST /api/strobe/v1/hosts/register": {
    params: {
      /**
       * Its IP address or DNS name.
       */
      address?: string;
      /**
       * The group that it belongs to.
       */
      group?: string;
      /**
       * The machine's name, or its host id.
       */
      host: string;
      /**
       * A tag for it.
       */
      tag?: string[];
      /**
       * A valid enrolment token. It is not used up.
       */
      token: string;
    };
    body: never;
    response: unknown;
  };
  "POST /api/strobe/v1/hosts/remove": {
    params: {
      /**
       * The machine's name, or its host id.
       */
      host: string;
    };
    body: never;
    response: unknown;
  };
  "POST /api/strobe/v1/hosts/retire": {
    params: {
      /**
       * The machine's name, or its host id.
       */
      host: string;
      /**
       * Put the machine back into service.
       */
      undo?: "1";
    };
    body: never;
    response: unknown;
  };
  "POST /api/strobe/v1/hosts/set": {
    params: {
      /**
       * A tag to add.
       */
      add_tag?: string[];
      /**
       * Its IP address or DNS name. An empty value removes it.
       */
      address?: string;
      /**
       * Its group. An empty value removes it.
       */
      group?: string;
      /**
       * The machine's name, or its host id.
       */
      host: string;
      /**
       * An http or https URL. An empty value removes it.
       */
      link?: string;
      /**
       * A note of up to 1 KiB. An empty value removes it.
       */
      note?: string;
      /**
       * A tag to remove.
       */
      remove_tag?: string[];
    };
    body: never;
    response: unknown;
  };
  "GET /api/strobe/v1/http2-attempt": {
    params: {};
    body: never;
    response: unknown;
  };
  "GET /api/strobe/v1/keys": {
    params: {};
    body: never;
    response: KeyList;
  };
  "POST /api/strobe/v1/keys/create": {
    params: {
      /**
       * How long the key is valid, such as `90d`. By default it never expires.
       */
      for?: string;
      /**
       * The name. It is not case-sensitive.
       */
      name: string;
      /**
       * Label matchers to which the rights are limited; empty for no limit.
       */
      only?: string;
      /**
       * `viewer`, `writer`, `operator` or `administrator`.
       */
      role: string;
    };
    body: never;
    response: CreatedKey;
  };
  "POST /api/strobe/v1/keys/revoke": {
    params: {
      /**
       * The name. It is not case-sensitive.
       */
      name: string;
    };
    body: never;
    response: EmptyObject;
  };
  "GET /api/strobe/v1/live/grant": {
    params: {};
    body: never;
    response: LiveGrant;
  };
  "POST /api/strobe/v1/local-sign-in": {
    params: {
      /**
       * The token in the link.
       */
      token: string;
    };
    body: never;
    response: LocalCredential;
  };
  "GET /api/strobe/v1/logs/compact": {
    params: {
      ticket: number;
    };
    body: never;
    response: CompactionStatus;
  };
  "POST /api/strobe/v1/logs/compact": {
    params: {};
    body: never;
    response: CompactionTicket;
  };
  "POST /api/strobe/v1/logs/context": {
    params: {};
    body: LogContextRequest;
    response: LogContextList;
  };
  "POST /api/strobe/v1/logs/delete": {
    params: {
      /**
       * The end, exclusive. The default is now.
       */
      end?: string;
      /**
       * A stream selector with optional line filters.
       */
      query: string;
      /**
       * The start, inclusive: Unix seconds or RFC 3339.
       */
      start: string;
    };
    body: never;
    response: LogDeletionReceipt;
  };
  "GET /api/strobe/v1/logs/lines": {
    params: {
      query: string;
      after?: string;
      direction?: string;
      end?: string;
      limit?: number;
      since?: string;
      start?: string;
    };
    body: never;
    response: LogPage;
  };
  "POST /api/strobe/v1/logs/lines": {
    params: {
      /**
       * The key of the previous page's last line.
       */
      after?: string;
      /**
       * `backward` (the default) or `forward`.
       */
      direction?: string;
      /**
       * The end, exclusive. The default is now.
       */
      end?: string;
      /**
       * The most lines to return. The default is 100. A page has at most `broker.logs.query_lines_max`.
       */
      limit?: number;
      /**
       * A LogQL log query. The default range is the last hour.
       */
      query: string;
      /**
       * Without `start`, how long before the end the range begins.
       */
      since?: string;
      /**
       * The start, inclusive: Unix nanoseconds or seconds, or RFC 3339.
       */
      start?: string;
    };
    body: never;
    response: LogPage;
  };
  "GET /api/strobe/v1/logs/patterns": {
    params: {
      end?: string;
      limit?: number;
      query?: string;
      since?: string;
      start?: string;
      step?: string;
    };
    body: never;
    response: LogPatternList;
  };
  "POST /api/strobe/v1/logs/patterns": {
    params: {
      /**
       * The end, exclusive. The default is now.
       */
      end?: string;
      /**
       * The most patterns to return. The default is 100, and the maximum 1000.
       */
      limit?: number;
      /**
       * A LogQL log query. The default is all lines of the last hour.
       */
      query?: string;
      /**
       * Without `start`, how long before the end the range begins.
       */
      since?: string;
      /**
       * The start, inclusive: Unix nanoseconds or seconds, or RFC 3339.
       */
      start?: string;
      /**
       * The time that each of `counts` covers. The default gives 60 of them.
       */
      step?: string;
    };
    body: never;
    response: LogPatternList;
  };
  "POST /api/strobe/v1/logs/push": {
    params: {};
    body: never;
    response: unknown;
  };
  "GET /api/strobe/v1/logs/tail": {
    params: {
      query: string;
      limit?: number;
      start?: string;
    };
    body: never;
    response: LogTailPage;
  };
  "POST /api/strobe/v1/logs/tail": {
    params: {
      /**
       * The cursor of the previous response.
       */
      cursor: string;
      /**
       * The same query as at the start.
       */
      query: string;
    };
    body: never;
    response: LogTailPage;
  };
  "GET /api/strobe/v1/logs/top": {
    params: {
      field: string;
      end?: string;
      limit?: number;
      query?: string;
      since?: string;
      start?: string;
    };
    body: never;
    response: LogTopList;
  };
  "POST /api/strobe/v1/logs/top": {
    params: {
      /**
       * The end, exclusive. The default is now.
       */
      end?: string;
      /**
       * A label, structured metadata, a label that the query extracts, or a field of JSON or logfmt lines.
       */
      field: string;
      /**
       * The most values to return. The default is 100, and the maximum 1000.
       */
      limit?: number;
      /**
       * A LogQL log query. The default is all lines of the last hour.
       */
      query?: string;
      /**
       * Without `start`, how long before the end the range begins.
       */
      since?: string;
      /**
       * The start, inclusive: Unix nanoseconds or seconds, or RFC 3339.
       */
      start?: string;
    };
    body: never;
    response: LogTopList;
  };
  "GET /api/strobe/v1/oncall": {
    params: {};
    body: never;
    response: OnCallList;
  };
  "GET /api/strobe/v1/openapi.json": {
    params: {};
    body: never;
    response: unknown;
  };
  "POST /api/strobe/v1/password": {
    params: {
      /**
       * The current password.
       */
      current: string;
      /**
       * A password of 12 to 1,024 characters.
       */
      password: string;
    };
    body: never;
    response: SignedInUser;
  };
  "GET /api/strobe/v1/ping/{secret}": {
    params: {};
    body: never;
    response: unknown;
  };
  "POST /api/strobe/v1/ping/{secret}": {
    params: {};
    body: never;
    response: unknown;
  };
  "POST /api/strobe/v1/revoke": {
    params: {
      /**
       * The machine's name, or its host id.
       */
      host: string;
    };
    body: never;
    response: unknown;
  };
  "GET /api/strobe/v1/rules": {
    params: {};
    body: never;
    response: RuleOverview;
  };
  "POST /api/strobe/v1/rules/adjust": {
    params: {};
    body: DefaultRuleChange;
    response: ListedDefaultRule;
  };
  "POST /api/strobe/v1/rules/compile": {
    params: {};
    body: RuleDraft;
    response: CompiledRule;
  };
  "GET /api/strobe/v1/rules/defaults": {
    params: {};
    body: never;
    response: DefaultRuleList;
  };
  "POST /api/strobe/v1/rules/delete": {
    params: {};
    body: RuleFileName;
    response: RuleFileName;
  };
  "GET /api/strobe/v1/rules/file": {
    params: {
      name: string;
    };
    body: never;
    response: RuleFileText;
  };
  "POST /api/strobe/v1/rules/rehearse": {
    params: {};
    body: RehearsalBody;
    response: RehearsalReport;
  };
  "POST /api/strobe/v1/rules/save": {
    params: {};
    body: RuleFileUpload;
    response: SavedRuleFile;
  };
  "GET /api/strobe/v1/series/deletions": {
    params: {};
    body: never;
    response: SeriesDeletionStatus[];
  };
  "GET /api/strobe/v1/sessions": {
    params: {
      all?: "1";
      user?: string;
    };
    body: never;
    response: SessionList;
  };
  "POST /api/strobe/v1/sessions/end": {
    params: {
      /**
       * The session to end.
       */
      id?: string;
      /**
       * Instead, end all sessions and certificates of this user.
       */
      user?: string;
    };
    body: never;
    response: EmptyObject;
  };
  "POST /api/strobe/v1/setup": {
    params: {
      /**
       * The name of the new user.
       */
      name: string;
      /**
       * A password of 12 to 1,024 characters.
       */
      password: string;
      /**
       * The token in the setup link.
       */
      token: string;
    };
    body: never;
    response: SignedInUser;
  };
  "POST /api/strobe/v1/sign-in": {
    params: {
      /**
       * The user's name. It is not case-sensitive.
       */
      name: string;
      /**
       * The user's password.
       */
      password: string;
    };
    body: never;
    response: SignedInUser;
  };
  "POST /api/strobe/v1/sign-out": {
    params: {};
    body: never;
    response: EmptyObject;
  };
  "GET /api/strobe/v1/silences": {
    params: {
      limit?: number;
      offset?: number;
      state?: string[];
    };
    body: never;
    response: SilenceList;
  };
  "POST /api/strobe/v1/silences": {
    params: {
      /**
       * Who creates the silence. It is ignored if a user is signed in.
       */
      by?: string;
      /**
       * The reason for the silence.
       */
      comment: string;
      /**
       * How long it lasts from now or from a later start, such as `2h`.
       */
      duration?: string;
      /**
       * When it ends, instead of a duration.
       */
      ends_ms?: number;
      /**
       * Label matchers, such as `severity=critical`. All must match.
       */
      filter?: string[];
      /**
       * The silence to edit.
       */
      id?: string;
      /**
       * Makes it recur, instead of these times: `sun 22:00-06:00`, `mon-fri 01:00-02:00` or `daily 22:00-06:00`.
       */
      repeat?: string;
      /**
       * When it starts. Default: now.
       */
      starts_ms?: number;
      /**
       * If it selects hosts, mute their local exporters too.
       */
      with_exporters?: "1";
      /**
       * The name of an alert, or else of a host. It takes the place of a filter `alertname=WORD`.
       */
      word?: string[];
      /**
       * The time zone of `repeat`. Default: UTC.
       */
      zone?: string;
    };
    body: never;
    response: SavedSilence;
  };
  "POST /api/strobe/v1/silences/expire": {
    params: {
      /**
       * The id of the silence.
       */
      id: string;
    };
    body: never;
    response: SilenceId;
  };
  "GET /api/strobe/v1/silences/preview": {
    params: {
      filter?: string[];
      with_exporters?: "1";
      word?: string[];
    };
    body: never;
    response: SilencePreview;
  };
  "GET /api/strobe/v1/sso/callback": {
    params: {
      state?: string;
      code?: string;
      iss?: string;
      error?: string;
      error_description?: string;
    };
    body: never;
    response: unknown;
  };
  "GET /api/strobe/v1/sso/start": {
    params: {
      next?: string;
    };
    body: never;
    response: unknown;
  };
  "POST /api/strobe/v1/store/conflicts": {
    params: {};
    body: never;
    response: WriteConflicts;
  };
  "GET /api/strobe/v1/store/retention": {
    params: {};
    body: never;
    response: SampleRetention;
  };
  "GET /api/strobe/v1/store/space": {
    params: {
      limit?: number;
    };
    body: never;
    response: StoredSpace;
  };
  "GET /api/strobe/v1/targets": {
    params: {
      limit?: number;
      pool?: string;
      search?: string;
      state?: string[];
      steps?: "1";
    };
    body: never;
    response: ScrapeTargetList;
  };
  "POST /api/strobe/v1/tokens": {
    params: {
      lifetime_ms: number;
    };
    body: never;
    response: unknown;
  };
  "GET /api/strobe/v1/tokens/reusable": {
    params: {};
    body: never;
    response: ListedToken[];
  };
  "POST /api/strobe/v1/tokens/reusable/create": {
    params: {
      /**
       * Its hosts retire after so many milliseconds of silence.
       */
      ephemeral_ms?: number;
      /**
       * How many hosts may enrol.
       */
      hosts?: number;
      /**
       * `NAME=VALUE`: a label that its hosts get, whatever they claim.
       */
      label: string[];
      /**
       * How long the token is valid, in milliseconds. By default, until it is revoked.
       */
      lifetime_ms?: number;
    };
    body: never;
    response: unknown;
  };
  "POST /api/strobe/v1/tokens/revoke": {
    params: {
      /**
       * An enrolment token or a join token, or a reusable token's ID.
       */
      token: string;
    };
    body: never;
    response: unknown;
  };
  "GET /api/strobe/v1/users": {
    params: {};
    body: never;
    response: UserList;
  };
  "POST /api/strobe/v1/users/add": {
    params: {
      /**
       * The name. It is not case-sensitive.
       */
      name: string;
      /**
       * Label matchers to which the rights are limited; empty for no limit.
       */
      only?: string;
      /**
       * A password of 12 to 1,024 characters.
       */
      password?: string;
      /**
       * `viewer`, `writer`, `operator` or `administrator`.
       */
      role: string;
    };
    body: never;
    response: ChangedUser;
  };
  "POST /api/strobe/v1/users/certificate": {
    params: {
      /**
       * How long the certificate is valid. Default: `90d`.
       */
      for?: string;
      /**
       * The user's name.
       */
      name: string;
      /**
       * A certificate signing request in PEM. Only its key is used.
       */
      request: string;
    };
    body: never;
    response: UserCertificate;
  };
  "POST /api/strobe/v1/users/remove": {
    params: {
      /**
       * The name. It is not case-sensitive.
       */
      name: string;
    };
    body: never;
    response: ChangedUser;
  };
  "POST /api/strobe/v1/users/set": {
    params: {
      /**
       * `true` blocks the user from signing in, and `false` allows it again.
       */
      disabled?: string;
      /**
       * The name. It is not case-sensitive.
       */
      name: string;
      /**
       * Label matchers to which the rights are limited; empty for no limit.
       */
      only?: string;
      /**
       * A password of 12 to 1,024 characters.
       */
      password?: string;
      /**
       * `viewer`, `writer`, `operator` or `administrator`.
       */
      role?: string;
    };
    body: never;
    response: ChangedUser;
  };
  "GET /api/strobe/v1/whoami": {
    params: {};
    body: never;
    response: RequesterDescription;
  };
}
/**
 * A page of groups of firing alerts, worst first.
 */
export interface AlertPage {
  can_change: boolean;
  counts: AttentionCounts;
  groups: AlertPageGroup[];
  groups_total: number;
  has_routing: boolean;
  now_ms: number;
  total: number;
  warnings: string[];
}
/**
 * How many alerts are in each state.
 */
export interface AttentionCounts {
  acknowledged: number;
  firing: number;
  inhibited: number;
  silenced: number;
  /**
   * Those whose rule lacks data. Each is also counted in one of the states.
   */
  unknown: number;
}
/**
 * The alerts that share the value of one label.
 */
export interface AlertPageGroup {
  alerts: FiringAlert[];
  counts: AttentionCounts;
  /**
   * The value of the label that the alerts are grouped by.
   */
  key: string;
  /**
   * That of the worst alert.
   */
  severity: string;
  starts_ms: number;
  total: number;
}
/**
 * A firing alert.
 */
export interface FiringAlert {
  ack: AlertAck | null;
  annotations: LabelSet;
  /**
   * Its id. As a number it would lose digits in JavaScript.
   */
  fingerprint: string;
  generator_url: string;
  /**
   * The machine that it is about; empty if there is none.
   */
  host: string;
  /**
   * The fingerprints of alerts.
   */
  inhibited_by: string[];
  /**
   * Whether a recurring silence mutes it, or time intervals mute all its routes. Its state is then `silenced`.
   */
  is_muted: boolean;
  labels: LabelSet;
  /**
   * The names of time intervals.
   */
  muted_by: string[];
  /**
   * When that state ends, if that is known.
   */
  muted_until_ms: number | null;
  name: string;
  receivers: string[];
  /**
   * Since when its condition has not held, while `keep_firing_for` keeps it firing.
   */
  recovering_since_ms: number | null;
  /**
   * `null` for an alert that another program has posted.
   */
  rule: FiringRule | null;
  severity: string;
  /**
   * The ids of silences.
   */
  silenced_by: string[];
  starts_ms: number;
  /**
   * Whether an alert still needs somebody; the most urgent comes first.
   */
  state: "firing" | "acknowledged" | "silenced" | "inhibited";
  /**
   * Why its rule cannot tell whether it still applies.
   */
  unknown_reason: string | null;
}
/**
 * Says that somebody is working on an alert. It stops repeats and escalation, and ends with the alert.
 */
export interface AlertAck {
  at_ms: number;
  by: string;
  comment: string;
  /**
   * The time between reminders.
   */
  remind_ms: number | null;
  /**
   * If the alert still fires then, its receivers are notified again.
   */
  until_ms: number | null;
}
/**
 * Labels or annotations, sorted by name.
 */
export interface LabelSet {
  [k: string]: string;
}
/**
 * The rule that has raised an alert.
 */
export interface FiringRule {
  chart: RuleChart | null;
  chart_expression: string;
  id: string;
  /**
   * When a default rule fires, in a sentence.
   */
  meaning: string | null;
  series: LabelSet;
  threshold: number | null;
  value: string;
}
/**
 * The quantity that explains the alerts of a default rule.
 */
export interface RuleChart {
  expression: string;
  threshold: number | null;
  title: string;
  /**
   * The part of a host that it is about, such as `cpu` or `filesystem`.
   */
  topic: string;
  unit: "percent" | "bytes" | "bytes/s" | "seconds" | "days" | "celsius" | "per-second" | "count" | "state";
}
/**
 * How many alerts were acknowledged.
 */
export interface AckCount {
  acknowledged: number;
  /**
   * Present if the change is in force, but a restart would lose it.
   */
  warning?: string | null;
}
/**
 * One page of the changes of alerts' states.
 */
export interface AlertHistory {
  entries: AlertHistoryEntry[];
  total: number;
}
/**
 * One period in which an alert fired.
 */
export interface AlertHistoryEntry {
  acknowledged_by: string | null;
  chart_expression: string | null;
  /**
   * `null` while the alert fires.
   */
  ends_ms: number | null;
  fingerprint: string;
  host: string;
  labels: LabelSet;
  name: string;
  rule_id: string | null;
  severity: string;
  starts_ms: number;
  summary: string;
  value?: string | null;
}
export interface AlertLines {
  /**
   * `null` unless the alert fires and is about logs.
   */
  excerpt: LogExcerpt | null;
}
/**
 * The lines behind an alert, and how to find all of them.
 */
export interface LogExcerpt {
  /**
   * A time range that has them.
   */
  from_ms: number;
  /**
   * The newest, oldest first. For an alert about missing lines, the last ones before the silence.
   */
  lines: ExcerptLine[];
  /**
   * The LogQL query that selects them.
   */
  query: string;
  to_ms: number;
  /**
   * Why lines may be missing.
   */
  warnings: string[];
}
/**
 * One line of a [`LogExcerpt`].
 */
export interface ExcerptLine {
  /**
   * Its beginning, without colours, and with line breaks and other control characters escaped.
   */
  text: string;
  time_ms: number;
}
/**
 * What using a link would do.
 */
export interface LinkPreview {
  action: "ack" | "silence";
  /**
   * The first of the alerts.
   */
  alerts: FiringAlert[];
  /**
   * The length of the silence.
   */
  duration_ms: number | null;
  is_used: boolean;
  receiver: string;
  total: number;
}
export interface LinkOutcome {
  action: "ack" | "silence";
  message: string;
  total: number;
}
/**
 * Counts of the firing alerts, without heartbeats.
 */
export interface AlertSummary {
  can_change: boolean;
  counts: AttentionCounts;
  hosts: {
    [k: string]: HostAlertCounts;
  };
  newest: FiringAlert[];
  now_ms: number;
  /**
   * That of the worst alert that needs attention; empty if there is none.
   */
  severity: string;
  total: number;
}
export interface HostAlertCounts {
  firing: number;
  severity: string;
  total: number;
}
/**
 * How many acknowledgements were withdrawn.
 */
export interface UnackCount {
  unacknowledged: number;
  /**
   * Present if the change is in force, but a restart would lose it.
   */
  warning?: string | null;
}
/**
 * The state of a broker's archive.
 */
export interface BucketStatus {
  /**
   * The size of the segments that are only there.
   */
  evicted_bytes: number;
  /**
   * The id of this broker's folder in it.
   */
  folder: string;
  /**
   * Whether that is too long.
   */
  is_behind: boolean;
  /**
   * Whether the broker was restored, and only reads.
   */
  is_paused: boolean;
  /**
   * The time since then, or else since the broker's start.
   */
  lag_s: number;
  /**
   * Whether its newest snapshot still needs the folder that it was restored from.
   */
  needs_other_folder: boolean;
  /**
   * The archive has all that was acknowledged before this time, in ms since 1970.
   */
  newest_ms: number | null;
  /**
   * What went wrong in the last round.
   */
  problem: string | null;
  /**
   * Rounds since the broker's start.
   */
  rounds_begun: number;
  /**
   * Those of them that are over.
   */
  rounds_ended: number;
  /**
   * The size of the folder.
   */
  stored_bytes: number;
  /**
   * The bucket or directory.
   */
  url: string;
}
/**
 * The result of checking the log's chain of hashes.
 */
export interface AuditVerification {
  /**
   * How many entries the replicated state records.
   */
  agreed: number | null;
  /**
   * A sentence for each fault that was found.
   */
  broken: string[];
  entries: number;
}
/**
 * One page of the audit log.
 */
export interface AuditListing {
  entries: ListedAuditEntry[];
  /**
   * The cursor of the next page.
   */
  next: string | null;
  warnings: string[];
}
/**
 * An entry of the audit log, with the broker that recorded it.
 */
export interface ListedAuditEntry {
  after?: unknown;
  at_ms: number;
  before?: unknown;
  broker: number;
  /**
   * How many calls the entry stands for, if it is a sum.
   */
  count?: number | null;
  failed: boolean;
  /**
   * The client's IP address.
   */
  from?: string | null;
  /**
   * This stays the last field: it covers the text before it.
   */
  hash?: string;
  n: number;
  on: string;
  outcome: string;
  role?: string | null;
  /**
   * How the requester was recognised.
   */
  via?: string | null;
  what: string;
  who: string;
}
/**
 * A burst of high-resolution samples from a host's flight recorder.
 */
export interface ListedBurst {
  at_ms: number;
  cgroups: BurstCgroup[];
  from_ms: number;
  instance: string;
  /**
   * The busiest first.
   */
  processes: BurstProcess[];
  reason: string;
  to_ms?: number | null;
}
export interface BurstCgroup {
  cgroup: string;
  cpus: number;
}
export interface BurstProcess {
  comm: string;
  cpus: number;
  pid: string;
}
/**
 * What changed most in a time range, compared with the time before it.
 */
export interface ChangeReport {
  /**
   * All hosts except `instance`.
   */
  fleet: ChangeList;
  /**
   * The range, rounded to whole steps.
   */
  from_ms: number;
  /**
   * `null` without `instance`.
   */
  host: ChangeList | null;
  /**
   * The time of the first of each list of `values`.
   */
  start_ms: number;
  step_ms: number;
  to_ms: number;
  /**
   * What was left out, and why.
   */
  warnings: string[];
}
export interface ChangeList {
  host_count: number;
  logs: LogStreamChange[];
  /**
   * Log patterns that are new (`appeared`) or surging (`rose`).
   */
  patterns: LogPatternChange[];
  /**
   * Best first.
   */
  series: SeriesChange[];
  /**
   * The series that were compared, and their hosts.
   */
  series_count: number;
  /**
   * Lesser changes that are not listed.
   */
  unlisted_count: number;
}
export interface LogStreamChange {
  /**
   * The median before the range.
   */
  before: number | null;
  /**
   * The level in the part of the range that differs most.
   */
  during: number | null;
  /**
   * The beginning of the newest such line in the range.
   */
  example: string | null;
  /**
   * The hosts with such a change, including this one.
   */
  host_count: number;
  instance: string;
  /**
   * Whether only lines of level error and above are counted. The values are lines per second.
   */
  is_errors: boolean;
  kind: "rose" | "fell" | "appeared" | "vanished";
  /**
   * PromQL for the series, or LogQL for the lines.
   */
  query: string;
  /**
   * From 0 to 1.
   */
  score: number;
  service_name: string;
  values: (number | null)[];
}
export interface LogPatternChange {
  /**
   * The median before the range.
   */
  before: number | null;
  /**
   * The level in the part of the range that differs most.
   */
  during: number | null;
  /**
   * The beginning of one of its lines.
   */
  example: string | null;
  /**
   * The hosts with such a change, including this one.
   */
  host_count: number;
  kind: "rose" | "fell" | "appeared" | "vanished";
  /**
   * The highest level among its lines.
   */
  level: string;
  /**
   * The text, with `<_>` for what varies. The values are lines per second.
   */
  pattern: string;
  pattern_id: string;
  /**
   * PromQL for the series, or LogQL for the lines.
   */
  query: string;
  /**
   * From 0 to 1.
   */
  score: number;
  service_name: string;
  values: (number | null)[];
}
export interface SeriesChange {
  /**
   * The median before the range.
   */
  before: number | null;
  /**
   * The level in the part of the range that differs most.
   */
  during: number | null;
  /**
   * The hosts with such a change, including this one.
   */
  host_count: number;
  /**
   * Whether the values are per second.
   */
  is_rate: boolean;
  kind: "rose" | "fell" | "appeared" | "vanished";
  labels: {
    [k: string]: string;
  };
  metric: string;
  /**
   * PromQL for the series, or LogQL for the lines.
   */
  query: string;
  /**
   * From 0 to 1.
   */
  score: number;
  /**
   * The best 10 of them.
   */
  similar: SimilarSeries[];
  /**
   * Further series that changed less: of this metric, or those that appeared or vanished on this host.
   */
  similar_count: number;
  values: (number | null)[];
}
export interface SimilarSeries {
  /**
   * The median before the range.
   */
  before: number | null;
  /**
   * The level in the part of the range that differs most.
   */
  during: number | null;
  /**
   * The hosts with such a change, including this one.
   */
  host_count: number;
  is_rate: boolean;
  kind: "rose" | "fell" | "appeared" | "vanished";
  labels: {
    [k: string]: string;
  };
  metric: string;
  /**
   * PromQL for the series, or LogQL for the lines.
   */
  query: string;
  /**
   * From 0 to 1.
   */
  score: number;
  values: (number | null)[];
}
/**
 * The channels that notifications are sent to.
 */
export interface ChannelList {
  can_change: boolean;
  channels: ListedChannel[];
  has_routing: boolean;
  /**
   * Always true: channels can be added beside an alertmanager.yml.
   */
  is_editable: boolean;
  /**
   * The first 20 of them.
   */
  unrouted: UnroutedAlert[];
  /**
   * How many alerts fire that the filter of no added channel accepts. It is 0 if an alertmanager.yml has channels.
   */
  unrouted_alerts: number;
  /**
   * Present while sending is off, as after a restore.
   */
  why_not_sending?: string | null;
}
/**
 * One way in which a receiver is notified.
 */
export interface ListedChannel {
  destination: string;
  fallback: string | null;
  /**
   * The matchers of such a channel.
   */
  filter: string[];
  id: string;
  index: number;
  /**
   * Whether it came by `channels/add`, and can be removed.
   */
  is_added: boolean;
  is_failing: boolean;
  kind: string;
  last: ListedDelivery | null;
  queued: number;
  receiver: string;
}
/**
 * One attempt to send a notification.
 */
export interface ListedDelivery {
  answer: string;
  at_ms: number;
  attempt: number;
  channel: string;
  firing: number;
  group_labels: LabelSet;
  id: string;
  may_be_repeat: boolean;
  resolved: number;
  /**
   * Whether a notification has arrived, and whether trying again can help.
   */
  status: "delivered" | "deferred" | "unanswered" | "rejected";
}
/**
 * A firing alert that no channel is sent.
 */
export interface UnroutedAlert {
  fingerprint: string;
  labels: {
    [k: string]: string;
  };
}
/**
 * It holds secrets, and so has no `Debug`.
 */
export interface NewChannel {
  /**
   * Label matchers, such as `severity=critical`. All must match.
   */
  filter?: string[];
  /**
   * `email`, `webhook`, `slack`, `discord`, `msteamsv2`, `mattermost`, `pagerduty`, `ntfy`, `telegram`, `pushover`,
   * `opsgenie`, `rocketchat`, `webex`, `wechat`, `victorops`, `incidentio` or `sms`.
   */
  kind: string;
  name: string;
  /**
   * Replace the added channel of this name. A secret setting that is left out keeps its value.
   */
  replace?: boolean;
  /**
   * The address and credentials, under their names in an alertmanager.yml.
   */
  settings: {
    [k: string]: string;
  };
}
/**
 * A channel that was just added or replaced.
 */
export interface SavedChannel {
  name: string;
  /**
   * What may not be meant, such as an unknown host in the filter.
   */
  warnings: string[];
}
export interface AddedChannelList {
  channels: ChannelDescription[];
}
/**
 * An added channel, without its secrets.
 */
export interface ChannelDescription {
  filter: string[];
  kind: string;
  name: string;
  /**
   * The names of the settings that have a value, which is hidden.
   */
  secrets: string[];
  settings: {
    [k: string]: string;
  };
}
/**
 * The channels and routes, in Alertmanager's format.
 */
export interface ExportedChannels {
  /**
   * An alertmanager.yml. It has secrets only for the operator's socket.
   */
  yaml: string;
}
/**
 * One page of the attempts to deliver notifications.
 */
export interface DeliveryLog {
  entries: ListedDelivery[];
  total: number;
}
export interface ReceiverName {
  name: string;
}
/**
 * What became of a test notification.
 */
export interface ChannelTestResult {
  answer: string;
  /**
   * Whether a notification has arrived, and whether trying again can help.
   */
  status: "delivered" | "deferred" | "unanswered" | "rejected";
}
export interface ListedCheck {
  /**
   * When the certificate that needs renewal first expires, as a Unix time.
   */
  certificate_expires_s: number | null;
  /**
   * The host that has it, which may be one after a redirect.
   */
  certificate_site: string | null;
  /**
   * When its alert begins.
   */
  certificate_warns_s: number | null;
  /**
   * The check without its options.
   */
  check: string;
  /**
   * How long the last attempt took.
   */
  duration_s: number | null;
  /**
   * The name of the machine or site.
   */
  instance: string;
  /**
   * Whether it comes from the setting `broker.checks`, and so cannot be removed here.
   */
  is_for_all: boolean;
  /**
   * Whether `checks/pause` has stopped it.
   */
  is_paused: boolean;
  /**
   * Set if it is a job.
   */
  job: ListedJob | null;
  /**
   * Those of its host's agent, and its own.
   */
  labels: {
    [k: string]: string;
  };
  /**
   * The SHA-256 of a refused certificate, for the option `pin`.
   */
  offered_pin: string | null;
  /**
   * The options that are set, as `checks/add` takes them.
   */
  options: {
    [k: string]: string;
  };
  /**
   * Why the last attempt has failed, or what it has left unchecked.
   */
  reason: string | null;
  /**
   * `unknown` has no result in the last 5 minutes, or is a job before its first run. `paused` includes the checks of a retired machine.
   */
  state: "unknown" | "up" | "failing" | "down" | "paused";
}
export interface ListedJob {
  /**
   * When the awaited run is due, without the grace.
   */
  due_ms: number | null;
  /**
   * When its last run ended.
   */
  last_run_ms: number | null;
  /**
   * When a run started that has not ended.
   */
  running_since_ms: number | null;
}
/**
 * The health of a cluster and of each member.
 */
export interface ClusterOverview {
  applied: number;
  /**
   * The id of the broker that answers.
   */
  broker: number;
  /**
   * The cluster's id.
   */
  cluster: string;
  committed: number;
  findings: ListedFinding[];
  leader: number | null;
  /**
   * Whether this broker has left the cluster.
   */
  left: boolean;
  members: MemberOverview[];
  messages_dropped: number;
  messages_refused: number;
  now_ms: number;
  /**
   * The owner of each shard; 0 if it has none.
   */
  shards: number[];
  term: number;
}
/**
 * Something that an operator should look at.
 */
export interface ListedFinding {
  code: string;
  kind: "bad" | "note";
  /**
   * The section of the manual that says what to do.
   */
  runbook: string;
  why: string;
}
/**
 * A member, with what it reports of itself.
 */
export interface MemberOverview {
  address: string;
  /**
   * The time of its last `strobe backup`; `null` likewise.
   */
  backup_ms: number | null;
  /**
   * `null` if the member did not answer.
   */
  copy: CopyStatus | null;
  /**
   * `null` if it did not answer.
   */
  disk: DiskUse | null;
  down: boolean;
  hosts: HostSummary;
  id: number;
  leader: boolean;
  me: boolean;
  /**
   * `null` also until the member has sealed samples.
   */
  raw_samples: RawSampleReach | null;
  /**
   * How many shards it owns.
   */
  shards: number;
  /**
   * The time of its newest snapshot in the archive; `null` if it has none, or did not answer.
   */
  snapshot_ms: number | null;
  stage: "learner" | "voter" | "draining" | "left";
  /**
   * `null` if the member did not answer.
   */
  vitals: BrokerVitals | null;
}
/**
 * The state of one broker's second copy, and of the copies that it holds.
 */
export interface CopyStatus {
  /**
   * Files that were found damaged on both sides, since it started.
   */
  damaged_files: number;
  /**
   * The size of other brokers' copies on its disk.
   */
  held_bytes: number;
  /**
   * Why it cannot open or recover a copy that it holds.
   */
  held_problem: string | null;
  /**
   * Whether acknowledgements wait for the partner now.
   */
  is_awaited: boolean;
  /**
   * Whether that broker has all of its data, apart from the last seconds.
   */
  is_complete: boolean;
  /**
   * Whether the durability is `wal+peer`, so that nothing is acknowledged without a partner.
   */
  is_required: boolean;
  /**
   * How long ago the partner last had everything.
   */
  lag_s: number;
  /**
   * Why it makes no copy, if that is as configured.
   */
  off: string | null;
  /**
   * The size of its own samples and logs.
   */
  own_bytes: number;
  /**
   * The broker that it copies its data to.
   */
  partner: number | null;
  /**
   * What keeps the copy from catching up.
   */
  problem: string | null;
  /**
   * The brokers whose data it is recovering.
   */
  recovering: number[];
  /**
   * Files that were found damaged on one side and repaired, since it started.
   */
  repaired_files: number;
  /**
   * How much more of them fits.
   */
  room_bytes: number;
  /**
   * About how much of that no other running broker has.
   */
  single_bytes: number;
}
/**
 * What a broker's disk has besides samples.
 */
export interface DiskUse {
  /**
   * What it can still write; `null` if its file system does not say.
   */
  free_bytes: number | null;
  /**
   * The size of its log store.
   */
  log_bytes: number;
  /**
   * The time of its oldest line; `null` if it has none.
   */
  logs_from_ms: number | null;
}
/**
 * How many hosts are in each state, and the first of their names.
 */
export interface HostSummary {
  fresh: number;
  late: number;
  lost: number;
  names: string[];
}
/**
 * How far back a broker's raw samples reach.
 */
export interface RawSampleReach {
  from_ms: number;
  /**
   * Whether it once had older ones, which are now in rollups only.
   */
  has_expired: boolean;
  /**
   * Where those rollups begin; `null` with a Redis.
   */
  rollups_from_ms: number | null;
}
/**
 * A snapshot of one broker's health and load.
 *
 * The field names are a format: the dashboard reads them, and brokers of other versions send them. A new
 * field needs a default.
 */
export interface BrokerVitals {
  /**
   * An upper bound of the 99th percentile of recent acknowledgement latencies.
   */
  ack_ms_p99: number | null;
  /**
   * Connections of all kinds.
   */
  connections: number;
  /**
   * CPU time that it has used since it started.
   */
  cpu_ms: number;
  /**
   * Frames taken since it started.
   */
  frames: number;
  /**
   * The same rows in memory.
   */
  head_bytes: number;
  /**
   * Frames that are not on its disk yet.
   */
  in_flight: number;
  /**
   * What it waits for, if it drains.
   */
  leaving: string | null;
  /**
   * Its memory: resident pages.
   */
  memory_bytes: number;
  /**
   * When it was asked, by its own wall clock.
   */
  now_ms: number;
  /**
   * The state of its Redis, if it writes to one.
   */
  redis: RedisVitals | null;
  /**
   * What it proposes, if it leads.
   */
  scaling:
    | (
        | {
            out: {
              /**
               * The reason, as a sentence.
               */
              why: string;
            };
          }
        | {
            in: {
              /**
               * The broker that may go.
               */
              broker: number;
              /**
               * The reason, as a sentence.
               */
              why: string;
            };
          }
      )
    | null;
  /**
   * The size of its sealed segments.
   */
  segment_bytes: number;
  /**
   * Agents connected.
   */
  sessions: number;
  /**
   * Whether it takes frames.
   */
  storing: boolean;
  /**
   * The version of its program.
   */
  version: string;
  /**
   * Its write-ahead log: rows that are in no segment yet.
   */
  wal_bytes: number;
}
/**
 * How far Redis has caught up with a broker's store.
 */
export interface RedisVitals {
  /**
   * Whether the last attempt to write succeeded.
   */
  connected: boolean;
  /**
   * Shards that a newer owner writes to.
   */
  fenced_shards: number;
  /**
   * Segments from before Redis was attached that are still to be moved there.
   */
  import_left: number;
  /**
   * The age of the oldest sealed sample that Redis lacks.
   */
  lag_ms: number;
  /**
   * Segments that Redis does not have in full.
   */
  lag_segments: number;
  /**
   * Segments written to Redis since it was attached.
   */
  segments_done: number;
}
/**
 * A broker in no cluster. It is shown as one member without an id, so clients read the same shape.
 */
export interface SingleBrokerOverview {
  cluster: null;
  findings: ListedFinding[];
  members: SingleMember[];
  now_ms: number;
}
/**
 * A broker that is in no cluster.
 */
export interface SingleMember {
  address: string;
  /**
   * The time of its last `strobe backup`; `null` likewise.
   */
  backup_ms: number | null;
  /**
   * `null` if it did not answer.
   */
  disk: DiskUse | null;
  hosts: HostSummary;
  id: null;
  me: boolean;
  /**
   * `null` until it has sealed samples.
   */
  raw_samples: RawSampleReach | null;
  /**
   * The time of its newest snapshot in the archive; `null` if it has none, or did not answer.
   */
  snapshot_ms: number | null;
  vitals: BrokerVitals;
}
/**
 * The stored and the provisioned dashboards.
 */
export interface DashboardList {
  /**
   * Whether the requester may create dashboards.
   */
  can_edit: boolean;
  dashboards: DashboardSummary[];
  /**
   * The provisioned files that this broker could not load.
   */
  errors: string[];
}
/**
 * A dashboard, without its JSON.
 */
export interface DashboardSummary {
  folder: string;
  is_provisioned: boolean;
  tags: string[];
  title: string;
  uid: string;
  updated_by: string;
  updated_ms: number;
  version: number;
}
export interface DashboardUid {
  /**
   * The dashboard's uid.
   */
  uid: string;
}
/**
 * The version of a dashboard that was just saved.
 */
export interface SavedDashboard {
  uid: string;
  version: number;
}
export interface StoredDashboard {
  can_edit: boolean;
  /**
   * The JSON as it was saved.
   */
  dashboard: {
    [k: string]: unknown;
  };
  folder: string;
  is_provisioned: boolean;
  uid: string;
  updated_by: string;
  updated_ms: number;
  version: number;
}
export interface DashboardText {
  /**
   * The contents of a dashboard file.
   */
  text: string;
}
export interface DashboardRestore {
  /**
   * The current version.
   */
  base_version: number;
  uid: string;
  /**
   * The version to bring back.
   */
  version: number;
}
export interface DashboardUpload {
  /**
   * The version that was edited.
   */
  base_version?: number | null;
  /**
   * Grafana's JSON model. Without a `uid`, it gets a new one.
   */
  dashboard: {
    [k: string]: unknown;
  };
  /**
   * A path such as `Team/Databases`. Default: the current folder.
   */
  folder?: string | null;
  /**
   * A note for the history.
   */
  message?: string | null;
  /**
   * Replaces any version.
   */
  overwrite?: boolean;
}
export interface DashboardHistory {
  /**
   * Newest first.
   */
  versions: DashboardVersion[];
}
/**
 * Who has saved a version, when and why.
 */
export interface DashboardVersion {
  message: string;
  updated_by: string;
  updated_ms: number;
  version: number;
}
export interface HistoryRequest {
  from_ms?: number | null;
  /**
   * A host's id. Default: all hosts.
   */
  host?: string | null;
  /**
   * Width of a chart.
   */
  pixels: number;
  /**
   * The length of a window that ends now. Otherwise `from_ms` and `to_ms` are needed.
   */
  range_ms?: number | null;
  terms: ChartTerm[];
  to_ms?: number | null;
}
export interface ChartTerm {
  agg: "sum" | "avg" | "max" | "count";
  by?: string | null;
  how: "rate" | "value";
  metric: string;
  where?: LabelFilter | null;
}
/**
 * A label and the regular expression it has to match, or must not.
 */
export interface LabelFilter {
  label: string;
  not?: boolean;
  pattern: string;
}
/**
 * The series of a page of charts.
 */
export interface HistoryResponse {
  data: ChartHistory;
  /**
   * Says so if rollups have answered in place of raw samples.
   */
  infos?: string[];
  status: string;
  warnings?: string[];
}
export interface ChartHistory {
  count: number;
  /**
   * The time of the first point, in ms.
   */
  from: number;
  interval_ms: number;
  now_ms: number;
  /**
   * The time between points, in ms.
   */
  step: number;
  /**
   * For each term, its lines by the value of its `by` label.
   */
  terms: {
    [k: string]: (number | null)[];
  }[];
}
/**
 * A machine of the fleet. Which properties it has depends on whether it is known from its agent, as a target, or both.
 */
export interface ListedMachine {
  address?: string;
  /**
   * `null` if this broker knows of no certificate.
   */
  certificate_expires_s?: number | null;
  checks?: CheckStatus[] | null;
  /**
   * `null` if the host has not connected since the broker started.
   */
  configuration?: HostConfigStatus | null;
  events?: HostEvent[];
  first_seen_ms?: number | null;
  group?: string;
  /**
   * The host id; missing without an agent.
   */
  id?: string | null;
  /**
   * Empty until an enrolled host has connected.
   */
  instance: string;
  interval_ms?: number;
  job?: string;
  kernel?: string;
  labels?: {
    [k: string]: string;
  };
  last_seen_ms?: number;
  /**
   * An http or https URL, or empty.
   */
  link?: string;
  note?: string;
  /**
   * The IP address from which its agent last connected; missing if no running broker has seen it.
   */
  remote_address?: string | null;
  revoked?: boolean;
  source?: string;
  state: "known" | "enrolled" | "fresh" | "late" | "lost" | "retired";
  tags?: string[];
  version?: string;
}
/**
 * A check of a machine, and its result.
 */
export interface CheckStatus {
  check: string;
  /**
   * Whether a check of a machine passes.
   */
  state: "up" | "failing" | "down";
}
/**
 * Which version of the fleet's configuration a host runs.
 */
export interface HostConfigStatus {
  lags: boolean;
  /**
   * Keys that its own file has locked.
   */
  locked: string;
  /**
   * Always `true`.
   */
  managed: boolean;
  /**
   * Whether the version has run well for long enough.
   */
  proven: boolean;
  /**
   * The version that it refused or rolled back; 0 if none.
   */
  refused: number;
  /**
   * The version; 0 is its own configuration.
   */
  version: number;
  /**
   * The version that it should run.
   */
  wanted: number | null;
  /**
   * The reason for that refusal.
   */
  why: string;
}
/**
 * Something that has happened to a host.
 */
export interface HostEvent {
  /**
   * Its wall time.
   */
  at_ms: number;
  /**
   * One word: its kind.
   */
  name: string;
  /**
   * A sentence for people.
   */
  text: string;
}
/**
 * All API keys, without their secrets.
 */
export interface KeyList {
  keys: ListedKey[];
}
/**
 * An API key, without its secret.
 */
export interface ListedKey {
  created_by: string;
  created_ms: number;
  expires_ms: number | null;
  is_expired: boolean;
  name: string;
  /**
   * The label matchers to which the rights are limited.
   */
  only: string | null;
  /**
   * What an account may do. Of several roles that fit a person, the greatest counts.
   */
  role: "writer" | "viewer" | "operator" | "administrator";
  /**
   * When this broker last saw the key.
   */
  used_ms: number | null;
}
/**
 * A new API key, with its secret.
 */
export interface CreatedKey {
  key: ListedKey | null;
  /**
   * It is shown only this once.
   */
  secret: string;
}
/**
 * The response of a change that has nothing to report.
 */
export interface EmptyObject {}
/**
 * What a requester may see of the live stream.
 */
export interface LiveGrant {
  identity: string | null;
  only: string | null;
}
export interface LocalCredential {
  /**
   * A bearer token. It ends when the broker stops, or after 30 days.
   */
  credential: string;
}
/**
 * The state of a compaction.
 */
export interface CompactionStatus {
  /**
   * The size of this broker's logs on disk.
   */
  bytes: number;
  entries: number;
  /**
   * Why it failed.
   */
  error: string | null;
  is_done: boolean;
}
/**
 * Identifies a compaction.
 */
export interface CompactionTicket {
  /**
   * The number that starting the compaction returned.
   */
  ticket: number;
}
/**
 * Asks for the neighbours of some lines in their streams.
 */
export interface LogContextRequest {
  /**
   * How many later lines to return for each.
   */
  after: number;
  /**
   * How many earlier lines to return for each.
   */
  before: number;
  lines: LogLinePlace[];
}
/**
 * Identifies a line by the fields that a query has returned for it.
 */
export interface LogLinePlace {
  key: string;
  stream: {
    [k: string]: string;
  };
}
export interface LogContextList {
  /**
   * For the first lines of the request, in order. Ask again for the others.
   */
  contexts: LogContext[];
}
export interface LogContext {
  /**
   * Oldest first.
   */
  after: LogLine[];
  /**
   * Oldest first.
   */
  before: LogLine[];
  /**
   * Why lines may be missing.
   */
  warnings: string[];
}
/**
 * A line, or a record of several lines.
 */
export interface LogLine {
  /**
   * It is a gap marker, whose text says what was lost.
   */
  gap?: boolean | null;
  /**
   * Identifies it, for paging and context.
   */
  key: string;
  /**
   * The labels of its stream after the pipeline, if they differ.
   */
  labels?: {
    [k: string]: string;
  } | null;
  level: string;
  /**
   * Its text. Invalid UTF-8 is replaced.
   */
  line: string;
  /**
   * The exact bytes, if they are not UTF-8.
   */
  line_base64?: string | null;
  /**
   * Structured metadata.
   */
  metadata: {
    [k: string]: string;
  };
  /**
   * The labels that the pipeline has extracted.
   */
  parsed: {
    [k: string]: string;
  };
  /**
   * Its own timestamp was implausible, so it has the time of its arrival.
   */
  restamped?: boolean | null;
  /**
   * The labels of its stream, as they are stored.
   */
  stream: {
    [k: string]: string;
  };
  /**
   * Unix nanoseconds.
   */
  time_ns: string;
  /**
   * It was too long, and the text is its beginning.
   */
  truncated?: boolean | null;
}
/**
 * A deletion that has taken effect.
 */
export interface LogDeletionReceipt {
  id: string;
  /**
   * The brokers that have yet to apply it.
   */
  warnings: string[];
}
export interface LogPage {
  /**
   * The size of the lines that were searched for this page.
   */
  bytes_read: number;
  /**
   * Whether to ask again, with the last key as `after`.
   */
  has_more: boolean;
  /**
   * In the requested direction.
   */
  lines: LogLine[];
  /**
   * Why lines may be missing.
   */
  warnings: string[];
}
/**
 * The patterns of a query's lines.
 */
export interface LogPatternList {
  /**
   * All matching lines.
   */
  lines: number;
  /**
   * The number of patterns, including those beyond the limit.
   */
  pattern_count: number;
  /**
   * The most frequent first. A pattern is listed once for each service that has it.
   */
  patterns: LogPattern[];
  /**
   * When the first of `counts` begins, in Unix nanoseconds.
   */
  start_ns: string;
  step_ns: number;
  /**
   * Those that are counted in no pattern, because there were too many patterns.
   */
  ungrouped_lines: number;
  /**
   * Why lines may be missing.
   */
  warnings: string[];
}
/**
 * A pattern, and its lines in one service.
 */
export interface LogPattern {
  /**
   * The lines in each step.
   */
  counts: number[];
  /**
   * The LogQL stages that keep its lines.
   */
  filter: string;
  /**
   * A hash of `pattern`.
   */
  id: string;
  /**
   * Whether `filter` still keeps lines of another pattern of its service, which no stage can tell apart.
   */
  is_ambiguous: boolean;
  /**
   * The highest level among its lines.
   */
  level: string;
  lines: number;
  /**
   * Whether `pattern` also matches lines of another service.
   */
  matches_other_services: boolean;
  /**
   * Patterns for the other lines of its service that `pattern` matches too. `filter` excludes them.
   */
  narrower: string[];
  /**
   * The text, with `<_>` for what varies.
   */
  pattern: string;
  /**
   * The beginnings of up to 3 of its lines.
   */
  samples: string[];
  service_name: string;
}
export interface LogTailPage {
  /**
   * For the next poll.
   */
  cursor: string;
  /**
   * How many lines, matching or not, arrived too fast to be followed.
   */
  dropped: number;
  /**
   * Whether to poll again at once.
   */
  has_more: boolean;
  /**
   * Oldest first.
   */
  lines: LogLine[];
  /**
   * Why lines may be missing. Each is sent once.
   */
  warnings: string[];
}
/**
 * The most frequent values of a field.
 */
export interface LogTopList {
  /**
   * The matching lines that have the field.
   */
  lines: number;
  /**
   * No value that is not listed has more lines than this.
   */
  unlisted_lines_max: number;
  /**
   * The number of different values, or `null` if there were too many to count exactly.
   */
  value_count: number | null;
  /**
   * The most frequent first.
   */
  values: LogTopValue[];
  /**
   * Why lines may be missing.
   */
  warnings: string[];
}
/**
 * A value, and how many lines have it.
 */
export interface LogTopValue {
  /**
   * The lines that certainly have it.
   */
  lines: number;
  /**
   * How many more may have it. 0 means that `lines` is exact.
   */
  missed_lines_max: number;
  /**
   * One of over 512 bytes is cut, and ends with an ellipsis.
   */
  value: string;
}
/**
 * All of the on-call rotas.
 */
export interface OnCallList {
  rotas: ListedRota[];
}
/**
 * An on-call rota and its present turn.
 */
export interface ListedRota {
  name: string;
  next: string | null;
  /**
   * Who is on call now.
   */
  receiver: string;
  until_ms: number | null;
}
export interface SignedInUser {
  name: string;
  /**
   * The label matchers to which the rights are limited.
   */
  only: string | null;
  /**
   * What an account may do. Of several roles that fit a person, the greatest counts.
   */
  role: "writer" | "viewer" | "operator" | "administrator";
}
export interface RuleOverview {
  files: ListedRuleFile[];
  groups: ListedRuleGroup[];
  warnings: string[];
}
export interface ListedRuleFile {
  editable: boolean;
  name: string;
}
export interface ListedRuleGroup {
  /**
   * How long the last evaluation took.
   */
  duration_ms: number;
  editable: boolean;
  file: string;
  interval_ms: number;
  last_evaluation_ms: number | null;
  missed_rounds: number;
  name: string;
  rules: ListedRule[];
}
/**
 * What a rule means, for those who get its alert.
 */
export interface ListedRule {
  annotations: LabelSet;
  chart: RuleChart | null;
  chart_expression: string;
  error: string | null;
  expression: string;
  /**
   * The numbers of its alerts in each state.
   */
  firing: number;
  for_ms: number;
  /**
   * The rule with the keys that it has in a file.
   */
  form: {
    [k: string]: unknown;
  };
  id: string;
  /**
   * Whether a rule alerts or records.
   */
  kind: "alerting" | "recording";
  labels: LabelSet;
  /**
   * When a default rule fires, in a sentence.
   */
  meaning: string | null;
  name: string;
  pending: number;
  /**
   * The most urgent state among a rule's alerts.
   */
  state: "firing" | "unknown" | "inactive" | "pending";
  threshold: number | null;
  unknown: number;
  unknown_reason: string | null;
}
export interface DefaultRuleChange {
  /**
   * If given, `is_enabled` applies only to these.
   */
  hosts?: string[] | null;
  /**
   * For `HostLost`: whether `hosts` are expected to be always on.
   */
  is_always_on?: boolean | null;
  is_enabled?: boolean | null;
  name: string;
  /**
   * Undoes all earlier changes first.
   */
  reset?: boolean;
  threshold?: number | null;
}
/**
 * A default rule, with its adjustments.
 */
export interface ListedDefaultRule {
  except_hosts: string[];
  is_enabled: boolean;
  /**
   * Whether the broker's settings turn it off.
   */
  is_locked: boolean;
  meaning: string;
  name: string;
  /**
   * The hosts that may be down without an alert. Only `HostLost` has any.
   */
  not_always_on: string[];
  severity: string;
  threshold: ListedThreshold | null;
}
/**
 * The threshold of a default rule, which can be adjusted.
 */
export interface ListedThreshold {
  default: number;
  label: string;
  max: number;
  min: number;
  unit: string;
  value: number;
}
/**
 * One rule with the keys that it has in a file, or the text of a whole file.
 */
export interface RuleDraft {
  interval?: string | null;
  rule?: unknown;
  yaml?: string | null;
}
/**
 * A rule from the form, as the text of a rule file.
 */
export interface CompiledRule {
  /**
   * A sentence for each rule of the file that cannot fire.
   */
  blind_rules: string[];
  chart_expression: string;
  expression: string;
  /**
   * A suggestion for the file's name.
   */
  file: string;
  /**
   * The one of `warnings` that says that the rule matches no series or reads no lines, if that is so.
   */
  missing_data: string | null;
  threshold: number | null;
  warnings: string[];
  yaml: string;
}
/**
 * The rules that Strobe ships with.
 */
export interface DefaultRuleList {
  can_change: boolean;
  rules: ListedDefaultRule[];
}
export interface RuleFileName {
  /**
   * The file's name in the list of rules.
   */
  name: string;
}
/**
 * The text of a rule file.
 */
export interface RuleFileText {
  editable: boolean;
  name: string;
  yaml: string;
}
export interface RehearsalBody {
  budget?: string | null;
  charts?: boolean;
  only_changed?: boolean;
  over?: string | null;
  step?: string | null;
  yaml: string;
}
/**
 * What the rules of a file would have done. Times are in ms since 1970.
 */
export interface RehearsalReport {
  asked_from_ms: number;
  /**
   * Later than `asked_from_ms` if the data begins later, or if `is_shortened`.
   */
  from_ms: number;
  /**
   * Without routing there are no messages.
   */
  has_routing: boolean;
  /**
   * Whether older data was left out for lack of time or memory.
   */
  is_shortened: boolean;
  message_count: number;
  /**
   * The newest 500, oldest first.
   */
  messages: RehearsedMessage[];
  /**
   * What limits the worth of this result.
   */
  notes: string[];
  /**
   * The alerting rules, in the order of the file.
   */
  rules: RehearsedRule[];
  /**
   * The shortest time between two evaluations of a rule.
   */
  step_ms: number;
  to_ms: number;
  /**
   * A sentence for each rule that would have fired more than three times a day.
   */
  warnings: string[];
}
/**
 * One message to one channel.
 */
export interface RehearsedMessage {
  at_ms: number;
  /**
   * How many of its alerts fire.
   */
  firing: number;
  group_labels: LabelSet;
  /**
   * The kind of channel, such as `email`.
   */
  kind: string;
  receiver: string;
  resolved: number;
}
/**
 * What one alerting rule would have done.
 */
export interface RehearsedRule {
  /**
   * The course of `chart_expression`, if it was asked for.
   */
  chart: RehearsedChart | null;
  chart_expression: string;
  /**
   * When its data starts, if any of its selectors matches a series.
   */
  data_from_ms: number | null;
  /**
   * The first failure of the rule, or of a recording rule that it reads.
   */
  error: string | null;
  expr: string;
  firing_count: number;
  /**
   * The newest 500, oldest first.
   */
  firings: RehearsedFiring[];
  group: string;
  /**
   * Whether it fired more than three times a day.
   */
  is_noisy: boolean;
  longest_ms: number;
  name: string;
  /**
   * Less than a day of data counts as a day.
   */
  per_day: number;
  /**
   * The result in a sentence.
   */
  summary: string;
  threshold: number | null;
  /**
   * The sum over all firings.
   */
  total_ms: number;
}
/**
 * The lowest and highest value over all series, in equal slices of time. No spike that the rule saw is lost.
 */
export interface RehearsedChart {
  highest: (number | null)[];
  /**
   * The lowest value of each slice, if it has a finite one.
   */
  lowest: (number | null)[];
  slice_ms: number;
  /**
   * When the first slice begins.
   */
  start_ms: number;
}
/**
 * One alert, from firing to resolved.
 */
export interface RehearsedFiring {
  /**
   * When it resolved, unless it still fires at the end.
   */
  ends_ms: number | null;
  labels: LabelSet;
  starts_ms: number;
  /**
   * Its value when it began to fire.
   */
  value: string;
}
/**
 * A rule file that is to be stored.
 */
export interface RuleFileUpload {
  /**
   * Whether to refuse to replace a file of this name.
   */
  create?: boolean;
  name: string;
  yaml: string;
}
/**
 * How many groups and rules a saved file has.
 */
export interface SavedRuleFile {
  groups: number;
  name: string;
  rules: number;
  warnings: string[];
}
/**
 * A deletion that is in force.
 */
export interface SeriesDeletionStatus {
  end: string;
  selectors: string[];
  /**
   * Null without a bound.
   */
  start: string | null;
  /**
   * The brokers that may still have its samples in their files; 0 outside a cluster.
   */
  waits_for: number[];
}
/**
 * The sessions that are active.
 */
export interface SessionList {
  sessions: ListedSession[];
}
/**
 * A session of a signed-in user.
 */
export interface ListedSession {
  address: string;
  expires_ms: number;
  id: string;
  /**
   * Whether the request was made with this session.
   */
  is_current: boolean;
  seen_ms: number;
  started_ms: number;
  user: string;
  user_agent: string;
}
/**
 * One page of the silences.
 */
export interface SilenceList {
  silences: ListedSilence[];
  total: number;
}
/**
 * A silence and its present state.
 */
export interface ListedSilence {
  /**
   * How many alerts it mutes.
   */
  alerts: number;
  by: string;
  comment: string;
  /**
   * Whether it also mutes the local exporters of its hosts.
   */
  covers_exporters: boolean;
  ends_ms: number;
  id: string;
  matchers: string[];
  /**
   * Its days and times, if it recurs, or did until it expired. Start and end are then those of its current or next window.
   */
  repeat: string | null;
  starts_ms: number;
  state: "active" | "pending" | "expired";
  zone: string | null;
}
/**
 * A silence that was just created or changed.
 */
export interface SavedSilence {
  /**
   * How many alerts it mutes.
   */
  alerts: number;
  by: string;
  comment: string;
  /**
   * Whether it also mutes the local exporters of its hosts.
   */
  covers_exporters: boolean;
  ends_ms: number;
  /**
   * If it selects hosts but not their local exporters: the matchers of a second silence, which would.
   */
  exporter_matchers?: string[] | null;
  id: string;
  matchers: string[];
  /**
   * Its days and times, if it recurs, or did until it expired. Start and end are then those of its current or next window.
   */
  repeat: string | null;
  starts_ms: number;
  state: "active" | "pending" | "expired";
  /**
   * Present if a word names nothing that is known, or if a restart would lose the change.
   */
  warning?: string | null;
  zone: string | null;
}
export interface SilenceId {
  /**
   * The id of the silence.
   */
  id: string;
}
/**
 * The alerts that a silence would mute now.
 */
export interface SilencePreview {
  /**
   * The worst 3.
   */
  alerts: FiringAlert[];
  /**
   * Their names, worst first.
   */
  names: string[];
  total: number;
  /**
   * About words that name nothing that is known.
   */
  warnings: string[];
}
/**
 * The samples of a write whose times have other values already.
 */
export interface WriteConflicts {
  count: number;
  /**
   * Describes one of them.
   */
  example: string | null;
  /**
   * Whether every broker has answered, and the time still has its raw samples.
   */
  is_complete: boolean;
}
/**
 * How long this broker keeps raw samples and each level of rollups, and in how much space.
 */
export interface SampleRetention {
  bytes_max: number;
  /**
   * When the store's directory was created, if its file system knows. It tells a new store from the one before.
   */
  created_ms: number | null;
  hours_ms: number;
  /**
   * Whether scrapes store `le="1"` as `le="1.0"`, so that history should too.
   */
  is_prometheus_3: boolean;
  minutes_ms: number;
  raw_ms: number;
  /**
   * How long raw samples stay while there is room. It equals `raw_ms` if that is a limit.
   */
  raw_with_room_ms: number;
}
/**
 * What takes the space of the sealed files, on all brokers together. Copies do not count.
 */
export interface StoredSpace {
  /**
   * By `service_name`. The empty name stands for services that are too small to be listed.
   */
  log_services: SpaceList;
  /**
   * With their rollups. One of less than about a thousandth of the total may be missing.
   */
  metrics: SpaceList;
  /**
   * Why the figures may be too low.
   */
  warnings: string[];
}
export interface SpaceList {
  /**
   * Estimates, the largest first.
   */
  largest: NamedSpace[];
  total_bytes: number;
}
export interface NamedSpace {
  bytes: number;
  name: string;
}
/**
 * The scrape targets that match a filter.
 */
export interface ScrapeTargetList {
  /**
   * Whether any broker has a prometheus.yml.
   */
  is_configured: boolean;
  /**
   * Whether more targets match than `limit`.
   */
  is_truncated: boolean;
  /**
   * The warnings about prometheus.yml.
   */
  notes: string[];
  /**
   * By job name, whatever the filter is.
   */
  pools: {
    [k: string]: ScrapePoolCounts;
  };
  problems: string[];
  /**
   * Those that need attention come first.
   */
  targets: ScrapeTarget[];
}
/**
 * How many targets of a job are in each state.
 */
export interface ScrapePoolCounts {
  down: number;
  dropped: number;
  /**
   * Targets of which some samples are not stored.
   */
  incomplete: number;
  unknown: number;
  up: number;
}
/**
 * A scrape target and its last scrape.
 */
export interface ScrapeTarget {
  /**
   * The host whose agent scrapes it instead.
   */
  agent: string | null;
  /**
   * The broker that scrapes it; 0 outside a cluster.
   */
  broker: number;
  discovered_labels: LabelSet;
  duration_s: number;
  /**
   * Why it is down, or invalid and therefore dropped.
   */
  error: string | null;
  id: string;
  interval_ms: number;
  labels: LabelSet;
  pool: string;
  samples: number;
  scraped_ms: number | null;
  /**
   * Whether the last scrape of a target succeeded.
   */
  state: "down" | "unknown" | "up" | "dropped";
  steps: RelabelStep[];
  timeout_ms: number;
  /**
   * Empty for a dropped target, like `labels`.
   */
  url: string;
  /**
   * Which samples of its last scrape were not stored.
   */
  warning: string | null;
}
/**
 * A relabeling rule, and the labels that it left.
 */
export interface RelabelStep {
  is_kept: boolean;
  labels: LabelSet;
  line: number;
  rule: string;
}
export interface ListedToken {
  created_ms: number;
  ephemeral_ms: number | null;
  expires_ms: number | null;
  /**
   * How many hosts have enrolled.
   */
  hosts: number;
  hosts_max: number | null;
  id: string;
  labels: {
    [k: string]: string;
  };
  /**
   * `valid`, `used up`, `expired` or `revoked`.
   */
  state: string;
}
/**
 * All users that can sign in or are disabled.
 */
export interface UserList {
  users: ListedUser[];
}
/**
 * A user, without the password.
 */
export interface ListedUser {
  created_by: string;
  created_ms: number;
  disabled: boolean;
  has_password: boolean;
  name: string;
  /**
   * The label matchers to which the rights are limited.
   */
  only: string | null;
  /**
   * What an account may do. Of several roles that fit a person, the greatest counts.
   */
  role: "writer" | "viewer" | "operator" | "administrator";
  /**
   * The number of active sessions.
   */
  sessions: number;
  /**
   * Whether a user was added here or by single sign-on.
   */
  source: "local" | "sso";
}
/**
 * A user after a change.
 */
export interface ChangedUser {
  /**
   * Missing after a removal.
   */
  user?: ListedUser | null;
}
/**
 * A client certificate that was issued for a user.
 */
export interface UserCertificate {
  /**
   * In PEM.
   */
  certificate: string;
  expires_ms: number;
}
/**
 * Who sends the request, and what they may do.
 */
export interface RequesterDescription {
  address: string | null;
  /**
   * `null` unless the requester is an administrator, or is on the broker's machine.
   */
  command: OperatorCommand | null;
  has_authorization: boolean;
  has_cookie: boolean;
  has_password: boolean;
  identity: string | null;
  may: RequesterRights;
  /**
   * The label matchers to which the rights are limited.
   */
  only: string | null;
  role: "anonymous" | "owner" | "viewer" | "writer" | "operator" | "administrator";
  /**
   * The id of the session.
   */
  session: string | null;
  sign_in: SignInStatus;
  /**
   * The credential that was accepted: `key`, `session`, `certificate`, `proxy` or `link`.
   */
  via: string | null;
}
/**
 * How to call `strobe` on the broker's machine. Both parts are quoted for a shell.
 */
export interface OperatorCommand {
  /**
   * What selects this broker, such as `--dir /srv/strobe`. It is empty for the default directory.
   */
  flags: string;
  /**
   * `strobe`, or its path if it is not on the PATH.
   */
  program: string;
}
export interface RequesterRights {
  administer: boolean;
  alerting: boolean;
  hosts: boolean;
  read: boolean;
  rules: boolean;
  write: boolean;
}
export interface SignInStatus {
  /**
   * Whether a link from `strobe user link --browser` would work for this client.
   */
  has_local_link: boolean;
  /**
   * The client's Unix user, if it has to sign in only because it is another user than Strobe's, or a proxy.
   */
  local_user: string | null;
  /**
   * Whether there is no administrator yet.
   */
  needs_setup: boolean;
  /**
   * Why the credentials that came with the request were refused.
   */
  problem: string | null;
  required: boolean;
  /**
   * The name of the single sign-on provider.
   */
  sso: string | null;
}
