//! Finds the encoding, the separator, the header and the cells of a file.

use super::report::{Report, quoted};
use super::{MAX_FILE, Reading, columns, export, workbook};
use encoding_rs::Encoding;
use input::Unusable;
use std::cmp::Reverse;

/// The first is in no text. It is for a file of one column, whose commas a spreadsheet may not have quoted.
const SEPARATORS: [char; 5] = ['\0', ',', ';', '\t', '|'];
/// The header is among so many rows with content.
pub const TOP: usize = 50;
/// Other changes wait during an import.
pub const MAX_ROWS: usize = 100_000;
/// The most that a spreadsheet has. Each cell costs memory, even an empty one.
pub const MAX_COLUMNS: usize = 16_384;

/// What the type "CSV" of Excel is on the systems of the world. The first [`LATIN`] ones share many letters.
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
const LATIN: usize = 4;

/// What the text of a workbook's cell does not show.
#[derive(Clone, Copy)]
pub enum Flaw {
    Error,
    Uncalculated,
    Merged,
    /// It has the first day of a month, but shows only the month and the year.
    MonthOnly,
    /// It is stored as a number. So `1.234` is not 1,234, and as a date it depends on the workbook's date system.
    Number {
        fraction: bool,
        from_1904: bool,
    },
}

#[derive(Clone, Default)]
pub struct Record {
    /// As the spreadsheet numbers it: a cell with line breaks is in one row.
    pub number: u64,
    pub cells: Vec<String>,
    /// With the positions of their cells.
    pub flaws: Vec<(usize, Flaw)>,
    /// Whether missing cells at its end are empty. In a CSV file, they may have been cut off.
    pub is_whole: bool,
    /// Its last cell starts with a quote that never ends.
    unclosed: bool,
    /// The first cell whose quotes enclose other rows by accident.
    stray_quote: Option<usize>,
}

impl Record {
    pub fn whole(number: u64, cells: Vec<String>) -> Self {
        Self { number, cells, is_whole: true, ..Self::default() }
    }

    pub fn cell(&self, index: usize) -> &str {
        self.cells.get(index).map_or("", String::as_str)
    }

    pub fn filled(&self) -> impl Iterator<Item = &String> {
        self.cells.iter().filter(|cell| !cell.is_empty())
    }
}

/// The header, and the rows with content below it.
pub fn read(file: &[u8], reading: &Reading, report: &mut Report) -> Option<(Record, Vec<Record>)> {
    if file.len() > MAX_FILE {
        report.fail(None, None, Unusable::TooLarge(MAX_FILE).to_string());
        return None;
    }
    let found = if workbook::is_one(file) {
        with_header(workbook::read(file, reading, report)?, reading)
    } else {
        let text = decode(file, reading, report)?;
        match export::order_book(&text) {
            Some(records) => with_header(records.map_err(|why| report.fail(None, None, why)).ok()?, reading),
            None => separated(&text, reading),
        }
    };
    let Some((header, all)) = found else {
        report.fail(None, None, "the file is empty");
        return None;
    };
    if let Some(wide) = all.iter().find(|record| record.cells.len() > MAX_COLUMNS) {
        let message = format!("the row has more than {MAX_COLUMNS} cells; check that this is the right file");
        report.fail(Some(wide.number), None, message);
        return None;
    }
    let (above, mut rows): (Vec<_>, Vec<_>) = all.into_iter().partition(|record| record.number <= header.number);
    if above.len() > 1 {
        report.note(format!("The header is row {}. The rows above it are not read.", header.number));
    }
    for row in &rows {
        if let Some(index) = row.stray_quote {
            let message = "a quote opens here and hides the rows up to the next quote; remove it, or replace a ditto \
                           mark with its value";
            report.fail(Some(row.number), Some(columns::letter(index)), message);
        }
    }
    let last = rows.last().unwrap_or(&header);
    if last.unclosed {
        let column = columns::letter(last.cells.len() - 1);
        report.fail(Some(last.number), Some(column), "a quote opens here and never closes; save the file again");
    } else if rows.len() > MAX_ROWS {
        report.fail(None, None, format!("the file has more than {MAX_ROWS} rows; import it in parts"));
    } else if rows.is_empty() {
        report.fail(Some(header.number), None, "there is no row below this header");
    }
    // Files that were joined have it several times.
    let titles: Vec<_> = header.filled().collect();
    rows.retain(|record| !record.filled().eq(titles.iter().copied()));
    (!report.is_refused()).then_some((header, rows))
}

/// The header and all rows of a CSV file.
fn separated(text: &str, reading: &Reading) -> Option<(Record, Vec<Record>)> {
    // Excel obeys this line, and does not show it.
    let (separators, text) = match text.strip_prefix("sep=").and_then(|rest| rest.split_once('\n')) {
        Some((named, rest)) => (vec![named.chars().next().unwrap_or('\t')], rest),
        None => (SEPARATORS.to_vec(), text),
    };
    let tops = separators.into_iter().flat_map(|by| records(text, by).take(TOP).map(move |record| (by, record)));
    let (separator, header) = find_header(&tops.collect::<Vec<_>>(), reading)?.clone();
    Some((header, records(text, separator).take(TOP + MAX_ROWS + 1).collect()))
}

/// The header and all rows of a table that needs no separator. Cells right of the header are in untitled columns.
fn with_header(records: Vec<Record>, reading: &Reading) -> Option<(Record, Vec<Record>)> {
    let tops: Vec<_> = records.iter().take(TOP).map(|record| (SEPARATORS[0], record.clone())).collect();
    let mut header = find_header(&tops, reading)?.1.clone();
    header.cells.resize(records.iter().map(|record| record.cells.len()).max()?, String::new());
    Some((header, records))
}

/// The row with the most known titles, unless it is data below a header in another language. `tops` has the first rows
/// as each separator splits them.
fn find_header<'a>(tops: &'a [(char, Record)], reading: &Reading) -> Option<&'a (char, Record)> {
    let known = |record: &Record| record.filled().filter(|title| columns::is_known(title, reading)).count();
    let width = |record: &Record| record.filled().count();
    let has_number = |record: &Record| record.filled().any(|cell| is_number(cell));
    let best = tops.iter().min_by_key(|(_, record)| {
        (Reverse((known(record), width(record))), record.number, Reverse(record.cells.len()))
    })?;
    // A wrong separator can cut a title out of a name, as in "Company, Inc.".
    let splits = tops.iter().filter(|(_, record)| record.number == best.1.number);
    let (separator, row) = splits.max_by_key(|(_, record)| record.cells.len())?;
    let has_certain_title = row.filled().any(|title| columns::is_certain(title, reading));
    let least_width = match known(&best.1) {
        0..=2 if has_number(row) => width(row) / 2 + 1,
        1 if row.cells.len() > 1 && !has_certain_title => width(row),
        _ => return Some(best),
    };
    let above = tops.iter().filter(|(by, record)| by == separator && record.number < row.number);
    let headers = above.filter(|(_, record)| width(record) >= least_width.max(2) && !has_number(record));
    headers.min_by_key(|(_, record)| Reverse(width(record))).or(Some(best))
}

pub fn code_page(name: &str) -> Option<&'static Encoding> {
    Encoding::for_label_no_replacement(name.as_bytes())
}

fn decode(file: &[u8], reading: &Reading, report: &mut Report) -> Option<String> {
    let why = match input::text::decode(file) {
        Ok(text) => return Some(text),
        Err(Unusable::Encoding(line)) => return decode_code_page(file, line, reading, report),
        Err(Unusable::Kind { kind, .. }) => {
            format!("this is {kind}; save the sheet as .xlsx without a password, or as \"CSV UTF-8\"")
        }
        Err(why) => why.to_string(),
    };
    report.fail(None, None, why);
    None
}

/// Takes a code page by itself only for Latin words that are the same in all of them.
fn decode_code_page(file: &[u8], line: usize, reading: &Reading, report: &mut Report) -> Option<String> {
    let read = |name: &str| code_page(name)?.decode_without_bom_handling_and_without_replacement(file);
    if let Some(name) = &reading.encoding {
        let text = read(name).map(|text| input::text::clean(&text));
        if text.is_none() {
            report.fail(None, None, format!("the file is not in {name}; save it with the type \"CSV UTF-8\""));
        }
        return text;
    }
    let western = read(CODE_PAGES[0].0);
    let latin = file.split(u8::is_ascii).all(|others| others.len() <= 2);
    if latin && CODE_PAGES[1..LATIN].iter().all(|(name, _)| read(name) == western) {
        let text = western.map(|text| input::text::clean(&text));
        text.iter().for_each(|text| report.note(format!("The file is read as windows-1252: {}.", examples(text))));
        return text;
    }
    let choices = CODE_PAGES
        .into_iter()
        .filter_map(|(name, region)| Some((name.to_owned(), format!("{} ({region})", examples(&read(name)?)))));
    report.ask("encoding", format!("Line {line} is not in UTF-8. Which spelling is right?"), choices);
    None
}

/// The first cells with letters that depend on the code page.
fn examples(text: &str) -> String {
    let cells = text.split([',', ';', '\t', '"', '\r', '\n']).filter(|cell| !cell.is_ascii());
    let mut seen = std::collections::BTreeSet::new();
    cells.filter(|cell| seen.insert(*cell)).take(3).map(quoted).collect::<Vec<_>>().join(", ")
}

/// The rows with content (RFC 4180). The crate `csv` neither counts empty rows nor reports a quote without an end.
fn records(text: &str, separator: char) -> impl Iterator<Item = Record> {
    let mut chars = text.chars().peekable();
    let all = (1..).map_while(move |number| {
        chars.peek()?;
        let (mut cells, mut cell, mut inside, mut begun) = (Vec::new(), String::new(), false, false);
        let mut multiline = Vec::new();
        while let Some(c) = chars.next() {
            match c {
                // The file will be refused, so its rest does not matter. The mark keeps the row from counting as empty.
                _ if cells.len() == MAX_COLUMNS => {
                    chars.by_ref().for_each(drop);
                    cell.push('…');
                }
                '"' if inside && chars.next_if_eq(&'"').is_some() => cell.push('"'),
                '"' if inside && cell.contains('\n') => {
                    let next = chars.clone().find(|next| *next != ' ');
                    let ends_cell = next.is_none_or(|next| next == separator || next == '\n');
                    multiline.push((cells.len(), cell.clone(), ends_cell));
                    inside = false;
                }
                '"' if inside || !begun => (inside, begun) = (!inside, true),
                '\n' if !inside => break,
                _ if c == separator && !inside => {
                    cells.push(value(&cell));
                    cell.clear();
                    begun = false;
                }
                _ => {
                    begun |= !c.is_whitespace();
                    cell.push(c);
                }
            }
        }
        cells.push(value(&cell));
        cells.shrink_to_fit();
        let stray = multiline.iter().find(|(_, text, ends_cell)| !ends_cell || encloses_rows(text, separator, &cells));
        let stray_quote = stray.map(|(index, ..)| *index);
        Some(Record { number, cells, unclosed: inside, stray_quote, ..Record::default() })
    });
    all.filter(|record| record.filled().next().is_some())
}

/// Whether the quoted lines in a cell of `row` are rows of the table, and not a note or an address.
fn encloses_rows(text: &str, separator: char, row: &[String]) -> bool {
    let pieces: Vec<&str> = text.split([separator, '\n']).map(str::trim).collect();
    let between_ditto_marks = text.contains(separator) && matches!(pieces[..], ["", .., ""]);
    let is_like_row = |line: &str| {
        let cells: Vec<&str> = line.split(separator).collect();
        cells.len() == row.len() && cells.iter().zip(row).any(|(cell, above)| is_number(cell) && is_number(above))
    };
    between_ditto_marks || text.lines().skip(1).any(is_like_row)
}

/// A quantity or a date in digits.
fn is_number(cell: &str) -> bool {
    cell.contains(char::is_numeric) && !cell.contains(char::is_alphabetic)
}

/// Programs write `="007"` so that a spreadsheet keeps the zeros.
fn value(cell: &str) -> String {
    let cell = input::typed::trim(cell);
    cell.strip_prefix("=\"").and_then(|text| text.strip_suffix('"')).unwrap_or(cell).to_owned()
}
