//! Domiciles for CREATE DATABASE: the router's seam over this process's placement.

use async_trait::async_trait;
use catalog::moves::RangeCounts;
use control::{ControlError, domiciles::Domiciles, system_goal, view::LocalCells};
use kv::{DomicileDescriptor, DomicileId};
use schema::{DomicileMaker, Premises};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};

pub struct CatalogDomiciles {
    pub domiciles: Arc<Domiciles>,
    /// The cells of `driver::run_here`, if this process runs it. They are not in the registry.
    pub driven_cells: Option<LocalCells>,
}

#[async_trait]
impl DomicileMaker for CatalogDomiciles {
    async fn make(&self, wanted: DomicileDescriptor) -> SqlResult<DomicileId> {
        let name = wanted.name.clone();
        self.domiciles.make_domicile(wanted).await.map_err(|error| no_place(&name, &error))
    }

    async fn check_cells(&self, wanted: &DomicileDescriptor) -> SqlResult<()> {
        self.domiciles.check_cells(wanted).await.map_err(|error| no_place(&wanted.name, &error))
    }

    async fn premises(&self) -> SqlResult<Premises> {
        let read = async {
            anyhow::Ok((self.domiciles.usable_cells().await?, self.domiciles.usual_voters().await?))
        };
        let (cells, voters) = read.await.map_err(|e| {
            SqlError::new(SqlState::CANNOT_CONNECT_NOW, format!("the cells could not be listed: {e:#}"))
        })?;
        Ok(Premises::of(cells, voters))
    }

    async fn missing_regions(&self, among: &[String]) -> Vec<String> {
        self.domiciles.db.missing_regions(among).await
    }

    async fn announce_restriction(&self, domiciles: &[DomicileId]) -> bool {
        self.domiciles.announce_restriction(domiciles).await
    }

    async fn count_settled(&self, domicile: DomicileId) -> SqlResult<RangeCounts> {
        self.domiciles.count_settled(domicile).await.map_err(|error| unknown_place(domicile, &error))
    }

    async fn is_catalog_growing(&self) -> SqlResult<bool> {
        let local = self.driven_cells.as_ref().map(|cells| cells());
        system_goal::is_growing(&self.domiciles, local)
            .await
            .map_err(|error| unknown_place(DomicileId::SYSTEM, &error))
    }

    async fn is_at_home(&self, domicile: DomicileId) -> SqlResult<bool> {
        self.domiciles.is_at_home(domicile).await.map_err(|error| unknown_place(domicile, &error))
    }
}

fn unknown_place(domicile: DomicileId, error: &ControlError) -> SqlError {
    let text = format!("it is not known where the copies of domicile {domicile} lie: {error:#}");
    SqlError::new(SqlState::CANNOT_CONNECT_NOW, text)
}

fn no_place(name: &str, error: &ControlError) -> SqlError {
    let state = match error {
        ControlError::NoPlace(_) => SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
        _ => SqlState::CANNOT_CONNECT_NOW,
    };
    SqlError::new(state, format!("no place can be made for \"{name}\": {error:#}"))
}
