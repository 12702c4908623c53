//! The API of the root crate as facts. They do not depend on the crate or file that defines an item, or on its imports.

use super::items::{derived, describe, implemented, is_public, signature, text};
use super::modules::{ItemPath, ROOT, Workspace, is_for_tests};
use super::normalize::{Normalizer, segments};
use std::collections::{BTreeMap, BTreeSet};
use syn::{Attribute, Item, ItemStruct, ItemTrait, TraitItem, Type};
use testkit::pins::Facts;

/// Each public path below `licraft::`, with its definition.
pub fn paths(workspace: &Workspace) -> BTreeMap<String, ItemPath> {
    let mut paths = BTreeMap::new();
    let mut modules = vec![(String::new(), vec![ROOT.to_owned()])];
    while let Some((prefix, module)) = modules.pop() {
        for (name, definition) in workspace.exports(&module) {
            if workspace.is_public_module(&definition) {
                modules.push((format!("{prefix}{name}::"), definition.clone()));
            }
            paths.insert(format!("{prefix}{name}"), definition);
        }
    }
    paths
}

/// Callers also use the types in signatures that they cannot name. Those have the path `_::NAME`.
pub fn facts(workspace: &Workspace) -> Facts {
    let implementations = implementations(workspace);
    let mut pending: Vec<_> = paths(workspace).into_iter().collect();
    let mut known: BTreeSet<_> = pending.iter().map(|(_, definition)| definition.clone()).collect();
    let mut facts = Facts::new();
    while let Some((path, definition)) = pending.pop() {
        let definition = aliased(workspace, definition);
        let (name, module) = definition.split_last().unwrap();
        let mut normalizer = Normalizer::new(workspace);
        let mut own = vec![String::new()];
        if let Some(item) = workspace.item(&definition) {
            own.extend(declared(&normalizer.item(module, item)));
        }
        for (module, block) in implementations.get(&definition).into_iter().flatten() {
            own.extend(implemented(&normalizer.item(module, block), name));
        }
        facts.extend(own.iter().map(|fact| format!("{path}{fact}")));

        let signatures = own.iter().filter(|fact| !fact.starts_with(": is "));
        let words: BTreeSet<_> = signatures.flat_map(|fact| fact.split(|c: char| !c.is_alphanumeric())).collect();
        for used in normalizer.used {
            let name = used.last().unwrap();
            if words.contains(name.as_str()) && known.insert(used.clone()) {
                pending.push((format!("_::{name}"), used));
            }
        }
    }
    facts
}

/// An alias of one of our types is another name for it.
fn aliased(workspace: &Workspace, definition: ItemPath) -> ItemPath {
    if let Some(Item::Type(alias)) = workspace.item(&definition)
        && let Type::Path(target) = &*alias.ty
        && target.path.segments.iter().all(|segment| segment.arguments.is_none())
        && let target = workspace.resolve(&definition[..definition.len() - 1], &segments(&target.path))
        && workspace.item(&target).is_some()
    {
        return aliased(workspace, target);
    }
    definition
}

/// The `impl` blocks of each type, with their modules.
fn implementations(workspace: &Workspace) -> BTreeMap<ItemPath, Vec<(&ItemPath, &Item)>> {
    let mut found = BTreeMap::<_, Vec<_>>::new();
    for (path, module) in &workspace.modules {
        for item in &module.items {
            if let Item::Impl(block) = item
                && let Type::Path(owner) = &*block.self_ty
                && !is_for_tests(&block.attrs)
            {
                found.entry(workspace.resolve(path, &segments(&owner.path))).or_default().push((path, item));
            }
        }
    }
    found
}

fn declared(item: &Item) -> Vec<String> {
    let is_literal = |of: &ItemStruct| !is_open(&of.attrs) && of.fields.iter().all(|field| is_public(&field.vis, &[]));
    let Some((_, mut facts)) = describe(item, is_literal) else { return Vec::new() };
    let attributes = match item {
        Item::Struct(of) => {
            facts.push(format!(": struct{}", text(&of.generics)));
            facts.extend(is_literal(of).then(|| ": has literals".into()));
            &of.attrs
        }
        Item::Enum(of) => {
            facts.push(format!(": enum{}", text(&of.generics)));
            if !is_open(&of.attrs) {
                facts.push(": is exhaustive".into());
                facts.extend(of.variants.iter().map(|variant| format!(" needs {}", variant.ident)));
            }
            &of.attrs
        }
        Item::Trait(of) => return members(of),
        _ => return facts,
    };
    // Stored and wire formats grow. The suite `store` checks that they do so at their end.
    if derived(attributes).iter().any(|fact| fact.ends_with("Deserialize")) {
        facts.retain(|fact| !fact.contains(" needs "));
    }
    facts
}

fn is_open(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|attribute| attribute.path().is_ident("non_exhaustive"))
}

/// A member without a default is a demand on those who implement the trait.
fn members(of: &ItemTrait) -> Vec<String> {
    let mut facts = vec![format!(": trait{} ({})", text(&of.generics), text(&of.supertraits))];
    for member in &of.items {
        let (name, shape, required) = match member {
            TraitItem::Fn(of) => (&of.sig.ident, signature(&of.sig), of.default.is_none()),
            TraitItem::Const(of) => (&of.ident, text(&of.ty), of.default.is_none()),
            TraitItem::Type(of) => (&of.ident, format!("type ({})", text(&of.bounds)), of.default.is_none()),
            other => panic!("unknown member of a trait: {}", text(other)),
        };
        facts.push(format!("::{name}: {shape}"));
        facts.extend(required.then(|| format!(" needs {name}")));
    }
    facts
}
