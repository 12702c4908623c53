//! Each file reader gets its worst shapes at its size limit, under a cap on memory. A reader with quadratic time would
//! need hours for them.

mod audit_log;
mod workbooks;

use backup::{Backup, CentralBackup};
use central::Service;
use central::admin::{Caller, Request};
use central::import::{Import, Reading};
use documents::{Der, Unverified};
use fixtures::memory::{Counting, peak_of};
use license::MemberKind;
use machine::wall_clock;
use rules::{MAX_FILE, RuleFile, flexnet, members};

#[global_allocator]
static ALLOCATOR: Counting = Counting;

/// Half of the memory of the smallest node.
const CAP_MIB: isize = 256;

/// `start`, and then `part` as often as `size` allows.
fn filled(start: &str, part: &str, size: usize) -> String {
    start.to_owned() + &part.repeat((size - start.len()) / part.len())
}

fn numbered(count: usize, part: impl Fn(usize) -> String) -> String {
    (0..count).map(part).collect()
}

#[track_caller]
fn capped<T>(file: &str, read: impl FnOnce(&str) -> T) -> T {
    let (result, peak) = peak_of(|| read(file));
    assert!(peak < CAP_MIB, "{peak} MiB for a file that starts with {:?}", &file[..40]);
    result
}

#[test]
fn a_wrong_rule_file_is_rejected_within_the_cap() {
    let rejection = |file: &str| capped(file, str::parse::<RuleFile>).err().unwrap();
    for (start, part) in [("values = [", "1,"), ("values = [", "{a.a=1},"), ("", "[[a]]\nb.b.b=1\n"), ("", "[")] {
        let why = rejection(&filled(start, part, MAX_FILE));
        assert!(why.contains("too many entries"), "{why}");
    }
    // These are just small enough to be parsed.
    let values = format!("values = [{}]", "1,".repeat(700_000));
    for file in [values, numbered(24_000, |n| format!("k{n}.a.a.a.a=1\n"))] {
        let why = rejection(&file);
        assert!(why.contains("is not one of"), "{why}");
    }
}

#[test]
fn a_rule_file_with_the_most_groups_and_members_is_read_within_the_cap() {
    let users = numbered(10, |n| format!("  \"user-{n}\",\n"));
    let groups = numbered(20_000, |n| format!("\n[virtual-accounts.Lab.groups.g{n}]\nusers = [\n{users}]\n"));
    let caps = numbered(20_000, |n| format!("cap.\"group g{n}\" = 2\n"));
    let file = capped(&format!("[licenses.A]\n{caps}{groups}"), str::parse::<RuleFile>).unwrap();
    assert_eq!(file.others["Lab"].groups.values().map(|members| members.len()).sum::<usize>(), 200_000);
}

#[test]
fn lists_of_members_are_read_within_the_cap() {
    let count = |file: &str| capped(file, |text| members::read(MemberKind::User, text)).map(|names| names.len());
    for (start, part) in [("", "a\n"), ("Login", ",")] {
        assert!(count(&filled(start, part, MAX_FILE)).unwrap_err().contains("export only the names"));
    }
    assert_eq!(count(&numbered(200_000, |n| format!("user{n},"))), Ok(200_000));
    assert_eq!(count(&"uid: a\n\n".repeat(200_000)), Ok(200_000));
    assert_eq!(count(&filled(&" ".repeat(MAX_FILE / 8), "a#", MAX_FILE / 4)), Ok(1));
}

#[test]
fn options_files_are_converted_within_the_cap() {
    let convert = |file: &str| capped(file, |text| flexnet::convert(text, "Lab"));
    let too_many_caps = numbered(2_000, |n| format!("GROUP g{n} ann\nMAX 1 f{n} GROUP ALL_GROUPS\n"));
    for (file, cause) in [
        (filled("GROUP a b\n", "x\n", MAX_FILE), "more than 100000 lines"),
        (filled("GROUP a", " *", MAX_FILE), "600000 words"),
        (filled("GROUP a b\n", "x\n", 100_000), "lines cannot be converted"),
        (too_many_caps, "do not fit"),
    ] {
        let why = convert(&file).err().unwrap();
        assert!(why.contains(cause), "{why}");
    }
    assert!(convert(&filled("GROUP a", " *", 200_000)).unwrap().skipped[0].reason.len() < 1_000);
    // Names that differ only in case all need a suffix.
    let twins =
        numbered(1 << 14, |n| format!("GROUP {} ann\n", format!("{n:014b}").replace('0', "a").replace('1', "A")));
    assert_eq!(convert(&twins).unwrap().file.main.groups.len(), 1 << 14);
}

#[test]
fn order_sheets_are_rejected_within_the_cap() {
    let dir = tempfile::tempdir().unwrap();
    let operator = Caller::operator("tester");
    let central = Service::create(&dir.path().join("central"), "Test", None, &operator, wall_clock()).unwrap();
    for (start, part, cause) in
        [("Customer,License\nA", ",", "16384 cells"), ("ID  REFERENCE\n", "a  b\n", "100000 rows")]
    {
        let response = capped(&filled(start, part, documents::MAX_DOCUMENT_BYTES), |text| {
            let import = Import { file: Der(text.into()), reading: Reading::default(), dry_run: true };
            central.request(&operator, Request::Import(import)).unwrap()
        });
        assert!(format!("{response:?}").contains(cause), "{response:?}");
    }
}

#[test]
fn documents_certificates_and_configuration_files_are_rejected_within_the_cap() {
    for (start, part) in [("{\"a\":[", "1,"), ("", "["), ("{", "\n")] {
        let file = filled(start, part, documents::MAX_DOCUMENT_BYTES);
        assert!(capped(&file, |text| Unverified::parse(text.as_bytes())).is_err());
    }
    for part in ["-----BEGIN A-----QQ==-----END A-----", "-----BEGIN ", "\n"] {
        let file = filled("", part, input::pem::MAX_FILE);
        assert!(capped(&file, |text| pki::bundle::root(text.as_bytes())).is_err());
    }
    for (start, part) in [("a = [", "{a.a=1},"), ("a = ", "[")] {
        assert!(capped(&filled(start, part, 64 << 10), config::Config::parse).is_err());
    }
}

#[test]
fn a_legacy_license_of_line_breaks_is_read_within_the_cap() {
    let spellings = capped(&filled("a", "\n", 16 << 20), |text| input::text::spellings(text.as_bytes()).len());
    assert_eq!(spellings, 5);
}

#[test]
fn json_for_a_tree_has_a_limit_of_values_but_not_of_text() {
    assert!(input::json::has_too_many_values(filled("[", "{},", MAX_FILE).as_bytes()));
    assert!(!input::json::has_too_many_values(filled("{\"text\":\"", "\\\",[", MAX_FILE).as_bytes()));
}

#[test]
fn secret_files_are_read_within_the_cap() {
    let limit = input::secret::MAX_FILE;
    for (part, is_secret) in
        [("\n", true), ("\r", true), ("\u{feff}", true), ("a", true), ("a\n", false), ("\0", false)]
    {
        let file = filled("a", part, limit);
        let (secret, peak) =
            peak_of(|| input::secret::line(file.as_bytes()).map(|line| input::secret::spellings(&line)));
        assert_eq!((secret.is_ok(), peak), (is_secret, 0), "{part:?}");
    }
    // A device has no size.
    let (endless, peak) = peak_of(|| input::file::secret("/dev/zero".as_ref()));
    assert!(matches!(endless, Err(input::Unusable::TooLarge(bytes)) if bytes == limit) && peak == 0);
}

/// A backup has no size limit. Its header sets the memory for the key, and anybody can write a header.
#[test]
fn endless_backups_are_rejected_within_the_cap() {
    const PASSPHRASE: &str = "correct horse battery";
    let mut real = Vec::new();
    CentralBackup { files: Vec::new(), records: Vec::new() }.write(PASSPHRASE, &mut real).unwrap();
    let header = &real[..74];
    let with_memory = |mib: u32| {
        let mut header = header.to_vec();
        header[10..14].copy_from_slice(&(mib << 10).to_le_bytes());
        header[14..18].copy_from_slice(&1_u32.to_le_bytes());
        let checksum = crc32c::crc32c(&header[..70]);
        header[70..].copy_from_slice(&checksum.to_le_bytes());
        header
    };
    for (start, cause) in [
        (Vec::new(), "not a licraft backup"),
        (header.to_vec(), "impossible length"),
        (with_memory(128), "passphrase is wrong"),
        (with_memory(129), "exceed the limits"),
    ] {
        let file = || std::io::Read::chain(start.as_slice(), std::io::repeat(0x7f));
        let (errors, peak) =
            peak_of(|| [Backup::read(PASSPHRASE, file()).err(), CentralBackup::read(PASSPHRASE, file()).err()]);
        assert!(peak < CAP_MIB, "{peak} MiB for {cause}");
        for why in errors.map(|error| error.unwrap().to_string()) {
            assert!(why.contains(cause), "{why}");
        }
    }
}
