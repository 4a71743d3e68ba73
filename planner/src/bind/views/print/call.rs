//! Prints calls of functions, aggregates and window functions.

use super::Printer;
use super::text::Text;
use crate::bind::json::makes_rows;
use crate::error::Result;
use crate::parse::ast::{Bound, Call, Expr, ExprKind, OrderItem, Over, WindowSpec};
use crate::plan::{FrameExclude, FrameUnits};
use crate::scalar::Scalar;
use catalog::routine_copies::mark;
use datum::TypeId;
use datum::extensions::citext;
use datum::functions::string_any::quote_ident;

/// The functions that SQL also spells with key words.
const KEY_WORD_FUNCTIONS: [&str; 11] = [
    "btrim",
    "extract",
    "is_normalized",
    "ltrim",
    "normalize",
    "overlaps",
    "overlay",
    "position",
    "rtrim",
    "substring",
    "timezone",
];

/// Whether a call was written with key words. The parser qualifies such calls with `pg_catalog`.
pub(super) fn has_key_words(call: &Call) -> bool {
    matches!(&call.name[..], [schema, name] if schema == "pg_catalog" && KEY_WORD_FUNCTIONS.contains(&name.as_str()))
}

/// What follows a sort key, where it differs from ascending order with NULLs last.
pub(super) fn direction(item: &OrderItem) -> &'static str {
    match (item.descending, item.nulls_first) {
        (false, Some(true)) => " NULLS FIRST",
        (false, _) => "",
        (true, Some(false)) => " DESC NULLS LAST",
        (true, _) => " DESC",
    }
}

/// The key word that the second argument of a call stands for; empty if it has only one.
fn normal_form(call: &Call) -> Option<&str> {
    match call.args.get(1).map(|form| &form.expr.kind) {
        None => Some(""),
        Some(ExprKind::String(form)) if ["NFC", "NFD", "NFKC", "NFKD"].contains(&form.as_str()) => {
            Some(form.as_str())
        }
        Some(_) => None,
    }
}

/// A call that the parser has made of a form with key words, in that form.
fn with_key_words(call: &Call, args: &[Text], types: &[TypeId]) -> Option<String> {
    let [schema, name] = &call.name[..] else { return None };
    if schema != "pg_catalog" || call.variadic || call.args.iter().any(|arg| arg.name.is_some()) {
        return None;
    }

    let has_pattern = types.get(1) == Some(&TypeId::TEXT);
    let side = match name.as_str() {
        "ltrim" => "LEADING",
        "rtrim" => "TRAILING",
        _ => "BOTH",
    };
    let args: Vec<&str> = args.iter().map(|arg| arg.sql.as_str()).collect();
    Some(match (name.as_str(), &args[..]) {
        ("overlaps", [a, b, c, d]) => format!("(({a}, {b}) OVERLAPS ({c}, {d}))"),
        ("overlay", [whole, part, from]) => format!("OVERLAY({whole} PLACING {part} FROM {from})"),
        ("overlay", [whole, part, from, count]) => {
            format!("OVERLAY({whole} PLACING {part} FROM {from} FOR {count})")
        }
        ("position", [whole, part]) => format!("POSITION(({part}) IN ({whole}))"),
        ("substring", [whole, from]) if !has_pattern => format!("SUBSTRING({whole} FROM {from})"),
        ("substring", [whole, from, count]) if !has_pattern => {
            format!("SUBSTRING({whole} FROM {from} FOR {count})")
        }
        ("substring", [whole, pattern, escape]) => {
            format!("SUBSTRING({whole} SIMILAR {pattern} ESCAPE {escape})")
        }
        ("btrim" | "ltrim" | "rtrim", [whole]) => format!("TRIM({side} FROM {whole})"),
        ("btrim" | "ltrim" | "rtrim", [whole, characters]) => {
            format!("TRIM({side} {characters} FROM {whole})")
        }
        ("pg_collation_for", [value]) => format!("COLLATION FOR ({value})"),
        _ => return None,
    })
}

impl Printer<'_> {
    pub(super) fn call(&mut self, e: &Expr, call: &Call) -> Result<Text> {
        if let Some(json) = self.binder.json_syntax(call) {
            return self.sql_json(e, call, json);
        }
        let (routine, types) = match self.binder.called_routine(call, e.at)? {
            Some((routine, types)) => (Some(routine), types.iter().map(|ty| ty.id).collect()),
            None => (None, self.argument_types(e, call)?),
        };
        let overload = if routine.is_none() { self.citext_overload(call)? } else { None };
        let (is_of_citext, types) = (overload.is_some(), overload.unwrap_or(types));
        let mut args = Vec::new();
        for (at, arg) in call.args.iter().enumerate() {
            // Between key words PostgreSQL does not show the implicit cast of a string to text.
            let ty = types.get(at).copied();
            let hides_cast = ty == Some(TypeId::TEXT) && has_key_words(call);
            args.push(if hides_cast {
                self.literal_or_expr(&arg.expr, ty)?
            } else {
                self.typed(&arg.expr, ty)?
            });
        }

        if let Some(sql) = with_key_words(call, &args, &types) {
            return Ok(Text::closed(sql));
        }

        let written = call.name.last().map_or("", String::as_str);
        let name = routine.as_ref().map_or(written, |routine| routine.descriptor.name.as_str());
        match (name, call.args.first().map(|first| &first.expr), &mut args[..]) {
            _ if routine.is_some() => {}
            ("extract", Some(Expr { kind: ExprKind::String(field), .. }), [_, value])
                if !field.is_empty() && field.bytes().all(|byte| byte.is_ascii_alphabetic()) =>
            {
                return Ok(Text::closed(format!("EXTRACT({field} FROM {})", value.sql)));
            }
            ("normalize" | "is_normalized", _, [_, ..]) if normal_form(call).is_some() => {
                let text = args.swap_remove(0);
                return Ok(Text::closed(match (name, normal_form(call).unwrap_or_default()) {
                    ("normalize", "") => format!("NORMALIZE({})", text.sql),
                    ("normalize", form) => format!("NORMALIZE({}, {form})", text.sql),
                    (_, "") => format!("({} IS NORMALIZED)", text.operand()),
                    (_, form) => format!("({} IS {form} NORMALIZED)", text.operand()),
                }));
            }
            ("timezone", Some(value), [_]) if value.at < e.at => {
                return Ok(Text::closed(format!("({} AT LOCAL)", args.swap_remove(0).operand())));
            }
            ("timezone", Some(zone), [_, _]) if call.args[1].expr.at < zone.at => {
                let sides: Vec<String> = args.into_iter().rev().map(Text::operand).collect();
                return Ok(Text::closed(format!("({})", sides.join(" AT TIME ZONE "))));
            }
            _ => {}
        }

        let mut list = Vec::new();
        for (at, (arg, written)) in args.into_iter().zip(&call.args).enumerate() {
            let variadic = if call.variadic && at + 1 == call.args.len() { "VARIADIC " } else { "" };
            let name = written.name.as_ref().map(|name| format!("{} => ", quote_ident(name)));
            list.push(format!("{variadic}{}{}", name.unwrap_or_default(), arg.sql));
        }
        if let Some(ty) = self.binder.constructed_type(&call.name) {
            return Ok(Text::closed(format!("{ty}({})", list.join(", "))));
        }
        let home = match &routine {
            // A stored expression keeps the routine's mark, which the catalog replaces with the name.
            Some(routine) if self.binder.is_stored => {
                return Ok(Text::closed(format!("{}({})", mark(routine.id), list.join(", "))));
            }
            Some(routine) => self.binder.qualifier_of_routine(routine),
            None if is_of_citext => self.extension_qualifier(citext::NAME),
            None => self.function_qualifier(call)?,
        };
        let schema = match home {
            Some(home) => quote_ident(&home) + ".",
            None if call.name[0] == "information_schema" => "information_schema.".to_owned(),
            None => String::new(),
        };
        let distinct = if call.distinct { "DISTINCT " } else { "" };
        let list = if call.star { "*".to_owned() } else { list.join(", ") };
        let order = self.order(" ORDER BY ", &call.order_by)?;
        Ok(Text::closed(format!(
            "{schema}{}({distinct}{list}{order}){}",
            quote_ident(name),
            self.clauses(call)?
        )))
    }

    /// Empty where the binder's arguments are not those that were written.
    fn argument_types(&mut self, e: &Expr, call: &Call) -> Result<Vec<TypeId>> {
        // Such a call may not bind without its column definition list.
        if call.name.last().is_some_and(|name| makes_rows(name)) {
            return Ok(Vec::new());
        }

        let bound = self.binder.expr(e)?;
        let args = match &bound {
            Scalar::Call { function, args, spread: false, .. }
                if call.name.last().is_some_and(|n| n == function.name) =>
            {
                Some(args)
            }
            // The keys of an aggregate with DISTINCT must look like its arguments.
            Scalar::Placeholder { .. } if call.distinct && !call.order_by.is_empty() => None,
            Scalar::Placeholder { index, .. } => self.binder.selects.iter().find_map(|select| {
                let aggregates = select.aggregates.iter().map(|(id, call)| (id, &call.args));
                let windows = select.windows.iter().map(|(id, call, ..)| (id, &call.args));
                let sets = select.sets.iter().map(|(id, call)| (id, &call.args));
                aggregates.chain(windows).chain(sets).find(|(id, _)| *id == index).map(|(_, args)| args)
            }),
            _ => None,
        };
        let is_positional = call.args.iter().all(|arg| arg.name.is_none());
        let args =
            args.filter(|args| is_positional && args.len() == call.args.len() + call.within_group.len());
        Ok(args.into_iter().flatten().map(|arg| arg.unkeyed_type().id).collect())
    }

    /// What follows the arguments.
    pub(super) fn clauses(&mut self, call: &Call) -> Result<String> {
        let mut sql = String::new();
        if !call.within_group.is_empty() {
            sql += &format!(" WITHIN GROUP ({})", self.order("ORDER BY ", &call.within_group)?);
        }
        if let Some(filter) = &call.filter {
            sql += &format!(" FILTER (WHERE {})", self.expr(filter)?.sql);
        }
        match &call.over {
            Some(Over::Name(name)) => sql += &format!(" OVER {}", quote_ident(name)),
            Some(Over::Spec(window)) => sql += &format!(" OVER {}", self.window(window)?),
            None => {}
        }
        Ok(sql)
    }

    pub(super) fn order(&mut self, lead: &str, items: &[OrderItem]) -> Result<String> {
        let keys = items.iter().map(|item| Ok(self.key(&item.expr)? + direction(item)));
        let keys = keys.collect::<Result<Vec<_>>>()?;
        Ok(if keys.is_empty() { String::new() } else { lead.to_owned() + &keys.join(", ") })
    }

    pub(super) fn window(&mut self, window: &WindowSpec) -> Result<String> {
        let mut parts: Vec<String> = window.base.iter().map(|name| quote_ident(name)).collect();
        if !window.partition_by.is_empty() {
            let keys = window.partition_by.iter().map(|key| self.key(key)).collect::<Result<Vec<_>>>()?;
            parts.push(format!("PARTITION BY {}", keys.join(", ")));
        }
        if !window.order_by.is_empty() {
            parts.push(self.order("ORDER BY ", &window.order_by)?);
        }

        if let Some(frame) = &window.frame {
            let units = match frame.units {
                FrameUnits::Rows => "ROWS",
                FrameUnits::Range => "RANGE",
                FrameUnits::Groups => "GROUPS",
            };
            let exclude = match frame.exclude {
                FrameExclude::NoOthers => "",
                FrameExclude::CurrentRow => " EXCLUDE CURRENT ROW",
                FrameExclude::Group => " EXCLUDE GROUP",
                FrameExclude::Ties => " EXCLUDE TIES",
            };
            parts.push(format!(
                "{units} BETWEEN {} AND {}{exclude}",
                self.bound(&frame.start)?,
                self.bound(&frame.end)?
            ));
        }
        Ok(format!("({})", parts.join(" ")))
    }

    fn bound(&mut self, bound: &Bound) -> Result<String> {
        Ok(match bound {
            Bound::UnboundedPreceding => "UNBOUNDED PRECEDING".into(),
            Bound::Preceding(offset) => self.expr(offset)?.operand() + " PRECEDING",
            Bound::CurrentRow => "CURRENT ROW".into(),
            Bound::Following(offset) => self.expr(offset)?.operand() + " FOLLOWING",
            Bound::UnboundedFollowing => "UNBOUNDED FOLLOWING".into(),
        })
    }
}
