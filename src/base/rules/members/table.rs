//! Finds the column of login names, host names or subnets in a table.

use crate::quoted;
use input::typed::trim;
use license::MemberKind;
use std::collections::BTreeSet;

/// The header is among the first rows, below a caption or Excel's `sep=` line.
const TOP: usize = 5;

/// The most columns that a spreadsheet has. A longer line is a list of names, and no header.
const MAX_COLUMNS: usize = 16_384;

/// Titles of columns that show that a row is a header, although they have no login names.
const OTHER_TITLES: &str = "name displayname fullname firstname lastname email emailaddress mail distinguishedname";

/// Single titles that are also common names of users or hosts.
const AMBIGUOUS: [&str; 5] = ["user", "host", "server", "mail", "computer"];

/// The titles of the wanted column, the most certain first.
fn titles(kind: MemberKind) -> impl Iterator<Item = &'static str> {
    let titles = match kind {
        MemberKind::User => {
            "samaccountname login logins loginname logonname userlogonname loginid username usernames accountname netid \
             uid userid user users userprincipalname upn member members"
        }
        MemberKind::Host => {
            "dnshostname fqdn hostname hostnames computername devicename host hosts computer machine server name"
        }
        MemberKind::Subnet => "subnet subnets cidr network prefix ipaddress ip address",
    };
    titles.split(' ')
}

fn title(cell: &str) -> String {
    cell.to_lowercase().replace([' ', '\u{a0}', '_', '-'], "")
}

fn split(lines: &[&str], separator: u8) -> Result<Vec<Vec<String>>, String> {
    let text = lines.join("\n");
    let reader =
        csv::ReaderBuilder::new().has_headers(false).flexible(true).delimiter(separator).from_reader(text.as_bytes());
    let cells = |record: csv::StringRecord| record.iter().map(|cell| trim(cell).trim_matches('"').to_owned()).collect();
    reader.into_records().map(|record| record.map(cells).map_err(|error| error.to_string())).collect()
}

/// The wanted cells. `None` if the lines have no header.
pub(super) fn column(kind: MemberKind, lines: &[&str]) -> Result<Option<Vec<String>>, String> {
    let all_titles: BTreeSet<&str> = titles(kind).chain(OTHER_TITLES.split(' ')).collect();
    let is_title = |cell: &&String| all_titles.contains(title(cell).as_str());
    for (start, line) in lines.iter().enumerate().take(TOP) {
        let separator =
            b"|\t;,".iter().copied().max_by_key(|separator| line.bytes().filter(|byte| byte == separator).count());
        let separator = separator.unwrap_or(b',');
        if line.split(char::from(separator)).nth(MAX_COLUMNS).is_some() {
            continue;
        }
        let header = split(&[line], separator)?.concat();
        let known: Vec<&String> = header.iter().filter(is_title).collect();
        let is_certain = known.len() > 1 || known.iter().any(|cell| !AMBIGUOUS.contains(&cell.as_str()));
        let is_above_rows = start == 0 && lines.len() > 1 && !known.is_empty();
        if is_above_rows && !is_certain && header.len() == 1 {
            return Err(format!(
                "the first line, {}, can be a title or a name; delete it, or move it down",
                quoted(line)
            ));
        }
        if is_above_rows || is_certain {
            // Names above a lone title would be lost.
            if header.len() == 1 && lines[..start].iter().any(|above| !above.starts_with("sep=")) {
                return Err(format!("{} looks like a title, but is not the first line; delete it", quoted(line)));
            }
            return cells(kind, &header, &lines[start + 1..], separator).map(Some);
        }
    }
    Ok(None)
}

fn cells(kind: MemberKind, header: &[String], lines: &[&str], separator: u8) -> Result<Vec<String>, String> {
    if lines.iter().map(|line| line.matches('"').count()).sum::<usize>() % 2 == 1 {
        return Err("a quote is not closed; export the table again".to_owned());
    }
    let mut rows = split(lines, separator)?;
    // Files that were joined have the header several times.
    rows.retain(|row| row != header);
    let class = header.iter().position(|cell| matches!(title(cell).as_str(), "objectclass" | "objecttype" | "type"));
    if rows.iter().filter_map(|row| row.get(class?)).any(|class| title(class) == "group") {
        return Err(super::NESTED_GROUP.to_owned());
    }
    let (name, index) = titles(kind)
        .find_map(|known| Some((known, header.iter().position(|cell| title(cell) == known)?)))
        .ok_or_else(|| {
            let wanted = if kind == MemberKind::User { "login" } else { kind.as_str() };
            format!(
                "the header {} has no column titled \"{wanted}\"; export or rename that column",
                quoted(&header.join(", "))
            )
        })?;
    // A shorter row is a footer, or was cut off. Only tabs get lost at the end of a line.
    let is_whole = |row: &[String]| row.len() == header.len() || (separator == b'\t' && row.len() < header.len());
    let cell = |row: &Vec<String>| match row.get(index) {
        Some(cell) if is_whole(row) && !cell.is_empty() && !cell.contains([',', ';', '\n', '\t', '=']) => {
            Ok(cell.clone())
        }
        _ => Err(format!(
            "the row {} has no single name in the column {}",
            quoted(&row.join(", ")),
            quoted(&header[index])
        )),
    };
    let names = rows.iter().map(cell).collect::<Result<Vec<_>, _>>()?;
    let is_vague = header.len() > 1
        && !names.is_empty()
        && matches!(name, "uid" | "userid" | "user" | "users" | "member" | "members");
    if is_vague && names.iter().all(|name| name.parse::<u64>().is_ok() || name.contains(' ')) {
        return Err(format!(
            "the column {} has numbers or full names; title the column of login names \"login\"",
            quoted(&header[index])
        ));
    }
    Ok(names)
}

/// Whether rows without a known header are a table, and not a list of names with several on each line.
pub(super) fn has_columns(lines: &[&str], rows: &[Vec<String>]) -> bool {
    let is_wrapped = lines.iter().rev().skip(1).all(|line| line.ends_with(','));
    if is_wrapped || 2 * rows.iter().filter(|row| row.len() > 1).count() <= rows.len() {
        return false;
    }
    let cells = || rows.iter().flatten();
    // Names from one source look alike, and the cells of different columns rarely do.
    let shape = |cell: &String| {
        (cell.contains('@'), cell.contains(' '), cell.contains(char::is_uppercase), cell.contains(char::is_alphabetic))
    };
    let is_uniform = cells().map(shape).collect::<BTreeSet<_>>().len() == 1;
    let has_repeats = cells().collect::<BTreeSet<_>>().len() < cells().count();
    !is_uniform || has_repeats || lines.iter().any(|line| trim(line).contains(['\t', ';']))
}
