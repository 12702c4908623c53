//! Stores many short texts so that all of them can be searched in a few milliseconds.

use memchr::memmem;
use proto::folded;

/// Folded texts, one after the other. Each has a number, starting with 0.
#[derive(Debug, Default)]
pub(super) struct Texts {
    /// Even 2^20 instances of 800 bytes need far fewer than 2^32 bytes.
    bytes: Vec<u8>,
    /// The start of each text.
    starts: Vec<u32>,
}

impl Texts {
    /// Adds a text with these lines.
    pub fn push<'a>(&mut self, lines: impl IntoIterator<Item = &'a str>) {
        self.starts.push(u32::try_from(self.bytes.len()).unwrap_or(u32::MAX));
        for line in lines {
            self.bytes.extend_from_slice(folded(line).as_bytes());
            self.bytes.push(b'\n');
        }
    }

    pub fn get(&self, number: u32) -> &[u8] {
        let number = number as usize;
        let end = self.starts.get(number + 1).map_or(self.bytes.len(), |start| *start as usize);
        &self.bytes[self.starts[number] as usize..end]
    }

    /// Calls `found` with the number of each text that contains `wanted`, which is folded and not empty. It may
    /// leave out those for which `matters` is false.
    pub fn search(&self, wanted: &str, matters: impl Fn(usize) -> bool, mut found: impl FnMut(usize)) {
        let finder = memmem::Finder::new(wanted);
        let (mut number, mut at) = (0, 0);
        // A text with a newline could match across two texts, so it matches nothing.
        while let Some(place) = finder.find(&self.bytes[at..]).filter(|_| !wanted.contains('\n')) {
            let place = at + place;
            // The match is probably in one of the next texts. If not, use a binary search.
            let near = self.starts[number..].iter().take(8).position(|start| *start as usize > place);
            number = match near {
                Some(ahead) => number + ahead - 1,
                None => self.starts.partition_point(|start| *start as usize <= place) - 1,
            };
            found(number);
            let Some(next) = (number + 1..self.starts.len()).find(|next| matters(*next)) else { break };
            (number, at) = (next, self.starts[next] as usize);
        }
    }
}
