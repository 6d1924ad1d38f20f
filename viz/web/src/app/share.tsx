// The Share button of every page that has a time range. Its link is absolute by default, because "the last hour"
// shows something else by the time that it is opened.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { Button, Switch } from "../ui/button";
import { Copyable } from "../ui/copyable";
import { InfoDialog, openDialog } from "../ui/dialog";
import { Hint } from "../ui/status";
import { currentQuery, link, visit } from "./router";
import { describe } from "./time-picker";
import { isRelative, type TimeTexts, windowTexts } from "./time-selection";
import type { TimeWindow } from "./time-window";

export interface ShareProps {
  time: TimeTexts;
  /** The window that is on screen. */
  shown(): TimeWindow;
  /** The page's state, if the URL does not have all of it. */
  query?: (() => URLSearchParams) | undefined;
}

export function ShareButton(props: ShareProps): VNode {
  return <Button onClick={() => openDialog(<ShareDialog {...props} />)}>Share</Button>;
}

function ShareDialog({ time, shown, query = currentQuery }: ShareProps): VNode {
  const [absolute] = useState(() => windowTexts(shown()));
  const [isAbsolute, setAbsolute] = useState(true);
  const chosen = isAbsolute ? absolute : time;
  const parameters = new URLSearchParams(query());
  parameters.set("from", chosen.from);
  parameters.set("to", chosen.to);

  return (
    <InfoDialog title="Share this view">
      <Copyable text={new URL(link(visit.peek()!.path, parameters), location.href).href} />
      <div class="controls">
        {isRelative(time) && (
          <Switch label="Absolute time" isOn={isAbsolute} onToggle={() => setAbsolute(!isAbsolute)} />
        )}
        <Hint>{describe(chosen)}</Hint>
      </div>
    </InfoDialog>
  );
}
