//! The public names of the agent for Rust, and what the root crate exports.

use quote::ToTokens;
use std::path::Path;
use syn::{Attribute, Fields, FnArg, ImplItem, Item, Signature, UseTree, Visibility};
use testkit::pins::{Facts, assert_breaks, assert_grows, check};

/// The exports of release 0.1, and their methods that are not generic.
#[allow(unused, reason = "it is enough that this compiles")]
fn exports() {
    use licraft::agent;
    include!("../golden/0.1/exports.rs");
}

/// Products write these as literals, so a new field breaks them.
const LITERALS: [&str; 4] = ["Product", "Now", "LicenseCount", "DeviceMember"];

type Read<'a> = &'a dyn Fn(&Path) -> String;

fn text(tokens: impl ToTokens) -> String {
    let text = tokens.to_token_stream().to_string();
    let tight = [(" :: ", "::"), (" < ", "<"), (" >", ">"), (" ,", ","), ("& ", "&")];
    tight.iter().fold(text, |text, (from, to)| text.replace(from, to))
}

/// For all users: not hidden, and not only for tests or for our load generator.
fn is_shown(attributes: &[Attribute]) -> bool {
    let lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    !lists.map(|list| text(&list.tokens)).any(|list| ["hidden", "test", "feature = \"simulation\""].contains(&&*list))
}

fn is_public(visibility: &Visibility, attributes: &[Attribute]) -> bool {
    matches!(visibility, Visibility::Public(_)) && is_shown(attributes)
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

/// Without the names of the parameters, which callers do not see.
fn signature(of: &Signature) -> String {
    let inputs = of.inputs.iter().map(|input| match input {
        FnArg::Receiver(receiver) => text(&receiver.ty),
        FnArg::Typed(typed) => text(&typed.ty),
    });
    let inputs = inputs.collect::<Vec<_>>().join(", ");
    format!("{} fn{}({inputs}) {}", text(of.asyncness), text(&of.generics), text(&of.output)).trim().to_owned()
}

fn derived(attributes: &[Attribute]) -> Vec<String> {
    let lists = attributes.iter().filter(|attribute| attribute.path().is_ident("derive"));
    let lists: Vec<_> = lists.map(|list| text(&list.meta.require_list().unwrap().tokens)).collect();
    lists.iter().flat_map(|list| list.split(", ")).map(|name| format!(": is {name}")).collect()
}

fn fields(of: &Fields, variant: bool, closed: bool) -> Vec<String> {
    let mut found = vec![String::new()];
    for (n, field) in of.iter().enumerate() {
        let name = field.ident.as_ref().map_or(n.to_string(), ToString::to_string);
        found.extend((variant || is_public(&field.vis, &field.attrs)).then(|| format!(".{name}: {}", text(&field.ty))));
        found.extend(closed.then(|| format!(" needs {name}")));
    }
    found
}

/// The name of a public item, and the facts that follow it.
fn describe(item: &Item) -> Option<(String, Vec<String>)> {
    let (visibility, attributes, name, mut facts) = match item {
        Item::Fn(of) => (&of.vis, &of.attrs, &of.sig.ident, vec![format!(": {}", signature(&of.sig))]),
        Item::Const(of) => (&of.vis, &of.attrs, &of.ident, vec![format!(": {}", text(&of.ty))]),
        Item::Type(of) => (&of.vis, &of.attrs, &of.ident, vec![format!(" = {}", text(&of.ty))]),
        Item::Trait(of) => (&of.vis, &of.attrs, &of.ident, vec![String::new()]),
        Item::Struct(of) => {
            (&of.vis, &of.attrs, &of.ident, fields(&of.fields, false, LITERALS.iter().any(|name| of.ident == name)))
        }
        Item::Enum(of) => {
            let variants = of.variants.iter().flat_map(|variant| {
                fields(&variant.fields, true, true).into_iter().map(|fact| format!("::{}{fact}", variant.ident))
            });
            (&of.vis, &of.attrs, &of.ident, variants.collect())
        }
        _ => return None,
    };
    facts.extend(derived(attributes));
    is_public(visibility, attributes).then(|| (name.to_string(), facts))
}

/// What the blocks `impl` add to a type.
fn implemented(item: &Item, name: &str) -> Vec<String> {
    let Item::Impl(block) = item else { return Vec::new() };
    if text(&block.self_ty).split('<').next() != Some(name) || !is_shown(&block.attrs) {
        return Vec::new();
    }
    if let Some((_, of, _)) = &block.trait_ {
        return vec![format!(": is {}", text(of.segments.last()))];
    }
    let inner = block.items.iter().filter_map(|inner| match inner {
        ImplItem::Fn(of) if is_public(&of.vis, &of.attrs) => {
            Some(format!("::{}: {}", of.sig.ident, signature(&of.sig)))
        }
        ImplItem::Const(of) if is_public(&of.vis, &of.attrs) => Some(format!("::{}: {}", of.ident, text(&of.ty))),
        _ => None,
    });
    inner.collect()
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
        for (path, (name, mut own)) in all.iter().filter_map(|(path, item)| Some((path, describe(item)?))) {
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
