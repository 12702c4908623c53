//! Reads one sheet of an Excel workbook (`.xlsx`) into the records that a CSV file would give.
//!
//! Cells are streamed, because calamine's `worksheet_range` allocates the whole rectangle up to the farthest cell.

mod hidden;
mod memory;

use super::report::{Report, quoted};
use super::sheet::{Flaw, MAX_COLUMNS, MAX_ROWS, Record, TOP};
use super::{MAX_FILE, Reading};
use calamine::{DataRef, Dimensions, Reader, SheetType, SheetVisible, Xlsx, XlsxError};
use std::collections::BTreeMap;
use std::io::{Cursor, Read};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Limits the unpacked XML. Real workbooks unpack to about ten times their size.
const MAX_UNPACKED: usize = 32 * MAX_FILE;
/// Limits the memory of the cells. It is enough for the most rows with a dozen columns.
const MAX_CELL_BYTES: usize = 24 * MAX_FILE;
/// Excel has up to 32,767 characters in a cell.
const MAX_TEXT: usize = 4 * 32_767;
/// What the allocator adds to a text.
const ALLOCATION: usize = 16;
/// A list of flaws grows by doubling.
const FLAW_BYTES: usize = 2 * size_of::<(usize, Flaw)>();
/// Each sheet is a choice in a question.
const MAX_SHEETS: usize = 200;
/// 9999-12-31, as days since 1900 and since 1904. calamine turns every larger number into that day.
const LAST_SERIALS: [f64; 2] = [2_958_465.0, 2_957_003.0];
/// Excel keeps 15 digits, so it has rounded every number from here on.
const ROUNDED: f64 = 1e15;

type Workbook<'a> = Xlsx<Cursor<&'a [u8]>>;

#[derive(Debug, thiserror::Error)]
enum Unreadable {
    #[error("this is not a readable Excel workbook ({0}); save it with the type \"Excel Workbook\" or \"CSV UTF-8\"")]
    Damaged(#[from] XlsxError),
    #[error("the workbook is too large: {0}; copy only the table into a new workbook, or import it in parts")]
    TooLarge(Limit),
    #[error("the file has more than {MAX_ROWS} rows; delete the unused rows, or import it in parts")]
    TooManyRows,
    #[error("the workbook has no sheet {0}; omit the option to see its sheets")]
    NoSheet(String),
}

/// The limit that a workbook exceeds.
#[derive(Clone, Copy, Debug, thiserror::Error)]
enum Limit {
    #[error("it has more than {} MiB when unpacked", MAX_UNPACKED >> 20)]
    Unpacked,
    #[error("its texts and styles need more than {} MiB of memory", memory::MAX_BYTES >> 20)]
    Memory,
    #[error("its cells need more than {} MiB of memory", MAX_CELL_BYTES >> 20)]
    Cells,
    #[error("it has more than {MAX_SHEETS} sheets")]
    Sheets,
    #[error("it has more than {MAX_COLUMNS} columns")]
    Columns,
    #[error("a cell has more than {MAX_TEXT} bytes")]
    Text,
}

/// The bytes that a workbook may still use.
struct Budget(usize, Limit);

impl Budget {
    fn spend(&mut self, bytes: usize) -> Result<(), Unreadable> {
        self.0 = self.0.checked_sub(bytes).ok_or(Unreadable::TooLarge(self.1))?;
        Ok(())
    }
}

pub fn is_one(file: &[u8]) -> bool {
    file.starts_with(b"PK\x03\x04")
}

/// The rows with content. `None` if the report has an error or a question.
pub fn read(file: &[u8], reading: &Reading, report: &mut Report) -> Option<Vec<Record>> {
    let read = AssertUnwindSafe(|| {
        check_size(file)?;
        let mut workbook = Xlsx::new(Cursor::new(file))?;
        let Some(sheet) = choose_sheet(&mut workbook, reading, report)? else { return Ok(None) };
        let rows = records(&mut workbook, &sheet)?;
        drop(workbook);
        hidden::settle(file, &sheet, rows, reading, report)
    });
    // calamine has a history of panics on damaged files, and an upload must not stop central.
    let result = catch_unwind(read).unwrap_or_else(|_| Err(XlsxError::Unexpected("its content is damaged").into()));
    result.unwrap_or_else(|why| {
        report.fail(None, None, why.to_string());
        None
    })
}

/// The sizes that an archive declares may be wrong.
fn check_size(file: &[u8]) -> Result<(), Unreadable> {
    let mut archive = zip::ZipArchive::new(Cursor::new(file)).map_err(XlsxError::Zip)?;
    let mut budget = Budget(MAX_UNPACKED, Limit::Unpacked);
    for index in 0..archive.len() {
        let part = archive.by_index(index).map_err(XlsxError::Zip)?;
        let size = std::io::copy(&mut part.take(budget.0 as u64 + 1), &mut std::io::sink()).map_err(XlsxError::Io)?;
        budget.spend(usize::try_from(size).unwrap_or(usize::MAX))?;
    }
    let mut estimate = memory::Estimate::default();
    for index in 0..archive.len() {
        estimate.add_part(archive.by_index(index).map_err(XlsxError::Zip)?)?;
    }
    Ok(())
}

/// The sheet that the option names, or else the only visible sheet with content.
fn choose_sheet(
    workbook: &mut Workbook<'_>,
    reading: &Reading,
    report: &mut Report,
) -> Result<Option<String>, Unreadable> {
    let mut sheets = workbook.sheets_metadata().to_vec();
    sheets.retain(|sheet| sheet.typ == SheetType::WorkSheet);
    if let Some(name) = &reading.sheet {
        let exists = sheets.iter().any(|sheet| sheet.name == *name);
        return if exists { Ok(Some(name.clone())) } else { Err(Unreadable::NoSheet(quoted(name))) };
    }
    if sheets.len() > MAX_SHEETS {
        return Err(Unreadable::TooLarge(Limit::Sheets));
    }
    let mut names = Vec::new();
    for sheet in sheets {
        if sheet.visible != SheetVisible::Visible {
            report.note(format!("The hidden sheet {} is not read.", quoted(&sheet.name)));
        } else if has_content(workbook, &sheet.name)? {
            names.push(sheet.name);
        }
    }
    match names.len() {
        0 => report.fail(None, None, "the file is empty"),
        1 => return Ok(names.pop()),
        _ => {
            let choices = names.iter().map(|name| (name.clone(), quoted(name)));
            report.ask("sheet", "Which sheet do you want to import?".into(), choices);
        }
    }
    Ok(None)
}

fn has_content(workbook: &mut Workbook<'_>, sheet: &str) -> Result<bool, XlsxError> {
    let mut cells = workbook.worksheet_cells_reader(sheet)?;
    while let Some(cell) = cells.next_cell()? {
        if *cell.get_value() != DataRef::Empty {
            return Ok(true);
        }
    }
    Ok(false)
}

fn records(workbook: &mut Workbook<'_>, sheet: &str) -> Result<Vec<Record>, Unreadable> {
    let from_1904 = workbook.has_1904_epoch();
    let merged = workbook.merge_cells_by_sheet_name(sheet)?;
    let mut cells = workbook.worksheet_cells_reader(sheet)?;
    let mut budget = Budget(MAX_CELL_BYTES, Limit::Cells);
    let mut rows = BTreeMap::new();
    while let Some(cell) = cells.next_cell_with_formula_metadata()? {
        // Libraries do not calculate the formulas that they write: they store no result, or 0.
        let uncalculated = cell.formula.is_some() && [DataRef::Empty, DataRef::Float(0.0)].contains(&cell.value);
        let (text, flaw) =
            if uncalculated { ("=…".into(), Some(Flaw::Uncalculated)) } else { text(cell.value, from_1904) };
        let text = input::typed::trim(&text);
        if text.is_empty() {
            continue;
        }
        let (row, column) = cell.pos;
        let column = column as usize;
        if column >= MAX_COLUMNS {
            return Err(Unreadable::TooLarge(Limit::Columns));
        }
        if text.len() > MAX_TEXT {
            return Err(Unreadable::TooLarge(Limit::Text));
        }
        let record = rows.entry(row).or_insert_with(|| Record::new(u64::from(row) + 1, Vec::new()));
        let width = record.cells.len().max(column + 1);
        let before = memory(record);
        record.cells.resize(width, String::new());
        text.clone_into(&mut record.cells[column]);
        record.flaws.extend(flaw.map(|flaw| (column, flaw)));
        budget.spend(memory(record) - before + text.len() + ALLOCATION)?;
        if rows.len() > TOP + MAX_ROWS {
            return Err(Unreadable::TooManyRows);
        }
    }
    drop(cells);
    mark_merged(&mut rows, &merged, &mut budget)?;
    mark_months(workbook, sheet, &mut rows, &mut budget)?;
    // The search for the header copies the first rows, and then the header.
    for record in rows.values().take(TOP) {
        budget.spend(2 * (memory(record) + record.cells.iter().map(String::len).sum::<usize>()))?;
    }
    Ok(rows.into_values().collect())
}

fn memory(record: &Record) -> usize {
    record.cells.capacity() * size_of::<String>() + record.flaws.capacity() * size_of::<(usize, Flaw)>()
}

/// Who types "Dec 2027" gets the first of December, and does not see that.
fn mark_months(
    workbook: &mut Workbook<'_>,
    sheet: &str,
    rows: &mut BTreeMap<u32, Record>,
    budget: &mut Budget,
) -> Result<(), Unreadable> {
    let mut cells = workbook.worksheet_cells_reader(sheet)?;
    let formats = cells.styles().iter().map(|style| style.number_format.as_ref());
    let hides_day: Vec<_> =
        formats.map(|format| format.is_some_and(|format| is_month_only(&format.format_code))).collect();
    if !hides_day.contains(&true) {
        return Ok(());
    }
    while let Some((row, column, style)) = cells.next_style_id()? {
        let column = column as usize;
        let record = rows.get_mut(&row).filter(|record| hides_day[style] && record.cell(column).ends_with("-01"));
        if let Some(record) = record {
            budget.spend(FLAW_BYTES)?;
            record.flaws.push((column, Flaw::MonthOnly));
        }
    }
    Ok(())
}

/// Brackets and quotes in a number format hold a locale or a text.
fn is_month_only(format: &str) -> bool {
    let codes = format.split(['[', ']', '"']).step_by(2).collect::<String>().to_lowercase();
    codes.contains('y') && codes.contains('m') && !codes.contains('d')
}

/// Only the first cell of a merged range has the value. The others look filled, but are empty.
fn mark_merged(rows: &mut BTreeMap<u32, Record>, merged: &[Dimensions], budget: &mut Budget) -> Result<(), Unreadable> {
    for &Dimensions { start, end } in merged {
        for (row, record) in rows.range_mut(start.0..=end.0.max(start.0)) {
            for column in (start.1..=end.1.max(start.1)).filter(|column| (*row, *column) != start) {
                budget.spend(FLAW_BYTES)?;
                record.flaws.push((column as usize, Flaw::Merged));
            }
        }
    }
    Ok(())
}

fn text(value: DataRef<'_>, from_1904: bool) -> (String, Option<Flaw>) {
    let text = match value {
        DataRef::Error(error) => return (error.to_string(), Some(Flaw::Error)),
        DataRef::Float(value) => return number(value, from_1904),
        DataRef::DateTime(date) => {
            let serials = 1.0..=LAST_SERIALS[usize::from(from_1904)];
            if date.is_duration() || !serials.contains(&date.as_f64().floor()) {
                return number(date.as_f64(), from_1904);
            }
            let (year, month, day, ..) = date.to_ymd_hms_milli();
            format!("{year}-{month:02}-{day:02}")
        }
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => text,
        DataRef::SharedString(text) => text.to_owned(),
        DataRef::Int(value) => value.to_string(),
        DataRef::Bool(value) => value.to_string().to_uppercase(),
        DataRef::Empty => String::new(),
    };
    (text, None)
}

fn number(value: f64, from_1904: bool) -> (String, Option<Flaw>) {
    if value.abs() >= ROUNDED {
        return (format!("{value:E}").replace('E', "E+"), None);
    }
    // With 15 digits, as in Excel, the result 2.9999999999999996 is 3.
    let text = format!("{value:.14e}").parse().unwrap_or(value).to_string();
    let flaw = Flaw::Number { fraction: text.contains('.'), from_1904 };
    (text, Some(flaw))
}
