// Where notifications go: who is on call, the channels, and the delivery log.

import { get } from "../../../api/client";
import { strobeCommand } from "../../../api/command";
import type { ChannelList, ListedChannel, ListedDelivery, ListedRota } from "../../../api/generated";
import { useQuery } from "../../../api/query";
import type { Params } from "../../../api/route-types";
import { unroutedTitle } from "../../../api/unrouted-text";
import { alertsLink } from "../../../app/links";
import { currentQuery } from "../../../app/router";
import { Actions } from "../../../ui/button";
import { Copyable } from "../../../ui/copyable";
import { moment } from "../../../ui/format";
import { ListCard } from "../../../ui/list";
import { currentOffset, FilterChips, Pager } from "../../../ui/list-controls";
import { POLLED_LIST, QueryView } from "../../../ui/query-view";
import { Hint, Tag } from "../../../ui/status";
import { joinFacts, shortTime } from "../../../ui/text";
import { labelList, Warnings } from "../parts";
import { ChannelRow } from "./channel-row";
import { AddChannelButton, ExportChannelsButton, managesChannels } from "./dialogs";
import { explainAnswer } from "./kinds";
import { channelName, notificationContent, STATUSES, sendingWarnings } from "./text";

const LOG_ENTRIES_PER_PAGE = 30;

export function ChannelsSection() {
  const page = { channel: currentQuery().get("channel"), offset: currentOffset(), limit: LOG_ENTRIES_PER_PAGE };
  const query = useQuery((signal) => load(page, signal), [page.channel, page.offset], POLLED_LIST);

  return (
    <QueryView subject="channels" query={query}>
      {({ list, channels, rotas, log }) => (
        <>
          <Warnings warnings={sendingWarnings(list)} />
          {channels.length > 0 && list.unrouted_alerts > 0 && <UnroutedAlerts list={list} />}
          {rotas.length > 0 && (
            <ListCard title="On call">
              {rotas.map((rota) => (
                <RotaRow key={rota.name} rota={rota} />
              ))}
            </ListCard>
          )}
          {channels.length > 0 ? (
            <ListCard
              title="Channels"
              extra={managesChannels() && <ChannelActions hasAdded={channels.some((channel) => channel.is_added)} />}
            >
              {channels.map((channel) => (
                <ChannelRow key={channel.id} channel={channel} />
              ))}
            </ListCard>
          ) : (
            <SetupGuide />
          )}
          {channels.length + log.total > 0 && (
            <ListCard title="Delivery log" name="log" extra={<FilterChips names={["channel"]} />}>
              {log.entries.map((entry) => (
                <LogRow
                  key={`${entry.id} ${entry.attempt}`}
                  entry={entry}
                  channel={channels.find(({ id }) => id === entry.channel)}
                />
              ))}
              {log.total === 0 && <li class="entry hint">Nothing has been sent yet.</li>}
            </ListCard>
          )}
          <Pager total={log.total} pageSize={LOG_ENTRIES_PER_PAGE} />
        </>
      )}
    </QueryView>
  );
}

async function load(logPage: Params<"GET", "/api/strobe/v1/channels/log">, signal: AbortSignal) {
  const [list, { rotas }, log] = await Promise.all([
    get("/api/strobe/v1/channels", {}, signal),
    get("/api/strobe/v1/oncall", {}, signal),
    get("/api/strobe/v1/channels/log", logPage, signal),
  ]);
  const { channels } = list;
  channels.sort((a, b) => Number(b.is_failing) - Number(a.is_failing));
  return { list, channels, rotas, log };
}

/** The labels are shown because they are what a channel's filter must match. */
function UnroutedAlerts({ list: { unrouted, unrouted_alerts: total } }: { list: ChannelList }) {
  return (
    <ListCard title="Not sent" name="unrouted">
      {unrouted.map((alert) => (
        <li key={alert.fingerprint} class="entry">
          <div class="entry-main">
            <a href={alertsLink("", { alert: alert.fingerprint })}>{unroutedTitle(alert)}</a>
            {labelList(alert.labels)}
          </div>
        </li>
      ))}
      {unrouted.length < total && <li class="entry hint">and {total - unrouted.length} more</li>}
    </ListCard>
  );
}

function ChannelActions({ hasAdded }: { hasAdded: boolean }) {
  return (
    <Actions end>
      {hasAdded && <ExportChannelsButton />}
      <AddChannelButton />
    </Actions>
  );
}

function RotaRow({ rota: { name, receiver, until_ms, next } }: { rota: ListedRota }) {
  return (
    <li class="entry">
      <div class="entry-title">
        <h3>{receiver || "Nobody"}</h3>
        <Hint>{joinFacts(`rota ${name}`, until_ms && `until ${shortTime(until_ms)}`, next && `then ${next}`)}</Hint>
      </div>
    </li>
  );
}

/** `channel` is undefined if it has been removed. */
function LogRow({ entry, channel }: { entry: ListedDelivery; channel: ListedChannel | undefined }) {
  const { tone, label } = STATUSES[entry.status];
  const time = moment(entry.at_ms);
  const facts = joinFacts(
    notificationContent(entry),
    entry.attempt > 1 && `attempt ${entry.attempt}`,
    entry.may_be_repeat && "possible duplicate",
    explainAnswer(entry.answer, channel),
  );
  return (
    <li class="entry">
      <time class="hint" title={time}>
        {shortTime(entry.at_ms) + time.slice(-3)}
      </time>
      <div class="entry-main">
        <p>
          <b>{Object.values(entry.group_labels).join(" · ") || "Alerts"}</b> to {channelName(entry.channel)}
        </p>
        <Hint>{facts}</Hint>
      </div>
      <div class="outcome">
        <Tag tone={tone}>{label}</Tag>
      </div>
    </li>
  );
}

function SetupGuide() {
  return (
    <section class="sheet prose">
      <h2>No channels yet, so no notifications are sent</h2>
      <p>Strobe sends email, SMS, chat messages, pages and webhooks. Add a channel, then test it.</p>
      <Actions>{managesChannels() && <AddChannelButton />}</Actions>
      <p>To use an existing alertmanager.yml, run this on the broker's machine. No restart is needed.</p>
      <Copyable text={strobeCommand("alerts apply alertmanager.yml")} />
    </section>
  );
}
