//! What `kubectl describe` tells beside the conditions, once for each change.

use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::{Event, EventType, Recorder};
use sha2::{Digest, Sha256};

/// Kubernetes refuses an event with a longer note.
const NOTE_BYTES_MAX: usize = 1_024;

pub fn event(type_: EventType, reason: &str, note: &str) -> Event {
    // The recorder merges events with the same reason and action, and keeps the first note.
    let action = format!("Reconcile-{}", hex::encode(&Sha256::digest(note)[..4]));
    Event {
        type_,
        reason: reason.to_owned(),
        note: Some(note[..note.floor_char_boundary(NOTE_BYTES_MAX)].to_owned()),
        action,
        secondary: None,
    }
}

pub async fn publish(recorder: &Recorder, about: &ObjectReference, events: impl IntoIterator<Item = Event>) {
    for event in events {
        if let Err(error) = recorder.publish(&event, about).await {
            tracing::info!(%error, "an event was not written");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_events_with_the_same_note_can_be_merged() {
        let action = |note| event(EventType::Warning, "Why", note).action;
        assert_eq!(action("one"), action("one"));
        assert_ne!(action("one"), action("another"));
    }

    #[test]
    fn a_long_note_is_cut_by_bytes_between_two_characters() {
        assert_eq!(event(EventType::Warning, "Why", &"表".repeat(900)).note, Some("表".repeat(341)));
    }
}
