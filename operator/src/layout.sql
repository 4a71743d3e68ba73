-- A row for each region of each database.
-- The routers may still run release 0.8, which lacks meridian_catalog.domiciles.
select d.primary_region, d.survival_goal, d.placement, r.region, r.state, d.name
from meridian_catalog.databases d join meridian_catalog.regions r on r.database = d.name
