//! The time of an import of 10,000 rows against 1,000, each into a new central: `cargo bench --bench import`.
//! Words after `--` select the shapes that have one of them in their name.
//!
//! The sizes take turns, and the best of five counts. The CPU time leaves out the disk's sync, which is the same for
//! both and would flatter the ratio.

use central::Service;
use central::admin::{Caller, Reply, Request};
use central::import::{Import, Reading};
use documents::Der;
use rustix::time::{ClockId, clock_gettime};
use std::time::{Duration, Instant};

const ROUNDS: usize = 5;
const HEADER: &str =
    "Customer;Reference;License;License name;Quantity;First day;Last day;Serial number;Virtual account;External ID";

/// No account has room for this shape, so only its refusal is measured.
const TOO_MANY: &str = "one customer, a license for each row";

type Row = fn(usize) -> String;

/// Shapes that have a limit reach it with 10,000 rows.
const SHAPES: [(&str, Row); 13] = [
    ("a customer for each row", |n| format!("Customer {n};INV-{n};L{};Base;5;13.01.2020;31.12.2999;", n % 20)),
    ("one customer, running terms", |n| format!("One;INV-{n};L{};Base;5;13.01.2020;31.12.2999;", n % 20)),
    ("one customer, ended terms", |n| format!("One;INV-{n};L;Base;5;13.01.2020;31.12.2020;")),
    ("one customer, no references", |n| format!("One;;L;Base;{};;perpetual;", n % 50 + 1)),
    ("old licenses", |n| format!(";;L;Base;5;;perpetual;PAK-{n}")),
    ("one customer, many virtual accounts", |n| format!("One;INV-{n};L;Base;5;;31.12.2999;;Site {}", n / 10)),
    ("one customer, many licenses", |n| format!("One;INV-{n};L{};Base;5;;31.12.2999;", n / 17)),
    ("a license for each row", |n| format!("Customer {n};INV-{n};L{n};Base;5;;31.12.2999;")),
    ("twenty customers, a new tag in each row", |n| format!("Customer {};INV-{n};L{n};Base;5;;31.12.2999;", n % 20)),
    ("one name, an id for each row", |n| format!("One;INV-{n};L;Base;5;;31.12.2999;;;cus_{n}")),
    (TOO_MANY, |n| format!("One;INV-{n};L{n};Base;5;;31.12.2999;")),
    ("ten orders with many lines", |n| format!("One;INV-{};L{};Base;{};;31.12.2999;", n % 10, n % 20, n + 1)),
    ("ten old licenses with many lines", |n| format!(";;L{};Base;5;;perpetual;PAK-{}", n / 10, n % 10)),
];

/// Seconds on the clock and of the CPU: for the import, and then for its repeat.
fn measure((name, row): (&str, Row), rows: usize) -> anyhow::Result<Vec<f64>> {
    let (dir, caller) = (tempfile::tempdir()?, Caller::operator("bench"));
    let service = Service::create(&dir.path().join("central"), "Bench", None, &caller, machine::wall_clock())?;
    let file = [HEADER.to_owned()].into_iter().chain((0..rows).map(row)).collect::<Vec<_>>().join("\r\n");
    let (cpu, mut times) = (|| clock_gettime(ClockId::ProcessCPUTime), Vec::new());
    for known in [0, rows as u64] {
        let import = Import { file: Der(file.clone().into()), reading: Reading::default(), dry_run: false };
        let start = (Instant::now(), cpu());
        let reply = service.request(&caller, Request::Import(import))?;
        times.extend([start.0.elapsed(), Duration::try_from(cpu() - start.1)?].map(|time| time.as_secs_f64()));
        let done = matches!(&reply, Reply::Import(r) if name == TOO_MANY || !r.is_refused() && r.known_rows == known);
        anyhow::ensure!(done, "{reply:?}");
    }
    Ok(times)
}

fn main() -> anyhow::Result<()> {
    println!("| rows | 1,000 | 10,000 | ratio | of CPU | of a repeat | of its CPU |\n|{}", "---|".repeat(7));
    let words: Vec<_> = std::env::args().skip(1).filter(|word| !word.starts_with('-')).collect();
    for (name, row) in SHAPES {
        if !words.is_empty() && !words.iter().any(|word| name.contains(word.as_str())) {
            continue;
        }
        let mut best = [[f64::MAX; 4]; 2];
        for _ in 0..ROUNDS {
            for (best, rows) in best.iter_mut().zip([1_000, 10_000]) {
                best.iter_mut().zip(measure((name, row), rows)?).for_each(|(best, time)| *best = best.min(time));
            }
        }
        let [small, large] = best;
        let ratios = [0, 1, 2, 3].map(|n| format!("{:.1}", large[n] / small[n])).join(" | ");
        println!("| {name} | {:.0} ms | {:.0} ms | {ratios} |", small[0] * 1e3, large[0] * 1e3);
    }
    Ok(())
}
