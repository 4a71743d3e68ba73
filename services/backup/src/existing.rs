//! The open database that receives the tables of a restore with `into_db`.
//!
//! The rows are ingested into its domiciles under new table ids. No descriptor has these ids until the last commit, so clients see
//! either nothing or the complete tables.

use crate::failure::{no_database, not_now};
use crate::remarks::listing;
use crate::selection::region_here;
use crate::transplant::{self, Graft, Selection, Transplant};
use catalog::backup::{Destination, RestoreOptions};
use catalog::region::Home;
use catalog::super_region::quoted_list;
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind};
use schema::Restoring;
use std::collections::BTreeMap;
use tables::error::SqlResult;

pub struct Existing {
    pub id: u32,
    pub database: DatabaseDescriptor,
    /// The database and all its objects.
    pub descriptors: Vec<Descriptor>,
}

impl Existing {
    /// Finds the database by its id, or by its name while the destination has no id.
    ///
    /// # Errors
    /// 3D000; 55000: it is being restored itself.
    pub async fn read(catalog: &Restoring, destination: &Destination) -> SqlResult<Existing> {
        for descriptor in catalog.objects_in(0).await? {
            let (id, Some(DescriptorKind::Database(database))) = (descriptor.id, descriptor.kind.clone())
            else {
                continue;
            };
            if id != destination.database_id
                && (destination.database_id != 0 || database.name != destination.name)
            {
                continue;
            }
            if database.restoring_job_id != 0 {
                return Err(schema::being_restored(&database));
            }

            let mut descriptors = catalog.objects_in(id).await?;
            descriptors.push(descriptor);
            return Ok(Existing { id, database, descriptors });
        }
        Err(no_database(&destination.name))
    }

    /// From the domiciles of the backup to those of this database. Sequences of the primary domicile follow a new primary region.
    ///
    /// # Errors
    /// 55000: one that the tables need is missing, or confined rows would leave the regions that may store them.
    pub fn domiciles(
        &self,
        selection: &Selection,
        destination: &Destination,
        options: &RestoreOptions,
    ) -> SqlResult<BTreeMap<u32, u32>> {
        let (old, used, name) = (selection.database(), selection.domiciles(), &self.database.name);
        if self.database.regions.iter().any(|region| region.closed) {
            return Err(not_now(format!(
                "the regions of database \"{name}\" are being changed; restore again afterwards"
            )));
        }

        let mut domiciles = BTreeMap::new();
        for home in old.homes() {
            let here = match home {
                Home::Region(region) => Home::Region(region_here(options, region)),
                _ => home,
            };
            let (from, to) = (old.domicile(home, 0), self.database.domicile(here, 0));
            if used.contains(&from.domicile_id) && (to.domicile_id == 0 || from.hides_keys != to.hides_keys) {
                return Err(not_now(format!(
                    "database \"{name}\" has no place like {} of the backup; give it the same regions and placement, \
                     or use region_map, without_regions or new_db_name",
                    from.name
                )));
            }

            let reach: Vec<String> =
                from.regions.iter().map(|own| region_here(options, own).to_owned()).collect();
            if from.hides_keys
                && let Some(outside) = to.regions.iter().find(|region| !reach.contains(region))
                && !destination.lost_domiciles.contains(&from.domicile_id)
                && let Some(table) = selection.table_stored_in(from.id())
            {
                let conflict = match (&reach[..], to.regions.len()) {
                    ([region], 1) => {
                        format!("region \"{region}\", which is not the primary region of database \"{name}\"")
                    }
                    _ => format!(
                        "{}, and database \"{name}\" would copy them to \"{outside}\"",
                        quoted_list(&reach)
                    ),
                };
                return Err(not_now(format!(
                    "the rows of \"{}\" are restricted to {conflict}; restore with new_db_name and copy the rows",
                    table.name
                )));
            }
            domiciles.extend((to.domicile_id != 0).then_some((from.domicile_id, to.domicile_id)));
        }
        Ok(domiciles)
    }

    /// # Errors
    /// As `domiciles` and `transplant::graft`.
    pub fn graft(
        &self,
        (selection, transplant): &(Selection, Transplant),
        destination: &Destination,
        options: &RestoreOptions,
    ) -> SqlResult<Graft> {
        let now = self.domiciles(selection, destination, options)?;
        if selection.domiciles().iter().any(|id| now.get(id) != destination.domiciles.get(id)) {
            return Err(not_now(format!(
                "the regions of database \"{}\" have changed; restore again",
                self.database.name
            )));
        }

        let mut graft = transplant::graft(selection, transplant, &self.descriptors, &options.new_table_name)?;
        let primary = &self.database.primary_region;
        if self.database.confines_any()
            && region_here(options, &selection.database().primary_region) != primary
        {
            let sequences = graft.new.iter().filter_map(|own| match &own.kind {
                Some(DescriptorKind::Sequence(own)) if own.domicile_id == self.database.domicile_id => {
                    Some(&own.name)
                }
                _ => None,
            });
            graft.notes.extend(listing(&format!("sequences move to region \"{primary}\""), sequences));
        }
        Ok(graft)
    }
}
