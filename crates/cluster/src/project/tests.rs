use jiff::Timestamp;
use quorate_types::oci::Digest;
use quorate_verify::attestation::PublicKey;

use super::*;
use crate::ended_protections::list_ended_protections;
use crate::{ByProject, ClusterSettings, RepositoryAdmission};

const COMMIT: &str = "5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392";

fn project_table(name: &str, repositories: &[&str]) -> String {
    format!("[[project]]\nname = \"{name}\"\nrepositories = {repositories:?}\n")
}

fn exempt_table(repository: &str) -> String {
    format!("[[exempt]]\nrepository = \"{repository}\"\nreason = \"known\"\n")
}

fn parse_cluster(tables: &str) -> Result<ClusterSettings, String> {
    let parsed = ClusterSettings::parse_with_projects(&format!("version = 1\n{tables}"));
    parsed.map(Option::unwrap).map_err(|error| error.to_string())
}

fn key_pem() -> String {
    PublicKey::from_ed25519(&[1; 32]).unwrap().to_pem()
}

fn rule_table(repository: &str, more: &str) -> String {
    format!("[[image]]\nrepository = \"{repository}\"\nplatforms = [\"linux/amd64\"]\nquorum = 1\n{more}\n")
}

fn policy_text(rules: &str, key: &str, more: &str) -> String {
    format!("version = 1\n{rules}[[builder]]\nname = \"a\"\noperator = \"A\"\nkey = '''{key}'''\n{more}\n")
}

fn parse_policy(rules: &str, builder_fields: &str) -> Policy {
    Policy::parse(&policy_text(rules, &key_pem(), builder_fields), |_| Err(String::new())).unwrap()
}

#[test]
fn overlapping_assignments_are_refused_in_each_order() {
    for (first, second, overlaps) in [
        ("r.test/a/app", "R.test:443/a/app", true),
        ("r.test/a/*", "r.test/a/*", true),
        ("r.test/a/*", "r.test/a/b/app", true),
        ("r.test/a/*", "r.test/a/b/*", true),
        ("r.test/*", "r.test/a", true),
        ("docker.io/nginx", "docker.io/library/*", true),
        ("r.test/a/*", "r.test/a", false),
        ("r.test/a/*", "r.test/ab/*", false),
        ("r.test/a/app", "r.test/a/app/web", false),
        ("r.test/*", "r.test:8443/a", false),
    ] {
        for (a, b) in [(first, second), (second, first)] {
            let parsed = parse_cluster(&(project_table("a", &[a]) + &project_table("b", &[b])));
            assert_eq!(parsed.is_err(), overlaps, "{a} {b}");
        }
    }

    let tables = project_table("shop", &["r.test/a/app"]) + &project_table("all", &["r.test/a/*"]);
    assert_eq!(
        parse_cluster(&tables).unwrap_err(),
        "line 2: [[project]] \"shop\": `r.test/a/app` overlaps `r.test/a/*` of the project `all`; assign each repository \
         only once"
    );
}

#[test]
fn invalid_tables_are_refused() {
    let shop = project_table("shop", &["r.test/shop"]);
    let many = |count: usize| -> String {
        let tables: Vec<_> =
            (0..count).map(|n| project_table(&format!("p{n}"), &[&format!("r.test/p{n}")])).collect();
        tables.concat()
    };
    for (tables, message) in [
        (project_table("../shop", &["r.test/a"]), "`name` is a folder"),
        (project_table("", &["r.test/a"]), "`name` is a folder"),
        (project_table("Shop", &["r.test/a"]), "`name` is a folder"),
        (project_table("shop", &[]), "`repositories` needs 1 to 256 entries"),
        (project_table("shop", &["acme/*"]), "names no registry host"),
        (shop.clone() + &project_table("shop", &["r.test/b"]), "the project is listed twice"),
        (shop.clone() + "votes_from = ['r.test/*']", "votes_from: "),
        (shop.clone() + "trusted_root = '../root.json'", "without `..`"),
        (shop.clone() + "trusted_root = '/root.json'", "without `..`"),
        (shop.clone() + "tuf = 'https://tuf.test'", "set only one of"),
        (shop.clone() + "trusted_root = 'a.json'\ntuf = 'staging'", "set only one of"),
        (shop.clone() + "policy = 'a.toml'", "unknown field `policy`"),
        (shop.clone() + &exempt_table("r.test/shop"), "the project `shop` has the same pattern"),
        (many(MAX_PROJECTS + 1), "the file has 101 projects, but a cluster can have at most 100"),
    ] {
        let error = parse_cluster(&tables).unwrap_err();
        assert!(error.contains(message), "{error}");
    }

    assert_eq!(parse_cluster(&many(MAX_PROJECTS)).unwrap().projects().as_slice().len(), MAX_PROJECTS);
    parse_cluster(&(shop.clone() + "votes_from = ['r.test/votes']\ntrusted_root = './roots/a.json'"))
        .unwrap();

    let single = ClusterSettings::parse(&format!("version = 1\n{shop}"), &parse_policy("", ""));
    assert!(
        single.unwrap_err().to_string().starts_with("line 2: [[project]]: each project has its own policy")
    );
}

#[test]
fn a_policy_only_reads_files_of_a_limited_size_in_its_folder() {
    let cluster = parse_cluster(&project_table("shop", &["r.test/shop"])).unwrap();
    let read_with_key = |name: &str, padding: usize| {
        let files = cluster.projects().as_slice()[0].read_files(|path| {
            assert!(path.starts_with("projects/shop/") && !path.contains(".."), "{path}");
            let policy = policy_text("", name, &"#".repeat(padding));
            Ok(if path == "projects/shop/quorate.toml" { policy } else { key_pem() }.into_bytes())
        });
        files
            .map(|files| files.contents.into_keys().collect::<Vec<_>>())
            .map_err(|error| format!("{error:?}"))
    };

    for name in ["../other/a.pub", "/etc/a.pub", "keys/../../a.pub", "..data/a.pub", "a//b", &"a".repeat(250)]
    {
        let error = read_with_key(name, 0).unwrap_err();
        assert!(error.contains("can only name files in `projects/shop/`"), "{error}");
    }
    assert!(read_with_key("a.pub", 256 << 10).unwrap_err().contains("can have at most 256 KiB"));
    assert_eq!(
        read_with_key("./keys/a.pub", 255 << 10).unwrap(),
        ["projects/shop/keys/a.pub", "projects/shop/quorate.toml"]
    );
}

#[test]
fn a_policy_neither_reaches_beyond_its_repositories_nor_exempts_them() {
    let exemptions = ["r.test/*", "r.test/a/tools/debug", "r.test/a/tools/tie"].map(exempt_table).concat();
    let break_glass = format!(
        "{}digest = \"{}\"\nuntil = 2100-01-01T00:00:00Z\n",
        exempt_table("r.test/a/app"),
        Digest::of(b"urgent")
    );
    let projects =
        project_table("shop", &["r.test/a/app", "r.test/a/tools/*"]) + &project_table("b", &["r.test/a/b"]);
    let cluster = parse_cluster(&format!("{projects}{exemptions}{break_glass}")).unwrap();
    let shop = cluster.for_project(&cluster.projects().as_slice()[1]);

    let wide = ["r.test/a/*", "r.test/a/tools/tie", "r.test/pause"].map(|rule| rule_table(rule, ""));
    let (wide, empty) = (parse_policy(&wide.concat(), ""), parse_policy("", ""));
    let answer = |policy: &Policy, cluster: &ClusterSettings, path: &str, digest: &[u8]| {
        let repository = &format!("r.test/{path}").parse().unwrap();
        let admission =
            RepositoryAdmission { policy, cluster: Some(cluster), repository, now: Timestamp::MIN };
        admission
            .decide_without_votes(Some(Digest::of(digest)))
            .map_or("judged", |(answer, _)| answer.as_str())
    };

    for (path, with_rules, without_rules) in [
        ("a/app", "judged", "uncovered"),
        ("a/tools/one", "judged", "uncovered"),
        ("a/tools/debug", "exempt", "exempt"),
        ("a/tools/tie", "judged", "exempt"),
        ("a/b", "uncovered", "uncovered"),
        ("a/unassigned", "uncovered", "uncovered"),
    ] {
        let answers = (answer(&wide, &shop, path, b""), answer(&empty, &shop, path, b""));
        assert_eq!(answers, (with_rules, without_rules), "{path}");
    }
    assert_eq!(answer(&wide, &shop, "a/app", b"urgent"), "exempt");
    assert_eq!(["pause", "a/app"].map(|path| answer(&empty, &cluster, path, b"")), ["exempt", "uncovered"]);

    assert_eq!(
        shop.list_project_warnings(&wide),
        [
            "the rule for `r.test/pause` is ignored, because the cluster file does not list it in the project's \
             `repositories`",
            "the exemption of `r.test/a/tools/tie` is ignored, because the policy has a rule with the same pattern; it needs \
             `digest` and `until`",
        ]
    );
}

#[test]
fn each_protection_that_ends_is_named() {
    let (digest, other) = (Digest::of(b"config"), Digest::of(b"other"));
    let by_digest = format!("[[image.withdrawn]]\nconfigs = [\"{digest}\"]\nreason = \"CVE-1\"\n");
    let by_commit =
        format!("[[image.withdrawn]]\nconfigs = [\"{other}\"]\ncommit = \"{COMMIT}\"\nreason = \"CVE-2\"\n");
    let protections = format!("min_sequence = 7\n{by_digest}{by_commit}");
    let revoked = "revoked = \"compromised\"";
    let strict = parse_policy(&rule_table("r.test/a/*", &protections), revoked);
    let compare = |old: &Policy, new: &Policy, cluster: Option<&ClusterSettings>| {
        Vec::from_iter(list_ended_protections(&(old, None).into(), &(new, cluster).into(), Timestamp::MIN))
    };

    let all = [
        "`min_sequence` of `r.test/a/*` would fall from 7 to 0".to_owned(),
        "a revocation of the builder `a` would end, so that its revoked votes count again".to_owned(),
        format!("the withdrawal of {digest} in `r.test/a/*` would end (CVE-1)"),
        format!("the withdrawal of {other} in `r.test/a/*` would end (CVE-2)"),
    ];
    let earlier = parse_policy(&rule_table("r.test/a/*", ""), "");
    assert_eq!(compare(&strict, &earlier, None), all);

    // A narrower rule has its own commits and its own sequence.
    let narrower =
        parse_policy(&(rule_table("r.test/a/*", &protections) + &rule_table("r.test/a/app", "")), revoked);
    let of_commit = format!("the withdrawal of commit {COMMIT} in `r.test/a/*` would end (CVE-2)");
    assert_eq!(compare(&strict, &narrower, None), [all[0].clone(), of_commit]);

    let exempting =
        ClusterSettings::parse(&format!("version = 1\n{}", exempt_table("r.test/a/app")), &strict).unwrap();
    assert_eq!(compare(&strict, &strict, Some(&exempting)), [all[0].clone(), all[2].clone(), all[3].clone()]);

    let other_key = PublicKey::from_ed25519(&[3; 32]).unwrap().to_pem();
    let without_key = policy_text(&rule_table("r.test/a/*", &protections), &other_key, "");
    let without_key = Policy::parse(&without_key, |_| Err(String::new())).unwrap();
    let without_rule = parse_policy("", "");
    for (old, new) in
        [(&strict, &strict), (&earlier, &strict), (&strict, &without_key), (&strict, &without_rule)]
    {
        assert_eq!(compare(old, new, None), [""; 0]);
    }

    // The withdrawals of a neighbour replace none.
    let cluster =
        parse_cluster(&(project_table("one", &["r.test/a/one"]) + &project_table("two", &["r.test/a/two"])))
            .unwrap();
    let views: Vec<_> =
        cluster.projects().as_slice().iter().map(|project| cluster.for_project(project)).collect();
    let with_policies = |policies: [_; 2]| {
        let mut values = policies.into_iter().zip(views.iter().map(Some));
        ByProject::try_new(&cluster, (&without_rule, Some(&cluster)), |_| values.next().ok_or(())).unwrap()
    };
    let installed = with_policies([&strict, &earlier]);
    let ended = list_ended_protections(&installed, &with_policies([&earlier, &strict]), Timestamp::MIN);
    assert_eq!(Vec::from_iter(ended), all.map(|sentence| format!("project `one`: {sentence}")));
    assert!(
        list_ended_protections(&(&strict, None).into(), &with_policies([&strict; 2]), Timestamp::MIN)
            .is_empty()
    );
}

#[test]
fn a_later_from_replaces_a_revocation_and_then_protects_like_one() {
    let with_fields = |fields: &str| {
        let policy = format!(
            "version = 1\n{}[[builder]]\nname = \"a\"\noperator = \"A\"\nkeys = [{{ key = {:?}{fields} }}]\n",
            rule_table("r.test/a/app", ""),
            key_pem()
        );
        Policy::parse(&policy, |_| Err(String::new())).unwrap()
    };
    let compromised = ", revoked = \"compromised\"";
    let revoked_in_march = ", revoked = { from = 2026-03-01T00:00:00Z }";
    let [from_march, from_april] = ["03", "04"].map(|month| format!(", from = 2026-{month}-01T00:00:00Z"));

    for (old, new, ends) in [
        (compromised, &*from_april, false),
        (revoked_in_march, &from_april, false),
        (&from_march, &from_april, false),
        (&from_april, compromised, false),
        (revoked_in_march, &from_march, true),
        (&format!("{from_march}{compromised}"), &from_march, true),
        (compromised, revoked_in_march, true),
        (&from_april, &from_march, true),
        (&from_april, "", true),
    ] {
        let policies = [old, new].map(with_fields);
        let [installed, upgraded] = policies.each_ref().map(|policy| (policy, None).into());
        let ended = list_ended_protections(&installed, &upgraded, Timestamp::MIN);
        assert_eq!(ended.len(), usize::from(ends), "{old} to {new}");
    }
}
