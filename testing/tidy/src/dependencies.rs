//! Finds dependencies that no line of code names. Cargo compiles them all the same.

use crate::rules::{LIBRARY_NAMES, UNNAMED_DEPENDENCIES};
use crate::workspace::{self, Member};
use std::path::Path;

/// Lists the entries of a member's manifest that its code does not name. A dependency that only the files in `tests` name must be a
/// dev-dependency.
///
/// # Panics
/// If a source file cannot be read.
pub fn unused(root: &Path, member: &Member) -> Vec<String> {
    let code_in = |part: &str| -> String {
        let files = workspace::files(&root.join(&member.folder).join(part));
        let sources = files.iter().filter(|path| path.extension().is_some_and(|extension| extension == "rs"));
        sources.map(|path| std::fs::read_to_string(path).expect("Rust source is UTF-8")).collect()
    };
    let sections = [
        (&member.dependencies, "src"),
        (&member.build_dependencies, "build.rs"),
        (&member.dev_dependencies, ""),
    ];

    let mut unused = Vec::new();
    for (dependencies, part) in sections {
        let code = code_in(part);
        unused.extend(dependencies.iter().filter(|package| !names_package(&code, package)).cloned());
    }
    unused.retain(|package| !UNNAMED_DEPENDENCIES.contains(&(member.name.as_str(), package.as_str())));
    unused
}

/// Whether a path outside comment lines starts with the package's library.
fn names_package(code: &str, package: &str) -> bool {
    let renamed = LIBRARY_NAMES.iter().find(|(name, _)| *name == package);
    let library = renamed.map_or(package, |(_, library)| library).replace('-', "_");
    let is_in_name = |c: char| c.is_alphanumeric() || c == '_';

    code.match_indices(&library).any(|(at, _)| {
        let before = code[..at].rsplit('\n').next().unwrap_or_default();
        let after = &code[at + library.len()..];
        let starts_path = !before.trim_end_matches("::").ends_with(is_in_name) && after.starts_with("::");
        let is_imported = before.ends_with("use ") && !after.starts_with(is_in_name);
        (starts_path || is_imported) && !before.trim_start().starts_with("//")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_path_that_starts_with_the_library_names_it() {
        for code in ["use a_b::C;", "x(a_b::c())", "pub use a_b as c;", "let x = ::a_b::c();"] {
            assert!(names_package(code, "a-b"), "{code}");
        }
        for code in ["  // a_b::C", "use crate::a_b::C;", "use a_b_c::D;", "za_b::c()", "let a_b = 1;"] {
            assert!(!names_package(code, "a-b"), "{code}");
        }
    }
}
