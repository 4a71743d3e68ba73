//! Maps in the syntax of `pg_ident.conf`, which say as which roles the holder of a token or a certificate may log in.
//!
//! Source: PostgreSQL 18, section 20.2. As an addition, an identity that begins with `group:` selects a group of a token. Such a line
//! never matches a subject, and no other line matches a group, so that no subject can pose as a group.

use super::lexer::{self, Line, LineError, single};
use super::pattern::{Compiler, Role, RolePattern, any};
use datum::DatumError;
use datum::pattern::engine::Engine;

const GROUP_PREFIX: &str = "group:";
const BACK_REFERENCE: &str = "\\1";

#[derive(Default)]
pub struct Maps {
    pub mappings: Vec<Mapping>,
}

/// One line.
pub struct Mapping {
    pub line_number: u32,
    pub map: String,
    /// As written, for `pg_ident_file_mappings`.
    pub identity_word: String,
    pub role_word: String,
    expression: Option<Engine>,
    role: RolePattern,
}

/// The names that a verified token or certificate gives its holder.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Principal {
    pub subject: String,
    pub groups: Vec<String>,
}

/// Which lines of a map count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Naming {
    AnyPattern,
    /// Only those that spell the role out. This is for roles that can become a superuser, which an issuer must not be able to choose.
    Literal,
}

impl Maps {
    /// # Errors
    /// The first line that cannot be used.
    pub fn parse(text: &str) -> Result<Maps, LineError> {
        let mut compiler = Compiler::default();
        let parse = |line: Line| {
            Mapping::parse(&line, &mut compiler).map_err(|problem| LineError { number: line.number, problem })
        };
        Ok(Maps { mappings: lexer::lines(text)?.into_iter().map(parse).collect::<Result<_, _>>()? })
    }

    pub fn has(&self, map: &str) -> bool {
        self.mappings.iter().any(|mapping| mapping.map == map)
    }

    /// Whether the principal may log in as the role. Without a map, the subject must be the role's name.
    ///
    /// # Errors
    /// A regular expression has exceeded a limit. The login must then be refused.
    pub fn allows(
        &self,
        map: Option<&str>,
        principal: &Principal,
        role: Role<'_>,
        naming: Naming,
    ) -> Result<bool, DatumError> {
        let Some(map) = map else {
            return Ok(naming == Naming::AnyPattern && principal.subject == role.name);
        };
        let counts = |mapping: &&Mapping| {
            let is_literal = matches!(mapping.role, RolePattern::Name(_)) && !mapping.has_back_reference();
            mapping.map == map && (naming == Naming::AnyPattern || is_literal)
        };
        any(self.mappings.iter().filter(counts), |mapping| {
            match mapping.identity_word.strip_prefix(GROUP_PREFIX) {
                Some(word) => any(&principal.groups, |group| mapping.allows(word, group, role)),
                None => mapping.allows(&mapping.identity_word, &principal.subject, role),
            }
        })
    }
}

impl Mapping {
    fn parse(line: &Line, compiler: &mut Compiler) -> Result<Mapping, String> {
        let mut fields = line.fields.iter();
        let map = single(fields.next(), "map name")?;
        let identity = &single(fields.next(), "identity")?.text;
        let role = single(fields.next(), "role")?;
        if fields.next().is_some() {
            return Err("it has more than three fields; put a name with spaces in double quotes".to_owned());
        }

        Ok(Mapping {
            line_number: line.number,
            map: map.text.clone(),
            identity_word: identity.clone(),
            role_word: role.text.clone(),
            expression: compiler.expression(identity.strip_prefix(GROUP_PREFIX).unwrap_or(identity))?,
            role: RolePattern::new(role, compiler)?,
        })
    }

    fn has_back_reference(&self) -> bool {
        self.expression.is_some()
            && matches!(&self.role, RolePattern::Name(name) if name.contains(BACK_REFERENCE))
    }

    /// `word` is the line's identity without a prefix, and `name` a subject or a group.
    fn allows(&self, word: &str, name: &str, role: Role<'_>) -> Result<bool, DatumError> {
        let Some(expression) = &self.expression else { return Ok(word == name && self.role.matches(role)?) };
        let Some(found) = expression.find_at(name, 0)? else { return Ok(false) };
        if !self.has_back_reference() {
            return self.role.matches(role);
        }

        // The result is only ever a name, even if it spells `all` or begins with a plus sign.
        Ok(found.get(1).is_some_and(|part| self.role_word.replacen(BACK_REFERENCE, part, 1) == role.name))
    }
}
