//! A fleet in which nothing stays: containers are replaced every 10 minutes, pods each hour, disks twice a day, agents restart, and hosts
//! are retired for new ones.

use crate::broker::BrokerProcess;
use crate::load::{LoadPlan, SimulatedAgent};
use crate::rows::{HostModel, SectionLayout};
use crate::run::{self, FleetDriver, HostIdentity};
use hdrhistogram::Histogram;
use std::collections::BTreeMap;
use std::io::{self, Error};
use std::ops::Range;
use std::time::{Duration, Instant};
use strobe_wire::ids::{BootId, HostId};
use strobe_wire::pki::{CertificateAuthority, CertificateRole, CertificateSubject};
use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};

pub(super) struct ChurningFleet {
    driver: FleetDriver,
    authority: CertificateAuthority,
    /// The number of the host in each place of the fleet.
    numbers: Vec<u64>,
    /// Hosts and boots are numbered from one counter.
    last_number: u64,
    hour: u16,
    /// Ticks sent, by the hour since 1970 that they fall into. An hour excludes its start, as a window does.
    rows_by_hour: BTreeMap<i64, u64>,
}

impl ChurningFleet {
    pub(super) fn connect(broker: &BrokerProcess, count: u64) -> io::Result<Self> {
        let authority = broker.authority().map_err(Error::other)?;
        let numbers: Vec<u64> = (1..=count).collect();
        let hosts = numbers.iter().map(|number| identity(&authority, *number, *number));

        let model = HostModel::new(SectionLayout::Host, 175);
        let plan = LoadPlan::new(
            vec![broker.address],
            model,
            Duration::from_millis(STEP_MS.unsigned_abs()),
        );
        let mut driver =
            FleetDriver::new(plan, hosts.collect::<io::Result<_>>()?).map_err(Error::other)?;
        for (index, number) in numbers.iter().enumerate() {
            driver.with_agent(index, |agent, _| agent.name(instance(*number)));
        }
        driver.connect().map_err(Error::other)?;
        Ok(Self {
            driver,
            authority,
            numbers,
            last_number: count,
            hour: 0,
            rows_by_hour: BTreeMap::new(),
        })
    }

    /// Begins an hour: one agent restarts, or its host is replaced. Returns the name of a host that is gone.
    /// Everything must be acknowledged before.
    pub(super) fn churn(&mut self, hour: u16) -> io::Result<Option<String>> {
        self.hour = hour;
        self.last_number += 1;

        // The first host stays, so that one has a whole history.
        let index = usize::from(hour) % self.numbers.len();
        let is_replaced = index != 0 && hour % 3 == 1;
        let gone =
            is_replaced.then(|| std::mem::replace(&mut self.numbers[index], self.last_number));

        // A restarted agent that has a new certificate is let in only when its predecessor has left.
        self.driver.hang_up(index, run::now() + WAIT_TIMEOUT);
        self.run_until(run::now() + Duration::from_millis(20))?;
        let host = identity(&self.authority, self.numbers[index], self.last_number)?;
        self.driver.replace(index, host).map_err(Error::other)?;
        self.driver.with_agent(index, |agent, _| agent.name(instance(self.numbers[index])));
        Ok(gone.map(instance))
    }

    /// Has every host send one tick, spread over the time `until`. It waits for hosts that have no room.
    pub(super) fn send_rows(&mut self, now_ms: i64, until: Instant) -> io::Result<()> {
        let has_room = |agent: &SimulatedAgent| agent.unacked() < UNACKED_MAX;
        self.wait_for("hosts have room for a row", |driver| driver.agents().all(has_room))?;
        self.driver.set_wall_s(now_ms.unsigned_abs() / 1000 + 60);

        // Hosts that sent at once would mostly make one commit, or mostly wait for the next. The median would jump between the two.
        let began = run::now();
        let spacing = until.saturating_duration_since(began).div_f64(self.numbers.len() as f64);
        let wall_ns = now_ms * 1_000_000;
        let hour = u64::from(self.hour);
        for (index, number) in self.numbers.iter().enumerate() {
            self.driver.turn_until(began + spacing.mul_f64(index as f64)).map_err(Error::other)?;
            let now = run::now();
            let oldest_container = (now_ms.unsigned_abs() / 60_000 + number) / 10;
            let containers = schema(
                "container",
                "id",
                (0..CONTAINERS as u64).map(|age| format!("/{number}/{}", oldest_container + age)),
            );
            let pods =
                schema("cgroup", "pod", (hour..hour + 4).map(|age| format!("pod-{number}-{age}")));
            let newest_disk = (hour + number) / 12;
            let disks = schema(
                "filesystem",
                "mountpoint",
                (0..3).map(|age| format!("/mnt/{}", newest_disk + age)),
            );

            let values = [now_ms.unsigned_abs() / 1000 % 7919; CONTAINERS];
            self.driver.with_agent(index, |agent, stats| {
                agent.tick(now, wall_ns, stats);
                agent.push_section(now, wall_ns, &containers, &values, stats);
                agent.push_section(now, wall_ns, &pods, &values[..4], stats);
                agent.push_section(now, wall_ns, &disks, &values[..3], stats);
            });
        }
        *self.rows_by_hour.entry((now_ms - 1).div_euclid(HOUR_MS)).or_default() +=
            self.numbers.len() as u64;
        Ok(())
    }

    pub(super) fn run_until(&mut self, until: Instant) -> io::Result<()> {
        self.driver.turn_until(until).map_err(Error::other)
    }

    pub(super) fn await_acknowledgements(&mut self) -> io::Result<()> {
        self.wait_for("all rows are acknowledged", |driver| driver.unacked() == 0)
    }

    /// Returns the times from sent to acknowledged since the last call, in µs.
    pub(super) fn take_latencies(&mut self) -> Histogram<u64> {
        let latencies = self.driver.stats().ack_us.clone();
        self.driver.stats().ack_us.reset();
        latencies
    }

    pub(super) fn rows_in_hours(&self, hours: Range<i64>) -> u64 {
        self.rows_by_hour.range(hours).map(|(_, rows)| rows).sum()
    }

    pub(super) fn oldest_instance(&self) -> String {
        instance(self.numbers[0])
    }

    fn wait_for(&mut self, what: &str, is_done: impl Fn(&FleetDriver) -> bool) -> io::Result<()> {
        let deadline = run::now() + WAIT_TIMEOUT;
        while !is_done(&self.driver) {
            if deadline < run::now() {
                let (hour, reasons) = (self.hour, &self.driver.stats().reasons);
                return Err(Error::other(format!(
                    "in hour {hour}, not within {WAIT_TIMEOUT:?}: {what}; {reasons:?}"
                )));
            }
            self.run_until(run::now() + Duration::from_millis(5))?;
        }
        Ok(())
    }
}

fn identity(authority: &CertificateAuthority, host: u64, boot: u64) -> io::Result<HostIdentity> {
    // Real ids are random, and some of the broker's work is spread by their low bits.
    let host = HostId(u128::from(host).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835));
    let subject = CertificateSubject { role: CertificateRole::Agent, host };
    let now_s = u64::try_from(run::wall_ms() / 1000).unwrap_or(0);
    let identity = authority.issue(&subject, now_s, CERTIFICATE_S).map_err(Error::other)?;
    Ok(HostIdentity { identity, host, boot: BootId(boot.into()) })
}

fn instance(number: u64) -> String {
    format!("host-{number}")
}

/// Returns a section with one gauge for each of `values` of a label.
fn schema(section: &str, label: &str, values: impl Iterator<Item = String>) -> Schema {
    let column = |value: String| Column {
        name: format!("week_{section}_used_bytes"),
        labels: Labels::of(&[(label, &value)]),
        kind: ColumnKind::Gauge { scale: 0 },
    };
    Schema { section: section.to_owned(), columns: values.map(column).collect() }
}

const CONTAINERS: usize = 8;
/// Over half an hour of ticks, so that a full disk does not hold up the clock.
const UNACKED_MAX: usize = 560;
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
/// Simulated agents renew nothing, so a renewal must not fall due within the week.
const CERTIFICATE_S: u64 = 30 * 86_400;
pub(super) const HOUR_MS: i64 = 3_600_000;
pub(super) const STEP_MS: i64 = 30_000;
