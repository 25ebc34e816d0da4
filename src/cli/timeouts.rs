//! The defaults of `--timeout`, in seconds. The help pages and the table in the manual are generated from them.

/// A command, or a step of `promote`, that transfers no layers.
pub(crate) const CHECK: u64 = 60;
/// A command, or a step of `promote` or `rebuild`, that may transfer layers.
pub(crate) const TRANSFER: u64 = 600;
/// The check of all images of a cluster.
pub(crate) const AUDIT: u64 = 600;
/// Work on release logs. Witnesses can be slow.
pub(crate) const ANCHOR: u64 = 120;
/// Reading all new log entries.
pub(crate) const MONITOR: u64 = 3_600;
/// The check of an image on a node. By default, containerd stops an image verifier after 10 seconds and ignores its output.
pub(crate) const NODE: u64 = 8;

/// The default of a command, as its help page states it. `None` if the command has no time limit by default.
pub(super) fn describe_default(command: &str) -> Option<String> {
    Some(match command {
        "verify" | "inspect" | "resolve" | "policy" | "pack" => CHECK.to_string(),
        "push" | "attest" | "compare" | "predicate" => TRANSFER.to_string(),
        "assemble" => format!("{CHECK}, or {TRANSFER} if layers are transferred"),
        "promote" => format!("{CHECK} for each step, {TRANSFER} for a copy"),
        "rebuild" => format!("{TRANSFER} for each vote"),
        "audit" => AUDIT.to_string(),
        "anchor" => ANCHOR.to_string(),
        "monitor" => MONITOR.to_string(),
        "node" => NODE.to_string(),
        _ => return None,
    })
}
