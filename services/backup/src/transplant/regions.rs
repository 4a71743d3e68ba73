//! Gives the regions of a database other names.
//!
//! Rows hold a region by its place in the type of regions, so only labels change. A name in a user's text is data and stays, and so does
//! a literal that is compared with such text. The objects in which an old name remains are reported.

use super::numbers::Sort;
use super::region_literals::RegionLiterals;
use super::settle::{self, Objects};
use super::walk::{Visitor, walk};
use crate::remarks::listing;
use catalog::index::IndexExpression;
use catalog::{
    ColumnDescriptor, DatabaseDescriptor, DescriptorKind, EnumMember, PolicyKind, PolicyModuleDescriptor,
    TableDescriptor,
};
use datum::TypeId;
use planner::parse::lexer::{Tok, tokenize};
use planner::parse::literals::{quoted, replaced, with_elements};
use std::collections::{BTreeMap, BTreeSet};
use tables::error::{SqlError, SqlResult, SqlState};

/// The new name of each region that gets one.
struct Names(BTreeMap<String, String>);

impl Names {
    fn rename(&self, name: &mut String) {
        if let Some(new) = self.0.get(name.as_str()) {
            name.clone_from(new);
        }
    }

    /// A region that was dropped keeps its label. If another takes that now, it gets one that has become free.
    fn relabel(&self, members: &mut [EnumMember]) {
        for member in members {
            if self.0.contains_key(&member.label) {
                self.rename(&mut member.label);
                continue;
            }
            while let Some((old, _)) = self.0.iter().find(|(_, new)| **new == member.label) {
                member.label.clone_from(old);
            }
        }
    }
}

/// Names in `map` that are no regions of the database are ignored. Returns a remark on the literals that were left.
///
/// # Errors
/// 22023: two regions would get one name; 0A000: partitions are chosen by a region's name as text.
pub fn rename(
    objects: &mut Objects,
    database: &DatabaseDescriptor,
    map: &BTreeMap<String, String>,
) -> SqlResult<Option<String>> {
    let mut names = Names(map.clone());
    names.0.retain(|old, new| old != new && database.region(old).is_some());
    if names.0.is_empty() {
        return Ok(None);
    }
    check(objects, database, &names)?;

    let region_type = database.region_type_id;
    let mut columns = BTreeSet::new();
    for (id, table) in settle::tables(objects) {
        let own = table.columns.iter().filter(|column| holds_regions(table, column, region_type));
        columns.extend(own.map(|column| (id, column.id)));
    }

    let mut unmapped = Vec::new();
    for (id, object) in objects {
        let finder = RegionLiterals { region_type, columns: BTreeSet::new() };
        let mut literals = Literals { names: &names, finder, filled: BTreeSet::new(), has_unmapped: false };
        match object {
            DescriptorKind::Database(own) => rename_in_database(own, map),
            DescriptorKind::Table(table) => {
                literals.learn(*id, table, &columns);
                rename_in_table(table, &names, region_type);
            }
            DescriptorKind::Enum(ty) if *id == region_type => names.relabel(&mut ty.members),
            DescriptorKind::Routine(own) if own.body_names.is_none() => {
                literals.has_unmapped = names.0.keys().any(|old| own.body.contains(&quoted(old)));
            }
            DescriptorKind::PolicyModule(module) => rename_in_settings(module, &names),
            _ => {}
        }
        walk(object, &mut literals);
        unmapped.extend(literals.has_unmapped.then(|| settle::name_of(object).to_owned()));
    }
    Ok(listing("region_map has left literals with old region names in", unmapped))
}

/// Renames the regions of a database and the members of its super regions.
pub fn rename_in_database(database: &mut DatabaseDescriptor, map: &BTreeMap<String, String>) {
    let names = Names(map.clone());
    names.rename(&mut database.primary_region);
    database.regions.iter_mut().for_each(|region| names.rename(&mut region.name));
    database.publications.iter_mut().for_each(|own| names.rename(&mut own.region));
    database.subscriptions.iter_mut().for_each(|own| names.rename(&mut own.region));

    let taken: Vec<String> = database.super_regions.iter().map(|own| own.name.clone()).collect();
    for own in &mut database.super_regions {
        if own.is_lone_region() && map.get(&own.name).is_some_and(|new| !taken.contains(new)) {
            names.rename(&mut own.name);
        }
        own.regions.iter_mut().for_each(|member| names.rename(member));
        own.regions.sort();
    }
    database.super_regions.sort_by(|a, b| a.name.cmp(&b.name));
}

fn check(objects: &Objects, database: &DatabaseDescriptor, names: &Names) -> SqlResult<()> {
    let mut taken = BTreeSet::new();
    for region in &database.regions {
        let name = names.0.get(&region.name).unwrap_or(&region.name);
        if !taken.insert(name) {
            let text = format!("region_map gives two regions of the database the name \"{name}\"");
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text)
                .with_hint("Give each a region of its own."));
        }
    }

    for (_, table) in settle::tables(objects) {
        let Some(column) = text_region_column(table) else { continue };
        let above = std::iter::successors(Some(table), |own| settle::table(objects, own.parent_id()?));
        let chooses = |own: &TableDescriptor| {
            own.shared_column(column).is_some_and(|key| own.is_partitioned_by(key.id))
        };
        if above.take(catalog::partitioning::LEVELS_MAX).any(chooses) {
            let text = format!(
                "region_map is not supported for table \"{}\", which is partitioned by a region column of type text",
                table.name
            );
            return Err(SqlError::unsupported(text).with_hint("Restore its partitions by name, with TABLES."));
        }
    }
    Ok(())
}

pub fn text_region_column(table: &TableDescriptor) -> Option<&ColumnDescriptor> {
    table.column(table.primary.region_column_id).filter(|column| column.type_oid == TypeId::TEXT.0)
}

fn holds_regions(table: &TableDescriptor, column: &ColumnDescriptor, region_type: u32) -> bool {
    column.id == table.primary.region_column_id || column.enum_id() == Some(region_type)
}

fn rename_in_table(table: &mut TableDescriptor, names: &Names, region_type: u32) {
    names.rename(&mut table.locality.region);
    for index in std::iter::once(&mut table.primary).chain(&mut table.indexes) {
        index.partitions.iter_mut().for_each(|part| names.rename(&mut part.region));
    }
    for used in table.enums.iter_mut().filter(|used| used.type_id == region_type) {
        names.relabel(&mut used.members);
    }

    // A policy may read the old names from rows, and so no longer say where they lie.
    table.placed = false;
}

/// Only the module knows what its settings mean. As for its warnings, each word may be a region.
fn rename_in_settings(module: &mut PolicyModuleDescriptor, names: &Names) {
    if module.policy_kind() != Some(PolicyKind::Residency) {
        return;
    }

    let is_gap = |c: char| c == ',' || c.is_whitespace();
    let renamed = |piece: &str| {
        let word = piece.trim_end_matches(is_gap);
        format!("{}{}", names.0.get(word).map_or(word, String::as_str), &piece[word.len()..])
    };
    for setting in &mut module.settings {
        names.rename(&mut setting.name);
        setting.value = setting.value.split_inclusive(is_gap).map(renamed).collect();
    }
    module.settings.sort();

    // The keys follow the words of the settings.
    let homes = std::mem::take(&mut module.homes);
    module.homes = homes.iter().map(|(name, home)| (renamed(name), renamed(home))).collect();
}

/// Renames regions in the texts of one object.
struct Literals<'n> {
    names: &'n Names,
    finder: RegionLiterals,
    /// Its own columns that hold regions.
    filled: BTreeSet<u32>,
    /// A literal has the old name of a region, and is not known to be one.
    has_unmapped: bool,
}

impl Literals<'_> {
    /// `columns` are those of the database that hold regions, each with its table.
    fn learn(&mut self, id: u32, table: &TableDescriptor, columns: &BTreeSet<(u32, u32)>) {
        for column in table.columns.iter().filter(|column| columns.contains(&(id, column.id))) {
            self.filled.insert(column.id);
            self.finder.columns.extend([column.name.clone(), IndexExpression::alias(column.id)]);
        }
        for source in table.kept_conditions().chain(table.view.as_deref()).flat_map(|query| &query.sources) {
            let own = source.columns.iter().filter(|column| columns.contains(&(source.id, column.id)));
            self.finder.columns.extend(own.map(|column| column.name.clone()));
        }
    }
}

impl Visitor for Literals<'_> {
    fn id(&mut self, _: Sort, id: u32) -> u32 {
        id
    }

    fn text(&mut self, sql: &mut String, fills: Option<u32>) {
        let tokens = tokenize(sql).unwrap_or_default();
        let mut regions = self.finder.find(sql, &tokens);
        if fills.is_some_and(|id| self.filled.contains(&id)) {
            regions.extend(self.finder.results_of(sql));
        }

        let mut edits = Vec::new();
        for token in &tokens {
            let Tok::String(old) = &token.tok else { continue };
            let ty = if old.starts_with('{') { TypeId::TEXT_ARRAY } else { TypeId::TEXT };
            let new = with_elements(ty, old, |_, name| self.names.0.get(name).cloned());
            self.has_unmapped |= new != *old && !regions.contains(&token.at);
            if new != *old && regions.contains(&token.at) {
                edits.push((token.start..token.end, quoted(&new)));
            }
        }
        *sql = replaced(sql, edits);
    }
}
