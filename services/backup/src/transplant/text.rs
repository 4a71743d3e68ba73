//! The ids in SQL text that descriptors keep: marks, literals of reg* types, and the module in the call of a policy.

use super::numbers::Sort;
use catalog::routine_copies;
use datum::{TypeId, collation};
use planner::parse::lexer::{Tok, Token, tokenize};
use planner::parse::literals::{quoted, replaced, string_literals, with_elements};
use planner::policy::Purpose;

/// The text with the ids that `new` gives. Strings that only look like marks stay.
pub fn with_ids(sql: &str, new: &mut dyn FnMut(Sort, u32) -> u32) -> String {
    let tokens = tokenize(sql).unwrap_or_default();
    let mut edits = Vec::new();
    for (position, token) in tokens.iter().enumerate() {
        let text = match &token.tok {
            Tok::Ident { name, .. } => new_mark(name, new),
            Tok::Number(module) if is_policy_call(&tokens[..position]) => {
                module.parse().ok().map(|id| new(Sort::Object, id).to_string())
            }
            _ => None,
        };
        edits.extend(text.map(|text| (token.start..token.end, text)));
    }
    with_values(&replaced(sql, edits), new)
}

fn new_mark(name: &str, new: &mut dyn FnMut(Sort, u32) -> u32) -> Option<String> {
    if let Some(ty) = TypeId::from_mark(name) {
        return Some(TypeId(new(Sort::Object, ty.0)).to_string());
    }
    if let Some(id) = routine_copies::from_mark(name) {
        return Some(routine_copies::mark(new(Sort::Object, id)));
    }
    collation::from_mark(name).map(|oid| collation::written(new(Sort::Object, oid)))
}

fn is_policy_call(before: &[Token]) -> bool {
    let [.., Token { tok: Tok::Ident { name, .. }, .. }, Token { tok: Tok::Punct('('), .. }] = before else {
        return false;
    };
    [Purpose::Region, Purpose::ShardKey].iter().any(|purpose| purpose.function() == name.as_str())
}

fn with_values(sql: &str, new: &mut dyn FnMut(Sort, u32) -> u32) -> String {
    let mut edits = Vec::new();
    for literal in string_literals(sql) {
        let Some(ty) = literal.reg_type else { continue };
        let text = with_elements(ty, &literal.text, |ty, oid| {
            Some(new(Sort::of_reg_type(ty), oid.parse().ok()?).to_string())
        });
        if text != literal.text {
            edits.push((literal.bytes, quoted(&text)));
        }
    }
    replaced(sql, edits)
}
