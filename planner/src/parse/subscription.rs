//! The grammar of CREATE, ALTER, DROP and COMMENT ON SUBSCRIPTION.

use super::ddl::Session;
use super::ddl::subscription::{
    AlterSubscription, ConnectionString, ListEdit, Options, SubscriptionAction, SubscriptionStatement,
};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};

const LIST_EDITS: [(&str, ListEdit); 3] =
    [("set", ListEdit::Set), ("add", ListEdit::Add), ("drop", ListEdit::Drop)];

impl Parser<'_> {
    /// Parses a statement on a subscription, if one begins here.
    pub(super) fn subscription_statement(&mut self) -> Result<Option<Session>> {
        let statement = if self.eat_all(&["create", "subscription"]) {
            self.without_quoting("CREATE", Self::create_subscription)?
        } else if self.eat_all(&["alter", "subscription"]) {
            self.without_quoting("ALTER", Self::alter_subscription)?
        } else if self.eat_all(&["drop", "subscription"]) {
            let (if_exists, name) = (self.eat_if_exists(), self.name()?);
            self.cascade();
            SubscriptionStatement { name, action: SubscriptionAction::Drop { if_exists } }
        } else if self.eat_all(&["comment", "on", "subscription"]) {
            let name = self.name()?;
            self.expect("is")?;
            let text =
                if self.eat("null") { None } else { Some(self.string()?).filter(|text| !text.is_empty()) };
            SubscriptionStatement {
                name,
                action: SubscriptionAction::Alter(AlterSubscription::Comment(text)),
            }
        } else {
            return Ok(None);
        };
        Ok(Some(Session::Subscription(Box::new(statement))))
    }

    /// Parses from the name to the statement's end. A syntax error has only a position, because its token may be part of a password.
    fn without_quoting(
        &mut self,
        verb: &str,
        action: fn(&mut Self) -> Result<SubscriptionAction>,
    ) -> Result<SubscriptionStatement> {
        let parsed = self.name().and_then(|name| Ok(SubscriptionStatement { name, action: action(self)? }));
        let position = match parsed {
            Ok(statement) if matches!(self.peek(), Tok::End | Tok::Punct(';')) => return Ok(statement),
            Ok(_) => None,
            Err(error) => error.0.position,
        };
        let what = format!("syntax error in {verb} SUBSCRIPTION");
        Err(PlanError::new(PlanErrorKind::SyntaxError(what)).at(position.unwrap_or(self.at())))
    }

    fn create_subscription(&mut self) -> Result<SubscriptionAction> {
        self.expect("connection")?;
        let connection = ConnectionString(self.string()?);
        self.expect("publication")?;
        let publications = self.name_list()?;
        Ok(SubscriptionAction::Create { connection, publications, options: self.subscription_options()? })
    }

    fn alter_subscription(&mut self) -> Result<SubscriptionAction> {
        if self.eat("hold") {
            return Ok(SubscriptionAction::Hold);
        }
        if self.eat_all(&["advance", "to"]) {
            return self.string().map(SubscriptionAction::AdvanceTo);
        }

        let list_edit = LIST_EDITS.into_iter().find(|&(word, _)| self.eat_all(&[word, "publication"]));
        Ok(SubscriptionAction::Alter(if let Some((_, edit)) = list_edit {
            AlterSubscription::Publications {
                edit,
                names: self.name_list()?,
                options: self.subscription_options()?,
            }
        } else if self.eat("connection") {
            AlterSubscription::Connection(ConnectionString(self.string()?))
        } else if self.eat_all(&["refresh", "publication"]) {
            AlterSubscription::Refresh(self.subscription_options()?)
        } else if self.eat("enable") {
            AlterSubscription::Enable
        } else if self.eat("disable") {
            AlterSubscription::Disable
        } else if self.eat("set") {
            AlterSubscription::Set(self.paren_list(Self::named_option)?)
        } else if self.eat("skip") {
            AlterSubscription::Skip(self.paren_list(Self::named_option)?)
        } else if self.eat_all(&["owner", "to"]) {
            AlterSubscription::Owner(self.role()?)
        } else {
            self.expect_all(&["rename", "to"])?;
            AlterSubscription::Rename(self.name()?)
        }))
    }

    fn subscription_options(&mut self) -> Result<Options> {
        if self.eat("with") { self.paren_list(Self::named_option) } else { Ok(Vec::new()) }
    }
}

#[cfg(test)]
mod tests {
    use crate::parse::parse;

    const CREATE: &str = "CREATE SUBSCRIPTION s CONNECTION 'postgres://u:hunter2@h' PUBLICATION p , q WITH ( enabled = false )";

    #[test]
    fn the_text_of_a_statement_has_no_password() {
        let alter = "alter /* hunter2 */ subscription s connection $$password=hunter2$$";
        for sql in [CREATE, alter, &format!("EXPLAIN {CREATE}"), &format!("DO $$ BEGIN {CREATE}; END $$")] {
            let text = parse(sql).unwrap().remove(0).text;
            assert!(text.contains('?') && !text.contains("hunter2"), "{text}");
        }
    }

    #[test]
    fn other_statements_keep_their_text() {
        for sql in
            ["ALTER SUBSCRIPTION s SKIP (lsn = '0/1')", "EXPLAIN SELECT 1, connection FROM subscription"]
        {
            assert_eq!(&*parse(sql).unwrap()[0].text, sql);
        }
    }

    #[test]
    fn no_arrangement_of_the_words_shows_the_password() {
        let words: Vec<&str> = CREATE.split(' ').collect();
        for from in 2..words.len() {
            for to in 2..words.len() {
                let mut changed = words.clone();
                changed[to] = words[from];
                let shown = match parse(&changed.join(" ")) {
                    Ok(statements) => statements[0].text.to_string(),
                    Err(error) => format!("{error:?}"),
                };
                assert!(!shown.contains("hunter2"), "{shown}");
            }
        }
    }
}
