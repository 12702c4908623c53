//! License files, as `proto/license-file.md` defines them. The test vectors have the details of their format.

use super::checkout::{connect_by_environment, disconnect, with_directory};
use super::rule;
use crate::server::TOKEN;
use crate::vendor::{Vendor, central};
use crate::{Rule, Run};
use agent::license_file::TYP;
use anyhow::{Context, Result, bail, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use client::license_files::LICENSE_VARIABLE;
use license::Millis;
use pki::ca::{Authority, fingerprint};
use pki::jws::{Header, Jws};
use serde_json::{Value, json};
use std::fs;
use std::time::{Duration, Instant};

pub(super) const RULES: &[Rule] = &[
    rule("license-file.alone", alone, "A checkout that a file covers needs no server and no state directory."),
    rule("license-file.places", places, "It finds files in lists and directories, even after mail or Notepad."),
    rule("license-file.server", server, "It requests from the server only what the files do not cover."),
    rule("license-file.errors", errors, "Each fault of a file has its code, and only its own root counts."),
    rule("license-file.notices", notices, "It tells the user about a trial and a grace period."),
    rule("license-file.renewal", renewal, "A license lapses at its end, and `ensure` finds a new file."),
    rule("license-file.clock", clock, "It writes the clock record of a file, and obeys it."),
];

/// The directory that the variable names, and the usual file in it.
const DIRECTORY: &str = "licenses";
const FILE: &str = "product.lic";
const OTHER_MACHINE: &str = "B028-6D58-B9E5-B52B-CF9C";

/// A block as central writes it.
pub(super) struct Block {
    text: String,
    /// The name of its clock record.
    id: String,
}

impl Block {
    fn sign(root: &Authority, machine: &str, licenses: &[Value]) -> Result<Self> {
        let vendor = Vendor::new(root, &central())?;
        let header = Header::typ(TYP).with_chain(vendor.chain.iter().map(Vec::as_slice).chain([root.cert_der()]));
        let payload =
            json!({"customer": "Customer", "machine": machine, "issued": machine::now().0, "licenses": licenses})
                .to_string();
        let base64 = STANDARD_NO_PAD.encode(Jws::sign(&vendor.key, header, payload.as_bytes())?.compact());
        let lines = Vec::from_iter(base64.as_bytes().chunks(64).map(String::from_utf8_lossy)).join("\n");
        Ok(Self {
            text: format!("-----BEGIN LICRAFT LICENSE-----\n{lines}\n-----END LICRAFT LICENSE-----\n"),
            id: hex::encode(&pki::sha256(payload.as_bytes())[..16]),
        })
    }
}

/// A license in the edition `solo`. The server has other attributes.
pub(super) fn sold(tag: &str, term: &Value) -> Value {
    json!({"tag": tag, "name": tag, "policy": {"attributes": {"edition": "solo"}}, "terms": [term]})
}

pub(super) fn perpetual(tag: &str, quantity: u64) -> Value {
    sold(tag, &json!({"quantity": quantity, "start": 0, "end": null}))
}

fn trial(run: &Run, tag: &str, end: i64) -> Value {
    sold(tag, &run.trial_term(end))
}

/// Starts the driver with an empty directory for license files.
pub(super) fn use_files(run: &mut Run) -> Result<()> {
    fs::create_dir_all(run.path(DIRECTORY))?;
    run.set_variable(LICENSE_VARIABLE, &run.path(DIRECTORY).display().to_string());
    Ok(())
}

fn machine_code(run: &mut Run) -> Result<String> {
    run.value("machine-code").context("license files need a machine with an ID")
}

fn issue(run: &mut Run, licenses: &[Value]) -> Result<Block> {
    let code = machine_code(run)?;
    Block::sign(&run.server.root, &code, licenses)
}

fn put(run: &mut Run, name: &str, content: impl AsRef<[u8]>) -> Result<()> {
    run.note(format!("the file {name} is written"));
    Ok(fs::write(run.path(DIRECTORY).join(name), content)?)
}

/// Replaces the usual file with a new one for the driver's machine.
pub(super) fn install(run: &mut Run, licenses: &[Value]) -> Result<Block> {
    let block = issue(run, licenses)?;
    put(run, FILE, &block.text)?;
    Ok(block)
}

/// The same for another machine.
pub(super) fn install_foreign(run: &mut Run, licenses: &[Value]) -> Result<()> {
    let block = Block::sign(&run.server.root, OTHER_MACHINE, licenses)?;
    put(run, FILE, block.text)
}

/// Leaves the usual file empty.
pub(super) fn install_unusable(run: &mut Run) -> Result<()> {
    put(run, FILE, "")
}

fn works(run: &mut Run, licenses: &str) -> Result<()> {
    run.ok(&format!("checkout - 0 {licenses}"))?;
    run.says("held", "true")?;
    run.ok("checkin")
}

fn has_not_connected(run: &Run, since: Instant) -> Result<()> {
    ensure!(run.ports[0].first_connection_after(since).is_none(), "it has connected to the server");
    Ok(())
}

fn alone(run: &mut Run) -> Result<()> {
    let begun = Instant::now();
    connect_by_environment(run, TOKEN);
    use_files(run)?;
    install(run, &[perpetual("BASE", 4), perpetual("SEAT", 1)])?;
    for checkout in ["checkout -".into(), with_directory(run)] {
        run.ok(&format!("{checkout} 600000 BASE=3 SEAT=1"))?;
        run.shows(3, "In Compliance")?;
        run.says("attribute BASE edition", "solo")?;
        run.says("state", "authorized")?;
        run.says("may-restrict", "false")?;
        for query in ["license BASE validUntil", "notices"] {
            ensure!(run.value(query)?.is_empty(), "a perpetual license has a value for `{query}`");
        }
        for command in ["checkout-borrow 3", "checkout-borrow 0", "ensure"] {
            run.ok(command)?;
        }
        run.says("held", "true")?;
        run.ok("checkin")?;
    }
    has_not_connected(run, begun)?;
    run.has_no_directory()
}

fn places(run: &mut Run) -> Result<()> {
    disconnect(run)?;
    use_files(run)?;
    let mut text_of = |tag: &str| issue(run, &[perpetual(tag, 1)]).map(|block| block.text);
    let notepad = format!("\u{feff}{}", text_of("NOTEPAD")?.replace('\n', "\r\n"));
    let mail = text_of("MAIL")?.replace("-----", "\u{2014}\u{2013}").replace('\n', "\r\n> > ");
    let joined = text_of("FIRST")? + &text_of("SECOND")?;
    let backup = text_of("BACKUP")?;
    put(run, "Notepad.LIC.txt", Vec::from_iter(notepad.encode_utf16().flat_map(u16::to_le_bytes)))?;
    put(run, "mail.lic", [b"M\xfcller wrote:\r\n> > ".as_slice(), mail.as_bytes()].concat())?;
    put(run, "joined.lic", joined)?;
    put(run, "old.lic.bak", backup)?;
    works(run, "NOTEPAD=1 MAIL=1 FIRST=1 SECOND=1")?;
    run.fails("checkout - 0 BACKUP=1", "invalid").context("a file with another ending must be ignored")?;

    run.note("a file that the variable names can have any name; the second separator is that of Windows");
    let directory = run.path(DIRECTORY).display().to_string();
    for separator in [":", ";"] {
        run.set_variable(LICENSE_VARIABLE, &format!("{directory}/old.lic.bak{separator}{separator}{directory}"));
        run.start("checkout - 0 BACKUP=1 MAIL=1")?;
        if run.finish()? == "ok" {
            run.ok("checkin")?;
            return run.fails("checkout - 0 BASE=1", "invalid").context("an empty entry is no unreadable file");
        }
    }
    bail!("it does not read the list in {LICENSE_VARIABLE}")
}

fn server(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    use_files(run)?;
    let licenses = [perpetual("BASE", 2), perpetual("EXTRA", 1), trial(run, "SEAT", -1)];
    install(run, &licenses)?;
    let directory = run.path("checkout").display().to_string();

    run.note("no server responds yet, so the user must learn why the file does not help");
    let line = run.finish_unserved(&format!("checkout-start {directory} 600000 BASE=2 EXTRA=2 SEAT=1"))?;
    ensure!(line == "ok", "`checkout-start` ends with {line:?}");
    let deadline = Instant::now() + Duration::from_secs(10);
    while !run.finish_unserved("notices")?.contains(FILE) {
        ensure!(Instant::now() < deadline, "the notices do not name the file");
        std::thread::sleep(Duration::from_millis(50));
    }

    run.ok("ensure")?;
    ensure!(run.server.in_use("BASE") == 0, "it takes from the server what the file covers");
    run.shows(2, "In Compliance")?;
    run.says("attribute BASE edition", "solo")?;
    run.both_have("EXTRA", 2)?;
    run.both_have("SEAT", 1)?;
    let notices = run.value("notices")?;
    ensure!(notices.is_empty(), "with all its licenses, it has the notices {notices:?}");
    run.ok("checkin")?;
    ensure!(run.server.in_use("EXTRA") + run.server.in_use("SEAT") == 0, "a license is still in use");
    Ok(())
}

/// A checkout of 2 of BASE must fail with this code, and name all `texts`.
fn is_denied(run: &mut Run, code: &str, texts: &[&str]) -> Result<()> {
    run.start("checkout - 0 BASE=2")?;
    let line = run.finish()?;
    ensure!(line.starts_with(&format!("error {code} ")), "expected {code}, but it ends with {line:?}");
    for text in texts {
        ensure!(line.contains(text), "the error lacks {text:?}: {line:?}");
    }
    run.says("needs-connection", &(code == "invalid").to_string())
}

fn errors(run: &mut Run) -> Result<()> {
    disconnect(run)?;
    use_files(run)?;
    let code = machine_code(run)?;
    is_denied(run, "invalid", &[&code, "NAME.lic in "])?;

    let enough = [perpetual("BASE", 2)];
    let mut for_later_versions = perpetual("BASE", 2);
    for_later_versions["policy"]["versions"] = json!({"from": [2], "below": []});
    for (license, error) in [
        (perpetual("EXTRA", 2), "invalid"),
        (perpetual("BASE", 1), "file-insufficient"),
        (for_later_versions, "version-not-allowed"),
        (sold("BASE", &run.term(2, -9, -2)), "file-expired"),
    ] {
        install(run, &[license])?;
        is_denied(run, error, &[FILE])?;
    }
    run.says("error-cause", "expired")?;

    run.note("the first code counts, and the message has all causes");
    put(run, "empty.lic", "")?;
    is_denied(run, "file-expired", &[FILE, "empty.lic"])?;
    fs::remove_file(run.path(DIRECTORY).join("empty.lic"))?;

    install_foreign(run, &enough)?;
    is_denied(run, "file-other-machine", &[FILE, &code])?;

    let mut changed = issue(run, &enough)?.text.into_bytes();
    let in_signature = changed.len() - 60;
    let letter = changed[in_signature..].iter_mut().find(|byte| byte.is_ascii_alphabetic()).context("no letter")?;
    *letter ^= b'a' ^ b'A';
    put(run, FILE, changed)?;
    is_denied(run, "file-unusable", &[FILE])?;

    run.note("another vendor's file and a test file leave the product without a connection string");
    let other_root = Authority::self_signed("Vendor Root", 3_000, machine::now())?;
    for machine in [code.as_str(), "any"] {
        put(run, FILE, Block::sign(&other_root, machine, &enough)?.text)?;
        is_denied(run, "invalid", &[FILE, &code])?;
    }
    run.set("root", &fingerprint(other_root.cert_der()));
    works(run, "BASE=2").context("a product with the test root")
}

fn notices(run: &mut Run) -> Result<()> {
    disconnect(run)?;
    use_files(run)?;
    for (term, stop, text, status) in [
        (run.trial_term(20), 20, "BASE is a trial", "In Compliance"),
        (run.trial_term(4), 4, "The trial of BASE ends in", "In Compliance"),
        (run.term(1, -3, 9), 9, "The term of BASE has ended", "Out of Compliance"),
    ] {
        install(run, &[sold("BASE", &term)])?;
        run.ok("checkout - 0 BASE=1")?;
        run.tells(&[text, &Millis(run.day(stop - 1)).day()])?;
        run.shows(1, status)?;
        run.shows_day("validUntil", stop)?;
        run.says("may-restrict", "false")?;
        run.ok("checkin")?;
    }
    Ok(())
}

/// Opens a checkout of SOLO, which the server does not have, from a file that is about to end. Returns when it began.
fn check_out_briefly(run: &mut Run) -> Result<Instant> {
    let code = machine_code(run)?;
    // A busy machine can miss the first ends.
    for length in [700, 3_000, 15_000] {
        let begun = Instant::now();
        let end = machine::now().plus(length).0;
        let term = json!({"quantity": 1, "start": 0, "end": end, "grace_until": end});
        let block = Block::sign(&run.server.root, &code, &[sold("SOLO", &term)])?;
        put(run, FILE, block.text)?;
        run.start("checkout - 0 SOLO=1")?;
        if run.finish()? == "ok" {
            return Ok(begun);
        }
    }
    bail!("the checkout does not use the file")
}

fn renewal(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    use_files(run)?;
    let begun = check_out_briefly(run)?;
    run.await_value("held", |held| held == "false")?;
    run.says("count SOLO", "0")?;
    run.says("state", "expired")?;
    run.says("may-restrict", "true")?;
    run.fails("ensure", "file-expired")?;

    let renewed = [sold("SOLO", &run.term(1, 365, 395))];
    let block = issue(run, &renewed)?;
    put(run, "renewed.lic", block.text)?;
    run.ok("ensure")?;
    run.says("held", "true")?;
    run.says("count SOLO", "1")?;
    run.says("state", "authorized")?;
    has_not_connected(run, begun)
}

fn clock(run: &mut Run) -> Result<()> {
    /// More than the start of a driver takes, in milliseconds.
    const SLACK: u64 = 120_000;
    disconnect(run)?;
    use_files(run)?;
    let licenses = [sold("BASE", &run.term(2, 30, 30))];
    let records = run.path("home/licraft/license-clocks");
    let path = records.join(install(run, &licenses)?.id);
    works(run, "BASE=2")?;
    let written = fs::read_to_string(&path).with_context(|| format!("the clock record {}", path.display()))?;
    let mut lines = written.lines();
    let line = lines.next().unwrap_or_default();
    ensure!(lines.next() == Some(line), "the record does not have its line twice: {written:?}");
    let record: Value = serde_json::from_str(line)?;
    let now = client::now();
    for (name, expected) in [("time", now.wall), ("reading", now.wall), ("uptime", now.uptime)] {
        let is_near = record[name].as_u64().is_some_and(|value| value.abs_diff(expected) < SLACK);
        ensure!(is_near, "`{name}` is wrong in {record}");
    }
    ensure!(record["boot"] == now.boot, "`boot` is wrong in {record}");

    run.note("the clock was turned back a second before the end, and two seconds of uptime have passed since");
    let uptime = now.uptime.saturating_sub(2_000);
    let record = json!({"time": run.day(30) - 1_000, "reading": now.wall, "uptime": uptime, "boot": now.boot});
    fs::write(&path, format!("{record}\n").repeat(2))?;
    is_denied(run, "file-expired", &["clock"])?;
    is_denied(run, "file-expired", &[]).context("the record has lost its time")?;

    let path = records.join(install(run, &licenses)?.id);
    works(run, "BASE=2").context("a file that is issued again")?;
    fs::write(&path, "damaged")?;
    works(run, "BASE=2").context("with a damaged record")?;
    fs::remove_dir_all(&records)?;
    fs::write(&records, "")?;
    works(run, "BASE=2").context("with a record that cannot be written")
}
