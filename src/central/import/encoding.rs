//! Turns a CSV file into text. A file that is not Unicode does not say what its code page is, so that is a question.

use super::Reading;
use super::report::{Report, quoted};
use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::Encoding;
use input::{Unusable, text};
use std::collections::BTreeSet;

/// What Excel's type "CSV" is on the systems of the world. The detector can be wrong about a few names, and does not
/// know the Mac's code page, so these are offered too.
const CODE_PAGES: [(&str, &str); 15] = [
    ("windows-1252", "Western"),
    ("windows-1250", "Central European"),
    ("windows-1254", "Turkish"),
    ("windows-1257", "Baltic"),
    ("macintosh", "Western, Mac"),
    ("windows-1251", "Cyrillic"),
    ("windows-1253", "Greek"),
    ("windows-1255", "Hebrew"),
    ("windows-1256", "Arabic"),
    ("windows-1258", "Vietnamese"),
    ("windows-874", "Thai"),
    ("shift_jis", "Japanese"),
    ("gbk", "Simplified Chinese"),
    ("big5", "Traditional Chinese"),
    ("euc-kr", "Korean"),
];
/// The most names in a choice.
const EXAMPLES: usize = 4;

pub fn named(name: &str) -> Option<&'static Encoding> {
    Encoding::for_label_no_replacement(name.as_bytes())
}

/// The clean text. `None` if the report has an error or a question.
pub fn decode(file: &[u8], reading: &Reading, report: &mut Report) -> Option<String> {
    let cause = match (text::decode(file), reading.encoding.as_deref().and_then(named)) {
        (Ok(text), _) => return Some(text),
        (Err(_), Some(encoding)) => match text::in_encoding(file, encoding) {
            Ok(text) => return Some(text::clean(&text)),
            Err(_) => format!("the file is not in {}", label(encoding)),
        },
        (Err(Unusable::Encoding(line)), None) => {
            let choices = choices(file);
            if !choices.is_empty() {
                report.ask("encoding", format!("Line {line} is not in UTF-8. Which spelling is right?"), choices);
                return None;
            }
            format!("line {line} has a character that is not valid Unicode")
        }
        (Err(_), None) => "this is neither an .xlsx workbook nor text in UTF-8".to_owned(),
    };
    report.fail(None, None, format!("{cause}; save the sheet as .xlsx without a password, or as \"CSV UTF-8\""));
    None
}

fn label(encoding: &'static Encoding) -> String {
    encoding.name().to_ascii_lowercase()
}

/// The detector's proposal, and then each code page in which the file reads differently from all before it.
fn choices(file: &[u8]) -> Vec<(String, String)> {
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(file, true);
    let proposal = (detector.guess(None, Utf8Detection::Deny), "most likely");
    let others = CODE_PAGES.into_iter().filter_map(|(name, region)| Some((named(name)?, region)));
    let mut readings = BTreeSet::new();
    let mut choices = Vec::new();
    for (encoding, remark) in std::iter::once(proposal).chain(others) {
        let Ok(text) = text::in_encoding(file, encoding) else { continue };
        // A byte that a code page does not use becomes a C1 control character.
        let has_unused_byte = text.contains(|c| ('\u{80}'..='\u{9f}').contains(&c));
        if !has_unused_byte && readings.insert(pki::sha256(text.as_bytes())) {
            choices.push((label(encoding), format!("{} ({remark})", examples(&text))));
        }
    }
    choices
}

/// The first names with letters that depend on the code page. Each shows a further letter, because related code pages
/// differ in only a few.
fn examples(text: &str) -> String {
    let mut letters = BTreeSet::new();
    let names = text.split([',', ';', '\t', '|', '"', '\r', '\n']).filter(|name| {
        let known = letters.len();
        letters.extend(name.chars().filter(|c| !c.is_ascii()));
        letters.len() > known
    });
    names.take(EXAMPLES).map(quoted).collect::<Vec<_>>().join(", ")
}
