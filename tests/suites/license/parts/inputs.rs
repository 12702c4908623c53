//! The checks of typed values.

use fixtures::rig::Rig;
use license::internals::{cut, day, name};
use license::{Command, MAX_MESSAGE_OF_THE_DAY, MAX_NAME, Millis, Reason, Settings, Versions};
use std::assert_matches;

#[test]
fn names_are_short_printable_and_without_separators() {
    for good in ["a", "TEST 1", "Zürich", &"x".repeat(MAX_NAME)] {
        assert!(name("name", good).is_ok(), "{good}");
    }
    for bad in ["", " a", "a ", "a/b", "a\nb", "a\0", &"x".repeat(MAX_NAME + 1)] {
        assert_eq!(name("name", bad).unwrap_err().reason, Reason::Invalid, "{bad:?}");
    }
}

#[test]
fn days_have_one_spelling_and_end_with_the_year_9999() {
    for good in ["0000-01-01", "2028-02-29", "9999-12-31"] {
        assert!(day("day", good).is_ok(), "{good}");
    }
    for bad in ["2030-02-29", "2030-1-01", "20300101", "2030-01-01T00:00", "-000001-01-01", "+002030-01-01"] {
        assert!(day("day", bad).is_err(), "{bad}");
    }
    let days = [0, Millis::DAY - 1, Millis::DAY, 253_402_300_799_999, u64::MAX].map(|at| Millis(at).day());
    assert_eq!(days, ["1970-01-01", "1970-01-01", "1970-01-02", "9999-12-31", "9999-12-31"]);
}

#[test]
fn texts_are_cut_between_characters() {
    assert_eq!((cut("abc", 2), cut("aü", 2), cut("ab", 9)), ("ab", "a", "ab"));
}

#[test]
fn a_range_is_read_in_its_usual_forms() {
    for text in ["2..4", "2.0-4.x", ">=2, <5", "> 1 <= 4", "<5.0.0,>=v2"] {
        let range: Versions = text.parse().unwrap();
        assert_eq!(range.to_string(), ">=2, <5", "{text}");
        assert!(["2", "v4.10.1-rc1", "Suite 3."].iter().all(|version| range.contains(version)));
        assert!(!["1.99", "5.0", "10", "", "trunk"].iter().any(|version| range.contains(version)));
    }
    for text in ["", "..", "4..2", "<0", "two", "1,2", ">1 >2"] {
        assert_matches!(text.parse::<Versions>(), Err(why) if why.starts_with("a range of versions looks like"), "{text}");
    }
}

#[test]
fn settings_are_within_their_limits() {
    let mut rig = Rig::initialized();
    rig.run(Command::SetSettings { settings: Settings::default() });
    let saying =
        |message_of_the_day| Command::SetSettings { settings: Settings { message_of_the_day, ..Settings::default() } };
    rig.run(saying(format!("two\n{}", "\u{e4}".repeat(MAX_MESSAGE_OF_THE_DAY - 4))));
    for message in ["x".repeat(MAX_MESSAGE_OF_THE_DAY + 1), "a\tb".into()] {
        assert_eq!(rig.refused(saying(message)), Reason::Invalid);
    }
}
