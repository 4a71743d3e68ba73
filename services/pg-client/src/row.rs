//! A result row, with its values as text.

use crate::error::{Result, malformed};
use fallible_iterator::FallibleIterator;
use postgres_protocol::message::backend::DataRowBody;
use std::str::FromStr;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row(pub Vec<Option<String>>);

impl Row {
    /// Returns `None` for NULL, and for a column that the row lacks.
    pub fn get(&self, column: usize) -> Option<&str> {
        self.0.get(column)?.as_deref()
    }

    /// Returns a value that must not be NULL.
    pub fn text(&self, column: usize) -> Result<&str> {
        self.get(column).ok_or_else(|| malformed(format!("column {column} of a result has no value")))
    }

    pub fn parse<T: FromStr>(&self, column: usize) -> Result<T> {
        self.text(column)?
            .parse()
            .map_err(|_| malformed(format!("column {column} of a result has an invalid value")))
    }

    pub fn is_true(&self, column: usize) -> bool {
        self.get(column) == Some("t")
    }

    pub(crate) fn decode(body: &DataRowBody) -> Result<Row> {
        let (mut ranges, mut values) = (body.ranges(), Vec::new());
        while let Some(range) = ranges.next().map_err(malformed)? {
            let value = range.map(|range| String::from_utf8(body.buffer()[range].to_vec()));
            values.push(value.transpose().map_err(malformed)?);
        }
        Ok(Row(values))
    }
}
