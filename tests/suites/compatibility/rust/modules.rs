//! The modules of a workspace, and what each name in them refers to. Macros are not expanded.

use super::items::text;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use syn::{Attribute, Item, UseTree, Visibility};

pub type Read<'a> = &'a dyn Fn(&Path) -> String;

/// The path of an item, starting with its crate.
pub type ItemPath = Vec<String>;

pub const ROOT: &str = "licraft";
const GLOB: &str = "*";

/// A name in a module: one of its items, or an import.
pub struct Binding {
    pub name: String,
    pub public: bool,
    pub import: Option<ItemPath>,
}

#[derive(Default)]
pub struct Module {
    pub items: Vec<Item>,
    pub bindings: Vec<Binding>,
}

#[derive(Default)]
pub struct Workspace {
    pub modules: BTreeMap<ItemPath, Module>,
}

impl Workspace {
    pub fn read(top: &Path, read: Read) -> Self {
        let manifest = read(&top.join("Cargo.toml"));
        let path_in = |text: &str| top.join(text.split_once("path = \"").unwrap().1.split('"').next().unwrap());
        let members = manifest.lines().filter(|line| line.contains(", path = \"src/"));
        let members = members.map(|line| (line.split(' ').next().unwrap(), path_in(line).join("lib.rs")));
        let mut workspace = Self::default();
        for (name, file) in members.chain([(ROOT, path_in(manifest.split_once("[lib]").unwrap().1))]) {
            workspace.add(vec![name.into()], parse(&file, read), file.parent().unwrap(), read);
        }
        workspace
    }

    fn add(&mut self, path: ItemPath, items: Vec<Item>, directory: &Path, read: Read) {
        let mut module = Module::default();
        for item in items {
            if let Some((name, visibility, attributes)) = declaration(&item) {
                if is_for_tests(attributes) {
                    continue;
                }
                module.bindings.push(Binding { name, public: is_pub(visibility), import: None });
            }
            match item {
                Item::Mod(inner) => {
                    let name = inner.ident.to_string();
                    let directory = directory.join(&name);
                    let files = [directory.with_extension("rs"), directory.join("mod.rs")];
                    let items = match inner.content {
                        Some((_, items)) => items,
                        None => parse(files.iter().find(|file| file.exists()).unwrap(), read),
                    };
                    self.add(join(&path, &name), items, &directory, read);
                }
                Item::Use(import) if !is_for_tests(&import.attrs) => {
                    let start: ItemPath = import.leading_colon.iter().map(|_| String::new()).collect();
                    for (name, target) in imports(&start, &import.tree) {
                        module.bindings.push(Binding { name, public: is_pub(&import.vis), import: Some(target) });
                    }
                }
                // The last token is the name of a new type.
                Item::Macro(call) if call.mac.path.is_ident("id") => {
                    let name = call.mac.tokens.into_iter().last().unwrap().to_string();
                    module.bindings.push(Binding { name, public: true, import: None });
                }
                Item::Macro(call) if call.mac.path.is_ident("records") => {
                    let binding = |name: &str| Binding { name: name.into(), public: true, import: None };
                    module.bindings.extend(["State", "RecordKey", "Record"].map(binding));
                }
                item => module.items.push(item),
            }
        }
        self.modules.insert(path, module);
    }

    /// Where the item is defined that `module` calls `path`. An empty first segment stands for a leading `::`.
    pub fn resolve(&self, module: &[String], path: &[String]) -> ItemPath {
        self.follow(module, path, &mut BTreeSet::new())
    }

    fn follow(&self, module: &[String], path: &[String], open: &mut BTreeSet<ItemPath>) -> ItemPath {
        let mut found = module.to_vec();
        for (position, segment) in path.iter().enumerate() {
            match segment.as_str() {
                "" => found.clear(),
                "crate" => found.truncate(1),
                "super" => drop(found.pop()),
                "self" => {}
                // A function can have the name of its module.
                name if position + 1 < path.len() && self.modules.contains_key(&join(&found, name)) => {
                    found.push(name.into());
                }
                // A first segment that the module lacks is a crate, a type parameter or in the prelude.
                name if position == 0 => {
                    // A macro can have the name of its crate.
                    let local = self.look_up(&found, name, false, open).filter(|path| path[..] != [name, name]);
                    found = local.unwrap_or(vec![name.into()]);
                }
                name => found = self.look_up(&found, name, false, open).unwrap_or(join(&found, name)),
            }
        }
        found
    }

    /// `open` has the look-ups in progress, because imports can form cycles.
    fn look_up(&self, module: &[String], name: &str, public: bool, open: &mut BTreeSet<ItemPath>) -> Option<ItemPath> {
        let bindings = self.modules.get(module)?.bindings.iter().filter(|binding| binding.public || !public);
        let here = join(module, name);
        if !open.insert(here.clone()) {
            return None;
        }
        let named = bindings.clone().filter(|binding| binding.name == name).max_by_key(|binding| binding.public);
        let found = match named.map(|binding| &binding.import) {
            Some(None) => Some(here.clone()),
            Some(Some(target)) => Some(self.follow(module, target, open)),
            None => bindings.filter(|binding| binding.name == GLOB).find_map(|glob| {
                let source = self.follow(module, glob.import.as_ref()?, open);
                self.look_up(&source, name, !module.starts_with(&source), open)
            }),
        };
        open.remove(&here);
        found
    }

    /// The public names of a module, with their definitions.
    pub fn exports(&self, module: &[String]) -> BTreeMap<String, ItemPath> {
        let mut exports = BTreeMap::new();
        let mut globbed = BTreeMap::new();
        let bindings = &self.modules[module].bindings;
        for binding in bindings.iter().filter(|binding| binding.public) {
            match &binding.import {
                Some(source) if binding.name == GLOB => globbed.extend(self.exports(&self.resolve(module, source))),
                _ => drop(exports.insert(binding.name.clone(), self.resolve(module, &join(&[], &binding.name)))),
            }
        }
        globbed.extend(exports);
        globbed
    }

    /// A private module can have the name of an exported macro.
    pub fn is_public_module(&self, path: &[String]) -> bool {
        let (name, parent) = path.split_last().unwrap();
        let declares = |parent: &Module| parent.bindings.iter().any(|binding| binding.public && binding.name == *name);
        self.modules.contains_key(path) && self.modules.get(parent).is_none_or(declares)
    }

    /// The item that is defined at `path`, unless a macro or a dependency defines it.
    pub fn item(&self, path: &[String]) -> Option<&Item> {
        let (name, module) = path.split_last()?;
        self.modules.get(module)?.items.iter().find(|item| declaration(item).is_some_and(|found| found.0 == *name))
    }
}

pub fn join(path: &[String], name: &str) -> ItemPath {
    path.iter().cloned().chain([name.to_owned()]).collect()
}

fn parse(file: &Path, read: Read) -> Vec<Item> {
    syn::parse_file(&read(file)).unwrap().items
}

fn is_pub(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

pub fn is_for_tests(attributes: &[Attribute]) -> bool {
    let mut conditions = attributes.iter().filter(|attribute| attribute.path().is_ident("cfg")).map(text);
    conditions.any(|condition| condition.contains("test") || condition.contains("\"next\""))
}

fn declaration(item: &Item) -> Option<(String, &Visibility, &[Attribute])> {
    let (name, visibility, attributes) = match item {
        Item::Const(of) => (&of.ident, &of.vis, &of.attrs),
        Item::Enum(of) => (&of.ident, &of.vis, &of.attrs),
        Item::Fn(of) => (&of.sig.ident, &of.vis, &of.attrs),
        Item::Mod(of) => (&of.ident, &of.vis, &of.attrs),
        Item::Static(of) => (&of.ident, &of.vis, &of.attrs),
        Item::Struct(of) => (&of.ident, &of.vis, &of.attrs),
        Item::Trait(of) => (&of.ident, &of.vis, &of.attrs),
        Item::Type(of) => (&of.ident, &of.vis, &of.attrs),
        _ => return None,
    };
    Some((name.to_string(), visibility, attributes))
}

/// The names that a `use` binds, with their paths.
fn imports(start: &[String], tree: &UseTree) -> Vec<(String, ItemPath)> {
    match tree {
        UseTree::Path(path) => imports(&join(start, &path.ident.to_string()), &path.tree),
        UseTree::Name(name) if name.ident == "self" => vec![(start.last().unwrap().clone(), start.to_vec())],
        UseTree::Name(name) => vec![(name.ident.to_string(), join(start, &name.ident.to_string()))],
        UseTree::Rename(name) => vec![(name.rename.to_string(), join(start, &name.ident.to_string()))],
        UseTree::Group(group) => group.items.iter().flat_map(|tree| imports(start, tree)).collect(),
        UseTree::Glob(_) => vec![(GLOB.into(), start.to_vec())],
    }
}
