//! Compares the residency policy of a table before and after a change.
//!
//! A module is opaque, so both versions are asked the same questions. For reading, the questions cover each column and each pair of
//! regions. For placing, they cover every case only if the module is built in. Any other module may move any row once its code, its
//! settings or the regions change.

use super::gain::{Access, Borders, Gain, Regions};
use catalog::{ColumnDescriptor, PolicyModuleDescriptor, TableDescriptor};
use planner::policy::{Use, residency, used_by};
use policies::{Aggregate, Decision, Grouping, Policy, Residency, Value, Verdict};
use sha2::{Digest, Sha256};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use tables::policy::{Border, PolicyModule};
use tables::snapshot::CatalogSnapshot;

/// Stands for the regions that the database does not have, whose routers read its rows too.
const OTHER_REGION: &str = "*";

/// The policy that the rows of a table follow.
pub(super) struct Enforced<'a> {
    module_id: u32,
    module: &'a PolicyModule,
    input_ids: Vec<u32>,
    border: Border,
}

impl<'a> Enforced<'a> {
    pub fn now(catalog: &'a CatalogSnapshot, table: &TableDescriptor) -> Option<Enforced<'a>> {
        Enforced::of(catalog, table, &residency(table)?, Border::of(table))
    }

    /// The policy after the jobs that the change files.
    pub fn finally(
        (before, old): (&CatalogSnapshot, &TableDescriptor),
        (after, new): (&'a CatalogSnapshot, &TableDescriptor),
    ) -> Option<Enforced<'a>> {
        let mut enforced = match new.residency_change.as_ref().filter(|_| old.residency_change.is_none()) {
            Some(change) if change.default_sql.is_some() => return None,
            Some(change) if change.generated_sql.is_some() => {
                let column =
                    ColumnDescriptor { generated_sql: change.generated_sql.clone(), ..Default::default() };
                let border = if change.is_within_super_region { Border::SuperRegion } else { Border::Region };
                Enforced::of(after, new, &used_by(&column)?, border)?
            }
            _ => Enforced::now(after, new)?,
        };

        let was_at_rest =
            before.policy_module(enforced.module_id).is_none_or(|module| module.other.is_none());
        if let Some(replacement) = enforced.module.other.as_deref().filter(|_| was_at_rest) {
            enforced.module = replacement;
        }
        Some(enforced)
    }

    fn of(
        catalog: &'a CatalogSnapshot,
        table: &TableDescriptor,
        used: &Use,
        border: Border,
    ) -> Option<Enforced<'a>> {
        let input_ids = used.columns.iter().filter_map(|name| Some(table.column_by_name(name)?.id)).collect();
        Some(Enforced {
            module_id: used.module,
            module: catalog.policy_module(used.module)?,
            input_ids,
            border,
        })
    }

    fn policy(&self) -> Option<&Residency> {
        match self.module.policy() {
            Ok(Policy::Residency(policy)) => Some(policy),
            _ => None,
        }
    }

    fn is_same_version(&self, other: &Enforced<'_>) -> bool {
        self.module.descriptor.same_policy(&other.module.descriptor)
    }

    /// `None`: the module has no answer.
    fn may_read(&self, column: &str, home: &str, reader: &str) -> Option<bool> {
        Some(self.policy()?.may_transfer(&[column], home, reader).ok()? == Verdict::Allow)
    }

    /// The least size of a group whose aggregate may leave, or `u32::MAX` if none may. `None`: the module has no answer.
    fn group_size(&self, aggregate: Aggregate<'_>, home: &str, reader: &str) -> Option<u32> {
        Some(match self.policy()?.may_aggregate(aggregate, home, reader).ok()? {
            Grouping::AtLeast(rows) => rows,
            Grouping::Deny(_) => u32::MAX,
        })
    }

    /// For each value, the homes that a built-in module permits. The value is its last input, and regions are the others.
    fn homes(&self, values: &[Value<'_>], regions: &[&str]) -> Option<Vec<BTreeSet<String>>> {
        let leading = self.input_ids.len().saturating_sub(1);
        let mut homes = vec![BTreeSet::new(); values.len()];
        for region in regions.iter().take(if leading == 0 { 1 } else { regions.len() }) {
            let named = vec![Value::Text(Cow::Borrowed(*region)); leading];
            let rows: Vec<Vec<Value<'_>>> =
                values.iter().map(|value| named.iter().chain([value]).cloned().collect()).collect();
            let decisions = self.module.place_rows(self.policy()?, &rows, regions).ok()?;
            for (homes, decision) in homes.iter_mut().zip(decisions) {
                if let Decision::Live(at) = decision {
                    homes.insert(regions[at].to_owned());
                }
            }
        }
        Some(homes)
    }
}

/// Remembers its answers, because the partitions of a table ask the same questions.
pub(super) struct Comparisons<'a> {
    borders: Borders<'a>,
    /// By the two policies and the table's columns.
    known: BTreeMap<(PolicyKey, Option<PolicyKey>, Vec<String>), Vec<Gain>>,
}

/// The module, its inputs, and whether its border is the super region.
type PolicyKey = (u32, Vec<u32>, bool);

impl<'a> Comparisons<'a> {
    pub fn new(borders: Borders<'a>) -> Comparisons<'a> {
        Comparisons { borders, known: BTreeMap::new() }
    }

    /// `new` is `None` if the table loses its policy.
    pub fn gains(
        &mut self,
        table: &TableDescriptor,
        old: &Enforced<'_>,
        new: Option<&Enforced<'_>>,
    ) -> &[Gain] {
        let key_of =
            |it: &Enforced<'_>| (it.module_id, it.input_ids.clone(), it.border == Border::SuperRegion);
        let columns = table.columns.iter().filter(|column| !column.hidden).map(|column| column.name.clone());

        let borders = self.borders;
        self.known.entry((key_of(old), new.map(key_of), columns.collect())).or_insert_with_key(
            |(_, _, columns)| {
                let read = borders.staying().flat_map(|home| of_reading(borders, old, new, home, columns));
                of_placing(borders, old, new).into_iter().chain(read).collect()
            },
        )
    }
}

fn of_placing(borders: Borders<'_>, old: &Enforced<'_>, new: Option<&Enforced<'_>>) -> Vec<Gain> {
    let comparable = new.filter(|new| new.input_ids == old.input_ids);
    if comparable.is_some_and(|new| new.is_same_version(old))
        && borders.old_regions().eq(borders.new_regions())
    {
        return Vec::new();
    }

    let Some(moves) = comparable.and_then(|new| moves_of_builtin(borders, old, new)) else {
        let anywhere = |home| borders.moved(Access::Place, home, borders.new_regions());
        return borders.old_regions().filter_map(anywhere).collect();
    };
    let gain = |(home, new_homes): (&String, &BTreeSet<String>)| {
        borders.moved(Access::Place, home, new_homes.iter().map(String::as_str))
    };
    moves.iter().filter_map(gain).collect()
}

/// For each home, the further homes that its rows may get. `None`: the policies are not the same built-in module, or one has no answer.
fn moves_of_builtin(
    borders: Borders<'_>,
    old: &Enforced<'_>,
    new: &Enforced<'_>,
) -> Option<BTreeMap<String, BTreeSet<String>>> {
    let versions = [&old.module.descriptor, &new.module.descriptor];
    let is_code_of_both = |code: &[u8]| versions.iter().all(|it| Sha256::digest(code)[..] == it.sha256[..]);
    if !policies::BUILTINS.iter().any(|(_, code)| is_code_of_both(code)) {
        return None;
    }

    let texts = distinct_inputs(borders, versions);
    let values: Vec<Value<'_>> =
        texts.iter().map(|text| Value::Text(Cow::Borrowed(text.as_str()))).chain([Value::Null]).collect();
    let before = old.homes(&values, &borders.old_regions().collect::<Vec<_>>())?;
    let after = new.homes(&values, &borders.new_regions().collect::<Vec<_>>())?;

    // A value that was refused has no stored rows.
    let mut moves: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (before, after) in before.iter().zip(&after) {
        for home in before {
            moves.entry(home.clone()).or_default().extend(after.difference(before).cloned());
        }
    }
    Some(moves)
}

/// The texts that a built-in module can tell apart: regions, the words of its settings, and country codes that these do not list.
fn distinct_inputs(borders: Borders<'_>, versions: [&PolicyModuleDescriptor; 2]) -> BTreeSet<String> {
    let settings = versions.into_iter().flat_map(|version| &version.settings);
    let words = settings.flat_map(|setting| setting.value.split(|c: char| c == ',' || c.is_whitespace()));
    let unlisted = |word: &str| word.chars().map(|c| if c.is_ascii_digit() { '9' } else { 'Z' }).collect();

    let mut texts: BTreeSet<String> = words.flat_map(|word| [word.to_owned(), unlisted(word)]).collect();
    texts.extend(borders.old_regions().chain(borders.new_regions()).map(str::to_owned));
    texts.extend(('A'..='Z').flat_map(|first| ('A'..='Z').map(move |second| format!("{first}{second}"))));
    texts
}

fn of_reading(
    borders: Borders<'_>,
    old: &Enforced<'_>,
    new: Option<&Enforced<'_>>,
    home: &str,
    columns: &[String],
) -> Vec<Gain> {
    let mut gained: BTreeMap<Access, (BTreeSet<String>, BTreeSet<String>)> = BTreeMap::new();
    for reader in borders.new_regions().chain([OTHER_REGION]) {
        let new = new.filter(|new| new.border.separates(Some(borders.new), home, reader));
        if !old.border.separates(Some(borders.old), home, reader)
            || new.is_some_and(|new| new.is_same_version(old))
        {
            continue;
        }

        for column in columns {
            if let Some(access) = gained_access(old, new, column, home, reader) {
                let (readers, columns) = gained.entry(access).or_default();
                readers.insert(reader.to_owned());
                columns.insert(column.clone());
            }
        }
    }

    let gain = |(access, (readers, columns)): (Access, (BTreeSet<String>, BTreeSet<String>))| {
        let regions = if readers.contains(OTHER_REGION) { Regions::All } else { Regions::Listed(readers) };
        Gain { access, home: home.to_owned(), regions, columns }
    };
    gained.into_iter().map(gain).collect()
}

/// Without an answer, the old policy counts as denying and the new one as allowing.
fn gained_access(
    old: &Enforced<'_>,
    new: Option<&Enforced<'_>>,
    column: &str,
    home: &str,
    reader: &str,
) -> Option<Access> {
    if old.may_read(column, home, reader) == Some(true) {
        return None;
    }
    let Some(new) = new.filter(|new| new.may_read(column, home, reader) == Some(false)) else {
        return Some(Access::Read);
    };

    let named = [column];
    let aggregates = [
        Aggregate { function: "sum", columns: &named, keys: &[] },
        Aggregate { function: "count", columns: &[], keys: &named },
    ];
    let is_looser = |aggregate| {
        new.group_size(aggregate, home, reader).unwrap_or(0)
            < old.group_size(aggregate, home, reader).unwrap_or(u32::MAX)
    };
    aggregates.into_iter().any(is_looser).then_some(Access::Aggregate)
}
