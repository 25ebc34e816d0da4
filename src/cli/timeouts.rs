//! The defaults of `--timeout`, in seconds. The help pages and the table in the manual are generated from them.

/// A command, or a step of `promote`, that transfers no layers.
pub(crate) const CHECK_SECONDS: u64 = 60;
/// A command, or a step of `promote` or `rebuild`, that may transfer layers.
pub(crate) const TRANSFER_SECONDS: u64 = 600;
/// The check of all images of a cluster, or of a repository.
pub(crate) const AUDIT_SECONDS: u64 = 600;
/// Work on release logs. Witnesses can be slow.
pub(crate) const RELEASE_LOG_SECONDS: u64 = 120;
/// Reading all new log entries.
pub(crate) const MONITOR_SECONDS: u64 = 3_600;
/// A step of `webhook check`. All steps together end before Helm gives up, after five minutes.
pub(crate) const UPGRADE_CHECK_SECONDS: u64 = 30;
/// The check of an image on a node. By default, containerd stops an image verifier after 10 seconds and ignores its output.
pub(crate) const NODE_SECONDS: u64 = 8;

/// The default of a command, as its help page states it. `None` if the command has no time limit by default.
pub(super) fn describe_default(command: &str) -> Option<String> {
    Some(match command {
        "verify" | "inspect" | "resolve" | "policy" | "pack" => CHECK_SECONDS.to_string(),
        "push" | "attest" | "compare" | "predicate" => TRANSFER_SECONDS.to_string(),
        "assemble" => format!("{CHECK_SECONDS}, or {TRANSFER_SECONDS} if layers are transferred"),
        "promote" => format!("{CHECK_SECONDS} for each step, {TRANSFER_SECONDS} for a copy"),
        "rebuild" => format!("{TRANSFER_SECONDS} for each vote"),
        "audit" | "status" => AUDIT_SECONDS.to_string(),
        "anchor" => RELEASE_LOG_SECONDS.to_string(),
        "monitor" => MONITOR_SECONDS.to_string(),
        "node" => NODE_SECONDS.to_string(),
        _ => return None,
    })
}
