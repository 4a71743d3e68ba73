//! Names and labels of everything that belongs to a database.

use kube::ResourceExt;
use serde_json::{Value, json};

/// On every object: the database that it belongs to.
pub const LABEL_DATABASE: &str = "meridiandb.dev/database";
pub const LABEL_REGION: &str = "meridiandb.dev/region";
/// Routers that have it serve the console.
pub const CONSOLE_VARIABLE: &str = "MERIDIAN_LISTEN_CONSOLE";
pub const LABEL_ZONE: &str = "meridiandb.dev/zone";
/// The well-known label of nodes.
pub const LABEL_NODE_REGION: &str = "topology.kubernetes.io/region";
pub const LABEL_COMPONENT: &str = "app.kubernetes.io/component";
/// Kubernetes sets it on each pod of a StatefulSet.
pub const LABEL_POD: &str = "statefulset.kubernetes.io/pod-name";
/// The component of the Services that lead to one cell.
pub const LEASEHOLDER: &str = "leaseholder";
/// The component of the Service for load balancers that send a PROXY header.
pub const PROXIED: &str = "proxied";
/// On the StatefulSets of a Database that sleeps or wakes.
pub const ANNOTATION_HIBERNATION: &str = "meridiandb.dev/hibernation";
/// The volume with the keys that sign ServiceAccounts' tokens.
pub const TOKEN_KEYS_VOLUME: &str = "token-keys";
/// The operator's own pods, by the chart.
pub const OPERATOR_NAME: &str = "meridian-operator";

/// What a policy module is called in SQL, whose names have underscores where Kubernetes' have hyphens.
pub fn module_name(module: &crds::PolicyModule) -> String {
    module.name_any().replace('-', "_")
}

/// The name in SQL of a DatabaseRole.
pub fn role_name(role: &crds::DatabaseRole) -> String {
    role.spec.name.clone().unwrap_or_else(|| role.name_any().replace('-', "_"))
}

/// Names of one database's objects.
#[derive(Clone, Debug)]
pub struct Names {
    pub database: String,
    pub namespace: String,
}

impl Names {
    pub fn of(database: &crds::Database) -> Names {
        Names { database: database.name_any(), namespace: database.namespace().unwrap_or_default() }
    }
    fn with(&self, suffix: &str) -> String {
        format!("{}-{suffix}", self.database)
    }
    /// The StatefulSet of a zone.
    pub fn cells_of(&self, zone: &str) -> String {
        self.with(zone)
    }
    /// The Service that gives each cell its name, and the budget over all cells.
    pub fn cells(&self) -> String {
        self.with("cells")
    }
    /// The budget over all routers. Their one Deployment had this name when they did not know their region.
    pub fn routers(&self) -> String {
        self.with("router")
    }
    /// The Deployment of a region's routers, and the Service that reaches them alone.
    pub fn routers_of(&self, region: &str) -> String {
        self.with(&format!("router-{region}"))
    }
    /// The Service that leads to the cell with most of a region's load.
    pub fn leaseholder_of(&self, region: &str) -> String {
        self.with(&format!("{LEASEHOLDER}-{region}"))
    }
    /// The Service by which browsers reach a region's routers.
    pub fn console_of(&self, region: &str) -> String {
        self.with(&format!("console-{region}"))
    }
    /// The Secret of the operator's own role.
    pub fn operator_secret(&self) -> String {
        self.with("operator")
    }
    /// The Service by which the operator reaches the routers of any region.
    pub fn operator_service(&self) -> String {
        self.with("operator")
    }
    pub fn ca_secret(&self) -> String {
        self.with("ca")
    }

    pub fn proxied(&self) -> String {
        self.with(PROXIED)
    }

    /// The ConfigMap with this Kubernetes cluster's keys for ServiceAccounts' tokens.
    pub fn token_keys(&self) -> String {
        self.with(TOKEN_KEYS_VOLUME)
    }

    /// The CA of DatabaseRoles' certificates. The dot keeps it apart from the Secrets of databases.
    pub fn client_ca_secret(&self) -> String {
        self.with("clients.ca")
    }

    /// The Secret of a DatabaseRole.
    pub fn role_secret(&self, resource: &str) -> String {
        self.with(&format!("role.{resource}"))
    }

    /// The cluster's name in certificates.
    pub fn cluster(&self) -> String {
        format!("{}.{}", self.database, self.namespace)
    }

    /// The certificate of a region's cells. Before 0.3 all regions shared one (`None`).
    pub fn cell_tls(&self, region: Option<&str>) -> String {
        self.of_region("cell-tls", region)
    }

    /// With a dot, which the Secrets that are named after databases and users cannot have.
    fn of_region(&self, suffix: &str, region: Option<&str>) -> String {
        let name = self.with(suffix);
        region.map(|region| format!("{name}.{region}")).unwrap_or(name)
    }

    /// The operator's own certificate, with which cells take its orders.
    pub fn operator_tls(&self) -> String {
        self.with("operator-tls")
    }
    pub fn router_tls(&self, region: Option<&str>) -> String {
        self.of_region("router-tls", region)
    }
    /// What applications need for a database. SQL's names have underscores, Kubernetes' have hyphens.
    pub fn database_secret(&self, database: &str) -> String {
        self.with(&database.replace('_', "-"))
    }
    pub fn user_secret(&self, user: &str) -> String {
        self.with(&format!("user-{}", user.replace('_', "-")))
    }
    /// The copy of an application's Secret that leads to one region.
    pub fn regional_secret(original: &str, region: &str) -> String {
        format!("{original}.{region}")
    }
    /// The name under which SQL clients of any namespace reach the database.
    pub fn host(&self) -> String {
        self.host_of(&self.database)
    }
    /// That of a Service.
    pub fn host_of(&self, service: &str) -> String {
        format!("{service}.{}.svc", self.namespace)
    }
    /// host:port of a cell by its pod.
    pub fn cell_address(&self, pod: &str) -> String {
        format!("{pod}.{}.{}.svc:{}", self.cells(), self.namespace, crate::ports::CELL)
    }
    /// All cells at once.
    pub fn join(&self) -> String {
        format!("{}.{}.svc:{}", self.cells(), self.namespace, crate::ports::CELL)
    }

    /// As `cell_address`, for all Kubernetes clusters.
    pub fn cell_address_in(&self, pod: &str, domain: &str) -> String {
        format!("{pod}.{}", self.join_in(domain))
    }

    /// All cells of the Kubernetes cluster with this domain.
    pub fn join_in(&self, domain: &str) -> String {
        format!("{}.{domain}:{}", self.host_of(&self.cells()), crate::ports::CELL)
    }

    /// Takes the address of one of this Database's cells apart. One by `cell_address` has no domain.
    pub fn pod_and_domain<'t>(&self, address: &'t str) -> Option<(&'t str, Option<&'t str>)> {
        let (pod, service) = address.rsplit_once(':')?.0.split_once('.')?;
        let rest = service.strip_prefix(self.host_of(&self.cells()).as_str())?;
        Some((pod, rest.strip_prefix('.')))
    }

    /// The volume claim of a pod.
    pub fn claim(pod: &str) -> String {
        format!("data-{pod}")
    }

    /// Whether an object has this database's label.
    pub fn owns(&self, object: &impl ResourceExt) -> bool {
        object.labels().get(LABEL_DATABASE) == Some(&self.database)
    }

    /// What selects the pods of a component.
    pub fn selector(&self, component: &str) -> Value {
        json!({ LABEL_DATABASE: self.database, LABEL_COMPONENT: component })
    }
    /// The same as text.
    pub fn selector_text(&self, component: &str) -> String {
        format!("{LABEL_DATABASE}={},{LABEL_COMPONENT}={component}", self.database)
    }
    /// Labels of an object that outlives the Database. GitOps engines take what has an instance label and no owner for a leftover
    /// of their own, and delete it.
    pub fn labels_kept(&self) -> Value {
        let mut labels = self.labels("secret");
        labels.as_object_mut().expect("it is made below").remove("app.kubernetes.io/instance");
        labels
    }
    /// Labels of an object.
    pub fn labels(&self, component: &str) -> Value {
        json!({
            "app.kubernetes.io/name": "meridian",
            "app.kubernetes.io/instance": self.database,
            "app.kubernetes.io/managed-by": OPERATOR_NAME,
            LABEL_COMPONENT: component,
            LABEL_DATABASE: self.database,
        })
    }
}
