// The cluster page: how safe the data is, any problems, the health of each broker, and the owner of each shard.

import { useRef } from "preact/hooks";
import { get } from "../../api/client";
import { useQuery } from "../../api/query";
import { alertsLink } from "../../app/links";
import { sentence } from "../../ui/text";
import { SettingsTabs } from "../settings/tabs";
import { BrokerCard } from "./broker-card";
import { type MeasuredBroker, measureBrokers } from "./rates";
import { ShardMap } from "./shard-map";
import { type ClusterState, DataSummary, TrafficSummary } from "./summary";

const POLLING = { everyMs: 2000 };
const SINGLE_BROKER = "Single broker, no failover. No other broker has its data, or accepts samples while it is down.";

interface ClusterProps {
  state: ClusterState;
  brokers: MeasuredBroker[];
}

export default function ClusterPage() {
  const { data, error } = useCluster();
  return (
    <div class="page cluster">
      <div class="page-head">
        <h1 tabIndex={-1}>Cluster</h1>
        <p class="facts">{data && describe(data.state)}</p>
      </div>
      <SettingsTabs path="/cluster" />
      <div role="status">
        {error !== null && (
          <p class="wrong">
            Cannot load the cluster’s state. {sentence(error)} {data && "Showing the last known state."}
          </p>
        )}
      </div>
      {data && <ClusterDetails {...data} />}
    </div>
  );
}

function useCluster() {
  const previous = useRef<MeasuredBroker[]>([]);
  const load = async (signal: AbortSignal): Promise<ClusterProps> => {
    const state = await get("/api/strobe/v1/cluster", {}, signal);
    previous.current = measureBrokers(state.members, previous.current);
    return { state, brokers: previous.current };
  };
  return useQuery(load, [], POLLING);
}

function describe(state: ClusterState): string {
  if (state.cluster === null) return SINGLE_BROKER;
  return `ID ${state.cluster.slice(0, 8)}, as reported by broker ${state.broker}`;
}

function ClusterDetails({ state, brokers }: ClusterProps) {
  return (
    <>
      <DataSummary state={state} />
      <Findings state={state} />
      <div class="brokers">
        {brokers.map((broker) => (
          <BrokerCard key={broker.member.id} {...broker} />
        ))}
      </div>
      {state.cluster !== null && <TrafficSummary state={state} brokers={brokers} />}
      {state.cluster !== null && <ShardMap owners={state.shards} members={state.members} />}
    </>
  );
}

function Findings({ state: { cluster, findings } }: { state: ClusterState }) {
  return (
    <ul class="findings">
      {findings.length === 0 && <li data-kind="good">The {cluster === null ? "broker" : "cluster"} is healthy.</li>}
      {findings.map(({ kind, why, runbook }) => (
        // Without a key, a finding whose text changes keeps the focus on its link.
        <li data-kind={kind}>
          <span>{why.charAt(0).toUpperCase() + why.slice(1)}</span>
          {runbook && <a href={alertsLink("runbook", { name: runbook.replace(/.*#/, "") })}>Runbook</a>}
        </li>
      ))}
    </ul>
  );
}
