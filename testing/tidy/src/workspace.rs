//! The workspace as text: manifests, the lock file and the sources.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// What a member's manifest says of its dependencies.
#[derive(Debug, Default)]
pub struct Member {
    pub name: String,
    /// From the root of the workspace.
    pub folder: String,
    pub dependencies: BTreeSet<String>,
    pub build_dependencies: BTreeSet<String>,
    pub dev_dependencies: BTreeSet<String>,
}

/// The root folder of the workspace, seen from this crate's, where cargo runs its tests. A path fixed at build time would
/// name the clone that built the test.
pub fn root() -> PathBuf {
    PathBuf::from("../..")
}

/// All members, by the names of their packages.
///
/// # Panics
/// If a manifest cannot be read: the workspace is broken.
pub fn members(root: &Path) -> BTreeMap<String, Member> {
    let manifest = std::fs::read_to_string(root.join("Cargo.toml")).expect("the workspace has a manifest");
    let list = manifest
        .split_once("members = [")
        .and_then(|(_, r)| r.split_once(']'))
        .expect("members are listed")
        .0;
    let folders = list.split(',').map(|m| m.trim().trim_matches('"').to_owned()).filter(|m| !m.is_empty());
    folders
        .map(|folder| {
            let text = std::fs::read_to_string(root.join(&folder).join("Cargo.toml"))
                .unwrap_or_else(|e| panic!("{folder}/Cargo.toml: {e}"));
            let member = Member { folder, ..member(&text) };
            (member.name.clone(), member)
        })
        .collect()
}

/// The entries of `[workspace.dependencies]`.
///
/// # Panics
/// If the workspace has no manifest.
pub fn shared_dependencies(root: &Path) -> BTreeSet<String> {
    member(&std::fs::read_to_string(root.join("Cargo.toml")).expect("the workspace has a manifest"))
        .dependencies
}

fn member(manifest: &str) -> Member {
    let mut out = Member::default();
    let mut section = String::new();
    for line in manifest.lines().map(str::trim).filter(|line| !line.starts_with('#')) {
        if let Some(name) = line.strip_prefix('[') {
            section = name.trim_end_matches(']').to_owned();
            continue;
        }
        let Some((left, right)) = line.split_once('=') else { continue };
        let key = left.trim().split('.').next().unwrap_or_default().to_owned();
        match section.as_str() {
            "package" if key == "name" => out.name = right.trim().trim_matches('"').to_owned(),
            "dependencies" | "workspace.dependencies" => drop(out.dependencies.insert(key)),
            "build-dependencies" => drop(out.build_dependencies.insert(key)),
            "dev-dependencies" => drop(out.dev_dependencies.insert(key)),
            _ => {}
        }
    }
    out
}

/// Package name -> names it depends on, from the lock file (all versions of a name as one).
///
/// # Panics
/// If there is no lock file.
pub fn locked(root: &Path) -> BTreeMap<String, BTreeSet<String>> {
    let lock = std::fs::read_to_string(root.join("Cargo.lock")).expect("the lock file is in the repository");
    let mut out: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for package in lock.split("[[package]]").skip(1) {
        let name =
            package.lines().find_map(|l| l.strip_prefix("name = ")).unwrap_or_default().trim_matches('"');
        let entry = out.entry(name.to_owned()).or_default();
        if let Some((_, list)) = package.split_once("dependencies = [") {
            let list = list.split(']').next().unwrap_or_default();
            for dep in list.split(',').map(|d| d.trim().trim_matches('"')).filter(|d| !d.is_empty()) {
                entry.insert(dep.split(' ').next().unwrap_or_default().to_owned());
            }
        }
    }
    out
}

/// Everything that the member `name` needs to be built, through other members' normal dependencies too.
pub fn closure(
    name: &str,
    members: &BTreeMap<String, Member>,
    locked: &BTreeMap<String, BTreeSet<String>>,
) -> BTreeSet<String> {
    let mut seen = BTreeSet::new();
    let mut todo: Vec<String> = members[name].dependencies.iter().cloned().collect();
    while let Some(name) = todo.pop() {
        if !seen.insert(name.clone()) {
            continue;
        }
        match members.get(&name) {
            // The lock file lists dev-dependencies of members too; the manifest tells them apart.
            Some(member) => todo.extend(member.dependencies.iter().cloned()),
            None => todo.extend(locked.get(&name).into_iter().flatten().cloned()),
        }
    }
    seen
}

/// Rust sources of a member below `src`, sorted.
pub fn sources(root: &Path, folder: &str) -> Vec<PathBuf> {
    let mut sources = files(&root.join(folder).join("src"));
    sources.retain(|path| path.extension().is_some_and(|extension| extension == "rs"));
    sources
}

/// The files at or below a path, sorted, without symbolic links and the output of builds.
pub fn files(top: &Path) -> Vec<PathBuf> {
    let is_output = |path: &Path| {
        [".git", "node_modules", "__pycache__", "meridian-data"].iter().any(|name| path.ends_with(name))
            || ["target", "dist"].iter().any(|name| path == root().join(name))
            || path.join("CACHEDIR.TAG").exists()
    };

    let (mut found, mut todo) = (Vec::new(), vec![top.to_owned()]);
    while let Some(path) = todo.pop() {
        if path.is_file() {
            found.push(path);
        } else if !is_output(&path) {
            let entries = std::fs::read_dir(&path).into_iter().flatten().flatten();
            todo.extend(entries.map(|entry| entry.path()).filter(|path| !path.is_symlink()));
        }
    }
    found.sort();
    found
}
