//! One spelling for each type in a signature.

use super::items::text;
use super::modules::{ItemPath, Workspace, is_for_tests};
use std::collections::{BTreeMap, BTreeSet};
use syn::visit_mut::{self, VisitMut};
use syn::{Attribute, GenericArgument, Item, ItemType, PathArguments, Type, TypePath};

pub fn segments(path: &syn::Path) -> ItemPath {
    let start = path.leading_colon.iter().map(|_| String::new());
    start.chain(path.segments.iter().map(|segment| segment.ident.to_string())).collect()
}

/// Expands aliases. Writes our types by their name, and those of dependencies by their whole path.
pub struct Normalizer<'a> {
    workspace: &'a Workspace,
    module: ItemPath,
    /// The arguments of the alias that is being expanded.
    arguments: BTreeMap<String, Type>,
    /// Our types that the items mention.
    pub used: BTreeSet<ItemPath>,
}

impl<'a> Normalizer<'a> {
    pub fn new(workspace: &'a Workspace) -> Self {
        Self { workspace, module: Vec::new(), arguments: BTreeMap::new(), used: BTreeSet::new() }
    }

    pub fn item(&mut self, module: &[String], item: &Item) -> Item {
        let mut item = item.clone();
        self.module = module.to_vec();
        self.visit_item_mut(&mut item);
        item
    }

    fn expand(&mut self, module: &[String], alias: &ItemType, given: &PathArguments) -> Type {
        let mut inner = Self { module: module.to_vec(), ..Self::new(self.workspace) };
        let given: Vec<_> = match given {
            PathArguments::AngleBracketed(list) => list.args.iter().collect(),
            _ => Vec::new(),
        };
        let mut given = given.into_iter().filter(|argument| matches!(argument, GenericArgument::Type(_)));
        for parameter in alias.generics.type_params() {
            let argument = match given.next() {
                Some(GenericArgument::Type(argument)) => self.normalized(argument),
                _ => inner.normalized(parameter.default.as_ref().unwrap()),
            };
            inner.arguments.insert(parameter.ident.to_string(), argument);
        }
        let expanded = inner.normalized(&alias.ty);
        self.used.extend(inner.used);
        expanded
    }

    fn normalized(&mut self, of: &Type) -> Type {
        let mut of = of.clone();
        self.visit_type_mut(&mut of);
        of
    }
}

impl VisitMut for Normalizer<'_> {
    fn visit_type_mut(&mut self, of: &mut Type) {
        let Type::Path(TypePath { path, .. }) = &*of else { return visit_mut::visit_type_mut(self, of) };
        let definition = self.workspace.resolve(&self.module, &segments(path));
        if let Some(argument) = path.get_ident().and_then(|name| self.arguments.get(&name.to_string())) {
            *of = argument.clone();
        } else if let Some(Item::Type(alias)) = self.workspace.item(&definition) {
            *of = self.expand(&definition[..definition.len() - 1], alias, &path.segments.last().unwrap().arguments);
        } else {
            visit_mut::visit_type_mut(self, of);
        }
    }

    fn visit_path_mut(&mut self, path: &mut syn::Path) {
        visit_mut::visit_path_mut(self, path);
        let mut definition = self.workspace.resolve(&self.module, &segments(path));
        let is_ours = self.workspace.modules.contains_key(&definition[..1]);
        self.used.extend(self.workspace.item(&definition).map(|_| definition.clone()));
        let arguments = path.segments.last().unwrap().arguments.clone();
        let has_error_type = matches!(&arguments, PathArguments::AngleBracketed(list) if list.args.len() == 2);
        let is_in_prelude = match definition.last().unwrap().as_str() {
            "Result" => has_error_type,
            name => name == "Future",
        };
        if is_ours || is_in_prelude {
            definition.drain(..definition.len() - 1);
        }
        *path = syn::parse_str(&definition.join("::")).unwrap();
        path.segments.last_mut().unwrap().arguments = arguments;
    }

    /// Moves the bounds of a `where` clause to their parameter, where signatures show them.
    fn visit_generics_mut(&mut self, generics: &mut syn::Generics) {
        visit_mut::visit_generics_mut(self, generics);
        for predicate in generics.where_clause.take().into_iter().flat_map(|clause| clause.predicates) {
            if let syn::WherePredicate::Type(bound) = predicate
                && let Some(parameter) = generics.type_params_mut().find(|of| of.ident == text(&bound.bounded_ty))
            {
                parameter.bounds.extend(bound.bounds);
            }
        }
    }

    fn visit_item_enum_mut(&mut self, of: &mut syn::ItemEnum) {
        of.variants = of.variants.iter().filter(|variant| !is_for_tests(&variant.attrs)).cloned().collect();
        visit_mut::visit_item_enum_mut(self, of);
    }

    fn visit_fields_named_mut(&mut self, of: &mut syn::FieldsNamed) {
        of.named = of.named.iter().filter(|field| !is_for_tests(&field.attrs)).cloned().collect();
        visit_mut::visit_fields_named_mut(self, of);
    }

    fn visit_attribute_mut(&mut self, _: &mut Attribute) {}

    fn visit_block_mut(&mut self, _: &mut syn::Block) {}

    fn visit_expr_mut(&mut self, _: &mut syn::Expr) {}

    fn visit_visibility_mut(&mut self, _: &mut syn::Visibility) {}
}
