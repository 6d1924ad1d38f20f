//! This feature's routes, in the order of the documentation.

use super::audit_subjects::{CLUSTER, FLEET_CONFIG};
use super::{
    archive, backup, cluster, config, copies, deletions, expiry, health, metrics, overview,
    peer_fleet, peer_handover, space,
};
use crate::OperationServices;
use strobe_broker_base::http::handler::{ServiceHandler, route};
use strobe_broker_base::http::response::JSON;
use strobe_broker_base::http::route_entry::RouteAccess::{Administer, Anybody, Owner, Peer, Read};
use strobe_broker_base::http::route_entry::RouteAudit::Always;
use strobe_broker_base::http::route_entry::RouteEntry;
use strobe_broker_base::http::route_entry::RouteMethods::{Get, LaxGet, LaxPost, Post, Put};
use strobe_broker_base::http::route_entry::RouteScope::{Refused, Unaffected};
use strobe_broker_base::peers;

/// Returns the routes for running a broker and a cluster.
pub fn routes() -> Vec<RouteEntry<ServiceHandler<OperationServices>>> {
    [broker_routes(), config_routes(), cluster_routes(), peer_routes()]
        .into_iter()
        .flatten()
        .collect()
}

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
fn broker_routes() -> Vec<RouteEntry<ServiceHandler<OperationServices>>> {
    vec![
        route(LaxGet, "/-/healthy", Anybody, Unaffected, health::healthy)
            .summary("Answers 200 while the process runs.")
            .without_rate_limit(),
        route(LaxGet, "/-/ready", Anybody, Unaffected, health::ready)
            .summary("Answers 200 while requests are served, and 503 otherwise.")
            .without_rate_limit()
            .returns("text/plain"),
        route(LaxGet, "/-/writable", Anybody, Unaffected, health::writable)
            .summary("Answers 200 while writes are acknowledged, and 503 otherwise.")
            .without_rate_limit()
            .returns("text/plain"),
        route(LaxGet, "/metrics", Read, Refused, metrics::expose)
            .summary("Returns Strobe's own metrics, in Prometheus's text format.")
            .returns("text/plain"),
        route(LaxGet, "/api/strobe/v1/cluster", Read, Refused, overview::cluster)
            .summary("Returns the brokers with their vitals and hosts, and the current findings."),
        route(Get, "/api/strobe/v1/store/space", Read, Refused, space::show)
            .summary("Estimates the disk space of the largest metrics and log services."),
        route(Post, "/api/strobe/v1/store/resume-expiry", Owner, Refused, expiry::resume)
            .summary("Confirms this broker's clock and limits, so that data expires by them.")
            .audit(Always),
        route(Post, "/api/strobe/v1/store/forget-losses", Owner, Refused, expiry::forget_losses)
            .summary("Gives up this broker's missing segments, so that queries no longer warn of them.")
            .audit(Always),
        route(LaxPost, "/api/strobe/v1/backup", Owner, Refused, backup::create)
            .summary("Backs up the broker to a directory on its machine.")
            .audit(Always),
        route(Get, "/api/strobe/v1/archive", Administer, Refused, archive::status)
            .summary("Returns the state of this broker's archive."),
        route(Post, "/api/strobe/v1/archive/sync", Administer, Refused, archive::sync)
            .summary("Starts an upload to the archive.")
            .audit(Always),
        route(Post, "/api/strobe/v1/archive/resume", Administer, Refused, archive::resume)
            .summary("Lets a restored broker upload to the archive.")
            .audit(Always),
        route(Post, "/api/v1/admin/tsdb/delete_series", Administer, Refused, deletions::delete)
            .summary("Deletes samples permanently, and responds with 204.")
            .audit(Always),
        route(Put, "/api/v1/admin/tsdb/delete_series", Administer, Refused, deletions::delete)
            .summary("Deletes samples permanently, and responds with 204.")
            .audit(Always),
        route(Post, "/api/v1/admin/tsdb/clean_tombstones", Administer, Refused, deletions::clean)
            .summary("Ends the deletions once their samples are off the disks, and responds with 204.")
            .audit(Always),
        route(Put, "/api/v1/admin/tsdb/clean_tombstones", Administer, Refused, deletions::clean)
            .summary("Ends the deletions once their samples are off the disks, and responds with 204.")
            .audit(Always),
        route(Get, "/api/strobe/v1/series/deletions", Administer, Refused, deletions::list)
            .summary("Lists the deletions of series that are in force."),
    ]
}

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
fn config_routes() -> Vec<RouteEntry<ServiceHandler<OperationServices>>> {
    vec![
        route(LaxGet, "/api/strobe/v1/config/show", Owner, Refused, config::show)
            .summary("Returns the text of a version of the fleet's configuration."),
        route(LaxGet, "/api/strobe/v1/config/history", Owner, Refused, config::history)
            .summary("Lists the versions of the configuration."),
        route(LaxGet, "/api/strobe/v1/config/diff", Owner, Refused, config::compare)
            .summary("Compares two versions of the configuration."),
        route(LaxGet, "/api/strobe/v1/config/status", Owner, Refused, config::status)
            .summary("Returns the configuration version of each broker and host.")
            .query_string(&[]),
        route(LaxGet, "/api/strobe/v1/config/running", Owner, Refused, config::running)
            .summary("Lists this broker's settings, and where each comes from.")
            .query_string(&[]),
        route(LaxPost, "/api/strobe/v1/config/try", Owner, Refused, config::preview)
            .summary("Describes what a configuration would change.")
            .body(TOML),
        route(LaxPost, "/api/strobe/v1/config/apply", Owner, Refused, config::apply)
            .summary("Applies a configuration as a new version.")
            .body(TOML)
            .audit_change(FLEET_CONFIG),
        route(LaxPost, "/api/strobe/v1/config/rollback", Owner, Refused, config::roll_back)
            .summary("Rolls back to an earlier version, as a new version.")
            .audit_change(FLEET_CONFIG),
    ]
}

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
fn cluster_routes() -> Vec<RouteEntry<ServiceHandler<OperationServices>>> {
    vec![
        route(LaxGet, "/api/strobe/v1/cluster/status", Owner, Refused, cluster::status)
            .summary("Returns the members and the leader of the cluster.")
            .form(&[]),
        route(LaxGet, "/api/strobe/v1/cluster/doctor", Owner, Refused, cluster::doctor)
            .summary("Lists the problems of the cluster, or of this broker.")
            .form(&[]),
        route(LaxPost, "/api/strobe/v1/cluster/init", Owner, Refused, cluster::init)
            .summary("Creates a cluster with this broker as its first member.")
            .audit(Always),
        route(LaxPost, "/api/strobe/v1/cluster/join", Owner, Refused, cluster::join)
            .summary("Joins this broker to an existing cluster.")
            .audit(Always),
        route(LaxPost, "/api/strobe/v1/cluster/add", Owner, Refused, cluster::add)
            .summary("Returns the join command for a new broker, with a new token.")
            .audit(Always),
        route(LaxPost, "/api/strobe/v1/cluster/transfer-leader", Owner, Refused, cluster::transfer)
            .summary("Transfers leadership to another broker.")
            .audit_change(CLUSTER),
        route(LaxPost, "/api/strobe/v1/cluster/move", Owner, Refused, cluster::move_shard)
            .summary("Moves a shard to a broker.")
            .audit_change(CLUSTER),
        route(LaxPost, "/api/strobe/v1/cluster/drain", Owner, Refused, cluster::drain)
            .summary("Drains a broker: it hands over its shards and samples, and leaves.")
            .audit_change(CLUSTER),
        route(LaxPost, "/api/strobe/v1/cluster/remove", Owner, Refused, cluster::remove)
            .summary("Removes a broker without a handover.")
            .audit_change(CLUSTER),
        route(Get, "/api/strobe/v1/cluster/copies", Owner, Refused, copies::show)
            .summary("Describes the copies of each broker's data."),
        route(Post, "/api/strobe/v1/cluster/set-copies", Owner, Refused, copies::change)
            .summary("Sets the number of copies, or ends the warnings about lost data.")
            .audit(Always),
        route(LaxPost, "/api/strobe/v1/cluster/share", Owner, Refused, cluster::share)
            .summary("Attaches one Redis to all brokers.")
            .audit(Always),
        route(LaxPost, "/api/strobe/v1/cluster/reclaim", Owner, Refused, cluster::reclaim)
            .summary("Reclaims shards in Redis from a restored copy of a broker.")
            .form(&[])
            .audit(Always),
    ]
}

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
fn peer_routes() -> Vec<RouteEntry<ServiceHandler<OperationServices>>> {
    vec![
        route(LaxPost, peers::HOSTS_PATH, Peer, Refused, peer_fleet::hosts)
            .summary("Lists the hosts that this broker knows."),
        route(LaxPost, peers::VITALS_PATH, Peer, Refused, peer_fleet::vitals)
            .summary("Returns this broker's vitals."),
        route(Post, space::PEER_SPACE_PATH, Peer, Refused, space::of_peer)
            .summary("Estimates the disk space of this broker's metrics and log services."),
        route(LaxPost, peers::VERSIONS_PATH, Peer, Refused, peer_fleet::versions)
            .summary("Returns the configuration versions of this broker and its hosts."),
        route(Post, peers::PROBE_PATH, Peer, Refused, peer_fleet::probe)
            .summary("Lists the features that this broker supports, and says whether it sees a leader."),
        route(LaxPost, peers::ASK_PATH, Peer, Refused, peer_fleet::ask)
            .summary("Forwards a diagnostic request to a host that is connected here.")
            .body(JSON),
        route(LaxPost, peers::SHARE_PATH, Peer, Refused, peer_fleet::share)
            .summary("Attaches the Redis that an operator gives to all brokers.")
            .body(JSON),
        route(LaxPost, peers::READS_PATH, Peer, Refused, peer_handover::reads_redis)
            .summary("Says whether this broker reads what another has written to Redis.")
            .body(JSON),
        route(LaxPost, peers::OFFER_PATH, Peer, Refused, peer_handover::offer)
            .summary("Says whether this broker can take over the segments of a draining one.")
            .body(JSON),
        route(LaxPost, peers::SEGMENTS_PATH, Peer, Refused, peer_handover::segments)
            .summary("Lists this broker's segments."),
        route(LaxPost, peers::PIECE_PATH, Peer, Refused, peer_handover::piece)
            .summary("Returns a piece of a segment.")
            .body(JSON),
        route(LaxPost, peers::ADOPT_PATH, Peer, Refused, peer_handover::adopt)
            .summary("Takes over the hosts and the fetched segments of a draining broker.")
            .body(JSON),
    ]
}

const TOML: &str = "application/toml";
