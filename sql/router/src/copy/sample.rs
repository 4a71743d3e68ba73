//! A rough reading of the first lines of COPY data, for hints and notices. No row is made from it, so it may guess.

use planner::plan::{CopyFormat, CopyOptions};

/// Lines in which a heading is looked for.
const LINES_MAX: usize = 20;
/// What people put between fields.
const DELIMITERS: [char; 4] = [',', ';', '\t', '|'];
pub const BYTE_ORDER_MARK: char = '\u{feff}';

/// The fields of a line, without their double quotes and outer spaces.
pub fn fields(line: &str, delimiter: char) -> Vec<&str> {
    let mut is_quoted = false;
    let parts = line.split(|c: char| {
        is_quoted ^= c == '"';
        c == delimiter && !is_quoted
    });
    parts.map(|field| field.trim().trim_matches('"')).collect()
}

/// Whether a line has nothing but spaces, delimiters and the end-of-file character of DOS.
pub fn is_blank(line: &str) -> bool {
    line.chars().all(|c| c.is_whitespace() || c == '\x1a' || DELIMITERS.contains(&c))
}

/// Whether two names are the same but for case, spaces and punctuation.
fn is_same_name(a: &str, b: &str) -> bool {
    let letters = |name: &str| {
        name.chars().filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect::<String>()
    };
    !letters(a).is_empty() && letters(a) == letters(b)
}

/// A line that names the columns.
pub struct Heading<'a> {
    /// From 1.
    pub line: u64,
    pub delimiter: char,
    /// Each field, with the position of the column that it names.
    pub fields: Vec<(&'a str, Option<usize>)>,
}

impl Heading<'_> {
    /// The positions of the columns, if each field names another one.
    pub fn columns(&self) -> Option<Vec<usize>> {
        let columns: Vec<usize> = self.fields.iter().map(|(_, column)| *column).collect::<Option<_>>()?;
        let is_repeated = |at: usize| columns[..at].contains(&columns[at]);
        (!(0..columns.len()).any(is_repeated)).then_some(columns)
    }
}

pub struct Sample<'a> {
    pub options: &'a CopyOptions,
    /// Of the columns that COPY fills, in its order.
    pub names: &'a [String],
    lines: Vec<&'a str>,
}

impl<'a> Sample<'a> {
    pub fn new(options: &'a CopyOptions, names: &'a [String], start: &'a str) -> Sample<'a> {
        let text = start.trim_start_matches(BYTE_ORDER_MARK);
        let lines = text.split(if text.contains('\n') { '\n' } else { '\r' });
        Sample {
            options,
            names,
            lines: lines.take(LINES_MAX).map(|line| line.trim_end_matches('\r')).collect(),
        }
    }

    pub fn delimiter(&self) -> char {
        char::from(self.options.delimiter)
    }

    pub fn is_csv(&self) -> bool {
        self.options.format == CopyFormat::Csv
    }

    /// The statement's delimiter, and then the usual ones.
    fn delimiters(&self) -> impl Iterator<Item = char> + use<> {
        std::iter::once(self.delimiter()).chain(DELIMITERS)
    }

    /// The first line in which more than half of the fields are names of columns, and that is not a title.
    pub fn heading(&self) -> Option<Heading<'a>> {
        let read = |text: &'a str, line: u64, delimiter: char| {
            let column = |field: &str| self.names.iter().position(|name| is_same_name(name, field));
            let fields = fields(text, delimiter);
            if fields.len() > 2 * self.names.len() || fields.len() < self.names.len().min(2) {
                return None;
            }

            let fields: Vec<_> = fields.into_iter().map(|field| (field, column(field))).collect();
            let named = fields.iter().filter(|(_, column)| column.is_some()).count();
            (2 * named > fields.len()).then_some(Heading { line, delimiter, fields })
        };
        let mut lines = self.lines.iter().zip(1..);
        lines.find_map(|(text, line)| self.delimiters().find_map(|delimiter| read(text, line, delimiter)))
    }

    /// The number of the first line that has a field for each column, and something in more than one of them.
    pub fn first_full_line(&self) -> Option<u64> {
        let is_full = |text: &str, delimiter: char| {
            let fields = fields(text, delimiter);
            fields.len() == self.names.len() && fields.iter().filter(|field| !field.is_empty()).count() > 1
        };
        let mut lines = self.lines.iter().zip(1..);
        lines
            .find(|(text, _)| self.delimiters().any(|delimiter| is_full(text, delimiter)))
            .map(|(_, line)| line)
    }

    /// The delimiter that gives a line a field for each column, or else the first that splits it at all.
    pub fn delimiter_of(&self, line: &str) -> Option<char> {
        let count = |delimiter: &char| fields(line, *delimiter).len();
        let fitting = self.delimiters().find(|delimiter| count(delimiter) == self.names.len());
        fitting.or_else(|| self.delimiters().find(|delimiter| 2 * count(delimiter) > self.names.len().max(2)))
    }

    /// The text of a line, from 1.
    pub fn line(&self, number: u64) -> Option<&'a str> {
        self.lines.get(usize::try_from(number).ok()?.checked_sub(1)?).copied()
    }
}
