//! One image for several commits, and version tags that must name the version of their image.

use crate::latest::{built, by_hand, promote, shop, tag, vote};

const LINES: &str = r#"tag = [
    { name = "{version}", rule = "immutable" },
    { name = "{major}.{minor}", rule = "newest" },
    { name = "latest", rule = "newest" },
]"#;

#[test]
fn a_later_commit_does_not_hide_the_version_that_latest_names() {
    for rules in ["", LINES] {
        let shop = shop(rules);
        let release = built(&shop, "refs/tags/v1.5.0", "10");
        promote(&shop, &release, &[]).exits(0);
        vote(&shop, &release, "github", "refs/heads/main", "20");
        let fix = built(&shop, "refs/tags/v1.4.3", "30");
        let report = promote(&shop, &fix, &[]).exits(0).json();
        assert_eq!(tag(&report, "latest")["reason"], "tag-not-newest", "{rules}");
        assert_eq!((shop.named("latest"), shop.named("1.4.3")), (Some(release.digest), Some(fix.digest)));
    }
}

#[test]
fn each_approved_version_gets_its_tags_and_each_line_its_fixes() {
    let shop = shop(LINES);
    let same = built(&shop, "refs/tags/v1.4.2", "10");
    vote(&shop, &same, "github", "refs/tags/v1.5.0", "20");
    vote(&shop, &same, "github", "refs/heads/main", "30");
    promote(&shop, &same, &[]).exits(0);
    for tag in ["1.4.2", "1.4", "1.5.0", "1.5", "latest"] {
        assert_eq!(shop.named(tag).as_ref(), Some(&same.digest), "{tag}");
        shop.quorate(&["verify", &shop.at(tag)]).exits(0);
    }
    let fix = built(&shop, "refs/tags/v1.4.3", "40");
    promote(&shop, &fix, &[]).exits(0);
    assert_eq!((shop.named("1.4"), shop.named("latest")), (Some(fix.digest.clone()), Some(same.digest)));

    // A tag that names a release of another line is corrected.
    let next = built(&shop, "refs/tags/v1.6.0", "50");
    by_hand(&shop, &next.digest, "1.4", "");
    shop.quorate(&["verify", &shop.at("1.4")]).exits(1).says("tag-version");
    promote(&shop, &fix, &[]).exits(0);
    assert_eq!(shop.named("1.4"), Some(fix.digest));
}

#[test]
fn every_command_refuses_a_version_tag_on_another_release() {
    let shop = shop("");
    let release = built(&shop, "refs/tags/v1.0.0", "10");
    // This commit states no version, and does not allow other version tags.
    vote(&shop, &release, "github", "refs/heads/main", "20");
    promote(&shop, &release, &["--tag", "1.0.0,1.0,v1.0.0-alpine,1532"]).exits(0);
    promote(&shop, &release, &["--tag", "1.1.0"]).exits(1).says("tag-version");
    assert_eq!(shop.named("1.1.0"), None);
    by_hand(&shop, &release.digest, "1.1.0", "");
    shop.settings();
    shop.write("etc/cluster.toml", "version = 1\nnode = \"enforce\"\n");
    for (tag, code) in [("1.0.0", 0), ("1.0", 0), ("v1.0.0-alpine", 0), ("1532", 0), ("1.1.0", 1)] {
        let image = shop.at(tag);
        let pod = serde_json::json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "web" },
            "spec": { "containers": [{ "name": "app", "image": image }] },
        });
        shop.write("pod.json", pod.to_string());
        let pulled = format!("{image}@{}", release.digest);
        for command in [
            &["verify", &image][..],
            &["pack", &image, "--out", "app.pack.json"],
            &["audit", "pod.json"],
            &["node", "verify", &pulled, "--settings", "etc", "--keep", "var", "--log", "no-log"],
        ] {
            let run = shop.quorate(command).exits(code);
            assert_eq!(run.stdout.contains("tag-version"), code == 1, "{command:?}: {}", run.stdout);
        }
    }

    let unversioned = built(&shop, "refs/heads/main", "30");
    promote(&shop, &unversioned, &["--tag", "0.9.0"]).exits(0);
    shop.quorate(&["verify", &shop.at("0.9.0")]).exits(0);
}
