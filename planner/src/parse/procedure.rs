//! DO and CALL.

use super::ddl::Session;
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};

fn syntax_error(text: &str) -> PlanError {
    PlanError::new(PlanErrorKind::SyntaxError(text.to_owned()))
}

impl Parser<'_> {
    /// What follows DO: the body, and a language before or after it.
    pub(super) fn block_of_code(&mut self) -> Result<Session> {
        let (mut language, mut body) = (None, None);
        loop {
            let at = self.at();
            let earlier = if self.eat("language") {
                language.replace(if matches!(self.peek(), Tok::String(_)) {
                    self.string()?
                } else {
                    self.name()?
                })
            } else if matches!(self.peek(), Tok::String(_)) || language.is_none() && body.is_none() {
                body.replace(self.string()?)
            } else {
                break;
            };
            if earlier.is_some() {
                return Err(syntax_error("conflicting or redundant options").at(at));
            }
        }

        let body = body.ok_or_else(|| syntax_error("no inline code specified"))?;
        Ok(Session::Do { language, body })
    }

    /// What follows CALL.
    pub(super) fn call_of_procedure(&mut self) -> Result<Session> {
        let (at, mut name) = (self.at(), vec![self.label()?]);
        while self.eat_punct('.') {
            name.push(self.label()?);
        }
        if !self.is_punct('(') {
            return self.unexpected();
        }
        Ok(Session::Call(Box::new(self.call(name)?), at))
    }
}
