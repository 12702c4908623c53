//! The code by which a license file names its machine. `proto/license-file.md` defines it.

use crate::sha256;

/// The bytes that tell machines apart. Two more reveal a typing error.
const IDENTITY_BYTES: usize = 8;
const CODE_BYTES: usize = IDENTITY_BYTES + 2;

/// In place of a code, in the files of a test root.
pub const ANY: &str = "any";

/// The code of the machine with this ID, which is in hexadecimal digits.
#[must_use]
pub fn of(machine_id: &str) -> String {
    let hash = sha256(format!("licraft machine code\n{}", machine_id.to_ascii_lowercase()).as_bytes());
    with_check(&hash[..IDENTITY_BYTES])
}

/// A code as people type or paste it, in its usual spelling. `None` if it is no code, or has a typing error.
#[must_use]
pub fn parse(typed: &str) -> Option<String> {
    let bytes: [u8; CODE_BYTES] = hex::FromHex::from_hex(input::typed::code(typed)).ok()?;
    let code = with_check(&bytes[..IDENTITY_BYTES]);
    (code == spell(&bytes)).then_some(code)
}

fn with_check(identity: &[u8]) -> String {
    spell(&[identity, &sha256(identity)].concat()[..CODE_BYTES])
}

fn spell(bytes: &[u8]) -> String {
    Vec::from_iter(bytes.chunks(2).map(hex::encode_upper)).join("-")
}

#[cfg(test)]
mod tests {
    use super::*;

    const CODE: &str = "B028-6D58-B9E5-B52B-CF9C";

    #[test]
    fn the_code_is_that_of_the_specification() {
        assert_eq!(of("5F0C1A7E9B2D4C68A3E1F7B04D6C8E92"), CODE);
    }

    #[test]
    fn any_spelling_is_read_but_no_wrong_digit() {
        assert_eq!(parse(&format!(" {} ", CODE.to_lowercase().replace('-', " "))).as_deref(), Some(CODE));
        for (at, _) in CODE.match_indices(|letter| letter != '-') {
            let mut wrong = CODE.to_owned();
            wrong.replace_range(at..=at, if CODE[at..].starts_with('0') { "1" } else { "0" });
            assert_eq!(parse(&wrong), None, "{wrong}");
        }
        assert_eq!(parse(ANY), None);
    }
}
