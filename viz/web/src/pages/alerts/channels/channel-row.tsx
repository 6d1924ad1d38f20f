// One channel: its health, and a button that sends a test notification.

import { useState } from "preact/hooks";
import { post } from "../../../api/client";
import { now } from "../../../api/clock";
import type { ListedChannel } from "../../../api/generated";
import { Actions, Button } from "../../../ui/button";
import { ago, counted } from "../../../ui/format";
import { setFilter } from "../../../ui/list-controls";
import { Hint, Notice, Tag } from "../../../ui/status";
import { joinFacts } from "../../../ui/text";
import type { Tone } from "../../../ui/tone";
import { canChange } from "../rights";
import { managesChannels, RemoveChannelButton } from "./dialogs";
import { EditChannelButton } from "./edit-dialog";
import { explainAnswer } from "./kinds";
import { channelName, describeRouting, STATUSES } from "./text";

interface TestResult {
  tone: Tone;
  text: string;
}

const SENDING: TestResult = { tone: "quiet", text: "Sending a test…" };
const FAILING = { tone: "alarm", label: "Failing" } as const;
const UNUSED = { tone: "quiet", label: "Not used yet" } as const;

export function ChannelRow({ channel }: { channel: ListedChannel }) {
  const { id, last } = channel;
  const health = channel.is_failing ? FAILING : last ? STATUSES[last.status] : UNUSED;
  const facts = joinFacts(
    channel.destination,
    last && `last attempt ${ago(now() - last.at_ms)}`,
    channel.queued > 0 && `${counted(channel.queued, "notification")} queued`,
    channel.fallback && `falls back to ${channel.fallback}`,
  );

  const [result, setResult] = useState<TestResult | null>(null);
  const test = async () => {
    if (result === SENDING) return;
    setResult(SENDING);
    setResult(await sendTest(id));
  };
  const showLog = () => {
    setFilter({ channel: id });
    document.querySelector("[data-key=log]")?.scrollIntoView({ block: "nearest" });
  };

  return (
    <li class="entry" data-key={id}>
      <div class="entry-main">
        <div class="entry-title">
          <h3>{channelName(id)}</h3>
          <Tag tone={health.tone}>{health.label}</Tag>
        </div>
        <p>{describeRouting(channel)}</p>
        <Hint>{facts}</Hint>
        {last && last.status !== "delivered" && <p class="form-error">{explainAnswer(last.answer, channel)}</p>}
        <div role="status">{result && <Notice tone={result.tone}>{explainAnswer(result.text, channel)}</Notice>}</div>
      </div>
      <Actions>
        {canChange() && <Button onClick={test}>Send a test</Button>}
        <Button onClick={showLog}>Log</Button>
        {channel.is_added && managesChannels() && <EditChannelButton name={channel.receiver} />}
        {channel.is_added && managesChannels() && <RemoveChannelButton name={channel.receiver} />}
      </Actions>
    </li>
  );
}

async function sendTest(channel: string): Promise<TestResult> {
  try {
    const { status, answer } = await post("/api/strobe/v1/channels/test", { channel });
    const { tone, label } = STATUSES[status];
    return { tone, text: `Test: ${label.toLowerCase()}. ${answer}` };
  } catch (error) {
    return { tone: "alarm", text: `The test failed: ${(error as Error).message}` };
  }
}
