//! Tests the layering of crates, their dependencies, and the links to the manual.

use std::collections::BTreeMap;
use tidy::{dependencies, links, rules, workspace};

fn edges() -> BTreeMap<&'static str, &'static [&'static str]> {
    rules::EDGES.iter().copied().collect()
}

#[test]
fn a_crate_names_only_those_that_the_map_allows() {
    let root = workspace::root();
    let (members, edges) = (workspace::members(&root), edges());
    let is_ours = |dep: &&String| members.contains_key(*dep);
    for (name, member) in &members {
        let allowed =
            edges.get(name.as_str()).unwrap_or_else(|| panic!("{name} is not on the map of tidy::rules"));
        for target in member.dependencies.iter().chain(&member.build_dependencies).filter(is_ours) {
            assert!(allowed.contains(&target.as_str()), "{name} must not depend on {target}");
        }

        let in_tests = rules::TEST_EDGES.iter().find(|(of, _)| of == name).map_or(&[][..], |(_, to)| to);
        for target in member.dev_dependencies.iter().filter(is_ours) {
            let is_allowed = allowed.contains(&target.as_str()) || in_tests.contains(&target.as_str());
            assert!(is_allowed, "the tests of {name} must not depend on {target}");
        }
    }
}

#[test]
fn the_top_level_folders_are_layers() {
    let members = workspace::members(&workspace::root());
    let layer = |name: &str| {
        let folder = members[name].folder.split('/').next().unwrap();
        let position = rules::LAYERS.iter().position(|layer| *layer == folder);
        position.unwrap_or_else(|| panic!("{folder}/ is not among tidy::rules::LAYERS"))
    };
    for (name, targets) in rules::EDGES {
        for target in *targets {
            assert!(
                layer(target) <= layer(name),
                "{name} may depend on {target}, which is in a higher folder"
            );
        }
    }
}

#[test]
fn light_crates_build_without_what_is_heavy() {
    let root = workspace::root();
    let (members, locked) = (workspace::members(&root), workspace::locked(&root));
    for name in rules::LIGHT {
        let all = workspace::closure(name, &members, &locked);
        assert!(members[*name].dependencies.is_empty() || !all.is_empty());
        for heavy in rules::HEAVY {
            let found: Vec<_> = all.iter().filter(|p| p.starts_with(heavy)).collect();
            assert!(found.is_empty(), "{name} pulls in {found:?}");
        }
    }
    let exec = workspace::closure("exec", &members, &locked);
    assert!(exec.iter().any(|p| p.starts_with("datafusion")), "the check would see DataFusion where it is");
}

#[test]
fn pure_crates_have_no_clock_no_randomness_and_no_runtime() {
    let root = workspace::root();
    let members = workspace::members(&root);
    for name in rules::PURE {
        let folder = &members[*name].folder;
        for impure in rules::IMPURE {
            assert!(!members[*name].dependencies.contains(*impure), "{folder} depends on {impure}");
        }
        for path in workspace::sources(&root, folder) {
            let text = std::fs::read_to_string(&path).unwrap();
            for banned in ["SystemTime::now", "Instant::now", "std::net", "std::fs", "std::thread::spawn"] {
                assert!(!text.contains(banned), "{} names {banned}", path.display());
            }
        }
    }
}

#[test]
fn each_outside_library_has_one_owner() {
    let root = workspace::root();
    for member in workspace::members(&root).values().filter(|member| member.name != "tidy") {
        for path in workspace::sources(&root, &member.folder) {
            let relative = path.strip_prefix(&root).unwrap().to_string_lossy().into_owned();
            let text = std::fs::read_to_string(&path).unwrap();
            let code: Vec<&str> = text.lines().filter(|l| !l.trim_start().starts_with("//")).collect();
            for (library, owners) in rules::OWNERS {
                if owners.iter().any(|o| relative.starts_with(o)) {
                    continue;
                }
                let hit = code.iter().find(|l| names(l, library));
                assert!(
                    hit.is_none(),
                    "{relative} names {library} ({}), which {owners:?} owns",
                    hit.unwrap().trim()
                );
            }
        }
    }
}

/// Whether a line of code uses the library as a path, rather than within a longer word.
fn names(line: &str, library: &str) -> bool {
    line.match_indices(library).any(|(at, _)| {
        let before = line[..at].chars().next_back();
        let quoted = line[..at].matches('"').count() % 2 == 1;
        !quoted && !before.is_some_and(|c| c.is_alphanumeric() || c == '_' || c == '-')
    })
}

#[test]
fn rights_have_one_authority() {
    let root = workspace::root();
    let members = workspace::members(&root);
    let users = members.values().filter(|m| m.name == "catalog" || m.dependencies.contains("catalog"));
    let sources = users.flat_map(|member| workspace::sources(&root, &member.folder));
    let sources: Vec<_> = sources.map(|path| (std::fs::read_to_string(&path).unwrap(), path)).collect();

    for (field, keepers) in rules::RIGHTS {
        let readers: Vec<_> = sources.iter().filter(|(text, _)| names_field(text, field)).collect();
        assert!(!readers.is_empty(), "nothing names {field}: the rule is out of date");
        for (_, path) in readers {
            let relative = path.strip_prefix(&root).unwrap().to_string_lossy();
            let is_keeper = keepers.iter().any(|keeper| relative.starts_with(keeper));
            assert!(is_keeper, "{relative} names {field}: ask catalog::rights::may instead");
        }
    }
}

fn names_field(text: &str, field: &str) -> bool {
    let goes_on = |c: char| c.is_alphanumeric() || c == '_' || c == '(';
    text.match_indices(field).any(|(at, _)| !text[at + field.len()..].starts_with(goes_on))
}

#[test]
fn every_file_says_first_what_it_is() {
    let root = workspace::root();
    for member in workspace::members(&root).values() {
        for path in workspace::sources(&root, &member.folder) {
            let text = std::fs::read_to_string(&path).unwrap();
            let first = text.lines().next().unwrap_or_default();
            if text.trim().is_empty() || first.starts_with("fn main") {
                continue; // not written yet
            }
            assert!(first.starts_with("//! "), "{} does not begin with //! and a sentence", path.display());
        }
    }
}

#[test]
fn modules_of_schema_exec_and_control_form_no_circle() {
    for source in ["sql/schema/src", "sql/exec/src", "control/src"] {
        let mut found = tidy::modules::forward_references(&workspace::root().join(source));
        // Statements call each other as their objects depend on each other.
        found.retain(|place| !(place.starts_with("ddl::") && place.contains(" names ddl::")));
        assert!(found.is_empty(), "in {source}, modules name later siblings: {found:#?}");
    }
}

#[test]
fn the_number_of_modules_in_circles_only_falls() {
    let root = workspace::root();
    let allowed: BTreeMap<&str, usize> = rules::MODULES_IN_CIRCLES.iter().copied().collect();
    let mut faults = Vec::new();
    for (name, member) in workspace::members(&root) {
        let found = tidy::modules::in_circles(&root.join(&member.folder).join("src"));
        let (count, limit) = (found.len(), allowed.get(name.as_str()).copied().unwrap_or(0));
        if count > limit {
            faults.push(format!("{name} has {count} modules in circles, and may have {limit}: {found:?}"));
        } else if count < limit {
            faults
                .push(format!("{name} has only {count} modules in circles: lower its count in tidy::rules"));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[test]
fn every_dependency_is_named_by_code() {
    let root = workspace::root();
    let (mut unused, mut shared) = (Vec::new(), workspace::shared_dependencies(&root));
    assert!(shared.contains("tokio"));

    for (name, member) in workspace::members(&root) {
        unused
            .extend(dependencies::unused(&root, &member).iter().map(|package| format!("{name}: {package}")));
        let sections = [&member.dependencies, &member.build_dependencies, &member.dev_dependencies];
        shared.retain(|package| !sections.iter().any(|section| section.contains(package)));
    }
    unused.extend(shared.iter().map(|package| format!("workspace: {package}")));
    assert!(unused.is_empty(), "no code names these, so remove them from their Cargo.toml: {unused:#?}");
}

#[test]
fn every_link_to_the_manual_leads_to_a_page_and_heading() {
    let root = workspace::root();
    let (mut count, mut broken) = (0, Vec::new());
    for file in workspace::files(&root) {
        let Ok(text) = std::fs::read_to_string(&file) else { continue };
        let (from, targets) = match file.extension().is_some_and(|extension| extension == "md") {
            true => (file.clone(), links::in_markdown(&text)),
            false => (root.join("README.md"), links::in_code(&text)),
        };

        count += targets.len();
        let missing = targets.iter().filter(|target| !links::resolves(&from, target));
        broken.extend(missing.map(|target| format!("{}: {target}", file.display())));
    }
    assert!(count > 100, "only {count} links were found");
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn the_index_of_the_manual_lists_every_page() {
    let docs = workspace::root().join("docs");
    let listed = links::in_markdown(&std::fs::read_to_string(docs.join("README.md")).unwrap());
    for folder in ["start", "guides", "operations", "reference"] {
        for page in workspace::files(&docs.join(folder)) {
            assert!(
                listed.iter().any(|target| docs.join(target) == page),
                "the index lacks {}",
                page.display()
            );
        }
    }
}
