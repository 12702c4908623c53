//! Rows that a filter or the user has hidden. Somebody who filters out former customers does not mean to sell to them,
//! and somebody who has only collapsed an outline does. calamine does not tell which rows are hidden.

use super::{Reading, Record, Report, Unreadable};
use calamine::XlsxError;
use quick_xml::XmlVersion;
use quick_xml::events::{BytesStart, Event};
use std::collections::BTreeSet;
use std::io::{BufReader, Cursor};
use web::view::counted;
use zip::ZipArchive;

type Archive<'a> = ZipArchive<Cursor<&'a [u8]>>;

/// The rows to import, which are sorted by their numbers. `None` if the report has a question.
pub(super) fn settle(
    file: &[u8],
    sheet: &str,
    mut rows: Vec<Record>,
    reading: &Reading,
    report: &mut Report,
) -> Result<Option<Vec<Record>>, Unreadable> {
    if reading.sell_hidden == Some(true) {
        return Ok(Some(rows));
    }
    let hidden = hidden_rows(file, sheet, &rows)?;
    let Some(first) = hidden.first() else { return Ok(Some(rows)) };
    let count = counted(hidden.len() as u64, "row", "rows");
    if reading.sell_hidden.is_none() {
        let choices = [("skip", "No, import only the visible rows"), ("sell", "Yes, import all rows")];
        let question = format!("The sheet hides {count} (first: row {first}). Do you want to import hidden rows?");
        report.ask("hidden", question, choices.map(|(value, text)| (value.to_owned(), text.to_owned())));
        return Ok(None);
    }
    report.note(format!("The sheet hides {count}, which the import leaves out (first: row {first})."));
    rows.retain(|row| !hidden.contains(&row.number));
    Ok(Some(rows))
}

/// The numbers of those `rows` that are hidden.
fn hidden_rows(file: &[u8], sheet: &str, rows: &[Record]) -> Result<BTreeSet<u64>, XlsxError> {
    let mut archive = ZipArchive::new(Cursor::new(file)).map_err(XlsxError::Zip)?;
    let part = sheet_part(&mut archive, sheet)?;
    let mut hidden = BTreeSet::new();
    let mut number = 0_u64;
    each_element(&mut archive, &part, "row", |row| {
        // A row without a number follows the one before it.
        number = attribute(row, "r").and_then(|text| text.parse().ok()).unwrap_or(number.saturating_add(1));
        let is_hidden = matches!(attribute(row, "hidden").as_deref(), Some("1" | "true"));
        if is_hidden && rows.binary_search_by_key(&number, |row| row.number).is_ok() {
            hidden.insert(number);
        }
    })?;
    Ok(hidden)
}

/// The path of a sheet in the archive, by the relationships of ECMA-376, part 2.
fn sheet_part(archive: &mut Archive<'_>, sheet: &str) -> Result<String, XlsxError> {
    let is_workbook =
        |link: &BytesStart<'_>| attribute(link, "Type").is_some_and(|kind| kind.ends_with("/officeDocument"));
    let workbook = find(archive, "_rels/.rels", "Relationship", "Target", is_workbook)?;
    let workbook = workbook.trim_start_matches('/');
    let (directory, name) = workbook.split_at(workbook.rfind('/').map_or(0, |slash| slash + 1));
    let id = find(archive, workbook, "sheet", "id", |tag| attribute(tag, "name").as_deref() == Some(sheet))?;
    let links = format!("{directory}_rels/{name}.rels");
    let target = find(archive, &links, "Relationship", "Target", |link| attribute(link, "Id").as_ref() == Some(&id))?;
    Ok(target.strip_prefix('/').map_or_else(|| format!("{directory}{target}"), str::to_owned))
}

/// An attribute of the first element that is `wanted`.
fn find(
    archive: &mut Archive<'_>,
    part: &str,
    element: &str,
    name: &str,
    wanted: impl Fn(&BytesStart<'_>) -> bool,
) -> Result<String, XlsxError> {
    let mut found = None;
    each_element(archive, part, element, |tag| {
        if found.is_none() && wanted(tag) {
            found = attribute(tag, name);
        }
    })?;
    found.ok_or(XlsxError::RelationshipNotFound)
}

fn each_element(
    archive: &mut Archive<'_>,
    part: &str,
    element: &str,
    mut see: impl FnMut(&BytesStart<'_>),
) -> Result<(), XlsxError> {
    // Like calamine, this accepts the paths that some libraries write on Windows.
    let is_part = |name: &str| name.replace('\\', "/").eq_ignore_ascii_case(part);
    let index = archive.file_names().position(|name| name.is_ok_and(|name| is_part(&name)));
    let index = index.ok_or_else(|| XlsxError::FileNotFound(part.to_owned()))?;
    let mut reader = quick_xml::Reader::from_reader(BufReader::new(archive.by_index(index).map_err(XlsxError::Zip)?));
    reader.config_mut().check_end_names = false;
    let mut buffer = Vec::new();
    loop {
        buffer.clear();
        match reader.read_event_into(&mut buffer).map_err(|_| XlsxError::Unexpected("its XML is damaged"))? {
            Event::Start(tag) | Event::Empty(tag) if tag.local_name().as_ref() == element => see(&tag),
            Event::Eof => return Ok(()),
            _ => {}
        }
    }
}

fn attribute(tag: &BytesStart<'_>, name: &str) -> Option<String> {
    let found = tag.attributes().with_checks(false).flatten().find(|found| found.key.local_name().as_ref() == name)?;
    Some(found.normalized_value(XmlVersion::Implicit1_0).ok()?.into_owned())
}
