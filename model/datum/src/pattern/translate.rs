//! PostgreSQL's advanced regular expressions, read into a tree and rewritten in the syntax of the `regex` crate.
//!
//! A recursive descent over alternatives, branches and quantified atoms that writes the other syntax as it goes. Every
//! construct is written out explicitly (`\x{..}` for characters that could mean something), so that nothing of the
//! target's own syntax leaks in.

use super::ascii;
use super::regex::Flags;
use super::syntax::{Atom, Count, Direction, Piece, Preference};
use crate::DatumError;

/// Groups may nest this deep.
const NESTING_MAX: usize = 200;
/// PostgreSQL's `DUPMAX`: the largest count in braces.
const REPEAT_MAX: u32 = 255;

const WORD_START: &str = "\\b{start}";
const WORD_END: &str = "\\b{end}";

fn invalid(why: &str) -> DatumError {
    DatumError::InvalidRegularExpression(why.into())
}

pub(super) struct Translated {
    pub syntax: Atom,
    /// The expression for the `regex` crate, unless it refers back or looks around.
    pub linear: Option<String>,
    /// With the embedded options.
    pub flags: Flags,
}

/// Translates an expression.
///
/// # Errors
/// For the client: what PostgreSQL rejects.
pub(super) fn translate(pattern: &str, mut flags: Flags) -> Result<Translated, DatumError> {
    let plain = |text: &str, flags: Flags| {
        let leaves = || text.chars().map(|c| literal(c, flags));
        let branch = leaves().map(|leaf| Piece::once(Atom::Leaf(leaf))).collect();
        Translated { syntax: Atom::Alternatives(vec![branch]), linear: Some(leaves().collect()), flags }
    };
    let (mut pattern, is_ascii) = ascii::unmarked(pattern);
    flags.is_ascii = is_ascii;
    if let Some(rest) = pattern.strip_prefix("***=") {
        flags.literal = true;
        pattern = rest;
    } else if let Some(rest) = pattern.strip_prefix("***:") {
        pattern = rest;
    } else if pattern.starts_with("***") {
        return Err(invalid("quantifier operand invalid"));
    }
    if flags.literal {
        return Ok(plain(pattern, flags));
    }
    if let Some(rest) = pattern.strip_prefix("(?")
        && rest.starts_with(|c: char| c.is_ascii_alphabetic())
        && let Some(end) = rest.find(')')
    {
        let options = &rest[..end];
        if !options.chars().all(|c| flags.set(c)) {
            return Err(invalid("invalid embedded option"));
        }
        pattern = &rest[end + 1..];
        if flags.literal {
            return Ok(plain(pattern, flags));
        }
    }

    // Without these characters, the three syntaxes agree.
    if flags.is_older_syntax && pattern.contains(['\\', '(', ')', '{', '|', '+', '?', '*', '^', '$']) {
        let text =
            "regular expressions with option \"b\" or \"e\" are not supported; write an advanced expression";
        return Err(DatumError::FeatureNotSupported(text.into()));
    }

    let mut t = Translation {
        input: pattern.chars().collect(),
        at: 0,
        out: String::with_capacity(pattern.len() * 2),
        flags,
        depth: 0,
        closed: Vec::new(),
        looking_around: false,
        is_linear: true,
    };
    let syntax = t.alternatives()?;
    if t.at < t.input.len() {
        return Err(invalid("parentheses () not balanced"));
    }
    Ok(Translated { syntax, linear: t.is_linear.then_some(t.out), flags })
}

/// One character that stands for itself.
fn literal(c: char, flags: Flags) -> String {
    if flags.is_ascii && flags.ignore_case && c.is_ascii_alphabetic() {
        return format!("[{}{}]", c.to_ascii_lowercase(), c.to_ascii_uppercase());
    }
    if c.is_alphanumeric() { c.to_string() } else { format!("\\x{{{:x}}}", c as u32) }
}

struct Translation {
    input: Vec<char>,
    at: usize,
    out: String,
    flags: Flags,
    depth: usize,
    /// For each group so far, whether its parenthesis has closed.
    closed: Vec<bool>,
    looking_around: bool,
    is_linear: bool,
}

/// What an atom allows after it.
#[derive(PartialEq)]
enum Role {
    Quantifiable,
    /// `^`, `$`, `\y`: a quantifier has nothing to repeat.
    Constraint,
}

impl Translation {
    fn peek(&self) -> Option<char> {
        self.input.get(self.at).copied()
    }
    fn looking_at(&self, text: &str) -> bool {
        text.chars().enumerate().all(|(i, c)| self.input.get(self.at + i) == Some(&c))
    }
    fn bump(&mut self) -> Option<char> {
        let c = self.peek();
        self.at += 1;
        c
    }
    fn skip_expanded(&mut self) {
        while self.flags.expanded {
            match self.peek() {
                Some(c) if c.is_whitespace() => self.at += 1,
                Some('#') => {
                    while self.peek().is_some_and(|c| c != '\n') {
                        self.at += 1;
                    }
                }
                _ => break,
            }
        }
    }

    fn alternatives(&mut self) -> Result<Atom, DatumError> {
        if self.depth > NESTING_MAX {
            return Err(invalid("regular expression is too complex"));
        }
        let mut branches = Vec::new();
        loop {
            branches.push(self.branch()?);
            if self.peek() != Some('|') {
                return Ok(Atom::Alternatives(branches));
            }
            self.at += 1;
            self.out.push('|');
        }
    }

    fn branch(&mut self) -> Result<Vec<Piece>, DatumError> {
        let mut pieces = Vec::new();
        loop {
            self.skip_expanded();
            match self.peek() {
                None | Some('|') | Some(')') => return Ok(pieces),
                Some(_) => {}
            }
            if self.looking_at("(?#") {
                while let Some(c) = self.bump() {
                    if c == ')' {
                        break;
                    }
                }
                continue;
            }
            let (atom, role) = self.atom()?;
            self.skip_expanded();
            pieces.push(self.quantified(atom, &role)?);
        }
    }

    fn at_quantifier(&self) -> bool {
        match self.peek() {
            Some('*' | '+' | '?') => true,
            Some('{') => self.input.get(self.at + 1).is_some_and(char::is_ascii_digit),
            _ => false,
        }
    }

    fn quantified(&mut self, atom: Atom, role: &Role) -> Result<Piece, DatumError> {
        if !self.at_quantifier() {
            return Ok(Piece::once(atom));
        }
        if *role == Role::Constraint {
            return Err(invalid("quantifier operand invalid"));
        }

        let greedy = Some(Preference::Longest);
        let (count, mut preference) = match self.bump() {
            Some('{') => self.bounds()?,
            Some('+') => (Count { min: 1, max: None }, greedy),
            Some('?') => (Count { min: 0, max: Some(1) }, greedy),
            _ => (Count::ANY, greedy),
        };
        let max = count.max.map(|max| max.to_string()).unwrap_or_default();
        self.out.push_str(&format!("{{{},{max}}}", count.min));
        if self.peek() == Some('?') {
            self.at += 1;
            self.out.push('?');
            preference = preference.and(Some(Preference::Shortest));
        }

        self.skip_expanded();
        if self.at_quantifier() {
            return Err(invalid("quantifier operand invalid"));
        }
        Ok(Piece { atom, count, preference })
    }

    /// `m}`, `m,}` or `m,n}`. Only the forms with a comma have a preference of their own.
    fn bounds(&mut self) -> Result<(Count, Option<Preference>), DatumError> {
        let min = self.number()? as usize;
        let max = match self.bump() {
            Some('}') => return Ok((Count { min, max: Some(min) }, None)),
            Some(',') if self.peek() == Some('}') => None,
            Some(',') => Some(self.number()? as usize),
            None => return Err(invalid("braces {} not balanced")),
            _ => return Err(invalid("invalid repetition count(s)")),
        };
        if self.bump() != Some('}') || max.is_some_and(|max| max < min) {
            return Err(invalid("invalid repetition count(s)"));
        }
        Ok((Count { min, max }, Some(Preference::Longest)))
    }

    fn number(&mut self) -> Result<u32, DatumError> {
        let mut value = 0u32;
        let mut any = false;
        while let Some(digit) = self.peek().and_then(|c| c.to_digit(10)) {
            value = value * 10 + digit;
            any = true;
            self.at += 1;
            if value > REPEAT_MAX {
                return Err(invalid("invalid repetition count(s)"));
            }
        }
        if !any {
            return Err(invalid(if self.peek().is_none() {
                "braces {} not balanced"
            } else {
                "invalid repetition count(s)"
            }));
        }
        Ok(value)
    }

    fn atom(&mut self) -> Result<(Atom, Role), DatumError> {
        if self.peek() == Some('(') {
            self.at += 1;
            return self.parenthesised();
        }
        if let Some(group) = self.back_reference()? {
            return Ok((Atom::BackReference(group), Role::Quantifiable));
        }

        let start = self.out.len();
        let role = self.leaf()?;
        Ok((Atom::Leaf(self.out[start..].to_owned()), role))
    }

    /// A group or a lookaround whose `(` is taken.
    fn parenthesised(&mut self) -> Result<(Atom, Role), DatumError> {
        let kind = ["?:", "?=", "?!", "?<=", "?<!"].into_iter().find(|kind| self.looking_at(kind));
        self.at += kind.map_or(0, str::len);
        let around = kind.filter(|kind| *kind != "?:");
        // Groups within a lookaround do not capture.
        let group = (kind.is_none() && !self.looking_around).then(|| {
            self.closed.push(false);
            self.closed.len()
        });

        let outside = self.looking_around;
        self.looking_around |= around.is_some();
        self.depth += 1;
        self.out.push_str("(?:");
        let inner = self.alternatives()?;
        self.out.push(')');
        self.depth -= 1;
        self.looking_around = outside;
        if self.bump() != Some(')') {
            return Err(invalid("parentheses () not balanced"));
        }

        if let Some(kind) = around {
            self.is_linear = false;
            let direction = if kind.contains('<') { Direction::Backward } else { Direction::Forward };
            return Ok((
                Atom::Lookaround { direction, negated: kind.ends_with('!'), inner: Box::new(inner) },
                Role::Constraint,
            ));
        }
        let Some(number) = group else { return Ok((inner, Role::Quantifiable)) };
        self.closed[number - 1] = true;
        Ok((Atom::Group(number, Box::new(inner)), Role::Quantifiable))
    }

    /// Writes a character, a class or an anchor.
    fn leaf(&mut self) -> Result<Role, DatumError> {
        match self.bump() {
            Some('*' | '+' | '?') => return Err(invalid("quantifier operand invalid")),
            Some('{') if self.peek().is_some_and(|c| c.is_ascii_digit()) => {
                return Err(invalid("quantifier operand invalid"));
            }
            Some('.') => self.out.push_str(if self.flags.newline_stops_dot { "[^\\n]" } else { "(?s:.)" }),
            Some('^') => {
                self.out.push_str(if self.flags.newline_anchors { "(?m:^)" } else { "\\A" });
                return Ok(Role::Constraint);
            }
            Some('$') => {
                self.out.push_str(if self.flags.newline_anchors { "(?m:$)" } else { "\\z" });
                return Ok(Role::Constraint);
            }
            Some('[') => {
                for (form, word) in [("[:<:]]", WORD_START), ("[:>:]]", WORD_END)] {
                    if self.looking_at(form) {
                        self.at += form.len();
                        return Ok(self.anchor(word));
                    }
                }
                self.bracket()?;
            }
            Some('\\') => return self.escape(),
            Some(c) => self.out.push_str(&literal(c, self.flags)),
            None => {}
        }
        Ok(Role::Quantifiable)
    }

    fn anchor(&mut self, anchor: &str) -> Role {
        if self.flags.is_ascii {
            // The `regex` crate would also find `\B` between the bytes of one character.
            self.is_linear &= anchor != "\\B";
            self.out.push_str(&format!("(?-u:{anchor})"));
        } else {
            self.out.push_str(anchor);
        }
        Role::Constraint
    }

    fn escape(&mut self) -> Result<Role, DatumError> {
        let Some(c) = self.bump() else { return Err(invalid("invalid escape \\ sequence")) };
        let constraint = match c {
            'A' => Some("\\A"),
            'Z' => Some("\\z"),
            'm' => Some(WORD_START),
            'M' => Some(WORD_END),
            'y' => Some("\\b"),
            'Y' => Some("\\B"),
            _ => None,
        };
        if let Some(constraint) = constraint {
            return Ok(self.anchor(constraint));
        }
        if let Some(class) = shorthand(c, self.flags) {
            self.out.push_str(&format!("[{class}]"));
        } else if let Some(digit) = c.to_digit(8) {
            let value = self.octal(digit)?;
            self.out.push_str(&literal(value, self.flags));
        } else {
            let value = self.escaped_char(c)?;
            self.out.push_str(&literal(value, self.flags));
        }
        Ok(Role::Quantifiable)
    }

    /// `\1`; of several digits only if there are so many groups, else an octal character.
    fn back_reference(&mut self) -> Result<Option<usize>, DatumError> {
        let ['\\', first @ '1'..='9', ..] = self.input[self.at..] else { return Ok(None) };
        let digits: String = self.input[self.at + 1..].iter().take_while(|c| c.is_ascii_digit()).collect();
        let number: usize = digits.parse().unwrap_or(usize::MAX);
        if digits.len() > 1 && number > self.closed.len() && first < '8' {
            return Ok(None);
        }

        if self.looking_around || self.closed.get(number - 1) != Some(&true) {
            return Err(invalid("invalid backreference number"));
        }
        self.at += 1 + digits.len();
        self.is_linear = false;
        Ok(Some(number))
    }

    /// The character of an escape whose letter is already taken.
    fn escaped_char(&mut self, c: char) -> Result<char, DatumError> {
        Ok(match c {
            'a' => '\u{7}',
            'b' => '\u{8}',
            'B' => '\\',
            'e' => '\u{1b}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\u{b}',
            'c' => {
                let control = self.bump().ok_or_else(|| invalid("invalid escape \\ sequence"))?;
                char::from_u32(control as u32 & 0x1F).unwrap_or('\0')
            }
            'u' => self.hex(4, 4)?,
            'U' => self.hex(8, 8)?,
            'x' => self.hex(1, 255)?,
            '0' => self.octal(0)?,
            c if c.is_ascii_alphanumeric() => return Err(invalid("invalid escape \\ sequence")),
            c => c,
        })
    }
    fn hex(&mut self, min: usize, max: usize) -> Result<char, DatumError> {
        let mut value = 0u32;
        let mut count = 0;
        while count < max
            && let Some(digit) = self.peek().and_then(|c| c.to_digit(16))
        {
            value = value
                .checked_mul(16)
                .and_then(|v| v.checked_add(digit))
                .ok_or_else(|| invalid("invalid escape \\ sequence"))?;
            count += 1;
            self.at += 1;
        }
        if count < min {
            return Err(invalid("invalid escape \\ sequence"));
        }
        char::from_u32(value).ok_or_else(|| invalid("invalid escape \\ sequence"))
    }
    fn octal(&mut self, mut value: u32) -> Result<char, DatumError> {
        for _ in 0..2 {
            let Some(digit) = self.peek().and_then(|c| c.to_digit(8)) else { break };
            value = value * 8 + digit;
            self.at += 1;
        }
        char::from_u32(value).ok_or_else(|| invalid("invalid escape \\ sequence"))
    }

    /// A bracket expression whose `[` is taken.
    fn bracket(&mut self) -> Result<(), DatumError> {
        let unbalanced = || invalid("brackets [] not balanced");
        self.out.push('[');
        if self.peek() == Some('^') {
            self.at += 1;
            self.out.push('^');
            if self.flags.newline_stops_dot {
                self.out.push_str("\\n");
            }
        }
        let mut first = true;
        loop {
            let c = self.bump().ok_or_else(unbalanced)?;
            if c == ']' && !first {
                break;
            }
            first = false;
            let low = match c {
                '[' if self.peek() == Some(':') => {
                    self.at += 1;
                    let name = self.until(':')?;
                    let class = posix_class(&name)?;
                    self.out.push_str(&if self.flags.is_ascii {
                        ascii_class(&name, self.flags)
                    } else {
                        class.into()
                    });
                    continue;
                }
                '[' if matches!(self.peek(), Some('.' | '=')) => {
                    let mark = self.bump().ok_or_else(unbalanced)?;
                    collating(&self.until(mark)?)?
                }
                '\\' => {
                    let c = self.bump().ok_or_else(unbalanced)?;
                    if let Some(class) = shorthand(c, self.flags) {
                        self.out.push_str(class);
                        continue;
                    }
                    self.escaped_char(c)?
                }
                c => c,
            };
            if self.peek() == Some('-') && self.input.get(self.at + 1).is_some_and(|c| *c != ']') {
                self.at += 1;
                let high = match self.bump().ok_or_else(unbalanced)? {
                    '[' if matches!(self.peek(), Some('.' | '=')) => {
                        let mark = self.bump().ok_or_else(unbalanced)?;
                        collating(&self.until(mark)?)?
                    }
                    '[' if self.peek() == Some(':') => return Err(invalid("invalid character range")),
                    '\\' => {
                        let c = self.bump().ok_or_else(unbalanced)?;
                        self.escaped_char(c)?
                    }
                    c => c,
                };
                if high < low {
                    return Err(invalid("invalid character range"));
                }
                self.out.push_str(&format!("\\x{{{:x}}}-\\x{{{:x}}}", low as u32, high as u32));
                self.other_ascii_cases(low, high);
            } else {
                self.out.push_str(&format!("\\x{{{:x}}}", low as u32));
                self.other_ascii_cases(low, low);
            }
        }
        self.out.push(']');
        Ok(())
    }

    /// Completes a range in brackets, where the `regex` crate does not ignore case itself.
    fn other_ascii_cases(&mut self, low: char, high: char) {
        if self.flags.is_ascii && self.flags.ignore_case {
            let letters = (low..=high.min('z')).filter(char::is_ascii_alphabetic);
            self.out.extend(letters.flat_map(|c| [c.to_ascii_lowercase(), c.to_ascii_uppercase()]));
        }
    }

    /// Text up to `mark]`.
    fn until(&mut self, mark: char) -> Result<String, DatumError> {
        let mut name = String::new();
        loop {
            match self.bump() {
                Some(c) if c == mark && self.peek() == Some(']') => {
                    self.at += 1;
                    return Ok(name);
                }
                Some(c) => name.push(c),
                None => return Err(invalid("brackets [] not balanced")),
            }
        }
    }
}

fn collating(name: &str) -> Result<char, DatumError> {
    let mut chars = name.chars();
    match (chars.next(), chars.next()) {
        (Some(c), None) => Ok(c),
        _ => Err(invalid("invalid collating element")),
    }
}

/// `\d` and kin, as they stand inside brackets.
fn shorthand(c: char, flags: Flags) -> Option<&'static str> {
    Some(match c {
        's' if flags.is_ascii => "[:space:]",
        'S' if flags.is_ascii => "[:^space:]",
        'w' if flags.is_ascii => "[:word:]",
        'W' if flags.is_ascii => "[:^word:]",
        'd' => "0-9",
        'D' => "[^0-9]",
        's' => "\\s",
        'S' => "\\S",
        'w' => "\\p{Alphabetic}\\p{N}_",
        'W' => "[^\\p{Alphabetic}\\p{N}_]",
        _ => return None,
    })
}

/// The `regex` crate has the same names for the classes of ASCII.
fn ascii_class(name: &str, flags: Flags) -> String {
    match name {
        "upper" | "lower" if flags.ignore_case => "[:alpha:]".to_owned(),
        // PostgreSQL has this class built in, for all locales.
        "cntrl" => "\\p{Cc}".to_owned(),
        _ => format!("[:{name}:]"),
    }
}

fn posix_class(name: &str) -> Result<&'static str, DatumError> {
    Ok(match name {
        "alpha" => "\\p{Alphabetic}",
        "alnum" => "\\p{Alphabetic}\\p{N}",
        "digit" => "0-9",
        "xdigit" => "0-9A-Fa-f",
        "upper" => "\\p{Uppercase}",
        "lower" => "\\p{Lowercase}",
        "space" => "\\s",
        "blank" => " \\t\\p{Zs}",
        "punct" => "\\p{P}\\p{S}",
        "cntrl" => "\\p{Cc}",
        "print" => "[^\\p{C}]",
        "graph" => "[^\\p{C}\\p{Z}]",
        "ascii" => "\\x00-\\x7f",
        "word" => "\\p{Alphabetic}\\p{N}_",
        _ => return Err(invalid("invalid character class")),
    })
}
