//! From the images of two platforms to a verified release, with only the commands that the stops print.
//!
//! The registry has a private certificate authority, so a printed command fails if it loses the options of the user.

use quorate_support::{ProgramOutput, TestEnv, build_image, run_git};

use super::new_user::{NewUser, list_printed_commands};

#[test]
fn a_user_who_begins_with_promote_gets_a_release() {
    let user = NewUser::start();
    user.create_policy();
    user.follow("quorate promote APP:1.4.2", "there is no image");

    let promote = user.read_printed_commands("quorate promote APP:1.4.2 --quorum 2", "there is no image");
    assert!(promote.ends_with(":git-v1.4.2 --quorum 2 --dry-run"), "{promote}");
    for (missing, builder) in [("2 votes are missing", "ci"), ("1 vote is missing", "home")] {
        user.run(&promote).exits(1).notes(missing);
        user.follow(&format!("quorate attest APP:git-v1.4.2 --key ../{builder}.key"), "`--result`");
    }
    let status = user.follow("quorate verify APP:1.4.2 --policy quorate.toml", "there is no image");
    assert_eq!(user.env.tag_digest("1.4.2"), None);
    user.run(&list_printed_commands(&status)[0]).exits(0);
    user.assert_released();
}

#[test]
fn a_user_who_begins_with_assemble_gets_a_release() {
    let user = NewUser::start();
    user.follow("quorate assemble APP:1.4.2", "names no images");
    user.follow("quorate attest APP:git-v1.4.2", "there is no key");
    user.follow("quorate verify APP:git-v1.4.2", "`--policy FILE` must be given");

    user.follow("quorate attest APP:git-v1.4.2", "there is no key");
    let attest = user.read_printed_commands("quorate attest APP:1.4.2 --key ../home.key", "`--result`");
    user.follow(&attest, "there is no image");

    user.run("quorate promote APP:git-v1.4.2").exits(0);
    user.assert_released();
}

#[test]
fn each_command_names_the_index_that_is_missing() {
    for (line, error) in [
        ("quorate assemble APP:1.4.2", "does not write the tag"),
        ("quorate assemble APP:git-v1.4.2", "there is no image"),
        ("quorate attest APP:git-v1.4.2 --key ../ci.key --result result-amd64", "there is no image"),
        ("quorate promote APP:git-v1.4.2", "there is no image"),
        ("quorate promote APP:1.4.2-amd64", "not-an-index"),
        ("quorate verify APP:1.4.2 --policy quorate.toml", "there is no image"),
    ] {
        let user = NewUser::start();
        user.create_policy();
        user.follow(line, error);
        assert!(
            user.env.tag_digest("git-v1.4.2").is_some() && user.env.tag_digest("1.4.2").is_none(),
            "{line}"
        );
        user.run("quorate promote APP:1.5.0").exits(2).notes("check the reference");
    }
}

#[test]
fn tags_with_nix_systems_get_their_suffixes() {
    let user = NewUser::start();
    user.env.push("2.0.0-x86_64-linux", "amd64", "two");
    user.env.push("2.0.0-aarch64-linux", "arm64", "two");
    user.follow("quorate assemble APP:2.0.0", "names no images");
    user.create_policy();
    user.follow("quorate assemble APP:git-v2.0.0", "there is no image");
}

#[test]
fn images_of_latest_get_a_candidate_tag() {
    let user = NewUser::start();
    for platform in ["amd64", "arm64"] {
        user.env.push(&format!("latest-{platform}"), platform, "two");
    }
    user.follow("quorate assemble APP:latest", "names no images");
    user.create_policy();
    user.follow("quorate assemble APP:latest", "does not write the tag");
    assert!(user.env.tag_digest("candidate").is_some() && user.env.tag_digest("latest").is_none());
}

#[test]
fn a_policy_without_its_keys_leads_to_the_keys() {
    let user = NewUser::start();
    let create = "quorate policy new APP --public-key ci.key.pub,home.key.pub > quorate.toml";
    user.follow(create, "there is no file `ci.key.pub` or `home.key.pub`");
    assert!(user.env.path("ci.key").exists() && !user.env.path("app/ci.key").exists());
    user.run(create).exits(0);

    user.run("rm *.pub ../ci.key.pub; : > quorate.toml").exits(0);
    user.follow("quorate assemble APP:1.4.2", "`quorate.toml` is empty");
    user.run("quorate policy check").exits(0);
}

#[test]
fn a_policy_that_a_redirection_has_emptied_is_restored() {
    let user = NewUser::start();
    user.create_policy();
    user.run("git add quorate.toml; quorate key generate ../spare.key").exits(0);

    let add = "quorate policy add-builder spare --operator Home --public-key ../spare.key.pub";
    user.run(&format!("{add} > quorate.toml")).exits(2).notes("`git restore quorate.toml`");
    user.run(&format!("git restore quorate.toml; {add} >> quorate.toml; quorate policy check")).exits(0);
}

#[test]
fn no_hint_puts_a_private_key_into_the_checkout() {
    for line in ["quorate promote APP:1.4.2", "quorate attest APP:1.4.2-amd64"] {
        let user = NewUser::start();
        user.run(&format!(
            "mkdir sub\ncd sub\n{line} 2>../../stop || true\ngrep '^quorate key' ../../stop | sh -e"
        ))
        .exits(0);
        assert!(user.env.path("ci.key").exists(), "{line}");
        user.run("! grep -r 'PRIVATE KEY' .").exits(0);
    }
}

#[test]
fn a_builder_that_cannot_be_added_leaves_the_policy_alone() {
    let user = NewUser::start();
    let add = "quorate policy add-builder ci --operator Acme --public-key ../github.key.pub";
    user.run(add).exits(0).notes("add these lines to your policy");
    user.run(&format!("{add} --policy other.toml")).exits(2).notes("quorate policy new");

    user.create_policy();
    let before = std::fs::read(user.env.path("app/quorate.toml")).unwrap();
    user.run(add).exits(2).notes("nothing was changed");
    assert_eq!(std::fs::read(user.env.path("app/quorate.toml")).unwrap(), before);
}

#[test]
fn promote_without_an_image_leads_to_status() {
    NewUser::start()
        .run("quorate promote --quorum 2")
        .exits(2)
        .notes("`quorate status` lists the candidates");
}

#[test]
fn the_commands_of_status_lead_through_a_release_a_rollback_and_a_dissent() {
    let user = NewUser::start();
    user.create_policy();
    user.assemble_and_vote("1.4.2", &["ci"]);
    let wait = user.ask_status().remove(0);
    user.assemble_and_vote("1.4.2", &["home"]);
    user.run(&wait).exits(0);
    user.assert_released();

    user.build_version("1.4.3");
    user.assemble_and_vote("1.4.3", &["ci", "home"]);
    user.run(&user.ask_status().remove(0)).exits(0);
    user.env.move_tag_by_hand("latest", "1.4.2");
    let [complete, withdraw] = user.ask_status().try_into().unwrap();
    assert!(user.run(&format!("{withdraw} --dry-run")).exits(0).stdout.contains("[[image.withdrawn]]"));
    user.run(&complete).exits(0);
    assert_eq!(user.env.tag_digest("latest"), user.env.tag_digest("1.4.3"));

    user.build_version("1.4.4");
    user.assemble_and_vote("1.4.4", &["ci"]);
    user.env.write("app/other", build_image("amd64", "other").docker_archive());
    user.run("quorate attest APP:git-v1.4.4 --key ../home.key --result other --record-dissent").exits(0);
    user.run(&user.ask_status().remove(0)).exits(1).notes("dissent");
}

#[test]
fn a_refusal_leads_to_the_differing_file_and_to_the_waiver() {
    let user = NewUser::start();
    user.create_policy();
    user.assemble_and_vote("1.4.2", &["ci"]);
    user.env.write("app/result-amd64", build_image("amd64", "other").docker_archive());
    user.run("quorate attest APP:git-v1.4.2 --key ../home.key --result result-amd64 --record-dissent")
        .exits(0);

    let explain = user.read_printed_commands("quorate promote APP:git-v1.4.2", "how to waive");
    let compare = user.read_printed_commands(&explain, "[[waive]]");
    let compared = user.run(&compare).exits(1).stdout;
    assert!(compared.contains("layer 1 of 1: message"), "{compared}");

    let again = user.run(&explain).exits(1);
    assert!(again.stdout.contains("layer 1 of 1: message"), "{}", again.stdout);
    assert!(again.stdout.contains("in the statement\n  sha256:"), "{}", again.stdout);
    assert!(!again.stderr.contains("quorate push"), "{}", again.stderr);
    assert!(user.run("quorate explain signed-dissent").exits(0).stdout.contains("[[waive]]"));
}

#[test]
fn the_commands_of_audit_keep_the_options() {
    let user = NewUser::start();
    user.create_policy();
    user.assemble_and_vote("1.4.2", &["ci"]);
    let audit = |repository: &str| {
        let pod =
            format!("kind: Pod\nspec: {{containers: [{{name: a, image: '{}/{repository}'}}]}}", user.host);
        user.env.write("app/pod.yaml", pod);
        list_printed_commands(&user.run("quorate audit pod.yaml --policy quorate.toml # APP").exits(1))
    };

    let [verify, status] = audit("acme/app:git-v1.4.2").try_into().unwrap();
    user.run(&verify).exits(1).notes("1 vote is missing");
    assert!(user.run(&status).exits(0).stdout.contains("waiting"));
    assert!(user.run(&audit("other/app:1")[0]).exits(0).stdout.contains("other/app"));

    user.run(
        "mkdir 'my base'; : > 'my base/kustomization.yaml'; quorate audit 'my base' --policy quorate.toml",
    )
    .exits(2)
    .notes("kustomize build 'my base' | quorate audit - --policy quorate.toml");
}

#[test]
fn a_trusted_root_without_services_leads_to_votes_without_a_log() {
    let user = NewUser { has_signing_services: false, ..NewUser::start() };
    user.create_policy();
    user.follow("quorate assemble APP:git-v1.4.2", "there is no image");

    let attest = "quorate attest APP:git-v1.4.2 --key ../ci.key";
    let stop = user.run(attest).exits(2).stderr;
    let lines: Vec<&str> = stop.lines().skip_while(|line| !line.starts_with("[trust")).take(2).collect();
    user.follow(attest, "signing services");
    user.run(&format!("echo '{}' >> quorate.toml", lines.join("\n"))).exits(0);

    let votes = user.read_printed_commands("quorate attest APP:git-v1.4.2 --key ../home.key", "`--result`");
    assert!(!votes.contains("--transparency"), "{votes}");
    user.run(&format!("{votes}\nquorate promote APP:git-v1.4.2")).exits(0);
    user.assert_released();
}

#[test]
fn a_preview_without_the_rule_of_a_repository_does_not_ask_for_votes() {
    let env = TestEnv::start().with_any_version();
    let release = env.approved_candidate("git-1", "1");
    env.quorate(&["promote", &release.reference, "--tag", "1.0.0"]).exits(0);

    env.write("moved.toml", env.policy_text(2).replace("/acme/app", "/acme/moved"));
    let moved = env.quorate(&["status", "--new-policy", "moved.toml"]).exits(1).notes("keep its `[[image]]`");
    assert!(!moved.stderr.contains("missing votes"), "{}", moved.stderr);

    env.write("raised.toml", env.policy_text(3));
    env.quorate(&["status", "--new-policy", "raised.toml"]).exits(1).notes("missing votes");
}

const HOME_VOTE: &str =
    "quorate attest APP:git-v1.4.3 --key ../home.key --result result-amd64 --result result-arm64";

/// A project whose checkout of `v1.4.3` has the policy, with the vote of `ci`.
fn start_with_committed_policy() -> NewUser {
    let user = NewUser::start();
    user.create_policy();
    user.run("git add quorate.toml").exits(0);
    user.build_version("1.4.3");
    user.run("git checkout -q v1.4.3").exits(0);
    user.assemble_and_vote("1.4.3", &["ci"]);
    user
}

#[track_caller]
fn assert_clean_status(user: &NewUser, options: &str) {
    let status = user.run(&format!("quorate status APP -o json {options}")).exits(0);
    let report = status.json();
    assert!(report["next"].is_null() && !status.stderr.contains("warning"), "{report}\n{}", status.stderr);
    assert_eq!(report["repositories"][0]["remedies"], serde_json::json!([]));
    assert_eq!(user.env.tag_digest("latest"), user.env.tag_digest("git-v1.4.3"));
}

#[test]
fn the_hints_lead_from_a_mistaken_dissent_to_a_clean_status() {
    let user = start_with_committed_policy();
    user.env.write("app/other", build_image("amd64", "other").docker_archive());
    user.run("quorate attest APP:git-v1.4.3 --key ../home.key --result other --record-dissent").exits(0);

    let promote = "quorate promote APP:git-v1.4.3";
    let read_waiver = |refusal: &ProgramOutput| {
        let lines = refusal.stderr.lines().skip_while(|line| *line != "[[waive]]");
        lines.collect::<Vec<_>>().join("\n")
    };
    let waiver = read_waiver(&user.run(&user.read_printed_commands(promote, "dissents")).exits(1));
    let explained = read_waiver(&user.run(&user.ask_status().remove(0)).exits(1));
    assert_eq!(waiver.lines().count(), 4, "{waiver}");
    assert_eq!(explained.lines().nth(1), waiver.lines().nth(1));
    user.run(&format!("echo '{waiver}' >> quorate.toml")).exits(0);

    user.run(promote).exits(1).notes("1 vote is missing on each platform");
    let stop = user.run(HOME_VOTE).exits(2).notes("a copy outside the checkout").stderr;
    let (_, commands) = stop.split_once("also for `promote`:\n").unwrap();
    user.run(commands).exits(0);

    let with_copy = "--policy ../edited-policy/quorate.toml";
    user.run(&format!("{promote} {with_copy}")).exits(0);
    assert_clean_status(&user, with_copy);
}

#[test]
fn a_vote_in_the_checkout_of_a_git_tag_gets_the_waiver_of_the_default_branch() {
    let user = start_with_committed_policy();
    user.env.write("app/other", build_image("amd64", "other").docker_archive());
    user.run("quorate attest APP:git-v1.4.3 --key ../home.key --result other --record-dissent").exits(0);

    let promote = "quorate promote APP:git-v1.4.3";
    let explained = user.run(&user.read_printed_commands(promote, "dissents")).exits(1).stderr;
    let (_, waiver) = explained.split_once("\n[[waive]]").unwrap();
    user.run(&format!("git switch main\necho '[[waive]]{waiver}' >> quorate.toml")).exits(0);
    run_git(&user.env.path("app"), &["commit", "-q", "-a", "-m", "waiver"]);

    user.run("git clone -q --bare . ../forge; git checkout v1.4.3").exits(0);
    user.run(HOME_VOTE).exits(1).notes("(equivocation)");

    user.run(&format!("git remote add origin ../forge\n{HOME_VOTE}\n{promote}")).exits(0);
    assert_clean_status(&user, "");
}

#[test]
fn a_vote_for_another_commit_than_the_candidate_is_refused() {
    let user = start_with_committed_policy();
    let tagged = run_git(&user.env.path("app"), &["rev-parse", "HEAD"]);
    let by_hash = format!("git-{}", &tagged[..7]);
    // git resolves the name of this git tag, but it is no hash.
    run_git(&user.env.path("app"), &["tag", "20261230"]);
    let candidates =
        [&*by_hash, "git-v1.4.3", "git-abcdef0", "git-v9.9.9", "build-1234567", "nightly-20261230"];
    for candidate in candidates.iter().filter(|candidate| **candidate != "git-v1.4.3") {
        user.run(&format!("quorate assemble APP:{candidate} --from-tags 1.4.3")).exits(0);
    }
    let vote = |candidate: &str| {
        let run =
            user.run(&format!("quorate attest APP:{candidate} --key ../home.key --result result-amd64"));
        (run.code, run.stderr.contains(&format!("the tag `{candidate}` names the commit")))
    };

    let (signed, refused) = ((0, false), (2, true));
    assert_eq!(candidates.map(vote), [signed, signed, refused, (2, false), signed, signed]);

    user.run("echo '# edited' >> quorate.toml; echo new > other; git add other").exits(0);
    let attest = "quorate attest APP:git-v1.4.3 --key ../home.key --result result-amd64";
    user.run(attest).exits(2).notes("needs a candidate of its own");
    run_git(&user.env.path("app"), &["commit", "-q", "-a", "-m", "policy"]);
    assert_eq!(candidates.map(vote), [refused, refused, refused, signed, signed, signed]);
}

#[test]
fn the_hints_lead_from_a_stolen_key_to_a_clean_status() {
    let user = start_with_committed_policy();
    user.assemble_and_vote("1.4.3", &["home"]);
    user.run("quorate promote APP:git-v1.4.3\nquorate key generate ../new.key").exits(0);

    let tip = user.run("quorate key revoke").exits(2).stderr;
    let revoke = tip
        .lines()
        .find_map(|line| Some(line.split_once("a key, use: ")?.1))
        .unwrap()
        .replace("BUILDER", "ci");
    let replace = "quorate policy replace-key ci --public-key ../new.key.pub --stolen-since always";
    user.run("cp quorate.toml ../revoked.toml").exits(0);
    for edit in [&revoke, replace] {
        user.run(&format!("{edit} --policy ../revoked.toml # APP")).exits(0);
    }

    // The checkout of the release has the old policy, which lacks the new key.
    let with_policy = "--policy ../revoked.toml";
    let status = user.run(&format!("quorate status APP {with_policy}")).exits(0);
    let [check] = list_printed_commands(&status).try_into().unwrap();
    let refused = user.run(&check).exits(1).stdout;
    assert!(check.starts_with("quorate verify") && refused.contains("git ref refs/tags/v1.4.3"), "{refused}");

    let voted = user.run(&format!("{} {with_policy}", HOME_VOTE.replace("home.key", "new.key"))).exits(0);
    assert!(!voted.stderr.contains("warning"), "{}", voted.stderr);
    user.run(&check).exits(0);
    assert_clean_status(&user, with_policy);
}

#[test]
fn the_hints_lead_from_a_moved_latest_to_a_clean_status() {
    let user = start_with_committed_policy();
    user.assemble_and_vote("1.4.3", &["home"]);
    user.run("git switch -q main\nquorate promote APP:git-v1.4.3").exits(0);
    user.build_version("1.5.0");
    user.assemble_and_vote("1.5.0", &["ci"]);
    let adopt = format!("--adopt {}", user.env.tag_digest("git-v1.5.0").unwrap());

    for follows_status in [false, true] {
        user.env.move_tag_by_hand("latest", "git-v1.5.0");
        let refused = user.run("quorate promote APP:1.4.3").exits(1);
        let of_status = user.ask_status().remove(0);
        let preview = refused.stderr.lines().last().unwrap();
        assert!(
            preview.ends_with(&format!("{adopt} --dry-run")) && of_status.contains(&adopt),
            "{of_status}"
        );
        user.run(preview).exits(0);

        let remedy = if follows_status { of_status } else { preview.replace(" --dry-run", "") };
        let restored = user.run(&remedy).exits(0);
        for text in [refused.stdout, refused.stderr, restored.stderr] {
            assert!(!text.contains("no longer") && !text.contains("withdraw"), "{text}");
        }

        // Only the candidate is left, which waits for its second vote.
        let status = user.run("quorate status APP").exits(0);
        let [promote] = list_printed_commands(&status).try_into().unwrap();
        assert!(!status.stdout.contains('✗') && promote.contains(":git-v1.5.0"), "{}", status.stdout);
        assert_eq!(user.env.tag_digest("latest"), user.env.tag_digest("1.4.3"));
    }
}

#[test]
fn promote_and_status_offer_the_same_choice_for_a_tagged_version_without_a_quorum() {
    let user = start_with_committed_policy();
    user.assemble_and_vote("1.4.3", &["home"]);
    user.run("git switch -q main\nquorate promote APP:git-v1.4.3").exits(0);
    user.build_version("1.5.0");
    user.assemble_and_vote("1.5.0", &["ci"]);
    for tag in ["1.5.0", "latest"] {
        user.env.move_tag_by_hand(tag, "git-v1.5.0");
    }

    let adopt = format!("--adopt {}", user.env.tag_digest("1.5.0").unwrap());
    let refused = user.run("quorate promote APP:1.4.3").exits(1).stderr;
    for text in [refused, user.run("quorate status APP").exits(0).stdout] {
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(
            ["missing builders", "moved by hand", &adopt].iter().all(|part| text.contains(part)),
            "{text}"
        );
    }
}

#[test]
fn a_refusal_without_counted_votes_has_one_reason() {
    let user = start_with_committed_policy();
    user.assemble_and_vote("1.4.3", &["home"]);
    user.run("quorate promote APP:git-v1.4.3").exits(0);

    for (request, reason) in [
        ("1.4.3-amd64", "not-an-index"),
        ("1.4.3-amd64 --platform amd64", "not-an-index"),
        ("1.4.3 --platform riscv64", "platform-missing"),
    ] {
        let verify = format!("quorate verify APP:{request} --policy quorate.toml");
        let report = user.run(&format!("{verify} -o json")).exits(1).json();
        let reasons: Vec<_> =
            report["refusals"].as_array().unwrap().iter().map(|one| &one["reason"]).collect();
        assert_eq!(reasons, [reason], "{request}");

        let text = user.run(&verify).exits(1).stdout;
        assert!(text.contains(reason) && !text.contains("needed"), "{text}");
    }
}
