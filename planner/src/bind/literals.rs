//! Settles the literals of SQL that descriptors keep as text, so that the text means the same in every session.
//!
//! A literal is *open* if a session has a say in its value: by its time zone, its styles, its clock or its search path. Only the
//! binder knows the type of a literal, so the text is bound once with notes. Each open literal is then read, and written anew:
//!
//! ```text
//! at >= '2025-01-01'      at >= '2024-12-31 15:00:00+00'::timestamp with time zone
//! date '01/02/2024'       date '2024-02-01'
//! 't'                     '16410'::regclass           the catalog shows the name of today
//! nextval('s')            nextval('public.s'::regclass)    in a default, see `tables::defaults`
//! ```
//! Every release reads these forms alike, under any settings.

use super::Binder;
use crate::error::{PlanError, Result};
use crate::parse::literals::{StringLiteral, quoted, replaced, string_literals, with_elements};
use crate::parse::parse_expr;
use crate::plan::{FixedLiteral, OpenLiteral, Plan};
use crate::scalar::Scalar;
use crate::view::CatalogView;
use catalog::view::ViewDefinition;
use catalog::{ClusterVersion, ColumnDescriptor, Feature, strict};
use datum::context::{DateOrder, IntervalStyle};
use datum::format::locale::{self, Category};
use datum::text_format::{input, output};
use datum::{CastContext, Datum, DatumError, EvalContext, SqlType, TypeId};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// Moves both the day and the time of day.
const CLOCK_SHIFT_MICROS: i64 = 50 * 3_600_000_000;

/// Where a text stands, which gives its literals their types.
#[derive(Clone, Copy)]
pub enum Site<'a> {
    Default(&'a ColumnDescriptor),
    /// An expression over a row, and the type to which its value is assigned.
    Row {
        table: &'a str,
        columns: &'a [ColumnDescriptor],
        ty: Option<SqlType>,
    },
    /// What the names in the query of a view or of a row-security policy mean.
    Query(&'a ViewDefinition),
    /// The body of this routine, in the standard's form.
    Body(&'a catalog::RoutineDescriptor),
}

impl Site<'_> {
    fn is_expression(self) -> bool {
        matches!(self, Site::Default(_) | Site::Row { .. })
    }
}

/// A type that the binder has given a literal. One literal can get several, as the left side of BETWEEN does.
#[derive(Clone, Copy)]
pub(super) struct Typed {
    pub ty: SqlType,
    /// The text names the type.
    is_explicit: bool,
    is_open: bool,
}

#[derive(Default)]
pub(super) struct Notes {
    /// The position of each literal by the address of its text. The copy keeps that address from being used again.
    positions: HashMap<usize, (usize, Arc<str>)>,
    types: BTreeMap<usize, Vec<Typed>>,
}

impl Notes {
    fn types_of(&mut self, text: &Arc<str>) -> Option<&mut Vec<Typed>> {
        let (at, _) = self.positions.get(&text.as_ptr().addr())?;
        Some(self.types.entry(*at).or_default())
    }
}

impl FixedLiteral {
    /// Reads the literals of a plan whose values depend on settings, on the clock, on the labels of an enum or on names of objects.
    /// The literals of a prepared statement omit `regclass`, which PostgreSQL reads again when the relation changes.
    pub fn all_of(plan: &Plan, ctx: &EvalContext) -> Vec<FixedLiteral> {
        let named = plan.labels.iter().filter(|literal| plan.is_cursor || literal.ty.id != TypeId::REGCLASS);
        let lasting = plan.open_literals.iter().filter(|literal| !literal.ty.id.innermost().is_reg());
        let read = |literal: &OpenLiteral| FixedLiteral::read(&literal.text, literal.ty, ctx);
        let mut all: Vec<FixedLiteral> = lasting.chain(named).filter_map(read).collect();
        all.sort_by(|a, b| a.text.cmp(&b.text));
        all.dedup_by(|a, b| a.text == b.text && a.ty == b.ty);
        all
    }

    /// `None`: the text is no value of the type.
    pub fn read(text: &Arc<str>, ty: SqlType, ctx: &EvalContext) -> Option<FixedLiteral> {
        let mut value = input(ty, text, ctx).ok()?;

        // A row must still fit its type when it is used. It is therefore kept as a text that means the same under any settings.
        if ty.id.innermost().is_row() {
            let plain = EvalContext {
                enums: ctx.enums.clone(),
                session: ctx.session.clone(),
                ..EvalContext::default()
            };
            value = Datum::text(output(&value, ty.id, &plain));
        } else if ty.id.innermost().is_reg() {
            // Without a session, objects print as numbers.
            let printed_as = if ty.id.is_reg() { TypeId::OID } else { ty.id };
            value = Datum::text(output(&value, printed_as, &EvalContext::default()));
        }
        Some(FixedLiteral { text: text.clone(), ty, value })
    }

    /// Whether it has a word such as `'today'`.
    pub fn reads_clock(&self) -> bool {
        datum::datetime::has_clock_word(&self.text) && !self.ty.id.innermost().is_enum()
    }

    pub fn names_object(&self) -> bool {
        self.ty.id.innermost().is_reg()
    }

    /// Whether its text still has its value.
    pub fn holds_in(&self, ctx: &EvalContext) -> bool {
        FixedLiteral::read(&self.text, self.ty, ctx)
            .is_some_and(|now| super::same::identical(&now.value, &self.value))
    }
}

impl Binder<'_> {
    /// The constant that a literal of the statement was fixed to, if any. `fixed_literals` is sorted by text.
    fn fixed_literal(&self, text: &str, ty: SqlType) -> Option<Datum> {
        let first = self.fixed_literals.partition_point(|own| &*own.text < text);
        let mut alike = self.fixed_literals[first..].iter().take_while(|own| &*own.text == text);
        alike.find(|own| own.ty == ty && !self.views.binds_definition()).map(|own| own.value.clone())
    }

    /// A literal whose value depends on the session.
    pub(super) fn session_literal(&mut self, text: Arc<str>, ty: SqlType, at: usize) -> Scalar {
        let is_name = ty.id.innermost().is_reg();
        if is_name && !self.is_stored && !self.views.binds_definition() {
            self.labels.push(OpenLiteral { text: text.clone(), ty, at: None });
        }

        let text = match self.fixed_literal(&text, ty) {
            Some(Datum::Text(settled)) if is_name || ty.id.innermost().is_row() => settled,
            Some(value) => return Scalar::Const { value, ty },
            None => text,
        };
        self.check_before_execution(&text, ty, at);
        self.open_literal(text, ty)
    }

    /// Lists a literal of an enum type or of its array in the plan. If it is fixed, returns its value under the present labels.
    pub(super) fn fixed_label(&mut self, text: &Arc<str>, ty: SqlType) -> Result<Option<Datum>> {
        let of_members = ty.id.element().unwrap_or(ty.id);
        if of_members.category() != 'E' || self.is_stored || self.views.binds_definition() {
            return Ok(None);
        }

        self.labels.push(OpenLiteral { text: text.clone(), ty, at: None });
        let Some(mut value) = self.fixed_literal(text, ty) else { return Ok(None) };
        self.view.enums().get(of_members)?.name(&mut value)?;
        Ok(Some(value))
    }

    /// A string literal, which has no type yet.
    pub(super) fn string_literal(&mut self, text: &str, at: usize) -> Scalar {
        let text: Arc<str> = text.into();
        if let Some(notes) = &mut self.literal_notes {
            notes.positions.insert(text.as_ptr().addr(), (at, text.clone()));
        }
        Scalar::constant(Datum::Text(text), TypeId::UNKNOWN)
    }

    pub(super) fn note_literal(&mut self, text: &Arc<str>, ty: SqlType, is_explicit: bool) {
        if let Some(types) = self.literal_notes.as_mut().and_then(|notes| notes.types_of(text)) {
            types.push(Typed { ty, is_explicit, is_open: false });
        }
    }

    /// A literal that is read when the statement runs.
    pub(super) fn open_literal(&mut self, text: Arc<str>, ty: SqlType) -> Scalar {
        let types = self.literal_notes.as_mut().and_then(|notes| notes.types_of(&text));
        if let Some(typed) = types.and_then(|types| types.last_mut()) {
            typed.is_open = true;
        }
        Scalar::CastViaText { arg: Box::new(Scalar::constant(Datum::Text(text), TypeId::UNKNOWN)), ty }
    }

    /// Lists an open literal of the statement in its plan, so that an invalid one fails even if no row reaches it.
    ///
    /// Names that may mean a built-in object are exempt: tools mention catalogs, types and functions that only PostgreSQL has.
    fn check_before_execution(&mut self, text: &Arc<str>, ty: SqlType, at: usize) {
        let may_be_built_in = match ty.id.innermost() {
            TypeId::REGCLASS | TypeId::REGNAMESPACE | TypeId::REGROLE => text.contains("pg_"),
            other => other.is_reg(),
        };
        if !may_be_built_in && !self.is_stored && !self.views.binds_definition() {
            // The parser makes up reg* literals for SHOW, and these have no position in the client's text.
            let at = (!ty.id.innermost().is_reg()).then_some(at);
            self.open_literals.push(OpenLiteral { text: text.clone(), ty, at });
        }
    }

    /// Lists in the plan those literals of inlined bodies that a folded expression still contains.
    pub(crate) fn check_inlined_literals(&mut self, folded: &Scalar) {
        let is_present = |literal: &mut OpenLiteral| {
            folded.any(&mut |part| matches!(part.as_const(), Some(Datum::Text(text)) if Arc::ptr_eq(text, &literal.text)))
        };
        self.open_literals.extend(self.inlined_literals.extract_if(.., is_present));
    }

    /// As `check_inlined_literals`, for an expression that is not folded.
    pub(crate) fn check_unfolded(&mut self, expression: &Scalar) {
        if !self.inlined_literals.is_empty() {
            let mut folded = expression.clone();
            crate::rules::fold(&mut folded);
            self.check_inlined_literals(&folded);
        }
    }

    /// Makes an expression that runs without a plan read its doubtful dates first, so that an invalid one fails in any branch.
    /// A date that is valid under the default settings is not read, which keeps ordinary expressions as quick as they are.
    pub(super) fn check_literals_before(&self, expression: &mut Scalar) {
        // The machine recognizes a ROW by its top node.
        if let Scalar::Row(fields) = expression {
            return fields.iter_mut().take(1).for_each(|first| self.check_literals_before(first));
        }

        for literal @ OpenLiteral { text, ty, .. } in self.open_literals.iter().rev() {
            if is_doubtful_date(literal, self.view) {
                let arg = Box::new(Scalar::constant(Datum::Text(text.clone()), TypeId::UNKNOWN));
                let value = Box::new(Scalar::CastViaText { arg, ty: *ty });
                *expression = Scalar::Let { value, body: Box::new(expression.clone()) };
            }
        }
    }

    /// Whether a literal of a definition is written as `Settler` writes its value, or is wrong under all settings.
    pub(super) fn is_settled_literal(&self, ty: TypeId, text: &str) -> bool {
        if !self.is_stored && !self.views.binds_definition() {
            return false;
        }
        let ctx = EvalContext { enums: self.view.enums(), ..EvalContext::default() };
        match input(ty.plain(), text, &ctx) {
            Ok(value) => output(&value, ty, &ctx) == text,
            // A change of a type learns of the texts that it would break from the binder's refusal.
            Err(error) => {
                matches!(error, DatumError::InvalidEnumLabel { .. } | DatumError::MalformedRecord { .. })
            }
        }
    }

    /// Gives an expression, and the identities by which it names the columns of its row. Of a query it gives nothing.
    pub(super) fn bind_at(&mut self, sql: &str, site: Site<'_>) -> Result<Option<(Scalar, Vec<usize>)>> {
        let (table, columns, ty) = match site {
            Site::Query(query) => return self.stored_query(query, sql).map(|()| None),
            Site::Body(routine) => return self.stored_body(routine, sql).map(|()| None),
            Site::Default(column) => ("", &[][..], Some(column.sql_type())),
            Site::Row { table, columns, ty } => (table, columns, ty),
        };

        let expr = parse_expr(sql)?;
        let mut scope = self.scope_of_columns(table, columns);
        let ids = scope.tables.iter().flat_map(|table| &table.columns).map(|own| own.column.id).collect();
        self.admit_system_columns(&mut scope, &expr)?;
        self.scopes.push(scope);
        (self.is_stored, self.lowering.is_strict) = (true, strict::is_strict(sql));
        self.lowering.is_of_18 = strict::is_of_18(sql);

        let bound = self.plain_expr(&expr, "stored expressions")?;
        let bound = match ty {
            Some(ty) => self.coerce(bound, ty, CastContext::Assignment, 0)?,
            None => bound,
        };
        Ok(Some((bound, ids)))
    }
}

/// The types of the literals of a text, by their positions. Of a text that does not bind, those up to its fault.
pub(super) fn typed_literals(
    view: &dyn CatalogView,
    sql: &str,
    site: Site<'_>,
) -> BTreeMap<usize, Vec<Typed>> {
    let mut binder =
        Binder { literal_notes: Some(Notes::default()), ..Binder::keeping_calls(view).taking_names() };
    // Whoever stores or uses the text says what is wrong with it.
    binder.bind_at(sql, site).ok();
    binder.literal_notes.unwrap_or_default().types
}

/// Parts of the names of all functions and operators that map the case of letters, or match a regular expression.
const LETTER_WORDS: [&str; 9] =
    ["upper", "lower", "initcap", "casefold", "ilike", "~", "regexp_", "similar", "substring"];

/// Whether a stored text may call a routine, or ask which characters are letters.
pub(super) fn takes_collation(sql: &str) -> bool {
    let text = sql.to_ascii_lowercase();
    catalog::routine_copies::marked(sql).next().is_some()
        || LETTER_WORDS.iter().any(|word| text.contains(word))
}

/// Whether an expression could give other results without the mark of `catalog::strict`, also after a column or a function has changed.
fn needs_strict_rules(view: &dyn CatalogView, sql: &str, site: Site<'_>) -> bool {
    let has_parts = |operand: &Scalar| {
        let ty = operand.ty().id;
        ty.innermost().is_row() || ty.element().is_some() && !ty.has_order()
    };
    // The text does not show a format of `encode` that is computed.
    let has_earlier_form = |part: &Scalar| match part {
        Scalar::Call { function, args, .. } => {
            datum::functions::superseded::earlier_form(function, args.last().and_then(Scalar::as_const))
                .is_some()
        }
        _ => false,
    };
    let may_compare_queries = |part: &Scalar| {
        let is_query = |operand: &&Scalar| operand.ty().id.innermost() == TypeId::TSQUERY;
        part.children().into_iter().filter(is_query).count() > 1
    };
    let differs = |bound: &Scalar| {
        bound.any(&mut |part| {
            has_earlier_form(part) || may_compare_queries(part) || part.children().into_iter().any(has_parts)
        })
    };

    takes_collation(sql)
        || datum::functions::superseded::may_be_called_by(sql)
        || matches!(Binder::keeping_calls(view).bind_at(sql, site), Ok(Some((bound, _))) if differs(&bound))
}

/// Whether a new expression of a database of version 18 would give other results in one of 15.
fn needs_forms_of_18(view: &dyn CatalogView, sql: &str, site: Site<'_>) -> bool {
    let differs = |bound: &Scalar| bound.any(&mut |part| super::of_18::form_of(part).is_some());
    view.postgres_version().is_18()
        && datum::functions::of_18::may_be_called_by(sql)
        && matches!(Binder::keeping_calls(view).bind_at(sql, site), Ok(Some((bound, _))) if differs(&bound))
}

/// Whether a literal holds a date or time that is invalid under the default settings.
pub(super) fn is_doubtful_date(literal: &OpenLiteral, view: &dyn CatalogView) -> bool {
    let ctx = EvalContext { enums: view.enums(), ..EvalContext::default() };
    matches!(
        input(literal.ty, &literal.text, &ctx),
        Err(DatumError::InvalidDatetimeFormat(_) | DatumError::DatetimeFieldOverflow(_))
    )
}

/// Whether it is a literal that is read when the statement runs.
pub(crate) fn is_open(expr: &Scalar) -> bool {
    matches!(expr, Scalar::CastViaText { arg, .. } if arg.as_const().is_some() && arg.ty().id == TypeId::UNKNOWN)
}

/// Whether `IntervalStyle` changes what a literal means: in the SQL standard a leading minus applies to all fields.
pub(super) fn depends_on_interval_style(ty: SqlType, text: &str) -> bool {
    let read = |interval_style| {
        let value = input(ty, text, &EvalContext { interval_style, ..EvalContext::default() }).ok()?;
        Some(output(&value, ty.id, &EvalContext::default()))
    };
    ty.id.innermost() == TypeId::INTERVAL
        && text.contains('-')
        && read(IntervalStyle::Postgres).zip(read(IntervalStyle::SqlStandard)).is_some_and(|(a, b)| a != b)
}

/// Which texts a `Settler` is given.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// Those that a statement brings.
    Statement,
    /// Those that a statement has just stored. Only names of objects are left to settle, which the statement may have made itself.
    StatementEnd,
    /// Those that an earlier release has stored. Nothing is refused, and what was a constant there keeps its value.
    EarlierRelease,
}

/// See the module.
pub struct Settler<'a> {
    pub(super) view: &'a dyn CatalogView,
    ctx: EvalContext,
    origin: Origin,
    /// Why the session cannot read amounts of money, if it cannot.
    money_refusal: Option<DatumError>,
    /// The cluster's version allows the mark of `catalog::strict`.
    may_be_strict: bool,
    /// Names that mean no object, with their reg* types. Their literals stay as they were written.
    pub missing: Vec<(TypeId, String)>,
}

impl<'a> Settler<'a> {
    /// Reads names by `view`, and all else by the settings and the time of `ctx`.
    pub fn new(view: &'a dyn CatalogView, ctx: &EvalContext, origin: Origin) -> Settler<'a> {
        let money_refusal =
            locale::of_session(ctx, Category::Monetary).err().filter(|_| origin == Origin::Statement);
        let version = ctx.session.as_ref().and_then(|session| session.cluster_version());
        let may_be_strict = version
            .is_some_and(|(major, minor)| ClusterVersion { major, minor }.allows(Feature::StrictExpressions));

        let ctx = EvalContext { session: None, ..ctx.clone() };
        Settler { view, ctx, origin, money_refusal, may_be_strict, missing: Vec::new() }
    }

    /// As `settle`, for a text on which no stored value depends yet. An expression gets the mark of `catalog::strict` if it needs it.
    pub(super) fn settle_new(&mut self, sql: &mut String, site: Site<'_>) -> Result<()> {
        self.settle(sql, site)?;
        if !self.may_be_strict || !site.is_expression() {
            return Ok(());
        }

        if strict::is_of_18(sql) || needs_forms_of_18(self.view, sql, site) {
            *sql = strict::with_mark_of_18(sql);
        } else if needs_strict_rules(self.view, sql, site) {
            *sql = strict::with_mark(sql);
        }
        Ok(())
    }

    /// Writes the open literals of a text anew, and names the routines of a new expression by their marks.
    ///
    /// # Errors
    /// A literal is no value of its type, or names a schema that the role may not use.
    pub fn settle(&mut self, sql: &mut String, site: Site<'_>) -> Result<()> {
        self.settle_literals(sql, site)?;
        if self.origin == Origin::Statement && site.is_expression() {
            // The expression may be printed anew, which keeps no comment.
            let mut plain = strict::without_marks(sql);
            Binder::keeping_calls(self.view).mark_calls(&mut plain, site)?;
            *sql = strict::marked_like(plain, sql);
        }
        Ok(())
    }

    fn settle_literals(&mut self, sql: &mut String, site: Site<'_>) -> Result<()> {
        let literals = string_literals(sql);
        if literals.is_empty() {
            return Ok(());
        }
        let types = typed_literals(self.view, sql, site);
        // Binding has loaded the row types that the text uses.
        self.ctx.enums = self.view.enums();

        let mut edits = Vec::new();
        for literal in literals {
            let Some(types) = types.get(&literal.at) else { continue };
            match self.settled(sql, &literal, types, site) {
                Ok(new) => edits.extend(new.map(|new| (literal.bytes, new))),
                Err(_) if self.origin == Origin::EarlierRelease => {}
                Err(error) => return Err(error.into()),
            }
        }
        *sql = replaced(sql, edits);
        Ok(())
    }

    /// What takes the place of a literal; `None`: it stays.
    fn settled(
        &mut self,
        sql: &str,
        literal: &StringLiteral,
        types: &[Typed],
        site: Site<'_>,
    ) -> Result<Option<String>, DatumError> {
        let text = literal.text.as_str();
        if let Some(refusal) = &self.money_refusal
            && types.iter().any(|typed| super::locale::depends_on_locale(typed.ty.id, text))
        {
            return Err(refusal.clone());
        }

        // The binder reads an interval of a table's definition in the default style, whatever the session's is. Earlier releases
        // did not if it was a whole default.
        let follows_style = match self.origin {
            Origin::Statement => true,
            Origin::StatementEnd => false,
            Origin::EarlierRelease => matches!(site, Site::Default(_)) && literal.bytes.len() == sql.len(),
        };
        let is_open =
            |typed: &&Typed| typed.is_open || follows_style && depends_on_interval_style(typed.ty, text);
        let Some(typed) = types.iter().find(is_open).copied() else { return Ok(None) };
        let ty = typed.ty.id;

        if ty.innermost().is_reg() {
            return self.settled_names(literal, ty, site);
        }
        if self.origin == Origin::StatementEnd {
            return Ok(None);
        }
        if types.iter().any(|other| other.ty.id != ty) {
            return self.settled_for_all(text, types);
        }
        let Some(value) = self.read(typed.ty, text, &self.ctx)? else { return Ok(None) };
        if self.origin == Origin::EarlierRelease && self.follows_clock(typed.ty, text, &value) {
            return Ok(read_at_each_use(literal, typed));
        }

        // With its type it keeps its value when a column gets another type. No column of a query can.
        let needs_cast = !typed.is_explicit && ty.catalog_type().is_none() && site.is_expression();
        let new = quoted(&output(&value, ty, &EvalContext::default()));
        Ok(Some(if needs_cast { format!("{new}::{ty}") } else { new }))
    }

    /// `None`: it is a row with the name of an object in a field, which the catalog could not show by name again.
    fn read(&self, ty: SqlType, text: &str, ctx: &EvalContext) -> Result<Option<Datum>, DatumError> {
        use DatumError::{UndefinedFunction, UndefinedObject, UndefinedSchema, UndefinedTable};

        // The modifier of an interval says what its numbers mean. Others are applied after the literal is read.
        let ty = if ty.id.innermost() == TypeId::INTERVAL { ty } else { ty.id.plain() };
        match input(ty, text, ctx) {
            Ok(value) => Ok(Some(value)),
            Err(UndefinedTable(_) | UndefinedObject(_) | UndefinedSchema(_) | UndefinedFunction(_)) => {
                Ok(None)
            }
            // Only sessions with another order of fields could use it.
            Err(error) if self.origin == Origin::EarlierRelease => {
                [DateOrder::Dmy, DateOrder::Mdy, DateOrder::Ymd]
                    .into_iter()
                    .find_map(|date_order| input(ty, text, &EvalContext { date_order, ..ctx.clone() }).ok())
                    .map(Some)
                    .ok_or(error)
            }
            Err(error) => Err(error),
        }
    }

    fn follows_clock(&self, ty: SqlType, text: &str, value: &Datum) -> bool {
        let micros = self.ctx.transaction_micros + CLOCK_SHIFT_MICROS;
        let later = EvalContext { transaction_micros: micros, statement_micros: micros, ..self.ctx.clone() };
        let shown = |value: &Datum| output(value, ty.id, &self.ctx);
        matches!(self.read(ty, text, &later), Ok(Some(moved)) if shown(&moved) != shown(value))
    }

    /// One text for several types of dates and times: the fullest of their values in the session's zone. The others ignore its rest.
    fn settled_for_all(&self, text: &str, types: &[Typed]) -> Result<Option<String>, DatumError> {
        if types.iter().any(|typed| typed.ty.id.category() != 'D') {
            return Ok(None);
        }
        let iso = EvalContext { time_zone: self.ctx.time_zone.clone(), ..EvalContext::default() };
        let mut texts = Vec::new();
        for typed in types {
            let Some(value) = self.read(typed.ty, text, &self.ctx)? else { return Ok(None) };
            if self.origin == Origin::EarlierRelease && self.follows_clock(typed.ty, text, &value) {
                return Ok(None);
            }
            texts.push(output(&value, typed.ty.id, &iso));
        }
        Ok(texts.iter().max_by_key(|text| text.len()).map(|text| quoted(text)))
    }

    /// A literal of a reg* type, or of an array of one. The catalog finds it again by the cast behind it.
    fn settled_names(
        &mut self,
        literal: &StringLiteral,
        ty: TypeId,
        site: Site<'_>,
    ) -> Result<Option<String>, DatumError> {
        let with_cast = |text: &str| match literal.reg_type == Some(ty) {
            true => quoted(text),
            false => format!("{}::{ty}", quoted(text)),
        };

        if let (Site::Default(column), TypeId::REGCLASS) = (site, ty) {
            if self.origin != Origin::Statement
                && self.view.sequence_of_default(column, &literal.text).is_some()
            {
                return Ok(None);
            }
            if let Some(sequence) = self.view.qualify_sequence(&literal.text)? {
                return Ok(Some(with_cast(&sequence)));
            }
        }

        let (view, known, mut refusal) = (self.view, self.missing.len(), None);
        let text = with_elements(ty, &literal.text, |ty, name| {
            let kept = view.kept_name(ty, name).map_err(|error| refusal = Some(error)).ok()?;
            self.missing.extend(kept.is_none().then(|| (ty, name.to_owned())));
            kept
        });
        match refusal {
            Some(error) => Err(error),
            None => Ok((self.missing.len() == known).then(|| with_cast(&text))),
        }
    }
}

/// Earlier releases read `'now'` and `'today'` at each use, and programs rely on that. A cast from text says so in a dump too.
fn read_at_each_use(literal: &StringLiteral, typed: Typed) -> Option<String> {
    let (text, ty) = (quoted(&literal.text), typed.ty.id);
    match (literal.has_cast, typed.is_explicit) {
        (true, _) => Some(format!("{text}::text")),
        (false, false) if ty.catalog_type().is_none() => Some(format!("{text}::text::{ty}")),
        _ => None,
    }
}

/// Requires that each name means an object of its reg* type.
///
/// # Errors
/// Those of the type's input, such as 42P01.
pub fn require_objects(view: &dyn CatalogView, names: &[(TypeId, String)]) -> Result<()> {
    for (ty, name) in names {
        if view.kept_name(*ty, name)?.is_none() {
            // Without a session the input finds no name, and words the error.
            input(ty.plain(), name, &EvalContext::default()).map_err(PlanError::from)?;
        }
    }
    Ok(())
}

/// A text of a statement that makes no object which the text could name, with its literals settled.
///
/// # Errors
/// As `Settler::settle` and `require_objects`.
pub fn settled(view: &dyn CatalogView, ctx: &EvalContext, sql: &str, site: Site<'_>) -> Result<String> {
    let (mut settler, mut sql) = (Settler::new(view, ctx, Origin::Statement), sql.to_owned());
    settler.settle_new(&mut sql, site)?;
    require_objects(view, &settler.missing).map(|()| sql)
}
