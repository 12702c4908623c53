//! Distinguished names (RFC 4514), also with the spaces and quotes that people and older tools write.

/// Equal for all spellings of one name. Each part is a sorted list of attributes with their values.
#[derive(Debug, PartialEq, Eq)]
pub struct Dn(Vec<Vec<(String, String)>>);

impl Dn {
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let part = |part: &str| {
            let mut pairs = split(part, &['+']).into_iter().map(pair).collect::<Option<Vec<_>>>()?;
            pairs.sort();
            Some(pairs)
        };
        split(text, &[',', ';']).into_iter().map(part).collect::<Option<_>>().map(Self)
    }

    /// Whether the entry is below `cn=compat`, where FreeIPA mirrors its users for older clients.
    pub(super) fn is_in_compat_tree(&self) -> bool {
        self.0.iter().skip(1).flatten().any(|(name, value)| name == "cn" && value == "compat")
    }

    /// The labels of its domain, as `corp` and `example`.
    pub(super) fn domain(&self) -> Vec<&str> {
        self.0.iter().flatten().filter(|(name, _)| name == "dc").map(|(_, label)| label.as_str()).collect()
    }
}

/// Splits where a separator is neither escaped nor quoted.
fn split<'a>(text: &'a str, separators: &[char]) -> Vec<&'a str> {
    let (mut escaped, mut quoted) = (false, false);
    let separates = |c: char| {
        let plain = !escaped;
        escaped = plain && c == '\\';
        quoted ^= plain && c == '"';
        plain && !quoted && separators.contains(&c)
    };
    text.split(separates).collect()
}

fn pair(text: &str) -> Option<(String, String)> {
    let (name, value) = text.split_once('=')?;
    let (name, mut rest, mut bytes) = (name.trim().to_lowercase(), value.bytes(), Vec::new());
    let digit = |byte: u8| u8::try_from(char::from(byte).to_digit(16)?).ok();
    while let Some(byte) = rest.next() {
        match byte {
            b'"' => {}
            b'\\' => {
                let next = rest.next()?;
                bytes.push(if let Some(high) = digit(next) { high * 16 + digit(rest.next()?)? } else { next });
            }
            _ => bytes.push(byte),
        }
    }
    let value = String::from_utf8(bytes).ok()?.to_lowercase();
    let words: Vec<_> = value.split(' ').filter(|word| !word.is_empty()).collect();
    let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '.'));
    is_name.then(|| (name, words.join(" ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_one_name_are_equal_and_other_names_are_not() {
        for (a, b, same) in [
            ("CN=a, OU=b, DC=c", "cn=a,ou=b,dc=c", true),
            ("cn = A  b ; o=c", "cn=a b,o=c", true),
            (r"CN=Sales\, East,o=c", r"cn=sales\2C east,o=c", true),
            (r#"CN="Sales, East",o=c"#, r"cn=sales\, east,o=c", true),
            ("cn=BÜRO,o=c", r"cn=B\C3\BCro,o=c", true),
            ("cn=a+ou=b,o=c", "ou=b + cn=a,o=c", true),
            (r"cn=a\\,o=c", r"cn=a\5c, o=c", true),
            (r"cn=a\,ou=b,o=c", "cn=a,ou=b,o=c", false),
            ("cn=a+ou=b,o=c", "cn=a,ou=b,o=c", false),
            ("cn=a b,o=c", "cn=ab,o=c", false),
        ] {
            assert_eq!(Dn::parse(a).zip(Dn::parse(b)).map(|(a, b)| a == b), Some(same), "{a}");
        }
        for wrong in ["", "buyers", "cn=Sales, East,o=c", r"cn=a\", r"cn=\ff", "=a"] {
            assert_eq!(Dn::parse(wrong), None, "{wrong}");
        }
    }
}
