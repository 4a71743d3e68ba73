//! Which modules of a crate name which: those that name a later sibling, and those that lie in a circle.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Lists the places under `source` where a module names a later sibling, at any depth. Tests are left out.
pub fn forward_references(source: &Path) -> BTreeSet<String> {
    let mut modules = Vec::new();
    collect(source, Vec::new(), &mut modules);
    let position = |path: &[String]| modules.iter().position(|(other, _)| other == path);

    let mut found = BTreeSet::new();
    for (own, code) in &modules {
        for named in named_paths(own, code) {
            let Some(depth) = own.iter().zip(&named).position(|(a, b)| a != b) else { continue };
            if position(&named[..=depth]) > position(&own[..=depth]) {
                found.insert(format!("{} names {}", own.join("::"), named[..=depth].join("::")));
            }
        }
    }
    found
}

/// The modules under `source` from which the names of siblings lead back to themselves, at any depth. A module names what its children
/// name, and an item that its parent imports counts as the sibling that it comes from. Tests are left out.
pub fn in_circles(source: &Path) -> BTreeSet<String> {
    let mut modules = Vec::new();
    collect(source, Vec::new(), &mut modules);
    circles(&modules)
}

fn circles(modules: &[(Vec<String>, String)]) -> BTreeSet<String> {
    let homes = homes(modules);
    let mut edges: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (own, code) in modules {
        for named in named_paths(own, code) {
            let Some(depth) = own.iter().zip(&named).position(|(a, b)| a != b) else { continue };
            let from = own[..=depth].join("::");
            if let Some(to) = homes.get(&named[..=depth].join("::")).filter(|to| **to != from) {
                edges.entry(from).or_default().insert(to.clone());
            }
        }
    }

    let returns = |start: &&String| {
        let (mut seen, mut todo) = (BTreeSet::new(), vec![*start]);
        while let Some(module) = todo.pop() {
            todo.extend(edges.get(module).into_iter().flatten().filter(|next| seen.insert(*next)));
        }
        seen.contains(start)
    };
    edges.keys().filter(returns).cloned().collect()
}

/// The module behind each name that siblings can use: the module itself, or an item that the parent imports from it.
fn homes(modules: &[(Vec<String>, String)]) -> BTreeMap<String, String> {
    let mut homes = BTreeMap::new();
    for (path, _) in modules {
        let Some((name, parent)) = path.split_last() else { continue };
        let (_, code) = modules.iter().find(|(other, _)| other == parent).expect("a parent is collected too");

        let mut items = Vec::new();
        for (at, _) in code.match_indices(&format!("use {name}::")) {
            expand(Vec::new(), &code[at + "use ".len()..], &mut items);
        }
        for item in items.iter().filter_map(|item| item.last()) {
            homes.insert([parent, std::slice::from_ref(item)].concat().join("::"), path.join("::"));
        }
    }
    homes.extend(modules.iter().map(|(path, _)| (path.join("::"), path.join("::"))));
    homes
}

/// Adds a module with its code, then its children in the order of their declarations.
fn collect(source: &Path, path: Vec<String>, modules: &mut Vec<(Vec<String>, String)>) {
    let stem = source.join(path.join("/"));
    let files = [stem.join("lib.rs"), stem.join("main.rs"), stem.join("mod.rs"), stem.with_extension("rs")];
    let text = files.iter().find_map(|file| std::fs::read_to_string(file).ok()).expect("a module has a file");
    let lines = text.lines().take_while(|line| !line.ends_with("mod tests {"));
    let lines: Vec<&str> = lines.filter(|line| !line.trim_start().starts_with("//")).collect();
    modules.push((path.clone(), lines.join("\n")));

    // Tests are left out, and so is a module whose file depends on the system.
    let is_left_out = |attribute: &str| attribute == "#[cfg(test)]" || attribute.contains("path = ");
    let declarations =
        std::iter::once(&"").chain(&lines).zip(&lines).filter(|(before, _)| !is_left_out(before));
    let children = declarations.filter_map(|(_, line)| line.split_once("mod ")?.1.strip_suffix(';'));
    for child in children.filter(|child| *child != "tests" && child.chars().all(is_word)) {
        collect(source, [&path[..], &[child.to_owned()]].concat(), modules);
    }
}

fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// The paths in `code` that begin with `crate` or `super`, from the crate's root.
fn named_paths(own: &[String], code: &str) -> Vec<Vec<String>> {
    let mut paths = Vec::new();
    for (at, _) in code.match_indices("crate::").chain(code.match_indices("super::")) {
        if !code[..at].ends_with(':') {
            expand(own.to_vec(), &code[at..], &mut paths);
        }
    }
    paths
}

/// Reads a path, or a tree of paths in braces, and returns the text behind it.
fn expand<'t>(mut path: Vec<String>, text: &'t str, paths: &mut Vec<Vec<String>>) -> &'t str {
    let mut rest = text.trim_start();
    if rest.starts_with('{') {
        while let Some(branch) = rest.strip_prefix(['{', ',']) {
            rest = expand(path.clone(), branch, paths).trim_start_matches(|c| c != ',' && c != '}');
        }
        return rest.strip_prefix('}').unwrap_or(rest);
    }

    let (word, rest) = rest.split_at(rest.find(|c| !is_word(c)).unwrap_or(rest.len()));
    match word {
        "crate" => path.clear(),
        "super" => _ = path.pop(),
        word => path.push(word.to_owned()),
    }
    if let Some(rest) = rest.strip_prefix("::") {
        return expand(path, rest, paths);
    }
    paths.push(path);
    rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn circles_are_found_through_children_and_through_imports_of_the_parent() {
        let modules = [
            ("", "pub use c::{C, D};"),
            ("a", ""),
            ("a::inner", "use crate::b::B;"),
            ("b", "use crate::D;"),
            ("c", "fn f() { super::a::g() }"),
            ("outside", "use crate::{a, b, outside::Own};"),
        ];
        let path = |text: &str| text.split_terminator("::").map(str::to_owned).collect();
        let modules = modules.map(|(name, code)| (path(name), code.to_owned()));
        assert_eq!(Vec::from_iter(circles(&modules)), ["a", "b", "c"]);
    }

    #[test]
    fn paths_are_found_in_trees_and_in_expressions() {
        let code = "use crate::{a::{b as c, D}, e}; fn f() { super::super::g::h(super::i) }";
        let paths = named_paths(&["x".to_owned(), "y".to_owned()], code);
        let paths: Vec<String> = paths.iter().map(|path| path.join("::")).collect();
        assert_eq!(paths, ["a::b", "a::D", "e", "g::h", "x::i"]);
    }
}
