//! Stored types only gain fields and variants at their end. The types of each data version are in `tests/data/golden`.

use super::golden::golden_of_version;
use license::{DATA_VERSION, OLDEST_DATA_VERSION};
use quote::ToTokens;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use syn::{Attribute, Fields, Item, Type};

/// The crates with types in the format of `store/format.rs`.
const CRATES: [(&str, &str); 3] = [("cluster", "backup"), ("base", "license"), ("cluster", "store")];

/// By name: the types of the fields, or the variants.
type Types = BTreeMap<String, Vec<String>>;

/// The pinned types of a data version. Only the newest version can be written from the types of `now`.
fn golden(version: u64, now: &Types) -> Types {
    let bytes = golden_of_version("types", version, "txt", || {
        assert_eq!(version, DATA_VERSION, "the types of an earlier version cannot be written again");
        let line = |(name, parts): (&String, &Vec<String>)| format!("{name}: {}\n", parts.join("; "));
        now.iter().map(line).collect::<String>().into_bytes()
    });
    read(&String::from_utf8(bytes).unwrap())
}

fn sources(folder: &Path, found: &mut Vec<PathBuf>) {
    for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        match path.is_dir() {
            true => sources(&path, found),
            false if path.extension().is_some_and(|extension| extension == "rs") => found.push(path),
            false => {}
        }
    }
}

fn has(attributes: &[Attribute], path: &str, word: &str) -> bool {
    let lists = attributes.iter().filter(|attribute| attribute.path().is_ident(path));
    lists.filter_map(|attribute| attribute.meta.require_list().ok()).any(|list| list.tokens.to_string().contains(word))
}

/// The module in which a type is declared is no part of the format.
fn unqualified(name: &str) -> String {
    name.replace("super::", "").replace("crate::", "").replace("std::collections::", "")
}

fn named(kind: &Type) -> String {
    // Without the spaces that the tokens have.
    let name = unqualified(&kind.to_token_stream().to_string().replace(' ', ""));
    // These types are stored in the same way.
    match (name.strip_circumfix("Rare<", '>'), name.as_str()) {
        (Some(item), _) => format!("Box<[{item}]>"),
        (_, "SmolStr") => "String".into(),
        (_, "Subjects") => "Vec<Subject>".into(),
        _ => name.replace("Arc<Vec<Device>>", "Arc<[Device]>"),
    }
}

/// The types of the fields, without those of the next version and those that are not stored.
fn fields(fields: &Fields) -> Vec<String> {
    let skipped =
        |field: &syn::Field| field.attrs.iter().any(|a| a.meta.to_token_stream().to_string() == "serde (skip)");
    fields
        .iter()
        .filter(|field| !has(&field.attrs, "cfg", "next") && !skipped(field))
        .map(|field| named(&field.ty))
        .collect()
}

fn types() -> Types {
    let mut found = Types::new();
    for (group, name) in CRATES {
        let mut files = Vec::new();
        sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src").join(group).join(name), &mut files);
        for file in files {
            for item in syn::parse_file(&std::fs::read_to_string(&file).unwrap()).unwrap().items {
                let item = match item {
                    // It declares one enum.
                    Item::Macro(call) if call.mac.path.is_ident("values") => syn::parse2(call.mac.tokens).unwrap(),
                    item => item,
                };
                match item {
                    // `Policy` derives only its reader.
                    Item::Struct(item) if has(&item.attrs, "derive", "Serialize") || item.ident == "Policy" => {
                        found.insert(format!("{name}::{}", item.ident), fields(&item.fields));
                    }
                    Item::Enum(item) if has(&item.attrs, "derive", "Serialize") => {
                        let whole = format!("{name}::{}", item.ident);
                        let variants = item.variants.iter().filter(|variant| !has(&variant.attrs, "cfg", "next"));
                        for variant in variants.clone().filter(|variant| !matches!(variant.fields, Fields::Unit)) {
                            found.insert(format!("{whole}::{}", variant.ident), fields(&variant.fields));
                        }
                        found.insert(whole, variants.map(|variant| variant.ident.to_string()).collect());
                    }
                    _ => {}
                }
            }
        }
    }
    found
}

fn read(text: &str) -> Types {
    let parts = |line: &str| {
        let (name, parts) = line.split_once(": ").unwrap();
        (name.to_owned(), parts.split("; ").filter(|part| !part.is_empty()).map(unqualified).collect())
    };
    text.lines().map(parts).collect()
}

#[test]
fn stored_types_grow_only_at_their_end_and_with_a_new_data_version() {
    let now = types();
    for version in 1..=DATA_VERSION {
        for (name, before) in golden(version, &now) {
            let parts = now.get(&name).unwrap_or_else(|| panic!("{name} is stored, and is gone"));
            assert!(parts.starts_with(&before), "{name} has changed other than at its end");
        }
    }
    assert!(
        golden(DATA_VERSION, &now) == now,
        "a stored type has grown: increase DATA_VERSION if it was released (src/base/license/version.rs), name what is new in \
         Command::is_new, and regenerate the golden files as docs/extending.md says"
    );
}

#[test]
fn each_new_command_waits_for_the_upgrade() {
    let now = types();
    let released = golden(OLDEST_DATA_VERSION, &now)["license::Command"].len();
    let is_new = include_str!("../../../src/base/license/command/version.rs");
    for command in &now["license::Command"][released..] {
        assert!(is_new.contains(&format!("Self::{command} ")), "name {command} in Command::is_new");
    }
}

#[test]
fn the_test_sees_the_types() {
    let types = types();
    assert_eq!(types["license::Term"], ["u64", "Millis", "Option<Millis>", "Billing", "u64"]);
    assert_eq!(types["license::Command::DeleteUser"], ["String"]);
    assert!(types["license::Command"].iter().all(|variant| variant != "NoteUser"), "it is of the next version");
    assert_eq!(types["license::EventValues::TokenRevoked"], ["TokenId"]);
    assert!(types.len() > 100);
}
