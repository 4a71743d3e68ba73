//! What the names in a view's query mean. They are noted when the view is made, and looked up in its definition ever after.

use super::row_policy::as_view;
use super::{Frame, Views, definition};
use crate::bind::Binder;
use crate::bind::from::rename;
use crate::bind::scope::{Scope, ScopeColumn};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Alias, Expr, Query, TableExpr, TypeName};
use crate::parse::ddl::ObjectName;
use crate::parse::view::parse_query;
use crate::partitions::{CTID_ID, TABLEOID_ID};
use crate::plan::{Column, Rel};
use crate::scalar::Scalar;
use crate::view::{CatalogView, Relation, TableRef};
use catalog::view::{NamedType, RowShape, Source, SourceColumn, ViewDefinition};
use datum::TypeId;
use datum::record::RowType;
use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// No statement can contain it.
const UNWRITABLE_NAME: &str = "\0";

#[derive(Default)]
pub(super) struct Notes {
    sources: Vec<Source>,
    /// The positions of a source and of its column, by the column's identity.
    columns: HashMap<usize, (usize, usize)>,
    types: RefCell<Vec<NamedType>>,
    collations: RefCell<Vec<NamedType>>,
    row_shapes: Vec<RowShape>,
    extensions: RefCell<BTreeSet<String>>,
    routines: Vec<NamedType>,
}

/// The query of a new view.
pub struct Described {
    pub columns: Vec<Column>,
    pub sources: Vec<Source>,
    pub types: Vec<NamedType>,
    pub row_shapes: Vec<RowShape>,
    pub extensions: Vec<String>,
    pub collations: Vec<NamedType>,
    pub routines: Vec<NamedType>,
    /// `ColumnDescriptor::collation_id` of each column.
    pub column_collations: Vec<u32>,
}

impl Described {
    /// What the names mean, as a definition that has no text yet.
    pub fn into_names(self) -> ViewDefinition {
        let Described {
            columns: _,
            column_collations: _,
            sources,
            types,
            row_shapes,
            extensions,
            collations,
            routines,
        } = self;
        ViewDefinition {
            sources,
            types,
            row_shapes,
            extensions,
            collations,
            routines,
            ..ViewDefinition::default()
        }
    }
}

/// Binds the query of a new view, and notes what its names mean.
///
/// # Errors
/// For the client.
pub fn describe_view(query: &Query, catalog: &dyn CatalogView) -> Result<Described> {
    describe(catalog, |binder| Ok(binder.query(query)?.columns))
}

/// As `describe_view`, for an expression of a row-security policy.
///
/// # Errors
/// For the client.
pub fn describe_policy(
    table: &ObjectName,
    expression: &Expr,
    catalog: &dyn CatalogView,
) -> Result<Described> {
    describe(catalog, |binder| {
        binder.stamps.is_refused = true;
        let (_, scope) =
            binder.table_list(&[TableExpr::Table { name: table.clone(), alias: None, at: table.at }])?;
        binder.scopes.push(scope);
        binder.policy_condition(expression).map(|_| Vec::new())
    })
}

pub(super) fn describe(
    catalog: &dyn CatalogView,
    bind: impl FnOnce(&mut Binder<'_>) -> Result<Vec<Column>>,
) -> Result<Described> {
    let mut binder = Binder::new(catalog, Vec::new());
    binder.views = Views { is_describing: true, notes: Some(Notes::default()), ..Views::default() };
    let columns = bind(&mut binder)?;
    let column_collations = binder.stored_collations(&columns, "view column")?;
    let Notes { sources, types, row_shapes, extensions, collations, routines, .. } =
        binder.views.notes.unwrap_or_default();
    let extensions = extensions.into_inner().into_iter().collect();
    Ok(Described {
        columns,
        sources,
        types: types.into_inner(),
        row_shapes,
        extensions,
        collations: collations.into_inner(),
        routines,
        column_collations,
    })
}

/// Binds the stored query of a view or of a row-security policy.
///
/// # Errors
/// With their positions in the stored text.
pub fn check_query(query: &ViewDefinition, catalog: &dyn CatalogView) -> Result<()> {
    Binder::new(catalog, Vec::new()).stored_query(query, &query.sql)
}

/// Whether the stored query of a view still gives its columns, after a type has changed.
pub fn view_holds(view: &TableRef, catalog: &dyn CatalogView) -> bool {
    let query = definition(view).and_then(|definition| parse_query(&definition.sql));
    let own = view.descriptor.visible_columns().map(|column| column.sql_type());
    let rel = query.and_then(|query| Binder::describing(view, catalog).query(&query));
    rel.is_ok_and(|rel| rel.columns.iter().map(|column| column.ty).eq(own))
}

/// For each column of a view, the ids of the relation and of the column that it shows unchanged. Empty: the query does not bind.
pub fn column_origins(view: &TableRef, catalog: &dyn CatalogView) -> Vec<Option<(u32, u32)>> {
    let query = definition(view).and_then(|definition| parse_query(&definition.sql));
    let rel = query.and_then(|query| Binder::describing(view, catalog).query(&query));
    rel.map(|rel| rel.columns.iter().map(|column| column.source).collect()).unwrap_or_default()
}

fn is_named(source: &Source, name: &ObjectName) -> bool {
    source.name == name.name && source.qualifier == name.schema.as_deref().unwrap_or_default()
}

fn is_of_rows(source: &Source, table_id: u32) -> bool {
    source.id == table_id && source.name.is_empty() && !source.columns.is_empty()
}

fn column_id(column: &ScopeColumn) -> u32 {
    column.column.source.map_or(0, |(_, id)| id)
}

impl Views {
    /// Whether the query at hand is that of a view, stored or new.
    pub fn binds_definition(&self) -> bool {
        self.is_inside() || self.notes.is_some()
    }

    pub fn note_read(&mut self, value: &Scalar) {
        let Some(notes) = &mut self.notes else { return };
        for (source, column) in crate::rules::used_by(value).iter().filter_map(|id| notes.columns.get(id)) {
            notes.sources[*source].columns[*column].is_read = true;
        }
    }

    /// Notes the columns of a relation that the body of a new routine writes, so that `note_read` knows them.
    pub fn note_target(&mut self, relation_id: u32, columns: &[ScopeColumn]) {
        let Some(notes) = self.notes.as_mut().filter(|_| self.frames.is_empty()) else { return };
        let Some(source) = notes.sources.iter().position(|source| source.id == relation_id) else { return };
        for column in columns {
            let known =
                notes.sources[source].columns.iter().position(|known| *known.name == *column.column.name);
            notes.columns.extend(known.map(|known| (column.column.id, (source, known))));
        }
    }

    /// Notes that such a body assigns to the columns of a relation that pass the test.
    pub(super) fn note_written(&mut self, relation: &ObjectName, is_written: impl Fn(&SourceColumn) -> bool) {
        let sources = self.notes.iter_mut().flat_map(|notes| &mut notes.sources);
        for column in
            sources.filter(|source| is_named(source, relation)).flat_map(|source| &mut source.columns)
        {
            column.is_read |= is_written(column);
        }
    }

    /// The columns that the view at hand knows of a table whose rows it opens.
    pub(super) fn source_of_rows(&self, row: &RowType) -> Option<&Source> {
        let id = row.id.table_id()?;
        self.definition()?.sources.iter().find(|source| is_of_rows(source, id))
    }

    /// Notes that a new view opens rows of a table. `columns` stand for their fields, so that `note_read` knows them.
    pub fn note_opened(&mut self, row: &RowType, columns: &[Column]) -> Option<&mut Source> {
        let notes = self.notes.as_mut().filter(|_| self.frames.is_empty() && row.id.is_composite())?;
        // A change of the type looks at the views that name it, and gives `(row).field` the field's new name.
        if notes.types.get_mut().iter().all(|named| named.oid != row.id.0) {
            notes.types.get_mut().push(NamedType { oid: row.id.0, ..NamedType::default() });
        }

        let id = row.id.table_id()?;
        let at =
            notes.sources.iter().position(|source| is_of_rows(source, id)).unwrap_or(notes.sources.len());
        if at == notes.sources.len() {
            let column = |(id, name): (&u32, &Arc<str>)| SourceColumn {
                id: *id,
                name: name.to_string(),
                ..SourceColumn::default()
            };
            let columns = row.numbers.iter().zip(row.names.iter()).map(column).collect();
            notes.sources.push(Source {
                id,
                columns,
                is_system: row.id.is_system_row(),
                ..Source::default()
            });
        }
        notes.columns.extend(columns.iter().enumerate().map(|(n, column)| (column.id, (at, n))));
        notes.sources.get_mut(at)
    }

    pub fn note_field_read(&mut self, row: &RowType, index: usize) {
        if let Some(source) = self.note_opened(row, &[]) {
            source.columns[index].is_read = true;
        }
    }

    /// Notes that a grouped query names a column which only its table's primary key determines.
    pub fn note_dependent(&mut self, column: &Scalar) {
        if let (Some(notes), Scalar::Column { index, .. }) = (&mut self.notes, column)
            && let Some((source, _)) = notes.columns.get(index)
        {
            notes.sources[*source].needs_primary_key = true;
        }
    }

    /// The type of the catalog that a name means in the view at hand.
    pub fn type_named(&self, name: &TypeName) -> Option<TypeId> {
        let qualifier = name.schema.as_deref().unwrap_or_default();
        let mut types = self.definition()?.types.iter();
        let id = TypeId(types.find(|ty| ty.name == name.name && ty.qualifier == qualifier)?.oid);
        if name.array { id.array() } else { Some(id) }
    }

    pub fn note_type(&self, name: &TypeName, id: TypeId) {
        let Some(notes) = &self.notes else { return };
        let qualifier = name.schema.clone().unwrap_or_default();
        let (named, mut types) =
            (NamedType { oid: id.0, qualifier, name: name.name.clone() }, notes.types.borrow_mut());
        if !types.contains(&named) {
            types.push(named);
        }
    }

    /// The collation that a name means in the view at hand.
    pub fn collation_named(&self, name: &ObjectName) -> Option<u32> {
        let (qualifier, mut all) =
            (name.schema.as_deref().unwrap_or_default(), self.definition()?.collations.iter());
        all.find(|own| own.name == name.name && own.qualifier == qualifier).map(|own| own.oid)
    }

    pub fn note_collation(&self, name: &ObjectName, oid: u32) {
        let Some(notes) = &self.notes else { return };
        let named =
            NamedType { oid, qualifier: name.schema.clone().unwrap_or_default(), name: name.name.clone() };
        if !notes.collations.borrow().contains(&named) {
            notes.collations.borrow_mut().push(named);
        }
    }

    /// The ids of the routines that calls by this name mean in the view at hand.
    pub fn routines_named(&self, schema: Option<&str>, name: &str) -> Vec<u32> {
        let all = self.definition().into_iter().flat_map(|definition| &definition.routines);
        all.filter(|own| own.name == name && own.qualifier == schema.unwrap_or_default())
            .map(|own| own.oid)
            .collect()
    }

    pub fn note_routine(&mut self, schema: Option<&str>, name: &str, oid: u32) {
        let Some(notes) = self.notes.as_mut().filter(|_| self.frames.is_empty()) else { return };
        let named =
            NamedType { oid, qualifier: schema.unwrap_or_default().to_owned(), name: name.to_owned() };
        if !notes.routines.contains(&named) {
            notes.routines.push(named);
        }
    }

    pub fn note_extension(&self, name: &str) {
        if let Some(notes) = &self.notes {
            notes.extensions.borrow_mut().insert(name.to_owned());
        }
    }

    /// Whether the view at hand used an extension when it was defined.
    pub fn lists_extension(&self, name: &str) -> bool {
        self.definition().is_some_and(|definition| definition.extensions.iter().any(|own| own == name))
    }

    /// What a literal meant when an earlier release defined the view at hand.
    pub fn literal(&self, ty: TypeId, written: &str) -> Option<&str> {
        let mut literals = self.definition()?.literals.iter();
        literals
            .find(|literal| literal.type_oid == ty.0 && literal.written == written)
            .map(|literal| &*literal.meant)
    }

    fn source(&self, name: &ObjectName) -> Result<&Source> {
        let source = self.definition().and_then(|view| view.sources.iter().find(|s| is_named(s, name)));
        source.ok_or_else(|| PlanError::internal(format!("a view does not know its relation \"{name}\"")))
    }
}

impl<'a> Binder<'a> {
    /// A binder for the names and types of a view's stored query.
    pub(super) fn describing(view: &TableRef, catalog: &'a dyn CatalogView) -> Binder<'a> {
        let frames = vec![Frame { view: view.clone(), alias: "".into() }];
        let views = Views { frames, is_describing: true, ..Views::default() };
        Binder { views, ..Binder::new(catalog, Vec::new()) }
    }

    /// Binds a text as the stored query of a view or of a row-security policy, for its names and types.
    pub(in crate::bind) fn stored_query(&mut self, query: &ViewDefinition, sql: &str) -> Result<()> {
        self.views = Binder::describing(&as_view(0, query, None), self.view).views;
        self.query(&parse_query(sql)?).map(drop)
    }

    /// A literal of the view at hand, for the attributes that its type has today. A new view notes those that it knows.
    pub(in crate::bind) fn literal_of_today(&mut self, ty: TypeId, written: Arc<str>) -> Result<Arc<str>> {
        if !ty.is_composite() || self.is_stored || !self.views.binds_definition() {
            return Ok(written);
        }
        let today = RowShape { type_oid: ty.0, numbers: self.composite(ty)?.numbers.clone() };
        if let Some(notes) = self.views.notes.as_mut().filter(|notes| !notes.row_shapes.contains(&today)) {
            notes.row_shapes.push(today.clone());
        }

        let shapes = self.views.definition().map_or(&[][..], |view| &view.row_shapes[..]);
        let known = shapes.iter().find(|known| known.type_oid == ty.0 && **known != today);
        let text = known
            .and_then(|known| datum::text_format::with_attributes(&written, &known.numbers, &today.numbers));
        Ok(text.map_or(written, Arc::from))
    }

    /// The relation that a name means in the view at hand. Nobody needs USAGE on its schema.
    pub(in crate::bind) fn relation_of_view(&self, name: &ObjectName) -> Result<Relation> {
        let source = self.views.source(name)?;
        let found = match source.is_system {
            true => self.view.relation(Some(&source.schema), &source.name),
            false => self.view.relation_by_id(source.id),
        };
        found.ok_or_else(|| PlanErrorKind::UndefinedTable(name.to_string()).into())
    }

    /// A relation in the FROM clause of a view's query.
    pub(in crate::bind) fn source_of_view(
        &mut self,
        name: &ObjectName,
        alias: Option<&Alias>,
        at: usize,
    ) -> Result<(Rel, Scope)> {
        let relation = self.relation(name)?;
        if !self.views.is_inside() {
            let scanned = self.relation_scan(relation.clone(), name, alias, at)?;
            self.note_source(name, &relation, &scanned.0)?;
            return Ok(scanned);
        }

        let is_table = matches!(relation, Relation::Table(_));
        let label = alias.map(|alias| Alias { name: alias.name.clone(), columns: Vec::new() });
        let (rel, scope) = self.relation_scan(relation, name, label.as_ref(), at)?;
        if let Some(first) = rel.columns.first().filter(|_| is_table) {
            self.views.origins.insert(first.id, self.views.frames.clone());
        }
        Ok((rel, self.as_defined(name, alias, scope.columns)?))
    }

    /// Shows the present columns of a relation as the view at hand has known them.
    ///
    /// A column that has been dropped keeps its place, as NULL. Columns that were added come last, hidden and without a name: only
    /// a whole row has them. Hidden ones that were added are there for `ctid` alone.
    pub(super) fn as_defined(
        &mut self,
        name: &ObjectName,
        alias: Option<&Alias>,
        mut present: Vec<ScopeColumn>,
    ) -> Result<Scope> {
        let source = self.views.source(name)?.clone();
        let mut columns = Vec::with_capacity(present.len());
        for old in &source.columns {
            let is_it =
                |c: &ScopeColumn| column_id(c) == old.id && (old.id != 0 || *c.column.name == *old.name);
            let mut column = match present.iter().position(is_it) {
                Some(at) => present.remove(at),
                None => self.dropped_column(name, old)?,
            };
            (column.column.name, column.hidden) = (old.name.as_str().into(), old.hidden);
            columns.push(column);
        }
        for mut added in present.into_iter().filter(|column| column_id(column) != 0) {
            let name = match added.hidden {
                true if column_id(&added) == TABLEOID_ID => "tableoid",
                true => UNWRITABLE_NAME,
                false => "",
            };
            (added.column.name, added.hidden) = (name.into(), true);
            columns.push(added);
        }

        let mut scope = rename(columns, alias, &name.name, source.id, 0)?;
        scope.tables[0].schema = alias.is_none().then(|| source.schema.as_str().into());
        Ok(scope)
    }

    fn dropped_column(&mut self, relation: &ObjectName, old: &SourceColumn) -> Result<ScopeColumn> {
        // Hidden columns can go with a change of the key or of the locality.
        if old.is_read {
            let what =
                format!("column {}.{}, which a view reads, does not exist any more", relation.name, old.name);
            return Err(PlanError::new(PlanErrorKind::UndefinedColumn(what)).with_hint("Replace the view."));
        }
        let column = Column { id: self.fresh(), name: "".into(), ty: TypeId::TEXT.plain(), source: None };
        Ok(ScopeColumn { expr: Some(Scalar::null(column.ty)), column, hidden: false })
    }

    fn note_source(&mut self, name: &ObjectName, relation: &Relation, scan: &Rel) -> Result<()> {
        let (id, schema, table) = match relation {
            Relation::Table(t) | Relation::View(t) => {
                (t.id, self.view.schema_name(t.descriptor.schema_id), Some(&t.descriptor))
            }
            Relation::Virtual(table) => (table.oid, Some(table.schema.to_string()), None),
            Relation::Sequence { id, descriptor, .. } => {
                (*id, self.view.schema_name(descriptor.schema_id), None)
            }
        };
        // A parent has the columns from this one on only while it has children.
        let carried = scan.columns.iter().position(|column| column.source == Some((id, CTID_ID)));
        let columns = &scan.columns[..carried.unwrap_or(scan.columns.len())];
        let describe = |column: &Column| {
            let id = column.source.map_or(0, |(_, id)| id);
            let hidden = table.and_then(|table| table.column(id)).is_some_and(|column| column.hidden);
            SourceColumn { id, name: column.name.to_string(), hidden, is_read: false }
        };

        let notes = self.views.notes.as_mut().ok_or_else(|| PlanError::internal("no view is being made"))?;
        let at =
            notes.sources.iter().position(|source| is_named(source, name)).unwrap_or(notes.sources.len());
        if at == notes.sources.len() {
            notes.sources.push(Source {
                id,
                qualifier: name.schema.clone().unwrap_or_default(),
                name: name.name.clone(),
                schema: schema.unwrap_or_default(),
                is_system: matches!(relation, Relation::Virtual(_)),
                columns: columns.iter().map(describe).collect(),
                needs_primary_key: false,
            });
        }
        notes.columns.extend(columns.iter().enumerate().map(|(n, column)| (column.id, (at, n))));
        Ok(())
    }
}
