//! Notes that the client prints during a run, once for each topic.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use quorate_system::messages::Messages;
use quorate_system::sync::lock;

use super::Registry;

pub(super) struct NotePrinter {
    messages: Box<dyn Messages + Send + Sync>,
    claimed_topics: Mutex<BTreeSet<String>>,
}

impl NotePrinter {
    pub(super) fn print(&self, note: &str) {
        self.messages.note(note);
    }
}

impl Registry {
    /// A client that passes its notes to `messages`.
    pub fn with_notes(self, messages: impl Messages + Send + Sync + 'static) -> Self {
        let printer = NotePrinter { messages: Box::new(messages), claimed_topics: Mutex::default() };
        Self { notes: Some(Arc::new(printer)), ..self }
    }

    /// The printer for a note, if this client has one and `topic` is new.
    pub(super) fn claim_note(&self, topic: &str) -> Option<&NotePrinter> {
        self.notes.as_deref().filter(|printer| lock(&printer.claimed_topics).insert(topic.to_owned()))
    }
}
