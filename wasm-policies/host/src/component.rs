//! From bytes to a component of the contract. A compiler leaves a core module; what it exports tells which world it is of.

use std::sync::Arc;

use wasmparser::{Parser, Payload};
use wit_component::{ComponentEncoder, StringEncoding};
use wit_parser::Resolve;

use crate::contract;
use crate::error::{Error, Result};
use crate::limits::MODULE_BYTES_MAX;

/// What a module is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    ShardKey,
    Residency,
    Functions,
}

/// What the outermost module or component says of itself.
struct Outline {
    core: bool,
    /// Carries a description of its world, as `wit-bindgen` leaves it.
    described: bool,
    purpose: Purpose,
    /// It is of version 1.1.0 of the contract.
    has_aggregates: bool,
}

/// Turns the core module that a compiler left into a component. What is a component already comes back as it is.
///
/// # Errors
/// If the module imports anything but the log, or does not export what the contract asks for. The text names it.
pub fn component_from_core(module: &str, bytes: &[u8]) -> Result<Vec<u8>> {
    encode(&Arc::from(module), bytes).map(|(_, component)| component)
}

/// As above, with what the module is for.
pub(crate) fn encode(module: &Arc<str>, bytes: &[u8]) -> Result<(Purpose, Vec<u8>)> {
    if bytes.len() > MODULE_BYTES_MAX {
        return Err(Error::ModuleTooLarge { module: module.clone(), bytes: bytes.len() });
    }
    let outline = outline(module, bytes)?;
    if !outline.core {
        return Ok((outline.purpose, bytes.to_vec()));
    }
    let outside =
        |e: anyhow::Error| Error::OutsideContract { module: module.clone(), reason: format!("{e:#}") };
    let mut bytes = bytes.to_vec();
    if !outline.described {
        let mut resolve = Resolve::default();
        let (wit, world) = match outline.purpose {
            Purpose::ShardKey => (contract::WIT, "shard-key-module"),
            Purpose::Residency => (contract::WIT, "residency-module"),
            Purpose::Functions => (contract::FUNCTION_WIT, "function-module"),
        };
        let mut package = resolve.push_source("contract.wit", wit).map_err(outside)?;
        if outline.has_aggregates {
            package = resolve.push_source("contract-1.1.wit", contract::WIT_1_1).map_err(outside)?;
        }
        let world = resolve.select_world(&[package], Some(world)).map_err(outside)?;
        wit_component::embed_component_metadata(&mut bytes, &resolve, world, StringEncoding::UTF8)
            .map_err(outside)?;
    }
    let mut encoder = ComponentEncoder::default().validate(true).module(&bytes).map_err(outside)?;
    Ok((outline.purpose, encoder.encode().map_err(outside)?))
}

fn outline(module: &Arc<str>, bytes: &[u8]) -> Result<Outline> {
    // The parser shows wrong bytes in a dozen lines.
    let line = |e: &dyn std::fmt::Display| e.to_string().split_whitespace().collect::<Vec<_>>().join(" ");
    let malformed = |e: &dyn std::fmt::Display| Error::Malformed { module: module.clone(), reason: line(e) };
    let foreign = |import: &str| Error::ForeignImport { module: module.clone(), import: import.to_owned() };
    let (mut depth, mut described, mut exports) = (0_u32, false, Vec::new());
    for payload in Parser::new(0).parse_all(bytes) {
        match payload.map_err(|e| malformed(&e))? {
            Payload::ModuleSection { .. } | Payload::ComponentSection { .. } => depth += 1,
            Payload::End(_) => depth = depth.saturating_sub(1),
            _ if depth > 0 => {}
            Payload::ImportSection(imports) => {
                for import in imports.into_imports() {
                    let import = import.map_err(|e| malformed(&e))?;
                    if !contract::IMPORTS.contains(&import.module) {
                        return Err(foreign(&format!("{}.{}", import.module, import.name)));
                    }
                }
            }
            Payload::ComponentImportSection(imports) => {
                for import in imports {
                    let import = import.map_err(|e| malformed(&e))?;
                    if !contract::IMPORTS.contains(&import.name.name) {
                        return Err(foreign(import.name.name));
                    }
                }
            }
            Payload::ExportSection(all) => {
                for export in all {
                    exports.push(export.map_err(|e| malformed(&e))?.name.to_owned());
                }
            }
            Payload::ComponentExportSection(all) => {
                for export in all {
                    exports.push(export.map_err(|e| malformed(&e))?.name.name.to_owned());
                }
            }
            Payload::CustomSection(section) => described |= section.name().starts_with("component-type"),
            _ => {}
        }
    }
    let exports = |interface: &str| exports.iter().any(|e| e.starts_with(interface));
    let purpose = match (exports(contract::SHARD_KEY), exports(contract::RESIDENCY)) {
        (true, false) => Purpose::ShardKey,
        (false, true) => Purpose::Residency,
        (false, false) if exports(contract::FUNCTIONS) => Purpose::Functions,
        (both, _) => {
            let reason = format!(
                "it exports {} of {} and {}; a module is for one of them",
                if both { "both" } else { "neither" },
                contract::SHARD_KEY,
                contract::RESIDENCY
            );
            return Err(Error::OutsideContract { module: module.clone(), reason });
        }
    };
    let has_aggregates = purpose == Purpose::Residency && exports(contract::AGGREGATES);
    Ok(Outline { core: Parser::is_core_wasm(bytes), described, purpose, has_aggregates })
}
