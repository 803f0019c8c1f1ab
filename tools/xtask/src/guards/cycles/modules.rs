//! The module tree of one crate, and which module uses which.
//!
//! Paths are resolved from the source text, without type information. A re-export is followed to the module that
//! defines the item. Method calls and code under `#[cfg(test)]` are not seen.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, Result};
use proc_macro2::{TokenStream, TokenTree};
use quote::ToTokens;
use syn::{Item, UseTree};

/// The segments of a path such as `crate::a::B`.
type Segments = Vec<String>;

/// Longer chains of re-exports are not followed, because two glob imports may name each other.
const MAX_REEXPORTS: usize = 8;

#[derive(Debug, Default)]
struct Module {
    /// Empty for the crate root.
    path: Segments,
    parent: Option<usize>,
    children: BTreeMap<String, usize>,
    defined: BTreeSet<String>,
    imports: BTreeMap<String, Segments>,
    globs: Vec<Segments>,
    /// Paths in the module's code and private imports. A re-export alone is not a use.
    used: BTreeSet<Segments>,
}

/// What a path refers to.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Target {
    Module(usize),
    Item(usize, String),
}

/// One module's use of an item in another.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Use {
    pub(super) from: Segments,
    pub(super) to: Segments,
    pub(super) item: String,
}

/// All uses between the modules of the crate whose root is the file `root`.
///
/// Fails when a file cannot be read or parsed.
pub(super) fn uses(root: &Path) -> Result<BTreeSet<Use>> {
    let mut tree = Tree(vec![Module::default()]);
    tree.add_items(0, &parse(root)?, root.parent().unwrap_or(root))?;
    let mut uses = BTreeSet::new();
    for (from, module) in tree.0.iter().enumerate() {
        for path in &module.used {
            if let Some(Target::Item(to, item)) = tree.resolve(from, path, MAX_REEXPORTS)
                && to != from
            {
                uses.insert(Use { from: module.path.clone(), to: tree.0[to].path.clone(), item });
            }
        }
    }
    Ok(uses)
}

fn parse(file: &Path) -> Result<Vec<Item>> {
    let text = std::fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))?;
    Ok(syn::parse_file(&text).with_context(|| format!("cannot parse {}", file.display()))?.items)
}

/// The modules of a crate; the first is its root.
struct Tree(Vec<Module>);

impl Tree {
    /// Adds `items` to module `at`, whose child modules are files in `folder`.
    fn add_items(&mut self, at: usize, items: &[Item], folder: &Path) -> Result<()> {
        for item in items.iter().filter(|item| !is_test_only(item)) {
            match item {
                Item::Mod(child) => self.add_module(at, child, folder)?,
                Item::Use(import) => {
                    let private = matches!(import.vis, syn::Visibility::Inherited);
                    self.0[at].add_import(&import.tree, Vec::new(), private);
                }
                _ => {
                    self.0[at].defined.extend(defined_name(item).map(ToString::to_string));
                    collect_paths(item.to_token_stream(), &mut self.0[at].used);
                }
            }
        }
        Ok(())
    }

    fn add_module(&mut self, parent: usize, module: &syn::ItemMod, folder: &Path) -> Result<()> {
        let (name, at) = (module.ident.to_string(), self.0.len());
        let path = self.0[parent].path.iter().cloned().chain([name.clone()]).collect();
        self.0.push(Module { path, parent: Some(parent), ..Module::default() });
        let folder = folder.join(name.trim_start_matches("r#"));
        self.0[parent].children.insert(name, at);
        match &module.content {
            Some((_, items)) => self.add_items(at, items, &folder),
            None => self.add_items(at, &parse(&folder.with_extension("rs"))?, &folder),
        }
    }

    /// What `path` means in module `from`; `None` if it is local or belongs to another crate.
    fn resolve(&self, from: usize, path: &[String], depth: usize) -> Option<Target> {
        let mut at = from;
        for (index, segment) in path.iter().enumerate() {
            at = match segment.as_str() {
                "crate" => 0,
                "self" => at,
                "super" => self.0[at].parent?,
                name => match self.look_up(at, name, index + 1 < path.len(), depth)? {
                    Target::Module(next) => next,
                    item @ Target::Item(..) => return Some(item),
                },
            };
        }
        Some(Target::Module(at))
    }

    /// Looks up `name` in module `at`. A module and a function may share a name; `is_prefix` means that more
    /// segments follow, so the module is chosen.
    fn look_up(&self, at: usize, name: &str, is_prefix: bool, depth: usize) -> Option<Target> {
        let (module, depth) = (&self.0[at], depth.checked_sub(1)?);
        let child = module.children.get(name).map(|child| Target::Module(*child));
        if is_prefix && child.is_some() {
            return child;
        }
        if module.defined.contains(name) {
            return Some(Target::Item(at, name.to_owned()));
        }
        if let Some(path) = module.imports.get(name) {
            return self.resolve(at, path, depth);
        }
        child.or_else(|| {
            module.globs.iter().find_map(|glob| match self.resolve(at, glob, depth)? {
                Target::Module(source) => self.look_up(source, name, is_prefix, depth),
                Target::Item(..) => None,
            })
        })
    }
}

impl Module {
    fn add_import(&mut self, tree: &UseTree, mut path: Segments, private: bool) {
        let (last, alias) = match tree {
            UseTree::Path(step) => {
                path.push(step.ident.to_string());
                return self.add_import(&step.tree, path, private);
            }
            UseTree::Group(group) => {
                return group.items.iter().for_each(|tree| self.add_import(tree, path.clone(), private));
            }
            UseTree::Glob(_) => return self.globs.push(path),
            UseTree::Name(name) => (&name.ident, None),
            UseTree::Rename(rename) => (&rename.ident, Some(rename.rename.to_string())),
        };
        if last != "self" {
            path.push(last.to_string());
        }
        if private {
            self.used.insert(path.clone());
        }
        if let Some(name) = alias.or_else(|| path.last().cloned()) {
            self.imports.insert(name, path);
        }
    }
}

fn is_test_only(item: &Item) -> bool {
    let attributes = match item {
        Item::Const(item) => &item.attrs,
        Item::Fn(item) => &item.attrs,
        Item::Impl(item) => &item.attrs,
        Item::Mod(item) => &item.attrs,
        Item::Use(item) => &item.attrs,
        _ => return false,
    };
    let mut lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    lists.any(|list| list.path.is_ident("cfg") && list.tokens.to_string() == "test")
}

fn defined_name(item: &Item) -> Option<&syn::Ident> {
    match item {
        Item::Const(item) => Some(&item.ident),
        Item::Enum(item) => Some(&item.ident),
        Item::Fn(item) => Some(&item.sig.ident),
        Item::Macro(item) => item.ident.as_ref(),
        Item::Static(item) => Some(&item.ident),
        Item::Struct(item) => Some(&item.ident),
        Item::Trait(item) => Some(&item.ident),
        Item::Type(item) => Some(&item.ident),
        _ => None,
    }
}

/// Adds every `a::b::c` in `tokens` to `paths`. Tokens are scanned so that the arguments of macros count too.
fn collect_paths(tokens: TokenStream, paths: &mut BTreeSet<Segments>) {
    let tokens: Vec<TokenTree> = tokens.into_iter().collect();
    let is =
        |at: usize, mark: char| matches!(tokens.get(at), Some(TokenTree::Punct(p)) if p.as_char() == mark);
    let mut path = Segments::new();
    for (at, token) in tokens.iter().enumerate() {
        match token {
            TokenTree::Group(group) => collect_paths(group.stream(), paths),
            // A field or method.
            TokenTree::Ident(_) if at > 0 && is(at - 1, '.') && !(at > 1 && is(at - 2, '.')) => {}
            TokenTree::Ident(name) => {
                path.push(name.to_string());
                let continues = is(at + 1, ':')
                    && is(at + 2, ':')
                    && matches!(tokens.get(at + 3), Some(TokenTree::Ident(_)));
                if !continues {
                    paths.insert(std::mem::take(&mut path));
                }
            }
            TokenTree::Punct(_) | TokenTree::Literal(_) => {}
        }
    }
}
