// The head of a panel: its title, its description, its errors and warnings, and its menu.

import type { RefObject, VNode } from "preact";
import { link } from "../app/links";
import type { PanelData } from "../dashboards/frame";
import type { Panel } from "../dashboards/model";
import type { PanelProps } from "../dashboards/panel-type";
import { interpolate } from "../dashboards/variables";
import type { VariableScope } from "../dashboards/variables/scope";
import { Markdown } from "../ui/markdown";
import { Menu, type MenuItem, Popover } from "../ui/popover";
import { safeUrl } from "../ui/safe-url";
import { Tag } from "../ui/status";
import { errorSentence, joinFacts, sentence } from "../ui/text";
import { toast } from "../ui/toast";
import { ApproximationMark } from "./approximation-mark";
import type { PanelFrameProps } from "./panel-frame";

interface PanelHeadProps extends PanelFrameProps {
  scope: VariableScope;
  expand: PanelProps["interpolate"];
  data: PanelData | undefined;
  body: RefObject<HTMLElement | null>;
  /** The entries of its menu that change how the data is drawn. */
  viewItems: MenuItem[];
}

const LINKS_MAX = 20;
const PROBLEM_TITLES = { alarm: "Errors", warn: "Warnings", info: "Remarks" };

export function PanelHead(props: PanelHeadProps): VNode {
  const { panel, scope, data, actions = [], handle } = props;
  const title = interpolate(panel.title ?? "", scope, "text").trim();
  const name = title || `panel ${panel.id}`;
  const ownTime = panel["hideTimeOverride"] ? "" : describeOwnTime(panel, scope);
  const items = () => [...actions, ...linkItems(panel, scope), ...props.viewItems, ...dataItems(props, name)];

  return (
    <div class="panel-head" data-untitled={(!title && !handle) || undefined}>
      {handle}
      {data && <Problems data={data} name={name} />}
      {title && <h3 title={title}>{title}</h3>}
      {ownTime && <Tag tone="info">{ownTime}</Tag>}
      <ApproximationMark approximations={data?.approximations} />
      <div class="panel-tools">
        {panel.description && (
          <Popover class="icon-button" button={<span class="info-icon">i</span>} label={`About ${name}`}>
            {() => <Markdown text={interpolate(panel.description!, scope, "text")} />}
          </Popover>
        )}
        {(actions.length > 0 || data) && (
          <Menu class="icon-button" button="⋮" label={`Menu of ${name}`} items={items} />
        )}
      </div>
    </div>
  );
}

function Problems({ data: { errors, warnings, remarks = [] }, name }: { data: PanelData; name: string }): VNode | null {
  const problems = [...new Set([...errors, ...warnings, ...remarks])];
  if (problems.length === 0) return null;

  const tone = errors.length > 0 ? "alarm" : warnings.length > 0 ? "warn" : "info";
  const label = `${PROBLEM_TITLES[tone]} of ${name}`;
  const icon = (
    <span data-tone={tone} title={problems.join("\n")}>
      {tone === "info" ? "i" : "!"}
    </span>
  );
  return (
    <Popover class="icon-button panel-problem" button={icon} label={label}>
      {() => problems.map((problem) => <p key={problem}>{sentence(problem)}</p>)}
    </Popover>
  );
}

function describeOwnTime({ timeFrom, timeShift }: Panel, scope: VariableScope): string {
  const text = joinFacts(
    timeFrom && (timeFrom.startsWith("now") ? `From ${timeFrom}` : `Last ${timeFrom}`),
    timeShift && `${timeShift} earlier`,
  );
  return interpolate(text, scope, "text");
}

function linkItems({ links = [] }: Panel, scope: VariableScope): MenuItem[] {
  return links.slice(0, LINKS_MAX).flatMap(({ title, url, targetBlank }) => {
    const href = safeUrl(interpolate(String(url ?? ""), scope, "link"));
    return href
      ? [{ label: `${interpolate(String(title || href), scope, "text")} ↗`, href, opensTab: targetBlank }]
      : [];
  });
}

function dataItems({ panel, data, body, expand }: PanelHeadProps, name: string): (MenuItem | false)[] {
  if (!data) return [];
  const exporting = (act: (module: typeof import("./panel-export")) => unknown) => () =>
    import("./panel-export").then(act).catch((error) => toast(errorSentence(error)));
  const href = exploreLink(data);
  return [
    href !== null && { label: "Explore", href },
    {
      label: "Export CSV",
      onSelect: exporting(({ exportPanelCsv }) => exportPanelCsv({ panel, data, interpolate: expand }, name)),
    },
    { label: "Export PNG", onSelect: exporting(({ exportPng }) => exportPng(body.current!.parentElement!, name)) },
  ];
}

/** Opens the panel's queries, with the variables filled in. */
function exploreLink({ range, queries = [] }: PanelData): string | null {
  if (queries.length === 0) return null;
  const times = { from: Math.round(range.fromMs), to: Math.round(range.toMs) };
  return link("/explore", {
    q: queries.map(({ expr }) => expr),
    language: queries.map(({ language }) => language),
    ...times,
  });
}
