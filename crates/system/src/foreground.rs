//! Lends the terminal to a program in its own process group, so that it can ask for a password.

use std::fs::File;
use std::io::IsTerminal as _;
use std::sync::atomic::{AtomicBool, Ordering};

use nix::sys::signal::{SigSet, SigmaskHow};
use rustix::process::{Pid, Signal, getpgrp, kill_process_group};
use rustix::termios::{
    OptionalActions, SpecialCodeIndex, Termios, tcgetattr, tcgetpgrp, tcsetattr, tcsetpgrp,
};

use crate::ci::is_ci_job;

static IS_LENT: AtomicBool = AtomicBool::new(false);

/// Whether another program has the terminal. A progress bar would overwrite its question.
pub fn is_terminal_lent() -> bool {
    IS_LENT.load(Ordering::Relaxed)
}

/// The terminal of a person.
pub(crate) struct UserTerminal(File);

/// Dropping it takes the terminal back, with its former settings: a killed prompt leaves the echo off.
pub(crate) struct LentTerminal {
    terminal: File,
    settings: Termios,
}

impl UserTerminal {
    /// `None` in a CI job, which may have a terminal but never answers.
    pub(crate) fn open() -> Option<Self> {
        if is_ci_job() || !std::io::stderr().is_terminal() {
            return None;
        }
        File::open("/dev/tty").ok().map(Self)
    }

    pub(crate) fn is_in_foreground(&self) -> bool {
        tcgetpgrp(&self.0) == Ok(getpgrp())
    }

    pub(crate) fn lend_to(self, group: Pid) -> std::io::Result<LentTerminal> {
        let lent = LentTerminal { settings: tcgetattr(&self.0)?, terminal: self.0 };
        IS_LENT.store(true, Ordering::Relaxed);

        // The shell does not know this group, so it could not resume it after Ctrl-Z.
        let mut settings = lent.settings.clone();
        settings.special_codes[SpecialCodeIndex::VSUSP] = nix::libc::_POSIX_VDISABLE;
        tcsetattr(&lent.terminal, OptionalActions::Now, &settings)?;
        tcsetpgrp(&lent.terminal, group)?;

        // The system has stopped the program if it has already touched the terminal.
        let _ = kill_process_group(group, Signal::CONT);
        Ok(lent)
    }
}

impl Drop for LentTerminal {
    fn drop(&mut self) {
        // The system would stop this process too, unless it blocks that signal.
        let blocked = SigSet::from(nix::sys::signal::SIGTTOU);
        if let Ok(earlier) = blocked.thread_swap_mask(SigmaskHow::SIG_BLOCK) {
            let _ = tcsetpgrp(&self.terminal, getpgrp());
            let _ = tcsetattr(&self.terminal, OptionalActions::Now, &self.settings);
            let _ = earlier.thread_set_mask();
        }
        IS_LENT.store(false, Ordering::Relaxed);
    }
}
