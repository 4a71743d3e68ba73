//! Whether the expressions of a body can run within the evaluator, and what they read then.

use crate::bind::clock::reads_start_time;
use crate::checked::Rules;
use crate::pure::{OF_CHANCE, OF_SESSION, Reads, fails_in_jobs};
use crate::routine::Impure;
use crate::scalar::Scalar;
use crate::view::CatalogView;
use datum::function::Volatility;
use datum::search::reads_default_configuration;
use datum::{Function, SqlType, TypeId};

/// What has been found in a body so far.
#[derive(Clone, Copy)]
pub struct Purity {
    pub reads: Reads,
    pub reads_time_zone: bool,
    pub calls_wasm: bool,
    pub fails_in_jobs: bool,
    /// The body is judged for the extended evaluator.
    pub is_extended: bool,
}

impl Purity {
    pub const OF_ARGUMENTS: Purity = Purity {
        reads: Reads::Arguments,
        reads_time_zone: false,
        calls_wasm: false,
        fails_in_jobs: false,
        is_extended: false,
    };

    /// The purity of an empty body that is bound by this view.
    pub fn within(view: &dyn CatalogView) -> Purity {
        Purity { is_extended: view.enclosing().is_some_and(|own| own.is_extended), ..Purity::OF_ARGUMENTS }
    }

    pub fn add(&mut self, scalar: &Scalar) -> Result<(), Impure> {
        let reads = match scalar {
            Scalar::Routine { callee, .. } => {
                return Err(format!("It calls {}, which needs the session.", callee.descriptor().name).into());
            }
            Scalar::Const { .. } | Scalar::Param { .. } | Scalar::Slot { .. }
                if scalar.ty().id.names_search_object() =>
            {
                Reads::Arguments
            }
            _ if scalar.ty().id.innermost().is_reg()
                && !(self.is_extended && scalar.ty().id.names_search_object()) =>
            {
                return Err("It looks up a name in the catalog.".into());
            }
            Scalar::Call { function, .. } if self.is_extended && reads_default_configuration(function) => {
                Reads::Arguments
            }
            _ if reads_start_time(scalar) => Reads::StartTime,
            Scalar::Call { function, .. } => {
                self.fails_in_jobs |= fails_in_jobs(function);
                reads_of(function)?
            }
            Scalar::Pure { routine, .. } => {
                self.calls_wasm |= routine.calls_wasm;
                self.fails_in_jobs |= routine.fails_in_jobs;
                routine.reads
            }
            Scalar::Checked { rules, .. } => self.add_rules(rules).map(|()| Reads::Arguments)?,
            _ => Reads::Arguments,
        };
        self.reads = self.reads.max(reads);
        self.reads_time_zone |= reads_time_zone(scalar);
        scalar.children().into_iter().try_for_each(|child| self.add(child))
    }

    fn add_rules(&mut self, rules: &Rules) -> Result<(), Impure> {
        match rules {
            Rules::Domain { parts, checks, .. } => {
                parts.iter().try_for_each(|parts| self.add_rules(parts))?;
                checks.iter().try_for_each(|(_, condition)| self.add(condition))
            }
            Rules::Elements(rules) | Rules::Bounds(rules) => self.add_rules(rules),
            Rules::Fields(fields) => fields.iter().try_for_each(|(_, rules)| self.add_rules(rules)),
        }
    }

    /// A routine that changes nothing and reads no clock is stable, whatever it declares.
    pub fn volatility(self, declared: Volatility) -> Volatility {
        match self.reads {
            Reads::Arguments => declared.min(Volatility::Stable),
            Reads::Session | Reads::StartTime => Volatility::Stable,
            Reads::Chance => Volatility::Volatile,
        }
    }
}

/// Whether a conversion from or to the type may need a time zone.
pub fn has_time_zone(ty: SqlType) -> bool {
    matches!(ty.id.innermost(), TypeId::TIMESTAMPTZ | TypeId::TIMETZ)
}

/// Whether this node itself may give another result in another time zone.
fn reads_time_zone(node: &Scalar) -> bool {
    let volatility = match node {
        Scalar::Pure { routine, .. } => return routine.reads_time_zone,
        Scalar::Call { function, .. } => function.volatility,
        Scalar::Operator { operator, .. } => operator.volatility,
        Scalar::Cast { cast, .. } | Scalar::CastArray { cast, .. } => cast.volatility,
        Scalar::CastViaText { .. } => Volatility::Stable,
        _ => Volatility::Immutable,
    };
    volatility != Volatility::Immutable
        && (has_time_zone(node.ty()) || node.children().into_iter().any(|child| has_time_zone(child.ty())))
}

fn reads_of(function: &Function) -> Result<Reads, Impure> {
    match function.name {
        name if OF_CHANCE.contains(&name) => Ok(Reads::Chance),
        name if OF_SESSION.contains(&name) => Ok(Reads::Session),
        "age" => Ok(Reads::Arguments),
        name if datum::functions::asks_session(function) => {
            Err(format!("It calls {name}, which needs the session.").into())
        }
        _ => Ok(Reads::Arguments),
    }
}
