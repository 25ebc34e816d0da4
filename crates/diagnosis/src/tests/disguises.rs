//! Entries that a rule about paths must not cover, each beside a harmless twin.

use super::*;
use crate::difference::{DifferenceCauseCode, diff_json_fields};

const LOG: &str = "var/log/dpkg.log";

fn hard_link(path: &str, mode: u32, target: &str) -> Vec<u8> {
    write_entry(path, b'1', mode, 0, target.as_bytes())
}

/// The causes for two layers that have `etc/passwd`, and then these entries.
fn list_causes(ours: &[u8], theirs: &[u8]) -> Vec<String> {
    let [ours, theirs] = [ours, theirs].map(|more| [[&file_entry("etc/passwd", "root"), more].concat()]);
    summarize_groups(&diagnose_layers(&ours, &theirs))
}

#[test]
fn an_entry_that_changes_another_file_is_no_log() {
    let log = file_entry(LOG, "1");
    assert_eq!(list_causes(&[], &log), ["log-files var/log/dpkg.log"]);
    assert_eq!(list_causes(&file_entry(LOG, "2"), &log), ["log-files var/log/dpkg.log"]);

    let open_link = hard_link(LOG, 0o666, "etc/passwd");
    for (ours, theirs) in [
        (Vec::new(), open_link.clone()),
        (Vec::new(), hard_link(LOG, 0o644, "etc/passwd")),
        (Vec::new(), [open_link.clone(), log.clone()].concat()),
        (log.clone(), open_link.clone()),
        (log, hard_link(LOG, 0o644, "etc/passwd")),
        (hard_link(LOG, 0o644, "etc/passwd"), open_link.clone()),
        (write_entry(LOG, b'0', 0o666, 0, b"root"), open_link),
        // The target is in a lower layer.
        (hard_link(LOG, 0o644, "etc/group"), hard_link(LOG, 0o666, "etc/group")),
    ] {
        assert_eq!(list_causes(&ours, &theirs), ["unexplained var/log/dpkg.log"]);
    }
}

#[test]
fn a_whiteout_is_no_cache_file() {
    for (path, cause) in [("tmp/a", "cache-files"), ("tmp/.wh.a", "unexplained")] {
        assert_eq!(list_causes(&[], &file_entry(path, "")), [format!("{cause} {path}")]);
    }
}

#[test]
fn an_entry_has_only_moved_between_cache_folders_if_it_is_equal() {
    let capability = write_entry("pax", b'x', 0, 0, b"38 SCHILY.xattr.security.capability=x\n");
    let program = |folder: &str| file_entry(&format!("root/.cache/uv/{folder}/a"), "#!/bin/sh");
    let link = |folder: &str, mode| hard_link(&format!("root/.cache/uv/{folder}/a"), mode, "etc/passwd");

    for (ours, theirs, cause) in [
        (program("x"), program("y"), "cache-files"),
        (program("x"), [capability, program("y")].concat(), "unexplained"),
        (link("x", 0o644), link("y", 0o644), "cache-files"),
        (link("x", 0o644), link("y", 0o666), "unexplained"),
    ] {
        let expected = ["x", "y"].map(|folder| format!("{cause} root/.cache/uv/{folder}/a"));
        assert_eq!(list_causes(&ours, &theirs), expected);
    }
}

#[test]
fn store_paths_explain_no_entry_that_is_not_listed() {
    let find_causes = |count: usize, shells: [&str; 2]| {
        let [ours, theirs] = [("a", shells[0]), ("b", shells[1])].map(|(hash, shell)| {
            let modules = (0..count).map(|number| format!("nix/store/{hash}-app/{number}.py"));
            let modules = modules.flat_map(|path| file_entry(&path, ""));
            let readme = file_entry(&format!("nix/store/{hash}-app/README"), "");
            [modules.chain(readme).chain(file_entry("nix/store/z-bash/bash.py", shell)).collect()]
        });
        let groups = diagnose_with([(&Value::Null, &ours), (&Value::Null, &theirs)], 16 << 20, 4096);
        groups.iter().map(|group| group.cause.code()).collect::<Vec<_>>()
    };

    assert_eq!(find_causes(10, ["1", "1"]), ["store-paths"]);
    assert_eq!(find_causes(10, ["1", "2"]), ["unexplained"]);
    assert_eq!(find_causes(2_100, ["1", "2"]), ["unexplained"]);
}

#[test]
fn many_times_do_not_hide_another_field() {
    let most_severe = |users: [&str; 2]| {
        let [ours, theirs] = [0, 1].map(
            |side| json!({ "a": vec![json!({ "created": side }); 30], "config": { "User": users[side] } }),
        );
        diff_json_fields("config", &ours, &theirs).iter().map(|found| found.cause).min()
    };

    assert_eq!(most_severe(["app", "app"]), Some(DifferenceCauseCode::Timestamps));
    assert_eq!(most_severe(["app", "root"]), Some(DifferenceCauseCode::Fields));
}
