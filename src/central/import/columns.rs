//! Finds out from the header what each column means.

use super::export::Layout;
use super::report::{Report, quoted};
use super::sheet::{Flaw, Record};
use super::{Reading, dates, status};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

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
    Months,
    Years,
    CustomerId,
    VirtualAccountId,
    ExternalId,
    Contact,
    Status,
    Maintenance,
    BillingPeriod,
    IntervalCount,
}

use Column as C;

/// In the order of the variants: the title, and the [`key`]s of other usual titles.
const TITLES: [(Column, &str, &str); 22] = [
    (C::Customer, "Customer", "smartaccount customername company companyname account accountname client"),
    (C::VirtualAccount, "Virtual account", "site"),
    (C::Reference, "Reference", "ref order orderreference ordernumber orderno orderid invoice invoicenumber invoiceno"),
    (C::License, "License", "tag licensetag sku product"),
    (C::LicenseName, "License name", "name productname"),
    (C::Quantity, "Quantity", "qty count seats"),
    (C::FirstDay, "First day", "start startdate termstart from validfrom"),
    (
        C::LastDay,
        "Last day",
        "end enddate termend until validuntil validto expires expiry expirydate expirationdate \
         expiration expireson validthrough paiduntil paidthrough",
    ),
    (C::Days, "Days", "termdays termindays durationdays"),
    (C::Billing, "Billing", ""),
    (C::Serial, "Serial number", "serial oldlicense"),
    (C::Sha256, "SHA-256", ""),
    (C::Months, "Months", "termmonths terminmonths durationmonths"),
    (C::Years, "Years", "termyears terminyears durationyears"),
    (C::CustomerId, "Customer ID", "smartaccountid"),
    (C::VirtualAccountId, "Virtual account ID", ""),
    (
        C::ExternalId,
        "External ID",
        "customerno customernumber customerreference accountid accountno accountnumber accountcode clientid companyid \
         crmid billingid",
    ),
    (C::Contact, "Contact", "email emailaddress customeremail contactemail billingemail contactaddress"),
    (C::Status, "Status", "subscriptionstatus subscriptionstate orderstatus licensestatus"),
    (
        C::Maintenance,
        "Maintenance until",
        "maintenance maintenanceend maintenanceends maintenanceenddate maintenanceexpires maintenanceexpiry \
         maintenanceexpiration maintenancethrough maintenancevaliduntil endofmaintenance supportuntil supportend \
         supportends supportenddate supportexpires supportexpiry supportexpiration updatesuntil wartung wartungbis \
         wartungsende supportbis",
    ),
    (
        C::BillingPeriod,
        "Billing period",
        "interval billinginterval planinterval billingcycle billingfrequency abrechnungsintervall",
    ),
    (C::IntervalCount, "Interval count", "billingintervalcount planintervalcount intervallength"),
];

/// The [`key`]s of the titles that stand in for a missing column "Reference".
const SUBSCRIPTION_IDS: [&str; 3] = ["subscriptionid", "subscriptionnumber", "subscriptionno"];

/// The columns that give the length of a term.
pub const LENGTHS: [Column; 3] = [C::Days, C::Months, C::Years];
/// The columns that give the end of a term.
const ENDS: [Column; 4] = [C::LastDay, C::Days, C::Months, C::Years];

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
        // Brackets hold a unit, as in "Term (months)", or a remark, as in "Last day (UTC)".
        let column = Self::with_key(&key(title)).or_else(|| Self::with_key(&key(title.split_once(['(', '['])?.0)))?;
        // "Expires (maintenance)" must not end the license.
        if column == C::LastDay && is_about_maintenance(title) {
            return Some(C::Maintenance);
        }
        Some(column)
    }

    fn with_key(wanted: &str) -> Option<Self> {
        let fits =
            |own: &str, others: &str| others.split_whitespace().any(|other| other == wanted) || key(own) == wanted;
        TITLES.iter().find(|(_, own, others)| fits(own, others)).map(|(column, ..)| *column)
    }
}

pub fn key(title: &str) -> String {
    let letters = title.chars().take(MAX_TITLE).filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase);
    letters.collect::<String>().replace("licence", "license")
}

fn is_about_maintenance(title: &str) -> bool {
    let title = key(title);
    ["maint", "support", "wartung"].iter().any(|word| title.contains(word))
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
    pub export: Option<Layout>,
    places: BTreeMap<Column, usize>,
    /// Whether the references come from a column of subscription IDs, which releases up to 0.7.0 did not read.
    pub has_subscription_ids: bool,
}

/// What the cells of an unknown column hold.
#[derive(Default)]
struct Content {
    has_dates: bool,
    /// A cell says that a subscription has stopped.
    has_statuses: bool,
}

impl Columns {
    pub fn find(header: Record, rows: &[Record], reading: &Reading, report: &mut Report) -> Option<Self> {
        let export = Layout::find(&header, rows);
        let mut found = Self { export, header, places: BTreeMap::new(), has_subscription_ids: false };
        let mut unknown = found.place(reading, report);
        found.take_foreign_ids(rows, reading, report);
        found.take_subscription_ids(rows, &mut unknown);
        let missing = found.missing();
        for (n, (index, content)) in Self::contents(&unknown, rows).into_iter().enumerate() {
            let title = found.title_at(index);
            let name = found.name_at(index);
            let may_matter = found.is_titled(index) && (missing.is_some() || found.may_be_missing(index, &content));
            if !may_matter {
                report.note(format!("Column {name} is not read."));
                report.unread_columns.extend((n < MAX_UNKNOWN).then_some(title));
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
        let mut unused: BTreeSet<_> = reading.columns.keys().collect();
        for (index, title) in self.header.cells.iter().enumerate() {
            let own_key = key(&self.title_at(index));
            unused.remove(&own_key);
            match (reading.columns.get(&own_key), Column::of(title)) {
                _ if self.export.is_some_and(|export| export.has(index)) => {}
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
        // Titles such as "Name" and "Interval" describe a license only beside a license.
        if !self.has(C::License) {
            for column in [C::LicenseName, C::Maintenance, C::BillingPeriod, C::IntervalCount] {
                unknown.extend(self.places.remove(&column));
            }
        }
        for title in unused {
            report.fail(Some(self.header.number), None, format!("the header has no column {}", quoted(title)));
        }
        unknown.sort_unstable();
        unknown
    }

    /// Billing systems call their own ids "Customer ID" too. Those of central are numbers.
    fn take_foreign_ids(&mut self, rows: &[Record], reading: &Reading, report: &mut Report) {
        let Some(&index) = self.places.get(&C::CustomerId) else { return };
        let mut ids = rows.iter().map(|row| row.cell(index)).filter(|cell| !cell.is_empty()).peekable();
        let are_foreign = ids.peek().is_some() && ids.all(|id| id.parse::<u64>().is_err());
        if are_foreign && !self.has(C::ExternalId) && !reading.columns.contains_key(&key(self.header.cell(index))) {
            self.places.remove(&C::CustomerId);
            self.places.insert(C::ExternalId, index);
            report.note(format!("Column {} is read as \"External ID\".", self.name_at(index)));
        }
    }

    /// A column "Subscription" can also hold the name of a plan, so its values must look like IDs.
    fn take_subscription_ids(&mut self, rows: &[Record], unknown: &mut Vec<usize>) {
        if self.has(C::Reference) {
            return;
        }
        let is_id = |cell: &str| {
            cell.is_empty() || (cell.contains(|c: char| c.is_ascii_digit() || c == '_') && !cell.contains(' '))
        };
        let position = unknown.iter().position(|&index| {
            let title = key(self.header.cell(index));
            SUBSCRIPTION_IDS.contains(&title.as_str())
                || (title == "subscription" && rows.iter().all(|row| is_id(row.cell(index))))
        });
        if let Some(position) = position {
            self.places.insert(C::Reference, unknown.remove(position));
            self.has_subscription_ids = true;
        }
    }

    /// Whether a row has a value that the import reads. A status alone says nothing.
    pub fn has_content(&self, record: &Record) -> bool {
        self.all().any(|column| column != C::Status && !self.cell(record, column).is_empty())
    }

    fn missing(&self) -> Option<Column> {
        let old = self.has(C::Serial) || self.has(C::Sha256);
        let sells = old || self.has(C::License) || self.has(C::Quantity);
        let needs = [
            (C::Customer, !old && !self.has(C::CustomerId) && !self.has(C::ExternalId)),
            (C::License, sells),
            (C::Quantity, sells),
        ];
        needs.into_iter().find(|(column, needed)| *needed && !self.has(*column)).map(|(column, _)| column)
    }

    /// Those of the `unknown` columns that have values.
    fn contents(unknown: &[usize], rows: &[Record]) -> BTreeMap<usize, Content> {
        let mut contents = BTreeMap::<_, Content>::new();
        for row in rows {
            let within = unknown.iter().copied().take_while(|index| *index < row.cells.len());
            for index in within.filter(|index| !row.cell(*index).is_empty()) {
                let content = contents.entry(index).or_default();
                content.has_dates = content.has_dates || dates::looks_like_one(row.cell(index));
                content.has_statuses = content.has_statuses || status::is_stopped(row.cell(index));
            }
        }
        contents
    }

    /// Whether an unknown column could be an optional one that the file does not have.
    fn may_be_missing(&self, index: usize, content: &Content) -> bool {
        let title = key(self.header.cell(index));
        let similar = |own: &str| strsim::osa_distance(&title, &key(own)) <= own.len() / 5;
        // "Year" and "Contract" are common, and are not typing errors.
        let is_exempt = |column: &Column| matches!(column, C::CustomerId | C::Months | C::Years | C::Contact);
        let misspelled = TITLES.iter().any(|(column, own, _)| !self.has(*column) && !is_exempt(column) && similar(own));
        let may_be_start = !self.has(C::FirstDay) && content.has_dates;
        let may_be_maintenance = !self.has(C::Maintenance) && content.has_dates && is_about_maintenance(&title);
        let is_about_status = title == "active" || ["status", "cancel"].iter().any(|word| title.contains(word));
        let may_be_status = !self.has(C::Status) && self.export.is_none() && (is_about_status || content.has_statuses);
        misspelled || (self.has(C::License) && (may_be_start || may_be_maintenance || may_be_status))
    }

    /// Whether the row sells a license and says nothing about its end. In an export, an empty end means perpetual.
    pub fn lacks_end(&self, record: &Record) -> bool {
        !self.cell(record, C::License).is_empty()
            && ENDS.iter().all(|column| self.cell(record, *column).is_empty())
            && self.export.and_then(|export| export.read(record)).is_none()
    }

    pub fn flaws(&self, record: &Record, column: Column) -> impl Iterator<Item = Flaw> {
        let position = self.places.get(&column);
        record.flaws.iter().filter(move |(index, _)| Some(index) == position).map(|(_, flaw)| *flaw)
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

    fn is_titled(&self, index: usize) -> bool {
        !key(self.header.cell(index)).is_empty()
    }

    /// The title by which an answer names the column.
    fn title_at(&self, index: usize) -> String {
        if !self.is_titled(index) {
            return format!("Column {}", letter(index));
        }
        self.header.cell(index).chars().take(MAX_TITLE).map(|c| if c.is_control() { ' ' } else { c }).collect()
    }

    pub fn name_at(&self, index: usize) -> String {
        if self.is_titled(index) { format!("{} ({})", letter(index), self.title_at(index)) } else { letter(index) }
    }
}
