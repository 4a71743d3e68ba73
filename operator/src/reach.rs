//! Where the operator looks for its resources. It runs a set of controllers for each reach.

use kube::{Api, Client, Resource, core::NamespaceResourceScope};
use std::collections::BTreeSet;

/// One namespace, or all of them.
#[derive(Clone)]
pub struct Reach {
    pub client: Client,
    namespace: Option<String>,
}

impl Reach {
    /// One reach for each namespace; the whole cluster if none is named.
    pub fn each(client: &Client, namespaces: &BTreeSet<String>) -> Vec<Reach> {
        let reach = |namespace| Reach { client: client.clone(), namespace };
        match namespaces.is_empty() {
            true => vec![reach(None)],
            false => namespaces.iter().cloned().map(Some).map(reach).collect(),
        }
    }

    pub fn api<K: Resource<DynamicType = (), Scope = NamespaceResourceScope>>(&self) -> Api<K> {
        match &self.namespace {
            Some(namespace) => Api::namespaced(self.client.clone(), namespace),
            None => Api::all(self.client.clone()),
        }
    }
}
