//! Messages to the system log.

use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process;

use quorate_types::text::to_printable_line;

/// `daemon.warning` (RFC 3164).
const DAEMON_WARNING_PRIORITY: u8 = 3 << 3 | 4;

/// Writes a warning to the log. Errors are ignored, as when no log daemon runs.
pub fn send_syslog_warning(socket: &Path, text: &str) {
    let line = format!("<{DAEMON_WARNING_PRIORITY}>quorate[{}]: {}", process::id(), to_printable_line(text));
    if let Ok(log) = UnixDatagram::unbound() {
        let _ = log.set_nonblocking(true);
        let _ = log.send_to(line.as_bytes(), socket);
    }
}
