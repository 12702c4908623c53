//! The test vectors, which another implementation has made, and what `proto/license-file.md` promises about the time.

use super::{Block, ClockRecord, Coverage, EXPIRED, Source, read};
use crate::message::{LicenseAnswer, Proofs};
use crate::time::DAY;
use crate::{LicenseCount, Now, Setup};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use crypto::jws::Jws;
use crypto::{machine_code, sha256};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::LazyLock;

static VECTORS: LazyLock<Value> = LazyLock::new(|| {
    serde_json::from_str(include_str!("../../../tests/data/vectors/product/license-files.json")).unwrap()
});
static TERMS: LazyLock<Block> = LazyLock::new(|| read(&content("terms")).remove(0).unwrap());
/// The licenses of [`TERMS`] that end, each with the day of its last stop, in the order of those days.
const STOPS: [(&str, u64); 5] = [("TRIAL", 14), ("TERM", 40), ("LATER", 50), ("DEFAULT", 120), ("STEPS", 130)];
const SEEDS: u64 = 200;

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

fn list(value: &Value) -> &[Value] {
    let list = value.as_array().unwrap();
    assert!(!list.is_empty());
    list
}

fn content(file: &str) -> Vec<u8> {
    STANDARD.decode(text(&VECTORS["files"][file]["content"])).unwrap()
}

fn root(name: &str) -> Vec<u8> {
    STANDARD.decode(text(&VECTORS[name])).unwrap()
}

fn one(tag: &str) -> LicenseCount {
    LicenseCount { tag: tag.into(), count: 1 }
}

#[test]
fn each_machine_has_its_code() {
    for machine in list(&VECTORS["machines"]) {
        assert_eq!(machine_code::of(text(&machine["id"])), text(&machine["code"]));
    }
}

#[test]
fn each_file_has_its_blocks() {
    let fields = |block: Block| {
        json!({"id": block.id, "root": hex::encode(block.root), "customer": block.customer, "machine": block.machine,
            "issued": block.issued})
    };
    for (name, file) in VECTORS["files"].as_object().unwrap() {
        let blocks = Vec::from_iter(read(&content(name)).into_iter().map(|block| block.ok().map(fields)));
        assert_eq!(json!(blocks), file["blocks"], "{name}");
    }
}

/// Sorts the blocks of a case as an SDK does.
fn coverage_of(case: &Value, now: Now) -> Coverage {
    let setup = Setup {
        software_version: case["software_version"].as_str().map(Into::into),
        release_date: case["release_date"].as_str().map(Into::into),
        ..Setup::default()
    };
    let own_root = (case["root"] != "any").then(|| sha256(&root(text(&case["root"]))));
    let mut coverage = Coverage::new(&setup, case["machine_code"].as_str().map(Into::into));
    for path in list(&case["files"]).iter().map(text) {
        for block in read(&content(path)) {
            match block {
                Err(why) => coverage.unusable.push(why),
                Ok(block) if own_root.is_some_and(|own| own != block.root) => coverage.foreign = Some(path.into()),
                Ok(block) => {
                    let mut clock = ClockRecord::new(&block, now);
                    clock.advance(&block, now);
                    coverage.sources.push(Source { path: path.into(), block, clock });
                }
            }
        }
    }
    coverage
}

#[test]
fn each_case_gives_its_count_or_its_denial() {
    for case in list(&VECTORS["cases"]) {
        let now = Now { wall: case["time"].as_u64().unwrap(), uptime: 0, boot: 1 };
        let coverage = coverage_of(case, now);
        let wanted = LicenseCount { tag: text(&case["tag"]).into(), count: case["count"].as_u64().unwrap() };
        let expected = &case["expect"];
        let line = coverage.line(&wanted, now);
        assert_eq!(coverage.covers(&wanted, now), expected["count"] != 0, "{case}");
        assert_eq!(line.as_ref().map_or(0, |line| line.count), expected["count"].as_u64().unwrap(), "{case}");
        let denial = coverage.denial(&wanted, now);
        assert_eq!(denial.as_ref().map(crate::AgentError::code), expected["denial"].as_str(), "{case}");
        for (name, value) in expected["line"].as_object().into_iter().flatten() {
            assert_eq!(json!(line)[name], *value, "{name} in {case}");
        }
    }
}

/// Offers the only block of a file as the proof of BASE, which would hold for any machine of the account.
fn verify_as_proof(file: &str) -> Result<(), String> {
    let armored = String::from_utf8(content(file)).unwrap();
    let base64: String = armored.lines().filter(|line| !line.starts_with('-')).collect();
    let compact = String::from_utf8(STANDARD_NO_PAD.decode(base64).unwrap()).unwrap();
    let chain = Jws::from_compact(&compact).unwrap().header().unwrap().chain().unwrap();
    let proofs = Proofs {
        chain: chain[..2].iter().map(|der| STANDARD.encode(der)).collect(),
        licenses: [("BASE".into(), compact)].into(),
    };
    let license: LicenseAnswer<'_> =
        serde_json::from_str(r#"{"tag": "BASE", "name": "Base", "count": 1, "status": "in-compliance"}"#).unwrap();
    proofs.genuine(&[license], &root("vendor_root"), "licraft:account:7").map(drop).map_err(|error| error.to_string())
}

#[test]
fn a_file_is_no_proof_and_a_proof_is_no_file() {
    assert_eq!(verify_as_proof("proof-typ"), Ok(()));
    assert!(read(&content("proof-typ")).iter().all(Result::is_err));
    // The fields that its payload lacks must not be all that stops it.
    assert!(verify_as_proof("clean").unwrap_err().contains("another typ"));
}

/// A machine with the file [`TERMS`].
struct Machine {
    coverage: Coverage,
    now: Now,
}

impl Machine {
    fn new(now: Now) -> Self {
        let mut coverage = Coverage::new(&Setup::default(), Some(TERMS.machine.clone()));
        let clock = ClockRecord::new(&TERMS, now);
        coverage.sources.push(Source { path: String::new(), block: TERMS.clone(), clock });
        Self { coverage, now }
    }

    /// Returns whether the record must be written.
    fn look(&mut self) -> bool {
        self.coverage.sources[0].clock.advance(&TERMS, self.now)
    }

    fn judged_time(&self) -> u64 {
        self.coverage.sources[0].clock.time(self.now)
    }

    /// Lets `length` pass, perhaps with a shutdown, and returns for how much of it the machine has run.
    fn pass(&mut self, length: u64, dice: &mut Dice) -> u64 {
        self.now.wall += length;
        if dice.below(3) > 0 {
            self.now.uptime += length;
            return length;
        }
        self.now.boot += 1;
        self.now.uptime = dice.below(length + 1);
        self.now.uptime
    }

    /// Starts on one of the first days of the file, with a right clock.
    fn started(dice: &mut Dice) -> Self {
        let mut machine =
            Self::new(Now { wall: TERMS.issued + dice.below(3 * DAY), uptime: dice.below(400 * DAY), boot: 1 });
        machine.look();
        machine
    }
}

#[test]
fn each_sequence_of_readings_leaves_its_record() {
    let now = |look: &Value| serde_json::from_value::<Now>(look["now"].clone()).unwrap();
    for sequence in list(&VECTORS["clocks"]) {
        let mut machine = Machine::new(now(&sequence["looks"][0]));
        for look in list(&sequence["looks"]) {
            machine.now = now(look);
            let must_write = machine.look();
            let found = json!({"now": machine.now, "record": machine.coverage.sources[0].clock, "write": must_write,
                "covered": machine.coverage.covers(&one("TRIAL"), machine.now)});
            assert_eq!(found, *look, "{}", sequence["description"]);
        }
    }
}

struct Dice(u64);

impl Dice {
    fn below(&mut self, limit: u64) -> u64 {
        let hash = sha256(&self.0.to_be_bytes());
        self.0 = u64::from_be_bytes(*hash.first_chunk().unwrap());
        self.0 % limit
    }

    /// Up to a second, an hour, a day or a week.
    fn length(&mut self) -> u64 {
        let limit = match self.below(4) {
            0 => 1_000,
            1 => DAY / 24,
            2 => DAY,
            _ => 7 * DAY,
        };
        self.below(limit)
    }
}

#[test]
fn with_a_right_clock_the_time_is_never_ahead() {
    for seed in 0..SEEDS {
        let mut dice = Dice(seed);
        let mut machine = Machine::started(&mut dice);
        for _ in 0..150 {
            machine.pass(dice.length(), &mut dice);
            machine.look();
            assert_eq!(machine.judged_time(), machine.now.wall, "seed {seed}");
        }
    }
}

#[test]
fn a_clock_that_is_turned_back_revives_nothing_and_does_not_stop_the_time() {
    let mut turned_back_after_an_end = 0;
    for seed in 0..SEEDS {
        let mut dice = Dice(seed);
        let mut machine = Machine::started(&mut dice);
        let mut earliest = TERMS.issued;
        let mut expired = BTreeSet::new();
        for _ in 0..60 {
            earliest += machine.pass(dice.length(), &mut dice);
            if dice.below(3) == 0 {
                let before = machine.now.wall;
                machine.now.wall =
                    TERMS.issued - 30 * DAY + dice.below(if seed.is_multiple_of(2) { 40 } else { 170 }) * DAY;
                turned_back_after_an_end += u64::from(machine.now.wall < before && !expired.is_empty());
            }
            machine.look();
            assert!(machine.judged_time() >= earliest, "seed {seed}");
            for (tag, _) in STOPS {
                match machine.coverage.denial(&one(tag), machine.now) {
                    Some(denial) if denial.code() == EXPIRED => _ = expired.insert(tag),
                    _ => assert!(!expired.contains(tag), "seed {seed}: {tag} is back"),
                }
            }
        }
    }
    assert!(turned_back_after_an_end > SEEDS);
}

#[test]
fn a_clock_that_is_ahead_for_less_than_a_day_and_passes_no_end_leaves_no_trace() {
    for seed in 0..SEEDS {
        let mut dice = Dice(seed);
        let mut machine = Machine::started(&mut dice);
        for _ in 0..60 {
            let mut stops = STOPS.iter().map(|(_, day)| TERMS.issued + day * DAY);
            let room = stops.find(|stop| *stop > machine.now.wall).map_or(4_000 * DAY, |stop| stop - machine.now.wall);
            let mut left = dice.below(room.min(DAY));
            let ahead = dice.below(room - left);
            machine.now.wall += ahead;
            for _ in 0..4 {
                machine.look();
                let length = dice.below(left + 1);
                machine.pass(length, &mut dice);
                left -= length;
            }
            machine.now.wall -= ahead;
            for _ in 0..2 {
                machine.pass(dice.length(), &mut dice);
                machine.look();
                assert_eq!(machine.judged_time(), machine.now.wall, "seed {seed}");
            }
        }
    }
}
