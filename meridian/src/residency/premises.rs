//! Reads the cells and a database's rules as of one moment. The router and every cell do so, and get the same.
//!
//! The rules come from the database's descriptor. The rows that the placement driver obeys are derived from it, and might be wrong.

use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, reserved};
use control::registry::{self, Order};
use evidence::Time;
use evidence::subject::{Cell, Domicile, Premises, SeparatedMember, SuperRegion};
use kv::{CellDescriptor, DomicileDescriptor, DomicileId, StoreId, Timestamp, key};
use prost::Message;
use std::fmt::Display;
use tables::{SqlError, SqlResult, SqlState};
use txn::{Db, Transaction, TxnOptions};

pub fn unavailable(error: impl Display) -> SqlError {
    SqlError::new(SqlState::CANNOT_CONNECT_NOW, format!("the registry cannot be read: {error}"))
}

/// # Errors
/// 3D000: the database does not exist at that moment. Else the system domicile does not answer.
pub async fn read(db: &Db, database_id: u32, at: Time) -> SqlResult<(DatabaseDescriptor, Premises)> {
    let moment = Timestamp::new(at.wall_ns(), 0);
    db.clock().reach(moment).await;
    let reader = db.begin(TxnOptions {
        name: "residency report".to_owned(),
        start: Some(moment),
        ..Default::default()
    });

    let stored = reader.get(reserved::descriptor_key(database_id)).await?;
    let database = match stored.map(|bytes| Descriptor::decode_checked(database_id, &bytes)).transpose()? {
        Some(Descriptor { kind: Some(DescriptorKind::Database(database)), .. }) if !database.dropped => {
            database
        }
        _ => return Err(SqlError::new(SqlState::INVALID_CATALOG_NAME, "the database does not exist")),
    };

    let (cells, retired_cells) = cells(db, &reader).await?;
    let domiciles = domiciles(&reader, &database).await?;
    let premises = Premises {
        at,
        database: database.name.clone(),
        database_id,
        regions: database.regions.iter().map(|region| region.name.clone()).collect(),
        is_restricted: database.is_placement_restricted,
        domiciles,
        cells,
        retired_cells,
        super_regions: super_regions(&database),
        separated_members: database.separated_members().into_iter().map(separated_member).collect(),
    };
    Ok((database, premises))
}

/// The cluster's cells, and the retired ones.
///
/// # Errors
/// The system domicile does not answer.
pub async fn cells(db: &Db, reader: &Transaction) -> SqlResult<(Vec<Cell>, Vec<Cell>)> {
    let (mut all, orders) = registry::cells_and_orders(reader).await.map_err(unavailable)?;
    if all.is_empty() {
        // Cells that all run in one process have no registry.
        all = db.sender().transport().map(|transport| transport.cells()).unwrap_or_default();
    }

    let cell = |row: CellDescriptor| Cell { id: row.store_id, region: row.region, zone: row.zone };
    let is_member = |cell: &Cell| orders.get(&StoreId(cell.id)) != Some(&Order::Gone);
    Ok(all.into_iter().filter(|row| row.store_id != 0).map(cell).partition(is_member))
}

/// Those that take the database's rows now.
pub fn present_domiciles(database: &DatabaseDescriptor) -> Vec<DomicileDescriptor> {
    database.homes().into_iter().map(|home| database.domicile(home, 0)).collect()
}

fn super_regions(database: &DatabaseDescriptor) -> Vec<SuperRegion> {
    let listed = |own: &catalog::SuperRegion| {
        let mut domiciles = database.domiciles();
        domiciles.retain(|id| database.region_of(*id).is_some_and(|home| own.contains(home)));
        // The descriptor does not say which former domicile was that of a dropped member, so all of them count.
        if own.leaving.iter().any(|former| database.region(former).is_none()) {
            domiciles.extend(database.former_domicile_ids.iter().copied().map(DomicileId));
        }
        SuperRegion {
            name: own.name.clone(),
            regions: own.regions.clone(),
            leaving: own.leaving.clone(),
            domiciles: domiciles.into_iter().map(u32::from).collect(),
        }
    };
    database.super_regions.iter().map(listed).collect()
}

fn separated_member((super_region, region): (&str, &str)) -> SeparatedMember {
    SeparatedMember { super_region: super_region.to_owned(), region: region.to_owned() }
}

fn rule_of(domicile: DomicileDescriptor) -> Domicile {
    let regions = Some(domicile.regions).filter(|regions| !regions.is_empty());
    Domicile { id: domicile.domicile_id, name: domicile.name, regions }
}

/// The domicile of a dropped region keeps its rule for as long as it keeps its past. After that no region may hold confined rows of it.
async fn domiciles(reader: &Transaction, database: &DatabaseDescriptor) -> SqlResult<Vec<Domicile>> {
    let mut all: Vec<Domicile> = present_domiciles(database).into_iter().map(rule_of).collect();
    let if_removed = if database.confines_any() {
        Some(Vec::new())
    } else {
        all.first().and_then(|primary| primary.regions.clone())
    };

    for id in database.former_domicile_ids.iter().copied() {
        all.push(match reader.get(key::domicile_row(DomicileId(id))).await? {
            Some(row) => {
                let former = DomicileDescriptor::decode(row).map_err(SqlError::internal)?;
                rule_of(DomicileDescriptor { name: format!("{} (dropped)", former.name), ..former })
            }
            None => Domicile {
                id,
                name: format!("{}/d{id} (dropped)", database.name),
                regions: if_removed.clone(),
            },
        });
    }
    Ok(all)
}
