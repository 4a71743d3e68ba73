//! The configurations and dictionaries of text search that a database lists, and of which its tables hold copies.

use datum::TypeId;
use datum::search::{Definition, Objects, Predefined, Template, TokenType, predefined};
use prost::Message;

/// A dictionary if it has a template, else a configuration.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct SearchObject {
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(uint32, tag = "3")]
    pub schema_id: u32,
    #[prost(uint32, tag = "4")]
    pub owner: u32,
    #[prost(string, optional, tag = "5")]
    pub comment: Option<String>,
    /// Sorted by the type of tokens. The dictionaries of one type are asked in this order.
    #[prost(message, repeated, tag = "6")]
    pub mappings: Vec<Mapping>,
    /// The OID of a `datum::search::Template`.
    #[prost(uint32, tag = "7")]
    pub template: u32,
    #[prost(message, repeated, tag = "8")]
    pub options: Vec<DictionaryOption>,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Mapping {
    #[prost(uint32, tag = "1")]
    pub token_type: u32,
    #[prost(uint32, tag = "2")]
    pub dictionary: u32,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub struct DictionaryOption {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(string, tag = "2")]
    pub value: String,
}

impl SearchObject {
    /// As an object of `pg_catalog`.
    pub fn of_predefined(own: &Predefined) -> SearchObject {
        let mut object = SearchObject {
            oid: own.oid,
            name: own.name.clone(),
            schema_id: crate::reserved::PG_CATALOG_OID,
            owner: crate::reserved::ROOT_ROLE_ID,
            comment: own.comment.clone(),
            ..SearchObject::default()
        };
        match &own.definition {
            Definition::Configuration(mappings) => {
                let mapping =
                    |(kind, oid): &(TokenType, u32)| Mapping { token_type: *kind as u32, dictionary: *oid };
                object.mappings = mappings.iter().map(mapping).collect();
            }
            Definition::Dictionary(template, options) => {
                object.template = *template as u32;
                object.options =
                    options.iter().cloned().map(|(name, value)| DictionaryOption { name, value }).collect();
            }
        }
        object
    }

    /// `regconfig` or `regdictionary`.
    pub fn reg_type(&self) -> TypeId {
        if self.template == 0 { TypeId::REGCONFIG } else { TypeId::REGDICTIONARY }
    }

    pub fn is_predefined(&self) -> bool {
        predefined().iter().any(|own| own.oid == self.oid)
    }

    pub fn asks(&self, dictionary: u32) -> bool {
        self.mappings.iter().any(|mapping| mapping.dictionary == dictionary)
    }

    pub fn definition(&self) -> Definition {
        let option = |option: &DictionaryOption| (option.name.clone(), option.value.clone());
        let mapping =
            |mapping: &Mapping| Some((TokenType::of_number(mapping.token_type)?, mapping.dictionary));
        match Template::by_oid(self.template) {
            Some(template) => Definition::Dictionary(template, self.options.iter().map(option).collect()),
            None => Definition::Configuration(self.mappings.iter().filter_map(mapping).collect()),
        }
    }

    /// What a table keeps of it: only what it does.
    pub fn copy(&self) -> SearchObject {
        SearchObject { name: String::new(), schema_id: 0, owner: 0, comment: None, ..self.clone() }
    }
}

/// Those of `all` that have one of these OIDs, and the dictionaries that they ask.
pub fn needed_for<'a>(all: &'a [SearchObject], oids: &[u32]) -> Vec<&'a SearchObject> {
    let named: Vec<&SearchObject> = all.iter().filter(|own| oids.contains(&own.oid)).collect();
    all.iter().filter(|own| named.iter().any(|named| named.oid == own.oid || named.asks(own.oid))).collect()
}

/// What evaluation needs of them; `None`: there are none.
pub fn ready<'a>(objects: impl IntoIterator<Item = &'a SearchObject>) -> Option<Objects> {
    let mut definitions = objects.into_iter().map(|own| (own.oid, own.definition())).peekable();
    definitions.peek().is_some().then(|| Objects::new(definitions))
}
