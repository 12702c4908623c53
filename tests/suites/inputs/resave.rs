//! Any ordinary way to save an input again gives the clean result, or an error that names the cause.

use super::certificates::Files;
use config::Config;
use documents::{Digest, SyncResponse, Unverified};
use pki::bundle;
use pki::registration::RegistrationCode;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

/// As PowerShell 5 writes with `>`.
pub fn powershell(text: &str) -> Vec<u8> {
    format!("\u{feff}{}\r\n", text.replace('\n', "\r\n")).encode_utf16().flat_map(u16::to_le_bytes).collect()
}

pub fn wrapped(text: &str, width: usize) -> String {
    text.chars().collect::<Vec<_>>().chunks(width).map(String::from_iter).collect::<Vec<_>>().join("\n")
}

struct Editor(StdRng);

impl Editor {
    fn pick<'a>(&mut self, of: &[&'a str]) -> &'a str {
        of[self.0.random_range(..of.len())]
    }

    /// The file, and the cause for which it must be refused.
    fn save(&mut self, text: &str) -> (Vec<u8>, Option<&'static str>) {
        let end = [self.pick(&["", "", " ", "\t", "\u{a0}"]), self.pick(&["\n", "\r\n", "\r", "\r\r\n"])].concat();
        let text = [self.pick(&["", "\n"]), text.trim_end(), self.pick(&["", "\n", "\n\n", "\n \n", "\n\u{1a}"])];
        let text = text.concat().replace('\n', &end);
        let marked = [self.pick(&["", "\u{feff}"]), &text].concat();
        let units: Vec<u16> = format!("\u{feff}{text}").encode_utf16().collect();
        match self.0.random_range(..8_u8) {
            0 | 1 => (units.iter().flat_map(|unit| unit.to_le_bytes()).collect(), None),
            2 => (units.iter().flat_map(|unit| unit.to_be_bytes()).collect(), None),
            3 => (units[1..].iter().flat_map(|unit| unit.to_le_bytes()).collect(), Some("plain text in UTF-8")),
            4 if text.contains('ü') => {
                (text.chars().map(|c| u8::try_from(c).unwrap()).collect(), Some("save the file as UTF-8"))
            }
            _ => (marked.into(), None),
        }
    }

    fn paste(&mut self, value: &str) -> String {
        let quote = self.pick(&["", "\"", "'", "\u{201d}", "\u{200e}"]);
        let gap = self.pick(&["", " ", "\r\n", "\u{a0}", "\u{200b}"]);
        let value = wrapped(value, self.0.random_range(2..40)).replace('\n', gap);
        format!("{gap}{quote}{}{quote}{gap}", value.replace('-', self.pick(&["-", "\u{2013}", "\u{2011}"])))
    }

    #[track_caller]
    fn check<T: PartialEq + std::fmt::Debug, E: std::fmt::Display>(
        &mut self,
        text: &str,
        clean: &T,
        read: impl Fn(&[u8]) -> Result<T, E>,
    ) {
        let (file, cause) = self.save(text);
        match (read(&file).map_err(|error| error.to_string()), cause) {
            (Ok(found), None) if found == *clean => {}
            (Err(said), Some(cause)) if said.contains(cause) => {}
            other => panic!("{other:?} for {}", file.escape_ascii()),
        }
    }
}

#[test]
fn any_resaved_input_gives_the_clean_result_or_the_cause() {
    let seed = std::env::var("LICRAFT_INPUTS_SEED").map_or(1, |seed| seed.parse().unwrap());
    println!("seed {seed}");
    let (mut editor, files) = (Editor(StdRng::seed_from_u64(seed)), Files::new());
    let (response, chain) = (testkit::response::forged_response("Müller"), files.chain());
    let (code, token) = (RegistrationCode::generate(), "Ab-cD_0123456789-xyz");
    let mut blocks = ["leaf.pem", "issuing.pem", "root.pem", "leaf.key"].map(|name| files.text(name));
    for _ in 0..if testkit::all() { 5_000 } else { 200 } {
        let secret = editor.pick(&["correct  horse", "\"Grün\" #1", "-"]).repeat(2);
        editor.check(&secret, &secret, |file| input::secret::line(file).map(|secret| secret.to_string()));

        editor.check("# Zürich\nname = \"a\"\naddress = \"10.0.0.5\"", &"a".to_owned(), |file| {
            let path = files.0.path().join("node.toml");
            std::fs::write(&path, file).unwrap();
            Config::load(&path).map(|config| config.name)
        });

        let mailed = wrapped(&response, editor.0.random_range(40..999));
        let mailed = mailed.replace('\n', editor.pick(&["\n", "\n ", "\n> ", "\n\n"]));
        editor.check(&mailed, &"Müller".to_owned(), |file| {
            Unverified::parse(file).and_then(|document| document.claims::<SyncResponse>()).map(|body| body.account)
        });

        blocks.swap(0, editor.0.random_range(..4_usize));
        let pem = blocks.join(editor.pick(&["", "Bag Attributes\n", "\n"]));
        let pem = pem.replace('\n', editor.pick(&["\n", "", " ", "\n    "]));
        editor.check(&pem, &chain, |file| bundle::identity(file, None, "").map(|identity| identity.chain));

        let old = ["SERVER a\nFEATURE b 5", editor.pick(&["", "\n"])].concat();
        if let (file, None) = editor.save(&old) {
            let known = Digest::of(old.replace('\n', editor.pick(&["\n", "\r\n"])).as_bytes());
            let others = Digest::of_other_spellings(&file);
            assert!(Digest::of(&file) == known || others.contains(&known), "{}", file.escape_ascii());
            assert!(others.len() < input::text::MAX_SPELLINGS);
        }

        assert_eq!(RegistrationCode::parse(&editor.paste(&code.to_string().to_lowercase())).unwrap(), code);
        assert_eq!(input::typed::token(&editor.paste(token)), token);
        let shown = format!("SHA256:{}", pki::ca::fingerprint(&chain[0]));
        assert_eq!(editor.paste(&shown).parse::<Digest>(), Ok(Digest::of(&chain[0])));
    }
}
