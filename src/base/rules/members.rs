//! Reads the members of a group as directories and spreadsheets export them. What could be misread is rejected.

mod ldif;
mod table;

use crate::quoted;
use input::typed::trim;
use license::{MEMBERS_PER_COMMAND, MemberKind};
use std::collections::BTreeSet;

/// Each line and each cell costs memory. These leave room for an export with many attributes of each member.
const MAX_LINES: usize = 20 * MEMBERS_PER_COMMAND;
const MAX_CELLS: usize = 50 * MEMBERS_PER_COMMAND;

const NESTED_GROUP: &str =
    "it has a group among its members; export the members of nested groups too, as with `Get-ADGroupMember -Recursive`";

/// The names in a plain list, a table with a header, LDIF, or the output of `getent`.
///
/// # Errors
/// Why the names are not certain, and what to export instead.
pub fn read(kind: MemberKind, text: &str) -> Result<Vec<String>, String> {
    let text = input::text::clean(text);
    let cells = text.bytes().filter(|byte| matches!(byte, b'\n' | b',' | b';' | b'\t' | b'|')).count();
    if cells > MAX_CELLS || text.lines().count() > MAX_LINES {
        return Err(format!(
            "it has more than {MAX_LINES} lines or {MAX_CELLS} values; export only the names, at most \
             {MEMBERS_PER_COMMAND} at once"
        ));
    }
    // PowerShell underlines its header, and a chat puts a fence around a table.
    let has_content =
        |line: &&str| !trim(line).starts_with(['#', '`']) && !trim(line).chars().all(|c| "- \t,;".contains(c));
    let lines: Vec<&str> = text.lines().filter(has_content).collect();
    let names = if lines.iter().any(|line| ldif::is_attribute(line)) {
        ldif::names(kind, &text)?
    } else if kind == MemberKind::User && lines.iter().any(|line| getent_fields(line).is_some()) {
        getent(&lines)?
    } else if let Some(names) = table::column(kind, &lines)? {
        names
    } else {
        return plain(&lines);
    };
    if names.is_empty() {
        return Err("the export has no members".to_owned());
    }
    Ok(names)
}

/// The fields of a line of /etc/group or /etc/passwd.
fn getent_fields(line: &str) -> Option<Vec<&str>> {
    let fields: Vec<&str> = trim(line).split(':').take(8).collect();
    (matches!(fields.len(), 4 | 7) && fields[2].parse::<u64>().is_ok()).then_some(fields)
}

fn getent(lines: &[&str]) -> Result<Vec<String>, String> {
    let mut group = None;
    let mut names = Vec::new();
    for line in lines {
        match getent_fields(line).as_deref() {
            Some(&[name, _, _, _]) if *group.get_or_insert(name) != name => {
                return Err("it lists several groups; export one with `getent group NAME`".to_owned());
            }
            Some([_, _, _, members]) => names.extend(input::list::items(members)),
            Some([login, ..]) => names.push((*login).to_owned()),
            _ => return Err(format!("{} is not in the format of `getent`, unlike other lines", quoted(line))),
        }
    }
    Ok(names)
}

fn plain(lines: &[&str]) -> Result<Vec<String>, String> {
    if lines.iter().any(|line| crate::flexnet::is_option(line)) {
        return Err("it is a FlexNet options file; convert it with `licraft rules import-flexnet`".to_owned());
    }
    let rows: Vec<Vec<String>> = lines.iter().map(|line| input::list::items(line)).collect();
    if table::has_columns(lines, &rows) {
        return Err(
            "it has several columns, and none has a known title; keep one column, or title it Login or Host".to_owned()
        );
    }
    let has_only_phrases = rows.iter().flatten().all(|name| name.contains(char::is_whitespace));
    for (line, row) in lines.iter().zip(&rows) {
        let after_quotes = line.split('"').skip(1);
        let in_quotes: BTreeSet<&str> =
            after_quotes.clone().take(line.matches('"').count().saturating_sub(1)).collect();
        let cut_quotes: BTreeSet<&str> = after_quotes.filter_map(|rest| Some(rest.split_once([',', ';'])?.0)).collect();
        for name in row.iter().filter(|name| !in_quotes.contains(name.as_str())) {
            let words = name.split_whitespace().count();
            let is_list = words > 2 || name.contains("  ") || (has_only_phrases && !name.contains(char::is_uppercase));
            let is_cut_quote = cut_quotes.contains(name.as_str());
            let is_markup = name.contains(['=', '<', '>', '|', '{', '}', '[', ']', '(', '"'])
                || (name.ends_with(':') && !name.ends_with("::"))
                || name.contains(": ")
                || name.starts_with("- ");
            if is_list || is_cut_quote || is_markup {
                return Err(format!(
                    "{} is not one name; list one name per line, and put a name with spaces into quotes",
                    quoted(name)
                ));
            }
        }
    }
    Ok(rows.into_iter().flatten().collect())
}
