//! Splits a text of rules or maps into lines, fields and words.
//!
//! Source: PostgreSQL 18, section 20.1. Blanks separate fields, and commas the words of one field. Double quotes protect blanks, commas
//! and `#`, and make a key word an ordinary name. A backslash at the end of a line continues it, also within quotes or a comment.

/// A line that cannot be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LineError {
    /// From 1. A continued line has the number of its first part.
    pub number: u32,
    pub problem: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Word {
    pub text: String,
    /// It begins with a double quote.
    pub is_quoted: bool,
}

impl Word {
    pub fn is_keyword(&self, keyword: &str) -> bool {
        !self.is_quoted && self.text == keyword
    }
}

pub(super) struct Line {
    pub number: u32,
    /// Without its continuation marks.
    pub text: String,
    /// Neither the list nor a field is empty.
    pub fields: Vec<Vec<Word>>,
}

/// The lines that are not blank or comments.
pub(super) fn lines(text: &str) -> Result<Vec<Line>, LineError> {
    let mut parts = (1..).zip(text.strip_prefix('\u{feff}').unwrap_or(text).split('\n'));
    let mut lines = Vec::new();
    while let Some((number, mut part)) = parts.next() {
        let mut text = String::new();
        while let Some(continued) = part.trim_end_matches('\r').strip_suffix('\\') {
            text.push_str(continued);
            part = parts.next().map_or("", |(_, next)| next);
        }
        text.push_str(part.trim_end_matches('\r'));

        let fields = fields(&text).map_err(|problem| LineError { number, problem })?;
        if !fields.is_empty() {
            lines.push(Line { number, text, fields });
        }
    }
    Ok(lines)
}

fn fields(line: &str) -> Result<Vec<Vec<Word>>, String> {
    let is_blank = |c: char| matches!(c, ' ' | '\t' | '\r');
    let mut fields: Vec<Vec<Word>> = Vec::new();
    let (mut chars, mut continues_field) = (line.chars().peekable(), false);
    loop {
        while chars.next_if(|c| is_blank(*c) || *c == ',').is_some() {}
        let Some(first) = chars.peek().filter(|c| **c != '#') else { break };

        let mut word = Word { text: String::new(), is_quoted: *first == '"' };
        let mut in_quotes = false;
        while let Some(c) = chars.next_if(|c| in_quotes || !(is_blank(*c) || matches!(c, ',' | '#'))) {
            match c {
                '"' if in_quotes && chars.next_if_eq(&'"').is_some() => word.text.push('"'),
                '"' => in_quotes = !in_quotes,
                '\u{a0}' if !in_quotes => {
                    return Err("it has a no-break space (U+00A0); type an ordinary space instead".to_owned());
                }
                c => word.text.push(c),
            }
        }
        if in_quotes {
            return Err("a double quote is not closed".to_owned());
        }
        if !word.is_quoted && word.text.len() > 1 && word.text.starts_with('@') {
            return Err(format!(
                "{} includes a file, which is not supported; list the names here",
                word.text
            ));
        }

        match fields.last_mut().filter(|_| continues_field) {
            Some(field) => field.push(word),
            None => fields.push(vec![word]),
        }
        continues_field = chars.peek() == Some(&',');
    }

    let is_include = |word: &Word| ["include", "include_if_exists", "include_dir"].contains(&&*word.text);
    if fields.len() == 2 && is_include(&fields[0][0]) {
        return Err("included files are not supported; put their lines here".to_owned());
    }
    Ok(fields)
}

/// The only word of a field that takes no list. `what` names the field.
pub(super) fn single<'a>(field: Option<&'a Vec<Word>>, what: &str) -> Result<&'a Word, String> {
    match field.map(Vec::as_slice) {
        Some([word]) => Ok(word),
        Some(_) => Err(format!("the {what} has several values; put a value with a comma in double quotes")),
        None => Err(format!("the line ends before the {what}")),
    }
}
