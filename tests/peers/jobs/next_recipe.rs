//! The manual's recipe for Next.js. Stand-ins write and read the secrets where Next.js 16.5 does.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, clean_command};

use super::manual::read_printed_block;

const PAGE: &str = "guides/reproducible.md";
/// A stand-in for `next build`. One route has the text of a placeholder in its name.
const NEXT_BUILD: &str = r#"npx() {
    mkdir -p .next/standalone/.next/server
    preview='{"previewModeId": "1", "previewModeSigningKey": "2", "previewModeEncryptionKey": "3"}'
    echo "$preview" >.next/standalone/.next/server/preview-props.json
    echo '{"routes": {"/SUNSET": {}}, "preview": '"$preview}" >.next/standalone/.next/prerender-manifest.json
}
"#;
const SERVER: &str = r#"const read = (file) => JSON.parse(require("fs").readFileSync(".next/" + file));
console.log(...[read("prerender-manifest.json").preview, read("server/preview-props.json")].flatMap(Object.values));
"#;
const SECRETS: &str =
    "NEXT_SERVER_ACTIONS_ENCRYPTION_KEY=a2V5 PREVIEW_ID=a PREVIEW_SIGNING_KEY=b PREVIEW_ENCRYPTION_KEY=c";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial(
            "next_recipe::only_the_script_starts_the_server",
            [Peer::Node, Peer::Bwrap],
            start_server,
        ),
        peers.trial("next_recipe::a_local_build_needs_no_time", [Peer::Node], |[node]| {
            generate_build_id(node);
        }),
    ]
}

fn start_server([node, bwrap]: [&Path; 2]) {
    let folder = tempfile::tempdir().unwrap();
    let mut build = clean_command("sh");
    build.arg("-c").arg(NEXT_BUILD.to_owned() + &read_printed_block(PAGE, "next build"));
    ProgramOutput::from_command(build.current_dir(folder.path())).exits(0);

    let image = folder.path().join(".next/standalone");
    fs::write(image.join("server.js"), SERVER).unwrap();
    fs::write(image.join("start.sh"), read_printed_block(PAGE, "exec node")).unwrap();

    // Each container has a read-only root, and its own /tmp, which would hide the folders of the test.
    let node_installation = node.ancestors().nth(2).unwrap();
    let start = |command: &str| {
        let script = format!("cd /tmp/app; PATH=/tmp/node/bin:$PATH {SECRETS} {command}");
        let mut container = clean_command(bwrap);
        container.args(["--ro-bind", "/", "/", "--dev", "/dev", "--tmpfs", "/tmp"]);
        container.arg("--ro-bind").arg(&image).arg("/tmp/app");
        container.arg("--ro-bind").arg(node_installation).arg("/tmp/node");
        container.args(["sh", "-c", &script]);
        ProgramOutput::from_command(&mut container)
    };

    start("node server.js").exits(1).notes("ENOENT");
    assert_eq!(start("sh start.sh").exits(0).stdout, "a b c a b c\n");
    for (name, _) in SECRETS.split(' ').filter_map(|secret| secret.split_once('=')) {
        start(&format!("{name}=UNSET_Id sh start.sh")).exits(1).notes("placeholder");
        assert_eq!(start(&format!("{name}= sh start.sh")).notes(name).stdout, "");
    }
}

/// Next.js only accepts a string, or `null` for a random ID.
fn generate_build_id(node: &Path) {
    let settings = read_printed_block(PAGE, "generateBuildId");
    let script = format!("console.log(JSON.stringify(({{ {settings} }}).generateBuildId()))");

    for (time, id) in [(Some("1763700000"), "\"1763700000\"\n"), (None, "null\n")] {
        let mut command = clean_command(node);
        command.args(["--eval", &script]).env_remove("SOURCE_DATE_EPOCH");
        command.envs(time.map(|time| ("SOURCE_DATE_EPOCH", time)));
        assert_eq!(ProgramOutput::from_command(&mut command).exits(0).stdout, id);
    }
}
