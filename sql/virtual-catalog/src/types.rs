//! Types, functions, operators, casts, aggregates, and what else is the same in every database.

use super::definition::{Rows, row};
use catalog::EnumDescriptor;
use catalog::index::Method;
use catalog::reserved::{PG_CATALOG_OID, ROOT_ROLE_ID};
use datum::function::CastContext;
use datum::operator_class::{self, OperatorClass};
use datum::types::{TYPES, TypeInfo};
use datum::{Datum, TypeId as T, TypeKind, aggregates, cast, extensions, operators};
use std::collections::HashMap;
use std::sync::OnceLock;
use tables::SessionCatalog;

/// How PostgreSQL lays a type out, and the functions that it names.
#[derive(Clone, Copy, Default)]
pub struct Layout {
    pub len: i16,
    pub by_value: bool,
    pub align: u8,
    pub storage: u8,
    pub collation: u32,
    /// subscript, input, output, receive, send, modifier in, modifier out, analyze.
    pub functions: [u32; 8],
}

fn parse(line: &str) -> Option<(u32, Layout)> {
    let mut words = line.split_ascii_whitespace();
    let oid: u32 = words.next()?.parse().ok()?;
    let mut layout = Layout {
        len: T(oid).info()?.len,
        by_value: words.next()? == "t",
        align: *words.next()?.as_bytes().first()?,
        storage: *words.next()?.as_bytes().first()?,
        collation: words.next()?.parse().ok()?,
        functions: [0; 8],
    };
    for slot in &mut layout.functions {
        *slot = words.next()?.parse().ok()?;
    }
    Some((oid, layout))
}
/// As PostgreSQL lays out every enum type, and the type of its arrays.
const ENUM: Layout = Layout {
    len: 4,
    by_value: true,
    align: b'i',
    storage: b'p',
    collation: 0,
    functions: [0, 3506, 3507, 3532, 3533, 0, 0, 0],
};
const ENUM_ARRAY: Layout = Layout {
    len: -1,
    by_value: false,
    align: b'i',
    storage: b'x',
    collation: 0,
    functions: [6179, 750, 751, 2400, 2401, 0, 0, 3816],
};

const COMPOSITE: Layout =
    Layout { align: b'd', functions: [0, 2290, 2291, 2402, 2403, 0, 0, 0], ..ENUM_ARRAY };

/// The position of the send function in `Layout::functions`.
const SEND: usize = 4;

/// The send function of an extension's type. Some drivers choose their decoder by its name.
fn send_function(ty: T) -> Option<u32> {
    let base = ty.extension_base().unwrap_or(ty);
    let mut functions = base.extension()?.functions.iter();
    functions.find(|own| own.name.ends_with("_send") && *own.args == [base]).map(|own| own.oid)
}

/// The layout of a type; of an unknown one: that of a varying type.
pub fn layout(ty: T) -> Layout {
    if ty.info().is_none() && ty.range_type().is_some() {
        return layout(if ty.is_range() { T::INT8RANGE } else { T::INT8MULTIRANGE });
    }
    if ty.is_composite() {
        return COMPOSITE;
    }
    if ty.is_of_extension() {
        let like = if ty.is_of_citext() { T::TEXT } else { T::BYTEA };
        let mut own = layout(like.array().filter(|_| ty.element().is_some()).unwrap_or(like));
        if ty.codec().is_some() {
            own.functions[SEND] = send_function(ty).unwrap_or(0);
        }
        return own;
    }
    if ty.info().is_none() {
        return if ty.is_enum() { ENUM } else { ENUM_ARRAY };
    }
    static LAYOUTS: OnceLock<HashMap<u32, Layout>> = OnceLock::new();
    let layouts = LAYOUTS.get_or_init(|| include_str!("types.txt").lines().filter_map(parse).collect());
    let unknown = Layout { len: -1, align: b'i', storage: b'x', ..Layout::default() };
    layouts.get(&ty.0).copied().unwrap_or(unknown)
}

/// What a row of pg_type tells that only the catalog knows.
pub struct Named<'a> {
    pub name: &'a str,
    pub schema: u32,
    pub owner: u32,
    pub kind: u8,
}
pub fn type_row(rows: &mut Rows<'_>, ty: T, n: &Named<'_>) {
    if !rows.selected.has_row(ty.0, n.name) {
        return;
    }

    let l = layout(ty);
    let [subscript, input, output, receive, send, modin, modout, analyze] = l.functions;
    let (element, array) = match ty.info() {
        Some(t) => (t.element, t.array),
        None => (ty.element().unwrap_or(T(0)), ty.array().unwrap_or(T(0))),
    };
    row!(rows, {
        oid: ty, typname: n.name, typnamespace: n.schema, typowner: n.owner, typlen: ty.width(),
        typbyval: l.by_value, typtype: n.kind, typcategory: ty.category() as u8,
        typispreferred: ty.info().is_some_and(|t| t.preferred), typisdefined: true, typdelim: b',',
        typrelid: if ty.is_composite() { ty.relation_id() } else { 0 },
        typsubscript: subscript, typelem: element, typarray: array, typinput: input, typoutput: output,
        typreceive: receive, typsend: send, typmodin: modin, typmodout: modout, typanalyze: analyze,
        typalign: l.align, typstorage: l.storage, typtypmod: -1, typcollation: l.collation,
        typbasetype: ty.extension_base().unwrap_or(T(0)),
    });
}

/// Lists an array type that no value has here. Drivers follow `typarray` of every type when they connect.
fn array_without_values(rows: &mut Rows<'_>, element: &TypeInfo) {
    let name = format!("_{}", element.name);
    if !rows.selected.has_row(element.array.0, &name) {
        return;
    }

    let [subscript, input, output, receive, send, _, _, analyze] = ENUM_ARRAY.functions;
    row!(rows, {
        oid: element.array, typname: name, typnamespace: PG_CATALOG_OID,
        typowner: ROOT_ROLE_ID, typlen: ENUM_ARRAY.len, typtype: b'b', typcategory: b'A',
        typisdefined: true, typdelim: b',', typsubscript: subscript, typelem: element.id, typinput: input,
        typoutput: output, typreceive: receive, typsend: send, typanalyze: analyze, typalign: layout(element.id).align,
        typstorage: ENUM_ARRAY.storage, typtypmod: -1,
    });
}

/// The enum types of the session's database.
fn enums(catalog: &SessionCatalog) -> impl Iterator<Item = (T, &EnumDescriptor)> {
    catalog
        .snapshot
        .enum_descriptors(catalog.database_id)
        .map(|(id, d)| (T(id), &**d))
        .filter(|(ty, _)| ty.is_enum())
}

/// Whether the enum names the database's regions, and no visible column has it. A migration tool would try to drop such a type if it
/// found it among the application's. A dump needs it there.
fn is_internal(catalog: &SessionCatalog, ty: T) -> bool {
    let database = catalog.snapshot.database_by_id(catalog.database_id);
    if database.is_none_or(|own| own.region_type_id != ty.0 || own.regions.is_empty()) {
        return false;
    }
    let mut columns = catalog.snapshot.tables_using_enum(ty.0).flat_map(|(_, table)| &table.columns);
    !super::plain_dump::is_on(catalog) && !columns.any(|column| !column.hidden && column.type_oid == ty.0)
}

pub fn pg_type(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for t in TYPES {
        let kind = match t.category {
            'P' | 'X' => b'p',
            'R' if t.id.is_range() => b'r',
            'R' => b'm',
            _ => b'b',
        };
        let named = Named { name: t.name, schema: PG_CATALOG_OID, owner: ROOT_ROLE_ID, kind };
        type_row(rows, t.id, &named);
        if t.array.0 != 0 && t.id.array().is_none() {
            array_without_values(rows, t);
        }
    }
    for installed in catalog.extensions() {
        for t in extensions::by_name(&installed.name).into_iter().flat_map(|extension| extension.type_infos())
        {
            let kind = if t.id.extension_base().is_some() { b'd' } else { b'b' };
            type_row(
                rows,
                t.id,
                &Named { name: t.name, schema: installed.schema_id, owner: installed.owner, kind },
            );
        }
    }

    for (ty, d) in enums(catalog) {
        let selected = &rows.selected;
        let is_wanted =
            selected.has_row(ty.0, &d.name) || selected.has_row(ty.0 + 1, &format!("_{}", d.name));
        let schema = if is_wanted && is_internal(catalog, ty) { PG_CATALOG_OID } else { d.schema_id };
        type_row(rows, ty, &Named { name: &d.name, schema, owner: d.owner, kind: b'e' });
        array_row(rows, catalog, ty, &d.name, schema, d.owner);
    }
    super::user_types::pg_type(rows, catalog);

    for (id, table) in rows.selected.tables_and_views(catalog) {
        let (ty, name, schema, owner) =
            (TypeKind::TableRow.type_id(id), &table.name, table.schema_id, table.owner);
        type_row(rows, ty, &Named { name, schema, owner, kind: b'c' });
        array_row(rows, catalog, ty, name, schema, owner);
    }
    for system in rows.computed() {
        let (ty, name) = (system.table.row_type_id(), &*system.table.name);
        let schema = super::names::virtual_schema_oid(&system.table.schema);
        type_row(rows, ty, &Named { name, schema, owner: ROOT_ROLE_ID, kind: b'c' });
        array_row(rows, catalog, ty, name, schema, ROOT_ROLE_ID);
    }
    super::range_types::pg_type(rows, catalog);
    super::usage_grants::fill_pg_type(rows, catalog);
}
/// The type of the arrays of a type of the catalog.
pub fn array_row(
    rows: &mut Rows<'_>,
    catalog: &SessionCatalog,
    element: T,
    name: &str,
    schema: u32,
    owner: u32,
) {
    if !rows.selected.has_array_row(element.0, name) {
        return;
    }
    let name = &array_name(catalog, name, schema);
    type_row(rows, T(element.0 + 1), &Named { name, schema, owner, kind: b'b' });
}

/// It avoids the names of other types and of tables. The snapshot notes the names that it has not looked up yet.
pub fn array_name(catalog: &SessionCatalog, name: &str, schema: u32) -> String {
    let snapshot = &catalog.snapshot;
    let has_tables = snapshot.schema_by_id(schema).is_some();
    let is_table = |name: &str| {
        let found = snapshot.relation(catalog.database_id, schema, name);
        found.is_some_and(|entry| matches!(entry.object, tables::snapshot::Object::Table(_)))
    };
    datum::array_names::array_name(name, |own| {
        snapshot.enum_named(schema, own).is_some() || has_tables && is_table(own)
    })
}

pub fn pg_enum(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (ty, d) in enums(catalog) {
        for (i, member) in d.members.iter().enumerate() {
            // There is no other number for a label.
            let oid = ty.0.wrapping_shl(11).wrapping_add(i as u32);
            let order = Datum::Float4(d.sort_order(i));
            row!(rows, { oid: oid, enumtypid: ty, enumsortorder: order, enumlabel: &member.label });
        }
    }
}

/// What `operators.txt` tells of an operator.
#[derive(Clone, Copy, Default)]
struct OperatorFacts {
    /// function, commutator, negator, restriction and join estimators.
    oids: [u32; 5],
    can_merge: bool,
    can_hash: bool,
}
fn parse_operator(line: &str) -> Option<(u32, OperatorFacts)> {
    let mut words = line.split_ascii_whitespace();
    let oid: u32 = words.next()?.parse().ok()?;
    let mut facts = OperatorFacts::default();
    for slot in &mut facts.oids {
        *slot = words.next()?.parse().ok()?;
    }
    (facts.can_merge, facts.can_hash) = (words.next()? == "t", words.next()? == "t");
    Some((oid, facts))
}
fn operator_facts(oid: u32) -> OperatorFacts {
    static FACTS: OnceLock<HashMap<u32, OperatorFacts>> = OnceLock::new();
    let facts =
        FACTS.get_or_init(|| include_str!("operators.txt").lines().filter_map(parse_operator).collect());
    facts.get(&oid).copied().unwrap_or_default()
}

/// The OID, the function and the method of a cast.
fn cast_facts(from: T, to: T) -> Option<(u32, u32, u8)> {
    type Facts = HashMap<(u32, u32), (u32, u32, u8)>;
    static FACTS: OnceLock<Facts> = OnceLock::new();
    let parse = |line: &str| {
        let mut numbers = line.split(' ').map(|word| word.parse::<u32>().ok());
        let mut next = || numbers.next().flatten();
        Some(((next()?, next()?), (next()?, next()?, *line.as_bytes().last()?)))
    };
    FACTS
        .get_or_init(|| include_str!("casts.txt").lines().filter_map(parse).collect())
        .get(&(from.0, to.0))
        .copied()
}

/// The OIDs of the functions that `pg_operator` and `pg_cast` name.
pub fn functions_of_operators_and_casts() -> impl Iterator<Item = u32> {
    let of_operators = operators::all().flat_map(|operator| {
        let [code, _, _, restrict, join] = operator_facts(operator.oid).oids;
        [code, restrict, join]
    });
    of_operators.chain(cast::casts().iter().filter_map(|c| Some(cast_facts(c.from, c.to)?.1)))
}

pub fn pg_operator(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let known = |oid: u32| operators::by_oid(oid).map_or(0, |operator| operator.oid);
    for o in operators::all() {
        let OperatorFacts { oids: [code, commutator, negator, restrict, join], can_merge, can_hash } =
            operator_facts(o.oid);
        // An operator of an extension has the OID of its function, if it has one.
        let (schema_id, code) = match extensions::of_operator(o.oid).map(|own| catalog.extension(own.name)) {
            Some(Some(extension)) => {
                (extension.schema_id, extensions::of_routine(o.oid).map_or(0, |_| o.oid))
            }
            Some(None) => continue,
            None => (PG_CATALOG_OID, code),
        };
        row!(rows, {
            oid: o.oid, oprname: o.name, oprnamespace: schema_id, oprowner: ROOT_ROLE_ID,
            oprkind: if o.left.is_some() { b'b' } else { b'l' }, oprcanmerge: can_merge, oprcanhash: can_hash,
            oprleft: o.left.map_or(0, |t| t.0), oprright: o.right, oprresult: o.result, oprcom: known(commutator),
            oprnegate: known(negator), oprcode: code, oprrest: restrict, oprjoin: join,
        });
    }
}
pub fn pg_cast(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    // Those of citext are not listed.
    let built_in = cast::casts().iter().filter_map(|c| Some((c, cast_facts(c.from, c.to)?)));
    let added = super::extensions::casts(catalog).into_iter().map(|(oid, c, function, _)| {
        (c, (oid, function.unwrap_or(0), if function.is_some() { b'f' } else { b'i' }))
    });
    for (c, (oid, function, method)) in built_in.chain(added) {
        let context = match c.context {
            CastContext::Implicit => b'i',
            CastContext::Assignment => b'a',
            CastContext::Explicit => b'e',
        };
        row!(rows, {
            oid: oid, castsource: c.from, casttarget: c.to, castfunc: function, castcontext: context, castmethod: method,
        });
    }
}
pub fn pg_aggregate(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let installed = extensions::added().filter(|own| catalog.extension(own.name).is_some());
    let version = rows.version();
    for a in aggregates::all().filter(|a| version.has(a.oid)).chain(installed.flat_map(|own| own.aggregates))
    {
        row!(rows, {
            aggfnoid: a.oid, aggkind: if a.direct_args.is_some() { b'o' } else { b'n' },
            aggnumdirectargs: i16::from(a.direct_args.unwrap_or(0)), aggfinalmodify: b'r', aggmfinalmodify: b'r',
            aggtranstype: a.state.first().map_or(0, |t| t.0),
        });
    }
}
pub fn pg_am(rows: &mut Rows<'_>) {
    row!(rows, { oid: 2u32, amname: "heap", amhandler: 3u32, amtype: b't' });
    for (method, handler) in Method::ALL.into_iter().zip([330u32, 331, 333, 335, 332, 334]) {
        row!(rows, { oid: method.oid(), amname: method.name(), amhandler: handler, amtype: b'i' });
    }
}
pub fn pg_opclass(rows: &mut Rows<'_>) {
    for &OperatorClass { oid, name, family, input, is_default } in operator_class::CLASSES {
        row!(rows, {
            oid: oid, opcmethod: Method::Btree.oid(), opcname: name, opcnamespace: PG_CATALOG_OID, opcowner: ROOT_ROLE_ID,
            opcfamily: family, opcintype: input, opcdefault: is_default,
        });
    }
}
pub fn pg_opfamily(rows: &mut Rows<'_>) {
    for &(oid, name) in operator_class::FAMILIES {
        row!(rows, {
            oid: oid, opfmethod: Method::Btree.oid(), opfname: name, opfnamespace: PG_CATALOG_OID, opfowner: ROOT_ROLE_ID,
        });
    }
}
