//! Reads the values of all rows. Dates and numbers are read in one way in the whole file.

use super::columns::{Column as C, Columns, LENGTHS, letter};
use super::dates::Order;
use super::export::Exported;
use super::numbers::SIGNS;
use super::report::{Report, quoted};
use super::sheet::{Flaw, Record};
use super::{Reading, dates, identity, numbers, period, sheet, status};
use crate::store::CustomerDetails;
use documents::{BillingKind, Digest};
use orders::{BillingPeriod, Day, Length, NewLine, PolicyChange};

/// What people write as the last day of a perpetual license.
const NO_END: [&str; 5] = ["perpetual", "permanent", "never", "unlimited", "none"];
/// The first cell of a row of sums.
const TOTALS: [&str; 7] = ["total", "totals", "grand total", "subtotal", "sum", "summe", "gesamt"];
/// The most rows that the error about missing ends names.
const MAX_NAMED: usize = 10;
const DATES: [C; 3] = [C::FirstDay, C::LastDay, C::Maintenance];

pub struct Table {
    pub columns: Columns,
    /// Those without a fault.
    pub rows: Vec<Row>,
}

pub struct Row {
    pub number: u64,
    pub customer: Option<String>,
    pub virtual_account: Option<String>,
    pub customer_id: Option<u64>,
    pub virtual_account_id: Option<u64>,
    pub details: CustomerDetails,
    pub reference: Option<String>,
    pub license_name: Option<String>,
    /// `None`: the row has only a customer.
    pub line: Option<NewLine>,
    /// The old license that becomes `line`, and its description.
    pub old: Option<(Digest, String)>,
    /// The term of `line`.
    pub length: Length,
    /// Whether `length` is perpetual only because the row does not give one.
    lacks_end: bool,
    pub billing_period: Option<BillingPeriod>,
    pub exported: Option<Exported>,
}

impl Row {
    pub const fn months(&self) -> Option<u64> {
        if let Length::Months(months) = self.length { Some(months) } else { None }
    }
}

/// `None` if the report has a question, or a fault of the whole file.
pub fn read(file: &[u8], reading: &Reading, report: &mut Report) -> Option<Table> {
    let (header, mut records) = sheet::read(file, reading, report)?;
    let columns = Columns::find(header, &records, reading, report)?;
    leave_out_empty(&columns, &mut records, report);
    leave_out_remarks(&columns, &mut records, report);
    status::leave_out_stopped(&columns, &mut records, reading, report);
    if let Some(export) = columns.export {
        export.clean(&mut records, report);
    }
    report.rows = records.len() as u64;
    let cells = |which: &[C]| {
        let all = records.iter().flat_map(|record| which.iter().map(move |column| (record, *column)));
        all.map(|(record, column)| (record.number, column, columns.cell(record, column))).collect::<Vec<_>>()
    };
    let days = cells(&DATES);
    let order = reading.dates.unwrap_or_else(|| order_of_dates(&days, &columns, report));
    let sign = SIGNS.iter().position(|(sign, _)| Some(*sign) == reading.decimal);
    let sign =
        sign.unwrap_or_else(|| decimal_sign(&cells(&[C::Quantity, C::Days, C::Months, C::Years]), &columns, report));
    if !report.questions.is_empty() {
        return None;
    }
    let mut examples = days.iter().filter_map(|(.., cell)| Some((*cell, dates::readings(cell)[order as usize]?)));
    if let Some((cell, day)) = examples.find(|(cell, day)| *cell != day.to_string()) {
        report.note(format!("Dates are read like this: {} is {}.", quoted(cell), dates::in_words(day)));
    }
    let rows = records.iter().filter_map(|record| Reader { columns: &columns, record, order, sign, report }.row());
    let table = Table { rows: rows.collect(), columns };
    require_ends(&table, report);
    Some(table)
}

/// All rows without an end share one error, because a whole column is often empty or missing.
fn require_ends(Table { columns, rows }: &Table, report: &mut Report) {
    // A trial gets an error of its own, because "perpetual" would not help it.
    let endless = rows.iter().filter(|row| row.lacks_end && row.line.as_ref().is_some_and(|line| !line.trial));
    let numbers: Vec<_> = endless.map(|row| row.number).collect();
    let Some((first, others)) = numbers.split_first() else { return };
    let mut message = "the end is missing".to_owned();
    if !others.is_empty() {
        let count = web::view::counted(others.len() as u64, "more row", "more rows");
        let mut named: Vec<_> = others.iter().take(MAX_NAMED).map(u64::to_string).collect();
        named.extend((others.len() > MAX_NAMED).then(|| "…".to_owned()));
        message = format!("{message} here and in {count} ({})", named.join(", "));
    }
    let advice = if columns.has(C::LastDay) {
        "write the last day, or \"perpetual\" for a license that never expires"
    } else {
        "add a column \"Last day\" with a date or \"perpetual\", or give that title to the column that has the end"
    };
    report.fail(Some(*first), Some(columns.name(C::LastDay)), format!("{message}; {advice}"));
}

/// People fill a formula down far below their table.
fn leave_out_empty(columns: &Columns, records: &mut Vec<Record>, report: &mut Report) {
    let empty: Vec<_> =
        records.extract_if(.., |record| !columns.has_content(record)).map(|record| record.number).collect();
    if let Some(first) = empty.first() {
        let rows = web::view::counted(empty.len() as u64, "row has", "rows have");
        report.note(format!("{rows} values only in columns that are not read (first in row {first})."));
    }
}

/// Sums, comments and footnotes must not become customers.
fn leave_out_remarks(columns: &Columns, records: &mut Vec<Record>, report: &mut Report) {
    let alone = |record: &Record| record.filled().count() == 1;
    records.retain(|record| {
        let first = record.filled().next().map_or("", String::as_str);
        let total = TOTALS.contains(&first.trim_end_matches(':').to_lowercase().as_str())
            && columns.has(C::Quantity)
            && [C::License, C::VirtualAccount]
                .iter()
                .all(|column| ["", first].contains(&columns.cell(record, *column)));
        let remark = total || (first.starts_with("# ") && alone(record));
        if remark {
            report.note(format!("Row {} ({}) is not read.", record.number, quoted(first)));
        }
        !remark
    });
    let body = records.iter().take_while(|record| !alone(record)).count();
    if let (Some(last), [next, ..]) = (records[..body].last(), &records[body..])
        && records[body..].iter().all(alone)
        && (next.number > last.number + 1 || next.cells.len() == 1 && columns.has(C::License))
    {
        for record in records.drain(body..) {
            let text = quoted(&record.cells.concat());
            let message = format!("{text} looks like a footnote; delete it, or give this customer a virtual account");
            report.fail(Some(record.number), None, message);
        }
    }
}

/// The row, the column and the text of a cell.
type Cell<'a> = (u64, C, &'a str);

/// A cell that can be read in several ways, and its value in each.
type Doubt<'a, T> = (Cell<'a>, Vec<(usize, T)>);

/// Finds the way to read that fits most cells.
fn best_way<'a, T: Copy + PartialEq, const N: usize>(
    cells: &[Cell<'a>],
    readings: impl Fn(&str) -> [Option<T>; N],
) -> Result<usize, Doubt<'a, T>> {
    let all: Vec<_> = cells.iter().map(|(.., cell)| readings(cell)).collect();
    let fitting: [usize; N] = std::array::from_fn(|way| all.iter().filter(|values| values[way].is_some()).count());
    let best: Vec<_> = (0..N).filter(|way| fitting.iter().max() == Some(&fitting[*way])).collect();
    for (cell, values) in cells.iter().zip(&all) {
        let values: Vec<_> = best.iter().filter_map(|way| Some((*way, values[*way]?))).collect();
        if values.iter().any(|(_, value)| *value != values[0].1) {
            return Err((*cell, values));
        }
    }
    Ok(best[0])
}

fn order_of_dates<'a>(cells: &[Cell<'a>], columns: &Columns, report: &mut Report) -> Order {
    // One mistyped 30.02.28 must not make all days of the file years.
    let doubt = |cell: &Cell<'a>| {
        let days = dates::readings(cell.2);
        let ways: Vec<_> = days.iter().enumerate().filter_map(|(way, day)| Some((way, (*day)?))).collect();
        (days[0] != days[2]).then_some((*cell, ways))
    };
    let found = best_way(cells, dates::readings).and_then(|way| match Order::ALL[way] {
        Order::Year => cells.iter().filter_map(doubt).max_by_key(|(_, ways)| ways.len()).map_or(Ok(way), Err),
        _ => Ok(way),
    });
    Order::ALL[found.unwrap_or_else(|((row, column, cell), days)| {
        let choices = days.into_iter().map(|(way, day)| (Order::ALL[way].name().to_owned(), dates::in_words(day)));
        let text = format!("Which day is {} in row {row}, column {}?", quoted(cell), columns.name(column));
        report.ask("dates", text, choices);
        0
    })]
}

fn decimal_sign(cells: &[Cell<'_>], columns: &Columns, report: &mut Report) -> usize {
    best_way(cells, numbers::readings).unwrap_or_else(|((row, column, cell), values)| {
        // A column with decimals has them in each cell, so beside "25", "1,000" is a thousand.
        if cells.iter().any(|other| other.1 == column && other.2.parse::<u64>().is_ok_and(|n| n < 1_000))
            && let Some((way, value)) = values.iter().max_by_key(|(_, value)| *value)
        {
            report.note(format!("Numbers are read like this: {} is {value}.", quoted(cell)));
            return *way;
        }
        let choices = values.into_iter().map(|(way, value)| (SIGNS[way].1.to_owned(), value.to_string()));
        let text = format!("Which number is {} in row {row}, column {}?", quoted(cell), columns.name(column));
        report.ask("decimal", text, choices);
        0
    })
}

/// Why a cell with this flaw cannot be used in `column`.
fn objection(flaw: Flaw, column: C, cell: &str) -> Option<String> {
    Some(match flaw {
        Flaw::Error => format!("{} is an error of the spreadsheet; correct its formula", quoted(cell)),
        Flaw::Uncalculated => "this formula has no stored result, or 0; recalculate the workbook, and save it".into(),
        Flaw::Merged => "this cell is merged with another one; unmerge them, and give each its own value".into(),
        Flaw::Number { fraction: true, .. } if column == C::Quantity || LENGTHS.contains(&column) => {
            format!("{} is not a whole number above 0", quoted(cell))
        }
        Flaw::Number { from_1904: true, .. } if DATES.contains(&column) => {
            format!("{} is a number, and this workbook counts days from 1904; enter it as a date", quoted(cell))
        }
        Flaw::Number { .. } | Flaw::MonthOnly => return None,
    })
}

struct Reader<'a> {
    columns: &'a Columns,
    record: &'a Record,
    order: Order,
    sign: usize,
    report: &'a mut Report,
}

impl Reader<'_> {
    fn row(mut self) -> Option<Row> {
        let faults = self.report.errors.len();
        self.check_cells();
        if self.report.errors.len() > faults {
            return None;
        }
        let old = self.old_license();
        let of_line = [C::License, C::LicenseName, C::Quantity, C::Serial, C::Sha256];
        let sells = of_line.into_iter().chain(DATES).chain(LENGTHS).any(|column| self.text(column).is_some());
        let details = CustomerDetails { external_id: self.text(C::ExternalId), contact: self.text(C::Contact) };
        let needs_name = self.needs_name(&details, old.is_some());
        let customer = if needs_name { self.needed(C::Customer) } else { self.text(C::Customer) };
        let line = sells.then(|| self.line());
        let mut row = Row {
            number: self.record.number,
            customer,
            virtual_account: self.text(C::VirtualAccount),
            customer_id: self.id(C::CustomerId),
            virtual_account_id: self.id(C::VirtualAccountId),
            details,
            reference: self.text(C::Reference),
            license_name: self.text(C::LicenseName),
            length: line.as_ref().map_or(Some(Length::Perpetual), |line| self.length(line))?,
            lacks_end: self.columns.lacks_end(self.record),
            billing_period: self.billing_period(),
            line,
            old,
            exported: self.columns.export.and_then(|export| export.read(self.record)),
        };
        if self.columns.export.is_some_and(|export| export.joins_names) {
            self.split_names(&mut row);
        }
        (self.report.errors.len() == faults).then_some(row)
    }

    /// An external ID or an email address stands in for the name only in a file that has no names.
    fn needs_name(&self, details: &CustomerDetails, is_legacy: bool) -> bool {
        let is_for_anybody = is_legacy && details.external_id.is_none();
        if is_for_anybody || self.text(C::CustomerId).is_some() {
            return false;
        }
        let has_email = details.contact.as_ref().is_some_and(|contact| contact.contains('@'));
        self.columns.has(C::Customer) || (details.external_id.is_none() && !has_email)
    }

    /// Takes `customer/virtual account` apart. Either name may contain a slash too.
    fn split_names(&mut self, row: &mut Row) {
        let Some(joined) = row.customer.clone() else { return };
        if let Some(account) = &row.virtual_account {
            match joined.strip_suffix(&format!("/{account}")) {
                Some(customer) => row.customer = Some(customer.to_owned()),
                None if row.exported.is_some() && joined.contains('/') => {
                    self.wrong(C::Customer, "does not end with the virtual account of its row; correct one of them");
                }
                None => {}
            }
        } else if let Some((customer, account)) = joined.split_once('/') {
            if account.contains('/') || row.exported.is_none() {
                self.wrong(C::Customer, "can be read in several ways; fill in the column \"Virtual account\"");
            }
            row.customer = Some(customer.to_owned());
            row.virtual_account = Some(account.to_owned());
        }
    }

    fn check_cells(&mut self) {
        let (columns, record) = (self.columns, self.record);
        if let Some(index) = (columns.header.cells.len()..record.cells.len()).find(|n| !record.cell(*n).is_empty()) {
            let message = "this row has more cells than the header; put a value that contains the separator in quotes";
            self.report.fail(Some(record.number), Some(letter(index)), message);
        }
        if let Some(export) = columns.export.filter(|export| export.lacks_status(record)) {
            let message = "the status is not future, active, ended, cancelled or suspended; export the orders again";
            self.report.fail(Some(record.number), Some(columns.name_at(export.status)), message);
        }
        for column in columns.all() {
            let cell = columns.cell(record, column);
            let shows_error =
                cell.starts_with('#') && (cell.ends_with(['!', '?', '#']) || ["#N/A", "#NV", "#N/D"].contains(&cell));
            let mut flaws = columns.flaws(record, column).chain(shows_error.then_some(Flaw::Error));
            if let Some(message) = flaws.find_map(|flaw| objection(flaw, column, cell)) {
                self.fail(column, message);
            } else if numbers::is_rounded(cell) {
                self.wrong(column, "was rounded by the spreadsheet; format the column as text, and enter it again");
            }
        }
    }

    fn says_perpetual(&self) -> bool {
        self.text(C::LastDay).is_some_and(|text| NO_END.contains(&text.to_lowercase().as_str()))
    }

    /// `None` after an error.
    fn length(&mut self, line: &NewLine) -> Option<Length> {
        let Some(column) = LENGTHS.into_iter().find(|column| self.text(*column).is_some()) else {
            return Some(line.last_day.map_or(Length::Perpetual, Length::Until));
        };
        if self.says_perpetual() {
            self.wrong(column, "is a length, but the row is perpetual; empty one of the two cells");
            return None;
        }
        // Billing systems list the nominal term beside the exact end.
        if let Some(day) = line.last_day.filter(|_| column != C::Days) {
            self.report.note(format!("Column {} is not read in rows that have a last day.", self.columns.name(column)));
            return Some(Length::Until(day));
        }
        let length = Length::of(line.last_day, line.days, self.number(C::Months), self.number(C::Years));
        length.map_err(|error| self.fail(column, error.to_string())).ok()
    }

    fn billing_period(&mut self) -> Option<BillingPeriod> {
        let interval = self.text(C::BillingPeriod)?;
        let count = self.number(C::IntervalCount).unwrap_or(1);
        period::read(&interval, count).map_err(|why| self.wrong(C::BillingPeriod, why)).ok()?
    }

    fn id(&mut self, column: C) -> Option<u64> {
        let why = format!("is not an id of central; {}", identity::other_ids(column));
        self.value(column, &why, |text| text.parse().ok())
    }

    fn line(&mut self) -> NewLine {
        NewLine {
            tag: self.needed(C::License).unwrap_or_default(),
            quantity: self.needed(C::Quantity).and_then(|_| self.number(C::Quantity)).unwrap_or_default(),
            first_day: self.day(C::FirstDay),
            last_day: if self.says_perpetual() { None } else { self.last_day(C::LastDay) },
            days: self.number(C::Days),
            billing: self.value(C::Billing, "is not prepaid or usage", |text| {
                [BillingKind::Prepaid, BillingKind::Usage].into_iter().find(|k| text.eq_ignore_ascii_case(k.as_str()))
            }),
            trial: status::is_trial(self.columns.cell(self.record, C::Status)),
            policy: PolicyChange {
                maintenance_until: self.last_day(C::Maintenance).map(String::from),
                ..PolicyChange::default()
            },
            ..NewLine::default()
        }
    }

    fn old_license(&mut self) -> Option<(Digest, String)> {
        let serial = self.text(C::Serial);
        let hashed =
            if serial.as_ref().is_some_and(|text| text.starts_with("sha256:")) { C::Serial } else { C::Sha256 };
        let hash = self.value(hashed, "is not a SHA-256 of 64 hexadecimal digits", input::typed::fingerprint);
        let hash = hash.map(Digest).or_else(|| serial.as_deref().map(Digest::of_text))?;
        for column in [C::Reference, C::FirstDay, C::Billing].into_iter().chain(LENGTHS) {
            self.value(column, "cannot be used for a legacy license; empty this cell or the serial number", |_| {
                None::<()>
            });
        }
        Some((hash, serial.unwrap_or_else(|| format!("sha256:{hash}"))))
    }

    fn day(&mut self, column: C) -> Option<Day> {
        let days = dates::readings(&self.text(column)?);
        let day = days[self.order as usize];
        if days == [None; 3] {
            self.wrong(column, "is not a day between 1970 and 9999; write it like 2030-12-31");
        } else if day.is_none() {
            self.wrong(column, &format!("is not {} as the other dates; write it like 2030-12-31", self.order.name()));
        }
        day
    }

    /// A term is never shorter than the cell shows.
    fn last_day(&mut self, column: C) -> Option<Day> {
        let day = self.day(column)?;
        let title = self.columns.name(column);
        let cell = self.columns.cell(self.record, column);
        if self.columns.flaws(self.record, column).any(|flaw| matches!(flaw, Flaw::MonthOnly)) {
            self.report.note(format!("Where column {title} shows only a month, the term ends with that month."));
            return Some(dates::end_of_month(day));
        }
        if dates::is_next_day_in_utc(cell, &title) {
            self.report.note(format!(
                "Where the time in column {title} is on the next day in UTC, the term includes that day."
            ));
            return Some(Day::of(day.end()));
        }
        Some(day)
    }

    fn number(&mut self, column: C) -> Option<u64> {
        let sign = self.sign;
        self.value(column, "is not a whole number above 0", |text| numbers::readings(text)[sign].filter(|n| *n > 0))
    }

    fn text(&self, column: C) -> Option<String> {
        Some(self.columns.cell(self.record, column)).filter(|cell| !cell.is_empty()).map(str::to_owned)
    }

    fn needed(&mut self, column: C) -> Option<String> {
        let text = self.text(column);
        if text.is_none() {
            self.fail(column, format!("the {} is missing", column.title().to_lowercase()));
        }
        text
    }

    fn value<T>(&mut self, column: C, why: &str, read: impl FnOnce(&str) -> Option<T>) -> Option<T> {
        let value = read(&self.text(column)?);
        if value.is_none() {
            self.wrong(column, why);
        }
        value
    }

    fn wrong(&mut self, column: C, why: &str) {
        self.fail(column, format!("{} {why}", quoted(self.columns.cell(self.record, column))));
    }

    fn fail(&mut self, column: C, message: String) {
        self.report.fail(Some(self.record.number), Some(self.columns.name(column)), message);
    }
}
