//! The columns of computed tables (`tables.txt`), and rows made by the names of columns.

use super::keys;
use super::selection::Selection;
use datum::types::TYPES;
use datum::{Array, Datum, PostgresVersion, SqlType, TypeId as T};
use planner::plan::VirtualKey;
use planner::view::VirtualTable;
use std::collections::HashMap;
use std::sync::{Arc, OnceLock};
use tables::statistics::Analyses;

/// A computed table: what it is called and what its columns are.
pub struct Definition {
    pub table: VirtualTable,
    /// `r` or `v`, as in `pg_class.relkind`.
    pub kind: u8,
    pub audience: Audience,
    /// For each column: it cannot be NULL.
    pub not_null: Vec<bool>,
    pub version: PostgresVersion,
    /// The columns that only the other version has. One builder serves both versions, so a row may name them.
    other_columns: Vec<&'static str>,
}

/// Who sees the rows of a computed table.
#[derive(Clone, Copy)]
pub enum Audience {
    All,
    /// Each row is about a database: those connected to it, its owner, and monitors.
    Database,
    /// Each row has an owner: that role, and monitors.
    Owner,
    /// Monitors, and the owner of the session's database.
    Monitor,
    /// Superusers and members of `pg_read_all_data`.
    Superuser,
    /// Only superusers.
    Administrator,
}

static DEFINITIONS: &str = include_str!("tables.txt");

/// A word of `tables.txt` without its mark, and whether `version` has the table or column.
fn unmarked(word: &str, version: PostgresVersion) -> (&str, bool) {
    word.split_once('@').map_or((word, true), |(word, only)| (word, only.parse() == Ok(version)))
}

fn parse(line: &'static str, version: PostgresVersion) -> Option<Definition> {
    let mut words = line.split(' ');
    let (schema, (name, _)) = (words.next()?, unmarked(words.next()?, version));
    let (oid, kind) = (words.next()?.parse().ok()?, *words.next()?.as_bytes().first()?);
    let audience = match words.next()? {
        "all" => Audience::All,
        "database" => Audience::Database,
        "owner" => Audience::Owner,
        "monitor" => Audience::Monitor,
        "superuser" => Audience::Superuser,
        "administrator" => Audience::Administrator,
        _ => return None,
    };

    let (mut columns, mut not_null): (Vec<(Arc<str>, SqlType)>, Vec<bool>) = Default::default();
    let mut other_columns = Vec::new();
    for (word, exists) in words.map(|word| unmarked(word, version)) {
        let (column, ty) = word.split_once(':')?;
        if !exists {
            other_columns.push(column);
            continue;
        }
        let ty_name = ty.trim_end_matches('!');
        let info = TYPES.iter().find(|t| t.name == ty_name)?;
        columns.push((column.into(), SqlType::new(info.id, -1)));
        not_null.push(ty.ends_with('!'));
    }

    let key = |(name, lead): &(&str, keys::Lead)| {
        let column = columns.iter().position(|(own, _)| **own == **name)?;
        Some(VirtualKey { column, name: (*name).into(), reach: lead.reach() })
    };
    let keys = keys::of(schema, name).iter().map(key).collect::<Option<_>>()?;
    let table = VirtualTable { schema: schema.into(), name: name.into(), oid, columns: columns.into(), keys };
    Some(Definition { table, kind, audience, not_null, version, other_columns })
}

/// The computed tables of one version, with their positions by name and by OID.
struct Definitions {
    all: Vec<Definition>,
    by_name: HashMap<Arc<str>, Vec<usize>>,
    by_oid: HashMap<u32, usize>,
}

fn of_version(version: PostgresVersion) -> &'static Definitions {
    static BOTH: [OnceLock<Definitions>; 2] = [OnceLock::new(), OnceLock::new()];
    BOTH[usize::from(version.is_18())].get_or_init(|| {
        let exists = |line: &&str| line.split(' ').nth(1).is_some_and(|name| unmarked(name, version).1);
        let lines = DEFINITIONS.lines().filter(|line| !line.starts_with('#')).filter(exists);
        let all: Vec<Definition> = lines
            .map(|line| {
                parse(line, version).expect("the definitions are part of the program and well formed")
            })
            .collect();

        let (mut by_name, mut by_oid) = (HashMap::<_, Vec<usize>>::new(), HashMap::new());
        for (at, definition) in all.iter().enumerate() {
            by_name.entry(definition.table.name.clone()).or_default().push(at);
            by_oid.insert(definition.table.oid, at);
        }
        Definitions { all, by_name, by_oid }
    })
}

pub fn all(version: PostgresVersion) -> &'static [Definition] {
    &of_version(version).all
}

pub fn find(version: PostgresVersion, schema: &str, name: &str) -> Option<&'static Definition> {
    let own = of_version(version);
    own.by_name.get(name)?.iter().map(|at| &own.all[*at]).find(|found| &*found.table.schema == schema)
}

pub fn by_oid(version: PostgresVersion, oid: u32) -> Option<&'static Definition> {
    let own = of_version(version);
    own.by_oid.get(&oid).map(|at| &own.all[*at])
}

/// Rows of one table, made by the names of its columns.
pub struct Rows<'a> {
    definition: &'a Definition,
    /// What columns hold that a row does not name.
    blank: Vec<Datum>,
    pub rows: Vec<Vec<Datum>>,
    /// The owner of each row, for [`Audience::Owner`].
    pub owners: Vec<u32>,
    /// Whose rows are wanted.
    pub selected: Selection,
    /// Of the selected tables, if the reader asks for a column that shows them.
    pub statistics: Arc<Analyses>,
}

impl<'a> Rows<'a> {
    pub fn new(definition: &'a Definition) -> Rows<'a> {
        let columns = definition.table.columns.iter().zip(&definition.not_null);
        let blank =
            columns.map(|((_, ty), not_null)| if *not_null { zero(ty.id) } else { Datum::Null }).collect();
        Rows {
            definition,
            blank,
            rows: Vec::new(),
            owners: Vec::new(),
            selected: Selection::default(),
            statistics: Arc::default(),
        }
    }
    pub fn version(&self) -> PostgresVersion {
        self.definition.version
    }
    /// The selected ones among the computed tables.
    pub fn computed(&self) -> impl Iterator<Item = &'static Definition> + use<> {
        let selected = self.selected.clone();
        all(self.version()).iter().filter(move |definition| selected.has(definition.table.oid))
    }
    /// Adds a row; columns that are not named hold NULL, or zero where NULL cannot be.
    pub fn add<const N: usize>(&mut self, values: [(&'static str, Datum); N]) {
        let columns = &self.definition.table.columns;
        let mut row = self.blank.clone();
        let mut at = 0;
        for (name, value) in values {
            // Mostly in the table's order: the search goes on from the last one, and around.
            let found = (at..columns.len()).chain(0..at).find(|i| *columns[*i].0 == *name);
            debug_assert!(
                found.is_some() || self.definition.other_columns.contains(&name),
                "{} has no column {name}",
                self.definition.table.name
            );
            let Some(i) = found else { continue };
            row[i] = match (value, columns[i].1.id) {
                // PostgreSQL 16 and 17 have narrowed some columns.
                (Datum::Int4(number), T::INT2) => Datum::Int2(i16::try_from(number).unwrap_or(i16::MAX)),
                (value, _) => value,
            };
            at = i + 1;
        }
        self.rows.push(row);
    }

    /// Computes one column of all rows so far from their other columns.
    pub fn fill(&mut self, column: &str, value: impl Fn(&[Datum]) -> Datum) {
        let Some(at) = self.definition.table.columns.iter().position(|(name, _)| **name == *column) else {
            return;
        };
        for row in &mut self.rows {
            row[at] = value(&row[..]);
        }
    }
}

fn zero(ty: T) -> Datum {
    match ty {
        T::BOOL => Datum::Bool(false),
        T::CHAR => Datum::Char(0),
        T::INT2 => Datum::Int2(0),
        T::INT4 => Datum::Int4(0),
        T::INT8 => Datum::Int8(0),
        T::FLOAT4 => Datum::Float4(0.0),
        T::FLOAT8 => Datum::Float8(0.0),
        T::TIMESTAMPTZ => Datum::Timestamptz(0),
        T::PG_LSN => Datum::PgLsn(0),
        T::OIDVECTOR => oid_vector([]),
        T::INT2VECTOR => int2_vector([]),
        T::TEXT | T::NAME | T::VARCHAR | T::PG_NODE_TREE => Datum::text(""),
        _ if ty.is_reg() || ty == T::OID || ty == T::XID => Datum::Oid(0),
        _ => ty.element().map_or(Datum::Null, |e| Datum::array(e, Vec::new())),
    }
}

/// What a column's value can be made of.
pub trait IntoDatum {
    fn into_datum(self) -> Datum;
}
macro_rules! into_datum {
    ($($ty:ty, $v:ident => $make:expr;)*) => {
        $(impl IntoDatum for $ty { fn into_datum(self) -> Datum { let $v = self; $make } })*
    };
}
into_datum! {
    Datum, v => v;
    bool, v => Datum::Bool(v);
    u8, v => Datum::Char(v);
    i16, v => Datum::Int2(v);
    i32, v => Datum::Int4(v);
    i64, v => Datum::Int8(v);
    u32, v => Datum::Oid(v);
    T, v => Datum::Oid(v.0);
    &str, v => Datum::text(v);
    &String, v => Datum::text(v);
    &Arc<str>, v => Datum::Text(v.clone());
    String, v => Datum::text(v);
}
impl<V: IntoDatum> IntoDatum for Option<V> {
    fn into_datum(self) -> Datum {
        self.map_or(Datum::Null, V::into_datum)
    }
}

/// `row!(rows, { column: value, ... })`.
macro_rules! row {
    ($rows:expr, { $($name:ident: $value:expr),* $(,)? }) => {
        $rows.add([$((stringify!($name), $crate::definition::IntoDatum::into_datum($value))),*])
    };
}
pub(crate) use row;

/// A `text[]`.
pub fn texts(values: impl IntoIterator<Item = String>) -> Datum {
    Datum::array(T::TEXT, values.into_iter().map(Datum::text).collect())
}
/// An `oid[]`.
pub fn oids(values: impl IntoIterator<Item = u32>) -> Datum {
    Datum::array(T::OID, values.into_iter().map(Datum::Oid).collect())
}
/// An `int2[]`.
pub fn int2s(values: impl IntoIterator<Item = i16>) -> Datum {
    Datum::array(T::INT2, values.into_iter().map(Datum::Int2).collect())
}
/// Vectors count from 0, unlike arrays.
fn vector(element: T, values: Vec<Datum>) -> Datum {
    Datum::Array(Arc::new(Array::starting_at(element, 0, values)))
}
pub fn oid_vector(values: impl IntoIterator<Item = u32>) -> Datum {
    vector(T::OID, values.into_iter().map(Datum::Oid).collect())
}
pub fn int2_vector(values: impl IntoIterator<Item = i16>) -> Datum {
    vector(T::INT2, values.into_iter().map(Datum::Int2).collect())
}
/// A number of a column or of columns; there are fewer than 2^15.
pub fn attnum(id: u32) -> i16 {
    i16::try_from(id).unwrap_or(i16::MAX)
}
/// A short number of things in a row of the catalog.
pub fn count(n: usize) -> i16 {
    i16::try_from(n).unwrap_or(i16::MAX)
}

/// The number in an argument of type oid or integer; 0 where there is none.
pub fn oid(arg: &Datum) -> u32 {
    arg.as_i64().and_then(|v| u32::try_from(v).ok()).unwrap_or(0)
}
