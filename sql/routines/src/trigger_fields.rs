//! Finds the fields of OLD and NEW that a trigger's function uses, so that a write need not read the others.
//!
//! A body reaches these variables only through the references of its sites and targets, in which aliases and labels are resolved.
//! The text of EXECUTE cannot name a variable.

use crate::code::{Code, Meaning, Op, Reference, Site, SiteId, TriggerValue};
use planner::routine::TriggerFields;

/// As `Program::trigger_fields`.
pub fn trigger_fields(code: &Code) -> Option<TriggerFields> {
    let mut assigned = Vec::new();
    add_fields(code, code.targets.iter().map(|target| &target.reference), &mut assigned)?;
    for instruction in &code.instructions {
        // Any argument of CALL may be an output.
        if let Op::TakeOutputs(site) = instruction.op {
            add_fields(code, &code.sites[site].references, &mut assigned)?;
        }
    }

    let (mut named, returned) = (assigned.clone(), returned_rows(code)?);
    for (_, site) in code.sites.iter().enumerate().filter(|(id, _)| !returned.contains(id)) {
        add_fields(code, &site.references, &mut named)?;
    }
    Some(TriggerFields { named, assigned })
}

/// `None`: a reference may mean OLD or NEW as a whole.
fn add_fields<'a>(
    code: &Code,
    references: impl IntoIterator<Item = &'a Reference>,
    fields: &mut Vec<String>,
) -> Option<()> {
    for meaning in references.into_iter().flat_map(|reference| &reference.meanings) {
        if is_trigger_row(code, meaning) {
            fields.push(meaning.field.clone()?);
        }
    }
    Some(())
}

fn is_trigger_row(code: &Code, meaning: &Meaning) -> bool {
    matches!(code.variables[meaning.variable].of_trigger, Some(TriggerValue::New | TriggerValue::Old))
}

/// The sites of all RETURN statements. `None`: one returns something else than OLD, NEW or NULL, which may differ in any field.
fn returned_rows(code: &Code) -> Option<Vec<SiteId>> {
    let mut sites = Vec::new();
    for window in code.instructions.windows(3).filter(|window| matches!(window[2].op, Op::Return)) {
        let (Op::Evaluate(id), Op::Unwind(_)) = (&window[0].op, &window[1].op) else { return None };
        let Site { references, shown, .. } = &code.sites[*id];
        let is_unchanged = match &references[..] {
            [] => shown.text.eq_ignore_ascii_case("null"),
            [Reference { name, meanings }] => {
                shown.text.eq_ignore_ascii_case(&name[0])
                    && meanings.iter().all(|meaning| is_trigger_row(code, meaning))
            }
            _ => false,
        };
        sites.push(is_unchanged.then_some(*id)?);
    }
    Some(sites)
}
