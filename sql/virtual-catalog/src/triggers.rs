//! Triggers: their rows in `pg_trigger`, `pg_constraint`, `pg_depend` and the standard's views, and their SQL text.

use super::definition::{Rows, attnum, count, int2_vector, row};
use super::relations::{PG_CLASS, PG_CONSTRAINT};
use super::selection::Selection;
use super::{names, print, views};
use catalog::TableDescriptor;
use catalog::descriptor::privilege::{SELECT, TABLE_ALL};
use catalog::foreign_key::Timing;
use catalog::rights::{ANY_COLUMN, Need, Object};
use catalog::trigger::{Enabled, Level, Moment, Operation, Trigger};
use datum::functions::string_any::quote_ident;
use datum::{Datum, TypeId};
use planner::bind::views::{Parentheses, print_condition};
use tables::SessionCatalog;

pub const PG_TRIGGER: u32 = 2620;
const PG_TYPE: u32 = 1247;
const PG_PROC: u32 = 1255;

type Listed<'c> = (u32, &'c TableDescriptor, &'c Trigger);

fn all<'c>(selected: &Selection, catalog: &'c SessionCatalog) -> impl Iterator<Item = Listed<'c>> + use<'c> {
    selected
        .tables_and_views(catalog)
        .flat_map(|(id, table)| table.triggers.iter().map(move |trigger| (id, &**table, trigger)))
}

pub fn by_oid(catalog: &SessionCatalog, oid: u32) -> Option<Listed<'_>> {
    all(&Selection::of_part(catalog, oid), catalog).find(|(.., trigger)| trigger.oid == oid)
}

fn by_age<'c>(selected: &Selection, catalog: &'c SessionCatalog) -> Vec<Listed<'c>> {
    let mut listed: Vec<_> = all(selected, catalog).collect();
    listed.sort_by_key(|(.., trigger)| trigger.oid);
    listed
}

/// A condition that does not bind any more is shown as its stored query, which cannot be restored by mistake.
fn condition(catalog: &SessionCatalog, trigger: &Trigger, parentheses: Parentheses) -> Option<String> {
    let stored = trigger.condition.as_ref()?;
    let printed = print_condition(stored, catalog, parentheses);
    Some(printed.map_or_else(|_| stored.sql.clone(), |sql| views::with_names(catalog, &sql)))
}

fn call(catalog: &SessionCatalog, trigger: &Trigger) -> String {
    let signature = names::reg_out(catalog, TypeId::REGPROCEDURE.0, trigger.routine_id).unwrap_or_default();
    let quoted: Vec<String> =
        trigger.arguments.iter().map(|argument| format!("'{}'", argument.replace('\'', "''"))).collect();
    format!("EXECUTE FUNCTION {}({})", signature.trim_end_matches("()"), quoted.join(", "))
}

fn timing_clause(timing: Timing) -> &'static str {
    match timing {
        Timing::NotDeferrable => "NOT DEFERRABLE INITIALLY IMMEDIATE",
        Timing::InitiallyImmediate => "DEFERRABLE INITIALLY IMMEDIATE",
        Timing::InitiallyDeferred => "DEFERRABLE INITIALLY DEFERRED",
    }
}

/// CREATE TRIGGER, for the table called `name`.
fn statement(
    catalog: &SessionCatalog,
    (name, table): (&str, &TableDescriptor),
    trigger: &Trigger,
    parentheses: Parentheses,
) -> String {
    let columns: Vec<String> = trigger.column_ids.iter().map(|id| print::column_name(table, *id)).collect();
    let operations = trigger.each_operation().map(|operation| match operation {
        Operation::Update if !columns.is_empty() => format!("UPDATE OF {}", columns.join(", ")),
        other => other.keyword().to_owned(),
    });
    let mut words = vec![
        if trigger.constraint.is_some() { "CREATE CONSTRAINT TRIGGER" } else { "CREATE TRIGGER" }.to_owned(),
        quote_ident(&trigger.name),
        trigger.moment().keyword().to_owned(),
        operations.collect::<Vec<_>>().join(" OR "),
        format!("ON {name}"),
    ];

    if let Some(constraint) = &trigger.constraint {
        let other = Some(constraint.other_table_id).filter(|id| *id != 0);
        words.extend(
            other.and_then(|id| names::relation_name(catalog, id)).map(|name| format!("FROM {name}")),
        );
        words.push(timing_clause(constraint.timing()).to_owned());
    }
    words.extend(trigger.has_transition_tables().then(|| "REFERENCING".to_owned()));
    words.extend(trigger.old_table.iter().map(|name| format!("OLD TABLE AS {}", quote_ident(name))));
    words.extend(trigger.new_table.iter().map(|name| format!("NEW TABLE AS {}", quote_ident(name))));

    words.push(format!("FOR EACH {}", trigger.level().keyword()));
    words.extend(condition(catalog, trigger, parentheses).map(|sql| format!("WHEN ({sql})")));
    words.push(call(catalog, trigger));
    words.join(" ")
}

/// `pg_get_triggerdef`.
pub fn definition(catalog: &SessionCatalog, oid: u32, parentheses: Parentheses) -> Option<String> {
    let (id, table, trigger) = by_oid(catalog, oid)?;
    let name = match parentheses {
        Parentheses::WhereNeeded => names::relation_name(catalog, id)?,
        Parentheses::Always => print::qualified(&catalog.snapshot.schema_name(table.schema_id)?, &table.name),
    };
    Some(statement(catalog, (&name, table), trigger, parentheses))
}

/// `pg_get_constraintdef`, if the constraint is a trigger's.
pub fn constraint_definition(table: &TableDescriptor, oid: u32) -> Option<String> {
    let constraint = table.trigger_constraints().find(|constraint| constraint.oid == oid)?;
    let text = match constraint.timing() {
        Timing::NotDeferrable => "TRIGGER",
        Timing::InitiallyImmediate => "TRIGGER DEFERRABLE",
        Timing::InitiallyDeferred => "TRIGGER DEFERRABLE INITIALLY DEFERRED",
    };
    Some(text.to_owned())
}

/// The statements that give the table called `name` its triggers.
pub fn statements(catalog: &SessionCatalog, table: &TableDescriptor, name: &str) -> Vec<String> {
    let mut all = Vec::new();
    for trigger in &table.triggers {
        if !trigger.is_inherited() {
            all.push(statement(catalog, (name, table), trigger, Parentheses::WhereNeeded));
        }
        let switch = match trigger.enabled() {
            Enabled::Origin => continue,
            Enabled::Never => "DISABLE",
            Enabled::Replica => "ENABLE REPLICA",
            Enabled::Always => "ENABLE ALWAYS",
        };
        all.push(format!("ALTER TABLE {name} {switch} TRIGGER {}", quote_ident(&trigger.name)));
    }
    all
}

pub fn pg_trigger(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, _, trigger) in by_age(&rows.selected, catalog) {
        let moment = match trigger.moment() {
            Moment::Before => 2,
            Moment::After => 0,
            Moment::InsteadOf => 64,
        };
        let enabled = match trigger.enabled() {
            Enabled::Origin => b'O',
            Enabled::Never => b'D',
            Enabled::Replica => b'R',
            Enabled::Always => b'A',
        };
        let kind = trigger.operations | moment | u32::from(trigger.level() == Level::Row);
        let arguments: Vec<u8> = trigger.arguments.iter().flat_map(|text| text.bytes().chain([0])).collect();
        let constraint = trigger.constraint.clone().unwrap_or_default();

        row!(rows, {
            oid: trigger.oid, tgrelid: id, tgparentid: trigger.parent_oid, tgname: &trigger.name,
            tgfoid: trigger.routine_id, tgtype: kind as i16, tgenabled: enabled, tgconstrrelid: constraint.other_table_id,
            tgconstraint: constraint.oid, tgdeferrable: trigger.timing() != Timing::NotDeferrable,
            tginitdeferred: trigger.timing() == Timing::InitiallyDeferred, tgnargs: count(trigger.arguments.len()),
            tgattr: int2_vector(trigger.column_ids.iter().map(|id| attnum(*id))), tgargs: Datum::Bytea(arguments.into()),
            tgqual: condition(catalog, trigger, Parentheses::Always), tgoldtable: trigger.old_table.as_ref(),
            tgnewtable: trigger.new_table.as_ref(),
        });
    }
}

pub fn pg_constraint(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, table, trigger) in by_age(&rows.selected, catalog) {
        let Some(constraint) = &trigger.constraint else { continue };
        row!(rows, {
            oid: constraint.oid, conname: &constraint.name, connamespace: table.schema_id, contype: b't', conenforced: true,
            condeferrable: constraint.timing() != Timing::NotDeferrable,
            condeferred: constraint.timing() == Timing::InitiallyDeferred, convalidated: true, conrelid: id,
            confupdtype: b' ', confdeltype: b' ', confmatchtype: b' ', conislocal: true, connoinherit: true,
        });
    }
}

pub fn pg_depend(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, table, trigger) in all(&rows.selected, catalog) {
        let mut depend = |class: u32, object: u32, column: u32, kind: u8| {
            row!(rows, {
                classid: PG_TRIGGER, objid: trigger.oid, refclassid: class, refobjid: object,
                refobjsubid: i32::from(attnum(column)), deptype: kind,
            });
        };
        trigger.routine_ids().for_each(|routine| depend(PG_PROC, routine, 0, b'n'));
        depend(PG_CLASS, id, 0, b'a');
        trigger.other_relation_ids().for_each(|other| depend(PG_CLASS, other, 0, b'a'));
        if trigger.is_inherited() {
            depend(PG_TRIGGER, trigger.parent_oid, 0, b'P');
            depend(PG_CLASS, id, 0, b'S');
        }

        let named = table.columns.iter().filter(|column| trigger.names_column(column.id));
        named.for_each(|column| depend(PG_CLASS, id, column.id, b'n'));
        trigger
            .condition
            .iter()
            .flat_map(|query| query.enum_ids())
            .for_each(|ty| depend(PG_TYPE, ty, 0, b'n'));
        if let Some(constraint) = &trigger.constraint {
            row!(rows, {
                classid: PG_CONSTRAINT, objid: constraint.oid, refclassid: PG_TRIGGER, refobjid: trigger.oid, deptype: b'i',
            });
        }
    }
}

pub fn pg_description(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (.., trigger) in all(&rows.selected, catalog).filter(|(.., trigger)| trigger.comment.is_some()) {
        row!(rows, { objoid: trigger.oid, classoid: PG_TRIGGER, description: trigger.comment.as_ref() });
    }
}

/// The standard shows a trigger to those who may do more than read its table.
fn is_seen(catalog: &SessionCatalog, table: &TableDescriptor, column_id: u32) -> bool {
    let table = Object::table(table);
    catalog.may(Need::Own(table)).is_ok()
        || catalog.may(Need::Any(table.column(column_id), TABLE_ALL & !SELECT)).is_ok()
}

/// `information_schema.triggers`: a row for each operation but TRUNCATE.
pub fn triggers(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, table, trigger) in
        all(&rows.selected, catalog).filter(|(_, own, _)| is_seen(catalog, own, ANY_COLUMN))
    {
        let schema = catalog.snapshot.schema_name(table.schema_id);
        let is_owner = catalog.may(Need::Own(Object::table(table))).is_ok();

        for operation in trigger.each_operation().filter(|operation| *operation != Operation::Truncate) {
            let alike =
                table.triggers.iter().filter(|other| other.is(trigger.moment(), trigger.level(), operation));
            row!(rows, {
                trigger_catalog: &catalog.database, trigger_schema: schema.as_ref(), trigger_name: &trigger.name,
                event_manipulation: operation.keyword(), event_object_catalog: &catalog.database,
                event_object_schema: schema.as_ref(), event_object_table: &table.name,
                action_order: i32::from(count(alike.filter(|other| other.name <= trigger.name).count())),
                action_condition: condition(catalog, trigger, Parentheses::Always).filter(|_| is_owner),
                action_statement: call(catalog, trigger), action_orientation: trigger.level().keyword(),
                action_timing: trigger.moment().keyword(), action_reference_old_table: trigger.old_table.as_ref(),
                action_reference_new_table: trigger.new_table.as_ref(),
            });
        }
    }
}

pub fn triggered_update_columns(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, table, trigger) in all(&rows.selected, catalog) {
        let schema = catalog.snapshot.schema_name(table.schema_id);
        let columns = trigger.column_ids.iter().filter_map(|id| table.column(*id));
        for column in columns.filter(|column| is_seen(catalog, table, column.id)) {
            row!(rows, {
                trigger_catalog: &catalog.database, trigger_schema: schema.as_ref(), trigger_name: &trigger.name,
                event_object_catalog: &catalog.database, event_object_schema: schema.as_ref(),
                event_object_table: &table.name, event_object_column: &column.name,
            });
        }
    }
}
