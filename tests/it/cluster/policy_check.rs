//! Mistakes in a policy that must be found before a cluster gets it.

use quorate_support::TestEnv;
use serde_json::json;

#[test]
fn a_local_trusted_root_is_loaded_as_in_verify() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    env.write("pinned.toml", env.policy_text(2) + "[trust.default]\ntrusted_root = 'pinned.json'\n");
    let image = format!("--image={}@{}", env.repository(), release.digest);
    env.write("cluster.toml", "version = 1\nmode = 'warn'\n");

    let root = env.bed.trusted_root();
    let mut without_log = root.clone();
    without_log["tlogs"] = json!([]);
    for (content, code) in [
        (root.to_string(), 0),
        (without_log.to_string(), 3),
        ("<html>".to_owned(), 2),
        (format!("{without_log}\n{root}\n"), 2),
    ] {
        env.write("pinned.json", content);
        env.quorate(&["verify", &release.reference, "--policy=pinned.toml"]).exits(code);
        env.quorate(&["policy", "check", "pinned.toml"]).exits(code);
        for option in ["--policy=pinned.toml", "--trusted-root=pinned.json"] {
            env.quorate(&["webhook", "manifests", &image, "--cluster=cluster.toml", option]).exits(code);
        }
    }
    env.quorate(&["policy", "check", "pinned.toml"]).shows(snapbox::str![[r#"
--- stderr
error: the trusted root of the policy cannot be used
  caused by: not a Sigstore trusted root: not strict JSON: trailing characters at line 2 column 1

hint: the file must contain one trusted root, as JSON. `gh attestation trusted-root` prints one on each line: keep only the line of your instance
--- exit code 2

"#]]);
}

#[test]
fn a_range_that_excludes_prereleases_gets_a_warning_whose_advice_works() {
    let env = TestEnv::start();
    let check_edge = |fields: &str| {
        let rules = format!(
            "tag = [{{ name = '{{version}}', rule = 'immutable' }}, {{ name = 'edge', rule = 'newest', {fields} }}]"
        );
        env.write_policy(env.policy_text(2).replace("quorum = 2", &format!("quorum = 2\n{rules}")));
        env.quorate(&["policy", "check"]).exits(0)
    };

    check_edge("prereleases = true, versions = '>=1, <2'").notes("`versions` excludes pre-releases");
    assert_eq!(check_edge("versions = '>=1, <2'").stderr, "");
    assert_eq!(check_edge("prereleases = true, refs = ['refs/tags/v1.*']").stderr, "");

    let release = env.assemble_candidate("git-1", "1");
    for builder in ["github", "garnix"] {
        env.attest_platforms(&release, builder, &["--ref", "refs/tags/v1.5.0-rc.1"]).exits(0);
    }
    env.quorate(&["promote", &release.reference]).exits(0);
    assert_eq!(env.tag_digest("edge"), Some(release.digest));
}
