//! The control plane: which cells belong to the cluster, and where its ranges lie.
//!
//! ```text
//! registry      the rows of the cluster, its cells and its domiciles, in the system domicile
//! identity      what a store remembers of itself and its cluster
//! network       calls to other cells
//! domiciles     makes a domicile with its first range
//! view          the registry at one moment, and what follows from it
//! leases        sends leases back to their home region
//! pins          leases that an administrator wants in certain cells
//! permits       lets the operators of several Kubernetes clusters take turns
//! groups        which tables belong together
//! wishes        passes what tables wish for on to their ranges
//! system_goal   how many voters the catalog needs for the databases
//! relief        moves and cuts for busy cells
//! merges        chooses the neighbours that merge
//! rebalance     hurries the driver on request
//! driver        carries out the advice of `cell::placement`
//! layout        what would move, and what would fail, without doing it
//! lineage       refuses old copies of a store
//! seam          what the binary supplies: the catalog, upgrades, the cells' policies
//! decommission  empties a cell for good
//! comparison    has the replicas of all ranges compared
//! removal       removes domiciles that no database uses
//! repair        brings back ranges that have lost their majority for good
//! node          a cell's process: founding, joining, heartbeats, admin calls
//! ```
//! The simulator runs all of it. Time is `tokio::time` and `runtime::Clock`, randomness is `runtime::Entropy`, the disk is `cell::seam`, and
//! the network is [`network::Network`]. SQL, certificates and metrics are deliberately absent.

pub mod error;
pub mod registry;
pub mod identity;
pub mod network;
pub mod domiciles;
pub mod view;
mod leases;
mod pins;
pub mod permits;
pub mod groups;
mod wishes;
pub mod system_goal;
mod relief;
mod merges;
mod rebalance;
pub mod driver;
pub mod layout;
mod lineage;
pub mod seam;
mod decommission;
mod comparison;
pub mod removal;
pub mod repair;
pub mod node;

pub use error::{ControlError, ControlErrorKind, ControlResult};
pub use node::{Node, NodeOptions, NodeParts};
