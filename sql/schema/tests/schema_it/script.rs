//! Reads `changes.txt`.

pub const TABLES: [&str; 2] = ["t0", "t1"];

/// The lines of one theme, by section.
#[derive(Clone, Default)]
pub struct Script {
    pub setup: Vec<String>,
    pub lone: Vec<String>,
    pub block: Vec<String>,
}

impl Script {
    pub fn of(theme: &str) -> Script {
        let text = std::fs::read_to_string("tests/schema_it/changes.txt").unwrap();
        let (mut script, mut section) = (Script::default(), None);
        for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            if line.starts_with('[') {
                let words: Vec<&str> = line.trim_matches(['[', ']']).split(' ').collect();
                section = (words.len() == 1 || words.contains(&theme)).then_some(words[0]);
                continue;
            }

            let lists = match section {
                None => vec![],
                Some("setup") => vec![&mut script.setup],
                Some("lone") => vec![&mut script.lone],
                Some("block") => vec![&mut script.block],
                Some("anywhere") => vec![&mut script.lone, &mut script.block],
                Some(other) => panic!("unknown section {other}"),
            };
            lists.into_iter().for_each(|list| list.push(line.to_owned()));
        }
        script
    }
}
