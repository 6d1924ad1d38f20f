//! Everything that reads what others wrote, on inputs that the fuzzer learned from and on random changes of
//! them, the same each time. `scripts/fuzz` and `make soak` search on from there, guided by coverage.
//!
//! `STROBE_FUZZ_INPUTS=100000` tries more of them.

#![expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    clippy::too_many_lines,
    reason = "the targets are of a workspace of their own"
)]

// What a target of the fuzzer says at its top means this file here.
extern crate self as libfuzzer_sys;

use std::path::Path;
use strobe_test_support::few_or_all;
use strobe_wire::random::SeededRandom;

mod as_function {
    macro_rules! fuzz_target {
        (|$data:ident: &[u8]| $body:block) => {
            pub(crate) fn run($data: &[u8]) $body
        };
    }
    pub(crate) use fuzz_target;
}
pub(crate) use as_function::fuzz_target;

macro_rules! targets {
    ($($name:ident $path:literal,)*) => {
        $(
            #[expect(unused_attributes, reason = "`no_main` is for the fuzzer's own build")]
            #[path = $path]
            mod $name;
        )*
        const TARGETS: &[(&str, fn(&[u8]))] = &[$((stringify!($name), $name::run),)*];
    };
}

targets! {
    block "../fuzz/fuzz_targets/block.rs",
    credentials "../fuzz/fuzz_targets/credentials.rs",
    device_replies "../fuzz/fuzz_targets/device_replies.rs",
    log_archive "../fuzz/fuzz_targets/log_archive.rs",
    frame "../fuzz/fuzz_targets/frame.rs",
    front "../fuzz/fuzz_targets/front.rs",
    inputs "../fuzz/fuzz_targets/inputs.rs",
    log_client "../fuzz/fuzz_targets/log_client.rs",
    log_push "../fuzz/fuzz_targets/log_push.rs",
    journal "../fuzz/fuzz_targets/journal.rs",
    kernel "../fuzz/fuzz_targets/kernel.rs",
    link_token "../fuzz/fuzz_targets/link_token.rs",
    log_patterns "../fuzz/fuzz_targets/log_patterns.rs",
    log_query "../fuzz/fuzz_targets/log_query.rs",
    log_block "../fuzz/fuzz_targets/log_block.rs",
    log_files "../fuzz/fuzz_targets/log_files.rs",
    log_pipeline "../fuzz/fuzz_targets/log_pipeline.rs",
    log_stages "../fuzz/fuzz_targets/log_stages.rs",
    logql "../fuzz/fuzz_targets/logql.rs",
    message "../fuzz/fuzz_targets/message.rs",
    message_template "../fuzz/fuzz_targets/message_template.rs",
    line_metrics "../fuzz/fuzz_targets/line_metrics.rs",
    metric_push "../fuzz/fuzz_targets/metric_push.rs",
    proc "../fuzz/fuzz_targets/proc.rs",
    promql "../fuzz/fuzz_targets/promql.rs",
    remote_write "../fuzz/fuzz_targets/remote_write.rs",
    replay "../fuzz/fuzz_targets/replay.rs",
    routing "../fuzz/fuzz_targets/routing.rs",
    rule_file "../fuzz/fuzz_targets/rule_file.rs",
    encryption "../fuzz/fuzz_targets/encryption.rs",
    rule_test "../fuzz/fuzz_targets/rule_test.rs",
    bucket "../fuzz/fuzz_targets/bucket.rs",
    copy_request "../fuzz/fuzz_targets/copy_request.rs",
    scrape "../fuzz/fuzz_targets/scrape.rs",
    services "../fuzz/fuzz_targets/services.rs",
    wal "../fuzz/fuzz_targets/wal.rs",
}

#[test]
fn every_target_takes_its_seeds_and_what_is_made_of_them() {
    let inputs = std::env::var("STROBE_FUZZ_INPUTS").ok().and_then(|text| text.parse().ok());
    for (name, target) in TARGETS {
        let seeds = seeds(name);
        for seed in &seeds {
            target(seed);
        }
        let mut random = SeededRandom::new(0x5EED);
        for _ in 0..inputs.unwrap_or_else(|| few_or_all(30, 300)) {
            target(&changed(&seeds, &mut random));
        }
    }
}

/// Each fuzz target is tried here: one that is added has to be named above.
#[test]
fn all_targets_are_named() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/fuzz_targets");
    let files = std::fs::read_dir(folder).expect("it is there").count();
    assert_eq!(files, TARGETS.len());
}

fn seeds(name: &str) -> Vec<Vec<u8>> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/seeds").join(name);
    let Ok(files) = std::fs::read_dir(folder) else { return vec![vec![0; 64]] };
    let mut paths: Vec<_> = files.map(|file| file.expect("readable").path()).collect();
    paths.sort();
    paths.iter().map(|path| std::fs::read(path).expect("readable")).collect()
}

/// The beginning of one seed and the end of another, with a few bytes that are others.
fn changed(seeds: &[Vec<u8>], random: &mut SeededRandom) -> Vec<u8> {
    let [first, second] = [0, 1].map(|_| &seeds[random.index(seeds.len())]);
    let cut = random.index(first.len() + 1);
    let from = if random.index(4) == 0 { random.index(second.len() + 1) } else { cut };
    let mut bytes = first[..cut].to_vec();
    bytes.extend_from_slice(second.get(from..).unwrap_or_default());
    for _ in 0..random.index(8) {
        if !bytes.is_empty() {
            let at = random.index(bytes.len());
            bytes[at] = random.byte();
        }
    }
    bytes
}
