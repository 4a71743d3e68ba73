//! CREATE SCHEMA with elements: the schema, and then each element as a statement of its owner that finds the schema first.

use crate::session::Session;
use crate::session::execution::run::{Bound, Mode};
use crate::session::plans::prepared::Prepared;
use crate::wire::Wire;
use planner::parse::Statement;
use planner::parse::ddl::Ddl;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::SqlResult;

impl Session {
    /// # Errors
    /// For the client, or for a retry; nothing of the statement is left in the transaction then.
    pub(crate) async fn create_schema_with(
        &mut self,
        wire: &mut Wire,
        catalog: &Arc<SessionCatalog>,
        (name, owner): (&str, Option<&str>),
        elements: &[Statement],
        text: &Arc<str>,
    ) -> SqlResult<String> {
        let name: &str = &catalog.new_schema_name(name, owner)?;
        planner::parse::schema_elements::check_schema(elements, name)?;

        let (start, depth) = (self.mark_steps(), self.savepoints_len());
        self.shared.settings.lock().push_savepoint();
        let created = async {
            let schema = Ddl::CreateSchema {
                name: name.to_owned(),
                if_not_exists: false,
                owner: owner.map(str::to_owned),
            };
            let (tag, _) = Box::pin(self.ddl(catalog, text, &schema)).await?;

            let path: Vec<String> =
                [name.to_owned()].into_iter().chain(catalog.search_path.iter().cloned()).collect();
            self.shared.set("search_path", Some(&path), true)?;
            if let Some(owner) = owner {
                self.shared.set(
                    "role",
                    Some(std::slice::from_ref(&catalog.role_named(owner)?.1.name)),
                    true,
                )?;
            }

            let mode = Mode { describe: false, rows_max: 0, autocommit: false, discard: false };
            for element in elements {
                let prepared = Prepared::new(Arc::new(element.clone()), Vec::new());
                self.attempt_inner(
                    wire,
                    &Bound { prepared, params: Arc::default(), formats: Vec::new() },
                    mode,
                )
                .await?;
            }
            Ok(tag)
        }
        .await;

        {
            let mut settings = self.shared.settings.lock();
            settings.rollback_to_savepoint(depth);
            settings.release_savepoints(depth);
        }
        self.end_steps(start, created)
    }
}
