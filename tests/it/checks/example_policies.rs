//! The policies that users copy. All are as strict as the policy of `init`, and each in `policies/` refuses a release
//! that just misses a requirement.

use std::fs;
use std::path::Path;

use quorate_bed::issuer::{github_job, gitlab_job};
use quorate_bed::{Fulcio, Issuer, RegistryOptions, RekorV2, keyless_root};
use quorate_support::source_tree::list_folder;
use quorate_support::{
    AMD64, ARM64, COMMIT, GITHUB_ISSUER, GITLAB_ISSUER, MAIN_REF, NAR_HASH, ProgramOutput, Release, SOURCE,
    TestEnv, build_image, describe_cell,
};
use serde_json::{Value, json};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// An example policy with the registry and the keys of a test environment.
struct Example {
    env: TestEnv,
    github: Issuer,
    gitlab: Issuer,
    fulcio: Fulcio,
    second_log: RekorV2,
    /// The fields of the policy.
    policy: Value,
}

/// The signer of a vote.
enum Signer {
    /// The key with this name.
    Key(&'static str),
    /// A GitHub job in this repository.
    GitHub(&'static str),
    /// A GitHub job in a repository with this name, which now has another owner.
    GitHubOwner(&'static str),
    /// A GitLab pipeline of this project.
    GitLab(&'static str),
}

use Signer::{GitHub, GitHubOwner, GitLab, Key};

impl Example {
    fn new(example: &str) -> Self {
        Self::load(&Path::new(ROOT).join("policies").join(example))
    }

    fn load(file: &Path) -> Self {
        let env = TestEnv::new(RegistryOptions::default());
        let (github, gitlab) = (Issuer::start(GITHUB_ISSUER), Issuer::start(GITLAB_ISSUER));
        let fulcio = Fulcio::start(&[&github, &gitlab]);
        let second_log = RekorV2::start();
        let root = keyless_root(&[&env.bed.log, &second_log], &[], &[&env.bed.tsa], &[&fulcio]);
        env.write("root.json", root.to_string());

        let text = fs::read_to_string(file).unwrap().replace("ACCOUNT_ID", "200200");
        let text = ["ghcr.io", "registry.acme.example", "git.toph.so", "us-east1-docker.pkg.dev"]
            .iter()
            .fold(text, |text, host| text.replace(&format!("\"{host}/"), &format!("\"{}/", env.host())));
        fs::create_dir(env.path("keys")).unwrap();
        for path in text.split("key = \"").skip(1).filter_map(|rest| rest.split('"').next()) {
            let key = format!("{}.key", path.trim_start_matches("keys/").split('.').next().unwrap());
            if !env.path(&key).exists() {
                env.quorate(&["key", "generate", &key]).exits(0);
            }
            env.write(path, fs::read(env.path(&format!("{key}.pub"))).unwrap());
        }
        env.write_policy(&text);
        Self { env, github, gitlab, fulcio, second_log, policy: toml::from_str(&text).unwrap() }
    }

    /// Returns the options with which a vote goes into both logs.
    fn sign_in_both_logs(&self) -> [&'static str; 2] {
        let service = |url: String, operator: &str, version: u32| {
            json!({
                "url": url,
                "majorApiVersion": version,
                "validFor": { "start": "2020-01-01T00:00:00Z" },
                "operator": operator,
            })
        };
        let config = json!({
            "mediaType": "application/vnd.dev.sigstore.signingconfig.v0.2+json",
            "caUrls": [service(self.fulcio.url(), "one", 1)],
            "oidcUrls": [],
            "rekorTlogUrls": [
                service(self.env.bed.log.url(), "one", 2),
                service(self.second_log.url(), "two", 2),
            ],
            "tsaUrls": [service(self.env.bed.tsa.url(), "one", 1)],
            "rekorTlogConfig": { "selector": "ALL" },
            "tsaConfig": { "selector": "ANY" },
        });
        self.env.write("both.json", config.to_string());
        ["--signing-config", "both.json"]
    }

    /// From here on, the witness with this name signs. Its key replaces the one in the example.
    fn add_witness(&self, name: &str) {
        let text = self.env.read_policy();
        let sample = text.lines().find(|line| line.contains(&format!("{name}+"))).unwrap();
        let key = self.env.bed.log.add_witness(name);
        self.env.write_policy(text.replace(sample, &format!("\"{key}\",")));
    }

    /// A candidate without votes. It has no other tag, because the policy may have rules for every tag.
    fn new_candidate(&self, name: &str) -> Release {
        self.env.assemble_untagged(name)
    }

    fn vote(&self, release: &Release, builder: &str, by: &Signer) -> ProgramOutput {
        self.vote_with(release, builder, by, &[])
    }

    /// Attests both platforms, with further arguments.
    fn vote_with(&self, release: &Release, builder: &str, by: &Signer, more: &[&str]) -> ProgramOutput {
        let mut arguments: Vec<String> =
            [release.reference.as_str(), "--builder", builder].map(str::to_owned).to_vec();
        for ((_, system), image) in [AMD64, ARM64].iter().zip(&release.images) {
            arguments.extend(["--config-digest".to_owned(), format!("{system}={}", image.config_digest)]);
            arguments.extend(["--nar-hash".to_owned(), format!("{system}={NAR_HASH}")]);
        }
        let token = match by {
            Key(key) => {
                arguments.extend(["--key".to_owned(), format!("{key}.key")]);
                None
            }
            GitHub(repository) => {
                Some(self.github.token(&github_job(repository, "build.yml", MAIN_REF, COMMIT)))
            }
            GitHubOwner(repository) => {
                let mut job = github_job(repository, "build.yml", MAIN_REF, COMMIT);
                job["repository_owner_id"] = json!("999999");
                Some(self.github.token(&job))
            }
            GitLab(project) => Some(self.gitlab.token(&gitlab_job(project, "main", COMMIT))),
        };
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).chain(more.iter().copied()).collect();
        let rule = &self.policy["image"][0];
        self.attest(rule, &released_ref(rule), token, &arguments)
    }

    /// Votes for a build of the rule's source and target. Without a `token`, the arguments must have a key.
    fn attest(
        &self,
        rule: &Value,
        git_ref: &str,
        token: Option<String>,
        arguments: &[&str],
    ) -> ProgramOutput {
        let mut command = self.env.command(&["attest", "--commit", COMMIT, "--sequence", "1", "--no-infer"]);
        command.args([
            "--source-uri",
            first_of(rule, "sources"),
            "--target",
            first_of(rule, "targets"),
            "--ref",
            git_ref,
        ]);
        if let Some(token) = token {
            command.args(["--identity-token", "env:JOB_TOKEN"]);
            command.env("JOB_TOKEN", token).env("QUORATE_FULCIO_URL", self.fulcio.url());
        }
        if arguments.contains(&"--signing-config") {
            command.env_remove("QUORATE_REKOR_URL").env_remove("QUORATE_TSA_URL");
            command.env_remove("QUORATE_FULCIO_URL");
        }
        // A builder does not need the policy.
        ProgramOutput::from_command(command.args(arguments).env_remove("QUORATE_POLICY")).exits(0)
    }

    /// The identity token with which the workflow in `san` builds a git ref of the rule's source.
    fn issue_token(&self, san: &str, rule: &Value, git_ref: &str) -> String {
        if let Some(pipeline) = san.strip_prefix("https://gitlab.com/") {
            return self.gitlab.token(&gitlab_job(pipeline.split("//").next().unwrap(), "main", COMMIT));
        }

        let project = first_of(rule, "sources").trim_start_matches("git+https://github.com/");
        let workflow = san.trim_start_matches("https://github.com/");
        let file = workflow.split(['/', '@']).nth(4).unwrap();
        let mut job = github_job(project, file, git_ref, COMMIT);
        if !workflow.starts_with(project) {
            job["job_workflow_ref"] = workflow.into();
        }
        self.github.token(&job)
    }

    /// Builds a git ref, lets all builders vote for it, and promotes it to the tags of the rule.
    fn release(&self, rule: &Value, git_ref: &str) -> ProgramOutput {
        let repository = rule["repository"].as_str().unwrap().replace('*', "app");
        let origin = rule["names"][0].as_str().unwrap_or(&repository);
        let candidate = format!("{origin}:git-{COMMIT}");
        let platforms = rule["platforms"].as_array().unwrap().iter();
        let architectures: Vec<&str> =
            platforms.map(|name| name.as_str().unwrap().trim_start_matches("linux/")).collect();

        let mut arguments = vec![candidate.as_str()];
        for &architecture in &architectures {
            self.env.write(architecture, build_image(architecture, git_ref).docker_archive());
            self.run_without_policy(&["push", architecture, &candidate, "--suffix", "arch"]);
            arguments.extend(["--result", architecture]);
        }
        self.run_without_policy(&[
            "assemble",
            &candidate,
            "--from-tags",
            &candidate,
            "--suffix",
            &architectures.join(","),
        ]);

        if self.policy["trust"]["default"]["logs"] == 2 {
            arguments.extend(self.sign_in_both_logs());
        }
        for builder in self.policy["builder"].as_array().unwrap() {
            let name = builder["name"].as_str().unwrap();
            let token = builder["san"].as_str().map(|san| self.issue_token(san, rule, git_ref));
            let key = format!("--key={name}.key");
            let mut signer = vec!["--builder", name];
            signer.extend(token.is_none().then_some(key.as_str()));
            self.attest(rule, git_ref, token, &[&arguments[..], &signer[..]].concat());
        }

        let mut promote = vec!["promote", &candidate, "-o", "json"];
        if origin != repository {
            promote.extend(["--to", &repository]);
        }
        self.env.quorate(&promote)
    }

    fn run_without_policy(&self, arguments: &[&str]) {
        ProgramOutput::from_command(self.env.command(arguments).env_remove("QUORATE_POLICY")).exits(0);
    }

    #[track_caller]
    fn assert_approved(&self, release: &Release) -> Value {
        let verdict = self.env.quorate(&["verify", &release.reference, "-o", "json"]).exits(0).json();
        assert_eq!(verdict["verdict"], "met");
        verdict
    }

    /// Asserts that a release is refused with this verdict, and that the output contains this text.
    #[track_caller]
    fn assert_refused(&self, release: &Release, verdict: &str, says: &str) -> Value {
        let run = self.env.quorate(&["verify", &release.reference]).exits(1);
        let text = run.stdout + &run.stderr;
        assert!(text.contains(says), "{says:?} is not in: {text}");
        let document = self.env.quorate(&["verify", &release.reference, "-o", "json"]).exits(1).json();
        assert_eq!(document["verdict"], verdict);
        document
    }

    #[track_caller]
    fn promote(&self, release: &Release, tag: &str, code: i32) -> ProgramOutput {
        self.env.bed.registry.clear_requests();
        let run = self.env.quorate(&["promote", &release.reference, "--tag", tag]).exits(code);
        assert!(code == 0 || self.env.bed.registry.writes().is_empty(), "nothing is written");
        run
    }
}

#[track_caller]
fn assert_cells(verdict: &Value, builder: &str, expected: &str) {
    for platform in ["linux/amd64", "linux/arm64"] {
        assert_eq!(describe_cell(verdict, platform, builder), expected, "{platform} {builder}");
    }
}

/// The first entry of a list in an `[[image]]`.
fn first_of<'a>(rule: &'a Value, field: &str) -> &'a str {
    rule[field][0].as_str().unwrap_or_else(|| panic!("`{field}` is missing in {rule}"))
}

/// The branch of an `[[image]]`, or its git tag for 1.0.0.
fn released_ref(rule: &Value) -> String {
    first_of(rule, "refs").replace('*', "1.0.0")
}

#[test]
fn each_shipped_policy_is_as_strict_as_the_policy_of_init() {
    let mut files = list_folder(Path::new(ROOT).join("policies"));
    files.extend(
        list_folder(Path::new(ROOT).join("examples")).iter().map(|folder| folder.join("quorate.toml")),
    );
    files.retain(|file| file.is_file());
    assert!(files.len() >= 17, "{files:?}");

    for file in &files {
        let (example, name) = (Example::load(file), file.display());
        for witness in example.policy["trust"]["default"]["witness_keys"].as_array().into_iter().flatten() {
            example.add_witness(witness.as_str().unwrap().split('+').next().unwrap());
        }

        let check = example.env.quorate(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0);
        assert_eq!(check.stderr, "", "{name}");
        let intended: &[&str] = if file.ends_with("tier-innocent.toml") {
            &["quorum-below-two", "one-voice", "one-domain"]
        } else {
            &[]
        };
        for image in check.json()["images"].as_array().unwrap() {
            let spots = image["weak"].as_array().unwrap().iter();
            let codes: Vec<&str> = spots.map(|spot| spot["code"].as_str().unwrap()).collect();
            assert_eq!(codes, intended, "{name}");
        }

        for rule in example.policy["image"].as_array().unwrap() {
            assert_eq!(rule["targets"].as_array().map(Vec::len), Some(1), "{name}");
            assert!(rule["tag"][0].is_object(), "{name} has no tag rules");

            let unreviewed = example.release(rule, "refs/heads/experiment").exits(1).json();
            assert_eq!(unreviewed["verdict"], "short", "{name}");
            let honest = example.release(rule, &released_ref(rule)).exits(0).json();
            assert_eq!(honest["outcome"], "moved", "{name}");
        }
    }
}

#[test]
fn the_runbook_ends_the_earlier_votes_of_a_keyless_job() {
    let example = Example::new("tier-innocent.toml");
    let release = example.new_candidate("git-1");
    example.vote(&release, "github", &GitHub("acme/app"));

    let runbook = fs::read_to_string(Path::new(ROOT).join("docs/runbooks/change-policy.md")).unwrap();
    let line = runbook.lines().find(|line| line.starts_with("identities = ")).unwrap();
    let policy = example.env.read_policy();
    let (start, identity) = policy.split_at(policy.find("issuer = ").unwrap());
    let line = line.replace(r#"issuer = "…", san = "…""#, &identity.trim().replace('\n', ", "));
    let lock_out_in =
        |year: &str| example.env.write_policy(format!("{start}{}", line.replace("2026-", year)));

    lock_out_in("2000-");
    example.assert_approved(&release);
    lock_out_in("2999-");
    example.assert_refused(&release, "short", "key-outside-window");
}

#[test]
fn two_ci_providers_must_agree() {
    let example = Example::new("two-ci-providers.toml");
    let release = example.new_candidate("git-1");
    example.vote(&release, "github", &GitHub("acme/app"));
    // None of these adds an operator: a second run of the same job, and jobs of other repositories.
    example.vote_with(&release, "github", &GitHub("acme/app"), &["--again"]);
    example.vote(&release, "gitlab", &GitLab("mallory/app"));
    example.vote(&release, "gitlab", &GitHub("mallory/app"));
    let short = example.assert_refused(&release, "short", "1 vote is missing on each platform: gitlab");
    assert_cells(&short, "github", "counted");
    assert_cells(&short, "gitlab", "missing");
    example.vote(&release, "gitlab", &GitLab("acme/app"));
    example.assert_approved(&release);

    let stolen = example.new_candidate("git-2");
    example.vote(&stolen, "github", &GitHubOwner("acme/app"));
    example.vote(&stolen, "gitlab", &GitLab("acme/app"));
    let short = example.assert_refused(&stolen, "short", "1 vote is missing on each platform: github");
    assert_cells(&short, "gitlab", "counted");
}

#[test]
fn ci_and_a_rebuilder_must_agree() {
    let example = Example::new("ci-and-rebuilder.toml");
    let release = example.new_candidate("git-1");
    example.vote(&release, "basement", &Key("basement"));
    example.vote(&release, "github", &Key("github"));
    let short = example.assert_refused(&release, "short", "1 vote is missing on each platform: github");
    assert_cells(&short, "basement", "counted");
    example.vote(&release, "github", &GitHub("acme/app"));
    example.assert_approved(&release);
    // The rebuilder has another result.
    let other = format!("sha256:{}", "1".repeat(64));
    let again = example.new_candidate("git-2");
    example.vote(&again, "github", &GitHub("acme/app"));
    example.env.attest_as(
        &again.reference,
        "basement",
        AMD64.1,
        &other,
        &["--record-dissent", "--sequence", "1", "--source-uri", SOURCE],
    );
    let dissent = example.assert_refused(&again, "dissent", "signed-dissent");
    assert_eq!(describe_cell(&dissent, "linux/amd64", "basement"), "dissent signed-dissent");
}

#[test]
fn two_jurisdictions_must_agree() {
    let example = Example::new("jurisdictions.toml");
    let release = example.new_candidate("git-1");
    example.vote(&release, "github", &Key("github"));
    example.vote(&release, "garnix", &Key("garnix"));
    let short = example.assert_refused(
        &release,
        "short",
        "1 vote is missing on each platform, from another jurisdiction: basement",
    );
    assert_cells(&short, "garnix", "counted");
    example.vote(&release, "basement", &Key("basement"));
    example.assert_approved(&release);
}

#[test]
fn production_needs_more_votes_than_staging() {
    let example = Example::new("environments.toml");
    let release = example.new_candidate("git-1");
    example.promote(&release, "staging", 1);
    example.vote(&release, "garnix", &Key("garnix"));
    example.promote(&release, "latest", 1);
    example.promote(&release, "v1.0.0", 1);
    example.promote(&release, "other", 2).fails_with("no rule for the tag");
    example.promote(&release, "staging", 0);
    example.assert_refused(&release, "short", "1 vote is missing on each platform: github");
    example.vote(&release, "github", &Key("github"));
    example.promote(&release, "latest,v1.0.0", 0);
    assert_eq!(example.assert_approved(&release)["environment"], "production");
}

#[test]
fn innocent_needs_one_builder() {
    let example = Example::new("tier-innocent.toml");
    let release = example.new_candidate("git-1");
    example.vote(&release, "github", &GitHub("mallory/app"));
    example.vote(&release, "github", &Key("github"));
    example.assert_refused(&release, "short", "1 vote is missing on each platform: github");
    example.vote(&release, "github", &GitHub("acme/app"));
    example.assert_approved(&release);
}

#[test]
fn credulous_needs_two_builders_and_one_log() {
    let example = Example::new("tier-credulous.toml");
    let release = example.new_candidate("git-1");
    example.vote(&release, "github", &GitHub("acme/app"));
    example.assert_refused(
        &release,
        "short",
        "missing on each platform, from another organisation: garnix or basement",
    );
    example.vote(&release, "basement", &Key("basement"));
    example.assert_approved(&release);
}

#[test]
fn suspicious_believes_no_log_alone() {
    let example = Example::new("tier-suspicious.toml");
    let both = example.sign_in_both_logs();
    let release = example.new_candidate("git-1");
    example.vote_with(&release, "github", &GitHub("acme/app"), &both);
    example.vote(&release, "garnix", &Key("garnix"));
    let short = example.assert_refused(&release, "short", "log-too-few");
    assert_cells(&short, "github", "counted");
    assert_cells(&short, "garnix", "rejected log-too-few");
    example.vote_with(&release, "basement", &Key("basement"), &both);
    let met = example.assert_approved(&release);
    assert_cells(&met, "garnix", "rejected log-too-few");
}

#[test]
fn a_vote_in_too_few_logs_is_not_shown_as_a_success() {
    let example = Example::new("tier-suspicious.toml");
    let release = example.new_candidate("git-1");
    let vote = |more: &[&str]| example.vote_with(&release, "garnix", &Key("garnix"), more);

    let rejected = vote(&[]).notes("(log-too-few)").stdout;
    assert!(rejected.starts_with("! signed, but this policy does not count"), "{rejected}");

    let counted = vote(&[&example.sign_in_both_logs()[..], &["--again"]].concat()).stdout;
    assert!(counted.starts_with("✓ attested"), "{counted}");
}

#[test]
fn a_log_must_be_witnessed() {
    let example = Example::new("witnessed.toml");
    let check = ["policy", "check", "quorate.toml"];
    let output = example.env.quorate(&check).exits(0).stdout;
    let expected = "entries in 1 log, cosigned by 2 of 3 witnesses \
         (witness.example/one, witness.example/two, witness.example/three)";
    assert!(
        output.replace("\n    ", " ").contains(expected) && !output.contains("witnesses-apart"),
        "{output}"
    );
    let document = example.env.quorate(&[&check[..], &["-o", "json"]].concat()).exits(0).json();
    assert_eq!(document["trusts"][0]["witnesses"]["need"], 2);
    let text = example.env.read_policy();
    example.env.write("one.toml", text.replace("witnesses = 2", "witnesses = 1"));
    let one = example.env.quorate(&["policy", "check", "one.toml"]).exits(0);
    assert!(one.stdout.contains("! witnesses-apart: "), "{}", one.stdout);

    let release = example.new_candidate("git-1");
    example.add_witness("witness.example/one");
    example.vote(&release, "github", &Key("github"));
    example.vote(&release, "garnix", &Key("garnix"));
    let short = example.assert_refused(&release, "short", "log-unwitnessed");
    assert_cells(&short, "github", "rejected log-unwitnessed");
    example.add_witness("witness.example/two");
    example.vote(&release, "basement", &Key("basement"));
    example.assert_refused(
        &release,
        "short",
        "missing on each platform; rejected: github (log-unwitnessed), garnix",
    );
    // The vote is logged again, now with enough witnesses.
    example.vote_with(&release, "github", &Key("github"), &["--again"]);
    let met = example.assert_approved(&release);
    assert_cells(&met, "garnix", "rejected log-unwitnessed");
}

#[test]
fn certificates_and_a_key_are_two_of_three() {
    let example = Example::new("keyless.toml");
    let release = example.new_candidate("git-1");
    example.vote(&release, "rebuilder", &GitLab("rebuilders/acme"));
    // A repository with the right name, but another owner.
    example.vote(&release, "github", &GitHubOwner("acme/app"));
    let short =
        example.assert_refused(&release, "short", "1 vote is missing on each platform: github or basement");
    assert_cells(&short, "rebuilder", "counted");
    example.vote(&release, "github", &GitHub("acme/app"));
    example.assert_approved(&release);
}

#[test]
fn one_policy_covers_an_organisation() {
    let example = Example::new("organisation.toml");
    let release = example.new_candidate("git-1");
    example.vote(&release, "garnix-ci", &Key("garnix"));
    example.assert_refused(&release, "short", "1 vote is missing on each platform: github or basement");
    example.vote(&release, "basement", &Key("basement"));
    let met = example.assert_approved(&release);
    assert_cells(&met, "garnix", "counted");
    example.promote(&release, "1.0.0", 2).fails_with("no rule for the tag");
    example.promote(&release, "v1.0.0,stable-1", 0);
    // The vault has its own rule, so these are votes on another image.
    let vault = format!("{}/acme/vault", example.env.host());
    let to = ["promote", &release.reference, "--to", &vault, "--tag", "latest", "-o", "json"];
    example.env.bed.registry.clear_requests();
    let short = example.env.quorate(&to).exits(1).json();
    assert_cells(&short, "garnix", "rejected name-mismatch");
    assert!(example.env.bed.registry.writes().is_empty());
}

#[test]
fn a_mirror_accepts_votes_on_the_original() {
    let example = Example::new("mirror.toml");
    let mirror = format!("{}/mirror/app", example.env.host());
    let release = example.new_candidate("git-1");
    example.vote(&release, "github", &Key("github"));
    let to = ["promote", &release.reference, "--to", &mirror, "--tag", "1.0.0"];
    example.env.bed.registry.clear_requests();
    example.env.quorate(&to).exits(1);
    assert!(example.env.bed.registry.writes().is_empty());
    example.vote(&release, "garnix", &Key("garnix"));
    example.env.quorate(&to).exits(0);
    example.env.quorate(&["verify", &format!("{mirror}:1.0.0")]).exits(0);
    // The policy has no rule for the original image.
    example.assert_refused(&release, "refused", "no-rule");
}

#[test]
fn strict_needs_every_operator_with_a_current_key() {
    let example = Example::new("strict.toml");
    let release = example.new_candidate("git-1");
    example.vote(&release, "github", &Key("github"));
    example.promote(&release, "staging", 1);
    example.vote(&release, "basement", &Key("basement"));
    // Two jurisdictions agree, but `garnix` has not voted.
    example.assert_refused(&release, "short", "garnix");
    example.vote(&release, "garnix", &Key("garnix"));
    example.assert_approved(&release);
    example.promote(&release, "staging,latest,v1.0.0", 0);
    // A vote with the former key does not count.
    let other = example.new_candidate("git-2");
    example.vote(&other, "garnix", &Key("gitlab"));
    example.vote(&other, "basement", &Key("basement"));
    let short = example.assert_refused(&other, "short", "github");
    assert_cells(&short, "garnix", "rejected key-outside-window");
}
