//! The examples of `--help` work as printed, in the order of a release, against a registry with a private certificate authority.
//!
//! The examples of commands for clusters, `rebuild`, `monitor` and release logs need more than a registry. A test in
//! `src/generated` parses them.

use std::fs;

use quorate_support::build_image;
use quorate_support::peers::project::write_oci_layout;

use super::new_user::NewUser;

const SHORT_COMMIT: &str = "$(git rev-parse --short HEAD)";

/// Runs each example of a command. `replacements` fill in its placeholders.
#[track_caller]
fn run_examples(user: &NewUser, command: &str, replacements: &[(&str, &str)]) {
    let help = user.run(&format!("quorate {command} --help")).exits(0).stdout.replace("\\\n", "");
    let (_, examples) = help.split_once("\nExample").unwrap();
    let examples: Vec<&str> = examples.lines().filter(|line| line.starts_with("  quorate ")).collect();
    assert!(!examples.is_empty(), "{help}");

    for example in examples {
        let line = example.replace("ghcr.io/acme/app", "APP").replace("quay.io/acme/app", "APP-copy");
        let line = line.replace("0123abc", SHORT_COMMIT);
        let line = replacements.iter().fold(line, |line, (old, new)| line.replace(old, new));
        let run = user.run(&line);
        assert_eq!(run.code, 0, "{example}\n{}", run.stderr);
    }
}

#[test]
fn the_examples_of_the_help_release_and_verify_an_image() {
    let user = NewUser::start();
    let prepare = |lines: &str| user.run(lines).exits(0).stdout;

    // The job of a git tag is on no branch.
    prepare("git checkout -q --detach");
    prepare("rm ../garnix.key ../garnix.key.pub; mkdir keys");
    run_examples(&user, "key generate", &[]);
    run_examples(&user, "key public", &[]);
    prepare("git remote add origin https://github.com/acme/app");
    run_examples(&user, "policy new", &[]);
    prepare("git remote remove origin; cp ../basement.key.pub .");
    run_examples(&user, "policy add-builder", &[]);
    prepare("quorate policy new APP --public-key ../github.key.pub,../garnix.key.pub > quorate.toml");

    let digests = [("/tmp/digests", "digests"), ("$GITHUB_SHA", "$(git rev-parse HEAD)")];
    for platform in ["arm64", "amd64"] {
        prepare(&format!("cp result-{platform} result"));
        run_examples(&user, "push", &digests);
    }
    let with_metadata =
        ("quorate assemble", r#"DOCKER_METADATA_OUTPUT_JSON='{"tags": ["APP:pr-12"]}' quorate assemble"#);
    run_examples(&user, "assemble", &[digests[0], with_metadata]);
    // This result is no link, and the tests must run without `readlink`.
    run_examples(&user, "nar-hash", &[("$(readlink -f result)", "result")]);
    run_examples(&user, "predicate", &[]);
    // Outside of a CI job, a builder needs a key.
    run_examples(
        &user,
        "attest",
        &[digests[0], ("--builder github", "--builder github --key ../github.key")],
    );
    prepare(&format!("quorate attest APP:git-{SHORT_COMMIT} --key ../garnix.key --result result-arm64"));
    prepare(
        "git init -q -b main ../forge; cp quorate.toml ../forge; git remote add origin ../forge
        git -C ../forge add .; git -C ../forge -c user.name=a -c user.email=a@r.example commit -qm policy",
    );
    // Only a line with `APP` gets the options for the registry.
    let connected = [("promote 1.4.2", "promote 1.4.2 # APP"), ("--ready", "--ready # APP")];
    run_examples(&user, "promote", &[("30m", "1m"), connected[0], connected[1]]);

    let digest = prepare("quorate resolve APP:1.4.2");
    run_examples(&user, "resolve", &[]);
    run_examples(&user, "inspect", &[]);
    fs::copy(
        concat!(env!("CARGO_MANIFEST_DIR"), "/crates/page/page.html"),
        user.env.path("app/quorate-page.html"),
    )
    .unwrap();
    run_examples(&user, "pack", &[]);
    prepare(&format!(
        "quorate assemble oci:app:1.4.2 APP:git-{SHORT_COMMIT}-amd64 APP:git-{SHORT_COMMIT}-arm64; mkdir votes"
    ));
    for (builder, platform) in
        [("github", "amd64"), ("github", "arm64"), ("garnix", "amd64"), ("garnix", "arm64")]
    {
        let build = format!("--key ../{builder}.key --result result-{platform}");
        prepare(&format!("quorate attest APP:1.4.2 {build} --vote-out votes/{builder}-{platform}.json"));
    }
    run_examples(&user, "verify", &[("sha256:…", digest.trim())]);
    prepare("git add quorate.toml; git -c user.name=a -c user.email=a@r.example commit -m policy");
    prepare(
        "git init --bare -b main ../bare; git remote set-url origin ../bare; git push origin HEAD:refs/heads/main",
    );
    run_examples(
        &user,
        "status",
        &[("quorate status APP", "quorate status"), ("quorate status", "quorate status APP")],
    );

    let image = build_image("amd64", "1.4.2");
    let blobs = [image.layer.as_slice(), &image.config, &image.manifest];
    write_oci_layout(&user.env.path("app/rebuilt"), &blobs, quorate_bed::image::MANIFEST, &image.manifest);
    prepare("cp result one.tar; cp result two.tar");
    run_examples(&user, "compare", &[]);
    run_examples(&user, "policy withdraw", &[("1.5.0", "1.4.2"), ("-1234", "-1234 # APP")]);
    prepare("quorate key generate ../garnix-2.key; cp ../garnix-2.key.pub .");
    for command in ["policy add-platform", "policy replace-key", "policy revoke"] {
        run_examples(
            &user,
            command,
            &[("quorate policy", ": APP; quorate policy"), ("2026-12-28", "2025-12-28")],
        );
    }
    run_examples(&user, "explain", &[]);

    let strict = concat!(env!("CARGO_MANIFEST_DIR"), "/policies/strict.toml");
    run_examples(&user, "policy check", &[("--strict", &format!("{strict} --strict"))]);
}
