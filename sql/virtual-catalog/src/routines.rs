//! Functions of all kinds in one list: scalar, aggregate, window, set-returning, and those that only types name.

use datum::function::Volatility;
use datum::{TypeId as T, aggregates, extensions, functions, table_functions, window};
use std::collections::{HashMap, HashSet};
use std::sync::OnceLock;

/// One row of `pg_proc`.
pub struct Routine {
    pub oid: u32,
    pub name: &'static str,
    pub args: Vec<T>,
    pub result: T,
    /// `f` function, `a` aggregate, `w` window function.
    pub kind: u8,
    pub set: bool,
    pub strict: bool,
    pub volatility: Volatility,
    pub variadic: bool,
    pub optional: u8,
}

/// The argument of the functions that read a type's modifiers. No value has this type.
const CSTRING_ARRAY: T = T(1263);

/// What the binder answers itself: OID, name, argument, result, whether it returns a set.
const BOUND: [(u32, &str, T, T, bool); 6] = [
    (1619, "pg_typeof", T::ANY, T::REGTYPE, false),
    (3162, "pg_collation_for", T::ANY, T::TEXT, false),
    (3204, "json_to_record", T::JSON, T::RECORD, false),
    (3205, "json_to_recordset", T::JSON, T::RECORD, true),
    (3490, "jsonb_to_record", T::JSONB, T::RECORD, false),
    (3491, "jsonb_to_recordset", T::JSONB, T::RECORD, true),
];

/// A line of `procs.txt`, if a type, a method, an operator or a cast that Meridian has may name the function.
fn named_routine(line: &'static str, of_operators_and_casts: &HashSet<u32>) -> Option<Routine> {
    let mut words = line.split_ascii_whitespace();
    let (oid, name, named_by) = (words.next()?.parse().ok()?, words.next()?, words.next()?);
    let volatility = match words.next()? {
        "i" => Volatility::Immutable,
        "s" => Volatility::Stable,
        _ => Volatility::Volatile,
    };
    let result = T(words.next()?.parse().ok()?);
    let args = words.map(|w| w.parse().map(T)).collect::<Result<Vec<T>, _>>().ok()?;

    let is_named = match named_by {
        "t" => args.iter().chain([&result]).all(|ty| ty.info().is_some() || *ty == CSTRING_ARRAY),
        _ => of_operators_and_casts.contains(&oid),
    };
    is_named.then(|| Routine { oid, name, args, result, volatility, ..Routine::scalar() })
}

impl Routine {
    fn scalar() -> Routine {
        Routine {
            oid: 0,
            name: "",
            args: Vec::new(),
            result: T::VOID,
            kind: b'f',
            set: false,
            strict: true,
            volatility: Volatility::Immutable,
            variadic: false,
            optional: 0,
        }
    }
}

/// The set-returning functions, with those of every extension.
pub fn set_functions() -> impl Iterator<Item = &'static table_functions::TableFunction> {
    table_functions::all().chain(extensions::added().flat_map(|own| own.table_functions))
}

/// All routines; each OID once.
pub fn all() -> &'static [Routine] {
    static ALL: OnceLock<Vec<Routine>> = OnceLock::new();
    ALL.get_or_init(|| {
        let scalar = functions::all().chain(extensions::added().flat_map(|own| own.functions));
        let scalar = scalar.filter(|f| !functions::system::is_refused(f.name)).map(|f| Routine {
            oid: f.oid,
            name: f.name,
            args: f.args.to_vec(),
            result: f.result,
            strict: f.strict,
            volatility: f.volatility,
            variadic: f.variadic,
            optional: f.optional,
            ..Routine::scalar()
        });
        let aggregate =
            aggregates::all().chain(extensions::added().flat_map(|own| own.aggregates)).map(|a| Routine {
                oid: a.oid,
                name: a.name,
                args: a.args.to_vec(),
                result: a.result,
                kind: b'a',
                strict: false,
                ..Routine::scalar()
            });
        let window = window::FUNCTIONS.iter().map(|w| Routine {
            oid: w.oid,
            name: w.name,
            args: w.args.to_vec(),
            result: w.result,
            kind: b'w',
            strict: !w.args.is_empty(),
            ..Routine::scalar()
        });
        let set = set_functions().map(|t| Routine {
            oid: t.oid,
            name: t.name,
            args: t.args.to_vec(),
            result: t.result,
            set: true,
            strict: t.strict,
            volatility: t.volatility,
            optional: t.optional,
            variadic: t.is_variadic(),
            ..Routine::scalar()
        });
        let mut all: Vec<Routine> = scalar.chain(aggregate).chain(window).chain(set).collect();
        let bound = BOUND.into_iter().map(|(oid, name, arg, result, set)| Routine {
            oid,
            name,
            args: vec![arg],
            result,
            set,
            strict: arg != T::ANY && !set,
            volatility: Volatility::Stable,
            ..Routine::scalar()
        });
        let of_triggers = catalog::trigger::BuiltIn::ALL.into_iter().map(|function| Routine {
            oid: function as u32,
            name: function.name(),
            result: T::TRIGGER,
            volatility: Volatility::Volatile,
            ..Routine::scalar()
        });
        let wanted: HashSet<u32> = super::types::functions_of_operators_and_casts().collect();
        let named = include_str!("procs.txt").lines().filter_map(|line| named_routine(line, &wanted));

        let mut oids: HashSet<u32> = all.iter().map(|routine| routine.oid).collect();
        all.extend(bound.chain(of_triggers).chain(named).filter(|routine| oids.insert(routine.oid)));
        all
    })
}
pub fn by_oid(oid: u32) -> Option<&'static Routine> {
    static OIDS: OnceLock<HashMap<u32, &'static Routine>> = OnceLock::new();
    OIDS.get_or_init(|| all().iter().map(|r| (r.oid, r)).collect()).get(&oid).copied()
}
pub fn by_name(
    version: datum::PostgresVersion,
    name: &str,
) -> impl Iterator<Item = &'static Routine> + use<'_> {
    all().iter().filter(move |r| r.name == name && version.has(r.oid))
}
