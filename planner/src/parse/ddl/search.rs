//! CREATE, ALTER, DROP and COMMENT ON TEXT SEARCH CONFIGURATION and DICTIONARY.

use super::ObjectName;
use crate::error::Result;
use crate::parse::collation::Collate;
use crate::parse::lexer::Tok;
use crate::parse::parser::Parser;
use datum::TypeId;

#[derive(Clone, Debug)]
pub struct SearchStatement {
    /// `regconfig` or `regdictionary`, for the kind of the objects.
    pub kind: TypeId,
    /// Only DROP has more than one.
    pub names: Vec<ObjectName>,
    pub action: SearchAction,
}

#[derive(Clone, Debug)]
pub enum SearchAction {
    Create(Vec<SearchOption>),
    Drop {
        if_exists: bool,
        cascade: bool,
    },
    Rename(String),
    Owner(String),
    SetSchema(String),
    Comment(Option<String>),
    /// Of a dictionary. An option without a value is removed.
    SetOptions(Vec<SearchOption>),
    AddMapping {
        token_types: Vec<String>,
        dictionaries: Vec<ObjectName>,
    },
    AlterMapping {
        token_types: Vec<String>,
        dictionaries: Vec<ObjectName>,
    },
    /// Without types of tokens it applies to all.
    ReplaceInMapping {
        token_types: Vec<String>,
        old: ObjectName,
        new: ObjectName,
    },
    DropMapping {
        token_types: Vec<String>,
        if_exists: bool,
    },
}

#[derive(Clone, Debug)]
pub struct SearchOption {
    pub name: String,
    /// The parts of a name, or one string or number; none: it has no value.
    pub value: Vec<String>,
}

impl SearchOption {
    pub fn object_name(&self) -> ObjectName {
        Collate::name_of(&self.value, 0)
    }
}

impl Parser<'_> {
    /// Takes such a statement, if one follows.
    pub(in crate::parse) fn search_statement(&mut self) -> Result<Option<SearchStatement>> {
        let verb_words = if self.are(&["comment", "on"]) { 2 } else { 1 };
        let is_about = |kind: &str| {
            ["text", "search", kind].iter().zip(verb_words..).all(|(word, at)| self.is_at(at, word))
        };
        let kinds = [("configuration", TypeId::REGCONFIG), ("dictionary", TypeId::REGDICTIONARY)];
        let verb = ["create", "alter", "drop", "comment"].into_iter().find(|verb| self.is(verb));
        let Some((verb, (_, kind))) = verb.zip(kinds.into_iter().find(|(word, _)| is_about(word))) else {
            return Ok(None);
        };
        self.pos += verb_words + 3;

        if verb == "drop" {
            let (if_exists, names) = (self.eat_if_exists(), self.object_names()?);
            let action = SearchAction::Drop { if_exists, cascade: self.cascade() };
            return Ok(Some(SearchStatement { kind, names, action }));
        }
        let names = vec![self.object_name()?];
        let action = match verb {
            "create" => SearchAction::Create(self.paren_list(Self::search_option)?),
            "alter" => self.search_change(kind)?,
            _ => {
                self.expect("is")?;
                SearchAction::Comment(if self.eat("null") {
                    None
                } else {
                    Some(self.string()?).filter(|text| !text.is_empty())
                })
            }
        };
        Ok(Some(SearchStatement { kind, names, action }))
    }

    fn search_option(&mut self) -> Result<SearchOption> {
        let (name, mut value) = (self.label()?, Vec::new());
        if !self.eat_op("=") {
            return Ok(SearchOption { name, value });
        }
        if let Tok::String(text) | Tok::Number(text) = self.peek().clone() {
            self.pos += 1;
            return Ok(SearchOption { name, value: vec![text] });
        }
        while value.is_empty() || self.eat_punct('.') {
            value.push(self.label()?);
        }
        Ok(SearchOption { name, value })
    }

    fn search_change(&mut self, kind: TypeId) -> Result<SearchAction> {
        Ok(if self.eat_all(&["rename", "to"]) {
            SearchAction::Rename(self.name()?)
        } else if self.eat_all(&["owner", "to"]) {
            SearchAction::Owner(self.role()?)
        } else if self.eat_all(&["set", "schema"]) {
            SearchAction::SetSchema(self.name()?)
        } else if kind == TypeId::REGDICTIONARY {
            SearchAction::SetOptions(self.paren_list(Self::search_option)?)
        } else {
            self.mapping_change()?
        })
    }

    fn mapping_change(&mut self) -> Result<SearchAction> {
        if self.eat_all(&["drop", "mapping"]) {
            let if_exists = self.eat_if_exists();
            self.expect("for")?;
            return Ok(SearchAction::DropMapping { token_types: self.name_list()?, if_exists });
        }
        if self.eat_all(&["add", "mapping", "for"]) {
            let token_types = self.name_list()?;
            self.expect("with")?;
            return Ok(SearchAction::AddMapping { token_types, dictionaries: self.object_names()? });
        }

        self.expect_all(&["alter", "mapping"])?;
        let token_types = if self.eat("for") { self.name_list()? } else { Vec::new() };
        if !token_types.is_empty() && self.eat("with") {
            return Ok(SearchAction::AlterMapping { token_types, dictionaries: self.object_names()? });
        }
        self.expect("replace")?;
        let old = self.object_name()?;
        self.expect("with")?;
        Ok(SearchAction::ReplaceInMapping { token_types, old, new: self.object_name()? })
    }
}
