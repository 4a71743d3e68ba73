//! Which routine a name means in a session, and what messages call a routine.

use crate::SessionCatalog;
use crate::error::{SqlError, SqlResult, SqlState};
use catalog::RoutineDescriptor;
use catalog::routine::{Mode, RoutineKind};
use datum::TypeId;
use datum::extensions::Extension;
use datum::functions::string_any::quote_ident;
use planner::bind::routines::{is_built_in, written_type};
use planner::parse::ddl::ObjectName;
use planner::parse::routine::{RoutineName, RoutineWord, WrittenParameter};
use planner::{CatalogView, RoutineRef};

fn undefined(text: String) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_FUNCTION, text)
}

fn not_unique(named: &RoutineName) -> SqlError {
    let text = format!("{} name \"{}\" is not unique", named.word.noun(), named.name);
    SqlError::new(SqlState::AMBIGUOUS_FUNCTION, text)
}

impl SessionCatalog {
    /// `CatalogView::routines`.
    pub(crate) fn routines_in_sight(&self, schema: Option<&str>, name: &str) -> Vec<RoutineRef> {
        let named = self.snapshot.routines_named(self.database_id, name);
        if named.is_empty() {
            return named;
        }

        let schemas = match schema {
            Some(schema) => vec![self.real_schema(schema).to_owned()],
            None => self.schemas(false),
        };
        let found = schemas.iter().filter_map(|name| self.snapshot.schema(self.database_id, name));
        let searched = found.filter(|(_, found)| schema.is_some() || found.temporary.is_none());
        let inside = |(id, _): (u32, _)| named.iter().filter(move |own| own.descriptor.schema_id == id);
        searched.flat_map(inside).cloned().collect()
    }

    /// Whether its name alone finds a routine, and no other with the same inputs comes first.
    pub fn is_routine_visible(&self, routine: &RoutineRef) -> bool {
        planner::bind::routines::is_visible(self, routine)
    }

    /// The quoted name of a routine, with its schema unless it is visible.
    pub fn routine_name(&self, routine: &RoutineRef) -> String {
        let own = &routine.descriptor;
        let name = if own.operator.is_some() { own.name.clone() } else { quote_ident(&own.name) };
        match self.snapshot.schema_name(routine.descriptor.schema_id) {
            Some(schema) if !self.is_routine_visible(routine) => format!("{}.{name}", quote_ident(&schema)),
            _ => name,
        }
    }

    /// As `regprocedure` shows a routine: `f(integer,text)`.
    pub fn routine_signature(&self, routine: &RoutineRef) -> String {
        let types = routine.descriptor.signature();
        let absent = if routine.descriptor.operator.is_some() && types.len() == 1 { "NONE," } else { "" };
        format!("{}({absent}{})", self.routine_name(routine), self.type_list(&types, ","))
    }

    /// As a message about dependents names it.
    pub fn routine_description(&self, routine: &RoutineRef) -> String {
        match routine.descriptor.kind() {
            RoutineKind::Cast => {
                format!("cast from {}", self.type_list(&routine.descriptor.signature(), " to "))
            }
            RoutineKind::Operator => format!("operator {}", self.routine_signature(routine)),
            _ => format!("function {}", self.routine_signature(routine)),
        }
    }

    /// The names of types in a signature, which has no modifiers.
    pub fn type_list(&self, types: &[TypeId], separator: &str) -> String {
        let names: Vec<String> = types.iter().map(TypeId::to_string).collect();
        self.name_types(&names.join(separator)).into_owned()
    }

    /// The routine of a schema with this name and these types of inputs.
    pub fn routine_in(&self, schema_id: u32, name: &str, signature: &[TypeId]) -> Option<RoutineRef> {
        let mut named = self.snapshot.routines_named(self.database_id, name).into_iter();
        named.find(|own| own.descriptor.schema_id == schema_id && own.descriptor.signature() == signature)
    }

    /// Whether a routine or an extension in the schema already has this name with these types of inputs.
    pub fn is_signature_taken(&self, schema_id: u32, name: &str, signature: &[TypeId]) -> bool {
        let is_here = |name| self.extension(name).is_some_and(|installed| installed.schema_id == schema_id);
        let extensions = datum::extensions::all().filter(|extension| is_here(extension.name));
        extensions
            .flat_map(|extension| extension.signatures())
            .any(|(own, types)| own == name && types == signature)
            || self.routine_in(schema_id, name, signature).is_some()
    }

    /// The routine whose place a CREATE would take.
    pub fn replaced_routine(&self, name: &ObjectName, parameters: &[WrittenParameter]) -> Option<RoutineRef> {
        let (schema_id, _) = self.creation_schema(name).ok()?;
        let inputs = parameters.iter().filter(|parameter| parameter.mode().is_input());
        self.routine_in(schema_id, &name.name, &self.types_of(inputs).ok()?)
    }

    fn types_of<'p>(&self, parameters: impl Iterator<Item = &'p WrittenParameter>) -> SqlResult<Vec<TypeId>> {
        let type_of = |parameter: &WrittenParameter| {
            let found = written_type(self, &parameter.ty).map(|ty| ty.declared().id);
            found.map_err(|error| SqlError::from(error.without_position()))
        };
        parameters.map(type_of).collect()
    }

    /// The routine that ALTER, DROP, COMMENT or GRANT names.
    ///
    /// # Errors
    /// 42883, or 42704 or 3F000 if a type or a schema is missing; 42725; 42809 for another kind; 0A000 for a built-in one.
    pub fn find_routine(&self, named: &RoutineName) -> SqlResult<RoutineRef> {
        let (name, word) = (&named.name, named.word);
        self.check_database(name)?;
        self.use_schema_of(name)?;
        let mut found = match word {
            RoutineWord::Cast => self.casts(),
            _ => self.routines(name.schema.as_deref(), &name.name),
        };
        let types = match &named.parameters {
            Some(written) => Some(self.keep_fitting(&mut found, word, written)?),
            None => {
                found.retain(|routine| word.admits(routine.descriptor.kind()));
                None
            }
        };

        // One hides those with the same inputs in later schemas.
        let first = found.first().map(|first| first.descriptor.signature());
        if found.iter().any(|other| Some(other.descriptor.signature()) != first) {
            let hint = format!("Specify the argument list to select the {} unambiguously.", word.noun());
            let error = not_unique(named);
            return Err(if types.is_some() { error } else { error.with_hint(hint) });
        }
        let Some(routine) = found.into_iter().next() else {
            return Err(self.missing_routine(named, types.as_deref()));
        };
        if !word.admits(routine.descriptor.kind()) {
            let shown = format!("{name}({})", self.type_list(&types.unwrap_or_default(), ", "));
            let text = match word {
                RoutineWord::Aggregate => format!("function {shown} is not an aggregate"),
                _ => format!("{shown} is not a {}", word.noun()),
            };
            return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text));
        }
        Ok(routine)
    }

    /// The OID of the function that GRANT or REVOKE names, if that belongs to an extension.
    ///
    /// # Errors
    /// 42725: the name needs its arguments. Those of a missing type, and of a schema that the role may not use.
    pub fn find_extension_function(&self, named: &RoutineName) -> SqlResult<Option<u32>> {
        let name = &named.name;
        if !named.word.admits(RoutineKind::Function) {
            return Ok(None);
        }
        self.check_database(name)?;
        self.use_schema_of(name)?;
        let inputs = named
            .parameters
            .as_ref()
            .map(|written| self.types_of(written.iter().filter(|parameter| parameter.mode() != Mode::Out)));
        let inputs = inputs.transpose()?;

        // Each candidate has the position of its schema in the path, and the OID if it belongs to an extension.
        let path = name.schema.clone().map_or_else(|| self.schemas(true), |schema| vec![schema]);
        let rank =
            |schema: Option<String>| path.iter().position(|searched| Some(searched) == schema.as_ref());
        let mut found = Vec::new();
        for extension in datum::extensions::all() {
            let Some(rank) = rank(self.extension_schema(extension.name)) else { continue };
            // `signatures` begins with the routines, in their order.
            let all = extension.routines().zip(extension.signatures());
            let of_name = all.filter(|((_, own), _)| *own == name.name);
            found.extend(of_name.map(|((oid, _), (_, types))| (rank, types, Some(oid))));
        }
        if found.is_empty() {
            return Ok(None);
        }
        for own in self.routines(name.schema.as_deref(), &name.name) {
            let rank = rank(self.snapshot.schema_name(own.descriptor.schema_id));
            found.extend(rank.map(|rank| (rank, own.descriptor.signature(), None)));
        }

        found.retain(|(_, types, _)| inputs.as_ref().is_none_or(|inputs| inputs == types));
        let Some((_, first_types, oid)) = found.iter().min_by_key(|(rank, ..)| *rank) else {
            return Ok(None);
        };
        if found.iter().any(|(_, types, _)| types != first_types) {
            return Err(not_unique(named)
                .with_hint("Specify the argument list to select the function unambiguously."));
        }
        Ok(*oid)
    }

    /// Keeps the routines with the written inputs, and returns the types of those. A list without modes may name the output
    /// parameters of a procedure too.
    fn keep_fitting(
        &self,
        found: &mut Vec<RoutineRef>,
        word: RoutineWord,
        written: &[WrittenParameter],
    ) -> SqlResult<Vec<TypeId>> {
        let types = self.types_of(written.iter().filter(|parameter| parameter.mode() != Mode::Out))?;
        let may_name_outputs =
            word.admits(RoutineKind::Procedure) && written.iter().all(|parameter| parameter.mode.is_none());
        let lists_all = |routine: &RoutineDescriptor| {
            word.admits(routine.kind())
                && routine
                    .parameters
                    .iter()
                    .map(|parameter| parameter.ty.declared())
                    .eq(types.iter().copied())
        };
        found.retain(|own| {
            own.descriptor.signature() == types || may_name_outputs && lists_all(&own.descriptor)
        });
        Ok(types)
    }

    fn missing_routine(&self, named: &RoutineName, types: Option<&[TypeId]>) -> SqlError {
        let name = &named.name;
        if let Some(schema) = name.schema.as_deref().filter(|own| !self.schema_exists(self.real_schema(own)))
        {
            return SqlError::new(
                SqlState::INVALID_SCHEMA_NAME,
                format!("schema \"{schema}\" does not exist"),
            );
        }
        let operands = types.unwrap_or_default();
        let is_built_in = match named.word {
            RoutineWord::Cast => datum::cast::casts().iter().any(|cast| [cast.from, cast.to] == operands),
            RoutineWord::Operator => {
                datum::operators::by_name(&name.name)
                    .iter()
                    .filter(|own| datum::extensions::of_operator(own.oid).is_none())
                    .any(|own| own.left.into_iter().chain([own.right]).eq(operands.iter().copied()))
                    && name.schema.as_deref().is_none_or(|schema| schema == "pg_catalog")
            }
            _ => self.names_built_in(name, types),
        };
        if is_built_in {
            return SqlError::unsupported(format!("changing \"{name}\" is not supported: it is built in"));
        }

        if named.word == RoutineWord::Cast {
            let text = format!("cast from type {} does not exist", self.type_list(operands, " to type "));
            return SqlError::new(SqlState::UNDEFINED_OBJECT, text);
        }
        if named.word == RoutineWord::Operator {
            let prefix = if operands.len() == 1 { format!("{name} ") } else { String::new() };
            return undefined(format!(
                "operator does not exist: {prefix}{}",
                self.type_list(operands, &format!(" {name} "))
            ));
        }

        let noun = if named.word == RoutineWord::Routine { "function" } else { named.word.noun() };
        undefined(match types {
            Some([]) if named.word == RoutineWord::Aggregate => format!("aggregate {name}(*) does not exist"),
            Some(types) => format!("{noun} {name}({}) does not exist", self.type_list(types, ", ")),
            None => format!("could not find a {noun} named \"{name}\""),
        })
    }

    fn names_built_in(&self, name: &ObjectName, types: Option<&[TypeId]>) -> bool {
        let is_found = |extension: &Extension| {
            let home = self.extension_schema(extension.name);
            home.is_some_and(|home| name.schema.as_ref().is_none_or(|schema| *schema == home))
        };
        let is_there = match datum::extensions::of_function(&name.name) {
            Some(extension) => is_found(extension),
            None => name.schema.as_deref().is_none_or(|schema| schema == "pg_catalog"),
        };

        let added = datum::extensions::called(&name.name).iter().copied().filter(|own| is_found(own));
        let mut signatures = added.flat_map(|extension| extension.signatures());
        is_there && is_built_in(self.postgres_version(), &name.name, types)
            || signatures.any(|(own, inputs)| own == name.name && types.is_none_or(|types| types == inputs))
    }
}
