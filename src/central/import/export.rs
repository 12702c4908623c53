//! Recognizes central's own exports: the CSV of the Orders page, and each output format of `central order book`.

use super::report::Report;
use super::sheet::{MAX_COLUMNS, MAX_ROWS, Record, TOP};
use orders::{Day, OrderRecord, QuantityFrom};
use serde::Deserialize;

/// The columns of `order book -o plain`, which prints no header. Only its JSON has the last two.
const PLAIN: [&str; 14] = [
    "ID",
    "Reference",
    "Customer",
    "Virtual account",
    "Line",
    "License",
    "Quantity",
    "First day",
    "Last day",
    "Billing",
    "Status",
    "Next",
    "External ID",
    "Contact",
];

/// The positions of the columns that only an export has.
#[derive(Clone, Copy)]
pub struct Layout {
    order: usize,
    pub status: usize,
    next: Option<usize>,
    line: Option<usize>,
    /// The Orders page writes a customer as `customer/virtual account`.
    pub joins_names: bool,
}

/// What an export says about a line, besides its values.
pub struct Exported {
    /// The number of the order in the central that wrote the export.
    pub order: u64,
    /// Whether its quantity is going to change.
    pub has_plans: bool,
}

impl Layout {
    /// `None` if the file is not an export.
    pub fn find(header: &Record, rows: &[Record]) -> Option<Self> {
        let position = |title: &str| header.cells.iter().position(|cell| cell.eq_ignore_ascii_case(title));
        let order = position("Order").or_else(|| position("ID"))?;
        let layout = Self {
            order,
            status: position("Status")?,
            next: position("Next"),
            line: position("Line"),
            joins_names: position("Order").is_some(),
        };
        let complete = position("Reference").and(position("Last day")).is_some();
        (complete && rows.iter().any(|row| layout.read(row).is_some())).then_some(layout)
    }

    pub fn has(self, index: usize) -> bool {
        [Some(self.order), Some(self.status), self.next, self.line].contains(&Some(index))
    }

    /// `None` for a row that was added by hand.
    pub fn read(self, record: &Record) -> Option<Exported> {
        // A planned cancellation starts with a word, and is already in the last day.
        let has_plans = self.next.is_some_and(|next| record.cell(next).starts_with(char::is_numeric));
        Some(Exported { order: OrderRecord::number_of(record.cell(self.order))?, has_plans })
    }

    /// The status follows the last day, so a row that has one was not cut off before its end.
    pub fn lacks_status(self, record: &Record) -> bool {
        let status = record.cell(self.status).to_lowercase();
        self.read(record).is_some() && !["future", "active", "ended"].contains(&status.as_str())
    }

    /// Drops cancelled and suspended lines, and removes the apostrophe that keeps a name from becoming a formula.
    pub fn clean(self, records: &mut Vec<Record>, report: &mut Report) {
        for status in ["Cancelled", "Suspended"] {
            let dropped =
                records.extract_if(.., |record| record.cell(self.status).eq_ignore_ascii_case(status)).count();
            if dropped > 0 {
                report.note(format!("{status} lines are not imported. The file has {dropped}."));
            }
        }
        for cell in records.iter_mut().flat_map(|record| &mut record.cells) {
            if cell.strip_prefix('\'').is_some_and(|rest| rest.starts_with(['=', '+', '-', '@'])) {
                cell.remove(0);
            }
        }
    }
}

/// The header and the rows, if `text` is the output of `order book`.
pub fn order_book(text: &str) -> Option<Result<Vec<Record>, String>> {
    if text.strip_prefix('[').is_some_and(|rest| rest.trim_start().starts_with('{')) {
        return Some(from_json(text));
    }
    let first = text.lines().next()?;
    let lines = (1..).zip(text.lines()).filter(|(_, line)| !line.is_empty()).take(TOP + MAX_ROWS + 1);
    if first.split_once('\t').is_some_and(|(id, _)| OrderRecord::number_of(id).is_some()) {
        let rows = lines.map(|(number, line)| {
            Record::new(number, line.split('\t').take(MAX_COLUMNS + 1).map(str::to_owned).collect())
        });
        return Some(Ok(with_header(rows)));
    }
    let titles = aligned_cells(first);
    let is_table = matches!(&titles[..], [id, reference, ..] if id == "ID" && reference == "REFERENCE");
    let row = |(number, line)| match aligned_cells(line) {
        cells if cells.len() == titles.len() => Ok(Record::new(number, cells)),
        _ => Err(format!("line {number} does not have the columns of the header; export the orders with `-o json`")),
    };
    is_table.then(|| lines.map(row).collect())
}

fn with_header(rows: impl Iterator<Item = Record>) -> Vec<Record> {
    std::iter::once(Record::new(0, PLAIN.map(str::to_owned).into())).chain(rows).collect()
}

/// A table has at least two spaces between its cells, and a dash in empty cells.
fn aligned_cells(line: &str) -> Vec<String> {
    let cells = line.split("  ").map(str::trim).filter(|cell| !cell.is_empty()).take(MAX_COLUMNS + 1);
    cells.map(|cell| if cell == "-" { String::new() } else { cell.to_owned() }).collect()
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct JsonOrder {
    id: String,
    reference: Option<String>,
    smart_account: String,
    virtual_account: String,
    external_id: Option<String>,
    contact: Option<String>,
    lines: Vec<JsonLine>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct JsonLine {
    license: String,
    quantity: u64,
    first_day: Day,
    /// Only `null` means perpetual. A missing field is an error.
    #[serde(deserialize_with = "Option::deserialize")]
    last_day: Option<Day>,
    billing: String,
    status: String,
    planned: Vec<QuantityFrom>,
}

/// Each line of an order counts as one row.
fn from_json(text: &str) -> Result<Vec<Record>, String> {
    let orders: Vec<JsonOrder> = serde_json::from_str(text).map_err(|error| {
        format!("this is not the JSON of `licraft central order book` ({error}); export the orders again")
    })?;
    // Each row repeats the names of its order.
    let repeated = |order: &JsonOrder| {
        let texts = [&order.id, &order.smart_account, &order.virtual_account].into_iter().chain(&order.reference);
        texts.chain(&order.external_id).chain(&order.contact).map(String::len).sum::<usize>() * order.lines.len()
    };
    if orders.iter().map(repeated).sum::<usize>() > super::MAX_FILE {
        return Err(format!(
            "the file is too large: as rows, it has more than {} bytes; import it in parts",
            super::MAX_FILE
        ));
    }
    let lines = orders.iter().flat_map(|order| order.lines.iter().map(move |line| (order, line)));
    Ok(with_header((1..).zip(lines).map(|(number, (order, line))| {
        let cells: [String; PLAIN.len()] = [
            order.id.clone(),
            order.reference.clone().unwrap_or_default(),
            order.smart_account.clone(),
            order.virtual_account.clone(),
            String::new(),
            line.license.clone(),
            line.quantity.to_string(),
            line.first_day.to_string(),
            line.last_day.map(String::from).unwrap_or_default(),
            line.billing.clone(),
            line.status.clone(),
            line.planned.first().map(ToString::to_string).unwrap_or_default(),
            order.external_id.clone().unwrap_or_default(),
            order.contact.clone().unwrap_or_default(),
        ];
        Record::new(number, cells.into())
    })))
}
