//! Checks the manual pages with mandoc, and the completions with bash.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::clean_command;
use quorate_support::peers::project::{quorate_command, run_successfully};
use quorate_support::peers::{Peer, Peers};

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("man_pages::pages_have_no_error", [Peer::Mandoc], |[mandoc]| lint_man_pages(mandoc)),
        peers.trial("man_pages::bash_completes_words", [Peer::Bash], |[bash]| bash_completes(bash)),
    ]
}

fn lint_man_pages(mandoc: &Path) {
    let folder = tempfile::tempdir().unwrap();
    let listed = run_successfully(quorate_command().arg("man").arg(folder.path()));
    let files: Vec<&str> = std::str::from_utf8(&listed).unwrap().lines().collect();
    assert!(files.len() > 15, "{files:?}");
    assert_eq!(run_successfully(clean_command(mandoc).args(["-T", "lint", "-W", "error"]).args(&files)), b"");
    let page = run_successfully(clean_command(mandoc).args(["-T", "utf8", "-O", "width=100"]).arg(files[0]));
    // By convention, the last line of a manual page begins with the version.
    let page = String::from_utf8(page).unwrap();
    let last = page.trim_end().lines().next_back().unwrap();
    assert!(last.starts_with(concat!("quorate ", env!("CARGO_PKG_VERSION"))), "{last}");
}

fn bash_completes(bash: &Path) {
    let script =
        String::from_utf8(run_successfully(quorate_command().args(["completions", "bash"]))).unwrap();
    // The script is too long for an argument.
    let file = tempfile::NamedTempFile::new().unwrap();
    for (typed, offered) in [
        (&["quorate", "pro"][..], "promote"),
        (&["quorate", "key", "gen"], "generate"),
        (&["quorate", "promote", "--allow-r"], "--allow-rollback"),
        (&["quorate", "verify", "--color", "al"], "always"),
    ] {
        let (last, before) = typed.split_last().unwrap();
        let words = typed.join(" ");
        let run = format!(
            "{script}\nCOMP_WORDS=({words}) COMP_CWORD={} COMPREPLY=()\n_quorate quorate {last} {}\n\
             printf '%s\\n' \"${{COMPREPLY[@]}}\"\n",
            before.len(),
            before[before.len() - 1],
        );
        fs::write(&file, run).unwrap();
        let replied = run_successfully(clean_command(bash).arg("--norc").arg(file.path()));
        assert_eq!(String::from_utf8(replied).unwrap(), format!("{offered}\n"), "{words}");
    }
}
