//! The clauses of an SQL/JSON expression.
//!
//! Such an expression is a `Call` whose arguments are all of its subexpressions, so every walk over the tree finds them. The rest
//! of its syntax is here, and refers to the arguments by position.

use super::TypeName;
use datum::jsonpath::sql_query::Operation;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JsonForm {
    /// `value IS JSON`, with the word `value`, `scalar`, `array` or `object`.
    Predicate(&'static str),
    /// `JSON(value)`
    Parse,
    Scalar,
    Serialize,
    /// The arguments are keys and values, alternating.
    Object,
    Array,
    ObjectAggregate,
    ArrayAggregate,
    /// The arguments are the document, the path, the named values of PASSING, and the values of DEFAULT.
    Query(Operation),
    /// The arguments are the document, the named values of PASSING, and the values of the columns' DEFAULT.
    Table,
}

impl JsonForm {
    /// Finds the form that a keyword begins.
    pub fn named(word: &str) -> Option<JsonForm> {
        Some(match word {
            "json" => JsonForm::Parse,
            "json_scalar" => JsonForm::Scalar,
            "json_serialize" => JsonForm::Serialize,
            "json_object" => JsonForm::Object,
            "json_array" => JsonForm::Array,
            "json_objectagg" => JsonForm::ObjectAggregate,
            "json_arrayagg" => JsonForm::ArrayAggregate,
            "json_exists" => JsonForm::Query(Operation::Exists),
            "json_value" => JsonForm::Query(Operation::Value),
            "json_query" => JsonForm::Query(Operation::Query),
            "json_table" => JsonForm::Table,
            _ => return None,
        })
    }

    pub fn is_aggregate(self) -> bool {
        matches!(self, JsonForm::ObjectAggregate | JsonForm::ArrayAggregate)
    }

    pub fn makes_array(self) -> bool {
        matches!(self, JsonForm::Array | JsonForm::ArrayAggregate)
    }
}

/// `FORMAT JSON [ENCODING name]`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JsonFormat {
    /// `UTF8`, `UTF16` or `UTF32`.
    pub encoding: Option<&'static str>,
    pub at: usize,
}

/// The behaviour that precedes ON EMPTY or ON ERROR.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JsonBehavior {
    Error,
    Null,
    /// TRUE, FALSE or UNKNOWN.
    Truth(Option<bool>),
    EmptyArray,
    EmptyObject,
    /// The position of its value among the arguments.
    Default(usize),
}

#[derive(Clone, Debug, PartialEq)]
pub struct JsonClauses {
    pub form: JsonForm,
    /// The text is also an ordinary call, such as `json_value(a, b)`. It means that call in a database of version 15.
    pub is_plain_call: bool,
    /// By the position of the argument, in ascending order.
    pub formats: Vec<(usize, JsonFormat)>,
    pub returning: Option<TypeName>,
    pub returning_format: Option<JsonFormat>,
    /// `ABSENT ON NULL`, which is the default for arrays.
    pub skips_nulls: bool,
    pub has_unique_keys: bool,
    pub on_empty: Option<JsonBehavior>,
    pub on_error: Option<JsonBehavior>,
    /// Where these two clauses begin.
    pub behaviors_at: [usize; 2],
    /// The rows of JSON_TABLE.
    pub pattern: Option<JsonPattern>,
    /// Set on the aggregate that the parser makes of `JSON_ARRAY(query)`. The query has this alias, and must have one column.
    pub query_alias: Option<&'static str>,
}

/// `path [AS name] COLUMNS (...)`: the row pattern of JSON_TABLE, or a NESTED PATH.
#[derive(Clone, Debug, PartialEq)]
pub struct JsonPattern {
    pub path: String,
    pub at: usize,
    /// The parser makes one up if the text has none.
    pub name: String,
    pub columns: Vec<JsonColumn>,
    pub nested: Vec<JsonPattern>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct JsonColumn {
    pub name: String,
    pub path: String,
    /// The position of the path, or of the name that stands for it.
    pub at: usize,
    /// The clauses of the query function that computes it. `None`: FOR ORDINALITY.
    pub query: Option<JsonClauses>,
}

impl JsonClauses {
    pub fn new(form: JsonForm) -> JsonClauses {
        JsonClauses {
            form,
            is_plain_call: false,
            formats: Vec::new(),
            returning: None,
            returning_format: None,
            skips_nulls: form.makes_array(),
            has_unique_keys: false,
            on_empty: None,
            on_error: None,
            behaviors_at: [0; 2],
            pattern: None,
            query_alias: None,
        }
    }

    pub fn format_of(&self, argument: usize) -> Option<JsonFormat> {
        self.formats.binary_search_by_key(&argument, |(at, _)| *at).ok().map(|found| self.formats[found].1)
    }
}
