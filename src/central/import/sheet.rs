//! Finds the separator, the header and the cells of a file.

use super::report::Report;
use super::{MAX_FILE, Reading, columns, encoding, export, workbook};
use input::Unusable;
use std::cmp::Reverse;
use std::io::Read;

/// The first is in no text. It is for a file of one column, whose commas a spreadsheet may not have quoted.
const SEPARATORS: [u8; 5] = *b"\0,;\t|";
/// The header is among so many rows with content.
pub const TOP: usize = 50;
/// Other changes wait during an import.
pub const MAX_ROWS: usize = 100_000;
/// The most that a spreadsheet has. Each cell costs memory, even an empty one.
pub const MAX_COLUMNS: usize = 16_384;

const UNCLOSED_QUOTE: &str = "a quote opens here and never closes; save the file again";
const STRAY_QUOTE: &str =
    "a quote opens here and hides the rows up to the next quote; remove it, or replace a ditto mark with its value";
const SPACE_BEFORE_QUOTE: &str = "there is a space before the quote that opens this cell; remove the space";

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
    /// The first cell with a misplaced quote, and the error message.
    misquoted: Option<(usize, &'static str)>,
}

impl Record {
    pub fn new(number: u64, cells: Vec<String>) -> Self {
        Self { number, cells, ..Self::default() }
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
        let text = encoding::decode(file, reading, report)?;
        let found = match export::order_book(&text) {
            Some(records) => records.map(|records| with_header(records, reading)),
            None => separated(&text, reading),
        };
        found.map_err(|why| report.fail(None, None, why)).ok()?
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
    for row in std::iter::once(&header).chain(&rows) {
        if let Some((index, message)) = row.misquoted {
            report.fail(Some(row.number), Some(columns::letter(index)), message);
        }
    }
    if rows.len() > MAX_ROWS {
        report.fail(None, None, format!("the file has more than {MAX_ROWS} rows; import it in parts"));
    } else if rows.is_empty() && header.misquoted.is_none() {
        report.fail(Some(header.number), None, "there is no row below this header");
    }
    // Files that were joined have it several times.
    let titles: Vec<_> = header.filled().collect();
    rows.retain(|record| !record.filled().eq(titles.iter().copied()));
    (!report.is_refused()).then_some((header, rows))
}

/// The header and all rows of a CSV file.
fn separated(text: &str, reading: &Reading) -> Result<Option<(Record, Vec<Record>)>, String> {
    // Excel obeys this line, and does not show it.
    let (separators, text) = match text.strip_prefix("sep=").and_then(|rest| rest.split_once('\n')) {
        Some((named, rest)) => (vec![named.bytes().next().unwrap_or(b'\t')], rest),
        None => (SEPARATORS.to_vec(), text),
    };
    if !separators.is_ascii() {
        return Err("the separator after \"sep=\" is not ASCII; save the file with commas or semicolons".into());
    }
    let mut tops = Vec::new();
    for separator in separators {
        tops.extend(records(text, separator, TOP)?.into_iter().map(|record| (separator, record)));
    }
    let Some((separator, header)) = find_header(&tops, reading) else { return Ok(None) };
    Ok(Some((header.clone(), records(text, *separator, TOP + MAX_ROWS + 1)?)))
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
fn find_header<'a>(tops: &'a [(u8, Record)], reading: &Reading) -> Option<&'a (u8, Record)> {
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

/// The first rows with content, up to `limit`.
fn records(text: &str, separator: u8, limit: usize) -> Result<Vec<Record>, String> {
    // The reader accepts a quote that never closes. Only such a row takes in both of these line ends.
    let padded = text.as_bytes().chain(&b"\n\n"[..]);
    let mut reader =
        csv::ReaderBuilder::new().has_headers(false).flexible(true).delimiter(separator).from_reader(padded);
    let mut fields = csv::StringRecord::new();
    let mut records = Vec::new();
    let mut number = 0;
    let mut start = 0;
    while records.len() < limit && reader.read_record(&mut fields).map_err(|why| why.to_string())? {
        let end = usize::try_from(reader.position().byte()).unwrap_or(usize::MAX);
        let source = &text[start..end.min(text.len())];
        start = end;
        // The reader skips empty lines, but a spreadsheet numbers them.
        number += 1 + source.bytes().take_while(|byte| *byte == b'\n').count() as u64;
        let cells: Vec<String> = fields.iter().take(MAX_COLUMNS + 1).map(value).collect();
        let misquoted = if end > text.len() + 1 {
            Some((cells.len() - 1, UNCLOSED_QUOTE))
        } else {
            misquoted(source, &fields, separator.into(), &cells)
        };
        let record = Record { number, cells, misquoted, ..Record::default() };
        if record.filled().next().is_some() || fields.len() > MAX_COLUMNS {
            records.push(record);
        }
    }
    Ok(records)
}

/// The reader accepts quotes anywhere. Where that changes the rows or the columns, `source` must have the field as a
/// spreadsheet quotes it.
fn misquoted(
    mut source: &str,
    fields: &csv::StringRecord,
    separator: char,
    cells: &[String],
) -> Option<(usize, &'static str)> {
    for (index, field) in fields.iter().enumerate().take(MAX_COLUMNS) {
        let has_lines = field.contains('\n');
        let has_space_before_quote = field.starts_with(char::is_whitespace) && field.trim_start().starts_with('"');
        if !has_lines && !has_space_before_quote {
            continue;
        }
        match source.split_once(&field.trim_end().replace('"', "\"\"")) {
            Some(_) if has_lines && encloses_rows(field, separator, cells) => return Some((index, STRAY_QUOTE)),
            Some((_, rest)) => source = rest,
            None if has_lines => return Some((index, STRAY_QUOTE)),
            None => return Some((index, SPACE_BEFORE_QUOTE)),
        }
    }
    None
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
    cell.strip_circumfix("=\"", '"').unwrap_or(cell).to_owned()
}
