//! What `kubectl describe` tells beside the conditions, once for each change.

use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::{Event, EventType, Recorder};

/// Kubernetes refuses an event with a longer note.
const NOTE_BYTES_MAX: usize = 1_024;

pub fn event(type_: EventType, reason: &str, note: &str) -> Event {
    Event {
        type_,
        reason: reason.to_owned(),
        note: Some(note[..note.floor_char_boundary(NOTE_BYTES_MAX)].to_owned()),
        action: "Reconcile".to_owned(),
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
    fn a_long_note_is_cut_by_bytes_between_two_characters() {
        assert_eq!(event(EventType::Warning, "Why", &"表".repeat(900)).note, Some("表".repeat(341)));
    }
}
