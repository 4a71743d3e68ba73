//! Type conversion by PostgreSQL's rules (manual chapter 10): which operator, function and common type, and the casts that
//! they need. The algorithms are those of `parse_coerce.c`, `parse_func.c` and `parse_oper.c`.

use super::literals::depends_on_interval_style;
use super::locale::depends_on_locale;
use crate::bind::Binder;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::OperatorName;
use crate::scalar::Scalar;
use datum::{CastContext, Datum, DatumError, EvalContext, Operator, SqlType, TypeId};

const UNKNOWN: TypeId = TypeId::UNKNOWN;

pub fn category(ty: TypeId) -> char {
    ty.category()
}
fn preferred(ty: TypeId) -> bool {
    ty.info().is_some_and(|i| i.preferred)
}
pub fn is_polymorphic(ty: TypeId) -> bool {
    ty.is_polymorphic() || ty == TypeId::ANY
}
fn is_array_like(ty: TypeId) -> bool {
    ty.element().is_some()
}
/// The same bits under both names.
pub fn is_binary_coercible(from: TypeId, to: TypeId) -> bool {
    from == to
        || matches!((from, to), (TypeId::VARCHAR, TypeId::TEXT) | (TypeId::TEXT, TypeId::VARCHAR))
        || from.held_as() == Some(to)
        || from.extension_base() == Some(to)
        || (to == TypeId::OID && from.is_reg())
        || (from == TypeId::OID && to.is_reg())
}

/// How one type becomes another.
enum Path {
    Same,
    Relabel,
    Cast(&'static datum::Cast),
    ArrayCast(&'static datum::Cast),
    ArrayRelabel,
    ViaText,
}

fn find_path(from: TypeId, to: TypeId, context: CastContext) -> Option<Path> {
    if from == to {
        return Some(Path::Same);
    }
    if is_binary_coercible(from, to)
        && !(from == TypeId::OID && context == CastContext::Explicit && !to.is_reg())
    {
        return Some(Path::Relabel);
    }
    if let Some(cast) = datum::cast::find_cast(from, to) {
        // `item = ANY (list)` compares by the operator of text.
        let is_access_list = (from, to) == (TypeId::ACLITEM_ARRAY, TypeId::TEXT_ARRAY);
        return if cast.context <= context || is_access_list { Some(Path::Cast(cast)) } else { None };
    }
    if let (Some(f), Some(t)) = (from.element(), to.element())
        && !matches!(from, TypeId::INT2VECTOR | TypeId::OIDVECTOR)
    {
        return match find_path(f, t, context)? {
            Path::Cast(c) => Some(Path::ArrayCast(c)),
            Path::Same | Path::Relabel => Some(Path::ArrayRelabel),
            _ if context == CastContext::Explicit => Some(Path::ViaText),
            _ => None,
        };
    }
    // Through text: to a string by assignment, from a string explicitly. No user can define a cast from `cstring`, so subscriptions
    // reach the input function of any type through it.
    let to_string = category(to) == 'S' && context >= CastContext::Assignment;
    let from_string = (category(from) == 'S' || from == TypeId::CSTRING) && context == CastContext::Explicit;
    (to_string || from_string).then_some(Path::ViaText)
}

/// Whether a value of type `from` may become `to` in that context.
pub fn can_coerce(from: TypeId, to: TypeId, context: CastContext) -> bool {
    if from == UNKNOWN || from == to {
        return true;
    }
    match to {
        TypeId::ANY | TypeId::ANYELEMENT | TypeId::ANYCOMPATIBLE => true,
        TypeId::ANYNONARRAY | TypeId::ANYCOMPATIBLENONARRAY => !is_array_like(from),
        TypeId::ANYENUM => from.is_enum(),
        TypeId::ANYRANGE | TypeId::ANYCOMPATIBLERANGE => from.is_range(),
        TypeId::ANYMULTIRANGE | TypeId::ANYCOMPATIBLEMULTIRANGE => from.is_multirange(),
        _ if from.is_row() && to.is_row() => from == TypeId::RECORD || to == TypeId::RECORD,
        TypeId::ANYARRAY | TypeId::ANYCOMPATIBLEARRAY => is_array_like(from),
        _ => find_path(from, to, context).is_some(),
    }
}

/// Index of the best candidate; `Err(true)`: ambiguous, `Err(false)`: none fits.
fn select_candidate(candidates: &[Vec<TypeId>], args: &[TypeId]) -> Result<usize, bool> {
    let left: Vec<usize> = (0..candidates.len())
        .filter(|i| args.iter().zip(&candidates[*i]).all(|(a, c)| can_coerce(*a, *c, CastContext::Implicit)))
        // polymorphic types must agree with each other, too
        .filter(|i| make_concrete(&candidates[*i], TypeId::VOID, args).is_some())
        .collect();
    best_candidate(left, candidates, args)
}

/// As `select_candidate`, among those at the positions `left`, which can all take the arguments.
pub(super) fn best_candidate(
    mut left: Vec<usize>,
    candidates: &[Vec<TypeId>],
    args: &[TypeId],
) -> Result<usize, bool> {
    let one = |left: &Vec<usize>| if left.len() == 1 { Some(left[0]) } else { None };
    if left.is_empty() {
        return Err(false);
    }
    if let Some(i) = one(&left) {
        return Ok(i);
    }
    let keep_best = |left: &mut Vec<usize>, score: &dyn Fn(usize) -> usize| {
        let best = left.iter().map(|i| score(*i)).max().unwrap_or(0);
        left.retain(|i| score(*i) == best);
    };
    // most exact matches
    keep_best(&mut left, &|i| {
        args.iter().zip(&candidates[i]).filter(|(a, c)| **a != UNKNOWN && a == c).count()
    });
    if let Some(i) = one(&left) {
        return Ok(i);
    }
    // most exact or preferred ones
    keep_best(&mut left, &|i| {
        args.iter()
            .zip(&candidates[i])
            .filter(|(a, c)| **a != UNKNOWN && (a == c || (preferred(**c) && category(**c) == category(**a))))
            .count()
    });
    if let Some(i) = one(&left) {
        return Ok(i);
    }
    let unknowns = args.iter().filter(|a| **a == UNKNOWN).count();
    if unknowns == 0 {
        return Err(true);
    }
    // the category that the unknown arguments should have
    let mut resolved = Vec::new();
    for (pos, _) in args.iter().enumerate().filter(|(_, a)| **a == UNKNOWN) {
        let categories: Vec<char> = left.iter().map(|i| category(candidates[*i][pos])).collect();
        let wanted = if categories.contains(&'S') {
            Some('S')
        } else if categories.iter().all(|c| *c == categories[0]) {
            Some(categories[0])
        } else {
            None
        };
        match wanted {
            Some(c) => {
                let any_preferred =
                    left.iter().any(|i| category(candidates[*i][pos]) == c && preferred(candidates[*i][pos]));
                resolved.push((pos, c, any_preferred));
            }
            None => {
                resolved.clear();
                break;
            }
        }
    }
    if !resolved.is_empty() {
        let fits = |i: usize| {
            resolved.iter().all(|(pos, c, pref)| {
                let ty = candidates[i][*pos];
                category(ty) == *c && (!pref || preferred(ty))
            })
        };
        let kept: Vec<usize> = left.iter().copied().filter(|i| fits(*i)).collect();
        if !kept.is_empty() {
            left = kept;
        }
        if let Some(i) = one(&left) {
            return Ok(i);
        }
    }
    // all known arguments of one type: take the unknown ones to have it too
    let mut known = args.iter().filter(|a| **a != UNKNOWN);
    if let Some(first) = known.next()
        && known.all(|k| k == first)
    {
        let fits: Vec<usize> = left
            .iter()
            .copied()
            .filter(|i| candidates[*i].iter().all(|c| can_coerce(*first, *c, CastContext::Implicit)))
            .filter(|i| make_concrete(&candidates[*i], TypeId::VOID, &vec![*first; args.len()]).is_some())
            .collect();
        if let [i] = fits.as_slice() {
            return Ok(*i);
        }
    }
    Err(true)
}

/// What a call resolves to: the declared types of each actual argument (polymorphic ones made concrete), and the result.
pub struct Signature {
    pub args: Vec<TypeId>,
    pub result: TypeId,
}

/// One overload as the resolution sees it.
pub struct Overload {
    pub args: &'static [TypeId],
    pub variadic: bool,
    pub optional: u8,
    pub result: TypeId,
}

impl Overload {
    /// Its argument types for a call with `n` arguments, if it takes as many.
    pub(super) fn expand(&self, n: usize, explicit_variadic: bool) -> Option<Vec<TypeId>> {
        if self.variadic && !explicit_variadic {
            let fixed = self.args.len().checked_sub(1)?;
            if n <= fixed {
                return None;
            }
            let mut out = self.args[..fixed].to_vec();
            let repeated = *self.args.last()?;
            out.resize(n, repeated.element().unwrap_or(repeated));
            return Some(out);
        }
        let min = self.args.len() - usize::from(self.optional).min(self.args.len());
        (min..=self.args.len()).contains(&n).then(|| self.args[..n].to_vec())
    }
}

/// Chooses among overloads; `Err(true)`: ambiguous.
pub fn choose_overload(
    overloads: &[Overload],
    actual: &[TypeId],
    explicit_variadic: bool,
) -> Result<(usize, Signature), bool> {
    let mut which = Vec::new();
    let mut types = Vec::new();
    for (i, o) in overloads.iter().enumerate() {
        if let Some(expanded) = o.expand(actual.len(), explicit_variadic) {
            which.push(i);
            types.push(expanded);
        }
    }
    let exact = types.iter().position(|t| t.as_slice() == actual && !actual.contains(&UNKNOWN));
    let chosen = match exact {
        Some(i) => i,
        None => match select_candidate(&types, actual) {
            Ok(i) => i,
            // Among equals the one that is not variadic wins. MAC addresses lose too, so that `trunc($1)` stays a
            // function of numbers, as programs for release 0.1 may expect.
            Err(true) => {
                let is_plain =
                    |o: &Overload| !o.variadic && !matches!(o.result, TypeId::MACADDR | TypeId::MACADDR8);
                let plain: Vec<usize> =
                    (0..which.len()).filter(|i| is_plain(&overloads[which[*i]])).collect();
                let plain_types: Vec<Vec<TypeId>> = plain.iter().map(|i| types[*i].clone()).collect();
                if plain.len() == which.len() || plain.is_empty() {
                    return Err(true);
                }
                plain[select_candidate(&plain_types, actual)?]
            }
            Err(false) => return Err(false),
        },
    };
    let signature = make_concrete(&types[chosen], overloads[which[chosen]].result, actual).ok_or(false)?;
    Ok((which[chosen], signature))
}

/// Chooses among the operators of a name for one or two operands, and gives the types that these must have.
pub(super) fn choose_operator(
    candidates: &[&'static Operator],
    name: &OperatorName,
    actual: &[TypeId],
    at: usize,
) -> Result<(&'static Operator, Signature)> {
    let declared = |o: &Operator| o.left.into_iter().chain([o.right]).collect::<Vec<TypeId>>();
    let concrete = |o: &'static Operator| make_concrete(&declared(o), o.result, actual).map(|s| (o, s));
    let exact =
        |l: Option<TypeId>, r: TypeId| candidates.iter().find(|o| o.left == l && o.right == r).copied();
    let found = match *actual {
        [UNKNOWN] | [UNKNOWN, UNKNOWN] => None,
        // One side unknown: first try that it is of the other's type.
        [UNKNOWN, known] | [known, UNKNOWN] => exact(Some(known), known),
        [left, right] => exact(Some(left), right),
        _ => actual.first().and_then(|only| exact(None, *only)),
    };
    if let Some(found) = found.and_then(concrete) {
        return Ok(found);
    }

    let types: Vec<Vec<TypeId>> = candidates.iter().map(|o| declared(o)).collect();
    let is_ambiguous = match select_candidate(&types, actual).map(|i| concrete(candidates[i])) {
        Ok(Some(found)) => return Ok(found),
        Ok(None) => false,
        Err(is_ambiguous) => is_ambiguous,
    };

    let mut words: Vec<String> = actual.iter().map(TypeId::to_string).collect();
    words.insert(actual.len() - 1, name.to_string());
    let spelled = words.join(" ");
    let (kind, reason) = match is_ambiguous {
        true => (
            PlanErrorKind::AmbiguousFunction(format!("operator is not unique: {spelled}")),
            "Could not choose a best candidate operator.",
        ),
        false => (
            PlanErrorKind::UndefinedFunction(format!("operator does not exist: {spelled}")),
            "No operator matches the given name and argument types.",
        ),
    };
    Err(PlanError::new(kind).with_hint(format!("{reason} You might need to add explicit type casts.")).at(at))
}

/// Gives polymorphic types of a signature the types that the actual arguments imply. `None`: they contradict each other.
fn make_concrete(declared: &[TypeId], result: TypeId, actual: &[TypeId]) -> Option<Signature> {
    let range = super::range_types::implied(declared, actual).ok()?;
    let mut element: Option<TypeId> = range.map(|kind| kind.subtype);
    let mut compatible: Vec<TypeId> = Vec::new();
    for (d, a) in declared.iter().zip(actual) {
        if *a == UNKNOWN {
            continue;
        }
        match *d {
            TypeId::ANYENUM if !a.is_enum() => return None,
            TypeId::ANYELEMENT | TypeId::ANYNONARRAY | TypeId::ANYENUM => match element {
                Some(e) if e != *a => return None,
                _ => element = Some(*a),
            },
            TypeId::ANYARRAY => {
                let e = a.element()?;
                match element {
                    Some(have) if have != e => return None,
                    _ => element = Some(e),
                }
            }
            TypeId::ANYCOMPATIBLE => compatible.push(*a),
            TypeId::ANYCOMPATIBLEARRAY => compatible.push(a.element()?),
            _ => {}
        }
    }
    // No literal is an enum value by itself.
    if element.is_none() && declared.contains(&TypeId::ANYENUM) {
        return None;
    }
    let compatible = if compatible.is_empty() { None } else { Some(common_type(&compatible)?) };
    let polymorphic = declared.iter().any(|d| is_polymorphic(*d) && *d != TypeId::ANY);
    let element = element.or(polymorphic.then_some(TypeId::TEXT));
    let compatible = compatible.or(polymorphic.then_some(TypeId::TEXT));
    let array_of =
        |element: TypeId| element.array().or(element.nested_array().filter(|ty| actual.contains(ty)));
    let concrete = |ty: TypeId| match ty {
        TypeId::ANYELEMENT | TypeId::ANYNONARRAY | TypeId::ANYENUM => element,
        TypeId::ANYARRAY => element.and_then(array_of),
        TypeId::ANYRANGE => range.map(|kind| kind.range),
        TypeId::ANYMULTIRANGE => range.map(|kind| kind.multirange),
        TypeId::ANYCOMPATIBLE => compatible,
        TypeId::ANYCOMPATIBLEARRAY => compatible.and_then(array_of),
        other => Some(other),
    };
    let args = declared
        .iter()
        .zip(actual)
        .map(|(d, a)| match *d {
            TypeId::ANY => Some(if *a == UNKNOWN { TypeId::TEXT } else { *a }),
            // an array argument keeps its own type (int2vector is an array of int2)
            TypeId::ANYARRAY if *a != UNKNOWN => Some(*a),
            d => concrete(d),
        })
        .collect::<Option<Vec<_>>>()?;
    Some(Signature { args, result: concrete(result)? })
}

/// `select_common_type`: of UNION, CASE, VALUES, ARRAY. `None`: they do not match.
pub fn common_type(types: &[TypeId]) -> Option<TypeId> {
    let mut current = UNKNOWN;
    // The domain of an extension counts as its base type, unless all have it.
    let is_mixed = types.iter().any(|ty| *ty != types[0]);
    let based = types.iter().map(|ty| ty.extension_base().filter(|_| is_mixed).unwrap_or(*ty));
    for ty in based.filter(|t| *t != UNKNOWN) {
        if current == UNKNOWN {
            current = ty;
            continue;
        }
        if ty == current {
            continue;
        }
        if category(ty) != category(current) {
            return None;
        }
        if !preferred(current)
            && can_coerce(current, ty, CastContext::Implicit)
            && !can_coerce(ty, current, CastContext::Implicit)
        {
            current = ty;
        }
    }
    if current == UNKNOWN {
        return Some(TypeId::TEXT);
    }
    types.iter().all(|t| can_coerce(*t, current, CastContext::Implicit)).then_some(current)
}

/// A common type without modifier and domain. A nested array keeps the domain of one of `types`, because it has no other name.
pub fn named_among(common: TypeId, types: impl IntoIterator<Item = SqlType>) -> SqlType {
    let is_named = |ty: &SqlType| ty.id == common && ty.domain.0 != 0;
    common.is_nested_array().then(|| types.into_iter().find(is_named)).flatten().unwrap_or(common.plain())
}

/// Why types have no common one, and which of them is at fault.
pub fn mismatch(what: &str, types: &[TypeId]) -> (PlanErrorKind, usize) {
    // As PostgreSQL: point at the first that differs in category.
    let first = types.iter().find(|t| **t != UNKNOWN).copied().unwrap_or(UNKNOWN);
    if let Some(bad) = types.iter().position(|t| *t != UNKNOWN && category(*t) != category(first)) {
        let text = format!("{what} types {first} and {} cannot be matched", types[bad]);
        return (PlanErrorKind::DatatypeMismatch(text), bad);
    }
    let bad = types.iter().position(|t| !can_coerce(*t, first, CastContext::Implicit)).unwrap_or(0);
    let what = if what == "CASE" { "CASE/WHEN" } else { what };
    (PlanErrorKind::CannotCoerce(format!("{what} could not convert type {} to {first}", types[bad])), bad)
}

/// Whether text input of the type depends on nothing but the text.
fn input_is_immutable(ty: TypeId, text: &str) -> bool {
    let iso = |t: &str| {
        let b = t.as_bytes();
        b.len() >= 8
            && b[..4].iter().all(u8::is_ascii_digit)
            && b[4] == b'-'
            && b.iter().all(|c| c.is_ascii_digit() || b"-:. ".contains(c))
    };
    let is_clock = |t: &str| t.bytes().all(|c| c.is_ascii_digit() || b":. ".contains(&c));
    match ty {
        TypeId::DATE | TypeId::TIMESTAMP => iso(text),
        TypeId::TIME => is_clock(text.trim_end_matches(['a', 'p', 'm', 'A', 'P', 'M'])),
        TypeId::TIME_ARRAY => text.split(['{', '}', ',', '"']).all(is_clock),
        TypeId::TIMETZ => text
            .split_once(['+', '-'])
            .is_some_and(|(time, offset)| time.contains(':') && is_clock(time) && is_clock(offset)),
        TypeId::TIMESTAMPTZ => iso(text.trim_end_matches("+00")) && text.ends_with("+00"),
        _ if ty.is_reg() => text.bytes().all(|b| b.is_ascii_digit()) && !text.is_empty(),
        // A field may be a date, or a name.
        _ if ty.catalog_type().is_some_and(TypeId::is_composite) => false,
        _ if ty.range_type().is_some() && category(ty.innermost()) == 'D' => {
            super::range_types::written_bounds(text).all(|bound| input_is_immutable(ty.innermost(), bound))
        }
        _ => !ty.innermost().is_reg() && category(ty.innermost()) != 'D',
    }
}

/// Whether `xmloption` decides if a literal is valid.
fn depends_on_xml_option(ty: SqlType, text: &str) -> bool {
    ty.id.innermost() == TypeId::XML
        && !datum::XmlForm::Document.admits(text)
        && datum::text_format::input(ty, text, &EvalContext::default()).is_ok()
}

impl Binder<'_> {
    /// As `coerce`, to a type without its domain. `at`: where to point in errors.
    ///
    /// # Errors
    /// `CannotCoerce` (explicit), `DatatypeMismatch` never: callers check first where PostgreSQL words it otherwise.
    pub(super) fn coerce_base(
        &mut self,
        expr: Scalar,
        to: SqlType,
        context: CastContext,
        at: usize,
    ) -> Result<Scalar> {
        let from = expr.ty();
        let explicit = context == CastContext::Explicit;
        if from.id == UNKNOWN {
            if let Some(typed) = self.coerce_under_collate(&expr, to, context, at) {
                return typed;
            }
            return self.coerce_unknown(expr, to, context, at);
        }
        if explicit
            && from.id.kind().is_some()
            && from.id.is_range()
            && from.id.range_type().is_some_and(|kind| kind.multirange == to.id)
        {
            return self.scalar_call("multirange", vec![expr], false, &[], at);
        }
        let fail = || {
            PlanError::new(PlanErrorKind::CannotCoerce(format!("cannot cast type {} to {}", from.id, to.id)))
                .at(at)
        };
        let is_of_18 = explicit && self.view.postgres_version().is_18();
        let of_18 = is_of_18.then(|| datum::cast::of_18::find(from.id, to.id)).flatten();
        if of_18.is_none()
            && let Some(own) = self.own_cast(from.id, to.id)
        {
            return if own.is_usable(context) {
                self.by_own_cast(&own, expr, to, context, at)
            } else {
                Err(fail())
            };
        }
        let path = of_18.map(Path::Cast).or_else(|| find_path(from.id, to.id, context)).ok_or_else(fail)?;
        let arg = Box::new(expr);
        let out = match path {
            Path::Same if from.typmod == to.typmod || to.typmod < 0 => {
                if from.typmod != to.typmod && explicit {
                    return Ok(Scalar::Relabel { arg, ty: to });
                }
                return Ok(*arg);
            }
            Path::Same => return Ok(Scalar::Typmod { arg, ty: to, explicit }),
            Path::Relabel if to.typmod < 0 => Scalar::Relabel { arg, ty: to },
            Path::Relabel => Scalar::Typmod { arg, ty: to, explicit },
            Path::Cast(cast) => Scalar::Cast { cast, arg, ty: to, explicit },
            Path::ArrayCast(cast) => Scalar::CastArray { cast, arg, ty: to, explicit },
            Path::ArrayRelabel if to.typmod < 0 => Scalar::Relabel { arg, ty: to },
            Path::ArrayRelabel => Scalar::CastViaText { arg, ty: to },
            Path::ViaText if to.typmod >= 0 && explicit => {
                let plain = Scalar::CastViaText { arg, ty: to.id.plain() };
                Scalar::Typmod { arg: Box::new(plain), ty: to, explicit }
            }
            Path::ViaText => Scalar::CastViaText { arg, ty: to },
        };
        Ok(out)
    }
    fn coerce_unknown(
        &mut self,
        expr: Scalar,
        to: SqlType,
        context: CastContext,
        at: usize,
    ) -> Result<Scalar> {
        let explicit = context == CastContext::Explicit;
        if to.id == UNKNOWN {
            return Ok(expr);
        }
        match expr {
            Scalar::Const { value: Datum::Null, .. } => Ok(Scalar::null(to)),
            Scalar::Const { value: Datum::Text(text), .. } => {
                let mut text = self.literal_of_today(to.id, text)?;
                self.note_literal(&text, to, explicit);
                if to.id.names_search_object() {
                    return self.search_object(text, to, at);
                }
                // Dates are read during execution, which does not know the version.
                if self.view.postgres_version().is_18()
                    && datum::text_format::number_forms::is_plus_infinity(to.id, &text)
                {
                    text = "infinity".into();
                }
                // A written cast cuts strings silently, the input function does not.
                let input_ty = if explicit { to.id.plain() } else { to };
                let typmod = |s: Scalar| {
                    if explicit && to.typmod >= 0 {
                        Scalar::Typmod { arg: Box::new(s), ty: to, explicit }
                    } else {
                        s
                    }
                };
                if !self.is_stored
                    && (depends_on_interval_style(to, &text)
                        || !self.views.binds_definition()
                            && (depends_on_xml_option(to, &text) || depends_on_locale(to.id, &text)))
                {
                    return Ok(self.session_literal(text, to, at));
                }
                if let Some(value) = self.fixed_label(&text, input_ty)? {
                    return Ok(Scalar::Const { value, ty: input_ty });
                }
                let meant = self.views.literal(to.id, &text);
                if meant.is_some()
                    || to.id == TypeId::INTERVAL
                    || input_is_immutable(to.id, &text)
                    || self.is_settled_literal(to.id, &text)
                {
                    let ty = if to.id == TypeId::INTERVAL { to } else { input_ty };
                    let ctx = EvalContext { enums: self.view.enums(), ..EvalContext::default() };
                    let text = meant.unwrap_or(&text);
                    let value = datum::text_format::number_forms::input_in(
                        self.view.postgres_version(),
                        ty,
                        text,
                        &ctx,
                    )
                    .map_err(|e| match e {
                        // The length is looked at after the input function, which alone knows the place.
                        DatumError::StringDataRightTruncation(_)
                        | DatumError::BitStringTooLong(_)
                        | DatumError::StringDataLengthMismatch(_) => PlanError::from(e),
                        DatumError::InvalidEnumLabel { .. } if self.is_region(to) => {
                            let known: Vec<&str> = ctx.enums.get(to.id).map_or(Vec::new(), |regions| {
                                regions.members().iter().map(|region| region.label()).collect()
                            });
                            PlanError::from(e).at(at).with_hint(format!("There are {}.", known.join(", ")))
                        }
                        _ => PlanError::from(e).at(at),
                    })?;
                    return Ok(typmod(Scalar::Const { value, ty }));
                }
                if to.id.catalog_type().is_some_and(TypeId::is_composite)
                    && let Some(value) = self.row_literal(to.id, &text, at)?
                {
                    return Ok(value);
                }
                Ok(typmod(self.session_literal(text, input_ty, at)))
            }
            Scalar::Param { index, .. } => {
                if let Some(strings) = &mut self.strings {
                    return Ok(strings.typed(index, to, context, &mut self.parameters));
                }
                let declared = self.parameters.get_mut(index);
                match declared {
                    Some(slot @ None) => {
                        *slot = Some(to.id.plain());
                        let param = Scalar::Param { index, ty: to.id.plain() };
                        if to.typmod >= 0 {
                            return Ok(Scalar::Typmod { arg: Box::new(param), ty: to, explicit });
                        }
                        Ok(param)
                    }
                    Some(Some(have)) => {
                        let have = *have;
                        if have.id == to.id {
                            return Ok(Scalar::Param { index, ty: have });
                        }
                        Err(PlanError::new(PlanErrorKind::AmbiguousParameter(format!(
                            "inconsistent types deduced for parameter ${}",
                            index + 1
                        )))
                        .with_detail(format!("{} versus {}", have.id, to.id))
                        .at(at))
                    }
                    None => Err(PlanError::new(PlanErrorKind::UndefinedParameter(index as u32 + 1)).at(at)),
                }
            }
            // a column of unknown type (of a subquery bound long ago) is text
            other => {
                let ty = TypeId::TEXT.plain();
                let text = Scalar::Relabel { arg: Box::new(other), ty };
                if to.id == TypeId::TEXT {
                    Ok(text)
                } else {
                    self.coerce(text, to, CastContext::Explicit, at)
                }
            }
        }
    }
    /// Unknown literals that nothing has given a type become text.
    pub fn settle(&mut self, expr: Scalar, at: usize) -> Result<Scalar> {
        if expr.ty().id == UNKNOWN {
            self.coerce(expr, TypeId::TEXT.plain(), CastContext::Implicit, at)
        } else {
            Ok(expr)
        }
    }
    /// The condition of `what` (WHERE, ON, ...).
    pub fn coerce_bool(&mut self, expr: Scalar, what: &str, at: usize) -> Result<Scalar> {
        if !can_coerce(expr.ty().id, TypeId::BOOL, CastContext::Assignment) || category(expr.ty().id) == 'S' {
            return Err(PlanError::new(PlanErrorKind::DatatypeMismatch(format!(
                "argument of {what} must be type boolean, not type {}",
                expr.ty().id
            )))
            .at(at));
        }
        self.coerce(expr, TypeId::BOOL.plain(), CastContext::Assignment, at)
    }
    /// Gives several expressions their common type.
    pub fn unify(&mut self, exprs: Vec<Scalar>, what: &str, ats: &[usize]) -> Result<(Vec<Scalar>, SqlType)> {
        let types: Vec<TypeId> = exprs.iter().map(|e| e.ty().id).collect();
        let at = |i: usize| ats.get(i).or(ats.first()).copied().unwrap_or(0);
        let Some(common) = common_type(&types) else {
            let (kind, bad) = mismatch(what, &types);
            return Err(PlanError::new(kind).at(at(bad)));
        };
        let first = exprs.first().map(|e| e.ty());
        let same = exprs.iter().all(|e| Some(e.ty()) == first && e.ty().id == common);
        let ty = if same {
            first.unwrap_or(common.plain())
        } else {
            named_among(common, exprs.iter().map(Scalar::ty))
        };
        let exprs = exprs
            .into_iter()
            .enumerate()
            .map(|(i, e)| self.coerce(e, ty, CastContext::Implicit, at(i)))
            .collect::<Result<Vec<_>>>()?;
        self.check_collations(&exprs, at(1))?;
        Ok((exprs, ty))
    }

    /// Finds the operator for operand types (`left` absent: prefix), and the types that the operands must have.
    pub fn find_operator(
        &self,
        name: &OperatorName,
        left: Option<TypeId>,
        right: TypeId,
        at: usize,
    ) -> Result<(&'static Operator, Signature)> {
        if (left == Some(TypeId::CITEXT) || right == TypeId::CITEXT)
            && let Some(found) = self.citext_operator(name, [left.unwrap_or(TypeId::VOID), right], at)?
        {
            return Ok(found);
        }
        match left {
            Some(left) => self.built_in_operator(name, &[left, right], at),
            None => self.built_in_operator(name, &[right], at),
        }
    }

    /// Whether the text at hand may come from a release that accepted more than PostgreSQL does. It must keep working: arrays such as
    /// `json[]` and rows with such fields compare by their bytes, and a set may stand in CASE.
    pub(super) fn binds_leniently(&self) -> bool {
        if self.is_stored {
            !self.lowering.is_strict
        } else if self.views.is_in_statement() {
            self.variables.as_ref().is_some_and(|own| !own.binds_strictly)
        } else {
            !self.views.binds_strictly()
        }
    }

    /// Applies an operator to bound operands.
    pub fn operator(
        &mut self,
        name: &OperatorName,
        left: Option<Scalar>,
        right: Scalar,
        at: usize,
    ) -> Result<Scalar> {
        self.operator_between(name, left, right, at, [at; 2])
    }
    /// Text that is compared with a region becomes one: `meridian_region = gateway_region()` reads that region only. PostgreSQL has no
    /// such operator, and CockroachDB wants the cast to be written.
    fn as_region(&mut self, expr: Scalar, other: SqlType, at: usize) -> Result<Scalar> {
        match expr.ty().id == TypeId::TEXT && self.is_region(other) {
            true => self.coerce(expr, other, CastContext::Explicit, at),
            false => Ok(expr),
        }
    }
    /// As `operator`; what is wrong with a literal is said of its own place, which `ats` has.
    pub(super) fn operator_between(
        &mut self,
        name: &OperatorName,
        left: Option<Scalar>,
        right: Scalar,
        at: usize,
        ats: [usize; 2],
    ) -> Result<Scalar> {
        let types = [left.as_ref().unwrap_or(&right).ty(), right.ty()];
        if let Some(own) = self.own_operator(name, &types[usize::from(left.is_none())..], at)? {
            return self.apply_operator(&own, left.into_iter().chain([right]).collect(), ats, at);
        }
        let (left, right) = match left {
            Some(left) if matches!(&*name.name, "=" | "<>") => {
                let (l, r) = (left.ty(), right.ty());
                (Some(self.as_region(left, r, at)?), self.as_region(right, l, at)?)
            }
            left => (left, right),
        };
        let (left, right) = match left {
            Some(left) if matches!(&*name.name, "=" | "<>" | "<" | "<=" | ">" | ">=") => {
                self.align_rows(left, right, at).map(|(left, right)| (Some(left), right))?
            }
            left => (left, right),
        };
        let (operator, signature) =
            match self.find_operator(name, left.as_ref().map(|l| l.ty().id), right.ty().id, at) {
                Ok(found) => found,
                Err(error) => {
                    return self
                        .operator_after_casts(name, left.into_iter().chain([right]).collect(), at)?
                        .ok_or(error);
                }
            };
        self.note_extension_of(operator.oid);
        self.note_hiding_operator(operator, name, &types.map(|ty| ty.id)[usize::from(left.is_none())..], at)?;

        let mut args = Vec::with_capacity(2);
        for ((arg, ty), at) in left.into_iter().chain([right]).zip(&signature.args).zip(ats) {
            args.push(self.coerce(arg, ty.plain(), CastContext::Implicit, at)?);
        }
        if let Some(function) = datum::extensions::row_function(operator.oid) {
            return self.row_call(function, args, types[0], at);
        }
        super::reg_names::for_operator(operator, &mut args);
        let value = self.collated(Scalar::Operator { operator, args, ty: signature.result.plain() }, at)?;
        let value = self.with_own_letters(self.in_own_version(value));
        self.in_domain_of_operands(value)
    }
    /// The operator `name` of one type with itself, and the type its operands must be cast to (varchar compares as text).
    pub fn self_operator(&self, name: &str, ty: TypeId, at: usize) -> Result<(&'static Operator, TypeId)> {
        let (operator, signature) = self.find_operator(&OperatorName::plain(name), Some(ty), ty, at)?;
        Ok((operator, signature.args[0]))
    }
}

/// The operator of a name that takes two values of one type, as an exclusion constraint needs it.
pub fn operator_of_type(name: &str, ty: TypeId) -> Option<&'static Operator> {
    let is_native =
        |o: &&&Operator| datum::extensions::of_operator(o.oid).is_none() || o.right.is_of_extension();
    let infix: Vec<_> = datum::operators::by_name(name)
        .iter()
        .filter(is_native)
        .filter_map(|o| Some((*o, o.left?)))
        .collect();
    let types: Vec<Vec<TypeId>> = infix.iter().map(|(operator, left)| vec![*left, operator.right]).collect();
    select_candidate(&types, &[ty, ty]).ok().map(|at| infix[at].0)
}
