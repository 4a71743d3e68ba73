//! The address ranges that the cells' NetworkPolicy admits. A manifest adds ranges at once. Those that it lacks stay until the
//! registry shows that no member needs them, or the operator itself would cut the database in two.

use crate::names::Names;
use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::{Api, Client};
use serde_json::{Value, json};

/// The ranges that are admitted now.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn read(client: &Client, names: &Names) -> kube::Result<Vec<String>> {
    let policies = Api::<NetworkPolicy>::namespaced(client.clone(), &names.namespace);
    Ok(policies.get_opt(&names.cells()).await?.map(ranges).unwrap_or_default())
}

/// Of the first rule, which is that for the cells' port. The operator writes no range with exceptions.
fn ranges(policy: NetworkPolicy) -> Vec<String> {
    let rule = policy.spec.and_then(|spec| spec.ingress?.into_iter().next());
    let blocks = rule.and_then(|rule| rule.from).into_iter().flatten().filter_map(|peer| peer.ip_block);
    blocks.filter(|block| block.except.is_none()).map(|block| block.cidr).collect()
}

/// Adds ranges to the policy that the manifest gives.
pub fn keep(policy: &mut Value, admitted: &[String]) {
    let Some(peers) = policy.pointer_mut("/spec/ingress/0/from").and_then(Value::as_array_mut) else {
        return;
    };
    for cidr in admitted {
        let peer = json!({ "ipBlock": { "cidr": cidr } });
        if !peers.contains(&peer) {
            peers.push(peer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn policy(cidrs: &[&str]) -> Value {
        let mut peers = vec![json!({ "podSelector": {} })];
        peers.extend(cidrs.iter().map(|cidr| json!({ "ipBlock": { "cidr": cidr } })));
        json!({
            "apiVersion": "networking.k8s.io/v1",
            "kind": "NetworkPolicy",
            "metadata": { "name": "shop-cells" },
            "spec": { "podSelector": {}, "ingress": [{ "from": peers }, { "ports": [] }] },
        })
    }

    fn applied(live: Value) -> Value {
        let mut wanted = policy(&["10.2.0.0/16", "10.3.0.0/16"]);
        keep(&mut wanted, &ranges(serde_json::from_value(live).unwrap()));
        wanted
    }

    #[test]
    fn new_ranges_come_while_old_ones_stay() {
        let both = applied(policy(&["10.1.0.0/16", "10.2.0.0/16"]));
        assert_eq!(both, policy(&["10.2.0.0/16", "10.3.0.0/16", "10.1.0.0/16"]));
        assert_eq!(applied(both.clone()), both, "the next look writes nothing");
    }
}
