//! CREATE TYPE ... AS RANGE.

use super::collation::Collate;
use super::ddl::{ColumnDef, Ddl, ObjectName};
use super::parser::Parser;
use super::type_statements::TypeStatement;
use super::types::resolve_or_defer;
use crate::error::{PlanError, PlanErrorKind, Result};

#[derive(Clone, Debug, PartialEq)]
pub struct CreateRange {
    pub name: ObjectName,
    /// The subtype, with the collation.
    pub bound: ColumnDef,
    pub operator_class: Option<ObjectName>,
    pub distance_function: Option<ObjectName>,
    pub multirange: Option<ObjectName>,
}

fn syntax_error(text: impl Into<String>) -> PlanError {
    PlanError::new(PlanErrorKind::SyntaxError(text.into()))
}

impl Parser<'_> {
    /// What follows CREATE TYPE name AS RANGE.
    pub(super) fn create_range(&mut self, name: ObjectName) -> Result<Ddl> {
        let (mut subtype, mut collation, mut operator_class, mut distance_function, mut multirange) =
            (None, None, None, None, None);
        self.paren_list(|p| {
            let (at, attribute) = (p.at(), p.label()?);
            if !p.eat_op("=") {
                return p.unexpected();
            }
            let was_given = match attribute.as_str() {
                "subtype" => subtype.replace(p.type_name()?).is_some(),
                "collation" => collation.replace(p.object_name()?).is_some(),
                "subtype_opclass" => operator_class.replace(p.object_name()?).is_some(),
                "subtype_diff" => distance_function.replace(p.object_name()?).is_some(),
                "multirange_type_name" => multirange.replace(p.object_name()?).is_some(),
                "canonical" => {
                    return Err(PlanError::not_supported("a canonical function of a range type").at(at));
                }
                other => return Err(syntax_error(format!("type attribute \"{other}\" not recognized"))),
            };
            if was_given { Err(syntax_error("conflicting or redundant options").at(at)) } else { Ok(()) }
        })?;

        let (ty, type_name) =
            resolve_or_defer(subtype.ok_or_else(|| syntax_error("type attribute \"subtype\" is required"))?)?;
        let collate = Collate { name: collation, id: 0 };
        let bound = ColumnDef { type_name, collate, ..ColumnDef::plain(&name.name, ty) };
        let create = CreateRange { name, bound, operator_class, distance_function, multirange };
        Ok(Ddl::Type(TypeStatement::CreateRange(Box::new(create))))
    }
}
