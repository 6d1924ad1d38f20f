//! The format that /proc/interrupts and /proc/softirqs share: a line a source, a column a CPU.

use super::column::{COUNTER, column};
use super::column_values::{ColumnValues, CounterRepair};
use super::stack_key::StackKey;
use crate::kernel::text::{lines, number, words};
use strobe_wire::schema::Column;

/// Parses a heading `CPU0 CPU1` and lines such as ` 24: 1 0 IO-APIC 5-edge ACPI:Ged` or `TIMER: 637760
/// 753265`. With more than [`CPUS_MAX`] CPUs only the sum of each line is reported.
pub(crate) fn parse_per_cpu(bytes: &[u8], out: &mut ColumnValues) {
    let mut lines = lines(bytes);
    let heading = lines.next().unwrap_or(&[]).trim_ascii();
    let cpus = words(heading).count();

    for line in lines {
        let mut words = words(line);
        let Some(name) = words.next().and_then(|word| word.strip_suffix(b":")) else { continue };

        let mut values = [None; CPUS_MAX];
        let (mut found, mut sum) = (0, 0_u64);
        for place in 0..cpus {
            let Some(value) = words.next().and_then(number) else { break };
            if let Some(slot) = values.get_mut(place) {
                *slot = Some(value);
            }
            sum = sum.saturating_add(value);
            found += 1;
        }

        // ERR and MIS have a single number for all CPUs, and are skipped.
        if cpus == 0 || found < cpus {
            continue;
        }

        // The heading names the CPUs that are online. With it in the key, a value keeps its CPU when
        // others go offline.
        let rest = words.rest().trim_ascii();
        let mut key = StackKey::<1024>::new();
        let is_per_cpu = cpus <= CPUS_MAX;
        let key_fits = if is_per_cpu {
            key.push_all(&[name, b"\n", heading, b"\n", rest])
        } else {
            key.push_all(&[name, b"\n", rest])
        };

        match values.get(..cpus) {
            // A real line fits: the heading of 64 CPUs has 700 bytes.
            _ if !key_fits => out.refuse(),
            Some(values) if is_per_cpu => {
                out.put(SHAPE_PER_CPU, key.bytes(), values, CounterRepair::None);
            }
            _ => out.put(SHAPE_SUM, key.bytes(), &[Some(sum)], CounterRepair::None),
        }
    }
}

/// Names the columns `metric{cpu,type,info,devices}`; the last two are the words after a line's numbers.
pub(crate) fn per_cpu_columns(metric: &str, shape: u8, key: &str) -> Vec<Column> {
    let mut parts = key.split('\n');
    let name = parts.next().unwrap_or("");
    let heading = if shape == SHAPE_PER_CPU { parts.next().unwrap_or("") } else { "CPUall" };
    let words: Vec<&str> = parts.next().unwrap_or("").split_whitespace().collect();

    // For a numbered interrupt the first word is its controller, and the rest are devices.
    let numbered = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_digit());
    let (info, devices) = words.split_at(if numbered { 1.min(words.len()) } else { words.len() });
    let (info, devices) = (info.join(" "), devices.join(" "));

    // Splitting exactly as the parser does gives as many names as values, whatever the bytes.
    let cpus = heading.split(|c: char| c <= ' ').filter(|cpu| !cpu.is_empty());
    let cpus = cpus.map(|cpu| cpu.trim_start_matches("CPU"));
    cpus.map(|cpu| {
        let labels = [("cpu", cpu), ("type", name), ("info", &*info), ("devices", &*devices)];
        column(metric, &labels, COUNTER)
    })
    .collect()
}

const SHAPE_PER_CPU: u8 = 0;
const SHAPE_SUM: u8 = 1;
/// The most CPUs that are reported one by one: 64 of them and 100 interrupts are 6,400 columns.
const CPUS_MAX: usize = 64;
