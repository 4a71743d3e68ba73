//! Prints `jsonb` as PostgreSQL does: on one line, or indented.

use super::Node;
use crate::DatumError;
use crate::json::Kind;
use crate::json::error::check_size;
use crate::json::text::quote_within;
use crate::text_format::Room;
use std::fmt;

const INDENT: &str = "    ";

impl Node<'_> {
    /// # Errors
    /// The text would be too long.
    pub(crate) fn printed(self) -> Result<String, DatumError> {
        let mut out = String::new();
        self.write_within(&mut out, check_size)?;
        Ok(out)
    }

    pub(crate) fn write_within(self, out: &mut String, room: Room) -> Result<(), DatumError> {
        room(out.len())?;
        match self.kind() {
            Kind::Null => out.push_str("null"),
            Kind::Boolean => out.push_str(if self.as_bool() == Some(true) { "true" } else { "false" }),
            Kind::String => quote_within(out, self.as_str().unwrap_or_default(), room)?,
            Kind::Number => match self.as_number() {
                Some(number) => number.write_into(out),
                None => out.push_str("null"),
            },
            Kind::Array => {
                out.push('[');
                for (index, element) in self.elements().enumerate() {
                    out.push_str(if index > 0 { ", " } else { "" });
                    element.write_within(out, room)?;
                }
                out.push(']');
            }
            Kind::Object => {
                out.push('{');
                for (index, (key, value)) in self.members().enumerate() {
                    out.push_str(if index > 0 { ", " } else { "" });
                    quote_within(out, key, room)?;
                    out.push_str(": ");
                    value.write_within(out, room)?;
                }
                out.push('}');
            }
        }
        Ok(())
    }

    /// As `jsonb_pretty` has it.
    pub(crate) fn pretty(self) -> Result<String, DatumError> {
        let mut out = String::new();
        self.write_indented(&mut out, 0)?;
        Ok(out)
    }

    fn write_indented(self, out: &mut String, level: usize) -> Result<(), DatumError> {
        let (open, close) = match self.kind() {
            Kind::Array => ('[', ']'),
            Kind::Object => ('{', '}'),
            _ => return self.write_within(out, check_size),
        };

        out.push(open);
        let mut members = self.members();
        for (index, value) in self.values().enumerate() {
            out.push_str(if index > 0 { "," } else { "" });
            new_line(out, level + 1)?;
            if let Some((key, _)) = members.next() {
                quote_within(out, key, check_size)?;
                out.push_str(": ");
            }
            value.write_indented(out, level + 1)?;
        }
        new_line(out, level)?;
        out.push(close);
        Ok(())
    }
}

fn new_line(out: &mut String, level: usize) -> Result<(), DatumError> {
    out.push('\n');
    out.extend(std::iter::repeat_n(INDENT, level));
    check_size(out.len())
}

impl fmt::Display for Node<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::new();
        self.write_within(&mut text, |_| Ok(())).map_err(|_| fmt::Error)?;
        f.write_str(&text)
    }
}
