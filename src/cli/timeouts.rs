//! The defaults of `--timeout`, in seconds. The help pages and the table in the manual are generated from them.

/// A command, or a step of `promote`, that transfers no layers.
pub(crate) const CHECK_SECONDS: u64 = 60;
/// A command, or a step of `promote` or `rebuild`, that may transfer layers.
pub(crate) const TRANSFER_SECONDS: u64 = 600;
/// A fetch of `rebuild`. The first one has the whole history of the source.
pub(crate) const SOURCE_FETCH_SECONDS: u64 = 1_800;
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

/// A default as a value of `--timeout`, such as `8s` or `10m`.
pub(crate) fn format_timeout(seconds: u64) -> String {
    if seconds.is_multiple_of(60) { format!("{}m", seconds / 60) } else { format!("{seconds}s") }
}

/// The default of a command, as its help page states it. `None` if the command has no time limit by default.
pub(super) fn describe_default(command: &str) -> Option<String> {
    let [check, transfer] = [CHECK_SECONDS, TRANSFER_SECONDS].map(format_timeout);
    Some(match command {
        "verify" | "inspect" | "resolve" | "policy" | "pack" => check,
        "push" | "attest" | "compare" | "predicate" => format!("{transfer}, only for requests"),
        "assemble" => format!("{check}, or {transfer} if layers are transferred"),
        "promote" => format!("{check} for each step, {transfer} for a copy"),
        "publish" => format!("{check} for each step, {transfer} for a copy or the check"),
        "rebuild" => {
            format!("{transfer} for each vote, {} for each fetch", format_timeout(SOURCE_FETCH_SECONDS))
        }
        "audit" | "status" => format_timeout(AUDIT_SECONDS),
        "anchor" => format_timeout(RELEASE_LOG_SECONDS),
        "monitor" => format_timeout(MONITOR_SECONDS),
        "node" => format_timeout(NODE_SECONDS),
        _ => return None,
    })
}
