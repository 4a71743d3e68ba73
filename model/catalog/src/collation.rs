//! Collations in descriptors: those that a database lists, the copies in a table, and the keys of indexes that are sort keys.

pub use crate::collation_rules::Rules;
use crate::descriptor::{ColumnDescriptor, DatabaseDescriptor, IndexColumn, TableDescriptor};
use datum::collation::{self, Collation, DEFAULT, Order, predefined};
use prost::Message;
use std::collections::BTreeSet;

/// A collation of CREATE COLLATION, or the one of a database, which has no name.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct CollationDescriptor {
    #[prost(message, required, tag = "1")]
    pub rules: Rules,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(uint32, tag = "3")]
    pub schema_id: u32,
    #[prost(uint32, tag = "4")]
    pub owner: u32,
    /// The names of its locales as they were written.
    #[prost(string, optional, tag = "5")]
    pub lc_collate: Option<String>,
    #[prost(string, optional, tag = "6")]
    pub lc_ctype: Option<String>,
    #[prost(string, optional, tag = "7")]
    pub icu_locale: Option<String>,
    #[prost(string, optional, tag = "8")]
    pub version: Option<String>,
    #[prost(string, optional, tag = "9")]
    pub comment: Option<String>,
}

/// Says that an index holds the sort keys of an expression's values.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct SortKeys {
    /// A `datum::collation::Order`.
    #[prost(string, tag = "1")]
    pub order: String,
    /// The `KEYS_VERSION` of the release that made the index.
    #[prost(string, tag = "2")]
    pub version: String,
    /// The type of the values.
    #[prost(uint32, tag = "3")]
    pub type_oid: u32,
    /// The index was declared over the expression's one column.
    #[prost(bool, tag = "4")]
    pub is_of_column: bool,
}

/// The LC_CTYPE of a database that names none.
pub const DEFAULT_CTYPE: &str = "C.UTF-8";

impl CollationDescriptor {
    /// The LC_CTYPE by which it behaves. Releases before 0.11 recorded C and ignored it.
    pub fn ctype(&self) -> Option<&str> {
        let is_ignored =
            |name: &str| predefined::is_ascii(name) && !self.rules.is_ascii && !self.rules.is_icu;
        self.lc_ctype.as_deref().map(|name| if is_ignored(name) { DEFAULT_CTYPE } else { name })
    }

    /// What `pg_collation` shows of a predefined collation.
    pub fn of_predefined(own: &predefined::Predefined) -> CollationDescriptor {
        let rules = Rules::of(&own.collation);
        let shown = Some(own.shown_locale.clone()).filter(|locale| !locale.is_empty());
        let (icu_locale, libc) = if rules.is_icu { (shown, None) } else { (None, shown) };
        CollationDescriptor {
            name: own.name.clone(),
            schema_id: crate::reserved::PG_CATALOG_OID,
            owner: crate::reserved::ROOT_ROLE_ID,
            lc_collate: libc.clone(),
            lc_ctype: libc,
            icu_locale,
            version: actual_version(&rules.locale),
            comment: None,
            rules,
        }
    }
}

/// The version of a locale's sort keys in this release. The order of bytes has none.
pub fn actual_version(locale: &str) -> Option<String> {
    (!locale.is_empty()).then(|| collation::KEYS_VERSION.to_owned())
}

fn find<'r>(mut listed: impl Iterator<Item = &'r Rules>, oid: u32) -> Option<Collation> {
    let own = listed.find(|rules| rules.oid == oid).map(Rules::collation);
    own.or_else(|| predefined::by_oid(oid).map(|own| own.collation.clone()))
}

impl DatabaseDescriptor {
    pub fn collation(&self, oid: u32) -> Option<Collation> {
        find(self.locale.as_deref().into_iter().chain(&self.collations).map(|own| &own.rules), oid)
    }

    /// Whether its default collation sorts by a locale, or knows only ASCII.
    pub fn has_own_collation(&self) -> bool {
        self.locale.as_ref().is_some_and(|own| !own.rules.locale.is_empty() || own.rules.is_ascii)
    }
}

impl ColumnDescriptor {
    /// `None`: its type has no collations.
    pub fn collation_oid(&self) -> Option<u32> {
        collation::of_type(self.sql_type().id)
            .map(|of_type| if self.collation_id == 0 { of_type } else { self.collation_id })
    }
}

impl TableDescriptor {
    /// A collation that it uses.
    pub fn collation(&self, oid: u32) -> Option<Collation> {
        find(self.collations.iter(), oid)
    }

    /// As `DatabaseDescriptor::has_own_collation`.
    pub fn has_own_collation(&self) -> bool {
        self.collations.iter().any(|rules| rules.oid == DEFAULT)
    }

    /// The collations that its columns, keys, expressions and query name.
    pub fn named_collations(&self) -> BTreeSet<u32> {
        let keys = self.all_indexes().flat_map(|index| &index.columns).map(|key| key.collation_id);
        let queries = self.view.as_deref().into_iter().chain(self.kept_conditions());
        let of_view = queries.flat_map(|view| &view.collations).map(|named| named.oid);
        let converted = self.conversions().map(|assignment| &assignment.column);
        let columns = self.columns.iter().chain(converted).map(|column| column.collation_id);

        let of_columns = self.columns.iter().flat_map(|c| c.default_sql.iter().chain(&c.generated_sql));
        let of_indexes = self.indexes.iter().flat_map(|index| index.expressions()).map(|e| &e.sql);
        let texts = of_columns.chain(of_indexes).chain(self.checks.iter().map(|check| &check.check_sql));
        let marked = texts.chain(self.conversions().map(|a| &a.sql)).flat_map(|sql| collation::marked(sql));
        let of_types =
            self.enums.iter().flat_map(|used| &used.definition).flat_map(|own| own.named_collations());
        columns.chain(keys).chain(of_view).chain(of_types).chain(marked).filter(|oid| *oid != 0).collect()
    }

    /// The order of a column whose values can be equal though their bytes differ.
    pub fn inexact_order(&self, column: &ColumnDescriptor) -> Option<Order> {
        Order::new(&self.collation(column.collation_oid()?)?, column.sql_type().id)
            .filter(|order| !order.is_exact())
            .map(|order| order.in_database(self.collation(DEFAULT).as_ref()))
    }

    /// Whether a key is a column, and holds the same just for the values that are equal in that column.
    pub fn has_column_equality(&self, key: &IndexColumn) -> bool {
        let own = key.order().filter(|order| !order.is_exact());
        self.column(key.declared_column_id()).is_some_and(|column| self.inexact_order(column) == own)
    }
}

impl IndexColumn {
    pub fn sort_keys(&self) -> Option<&SortKeys> {
        self.expression.as_ref()?.sort_keys.as_deref()
    }

    /// `None`: the index holds the values themselves.
    pub fn order(&self) -> Option<Order> {
        self.sort_keys().map(|keys| Order(keys.order.as_str().into()))
    }

    /// The column that the statement named; 0: an expression.
    pub fn declared_column_id(&self) -> u32 {
        let of_column =
            self.expression.as_ref().filter(|_| self.sort_keys().is_some_and(|keys| keys.is_of_column));
        of_column.and_then(|expression| expression.column_ids.first().copied()).unwrap_or(self.column_id)
    }

    /// The key as the statement wrote it, without sort keys.
    pub fn declared(&self) -> IndexColumn {
        let column_id = self.declared_column_id();
        let mut expression = self.expression.clone().filter(|_| column_id == 0);
        if let Some(expression) = &mut expression
            && let Some(keys) = expression.sort_keys.take()
        {
            expression.type_oid = keys.type_oid;
        }
        IndexColumn { column_id, expression, ..self.clone() }
    }
}
