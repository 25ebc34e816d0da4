//! The script that attaches a release page, in a repository with immutable releases.

use std::path::Path;
use std::{env, fs};

use libtest_mimic::Trial;
use quorate_support::clean_command;
use quorate_support::peers::project::run_successfully;
use quorate_support::peers::{Peer, Peers};

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers
            .trial("a_release_is_published_after_it_has_its_page", [Peer::Bash], |[bash]| attach_pages(bash)),
    ]
}

fn attach_pages(bash: &Path) {
    let (root, folder) = (Path::new(env!("CARGO_MANIFEST_DIR")), tempfile::tempdir().unwrap());
    let path = |name: &str| folder.path().join(name);
    let attach = |name: &str| {
        fs::write(path(name), "<html></html>").unwrap();
        let programs = format!(
            "{}:{}",
            root.join("tests/peers/actions/stubs/forge").display(),
            env::var("PATH").unwrap()
        );
        let mut script = clean_command(bash);
        script.arg(root.join(".github/actions/page/attach.sh")).arg(path(name)).env("PATH", programs);
        script.env("SEEN", folder.path()).env("RELEASES", "https://api.example/repos/acme/app/releases");
        String::from_utf8(run_successfully(script.env("TAG", "v1.4.2").env("TOKEN", "release-secret")))
            .unwrap()
    };
    fs::write(path("immutable"), "").unwrap();
    assert_eq!(attach("app.html"), "https://downloads.example/app.html\n");
    assert!(path("release/app.html").exists() && !path("draft").exists());
    assert!(attach("late.html").contains("::warning title=quorate::the page is not attached"));

    // A draft of the project gets the page, and stays a draft.
    fs::write(path("draft"), "Release notes").unwrap();
    attach("prepared.html");
    assert!(path("release/prepared.html").exists() && path("draft").exists());
    // The repeated job publishes the draft that an interrupted job has left.
    fs::write(path("draft"), "<!-- created by quorate -->").unwrap();
    assert!(attach("prepared.html").contains("keeps its earlier page"));
    assert!(!path("draft").exists());
}
