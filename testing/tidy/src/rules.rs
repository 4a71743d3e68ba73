//! The rules: the map of crates, and the one owner of each outside library.

/// The top-level folders with crates, the lowest first. A crate may depend only on crates of its own folder or of an earlier one.
pub const LAYERS: &[&str] = &[
    "cluster",
    "model",
    "cell",
    "control",
    "wasm-policies",
    "planner",
    "sql",
    "services",
    "crds",
    "operator",
    "testing",
    "meridian",
];

/// A crate may name only those on its right. Crates go by the names of their packages.
pub const EDGES: &[(&str, &[&str])] = &[
    ("kv", &[]),
    ("runtime", &["kv"]),
    ("proto", &["kv", "runtime"]),
    ("kv-client", &["kv", "runtime", "proto"]),
    ("txn", &["kv", "runtime", "kv-client"]),
    ("cell", &["kv", "runtime", "proto", "kv-client"]),
    ("control", &["kv", "catalog", "runtime", "proto", "kv-client", "txn", "cell"]),
    ("policies", &[]),
    ("meridian-policy", &[]),
    ("ready-made-policies", &["meridian-policy"]),
    ("my-policy", &["meridian-policy"]),
    ("my-functions", &["meridian-policy"]),
    ("text-search", &[]),
    ("datum", &["text-search"]),
    ("extensions", &["datum", "catalog"]),
    ("catalog", &["kv", "datum"]),
    ("planner", &["kv", "datum", "catalog"]),
    ("routines", &["datum", "catalog", "planner"]),
    ("exec", &["datum", "catalog", "planner", "runtime"]),
    ("tables", &["kv", "datum", "catalog", "planner", "runtime", "proto", "kv-client", "txn", "policies"]),
    (
        "schema",
        &["kv", "datum", "catalog", "planner", "runtime", "proto", "kv-client", "txn", "policies", "tables"],
    ),
    ("virtual-catalog", &["kv", "datum", "catalog", "planner", "policies", "tables"]),
    (
        "router",
        &[
            "kv",
            "datum",
            "catalog",
            "planner",
            "runtime",
            "proto",
            "kv-client",
            "txn",
            "policies",
            "tables",
            "schema",
            "virtual-catalog",
        ],
    ),
    ("layers", &["kv", "catalog", "runtime"]),
    ("connectors", &["kv", "runtime", "layers"]),
    ("backup", &["kv", "datum", "catalog", "planner", "runtime", "txn", "tables", "schema", "layers"]),
    ("evidence", &["proto"]),
    ("console", &[]),
    ("pg-client", &[]),
    (
        "replication",
        &["kv", "datum", "catalog", "planner", "runtime", "txn", "tables", "schema", "router", "pg-client"],
    ),
    ("crds", &[]),
    ("operator", &["crds", "runtime", "proto", "evidence"]),
    (
        "meridian",
        &[
            "kv",
            "datum",
            "extensions",
            "catalog",
            "planner",
            "routines",
            "exec",
            "runtime",
            "proto",
            "kv-client",
            "txn",
            "cell",
            "control",
            "policies",
            "tables",
            "schema",
            "virtual-catalog",
            "router",
            "layers",
            "connectors",
            "backup",
            "evidence",
            "console",
            "pg-client",
            "replication",
            "crds",
            "operator",
            "workload",
        ],
    ),
    ("workload", &["pg-client"]),
    ("sim", &["kv", "runtime", "proto", "kv-client", "txn", "cell", "control", "workload"]),
    ("tidy", &[]),
];

/// The tests of a crate may also name these.
pub const TEST_EDGES: &[(&str, &[&str])] = &[
    ("txn", &["cell"]),
    ("cell", &["txn"]),
    ("schema", &["cell", "control", "sim", "virtual-catalog", "router", "routines"]),
];

/// How many modules of a crate lie in circles; a crate that is not listed has none. A count may only fall.
pub const MODULES_IN_CIRCLES: &[(&str, usize)] = &[
    ("catalog", 11),
    ("cell", 8),
    ("datum", 42),
    ("kv", 14),
    ("meridian-policy", 2),
    ("operator", 2),
    ("planner", 74),
    ("router", 28),
    ("schema", 39),
    ("tables", 16),
    ("txn", 24),
    ("virtual-catalog", 20),
];

/// These build without what is heavy, so that an edit there is checked in seconds.
pub const LIGHT: &[&str] =
    &["kv", "runtime", "kv-client", "txn", "cell", "control", "sim", "planner", "datum", "catalog", "layers"];
/// What a light crate must not pull in, by the start of the package's name.
pub const HEAVY: &[&str] = &["datafusion", "arrow", "kube", "wasmtime", "pgwire"];

/// Pure crates: no clock, no randomness, no runtime.
pub const PURE: &[&str] = &["kv", "text-search", "datum", "extensions", "catalog", "planner", "routines"];
/// What a pure crate must not depend on.
pub const IMPURE: &[&str] = &["tokio", "rand", "getrandom", "fjall", "tonic", "futures"];

/// Where the attributes of roles may be named: the one authority, and the code that parses, stores or prints them.
const ROLE_KEEPERS: &[&str] = &[
    "model/catalog/src/rights",
    "planner/src/parse",
    "planner/src/needs.rs",
    "sql/schema/src/ddl/role.rs",
    "sql/schema/src/ddl/membership.rs",
    "sql/virtual-catalog/src/roles.rs",
];

/// Memberships are also references between descriptors, which `schema::rows` locks and verifies.
const MEMBERSHIP_KEEPERS: &[&str] = &[
    "model/catalog/src/rights",
    "sql/schema/src/rows/references.rs",
    "sql/schema/src/rows/verify.rs",
    "sql/schema/src/ddl/role.rs",
    "sql/schema/src/ddl/membership.rs",
    "sql/virtual-catalog/src/roles.rs",
];

/// A field that says who may do what, and the only places that name it. All others ask `catalog::rights::may`.
pub const RIGHTS: &[(&str, &[&str])] = &[
    (".grants", &["model/catalog/src/rights"]),
    (".withheld", &["model/catalog/src/rights"]),
    (".superuser", ROLE_KEEPERS),
    (".create_role", ROLE_KEEPERS),
    (".bypass_rls", ROLE_KEEPERS),
    (".create_database", ROLE_KEEPERS),
    (".no_inherit", ROLE_KEEPERS),
    (".member_of", MEMBERSHIP_KEEPERS),
    (".admin_of", ROLE_KEEPERS),
    (".with_inherit", &["model/catalog/src/rights"]),
    (".without_inherit", &["model/catalog/src/rights"]),
    (".without_set", &["model/catalog/src/rights"]),
];

/// An outside library (as a path in source) and the only places that name it.
pub const OWNERS: &[(&str, &[&str])] = &[
    ("fjall::", &["cell/src/store"]),
    ("raft_engine::", &["cell/src/log"]),
    ("rustix::", &["cell/src/store"]),
    ("openraft::", &["cell/src/raft"]),
    ("datafusion", &["sql/exec/src"]),
    ("frostem::", &["model/text-search/src/language.rs"]),
    ("rust_stemmers::", &["model/text-search/src/language.rs"]),
    ("pgwire::", &["sql/router/src/wire"]),
    ("jsonwebtoken::", &["sql/router/src/access"]),
    ("ppp::", &["sql/router/src/access/proxy.rs"]),
    ("object_store::", &["services/connectors/src"]),
    ("zstd::", &["services/layers/src/object.rs"]),
    ("wasmtime::", &["wasm-policies/host"]),
    ("kube::", &["crds", "operator", "e2e-kind"]),
    ("opentelemetry", &["meridian/src", "meridian/tests"]),
    ("tokio_postgres_rustls::", &["operator/src/sql.rs"]),
    ("axum::", &["meridian/src"]),
    ("adya::", &["testing/workload/src/lists.rs"]),
    ("turmoil::", &["testing/sim/src"]),
];

/// Packages whose library has another name.
pub const LIBRARY_NAMES: &[(&str, &str)] = &[("md-5", "md5"), ("rustls-webpki", "webpki")];

/// A crate, and a dependency that only its generated code names.
pub const UNNAMED_DEPENDENCIES: &[(&str, &str)] = &[("proto", "tonic-prost")];
