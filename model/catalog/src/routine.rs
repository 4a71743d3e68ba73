//! Routines: the functions, procedures and aggregates that users define.
//!
//! A routine is known by its schema, its name and the types of its input parameters. Its id is its OID in `pg_proc`.
//!
//! A quoted body is only text, and its names are looked up when it runs. Defaults of parameters and bodies in the standard's form
//! (`RETURN`, `BEGIN ATOMIC`) are kept like a view's query, with what their names meant. Only these and the signature depend on
//! other objects.

use crate::built_routines::{AggregateDefinition, CastDefinition, OperatorDefinition, Support};
use crate::grant::Grant;
use crate::setting::StoredSetting;
use crate::view::ViewDefinition;
use datum::function::Volatility;
use datum::{SqlType, TypeId};
use prost::{Enumeration, Message};

/// As in PostgreSQL.
pub const INPUTS_MAX: usize = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum RoutineKind {
    Function = 0,
    Procedure = 1,
    Aggregate = 2,
    Operator = 3,
    Cast = 4,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum Language {
    Sql = 0,
    Plpgsql = 1,
    Wasm = 2,
    /// An aggregate, an operator or a cast, which has no body.
    Internal = 3,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum Mode {
    In = 0,
    Out = 1,
    InOut = 2,
    Variadic = 3,
    /// A column of `RETURNS TABLE`.
    Table = 4,
}

/// The stored form of `datum::function::Volatility`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum DeclaredVolatility {
    Volatile = 0,
    Stable = 1,
    Immutable = 2,
}

/// Only the catalog shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum Parallel {
    Unsafe = 0,
    Restricted = 1,
    Safe = 2,
}

/// How the body was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum BodyForm {
    /// `AS 'text'`.
    Quoted = 0,
    /// `RETURN expression`.
    Return = 1,
    /// `BEGIN ATOMIC ... END`.
    Atomic = 2,
}

/// The type of a parameter or a result. It has a modifier only where a domain brings one.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct StoredType {
    #[prost(uint32, tag = "1")]
    oid: u32,
    #[prost(sint32, tag = "2")]
    typmod: i32,
    #[prost(uint32, tag = "3")]
    domain_oid: u32,
}

#[derive(Clone, PartialEq, Message)]
pub struct Parameter {
    /// Empty: it has none.
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(enumeration = "Mode", tag = "2")]
    pub mode: i32,
    /// Of a variadic parameter: the type of the array.
    #[prost(message, required, tag = "3")]
    pub ty: StoredType,
    /// The query `SELECT (expression)`.
    #[prost(message, optional, tag = "4")]
    pub default: Option<ViewDefinition>,
}

/// See the module.
#[derive(Clone, PartialEq, Message)]
pub struct RoutineDescriptor {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint32, tag = "2")]
    pub database_id: u32,
    #[prost(uint32, tag = "3")]
    pub schema_id: u32,
    #[prost(uint32, tag = "4")]
    pub owner: u32,
    /// A new routine grants EXECUTE to PUBLIC.
    #[prost(message, repeated, tag = "5")]
    pub grants: Vec<Grant>,
    #[prost(string, optional, tag = "6")]
    pub comment: Option<String>,
    #[prost(enumeration = "RoutineKind", tag = "7")]
    pub kind: i32,
    #[prost(enumeration = "Language", tag = "8")]
    pub language: i32,
    /// Of all modes, as they were declared.
    #[prost(message, repeated, tag = "9")]
    pub parameters: Vec<Parameter>,
    /// `pg_proc.prorettype`. With output parameters: the type of the only one, or else `record`, as in any procedure that has one.
    #[prost(message, required, tag = "10")]
    pub result: StoredType,
    #[prost(bool, tag = "11")]
    pub returns_set: bool,
    #[prost(enumeration = "DeclaredVolatility", tag = "12")]
    pub declared_volatility: i32,
    #[prost(bool, tag = "13")]
    pub is_strict: bool,
    #[prost(bool, tag = "14")]
    pub is_security_definer: bool,
    #[prost(bool, tag = "15")]
    pub is_leakproof: bool,
    #[prost(enumeration = "Parallel", tag = "16")]
    pub parallel: i32,
    #[prost(float, tag = "17")]
    pub cost: f32,
    /// 0 unless it returns a set.
    #[prost(float, tag = "18")]
    pub rows: f32,
    /// Its SET clauses, in order.
    #[prost(message, repeated, tag = "19")]
    pub settings: Vec<StoredSetting>,
    /// In every form the text to run. In the standard's forms that is statements with semicolons between them, and `RETURN x` has
    /// become `SELECT x`.
    #[prost(string, tag = "20")]
    pub body: String,
    #[prost(enumeration = "BodyForm", tag = "21")]
    pub body_form: i32,
    /// What the names in a body of the standard's forms mean. Its `sql` is empty.
    #[prost(message, optional, tag = "22")]
    pub body_names: Option<ViewDefinition>,
    /// By which such a body qualifies parameters: the name that the routine had then.
    #[prost(string, tag = "23")]
    pub body_label: String,
    /// Of a function of WebAssembly: its name in the module, which `body` holds in base64.
    #[prost(string, tag = "40")]
    pub symbol: String,
    #[prost(message, optional, boxed, tag = "41")]
    pub aggregate: Option<Box<AggregateDefinition>>,
    #[prost(message, optional, boxed, tag = "42")]
    pub operator: Option<Box<OperatorDefinition>>,
    #[prost(message, optional, boxed, tag = "43")]
    pub cast: Option<Box<CastDefinition>>,
    /// Its statements fail where PostgreSQL's do. A routine from before 0.11 keeps comparing `json[]` by bytes, and keeps NEW as its
    /// variable in RETURNING.
    #[prost(bool, tag = "44")]
    pub binds_strictly: bool,
}

impl RoutineKind {
    /// What messages call it.
    pub fn name(self) -> &'static str {
        match self {
            RoutineKind::Function => "function",
            RoutineKind::Procedure => "procedure",
            RoutineKind::Aggregate => "aggregate",
            RoutineKind::Operator => "operator",
            RoutineKind::Cast => "cast",
        }
    }

    /// Whether calls name it, and `pg_proc` lists it.
    pub fn is_called(self) -> bool {
        !matches!(self, RoutineKind::Operator | RoutineKind::Cast)
    }
}

impl Language {
    pub const ALL: [Language; 4] = [Language::Internal, Language::Sql, Language::Plpgsql, Language::Wasm];
    /// Those in which users write routines.
    pub const TRUSTED: [Language; 3] = [Language::Sql, Language::Plpgsql, Language::Wasm];

    pub fn name(self) -> &'static str {
        match self {
            Language::Sql => "sql",
            Language::Plpgsql => "plpgsql",
            Language::Wasm => "wasm",
            Language::Internal => "internal",
        }
    }

    pub fn named(name: &str) -> Option<Language> {
        Language::ALL.into_iter().find(|language| language.name() == name)
    }
}

impl Mode {
    pub fn is_input(self) -> bool {
        matches!(self, Mode::In | Mode::InOut | Mode::Variadic)
    }

    pub fn is_output(self) -> bool {
        matches!(self, Mode::Out | Mode::InOut | Mode::Table)
    }
}

impl From<SqlType> for StoredType {
    fn from(ty: SqlType) -> StoredType {
        let typmod = if ty.domain.0 == 0 { -1 } else { ty.typmod };
        StoredType { oid: ty.id.0, typmod, domain_oid: ty.domain.0 }
    }
}

impl StoredType {
    pub fn sql_type(self) -> SqlType {
        SqlType::new(TypeId(self.oid), self.typmod).in_domain(TypeId(self.domain_oid))
    }

    /// The type as the catalog lists it: its domain, if it has one.
    pub fn declared(self) -> TypeId {
        self.sql_type().declared().id
    }
}

impl Parameter {
    pub fn sql_type(&self) -> SqlType {
        self.ty.sql_type()
    }

    /// The type of the values that a variadic parameter collects.
    pub fn collected_type(&self) -> SqlType {
        let array = self.sql_type();
        match array.id {
            TypeId::ANYARRAY => TypeId::ANYELEMENT.plain(),
            TypeId::ANYCOMPATIBLEARRAY => TypeId::ANYCOMPATIBLE.plain(),
            _ => array.element().unwrap_or(array),
        }
    }
}

impl RoutineDescriptor {
    /// What PostgreSQL assumes of a routine that does not say.
    pub const DEFAULT_COST: f32 = 100.0;
    pub const DEFAULT_ROWS: f32 = 1000.0;

    /// The parameters for which a call has a value.
    pub fn inputs(&self) -> impl Iterator<Item = &Parameter> {
        self.parameters.iter().filter(|parameter| parameter.mode().is_input())
    }

    /// The parameters that make up its result.
    pub fn outputs(&self) -> impl Iterator<Item = &Parameter> {
        self.parameters.iter().filter(|parameter| parameter.mode().is_output())
    }

    /// The declared types of its inputs, which tell it from the others of its name.
    pub fn signature(&self) -> Vec<TypeId> {
        self.inputs().map(|parameter| parameter.ty.declared()).collect()
    }

    pub fn result_type(&self) -> SqlType {
        self.result.sql_type()
    }

    pub fn volatility(&self) -> Volatility {
        match self.declared_volatility() {
            DeclaredVolatility::Volatile => Volatility::Volatile,
            DeclaredVolatility::Stable => Volatility::Stable,
            DeclaredVolatility::Immutable => Volatility::Immutable,
        }
    }

    pub fn is_polymorphic(&self) -> bool {
        self.inputs().any(|parameter| parameter.sql_type().id.is_polymorphic())
    }

    /// Whether it differs from another version in more than its owner, its grants and its comment.
    pub fn runs_unlike(&self, other: &RoutineDescriptor) -> bool {
        self.without_rights() != other.without_rights()
    }

    /// What a table keeps of it.
    pub fn without_rights(&self) -> RoutineDescriptor {
        RoutineDescriptor { owner: 0, grants: Vec::new(), comment: None, ..self.clone() }
    }

    /// Equal for two versions that give the same results.
    pub fn meaning(&self) -> Vec<u8> {
        let (name, schema_id, parallel, cost, rows, binds_strictly) = Default::default();
        let mut own = RoutineDescriptor {
            name,
            schema_id,
            parallel,
            cost,
            rows,
            binds_strictly,
            ..self.without_rights()
        };
        for default in own.parameters.iter_mut().flat_map(|parameter| &mut parameter.default) {
            default.binds_strictly = false;
        }
        own.encode_to_vec()
    }

    /// The routines from which an aggregate, an operator or a cast is built.
    pub fn support_ids(&self) -> impl Iterator<Item = u32> {
        self.supports().filter_map(Support::routine_id)
    }

    /// All functions from which an aggregate, an operator or a cast is built, including built-in ones.
    pub fn supports(&self) -> impl Iterator<Item = &Support> {
        let of_aggregate = self.aggregate.iter().flat_map(|own| own.functions());
        let of_operator = self.operator.iter().map(|own| &own.function);
        let of_cast = self.cast.iter().flat_map(|own| &own.function);
        of_aggregate.chain(of_operator).chain(of_cast)
    }

    /// The defaults of its parameters, and what the names of its body mean.
    pub fn definitions(&self) -> impl Iterator<Item = &ViewDefinition> {
        self.parameters.iter().flat_map(|parameter| &parameter.default).chain(&self.body_names)
    }

    /// The texts of those definitions. Their literals name objects by OID.
    pub fn bound_texts(&self) -> impl Iterator<Item = &str> {
        let defaults = self.parameters.iter().flat_map(|parameter| &parameter.default);
        defaults
            .map(|default| default.sql.as_str())
            .chain(self.body_names.is_some().then_some(self.body.as_str()))
    }

    /// The types of the catalog that it needs. One may come several times.
    pub fn named_types(&self) -> impl Iterator<Item = TypeId> {
        let declared = self.parameters.iter().map(|parameter| parameter.ty).chain([self.result]);
        let named = self.definitions().flat_map(|definition| definition.enum_ids().map(TypeId));
        let states = self.aggregate.iter().flat_map(|own| own.state_types());
        declared.map(StoredType::declared).chain(named).chain(states).filter_map(TypeId::catalog_type)
    }

    pub fn needs_extension(&self, name: &str) -> bool {
        let declared = self.parameters.iter().map(|parameter| parameter.ty).chain([self.result]);
        let states = self.aggregate.iter().flat_map(|own| own.state_types());
        let of_types = declared.map(StoredType::declared).chain(states).filter_map(TypeId::extension);
        let built_in = self.supports().filter(|support| support.built_in.is_some());
        let of_supports = built_in.filter_map(|support| datum::extensions::of_routine(support.oid));

        of_types.chain(of_supports).any(|extension| extension.name == name)
            || self.definitions().flat_map(|definition| &definition.extensions).any(|own| own == name)
    }

    /// The ids of all objects without which it cannot be, but for its schema and roles. One may come several times.
    pub fn needed_ids(&self) -> impl Iterator<Item = u32> {
        let relations = self.definitions().flat_map(ViewDefinition::relation_ids);
        let routines = self.definitions().flat_map(ViewDefinition::routine_ids);
        self.named_types()
            .filter(|ty| !ty.is_system_row())
            .map(TypeId::descriptor_id)
            .chain(relations)
            .chain(routines)
            .chain(self.support_ids())
    }
}
