//! Fits the cells of a table into the width of a terminal. Words are never split, so IDs and tokens can be copied.

/// The space between two columns.
pub const GAP: u16 = 2;
/// A cell that is longer than this is taken to be a sentence.
const LONGEST_NAME: usize = 40;
/// Sentences are hard to read in a narrower column.
const SENTENCE_WIDTH: usize = 28;

/// The width of standard output, if it is a terminal that knows its size.
pub fn terminal_width() -> Option<usize> {
    // The call fails for files and pipes.
    let size = rustix::termios::tcgetwinsize(std::io::stdout()).ok()?;
    (size.ws_col > 0).then_some(size.ws_col.into())
}

/// The width of a table in which nothing is wrapped.
pub fn full_width(rows: &[Vec<String>]) -> usize {
    let widest = |column: usize| rows.iter().filter_map(|row| row.get(column)).map(|cell| length(cell)).max();
    let columns = rows.first().map_or(0, Vec::len);
    (0..columns).filter_map(widest).sum::<usize>() + usize::from(GAP) * columns.saturating_sub(1)
}

/// Wraps the widest columns until the rows fit into `width`. `None` if the columns cannot be made narrow enough.
pub fn wrap_columns(rows: &[Vec<String>], width: usize) -> Option<Vec<Vec<String>>> {
    let columns = rows.iter().map(Vec::len).max()?;
    let measure = |size: fn(&str) -> usize| -> Vec<usize> {
        let widest = |column: usize| rows.iter().filter_map(|row| row.get(column)).map(|cell| size(cell)).max();
        (0..columns).filter_map(widest).collect()
    };
    let mut widths = measure(length);
    let minimum = measure(minimum_width);
    let available = width.checked_sub(usize::from(GAP) * columns.saturating_sub(1))?;
    while widths.iter().sum::<usize>() > available {
        let widest = (0..columns).filter(|&i| widths[i] > minimum[i]).max_by_key(|&i| widths[i])?;
        widths[widest] -= 1;
    }
    Some(rows.iter().map(|row| row.iter().zip(&widths).map(|(cell, &width)| wrap(cell, width)).collect()).collect())
}

/// Splits the columns into groups that each fit into `width` beside the first column, which identifies the row.
/// `None` if a cell needs wrapping.
pub fn split_columns(rows: &[Vec<String>], width: usize) -> Option<Vec<Vec<usize>>> {
    let widest = |column: usize| rows.iter().filter_map(|row| row.get(column)).map(|cell| length(cell)).max();
    let available = width.checked_sub(widest(0)?)?;
    let mut groups = vec![vec![0]];
    let mut remaining = available;
    for column in 1..rows.first()?.len() {
        let needed = widest(column).filter(|&width| width <= LONGEST_NAME)? + usize::from(GAP);
        if needed > remaining {
            groups.push(vec![0]);
            remaining = available;
        }
        remaining = remaining.checked_sub(needed)?;
        groups.last_mut()?.push(column);
    }
    Some(groups)
}

/// Lays out each row as a block with one field per line. The first row has the headings.
pub fn records(rows: &[Vec<String>], width: usize) -> String {
    let Some((headings, rows)) = rows.split_first() else { return String::new() };
    let indent = headings.iter().map(|heading| length(heading)).max().unwrap_or(0) + usize::from(GAP);
    let line_break = format!("\n{:indent$}", "");
    let field = |(heading, cell): (&String, &String)| {
        format!("{heading:indent$}{}", wrap(cell, width.saturating_sub(indent)).replace('\n', &line_break))
    };
    let record = |row: &Vec<String>| headings.iter().zip(row).map(field).collect::<Vec<_>>().join("\n");
    rows.iter().map(record).collect::<Vec<_>>().join("\n\n")
}

fn length(text: &str) -> usize {
    text.chars().count()
}

fn minimum_width(cell: &str) -> usize {
    let is_time = cell.ends_with(" UTC") && length(cell) <= SENTENCE_WIDTH;
    if is_time {
        return length(cell);
    }
    let longest_word = cell.split_whitespace().map(length).max().unwrap_or(0);
    if length(cell) > LONGEST_NAME { longest_word.max(SENTENCE_WIDTH) } else { longest_word }
}

/// Breaks `text` into lines at spaces.
pub fn wrap(text: &str, width: usize) -> String {
    if length(text) <= width {
        return text.to_owned();
    }
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if length(line) + 1 + length(word) <= width => line.extend([" ", word]),
            _ => lines.push(word.to_owned()),
        }
    }
    lines.join("\n")
}
