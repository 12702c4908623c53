//! Finds out from the header what each column means.

use super::report::{Report, quoted};
use super::sheet::Record;
use super::{Reading, dates};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Stands for a column in an answer, if it is not to be read.
pub const IGNORE: &str = "ignore";
/// The most unknown columns in one report. Each is a field on the page.
const MAX_UNKNOWN: usize = 25;
/// Only so many letters of a title count.
const MAX_TITLE: usize = 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Column {
    Customer,
    VirtualAccount,
    Reference,
    License,
    LicenseName,
    Quantity,
    FirstDay,
    LastDay,
    Days,
    Billing,
    Serial,
    Sha256,
}

use Column as C;

/// In the order of the variants: the title, and the [`key`]s of other usual titles.
const TITLES: [(Column, &str, &str); 12] = [
    (C::Customer, "Customer", "smartaccount customername company companyname account accountname client"),
    (C::VirtualAccount, "Virtual account", "site"),
    (C::Reference, "Reference", "ref order orderreference ordernumber orderno orderid invoice invoicenumber invoiceno"),
    (C::License, "License", "tag licensetag sku product"),
    (C::LicenseName, "License name", "name productname"),
    (C::Quantity, "Quantity", "qty count seats"),
    (C::FirstDay, "First day", "start startdate termstart from validfrom"),
    (C::LastDay, "Last day", "end enddate termend until validuntil validto expires expiry expirydate expirationdate"),
    (C::Days, "Days", ""),
    (C::Billing, "Billing", ""),
    (C::Serial, "Serial number", "serial oldlicense"),
    (C::Sha256, "SHA-256", ""),
];

impl Column {
    #[must_use]
    pub const fn title(self) -> &'static str {
        TITLES[self as usize].1
    }

    /// The answers for the column with this title, with their texts.
    pub fn choices(title: &str) -> impl Iterator<Item = (String, String)> {
        let all = [(IGNORE, "Do not read it")].into_iter().chain(TITLES.map(|(_, own, _)| (own, own)));
        all.map(move |(value, text)| (format!("{title}={value}"), text.to_owned()))
    }

    fn of(title: &str) -> Option<Self> {
        // A remark may follow, as in "Last day (UTC)".
        let wanted = key(title.split(['(', '[']).next().unwrap_or(title));
        let fits =
            |own: &str, others: &str| others.split_whitespace().any(|other| other == wanted) || key(own) == wanted;
        TITLES.iter().find(|(_, own, others)| fits(own, others)).map(|(column, ..)| *column)
    }
}

fn key(title: &str) -> String {
    let letters = title.chars().take(MAX_TITLE).filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase);
    letters.collect::<String>().replace("licence", "license")
}

/// Reads `TITLE=COLUMN`.
pub fn assignment(text: &str) -> Result<(String, Option<Column>), String> {
    match text.rsplit_once('=').map(|(title, meaning)| (title, meaning, Column::of(meaning))) {
        Some((title, meaning, column)) if column.is_some() || key(meaning) == IGNORE => Ok((key(title), column)),
        _ => {
            let all = TITLES.map(|(_, title, _)| title).join(", ");
            Err(format!("{} is not TITLE={IGNORE} or TITLE=COLUMN, with one of: {all}", quoted(text)))
        }
    }
}

pub fn is_known(title: &str, reading: &Reading) -> bool {
    reading.columns.contains_key(&key(title)) || Column::of(title).is_some()
}

/// Whether it is a column's own title or has an answer. Other known titles, such as "Company", also occur as values.
pub fn is_certain(title: &str, reading: &Reading) -> bool {
    let title = key(title);
    reading.columns.contains_key(&title) || TITLES.iter().any(|(_, own, _)| key(own) == title)
}

/// A, B, …, Z, AA.
pub fn letter(index: usize) -> String {
    let before = if index < 26 { String::new() } else { letter(index / 26 - 1) };
    format!("{before}{}", char::from(b'A' + (index % 26) as u8))
}

pub struct Columns {
    pub header: Record,
    places: BTreeMap<Column, usize>,
}

impl Columns {
    pub fn find(header: Record, rows: &[Record], reading: &Reading, report: &mut Report) -> Option<Self> {
        let mut found = Self { header, places: BTreeMap::new() };
        let mut unknown = found.place(reading, report);
        unknown.retain(|index| rows.iter().any(|row| !row.cell(*index).is_empty()));
        let missing = found.missing();
        for (n, index) in unknown.into_iter().enumerate() {
            let (title, name) = (found.title_at(index), found.name_at(index));
            if key(&title).is_empty() || (missing.is_none() && !found.may_matter(index, rows)) {
                report.note(format!("Column {name} is not read."));
                report.unread_columns.extend((n < MAX_UNKNOWN && !key(&title).is_empty()).then_some(title));
            } else if report.questions.len() < MAX_UNKNOWN {
                report.ask("column", format!("What is in column {name}?"), Column::choices(&title));
            }
        }
        match missing.map(Column::title) {
            Some(title) if report.is_refused() => report.note(format!("The file needs a column \"{title}\".")),
            Some(title) => {
                report.fail(Some(found.header.number), None, format!("the header needs a column \"{title}\""));
            }
            None => {}
        }
        (!report.is_refused()).then_some(found)
    }

    /// An answer counts before a column's own title, and that before another usual one. Returns the unknown columns.
    fn place(&mut self, reading: &Reading, report: &mut Report) -> Vec<usize> {
        let (mut claims, mut unknown) = (Vec::new(), Vec::new());
        for (index, title) in self.header.cells.iter().enumerate() {
            match (reading.columns.get(&key(title)), Column::of(title)) {
                (Some(answer), _) => claims.extend(answer.map(|column| (column, 0, index))),
                (None, Some(column)) => claims.push((column, 1 + u8::from(key(title) != key(column.title())), index)),
                (None, None) => unknown.push(index),
            }
        }
        claims.sort_unstable();
        for rivals in claims.chunk_by(|a, b| a.0 == b.0) {
            let (column, rank, index) = rivals[0];
            self.places.insert(column, index);
            unknown.extend(rivals[1..].iter().map(|rival| rival.2));
            if let Some(twin) = rivals.get(1).filter(|twin| twin.1 == rank) {
                let (first, title) = (self.name_at(index), column.title());
                let message = format!("this and column {first} both mean \"{title}\"; give one another title");
                report.fail(Some(self.header.number), Some(self.name_at(twin.2)), message);
            }
        }
        // "Name" is that of the license only beside a license.
        if !self.has(C::License) {
            unknown.extend(self.places.remove(&C::LicenseName));
        }
        for title in reading.columns.keys().filter(|title| self.header.filled().all(|cell| key(cell) != **title)) {
            report.fail(Some(self.header.number), None, format!("the header has no column {}", quoted(title)));
        }
        unknown.sort_unstable();
        unknown
    }

    fn missing(&self) -> Option<Column> {
        let old = self.has(C::Serial) || self.has(C::Sha256);
        let sells = old || self.has(C::License) || self.has(C::Quantity);
        let needs = [(C::Customer, !old), (C::License, sells), (C::Quantity, sells)];
        needs.into_iter().find(|(column, needed)| *needed && !self.has(*column)).map(|(column, _)| column)
    }

    /// Whether an unknown column could be one that is missing. Without its last day, a license would be perpetual.
    fn may_matter(&self, index: usize, rows: &[Record]) -> bool {
        let title = key(self.header.cell(index));
        let similar = |own: &str| strsim::osa_distance(&title, &key(own)) <= own.len() / 5;
        let endless = !self.has(C::LastDay) && !self.has(C::Days);
        // In any language, a length is a short number, perhaps with its unit.
        let is_length =
            |cell: &str| cell.split(char::is_alphabetic).next().is_some_and(|n| n.trim().parse::<u16>().is_ok());
        let length = ["term", "month", "year", "duration"].iter().any(|word| title.contains(word))
            || rows.iter().any(|row| is_length(row.cell(index)));
        let dated = || rows.iter().any(|row| dates::looks_like_one(row.cell(index)));
        TITLES.iter().any(|(column, own, _)| !self.has(*column) && similar(own))
            || (self.has(C::License) && ((endless && length) || ((endless || !self.has(C::FirstDay)) && dated())))
    }

    pub fn has(&self, column: Column) -> bool {
        self.places.contains_key(&column)
    }

    pub fn cell<'a>(&self, record: &'a Record, column: Column) -> &'a str {
        self.places.get(&column).map_or("", |index| record.cell(*index))
    }

    pub fn all(&self) -> impl Iterator<Item = Column> {
        self.places.keys().copied()
    }

    /// For messages. A column that the file does not have has no letter.
    pub fn name(&self, column: Column) -> String {
        self.places.get(&column).map_or_else(|| format!("\"{}\"", column.title()), |index| self.name_at(*index))
    }

    fn title_at(&self, index: usize) -> String {
        self.header.cell(index).chars().take(MAX_TITLE).map(|c| if c.is_control() { ' ' } else { c }).collect()
    }

    fn name_at(&self, index: usize) -> String {
        match self.title_at(index).as_str() {
            "" => letter(index),
            title => format!("{} ({title})", letter(index)),
        }
    }
}
