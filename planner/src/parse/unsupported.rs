//! Names the parts of PostgreSQL's grammar that this parser lacks, so that they are refused with 0A000, not as syntax errors.
//!
//! The table is consulted only after parsing has failed. It never changes what parses.

use super::lexer::{Tok, Token};
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind};

/// How the statement begins, a phrase that includes the token where parsing stopped, and the name of the feature.
/// `_` stands for any identifier.
const FEATURES: &[(&str, &str, &str)] = &[
    ("alter index", "all in tablespace", "ALTER INDEX ALL IN TABLESPACE"),
    ("alter index", "depends on", "ALTER INDEX ... DEPENDS ON EXTENSION"),
    ("alter index", "set tablespace", "ALTER INDEX ... SET TABLESPACE"),
    ("alter sequence", "set logged", "ALTER SEQUENCE ... SET LOGGED"),
    ("alter sequence", "set unlogged", "ALTER SEQUENCE ... SET UNLOGGED"),
    ("alter table", "all in tablespace", "ALTER TABLE ALL IN TABLESPACE"),
    ("alter table", "not of", "NOT OF beside other actions of ALTER TABLE"),
    ("alter user", "mapping for", "ALTER USER MAPPING"),
    ("comment", "on domain _", "COMMENT ON CONSTRAINT of a domain"),
    ("create user", "mapping for", "CREATE USER MAPPING"),
    ("create user", "mapping if not exists", "CREATE USER MAPPING"),
    ("create materialized view", "using _ as", "USING of CREATE MATERIALIZED VIEW"),
    ("drop user", "mapping for", "DROP USER MAPPING"),
    ("drop user", "mapping if exists", "DROP USER MAPPING"),
    ("", "unique nulls not distinct", "NULLS NOT DISTINCT"),
    ("", "using index tablespace", "USING INDEX TABLESPACE"),
    ("", "xmltable (", "XMLTABLE"),
];

impl Parser<'_> {
    /// Turns a syntax error at a known feature into its refusal. `first` is the statement's first token.
    pub(super) fn name_unsupported(&self, first: usize, error: PlanError) -> PlanError {
        let (PlanErrorKind::SyntaxError(_), Some(at)) = (error.kind(), error.0.position) else {
            return error;
        };
        let tokens = &self.tokens[first..];
        let Some(stop) = tokens.iter().position(|token| token.at == at) else { return error };

        let surrounds = |phrase: &str| {
            let mut starts = (0..=stop).rev().take(phrase.split_whitespace().count());
            starts.any(|start| begins_with(&tokens[start..], phrase))
        };
        match FEATURES
            .iter()
            .find(|(statement, phrase, _)| begins_with(tokens, statement) && surrounds(phrase))
        {
            Some((_, _, name)) => PlanError::not_supported(name).at(at),
            None => error,
        }
    }
}

fn begins_with(tokens: &[Token], phrase: &str) -> bool {
    phrase.split_whitespace().enumerate().all(|(i, word)| match tokens.get(i).map(|token| &token.tok) {
        Some(Tok::Ident { name, quoted }) => word == "_" || (!quoted && name == word),
        Some(Tok::Punct(c)) => word.starts_with(*c),
        _ => false,
    })
}
