// The services of the whole fleet, worst first.

import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { now } from "../../api/clock";
import { useQuery } from "../../api/query";
import { link } from "../../app/links";
import { counted } from "../../ui/format";
import { Page } from "../../ui/page";
import { QueryView } from "../../ui/query-view";
import { EmptyState, Hint } from "../../ui/status";
import type { Service } from "./listing";
import { loadServices } from "./load";
import { ServiceTable } from "./table";

interface FleetServices {
  services: Service[];
  lostHostCount: number;
}

const REFRESH_MS = 15_000;
/** Above this many services, a refresh transfers megabytes. */
const LARGE_COUNT = 2000;
const LARGE_REFRESH_MS = 60_000;
const HEADING_ID = "services-title";

export default function ServicesPage(): VNode {
  const count = useRef(0);
  const load = async (signal: AbortSignal) => {
    const fleet = await loadFleet(signal);
    count.current = fleet.services.length;
    return fleet;
  };
  const everyMs = count.current > LARGE_COUNT ? LARGE_REFRESH_MS : REFRESH_MS;
  const query = useQuery(load, [], { everyMs, retryMs: REFRESH_MS });

  return (
    <Page title="Services" class="column">
      <h2 id={HEADING_ID} class="sr">
        All services
      </h2>
      <QueryView subject="the services" query={query}>
        {({ services, lostHostCount }) => (
          <>
            {lostHostCount > 0 && (
              <Hint>
                The services of <a href={link("/", { q: "lost" })}>{counted(lostHostCount, "lost host")}</a> are not
                listed.
              </Hint>
            )}
            {services.length > 0 ? (
              <ServiceTable services={services} labelledBy={HEADING_ID} isFleet />
            ) : (
              <NoServices />
            )}
          </>
        )}
      </QueryView>
    </Page>
  );
}

function NoServices(): VNode {
  return (
    <EmptyState title="No services">
      An agent finds the databases, web servers and other processes of its host within a minute, unless it is the small
      agent or has <code>STROBE_FIND_SERVICES=false</code>. A scraped postgres_exporter, mysqld_exporter or
      redis_exporter is listed too.
    </EmptyState>
  );
}

async function loadFleet(signal: AbortSignal): Promise<FleetServices> {
  const all = await loadServices({ instances: 'instance!=""', atMs: now() }, signal);

  // Their last samples stay visible to queries for minutes.
  const lostHosts = new Set(all.filter(({ hostState }) => hostState === "lost").map(({ host }) => host));
  return { services: all.filter(({ hostState }) => hostState !== "lost"), lostHostCount: lostHosts.size };
}
