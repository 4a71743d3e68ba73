//! Certificates of one CA that name a cluster and a region.

use super::*;
use proto::identity::Scope;

struct Issuer(certs::Pair);

impl Issuer {
    fn new() -> Issuer {
        Issuer(certs::ca(None).unwrap())
    }

    fn issue(&self, role: Identity, scope: Option<Scope>) -> Option<Arc<TlsFiles>> {
        let pair = certs::node(&self.0, &Claims { role: Some(role), scope }, &[], None).unwrap();
        Some(TlsFiles::from_pem(&self.0.cert, &pair).unwrap())
    }
}

fn in_eu(cluster: &str) -> Option<Scope> {
    Some(Scope { cluster: cluster.to_owned(), region: Some("eu".to_owned()), transitional: false })
}

fn transitional(cluster: &str) -> Option<Scope> {
    in_eu(cluster).map(|scope| Scope { transitional: true, ..scope })
}

async fn client(tls: Option<Arc<TlsFiles>>, server: &Listening) -> Result<AdminClient, AdminError> {
    AdminClient::connect(&Dialer::new(Arc::new(TcpDial), tls), &server.address, LIMIT).await
}

fn join_from(region: &str) -> wire::JoinRequest {
    let cell = CellDescriptor { region: region.to_owned(), ..Default::default() };
    wire::JoinRequest { cell: cell.encode_to_vec().into(), ..Default::default() }
}

fn batch_from(region: &str) -> BatchRequest {
    BatchRequest::new(Header { gateway_region: region.to_owned(), ..Default::default() }, [])
}

fn refusal<T>(answer: Result<T, impl ToString>) -> String {
    answer.err().map(|error| error.to_string()).unwrap_or_default()
}

#[tokio::test]
async fn clusters_that_share_a_ca_stay_apart_and_change_their_certificates_while_they_run() {
    let ca = Issuer::new();
    let cases = [
        (None, transitional("shop"), None),
        (transitional("shop"), None, None),
        (transitional("shop"), in_eu("shop"), None),
        (in_eu("shop"), transitional("shop"), None),
        (in_eu("shop"), None, Some("names no cluster")),
        (None, in_eu("shop"), Some("names no cluster")),
        (in_eu("shop"), in_eu("bank"), Some("is for cluster")),
        (transitional("shop"), transitional("bank"), Some("is for cluster")),
    ];
    for (of_cell, of_admin, expected) in cases {
        let server = listen_at("127.0.0.1:0", ca.issue(Identity::Cell, of_cell.clone()), CLUSTER).await;
        let asked =
            async { client(ca.issue(Identity::Admin, of_admin.clone()), &server).await?.status().await };
        let said = refusal(asked.await);
        assert!(
            expected.map_or(said.is_empty(), |text| said.contains(text)),
            "{of_cell:?}, {of_admin:?}: {said}"
        );
    }
}

#[tokio::test]
async fn each_role_makes_only_its_own_calls() {
    let ca = Issuer::new();
    let member = listen_at("127.0.0.1:0", ca.issue(Identity::Cell, transitional("shop")), CLUSTER).await;
    let waiting = listen_at("127.0.0.1:0", ca.issue(Identity::Cell, transitional("shop")), b"").await;
    let table = [
        (Identity::Cell, "status peers kv create attest purge enlist join raft adopt overview"),
        (Identity::Router, "status peers kv create attest purge"),
        (
            Identity::Admin,
            "status peers purge overview init decommission plan configure pin quarantine permits password access drain finish",
        ),
    ];

    for ((role, expected), scope) in table.into_iter().flat_map(|row| [(row, in_eu("shop")), (row, None)]) {
        let tls = ca.issue(role, scope);
        let mut admin = client(tls.clone(), &member).await.unwrap();
        let mut founder = client(tls.clone(), &waiting).await.unwrap();
        let streams = peers(Arc::new(TcpDial), tls, CLUSTER, &member.address);
        let cells = kv_client::RemoteCells::new(streams.clone(), None, clock());
        let answers = [
            ("status", refusal(admin.status().await)),
            ("peers", refusal(admin.peers().await)),
            ("kv", refusal(cells.send(StoreId(2), batch_from("eu")).await)),
            ("create", refusal(admin.create_range(Default::default()).await)),
            ("attest", refusal(admin.attest(Default::default()).await)),
            ("purge", refusal(admin.purge(Default::default()).await)),
            ("enlist", refusal(founder.create_range(Default::default()).await)),
            ("join", refusal(admin.join(join_from("eu")).await)),
            ("raft", refusal(raft(&streams).call(StoreId(2), message(1, "")).await)),
            ("adopt", refusal(admin.adopt_version().await)),
            ("overview", refusal(admin.overview().await)),
            ("init", refusal(admin.init(Default::default()).await)),
            ("decommission", refusal(admin.decommission(Default::default()).await)),
            ("plan", refusal(admin.plan_decommission(Default::default()).await)),
            ("configure", refusal(admin.configure(Default::default()).await)),
            ("pin", refusal(admin.pin_lease(Default::default()).await)),
            ("quarantine", refusal(admin.quarantine(Default::default()).await)),
            ("permits", refusal(admin.permits(Default::default()).await)),
            ("password", refusal(admin.set_password(Default::default()).await)),
            ("access", refusal(admin.reset_access().await)),
            ("drain", refusal(admin.drain().await)),
            ("finish", refusal(admin.finish_upgrade().await)),
        ];

        let allowed =
            answers.iter().filter(|(_, said)| !said.contains("may not call")).map(|(call, _)| *call);
        assert_eq!(allowed.collect::<Vec<_>>().join(" "), expected, "{role:?}: {answers:?}");
    }
}

#[tokio::test]
async fn a_process_speaks_only_for_the_region_of_its_certificate() {
    let ca = Issuer::new();
    let server = listen_at("127.0.0.1:0", ca.issue(Identity::Cell, in_eu("shop")), CLUSTER).await;
    let wrong = r#"is for region "eu", not for "us""#;

    let router =
        peers(Arc::new(TcpDial), ca.issue(Identity::Router, in_eu("shop")), CLUSTER, &server.address);
    let cells = kv_client::RemoteCells::new(router, None, clock());
    cells.send(StoreId(2), batch_from("eu")).await.unwrap();
    assert!(refusal(cells.send(StoreId(2), batch_from("us")).await).contains(wrong));

    let mut cell = client(ca.issue(Identity::Cell, in_eu("shop")), &server).await.unwrap();
    cell.join(join_from("eu")).await.unwrap();
    assert!(refusal(cell.join(join_from("us")).await).contains(wrong));

    let mut admin = client(ca.issue(Identity::Admin, in_eu("shop")), &server).await.unwrap();
    let export = wire::QuarantineExport { region: "us".to_owned(), ..Default::default() };
    let action = Some(wire::quarantine_request::Action::Export(export));
    assert!(refusal(admin.quarantine(wire::QuarantineRequest { action }).await).contains(wrong));
}

#[tokio::test]
async fn silent_sockets_do_not_keep_peers_out() {
    let ca = Issuer::new();
    let server = listen_at("127.0.0.1:0", ca.issue(Identity::Cell, None), CLUSTER).await;
    let mut silent = Vec::new();
    for _ in 0..super::super::accept::HANDSHAKES_MAX + 10 {
        silent.push(tokio::net::TcpStream::connect(&server.address).await.unwrap());
    }

    client(ca.issue(Identity::Admin, None), &server).await.unwrap().status().await.unwrap();
}
