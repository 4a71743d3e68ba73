//! Names of types to types, with their modifiers checked. Those of the catalog are the binder's to find.

use super::ast::{ExprKind, TypeName};
use super::lexer::{self, Tok};
use crate::error::{PlanError, PlanErrorKind, Result};
use datum::bits::BITS_MAX;
use datum::{Datum, EvalContext, SqlType, TypeId, text_format, types::TYPES};
use std::sync::Arc;

/// # Errors
/// `UndefinedObject`: no such type. `InvalidParameterValue`: a modifier out of bounds. `SyntaxError`: a modifier where none may be.
pub fn resolve_type(name: &TypeName) -> Result<SqlType> {
    with_brackets(resolve_scalar(name).map_err(|e| e.at(name.at))?, name)
}

/// The type `id`, which a name has found, with the modifiers and brackets that follow the name.
///
/// # Errors
/// As `resolve_type`.
pub fn as_written(id: TypeId, name: &TypeName) -> Result<SqlType> {
    with_brackets(SqlType::new(id, typmod(id, name).map_err(|e| e.at(name.at))?), name)
}

fn with_brackets(scalar: SqlType, name: &TypeName) -> Result<SqlType> {
    if !name.array {
        return Ok(scalar);
    }
    match scalar.id.array() {
        Some(array) => Ok(SqlType::new(array, scalar.typmod)),
        None => Err(PlanError::new(PlanErrorKind::UndefinedObject(format!(
            "type \"{}[]\" does not exist",
            name.name
        )))
        .at(name.at)),
    }
}

/// As `resolve_type`; a name that no built-in type has comes back, for the binder.
///
/// # Errors
/// As `resolve_type`, but `UndefinedObject`.
pub fn resolve_or_defer(name: TypeName) -> Result<(SqlType, Option<TypeName>)> {
    match resolve_type(&name) {
        Err(e) if matches!(e.kind(), PlanErrorKind::UndefinedObject(_)) => {
            Ok((TypeId::UNKNOWN.plain(), Some(name)))
        }
        Ok(ty) if ty.id.catalog_type().is_some_and(TypeId::is_domain) => {
            Ok((TypeId::UNKNOWN.plain(), Some(name)))
        }
        known => known.map(|ty| (ty, None)),
    }
}

/// Puts other names in the place of the types in an expression's text for which `rename` gives one.
///
/// # Errors
/// The text is not an expression.
pub fn rename_types(sql: &str, rename: &dyn Fn(&TypeName) -> Option<String>) -> Result<String> {
    let mut names: Vec<(usize, String)> = Vec::new();
    super::parse_expr(sql)?.walk(&mut |e| {
        let written = match &e.kind {
            ExprKind::Cast { ty, .. } => Some(ty),
            ExprKind::Call(call) => call.json.as_ref().and_then(|json| json.returning.as_ref()),
            _ => None,
        };
        names.extend(written.and_then(|ty| Some((ty.at, rename(ty)?))));
    });
    replace_names(sql, names)
}

/// As `rename_types`, for the names of functions.
///
/// # Errors
/// The text is not an expression.
pub fn rename_calls(sql: &str, rename: &dyn Fn(&[String]) -> Option<String>) -> Result<String> {
    let mut names: Vec<(usize, String)> = Vec::new();
    super::parse_expr(sql)?.walk(&mut |e| {
        if let ExprKind::Call(call) = &e.kind {
            names.extend(rename(&call.name).map(|name| (e.at, name)));
        }
    });
    replace_names(sql, names)
}

/// Puts each name in the place of the possibly qualified one at its position.
fn replace_names(sql: &str, mut names: Vec<(usize, String)>) -> Result<String> {
    if names.is_empty() {
        return Ok(sql.to_owned());
    }
    names.sort_unstable();
    let tokens = lexer::tokenize(sql)?;
    let (mut out, mut done) = (String::with_capacity(sql.len()), 0);
    for (at, name) in names {
        let Some(first) = tokens.iter().position(|t| t.at == at) else { continue };
        let mut last = first;
        while tokens.get(last + 1).is_some_and(|t| t.tok == Tok::Punct('.')) {
            last += 2;
        }
        let Some(end) = tokens.get(last).map(|t| t.end) else { continue };
        out.push_str(&sql[done..tokens[first].start]);
        out.push_str(&name);
        done = end;
    }
    out.push_str(&sql[done..]);
    Ok(out)
}

/// Puts `to` in the place of an enum label in the string literal at `at` (characters from 1): the whole of it, or elements of
/// an array.
pub fn replace_label(sql: &str, at: usize, from: &str, to: &str) -> Option<String> {
    let tokens = lexer::tokenize(sql).ok()?;
    let token = tokens.iter().find(|t| t.at == at)?;
    let Tok::String(old) = &token.tok else { return None };
    let new = if old == from {
        to.to_owned()
    } else {
        let (ctx, ty) = (EvalContext::default(), TypeId::TEXT_ARRAY);
        let Datum::Array(mut array) = text_format::input(ty.plain(), old, &ctx).ok()? else { return None };
        for label in Arc::make_mut(&mut array).values.iter_mut().filter(|v| v.as_str() == Some(from)) {
            *label = Datum::text(to);
        }
        text_format::output(&Datum::Array(array), ty, &ctx)
    };
    Some(format!("{}'{}'{}", &sql[..token.start], new.replace('\'', "''"), &sql[token.end..]))
}

/// The base type of a domain of `information_schema`. The columns of its views have these types too.
fn information_schema_domain(name: &str) -> Option<SqlType> {
    Some(match name {
        "cardinal_number" => TypeId::INT4.plain(),
        "character_data" => TypeId::VARCHAR.plain(),
        "sql_identifier" => TypeId::NAME.plain(),
        "time_stamp" => SqlType::new(TypeId::TIMESTAMPTZ, 2),
        // The modifier of varchar(3).
        "yes_or_no" => SqlType::new(TypeId::VARCHAR, 7),
        _ => return None,
    })
}

fn resolve_scalar(name: &TypeName) -> Result<SqlType> {
    let undefined = || {
        let full = match &name.schema {
            Some(s) => format!("{s}.{}", name.name),
            None => name.name.clone(),
        };
        PlanError::new(PlanErrorKind::UndefinedObject(format!("type \"{full}\" does not exist")))
    };
    if let Some(ty) = TypeId::from_mark(&name.name).filter(|_| name.modifiers.is_empty()) {
        return Ok(ty.plain());
    }
    if let Some(id) = TypeId::from_any_mark(&name.name).filter(|id| id.is_of_extension()) {
        return Ok(SqlType::new(id, typmod(id, name)?));
    }
    if name.schema.as_deref() == Some("information_schema") && name.modifiers.is_empty() {
        return information_schema_domain(&name.name).ok_or_else(undefined);
    }
    if name.schema.as_deref().is_some_and(|s| s != "pg_catalog") {
        return Err(undefined());
    }
    // `"char"` (quoted) and `char` differ; the parser has made the latter bpchar. Types that are known but not there are refused by name.
    let info = match TYPES.iter().find(|t| t.name == name.name) {
        Some(info) => info,
        None => {
            return Err(match name.name.as_str() {
                "line" | "lseg" | "box" | "path" | "polygon" | "circle" => {
                    PlanError::not_supported(format!("type {}", name.name))
                }
                _ => undefined(),
            });
        }
    };
    if info.category == 'P' && !matches!(info.id, TypeId::RECORD | TypeId::VOID | TypeId::CSTRING) {
        return Ok(info.id.plain());
    }
    Ok(SqlType::new(info.id, typmod(info.id, name)?))
}

fn typmod(id: TypeId, name: &TypeName) -> Result<i32> {
    let invalid = |what: String| PlanError::new(PlanErrorKind::InvalidParameterValue(what));
    let m = &name.modifiers;
    match id {
        TypeId::VARCHAR | TypeId::BPCHAR => match m.as_slice() {
            [] => Ok(-1),
            [n] if *n < 1 => Err(invalid(format!("length for type {} must be at least 1", short(id)))),
            [n] if *n > 10_485_760 => {
                Err(invalid(format!("length for type {} cannot exceed 10485760", short(id))))
            }
            [n] => Ok(*n as i32 + 4),
            _ => Err(invalid("invalid type modifier".into())),
        },
        TypeId::NUMERIC => match m.as_slice() {
            [] => Ok(-1),
            [p, rest @ ..] if rest.len() < 2 => {
                let s = rest.first().copied().unwrap_or(0);
                if !(1..=1000).contains(p) {
                    return Err(invalid(format!("NUMERIC precision {p} must be between 1 and 1000")));
                }
                if !(-1000..=1000).contains(&s) {
                    return Err(invalid(format!("NUMERIC scale {s} must be between -1000 and 1000")));
                }
                Ok((((*p as i32) << 16) | (s as i32 & 0x7ff)) + 4)
            }
            _ => Err(invalid("invalid NUMERIC type modifier".into())),
        },
        TypeId::TIMESTAMP | TypeId::TIMESTAMPTZ => match m.as_slice() {
            [] => Ok(-1),
            [p] if *p < 0 => Err(invalid(format!("TIMESTAMP({p}) precision must not be negative"))),
            [p] => Ok((*p).min(6) as i32),
            _ => Err(invalid("invalid type modifier".into())),
        },
        TypeId::TIME | TypeId::TIMETZ => match m.as_slice() {
            [] => Ok(-1),
            [p] if *p < 0 => {
                let zone = if id == TypeId::TIMETZ { " WITH TIME ZONE" } else { "" };
                Err(invalid(format!("TIME({p}){zone} precision must not be negative")))
            }
            [p] => Ok((*p).min(6) as i32),
            _ => Err(invalid("invalid type modifier".into())),
        },
        TypeId::BIT | TypeId::VARBIT => match m.as_slice() {
            [] => Ok(-1),
            [n] if *n < 1 => Err(invalid(format!("length for type {} must be at least 1", name.name))),
            [n] if *n as usize > BITS_MAX => {
                Err(invalid(format!("length for type {} cannot exceed {BITS_MAX}", name.name)))
            }
            [n] => Ok(*n as i32),
            _ => Err(invalid("invalid type modifier".into())),
        },
        TypeId::INTERVAL => {
            let precision = match m.as_slice() {
                [] => 0xFFFF,
                [p] if *p < 0 => {
                    return Err(invalid(format!("INTERVAL({p}) precision must not be negative")));
                }
                [p] => (*p).min(6) as i32,
                _ => return Err(invalid("invalid INTERVAL type modifier".into())),
            };
            match name.interval_fields {
                None if precision == 0xFFFF => Ok(-1),
                fields => Ok((fields.unwrap_or(0x7FFF) << 16) | precision),
            }
        }
        _ if m.is_empty() => Ok(-1),
        _ => match id.innermost().codec().and_then(|codec| codec.modifier.as_ref()) {
            Some(modifier) => Ok((modifier.parse)(m)?),
            None => Err(PlanError::new(PlanErrorKind::SyntaxError(format!(
                "type modifier is not allowed for type \"{}\"",
                name.name
            )))),
        },
    }
}

fn short(id: TypeId) -> &'static str {
    if id == TypeId::BPCHAR { "char" } else { "varchar" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_are_renamed_in_text_and_nothing_else_is() {
        let rename = |t: &TypeName| (t.name == "mood").then(|| "‹16400›".to_owned());
        let renamed = |sql: &str| rename_types(sql, &rename).unwrap();
        assert_eq!(renamed("mood <> 'mood'::mood"), "mood <> 'mood'::‹16400›");
        assert_eq!(
            renamed("x = ANY (CAST('é' AS \"s\" . mood[])) OR y::text = ''"),
            "x = ANY (CAST('é' AS ‹16400›[])) OR y::text = ''"
        );
        assert_eq!(
            replace_label("a <> 'x' AND b = 'x'", 18, "x", "it's").unwrap(),
            "a <> 'x' AND b = 'it''s'"
        );
        assert_eq!(replace_label("'{x,y}'", 1, "x", "z").unwrap(), "'{z,y}'");
        let again = rename_types(&renamed("a::mood = b::mood"), &|_| None).unwrap();
        assert_eq!(again, "a::‹16400› = b::‹16400›");
    }
}
