-- The name and the region of each restricted domicile that takes rows.
-- The routers may still run release 0.8, which lacks meridian_catalog.domiciles.
select name || '/primary', primary_region from meridian_catalog.databases where placement = 'restricted'
union all
select d.name || '/' || r.region, r.region
from meridian_catalog.databases d join meridian_catalog.regions r on r.database = d.name
where d.placement = 'restricted'
