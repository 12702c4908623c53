//! The facts about one Rust item: its signature, fields, variants, methods and traits.

use quote::{ToTokens, quote};
use syn::{Attribute, Fields, FnArg, ImplItem, Item, ItemStruct, ReceiverKind, Signature, Visibility};

pub fn text(tokens: impl ToTokens) -> String {
    let text = tokens.to_token_stream().to_string();
    let tight = [(" :: ", "::"), (" < ", "<"), (" >", ">"), (" ,", ","), ("& ", "&")];
    tight.iter().fold(text, |text, (from, to)| text.replace(from, to))
}

/// For all users: not hidden, and not only for tests or for our load generator.
pub fn is_shown(attributes: &[Attribute]) -> bool {
    let lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    !lists.map(|list| text(&list.tokens)).any(|list| ["hidden", "test", "feature = \"simulation\""].contains(&&*list))
}

pub fn is_public(visibility: &Visibility, attributes: &[Attribute]) -> bool {
    matches!(visibility, Visibility::Public(_)) && is_shown(attributes)
}

/// Without the names of the parameters, which callers do not see.
pub fn signature(of: &Signature) -> String {
    let inputs = of.inputs.iter().map(|input| match input {
        FnArg::Receiver(receiver) => match &receiver.kind {
            ReceiverKind::Reference(and, lifetime, mutable) => text(quote!(#and #lifetime #mutable Self)),
            ReceiverKind::Typed(_, of) => text(of),
            _ => "Self".to_owned(),
        },
        FnArg::Typed(typed) => text(&typed.ty),
    });
    let inputs = inputs.collect::<Vec<_>>().join(", ");
    format!("{} fn{}({inputs}) {}", text(of.asyncness), text(&of.generics), text(&of.output)).trim().to_owned()
}

pub fn derived(attributes: &[Attribute]) -> Vec<String> {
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

/// The name of a public item, and the facts that follow it. A new field breaks a `closed` struct.
pub fn describe(item: &Item, closed: impl Fn(&ItemStruct) -> bool) -> Option<(String, Vec<String>)> {
    let (visibility, attributes, name, mut facts) = match item {
        Item::Fn(of) => (&of.vis, &of.attrs, &of.sig.ident, vec![format!(": {}", signature(&of.sig))]),
        Item::Const(of) => (&of.vis, &of.attrs, &of.ident, vec![format!(": {}", text(&of.ty))]),
        Item::Static(of) => (&of.vis, &of.attrs, &of.ident, vec![format!(": {}", text(&of.ty))]),
        Item::Type(of) => (&of.vis, &of.attrs, &of.ident, vec![format!(" = {}", text(&of.ty))]),
        Item::Trait(of) => (&of.vis, &of.attrs, &of.ident, vec![String::new()]),
        Item::Struct(of) => (&of.vis, &of.attrs, &of.ident, fields(&of.fields, false, closed(of))),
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
pub fn implemented(item: &Item, name: &str) -> Vec<String> {
    let Item::Impl(block) = item else { return Vec::new() };
    if text(&block.self_ty).split('<').next() != Some(name) || !is_shown(&block.attrs) {
        return Vec::new();
    }
    if let Some((of, _)) = &block.trait_ {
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
