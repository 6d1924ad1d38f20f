//! A seeded fleet with ordinary noise, into which a test plants one fault.

use super::grid::ComparisonGrid;
use super::ranking::GridSeries;
use strobe_wire::random::SeededRandom;

/// How a series behaves when nothing is wrong.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum NoiseKind {
    Constant,
    /// Zero, with a rare event.
    Idle,
    Steady,
    Wave,
    RandomWalk,
    Drift,
    /// A job that runs regularly. Some run less than once in a baseline.
    PeriodicJob,
    Bursty,
    /// Exists for a part of the time, as a process does.
    ShortLived,
}

/// A series before it is sampled: its rate or value in each step.
pub(super) struct ModelSeries {
    pub(super) metric: String,
    pub(super) device: usize,
    pub(super) noise: NoiseKind,
    pub(super) is_counter: bool,
    pub(super) level: f64,
    pub(super) values: Vec<f64>,
    interval_steps: usize,
    shape_seed: u64,
}

/// Returns about 450 series: 30 subsystems with 6 metrics, each for 1 to 4 devices.
pub(super) fn model_host(random: &mut SeededRandom, grid: ComparisonGrid) -> Vec<ModelSeries> {
    let mut all = Vec::new();
    for subsystem in 0..30_u8 {
        let device_count = 1 + random.index(4);
        let interval_steps = if subsystem % 5 == 0 { 3 } else { 1 };
        let name =
            format!("{}{}", char::from(b'a' + subsystem / 6), char::from(b'a' + subsystem % 6));

        for number in 0..6 {
            let noise = NOISE_MIX[random.index(NOISE_MIX.len())];
            let is_counter = number % 2 == 0;
            let metric = format!("app_{name}_m{number}{}", if is_counter { "_total" } else { "" });
            for device in 0..device_count {
                let level = 10_f64.powf(random.fraction() * 6.0);
                let shape_seed = random.bits();
                let values =
                    noise_values(shape_seed, noise, grid, (0..grid.count()).map(|at| at as f64));
                let values = values.iter().map(|value| value * level).collect();
                let metric = metric.clone();
                all.push(ModelSeries {
                    metric,
                    device,
                    noise,
                    is_counter,
                    level,
                    values,
                    interval_steps,
                    shape_seed,
                });
            }
        }
    }
    all
}

/// Returns values around 1 at `steps`, which count from the start of the grid and may go backwards.
fn noise_values(
    seed: u64,
    noise: NoiseKind,
    grid: ComparisonGrid,
    steps: impl Iterator<Item = f64>,
) -> Vec<f64> {
    let random = &mut SeededRandom::new(seed);
    let jitter = 0.02 + 0.2 * random.fraction();
    let period = 12 + random.index(240);
    let phase = random.index(period) as f64;
    let job_steps = (1 + random.index(period / 6)) as f64;
    let height = 1.0 + 9.0 * random.fraction();
    let slope = (random.fraction() - 0.4) * 0.008;
    let birth = random.index(grid.count()) as f64;
    let life = birth..birth + (5 + random.index(80)) as f64;

    // The time before the grid has the same shape, but noise of its own.
    let mut steps = steps.peekable();
    *random = SeededRandom::new(seed ^ steps.peek().map_or(0, |first| first.to_bits()));

    let mut walk = 1.0;
    let mut burst = 0.0;
    let value = |at: f64| {
        walk *= 1.0 + 0.02 * random.normal();
        burst =
            burst * 0.5 + if random.fraction() < 0.02 { random.fraction().powf(-0.7) } else { 0.0 };
        let in_period = (at + phase).rem_euclid(period as f64);
        let shape = match noise {
            NoiseKind::Constant => return 1.0,
            NoiseKind::Idle => return f64::from(random.fraction() < 0.002),
            NoiseKind::RandomWalk => return walk,
            NoiseKind::Drift => return (slope * at).exp() + 0.002 * random.normal(),
            NoiseKind::ShortLived if !life.contains(&at) => return f64::NAN,
            NoiseKind::Steady | NoiseKind::ShortLived => 1.0,
            NoiseKind::Wave => {
                1.0 + 0.4 * (in_period / period as f64 * std::f64::consts::TAU).sin()
            }
            NoiseKind::PeriodicJob => 1.0 + height * f64::from(in_period < job_steps),
            NoiseKind::Bursty => 1.0 + burst,
        };
        (shape * (1.0 + jitter * random.normal())).max(0.0)
    };
    steps.map(value).collect()
}

impl ModelSeries {
    /// Returns what a query would read. One counter in 50 is reset on the way.
    pub(super) fn sample(&self, host: usize, grid: ComparisonGrid) -> GridSeries {
        let earlier = (1..=grid.count() - self.values.len()).map(|at| -(at as f64));
        let earlier = noise_values(self.shape_seed, self.noise, grid, earlier);
        let values =
            earlier.iter().rev().map(|value| value * self.level).chain(self.values.iter().copied());

        let reset_at =
            SeededRandom::new(!self.shape_seed).index(50 * self.values.len()) + earlier.len();
        let mut total = self.level * 1000.0;
        let samples = values.enumerate().map(|(at, value)| {
            total = if at == reset_at { 0.0 } else { total } + value.max(0.0) * 5.0;
            let is_sampled = at % self.interval_steps == 0 && !value.is_nan();
            match (is_sampled, self.is_counter) {
                (false, _) => f64::NAN,
                (true, true) => total,
                (true, false) => value,
            }
        });

        let labels = [("instance", host), ("device", self.device)];
        GridSeries {
            metric: self.metric.clone(),
            labels: labels.map(|(name, number)| (name.to_owned(), number.to_string())).into(),
            samples: samples.collect(),
        }
    }
}

const NOISE_MIX: [NoiseKind; 16] = {
    use NoiseKind::{
        Bursty, Constant, Drift, Idle, PeriodicJob, RandomWalk, ShortLived, Steady, Wave,
    };
    [
        Constant,
        Constant,
        Constant,
        Idle,
        Idle,
        Steady,
        Steady,
        Steady,
        Wave,
        RandomWalk,
        RandomWalk,
        Drift,
        PeriodicJob,
        Bursty,
        Bursty,
        ShortLived,
    ]
};
