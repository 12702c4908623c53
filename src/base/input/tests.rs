use super::*;
use std::assert_matches;
use std::path::Path;

#[test]
fn a_file_that_cannot_be_used_gets_its_cause() {
    let said = |bytes: &[u8]| secret::line(bytes).unwrap_err().to_string();
    // An archive, a certificate, UTF-16 without its mark, and UTF-32.
    for file in [&b"PK\x03\x04\x0a\0"[..], b"\x30\x82\x01\x00", b"a\0b\0", b"\0a\0b", b"\xff\xfe\0\0a\0\0\0"] {
        assert_matches!(secret::line(file), Err(Unusable::NotText), "{}", file.escape_ascii());
    }
    // A code page, also after a mark, and UTF-16 with half a character or half a surrogate pair.
    for file in [&b"\r\nM\xfcller"[..], b"\xef\xbb\xbf\n\xfc", b"\xff\xfe\n\0a", b"\xfe\xff\0\n\xd8\0\0a"] {
        assert_eq!(said(file), "line 2 has a character that is not valid Unicode; save the file as UTF-8");
    }
    assert!(said(b"ann\n\nsecret\n").starts_with("it has 2 lines"));
    assert_matches!(file::stream(std::io::repeat(b'a'), 9), Err(Unusable::TooLarge(9)));
    assert_eq!(file::stream(&b"123"[..], 3).unwrap(), b"123");
    assert!(file::secret(Path::new("/")).unwrap_err().to_string().starts_with("this is a directory"));
}

#[test]
fn only_what_is_around_the_lines_is_removed() {
    let text = "\u{feff}a \u{feff}b \r\r\n\r\n\u{feff}  c\t\rd\n \n\u{1a}";
    assert_eq!(text::decode(text.as_bytes()).unwrap(), "a \u{feff}b\n\n  c\nd");
    assert_eq!(text::decode(b"\xff\xfe\xfc\0\r\0\n\0").unwrap(), "ü");
    assert_eq!(text::decode(b"\xfe\xff\0\xfc\0\r\0\n").unwrap(), "ü");
    assert_eq!(*secret::line(b"\n \"a  b\" \n\n").unwrap(), "\"a  b\"");
    assert_eq!(text::signed(b"> {\"a\r\n> b\": \r\n> 1}").unwrap(), "{\"ab\":1}");
    assert_eq!(text::spellings(b"\0\r\n\0"), [b"\0\r\n\0"]);
    assert_eq!(text::spellings(b"\xfc\r\n"), [&b"\xfc\r\n"[..], b"\xfc\n"]);
}

#[test]
fn a_damaged_block_is_never_skipped() {
    let one = "-----BEGIN CERTIFICATE-----\nMIIA\nAA==\n-----END CERTIFICATE-----\n";
    for layout in [one.replace('\n', ""), one.replace('\n', "\r\n"), one.replace('\n', "\n    ")] {
        let blocks = pem::blocks(format!("\u{feff}CN=FRONT-END CA\n{layout}\u{feff}{layout}").as_bytes()).unwrap();
        assert_eq!(blocks.len(), 2, "{layout}");
        assert!(blocks.iter().all(|block| block.label == "CERTIFICATE" && *block.der == [0x30, 0x82, 0, 0]));
    }
    for (old, new) in [("BEGIN", ""), ("END", ""), ("M", ""), ("-----", "\u{2014}\u{2013}"), ("\n", "\n\n")] {
        for last in ["", one] {
            let error = pem::blocks(format!("{one}{}{last}", one.replace(old, new)).as_bytes()).err();
            assert_matches!(error, Some(Unusable::Pem(_)), "{old:?} became {new:?}");
        }
    }
    let utf16: Vec<u8> = format!("\u{feff}{one}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for parts in [[&utf16, one.as_bytes()], [one.as_bytes(), &utf16]] {
        assert!(pem::blocks(&parts.concat()).is_err());
    }
}

#[test]
fn pasted_values_are_read() {
    assert_eq!(typed::token(" \u{201c}aB\u{2011}c\r\n_d\u{201d}\u{200b}"), "aB-c_d");
    assert_eq!(typed::code("'123 456'"), "123456");
    for (before, between) in [("sha256:", ":"), ("SHA256 Fingerprint=", ":"), ("\u{200e}", " "), ("SHA-256: ", "-")] {
        assert_eq!(typed::fingerprint(&format!("{before}{}", ["B3"; 32].join(between))), Some([0xb3; 32]));
    }
    assert_eq!(typed::fingerprint(&"b3".repeat(20)), None);
}

#[cfg(feature = "names")]
#[test]
fn a_twin_is_refused_unless_it_exists() {
    for twin in ["MÜLLER AG", "Mu\u{308}ller AG", "Müller\u{a0}AG", "Mül\u{200b}ler  AG", "\u{ff2d}üller AG"] {
        assert!(name::distinct("account", twin, ["Müller AG"]).unwrap_err().contains("\"Müller AG\""));
        name::distinct("account", twin, ["Müller AG", twin]).unwrap();
    }
    assert!(!name::same("Muller", "Müller"));
}

#[test]
fn a_shell_reads_each_word_as_it_was() {
    for value in ["US$Fund", "$(echo x)", "`echo x`", "O'Neil \"A\" \\", "", "~", "*", "#1", "a;b", "[::1]", "日本"] {
        let script = format!("printf '%s|' {} end", shell::word(value));
        let output = std::process::Command::new("sh").args(["-c", &script]).output().unwrap();
        assert_eq!(String::from_utf8(output.stdout).unwrap(), format!("{value}|end|"));
    }
}

#[test]
fn a_signed_file_that_is_cut_anywhere_is_incomplete() {
    let whole = r#"{"payload":"a\"}","proofs":[{"b":"{"}],"signature":"c"}"#;
    let utf16: Vec<u8> = format!("\u{feff}{whole}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (file, unit) in [(whole.as_bytes(), 1), (utf16.as_slice(), 2)] {
        assert_eq!(text::signed(file).unwrap(), whole);
        for length in (4..file.len()).step_by(unit) {
            assert!(text::signed(&file[..length]).unwrap_err().to_string().contains("incomplete"), "{length}");
        }
    }
}

#[test]
fn an_idempotency_key_is_found_bare_and_quoted() {
    for (bare, quoted) in [("k1", r#""k1""#), (r#"a"b\"#, r#""a\"b\\""#)] {
        assert_eq!([bare, quoted].map(idempotency::key), [bare, bare]);
        assert_eq!(idempotency::spellings(bare), [bare, quoted]);
        assert_eq!(idempotency::spellings(quoted), [quoted, bare]);
    }
}

#[test]
fn stored_pem_opens_in_each_layout_that_was_accepted() {
    let clean = "-----BEGIN CERTIFICATE-----\nAAEC\nAw==\n-----END CERTIFICATE-----\n".repeat(2);
    for text in [
        clean.replace('\n', "\\r\\n"),
        clean.replace('\n', "\n\n"),
        clean.replace('\n', "\n> "),
        clean.replace("-----", "\u{2014}\u{2013}"),
        clean.replace("-----", "\u{2014}-"),
    ] {
        let blocks = pem::blocks(pem::stored(&text).as_bytes()).unwrap();
        let found: Vec<_> = blocks.iter().map(|block| (block.label.as_str(), block.der.as_slice())).collect();
        assert_eq!(found, [("CERTIFICATE", &[0, 1, 2, 3][..]); 2], "{text}");
    }
}
