//! Estimates the memory that calamine needs for a workbook, because calamine has no limit of its own.

use super::{Limit, MAX_FILE, Unreadable};
use quick_xml::events::{BytesStart, Event};
use std::io::{BufReader, Read};

/// Leaves room for the cells that are read while calamine has the workbook open.
pub(super) const MAX_BYTES: usize = 32 * MAX_FILE;
/// A text is in the parser's buffer, which grows by doubling, and in its value.
const TEXT_COPIES: usize = 3;
/// The sizes of what calamine keeps for an element, with the spare capacity of its list.
const STYLE_BYTES: usize = 400;
const NAME_BYTES: usize = 128;
const STRING_BYTES: usize = 64;
const POSITION_BYTES: usize = 32;

/// Elements that each get a copy of a text, such as the cell formats that refer to one font.
#[derive(Default)]
struct Copies {
    count: usize,
    longest: usize,
}

impl Copies {
    const fn bytes(&self) -> usize {
        self.count.saturating_mul(self.longest)
    }
}

/// An upper bound for the parts that were added so far.
#[derive(Default)]
pub(super) struct Estimate {
    kept: usize,
    fonts: Copies,
    number_formats: Copies,
    sheet_paths: Copies,
    /// The names of the open elements.
    open: Copies,
    longest_event: usize,
}

impl Estimate {
    /// Any part can be a sheet, whatever its name.
    pub(super) fn add_part(&mut self, part: impl Read) -> Result<(), Unreadable> {
        let mut reader = quick_xml::Reader::from_reader(BufReader::new(part).take(0));
        reader.config_mut().check_end_names = false;
        let mut buffer = Vec::new();
        let mut depth = 0_usize;
        loop {
            buffer.clear();
            // An event that is cut off here exceeds the limit by itself.
            reader.get_mut().set_limit((MAX_BYTES / TEXT_COPIES + 1024) as u64);
            let mut has_ended = false;
            match reader.read_event_into(&mut buffer) {
                Ok(Event::Start(tag)) => {
                    depth += 1;
                    self.open.count = self.open.count.max(depth);
                    self.open.longest = self.open.longest.max(POSITION_BYTES + 2 * tag.name().as_ref().len());
                    self.add_element(&tag);
                }
                Ok(Event::Empty(tag)) => self.add_element(&tag),
                Ok(Event::End(_)) => depth = depth.saturating_sub(1),
                // A part that is not XML is a picture or the like. If calamine reads it, it reports the same error.
                Ok(Event::Eof) | Err(_) => has_ended = true,
                Ok(text) => self.kept += TEXT_COPIES * text.len(),
            }
            self.longest_event = self.longest_event.max(buffer.len());
            if self.bytes() > MAX_BYTES {
                return Err(Unreadable::TooLarge(Limit::Memory));
            }
            if has_ended {
                return Ok(());
            }
        }
    }

    fn add_element(&mut self, tag: &BytesStart<'_>) {
        let name = tag.local_name();
        match name.as_ref() {
            "xf" => {
                self.fonts.count += 1;
                self.number_formats.count += 1;
            }
            "name" => self.fonts.longest = self.fonts.longest.max(tag.len()),
            "numFmt" => self.number_formats.longest = self.number_formats.longest.max(tag.len()),
            "sheet" => self.sheet_paths.count += 1,
            "Relationship" => self.sheet_paths.longest = self.sheet_paths.longest.max(tag.len()),
            _ => {}
        }
        self.kept += match name.as_ref() {
            "xf" | "font" | "fill" | "border" => STYLE_BYTES,
            "sheet" => STYLE_BYTES + TEXT_COPIES * tag.len(),
            "name" | "numFmt" | "definedName" | "Relationship" => NAME_BYTES + tag.len(),
            "si" => STRING_BYTES,
            "mergeCell" => POSITION_BYTES,
            _ => 0,
        };
    }

    fn bytes(&self) -> usize {
        let copies = [&self.fonts, &self.number_formats, &self.sheet_paths, &self.open].map(Copies::bytes);
        copies.into_iter().fold(self.kept + TEXT_COPIES * self.longest_event, usize::saturating_add)
    }
}
