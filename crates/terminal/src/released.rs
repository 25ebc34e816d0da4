//! The released names of renamed items of `terminal`.

use quorate_system::released::ErrorPrinter;
use quorate_types::error::Error;

use crate::Printer;

#[doc(hidden)]
impl Printer {
    /// The released name of [`Self::enable_tracing`].
    pub fn trace(&self) {
        self.enable_tracing();
    }

    /// The released name of [`Self::uses_color`].
    pub fn colors(&self) -> bool {
        self.uses_color()
    }

    /// The released name of [`Self::print_result`].
    pub fn data(&self, text: &str) -> std::io::Result<()> {
        self.print_result(text)
    }

    /// The released name of [`Self::print_bytes`].
    pub fn bytes(&self, bytes: &[u8]) -> std::io::Result<()> {
        self.print_bytes(bytes)
    }

    /// The released name of [`Self::show_progress`].
    pub async fn progress(self) {
        self.show_progress().await;
    }

    /// The released name of [`Self::print_message`].
    pub fn talk(&self, text: &str) {
        self.print_message(text);
    }

    /// The released name of [`Self::prompt`].
    pub fn ask(&self, question: &str) -> std::io::Result<Option<String>> {
        self.prompt(question)
    }

    /// The released name of [`Self::print_error`].
    pub fn error(&self, error: &Error) {
        self.print_error(error);
    }
}

impl ErrorPrinter for Printer {
    fn print_last_error(self, error: &Error) {
        self.print_error(error);
    }
}
