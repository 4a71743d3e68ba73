//! The relay between routers, when some of them do not answer.

use cell::server::Relay;
use proto::wire::{Letter, RelayAsk, RelayListen, RelayReply, RelayRequest, relay_request::Call};

async fn listen(relay: &Relay, router_id: u64, answers: Vec<Letter>) -> Vec<Letter> {
    let call = Some(Call::Listen(RelayListen { answers }));
    relay.call(RelayRequest { router_id, call }).await.letters
}

/// Router 1 asks the routers with odd ids.
async fn ask(relay: &Relay) -> RelayReply {
    let ask = RelayAsk { router_mask: 1, router_bits: 1, payload: "echo".into(), ..Default::default() };
    relay.call(RelayRequest { router_id: 1, call: Some(Call::Ask(ask)) }).await
}

#[tokio::test(start_paused = true)]
async fn a_silent_router_is_named_and_then_forgotten() {
    let relay = Relay::default();
    for router_id in 1..=3 {
        let relay = relay.clone();
        tokio::spawn(async move {
            let mut letters = Vec::new();
            loop {
                letters = listen(&relay, router_id, letters).await;
            }
        });
    }
    listen(&relay, 5, Vec::new()).await;

    let echo = vec![Letter { id: 3, payload: "echo".into() }];
    for silent in [vec![5], vec![]] {
        let reply = ask(&relay).await;
        assert_eq!((&reply.letters, reply.silent_routers), (&echo, silent));
    }
}

#[tokio::test(start_paused = true)]
async fn a_question_whose_asker_has_gone_is_not_delivered() {
    let relay = Relay::default();
    listen(&relay, 3, Vec::new()).await;

    assert!(tokio::time::timeout(proto::RELAY_WAIT / 2, ask(&relay)).await.is_err());
    assert!(listen(&relay, 3, Vec::new()).await.is_empty());
}
