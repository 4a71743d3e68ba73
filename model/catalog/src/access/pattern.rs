//! The words that select roles: a name, `all`, `+group`, or a regular expression after a slash.

use super::lexer::Word;
use datum::DatumError;
use datum::pattern::engine::Engine;
use datum::pattern::regex;
use datum::text_format::NAME_BYTES_MAX;

/// In one text. Every router keeps them compiled.
const EXPRESSIONS_MAX: usize = 500;
const EXPRESSION_BYTES_MAX: usize = 1_000;
/// Of all expressions of one text, as `Engine::size_bytes` estimates it. It also bounds the time that a login waits for their compilation.
const COMPILED_BYTES_MAX: usize = 16 << 20;

/// The role that a client asks for. It need not exist.
#[derive(Clone, Copy)]
pub struct Role<'a> {
    pub name: &'a str,
    /// Whether it is the named role, or a direct or indirect member of it. Being a superuser does not count.
    pub is_member_of: &'a dyn Fn(&str) -> bool,
}

/// Compiles the regular expressions of one text, up to their limit.
#[derive(Default)]
pub(super) struct Compiler {
    count: usize,
    compiled_bytes: usize,
}

impl Compiler {
    /// Returns `None` unless the text begins with a slash.
    pub fn expression(&mut self, text: &str) -> Result<Option<Engine>, String> {
        let Some(pattern) = text.strip_prefix('/') else { return Ok(None) };
        self.count += 1;
        if self.count > EXPRESSIONS_MAX {
            return Err(format!("there are more than {EXPRESSIONS_MAX} regular expressions; combine some"));
        }
        if pattern.len() > EXPRESSION_BYTES_MAX {
            return Err(format!("a regular expression exceeds {EXPRESSION_BYTES_MAX} bytes; split it"));
        }

        let expression =
            regex::compile(pattern, Default::default()).map_err(|error| format!("{text}: {error}"))?;
        self.compiled_bytes += expression.size_bytes();
        if self.compiled_bytes > COMPILED_BYTES_MAX {
            return Err(
                "the regular expressions are too large together; write [a-z0-9_] for \\w, and + for {1,63}"
                    .to_owned(),
            );
        }
        Ok(Some(expression))
    }
}

/// Refuses a name that no role or database can have, since a rule that rejects it would have no effect.
pub(super) fn checked_name(name: &str) -> Result<String, String> {
    if name.len() > NAME_BYTES_MAX {
        let stored = &name[..name.floor_char_boundary(NAME_BYTES_MAX)];
        return Err(format!("names are cut to {NAME_BYTES_MAX} bytes; write \"{stored}\""));
    }
    Ok(name.to_owned())
}

pub(super) enum RolePattern {
    All,
    MemberOf(String),
    Expression(Engine),
    Name(String),
}

impl RolePattern {
    pub fn new(word: &Word, compiler: &mut Compiler) -> Result<RolePattern, String> {
        Ok(match (word.text.strip_prefix('+'), compiler.expression(&word.text)?) {
            (_, Some(expression)) => RolePattern::Expression(expression),
            (Some(group), _) if !word.is_quoted => RolePattern::MemberOf(checked_name(group)?),
            _ if word.is_keyword("all") => RolePattern::All,
            _ => RolePattern::Name(checked_name(&word.text)?),
        })
    }

    pub fn matches(&self, role: Role<'_>) -> Result<bool, DatumError> {
        Ok(match self {
            RolePattern::All => true,
            RolePattern::MemberOf(group) => (role.is_member_of)(group),
            RolePattern::Expression(expression) => expression.is_match(role.name)?,
            RolePattern::Name(name) => name == role.name,
        })
    }
}

/// Whether any of the patterns matches. An error stops the search, so that a rule that rejects is never skipped by accident.
pub(super) fn any<P>(
    patterns: impl IntoIterator<Item = P>,
    matches: impl Fn(P) -> Result<bool, DatumError>,
) -> Result<bool, DatumError> {
    patterns.into_iter().map(matches).find(|outcome| !matches!(outcome, Ok(false))).unwrap_or(Ok(false))
}
