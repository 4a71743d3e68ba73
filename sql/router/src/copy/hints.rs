//! Why COPY has refused a file as people save them, and what helps. Hints never change what COPY takes.
//!
//! The causes are tried from the widest to the narrowest: the kind of file, its layout, one line, one value. A wrong layout makes values
//! wrong too, so only the first cause that fits is named.

use super::BINARY_SIGNATURE;
use super::decode::Decoder;
use super::sample::{BYTE_ORDER_MARK, Heading, Sample, fields, is_blank};
use datum::context::DateOrder;
use datum::functions::string_any::quote_ident;
use datum::{EvalContext, SqlType, TypeId, text_format};
use planner::plan::CopyFormat;
use tables::error::{SqlError, SqlState};

/// Bytes of the refused line that are looked at.
const LINE_BYTES_MAX: usize = 64 << 10;
/// What programs write for a missing value.
const NULL_WORDS: [&str; 8] = ["", "\\N", "NULL", "NA", "N/A", "#N/A", "None", "-"];

/// A value that its column's type does not take.
#[derive(Clone, Copy)]
pub struct BadValue<'a> {
    /// The position of the column in the data.
    pub column: usize,
    pub text: &'a str,
}

/// The line that the decoder has read last is refused.
pub struct Refusal<'a> {
    pub decoder: &'a Decoder,
    pub types: &'a [SqlType],
    pub ctx: &'a EvalContext,
    pub value: Option<BadValue<'a>>,
}

impl Refusal<'_> {
    /// Adds a hint to an error that the form of the data may have caused, unless it has one.
    pub fn explain(&self, mut error: SqlError) -> SqlError {
        let is_of_data =
            error.code().as_str().starts_with("22") || error.code() == SqlState::NOT_NULL_VIOLATION;
        if is_of_data && self.decoder.options().format != CopyFormat::Binary {
            let hint = kind_of_file(self.decoder.start());
            error.0.hint = hint.or_else(|| error.0.hint.take()).or_else(|| self.cause(error.code()));
        }
        error
    }

    fn cause(&self, code: SqlState) -> Option<String> {
        if code == SqlState::CHARACTER_NOT_IN_REPERTOIRE {
            let hint = "The data may be in another encoding. Name it, as in ENCODING 'WIN1252' for a file of a Western Windows.";
            return Some(hint.to_owned());
        }

        let (decoder, line) = (self.decoder, self.decoder.last_line());
        let start = String::from_utf8_lossy(decoder.start());
        let line = String::from_utf8_lossy(&line[..line.len().min(LINE_BYTES_MAX)]);
        let sample = Sample::new(decoder.options(), decoder.names(), &start);
        let heading = sample.heading();
        let case = Case {
            refusal: self,
            sample: &sample,
            heading: heading.as_ref(),
            number: decoder.line,
            line: &line,
        };

        // A NULL is seldom a fault of the layout, unless the whole line is empty.
        if code == SqlState::NOT_NULL_VIOLATION {
            return case.title().or_else(|| case.empty_line());
        }

        // A file often has several of these, and each would cost another attempt.
        let layout: Vec<String> =
            [case.title(), case.delimiter(), case.heading_as_row().or_else(|| case.mark())]
                .into_iter()
                .flatten()
                .collect();
        if !layout.is_empty() {
            return Some(layout.join(" "));
        }
        case.empty_line()
            .or_else(|| case.columns_of_heading())
            .or_else(|| self.value.map_or_else(|| case.extra_fields(), |value| case.value(value)))
    }

    fn takes(&self, column: usize, text: &str, ctx: &EvalContext) -> bool {
        self.types.get(column).is_some_and(|ty| text_format::input(*ty, text, ctx).is_ok())
    }

    fn is_number(&self, column: usize) -> bool {
        self.types.get(column).is_some_and(|ty| ty.id.category() == 'N' && !ty.id.is_reg())
    }

    fn has_fractions(&self, column: usize) -> bool {
        self.types
            .get(column)
            .is_some_and(|ty| matches!(ty.id, TypeId::NUMERIC | TypeId::FLOAT4 | TypeId::FLOAT8))
    }
}

fn kind_of_file(start: &[u8]) -> Option<String> {
    let hint = match start {
        [0xff, 0xfe, ..]
        | [0xfe, 0xff, ..]
        | [1..=0xff, 0, 1..=0xff, 0, ..]
        | [0, 1..=0xff, 0, 1..=0xff, ..] => {
            "The data seems to be in UTF-16, which COPY cannot read. Save it as UTF-8, or convert it: iconv -f UTF-16 -t UTF-8."
        }
        [b'P', b'K', 3, 4, ..] => {
            "The data is a spreadsheet or a ZIP archive. Save it as CSV, and use FORMAT csv."
        }
        [0x1f, 0x8b, ..] => "The data is compressed by gzip. Unpack it first.",
        _ if start.starts_with(BINARY_SIGNATURE) => "The data is in COPY's binary format. Use FORMAT binary.",
        _ => return None,
    };
    Some(hint.to_owned())
}

/// The names of columns, as COPY lists them.
pub(super) fn column_list(names: &[String], columns: &[usize]) -> String {
    columns.iter().map(|at| quote_ident(&names[*at])).collect::<Vec<_>>().join(", ")
}

/// A refusal with the text around it. Each method names one cause, if that fits.
struct Case<'a> {
    refusal: &'a Refusal<'a>,
    sample: &'a Sample<'a>,
    heading: Option<&'a Heading<'a>>,
    /// Of the refused line, from 1.
    number: u64,
    line: &'a str,
}

impl Case<'_> {
    /// The line at which the table begins, with its heading if it has one.
    fn first_of_table(&self) -> u64 {
        self.heading.map(|heading| heading.line).or_else(|| self.sample.first_full_line()).unwrap_or(1)
    }

    fn title(&self) -> Option<String> {
        let first = self.first_of_table();
        // Without a heading below it, a line with several values is only a short row.
        let values = fields(self.line, self.sample.delimiter()).into_iter().filter(|field| !field.is_empty());
        let begins_with_title = self.heading.is_some() || self.number == first || values.count() <= 1;
        (first > 1 && self.number <= first && begins_with_title).then(|| {
            format!(
                "The table seems to begin at line {first}, below a title, and HEADER skips only one line. \
                 Remove what is above line {first}, as tail -n +{first} does."
            )
        })
    }

    fn delimiter(&self) -> Option<String> {
        let sample = self.sample;
        let line = if self.number <= self.first_of_table() {
            sample.line(self.first_of_table())?
        } else {
            self.line
        };
        let found = self.heading.map(|heading| heading.delimiter).or_else(|| sample.delimiter_of(line))?;
        let (name, literal) = match found {
            _ if found == sample.delimiter() => return None,
            ',' => ("commas", "','"),
            ';' => ("semicolons", "';'"),
            '\t' => ("tabs", "E'\\t'"),
            _ => ("vertical bars", "'|'"),
        };
        let format = if sample.is_csv() { "" } else { "FORMAT csv, " };
        Some(format!("The fields seem to be separated by {name}. Use {format}DELIMITER {literal}."))
    }

    fn heading_as_row(&self) -> Option<String> {
        let is_refused = self.heading?.line == self.number && !self.sample.options.header;
        is_refused.then(|| format!("Line {} names the columns. Use HEADER to skip it.", self.number))
    }

    fn mark(&self) -> Option<String> {
        let has_mark = self.number == 1 && self.line.starts_with(BYTE_ORDER_MARK);
        let is_cause = self.refusal.value.map_or(self.sample.options.header_match, |value| value.column == 0);
        (has_mark && is_cause).then(|| {
            "The data begins with a byte order mark (BOM), which COPY takes for a part of the first field. \
             Save the file as UTF-8 without it. If line 1 is a heading, HEADER without MATCH skips both."
                .to_owned()
        })
    }

    fn empty_line(&self) -> Option<String> {
        is_blank(self.line).then(|| {
            format!("Line {} is empty, and COPY takes it for a row. Remove empty lines, also at the end of the file.", self.number)
        })
    }

    fn columns_of_heading(&self) -> Option<String> {
        let (heading, names) = (self.heading?, self.sample.names);
        let Some(columns) = heading.columns() else {
            let (unknown, _) =
                heading.fields.iter().find(|(name, column)| column.is_none() && !name.is_empty())?;
            return (heading.fields.len() > names.len()).then(|| {
                format!("The heading has a column \"{unknown}\", which COPY does not fill. Add it to the table, or remove it from the file.")
            });
        };

        let what = match columns.len() {
            _ if columns.iter().copied().eq(0..names.len()) => return None,
            count if count == names.len() => "the columns in another order",
            _ => "only some of the columns",
        };
        Some(format!(
            "The heading has {what}. List them behind the table's name: ({}).",
            column_list(names, &columns)
        ))
    }

    fn extra_fields(&self) -> Option<String> {
        let (fields, count) = (fields(self.line, self.sample.delimiter()), self.sample.names.len());
        let extra = fields.get(count..).filter(|extra| !extra.is_empty())?;
        if let Some(hint) = self.split_number() {
            return Some(hint);
        }

        Some(if extra.iter().all(|field| field.is_empty()) {
            "The line ends with a delimiter, which begins another field. Remove it, or add a column for that field.".to_owned()
        } else {
            format!(
                "The line has {} fields for {count} columns. A value that holds the delimiter needs double quotes and FORMAT csv.",
                fields.len()
            )
        })
    }

    /// Commas part the fields, and one of them stands between the digits of a number.
    fn split_number(&self) -> Option<String> {
        let is_digits = |field: &str| !field.is_empty() && field.bytes().all(|byte| byte.is_ascii_digit());
        let fields = fields(self.line, ',');
        let is_split = |(column, pair): &(usize, &[&str])| {
            self.refusal.has_fractions(*column)
                && is_digits(pair[0].trim_start_matches('-'))
                && is_digits(pair[1])
        };

        let (_, pair) =
            fields.windows(2).enumerate().find(is_split).filter(|_| self.sample.delimiter() == ',')?;
        let (whole, fraction) = (pair[0], pair[1]);
        Some(format!(
            "{whole},{fraction} may be one number with a decimal comma. Write it with a point: {whole}.{fraction}."
        ))
    }

    fn value(&self, value: BadValue<'_>) -> Option<String> {
        self.quotes(value)
            .or_else(|| self.null_word(value))
            .or_else(|| self.number_format(value))
            .or_else(|| self.date_order(value))
            .or_else(|| self.unknown_heading(value))
            .or_else(|| self.whole_number(value))
            .or_else(|| self.other_column(value))
    }

    fn quotes(&self, BadValue { text, .. }: BadValue<'_>) -> Option<String> {
        (text.starts_with('"') && !self.sample.is_csv()).then(|| {
            format!(
                "The value is in double quotes, which only CSV removes. Use FORMAT csv, DELIMITER {}.",
                match self.sample.delimiter() {
                    '\t' => "E'\\t'".to_owned(),
                    other => format!("'{other}'"),
                }
            )
        })
    }

    fn null_word(&self, BadValue { column, text }: BadValue<'_>) -> Option<String> {
        if text == self.sample.options.null && self.sample.is_csv() {
            let name = column_list(self.sample.names, &[column]);
            return Some(format!(
                "A value in quotes is never NULL. If this one stands for a missing value, use FORCE_NULL ({name})."
            ));
        }
        let is_null_word = NULL_WORDS.iter().any(|word| word.eq_ignore_ascii_case(text));
        is_null_word.then(|| format!("If \"{text}\" stands for a missing value, use NULL '{text}'."))
    }

    fn number_format(&self, BadValue { column, text }: BadValue<'_>) -> Option<String> {
        const GROUPING: [char; 6] = [',', '.', ' ', '\'', '\u{a0}', '\u{202f}'];
        let digits = text.trim().trim_start_matches(['-', '+']);
        let is_grouped =
            digits.contains(GROUPING) && digits.chars().all(|c| c.is_ascii_digit() || GROUPING.contains(&c));
        // A lone point is the number's own, and a date has two.
        let is_plain = !digits.contains(|c: char| c != '.' && GROUPING.contains(&c))
            && digits.split('.').skip(1).any(|group| group.len() != 3);
        if !self.refusal.is_number(column) || !is_grouped || is_plain {
            return None;
        }

        let has_decimal_comma = digits.matches(',').count() == 1 && digits.rfind(',') > digits.rfind('.');
        let remedy = "COPY has no option for that: save the numbers as in 1234.5, or load them into a text column and convert them";
        Some(if has_decimal_comma {
            format!("The number seems to have a decimal comma. {remedy} by replace(value, ',', '.').")
        } else {
            format!("The number seems to have separators between its thousands. {remedy} by replace().")
        })
    }

    fn whole_number(&self, BadValue { column, text }: BadValue<'_>) -> Option<String> {
        let (whole, zeros) = text.split_once('.').filter(|_| self.refusal.is_number(column))?;
        (zeros.bytes().all(|byte| byte == b'0') && self.refusal.takes(column, whole, self.refusal.ctx)).then(|| {
            format!("An integer is written without a point: {whole}. Or load it into a numeric column, and convert that.")
        })
    }

    fn date_order(&self, BadValue { column, text }: BadValue<'_>) -> Option<String> {
        let orders = [
            (DateOrder::Dmy, "DMY", "day"),
            (DateOrder::Mdy, "MDY", "month"),
            (DateOrder::Ymd, "YMD", "year"),
        ];
        let (_, name, first) = orders.into_iter().find(|(date_order, ..)| {
            self.refusal.takes(
                column,
                text,
                &EvalContext { date_order: *date_order, ..self.refusal.ctx.clone() },
            )
        })?;
        Some(format!(
            "The date seems to begin with the {first}. Run SET DateStyle = 'ISO, {name}' before COPY."
        ))
    }

    fn unknown_heading(&self, BadValue { text, .. }: BadValue<'_>) -> Option<String> {
        let is_words =
            !self.line.contains(|c: char| c.is_ascii_digit()) && text.contains(char::is_alphabetic);
        let has_row_below = self.sample.line(2).is_some_and(|below| !is_blank(below) && below != "\\.");
        (self.number == 1 && is_words && has_row_below)
            .then(|| "If line 1 is a heading, use HEADER to skip it.".to_owned())
    }

    /// A later field of the first row would fit the column, and the refused value fits a column of another type.
    fn other_column(&self, BadValue { column, text }: BadValue<'_>) -> Option<String> {
        let Refusal { types, ctx, .. } = self.refusal;
        let is_first_row = self.number <= 1 + u64::from(self.sample.options.header);
        let fits_here = |(at, field): (usize, &&str)| {
            types.get(at) != types.get(column) && self.refusal.takes(column, field, ctx)
        };
        let is_mixed_up = is_first_row
            && self.heading.is_none()
            && fields(self.line, self.sample.delimiter()).iter().enumerate().any(fits_here)
            && (0..types.len()).any(|other| self.refusal.takes(other, text, ctx));

        is_mixed_up.then(|| {
            let all: Vec<usize> = (0..types.len()).collect();
            format!(
                "The file may have its columns in another order than ({}). List them behind the table's name, in the order of the file.",
                column_list(self.sample.names, &all)
            )
        })
    }
}
