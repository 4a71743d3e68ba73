//! The control plane: which cells belong to the cluster, and where its ranges lie.
