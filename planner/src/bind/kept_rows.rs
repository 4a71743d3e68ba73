//! Lets the rows that stored text spells out gain and lose fields with their composite type. A new field is NULL.

use super::literals::{Site, typed_literals};
use crate::parse::literals::{
    RowConstructor, quoted, replaced, rows_in_expression, rows_in_query, string_literals, with_elements,
};
use crate::parse::{parse_expr, view::parse_query};
use crate::view::CatalogView;
use datum::TypeId;
use datum::text_format::with_attributes;
use std::ops::Range;

/// A composite type whose attributes have changed.
pub struct NewAttributes<'a> {
    pub ty: TypeId,
    /// The catalog before the change, in which the texts still bind.
    pub before: &'a dyn CatalogView,
    /// The numbers of the attributes before and after.
    pub old: &'a [u32],
    pub new: &'a [u32],
}

impl NewAttributes<'_> {
    /// The text with the new fields in the literals and row constructors of the type.
    pub fn applied_to(&self, sql: &str, site: Site<'_>) -> String {
        let (rows, literals) = match site {
            // The literals of a query follow by `ViewDefinition::row_shapes`.
            Site::Query(_) | Site::Body(_) => {
                (parse_query(sql).map(|query| rows_in_query(sql, &query)), Vec::new())
            }
            _ => (parse_expr(sql).map(|expr| rows_in_expression(sql, &expr)), self.literals(sql, site)),
        };
        let mut rows = rows.unwrap_or_default();
        rows.retain(|row| row.fields.len() == self.old.len() && self.is_of_type(sql, row, site));
        self.rewritten(sql, 0..sql.len(), &rows, &literals)
    }

    fn literals(&self, sql: &str, site: Site<'_>) -> Vec<(Range<usize>, String)> {
        let literals = string_literals(sql);
        if literals.is_empty() {
            return Vec::new();
        }
        let types = typed_literals(self.before, sql, site);

        let mut edits = Vec::new();
        for literal in literals {
            let mut given = types.get(&literal.at).into_iter().flatten().map(|typed| typed.ty.id);
            if let Some(ty) = given.find(|ty| ty.element().unwrap_or(*ty) == self.ty) {
                let text =
                    with_elements(ty, &literal.text, |_, row| with_attributes(row, self.old, self.new));
                edits.push((literal.bytes, quoted(&text)));
            }
        }
        edits
    }

    /// The binder gives a literal in the place of a row the type that the row gets.
    fn is_of_type(&self, sql: &str, row: &RowConstructor, site: Site<'_>) -> bool {
        // The space keeps a word in front from becoming the literal's prefix.
        let probe = replaced(sql, [(row.bytes.clone(), " '' ".to_owned())]);
        let types = typed_literals(self.before, &probe, site);
        types.get(&(row.at + 1)).into_iter().flatten().any(|typed| typed.ty.id == self.ty)
    }

    /// A part of the text with all edits in it. A row may stand in a field of another.
    fn rewritten(
        &self,
        sql: &str,
        part: Range<usize>,
        rows: &[RowConstructor],
        literals: &[(Range<usize>, String)],
    ) -> String {
        let is_within = |bytes: &Range<usize>| part.start <= bytes.start && bytes.end <= part.end;
        let mut edits: Vec<_> = literals.iter().filter(|(bytes, _)| is_within(bytes)).cloned().collect();

        let mut done = part.start;
        for row in rows.iter().filter(|row| is_within(&row.bytes)) {
            if row.bytes.start < done {
                continue;
            }
            let field = |number: &u32| match self.old.iter().position(|old| old == number) {
                Some(at) => self.rewritten(sql, row.fields[at].clone(), rows, literals),
                None => "NULL".to_owned(),
            };
            let follows_word = sql[..row.bytes.start].ends_with(|c: char| c.is_alphanumeric() || c == '_');
            let fields: Vec<String> = self.new.iter().map(field).collect();
            edits.retain(|(bytes, _)| !row.bytes.contains(&bytes.start));
            edits.push((
                row.bytes.clone(),
                format!("{}ROW({})", if follows_word { " " } else { "" }, fields.join(", ")),
            ));
            done = row.bytes.end;
        }

        edits.sort_by_key(|(bytes, _)| bytes.start);
        let in_part =
            edits.into_iter().map(|(bytes, new)| (bytes.start - part.start..bytes.end - part.start, new));
        replaced(&sql[part.clone()], in_part)
    }
}
