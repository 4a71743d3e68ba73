//! Remarks: the sentences in which a restore reports how its result differs from the original.

use std::collections::BTreeSet;

/// Names in one remark.
const NAMES_MAX: usize = 100;
/// All remarks together. They are stored in the job's row.
const BYTES_MAX: usize = 16 << 10;
const OVERFLOW: &str = "further remarks are omitted";

/// The remark `what: "a", "b"`, unless there is no name.
pub fn listing(what: &str, names: impl IntoIterator<Item = impl AsRef<str>>) -> Option<String> {
    let names: BTreeSet<String> = names.into_iter().map(|name| format!("\"{}\"", name.as_ref())).collect();
    let further = names.len().saturating_sub(NAMES_MAX);
    let mut shown: Vec<String> = names.into_iter().take(NAMES_MAX).collect();
    shown.extend((further > 0).then(|| format!("and {further} more")));
    (!shown.is_empty()).then(|| format!("{what}: {}", shown.join(", ")))
}

/// Appends the remarks that are new, since a job may repeat any of its steps.
pub fn add(remarks: &mut Vec<String>, new: impl IntoIterator<Item = String>) {
    for remark in new {
        let fits = remarks.iter().map(String::len).sum::<usize>() + remark.len() <= BYTES_MAX;
        let remark = if fits || remarks.contains(&remark) { remark } else { OVERFLOW.to_owned() };
        if !remarks.contains(&remark) {
            remarks.push(remark);
        }
    }
}
