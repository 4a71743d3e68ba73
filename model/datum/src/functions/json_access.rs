//! The operators and functions that look into `json` and `jsonb`, and those that change `jsonb` (manual 9.16).

use super::args::{IntoDatum, eval, get, pure};
use super::{f, n, optional, variadic};
use crate::function::{EvalFn, Function, Operator};
use crate::json::error::{Condition, invalid};
use crate::json::lexer::Escapes;
use crate::json::part::{Part, position};
use crate::json::{self, Kind};
use crate::jsonb::Node;
use crate::jsonb::compare::{compare, contains, exists};
use crate::jsonb::edit::{self, Action, Edit};
use crate::operators::op;
use crate::{Array, Datum, DatumError, EvalContext, TypeId as T};

/// The texts after the first argument: the array of an operator, or the variadic arguments of its function.
fn texts(args: &[Datum]) -> &[Datum] {
    match args {
        [_, Datum::Array(array)] => &array.values,
        _ => args.get(1..).unwrap_or_default(),
    }
}

/// What `->` finds under a key or an index.
fn child(args: &[Datum]) -> Result<Option<Part<'_>>, DatumError> {
    let part: Part<'_> = get(args, 0)?;
    match (part, get::<&Datum>(args, 1)?) {
        // To this operator alone, PostgreSQL shows a scalar of jsonb as an array of itself.
        (Part::Jsonb(node), Datum::Int4(index)) if node.kind().is_scalar() => {
            Ok(position(*index, 1).map(|_| part))
        }
        (_, Datum::Int4(index)) => part.element(*index),
        _ => part.field(get(args, 1)?),
    }
}

/// What `#>` finds. With VARIADIC, the function is called for NULL too.
fn descendant(args: &[Datum]) -> Result<Option<Part<'_>>, DatumError> {
    get::<Option<Part<'_>>>(args, 0)?.map_or(Ok(None), |part| part.at_path(texts(args)))
}

const CHILD: EvalFn = |_, args| Ok(child(args)?.into_datum());
const CHILD_TEXT: EvalFn = |_, args| child(args)?.map_or(Ok(Datum::Null), Part::text_datum);
const DESCENDANT: EvalFn = |_, args| Ok(descendant(args)?.into_datum());
const DESCENDANT_TEXT: EvalFn = |_, args| descendant(args)?.map_or(Ok(Datum::Null), Part::text_datum);

const TYPE_OF: EvalFn = pure!(|part: Part<'_>| part.kind().name());
const CONTAINS: EvalFn = eval!(|a: Node<'_>, b: Node<'_>| contains(a, b));
const CONTAINED: EvalFn = eval!(|a: Node<'_>, b: Node<'_>| contains(b, a));
const EXISTS: EvalFn = pure!(|document: Node<'_>, text: &str| exists(document, text));
const EXISTS_ANY: EvalFn = pure!(|document: Node<'_>, texts: &Array| existing(document, texts).any(|is| is));
const EXISTS_ALL: EvalFn = pure!(|document: Node<'_>, texts: &Array| existing(document, texts).all(|is| is));
const CONCAT: EvalFn = eval!(|a: Node<'_>, b: Node<'_>| edit::concat(a, b));
const DELETE_ELEMENT: EvalFn = eval!(|document: Node<'_>, index: i32| edit::delete_element(document, index));
const DELETE_PATH: EvalFn = |_, args| edited(args, Action::Delete);

macro_rules! ordered {
    ($test:ident) => {
        pure!(|a: Node<'_>, b: Node<'_>| compare(a, b).$test())
    };
}

/// For each text that is not NULL, whether the document has it.
fn existing(document: Node<'_>, texts: &Array) -> impl Iterator<Item = bool> {
    texts.values.iter().filter_map(Datum::as_str).map(move |text| exists(document, text))
}

fn array_length(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let part: Part<'_> = get(args, 0)?;
    let count = match (part, part.kind()) {
        (Part::Jsonb(array), Kind::Array) => array.count(),
        (_, Kind::Array) => part.elements(Escapes::Checked)?.len(),
        (_, Kind::Object) => return invalid("cannot get array length of a non-array"),
        _ => return invalid("cannot get array length of a scalar"),
    };
    Ok(Datum::Int4(count as i32))
}

fn strip_nulls(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let in_arrays = args.len() > 1 && get(args, 1)?;
    Ok(match get::<Part<'_>>(args, 0)? {
        Part::Json(text) => Datum::Json(json::text::strip_nulls(text, in_arrays)?.into()),
        Part::Jsonb(node) => Datum::Jsonb(edit::strip_nulls(node, in_arrays)?),
    })
}

fn delete_keys(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let Some(document) = get::<Option<Node<'_>>>(args, 0)? else { return Ok(Datum::Null) };
    edit::delete_keys(document, texts(args)).map(Datum::Jsonb)
}

/// The value at a place among the arguments; null if that is NULL or missing.
fn value_or_null(args: &[Datum], index: usize) -> Node<'_> {
    match args.get(index) {
        Some(Datum::Jsonb(value)) => value.root(),
        _ => Node::NULL,
    }
}

/// The arguments begin with the document, the path and the new value.
fn edited(args: &[Datum], action: Action) -> Result<Datum, DatumError> {
    let path = &get::<&Array>(args, 1)?.values;
    Edit { action, path, value: value_or_null(args, 2) }.apply(get(args, 0)?).map(Datum::Jsonb)
}

fn set(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let creates = args.len() < 4 || get(args, 3)?;
    edited(args, if creates { Action::Set } else { Action::Replace })
}

fn insert(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let is_after = args.len() > 3 && get(args, 3)?;
    edited(args, if is_after { Action::InsertAfter } else { Action::InsertBefore })
}

fn set_lax(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let is_null = |index: usize| args.get(index).is_some_and(Datum::is_null);
    if is_null(0) || is_null(1) || is_null(3) {
        return Ok(Datum::Null);
    }

    match args.get(4).map_or(Some("use_json_null"), Datum::as_str) {
        Some(_) if !is_null(2) => set(ctx, args),
        Some("use_json_null") => set(ctx, args),
        Some("delete_key") => edited(args, Action::Delete),
        Some("return_target") => get::<&Datum>(args, 0).cloned(),
        Some("raise_exception") => Err(Condition::NullValueNotAllowed
            .error("JSON value must not be null")
            .with_detail("Exception was raised because null_value_treatment is \"raise_exception\".")
            .with_hint("To avoid, either change the null_value_treatment argument or ensure that an SQL NULL is not passed.")
            .into()),
        _ => invalid(
            "null_value_treatment must be \"delete_key\", \"return_target\", \"use_json_null\", or \"raise_exception\"",
        ),
    }
}

/// `SET document[subscript]... = value`, with the arguments document, value and subscripts. SQL cannot call it by name.
pub static ASSIGN: Function = variadic(n(0, "jsonb_assign", &[T::JSONB, T::JSONB, T::ANY], T::JSONB, assign));

fn assign(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let subscripts = args.get(2..).unwrap_or_default();
    if subscripts.iter().any(Datum::is_null) {
        return Err(DatumError::NullValueNotAllowed("jsonb subscript in assignment must not be null".into()));
    }
    let path: Vec<Datum> = subscripts
        .iter()
        .map(|step| super::output::output(ctx, step).map(Datum::text))
        .collect::<Result<_, _>>()?;

    // In a NULL, the type of the first subscript says which container to begin.
    let empty =
        if matches!(subscripts, [Datum::Int4(_), ..]) { Node::EMPTY_ARRAY } else { Node::EMPTY_OBJECT };
    let document = get::<Option<Node<'_>>>(args, 0)?.unwrap_or(empty);
    Edit { action: Action::Assign, path: &path, value: value_or_null(args, 1) }
        .apply(document)
        .map(Datum::Jsonb)
}

const PAIR: &[T] = &[T::JSONB, T::JSONB];

pub static FUNCTIONS: &[Function] = &[
    f(3947, "json_object_field", &[T::JSON, T::TEXT], T::JSON, CHILD),
    f(3478, "jsonb_object_field", &[T::JSONB, T::TEXT], T::JSONB, CHILD),
    f(3948, "json_object_field_text", &[T::JSON, T::TEXT], T::TEXT, CHILD_TEXT),
    f(3214, "jsonb_object_field_text", &[T::JSONB, T::TEXT], T::TEXT, CHILD_TEXT),
    f(3949, "json_array_element", &[T::JSON, T::INT4], T::JSON, CHILD),
    f(3215, "jsonb_array_element", &[T::JSONB, T::INT4], T::JSONB, CHILD),
    f(3950, "json_array_element_text", &[T::JSON, T::INT4], T::TEXT, CHILD_TEXT),
    f(3216, "jsonb_array_element_text", &[T::JSONB, T::INT4], T::TEXT, CHILD_TEXT),
    variadic(f(3951, "json_extract_path", &[T::JSON, T::TEXT_ARRAY], T::JSON, DESCENDANT)),
    variadic(f(3217, "jsonb_extract_path", &[T::JSONB, T::TEXT_ARRAY], T::JSONB, DESCENDANT)),
    variadic(f(3953, "json_extract_path_text", &[T::JSON, T::TEXT_ARRAY], T::TEXT, DESCENDANT_TEXT)),
    variadic(f(3940, "jsonb_extract_path_text", &[T::JSONB, T::TEXT_ARRAY], T::TEXT, DESCENDANT_TEXT)),
    f(3956, "json_array_length", &[T::JSON], T::INT4, array_length),
    f(3207, "jsonb_array_length", &[T::JSONB], T::INT4, array_length),
    f(3968, "json_typeof", &[T::JSON], T::TEXT, TYPE_OF),
    f(3210, "jsonb_typeof", &[T::JSONB], T::TEXT, TYPE_OF),
    f(3261, "json_strip_nulls", &[T::JSON], T::JSON, strip_nulls),
    f(3262, "jsonb_strip_nulls", &[T::JSONB], T::JSONB, strip_nulls),
    f(6920, "json_strip_nulls", &[T::JSON, T::BOOL], T::JSON, strip_nulls).since(crate::Release::V0_10),
    f(6921, "jsonb_strip_nulls", &[T::JSONB, T::BOOL], T::JSONB, strip_nulls).since(crate::Release::V0_10),
    f(3306, "jsonb_pretty", &[T::JSONB], T::TEXT, eval!(|document: Node<'_>| document.pretty())),
    f(4046, "jsonb_contains", PAIR, T::BOOL, CONTAINS),
    f(4050, "jsonb_contained", PAIR, T::BOOL, CONTAINED),
    f(4047, "jsonb_exists", &[T::JSONB, T::TEXT], T::BOOL, EXISTS),
    f(4048, "jsonb_exists_any", &[T::JSONB, T::TEXT_ARRAY], T::BOOL, EXISTS_ANY),
    f(4049, "jsonb_exists_all", &[T::JSONB, T::TEXT_ARRAY], T::BOOL, EXISTS_ALL),
    f(3301, "jsonb_concat", PAIR, T::JSONB, CONCAT),
    f(3302, "jsonb_delete", &[T::JSONB, T::TEXT], T::JSONB, delete_keys),
    f(3303, "jsonb_delete", &[T::JSONB, T::INT4], T::JSONB, DELETE_ELEMENT),
    variadic(f(3343, "jsonb_delete", &[T::JSONB, T::TEXT_ARRAY], T::JSONB, delete_keys)),
    f(3304, "jsonb_delete_path", &[T::JSONB, T::TEXT_ARRAY], T::JSONB, DELETE_PATH),
    optional(1, f(3305, "jsonb_set", &[T::JSONB, T::TEXT_ARRAY, T::JSONB, T::BOOL], T::JSONB, set)),
    optional(
        2,
        n(5054, "jsonb_set_lax", &[T::JSONB, T::TEXT_ARRAY, T::JSONB, T::BOOL, T::TEXT], T::JSONB, set_lax),
    ),
    optional(1, f(3579, "jsonb_insert", &[T::JSONB, T::TEXT_ARRAY, T::JSONB, T::BOOL], T::JSONB, insert)),
    f(4043, "jsonb_eq", PAIR, T::BOOL, ordered!(is_eq)),
    f(4038, "jsonb_ne", PAIR, T::BOOL, ordered!(is_ne)),
    f(4039, "jsonb_lt", PAIR, T::BOOL, ordered!(is_lt)),
    f(4040, "jsonb_gt", PAIR, T::BOOL, ordered!(is_gt)),
    f(4041, "jsonb_le", PAIR, T::BOOL, ordered!(is_le)),
    f(4042, "jsonb_ge", PAIR, T::BOOL, ordered!(is_ge)),
    f(4044, "jsonb_cmp", PAIR, T::INT4, pure!(|a: Node<'_>, b: Node<'_>| compare(a, b) as i32)),
];

pub static OPERATORS: &[Operator] = &[
    op(3962, "->", Some(T::JSON), T::TEXT, T::JSON, CHILD),
    op(3964, "->", Some(T::JSON), T::INT4, T::JSON, CHILD),
    op(3211, "->", Some(T::JSONB), T::TEXT, T::JSONB, CHILD),
    op(3212, "->", Some(T::JSONB), T::INT4, T::JSONB, CHILD),
    op(3963, "->>", Some(T::JSON), T::TEXT, T::TEXT, CHILD_TEXT),
    op(3965, "->>", Some(T::JSON), T::INT4, T::TEXT, CHILD_TEXT),
    op(3477, "->>", Some(T::JSONB), T::TEXT, T::TEXT, CHILD_TEXT),
    op(3481, "->>", Some(T::JSONB), T::INT4, T::TEXT, CHILD_TEXT),
    op(3966, "#>", Some(T::JSON), T::TEXT_ARRAY, T::JSON, DESCENDANT),
    op(3213, "#>", Some(T::JSONB), T::TEXT_ARRAY, T::JSONB, DESCENDANT),
    op(3967, "#>>", Some(T::JSON), T::TEXT_ARRAY, T::TEXT, DESCENDANT_TEXT),
    op(3206, "#>>", Some(T::JSONB), T::TEXT_ARRAY, T::TEXT, DESCENDANT_TEXT),
    op(3246, "@>", Some(T::JSONB), T::JSONB, T::BOOL, CONTAINS),
    op(3250, "<@", Some(T::JSONB), T::JSONB, T::BOOL, CONTAINED),
    op(3247, "?", Some(T::JSONB), T::TEXT, T::BOOL, EXISTS),
    op(3248, "?|", Some(T::JSONB), T::TEXT_ARRAY, T::BOOL, EXISTS_ANY),
    op(3249, "?&", Some(T::JSONB), T::TEXT_ARRAY, T::BOOL, EXISTS_ALL),
    op(3284, "||", Some(T::JSONB), T::JSONB, T::JSONB, CONCAT),
    op(3285, "-", Some(T::JSONB), T::TEXT, T::JSONB, delete_keys),
    op(3398, "-", Some(T::JSONB), T::TEXT_ARRAY, T::JSONB, delete_keys),
    op(3286, "-", Some(T::JSONB), T::INT4, T::JSONB, DELETE_ELEMENT),
    op(3287, "#-", Some(T::JSONB), T::TEXT_ARRAY, T::JSONB, DELETE_PATH),
    op(3240, "=", Some(T::JSONB), T::JSONB, T::BOOL, ordered!(is_eq)),
    op(3241, "<>", Some(T::JSONB), T::JSONB, T::BOOL, ordered!(is_ne)),
    op(3242, "<", Some(T::JSONB), T::JSONB, T::BOOL, ordered!(is_lt)),
    op(3243, ">", Some(T::JSONB), T::JSONB, T::BOOL, ordered!(is_gt)),
    op(3244, "<=", Some(T::JSONB), T::JSONB, T::BOOL, ordered!(is_le)),
    op(3245, ">=", Some(T::JSONB), T::JSONB, T::BOOL, ordered!(is_ge)),
];
