//! The subjects of the crate `license` keep the order that its `lib.rs` states.

use super::architecture::sources;
use super::top;
use quote::ToTokens;
use std::collections::BTreeSet;
use syn::{ImplItem, Item};

/// What the records and questions of a subject use of a later one. `lib.rs` has the reasons.
const EXCEPTIONS: [(&str, &str); 4] =
    [("accounts", "synchronization"), ("history", "accounts"), ("products", "seats"), ("terms", "synchronization")];
/// The modules that name every subject.
const FRAME: [&str; 5] = ["state", "command", "messages", "frozen", "former"];

struct File {
    /// Within the crate, as in `pools/supply.rs`.
    path: String,
    subject: String,
    items: Vec<Item>,
}

impl File {
    /// The tokens with spaces between them, so that a comment cannot match.
    fn code(&self) -> String {
        self.items.iter().map(|item| format!("{} ", item.to_token_stream())).collect()
    }

    fn has_effects(&self) -> bool {
        self.path.ends_with("/apply.rs") || self.path.contains("/apply/")
    }

    fn methods_of(&self, name: &str) -> Vec<&syn::ImplItemFn> {
        let blocks = self.items.iter().filter_map(|item| if let Item::Impl(block) = item { Some(block) } else { None });
        let own = blocks.filter(|block| block.self_ty.to_token_stream().to_string().split(' ').next() == Some(name));
        let items = own.flat_map(|block| &block.items);
        items.filter_map(|item| if let ImplItem::Fn(method) = item { Some(method) } else { None }).collect()
    }

    /// The first segments of its paths from the root of the crate.
    fn named_modules(&self) -> Vec<String> {
        self.code().split("crate :: ").skip(1).map(|path| path.split(' ').next().unwrap().to_owned()).collect()
    }
}

fn files() -> Vec<File> {
    let directory = top().join("src/base/license");
    let paths = sources(&directory).into_iter().filter(|path| path.exists() && !path.ends_with("lib.rs"));
    let read = paths.map(|path| {
        let items = syn::parse_file(&std::fs::read_to_string(&path).unwrap()).unwrap().items;
        let path = path.strip_prefix(&directory).unwrap().to_str().unwrap().to_owned();
        File { subject: path.split(['/', '.']).next().unwrap().to_owned(), path, items }
    });
    read.collect()
}

fn subjects() -> Vec<String> {
    let root = std::fs::read_to_string(top().join("src/base/license/lib.rs")).unwrap();
    root.lines()
        .filter_map(|line| Some(line.trim_start_matches("pub ").strip_circumfix("mod ", ';')?.to_owned()))
        .collect()
}

#[test]
fn records_and_questions_use_only_earlier_subjects() {
    let (files, subjects) = (files(), subjects());
    let position = |subject: &str| subjects.iter().position(|known| known == subject).unwrap();
    let questions = files.iter().flat_map(|file| {
        file.methods_of("State").into_iter().map(|method| (method.sig.ident.to_string(), file.subject.clone()))
    });
    let questions: Vec<_> = questions.collect();
    let mut upward = BTreeSet::new();
    for file in files.iter().filter(|file| !file.has_effects() && !FRAME.contains(&file.subject.as_str())) {
        let own: String = file.methods_of("State").iter().map(|method| method.to_token_stream().to_string()).collect();
        let code = file.code();
        let is_asked =
            |name: &str| own.contains(&format!("self . {name} (")) || code.contains(&format!("state . {name} ("));
        let asked = questions.iter().filter(|(name, _)| is_asked(name)).map(|(_, subject)| subject.clone());
        for used in asked.chain(file.named_modules()).filter(|used| used != "frozen") {
            if position(&used) > position(&file.subject) {
                upward.insert((file.subject.clone(), used));
            }
        }
    }
    assert_eq!(upward, EXCEPTIONS.map(|(from, to)| (from.to_owned(), to.to_owned())).into());
}

#[test]
fn each_import_names_its_subject_and_its_items() {
    let subjects = subjects();
    for file in files() {
        for module in file.named_modules() {
            assert!(subjects.contains(&module), "{} takes `{module}` from lib.rs", file.path);
        }
        let mut imports = file.items.iter().filter(|item| matches!(item, Item::Use(_)));
        assert!(imports.all(|item| !item.to_token_stream().to_string().contains('*')), "{} has a glob", file.path);
    }
}

#[test]
fn effects_are_only_in_the_apply_module_of_a_subject() {
    for file in files().iter().filter(|file| !file.has_effects() && !["dispatch", "frozen"].contains(&&*file.subject)) {
        assert!(file.methods_of("Apply").is_empty(), "{} has effects", file.path);
    }
}

#[test]
fn only_the_supply_of_a_pool_reads_when_its_terms_end() {
    let others = files().into_iter().filter(|file| !["terms", "frozen", "former"].contains(&&*file.subject));
    let readers = others.filter(|file| file.code().contains("term . end"));
    assert_eq!(readers.map(|file| file.path).collect::<Vec<_>>(), ["pools/supply.rs"]);
}

#[test]
fn no_rule_uses_the_door_or_asks_for_a_version() {
    for file in files().iter().filter(|file| file.subject != "former") {
        assert!(!file.named_modules().contains(&"former".into()), "{} uses `former`", file.path);
        let may_ask = ["version.rs", "command/version.rs", "server/apply/mod.rs"].contains(&&*file.path);
        assert!(may_ask || !file.code().contains(". data_version"), "{} must ask `is_upgraded`", file.path);
    }
}
