//! The public names of the agent for Rust.

mod items;

use items::{describe, implemented, is_public, is_shown};

use std::path::Path;
use syn::{Item, ItemStruct, UseTree};
use testkit::pins::{Facts, assert_breaks, assert_grows, check};

/// Reads a source file, so that a test can change the text.
type Read<'a> = &'a dyn Fn(&Path) -> String;

/// Products write these as literals, so a new field breaks them.
const LITERALS: [&str; 4] = ["Product", "Now", "LicenseCount", "DeviceMember"];

fn is_literal(of: &ItemStruct) -> bool {
    LITERALS.iter().any(|name| of.ident == name)
}

/// The items of a module and of those in it, with the path at which users find each, unless it is private.
fn collect(file: &Path, folder: &Path, path: Option<&str>, read: Read, all: &mut Vec<(Option<String>, Item)>) {
    for item in syn::parse_file(&read(file)).unwrap().items {
        match &item {
            Item::Mod(module) if module.content.is_none() && is_shown(&module.attrs) => {
                let inner = folder.join(module.ident.to_string());
                let file = [inner.with_extension("rs"), inner.join("mod.rs")].into_iter().find(|file| file.exists());
                let path = path.filter(|_| is_public(&module.vis, &[])).map(|path| format!("{path}{}::", module.ident));
                collect(&file.unwrap(), &inner, path.as_deref(), read, all);
            }
            _ => all.push((path.map(str::to_owned), item)),
        }
    }
}

fn used(tree: &UseTree) -> Vec<String> {
    match tree {
        UseTree::Path(path) if matches!(*path.tree, UseTree::Glob(_)) => vec![format!("all of {}", path.ident)],
        UseTree::Path(path) => used(&path.tree),
        UseTree::Name(name) => vec![name.ident.to_string()],
        UseTree::Rename(name) => vec![name.rename.to_string()],
        UseTree::Group(group) => group.items.iter().flat_map(used).collect(),
        UseTree::Glob(_) => Vec::new(),
    }
}

fn facts(read: Read) -> Facts {
    let mut facts = Facts::new();
    for (krate, folder) in [("agent::", Path::new("src/agent")), ("client::", Path::new("src/sdk/rust"))] {
        let (mut all, mut exported) = (Vec::new(), Vec::new());
        collect(&folder.join("lib.rs"), folder, Some(krate), read, &mut all);
        for (path, item) in &all {
            if let (Some(path), Item::Use(of)) = (path, item)
                && is_public(&of.vis, &of.attrs)
            {
                exported.extend(used(&of.tree).into_iter().map(|name| (path, name)));
            }
        }
        facts.extend(exported.iter().map(|(path, name)| format!("{path}{name}")));
        for (path, (name, mut own)) in all.iter().filter_map(|(path, item)| Some((path, describe(item, is_literal)?))) {
            own.extend(all.iter().flat_map(|(_, item)| implemented(item, &name)));
            let again = exported.iter().find(|(_, other)| *other == name).map(|(path, _)| *path);
            if let Some(path) = path.as_ref().or(again) {
                facts.extend(own.iter().map(|fact| format!("{path}{name}{fact}")));
            }
        }
    }
    facts
}

fn source(file: &Path) -> String {
    std::fs::read_to_string(file).unwrap()
}

#[test]
fn the_agent_for_rust_only_grows() {
    check("sdk-rust.txt", &facts(&source));
}

#[test]
fn a_changed_agent_for_rust_is_noticed() {
    let before = facts(&source);
    let after = |from: &str, to: &str| facts(&|file| source(file).replace(from, to));
    assert_breaks(&before, &after("pub fn exists(", "fn exists("), "gone: client::Client::exists");
    assert_breaks(&before, &after("pub fn exists(", "pub fn exists(new: u8, "), "gone: client::Client::exists");
    assert_breaks(&before, &after("pub use trust::RootPin;", ""), "gone: agent::RootPin");
    assert_breaks(&before, &after("pub struct Product {", "pub struct Product { pub new: u8,"), "Product needs new");
    assert_grows(&before, &after("pub struct Status {", "pub struct Status { pub new: u8,"));
}
