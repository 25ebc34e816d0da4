//! The guide "Promote from staging to production", with the jobs from `init`. act runs its workflow as printed.
//!
//! Only placeholders, addresses and times are replaced. The project also copies its releases to a production repository.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_bed::Auth;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, insert_rules, quorate_program};

use super::actions::{WorkflowResult, pinned_actions};
use super::first_releases::Project;
use super::manual::{read_printed_block, replace_printed};

pub(super) const PAGE: &str = "guides/promote-to.md";
const WORKFLOW: &str = "repository/.github/workflows/release-images.yml";
const POLICY: &str = "repository/quorate.toml";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![peers.trial("staging::each_deployment_has_its_quorum", [Peer::Act], |[act]| deploy_releases(act))]
}

fn deploy_releases(act: &Path) {
    let project = StagedProject::create(act);

    // The second vote comes late. The tags of the scheduled run include `staging`, which the copy lacks.
    project.0.tag("1.4.2");
    project.run("push", "refs/tags/v1.4.2").exits(0).logs("pending: votes are missing");
    let first = project.digest("staging");
    assert_eq!(project.take_deployments(), format!("staging {first}\n"));

    project.vote("1.4.2");
    project.run("schedule", "refs/heads/main").exits(0);
    assert_eq!(project.take_deployments(), format!("production {first}\n"));
    assert_eq!(["1.4.2", "latest"].map(|tag| project.digest_of_copy(tag)), [first.as_str(); 2]);

    // A backport is released, and deployed nowhere.
    project.0.tag("1.3.1");
    project.run("push", "refs/tags/v1.3.1").exits(1).logs("tag-not-newest");
    project.vote("1.3.1");
    project.run("schedule", "refs/heads/main").exits(0);
    assert_eq!(project.digest_of_copy("1.3.1"), project.digest("1.3.1"));
    assert_eq!([project.digest("staging"), project.digest_of_copy("latest")], [first.as_str(); 2]);
    assert_eq!(project.take_deployments(), "");

    // With both votes, the jobs of the git tag deploy to both environments.
    project.0.tag("1.5.0");
    project.run("push", "refs/tags/v1.5.0").exits(0);
    let second = project.digest("staging");
    assert_eq!(project.take_deployments(), format!("staging {second}\n"));
    project.vote("1.5.0");
    project.run("push", "refs/tags/v1.5.0").exits(0);
    let deployments = project.take_deployments();
    assert!(["staging", "production"].iter().all(|name| deployments.contains(&format!("{name} {second}\n"))));

    repeat_deployments_after_withdrawal(&project, &first);
}

/// Each deploy job runs alone, on the git tag, as after "Re-run this job".
fn repeat_deployments_after_withdrawal(project: &StagedProject<'_>, digest: &str) {
    let checkout = &project.0.checkout;
    let image = format!("{}@{digest}", checkout.env.repository());
    let printed = project.read(WORKFLOW);
    let run_alone = |job: &str, earlier: &str| {
        let (_, lines) = printed.split_once(&format!("  {job}:\n")).unwrap();
        let own = lines.lines().take_while(|line| line.starts_with("    "));
        let steps: Vec<&str> =
            own.filter(|line| !line.starts_with("    needs:") && !line.starts_with("    if:")).collect();
        let steps =
            replace_printed(&steps.join("\n"), &format!("${{{{ needs.{earlier}.outputs.image }}}}"), &image);
        checkout.env.write("alone.yml", format!("on: push\njobs:\n  deploy:\n{steps}\n"));

        checkout.git(&["checkout", "--quiet", "v1.4.2"]);
        let run = checkout.run(checkout.path("alone.yml").to_str().unwrap());
        checkout.git(&["checkout", "--quiet", "main"]);
        run
    };
    let jobs = [("deploy-staging", "staging"), ("deploy-production", "release")];

    for (job, earlier) in jobs {
        run_alone(job, earlier).exits(0);
    }
    assert_eq!(project.take_deployments(), format!("staging {digest}\nproduction {digest}\n"));

    project.run_script("quorate policy withdraw APP:1.4.2 >>quorate.toml");
    checkout.git(&["commit", "--quiet", "--all", "--message=Withdraw"]);
    for (job, earlier) in jobs {
        run_alone(job, earlier).exits(1).logs("(withdrawn)");
    }
    assert_eq!(project.take_deployments(), "");
}

struct StagedProject<'a>(Project<'a>);

impl<'a> StagedProject<'a> {
    fn create(act: &'a Path) -> Self {
        let mut project = Project::new(act, "https://github.com/acme/app", "robot", Auth::None);
        let build = "--build=cp builds/x86_64-linux \"$RESULT\"";
        project.init(quorate_program(), &["--platform=amd64", "--public-key=../github.key.pub", build]);

        let checkout = &mut project.checkout;
        checkout.secrets = vec![("BUILDER_KEY", checkout.secrets[0].1.clone())];
        checkout.left = Some(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/peers/actions/stubs/script").into());
        checkout.adapt_for_act(&["quorate-images.yml", "quorate-release.yml"]);
        checkout.environment.push(("QUORATE_TRUSTED_ROOT", "trusted_root.json".to_owned()));
        checkout.env.write("repository/deploy", "#!/bin/sh\necho \"$1 ${2#*@}\" >>\"$SEEN/deployments\"\n");
        fs::set_permissions(checkout.path("repository/deploy"), fs::Permissions::from_mode(0o755)).unwrap();

        let project = Self(project);
        project.write_policy();
        project.write_workflow();
        project
    }

    fn write_policy(&self) {
        self.run_script(
            "quorate policy add-builder home --operator Home --public-key ../garnix.key.pub >>quorate.toml",
        );
        let env = &self.0.checkout.env;
        let copy = read_printed_block(PAGE, "names = ").replace("ghcr.io", &env.host());
        let copy = replace_printed(&copy, ", \"linux/arm64\"", "");

        let policy = self.read(POLICY);
        let quorum = policy.split_inclusive('\n').find(|line| line.starts_with("quorum = ")).unwrap();
        let policy = policy.replace(quorum, &read_printed_block(PAGE, "environments = { staging"));
        let tag_rule = read_printed_block(PAGE, "name = \"staging\"");
        let (first_rules, rest) = policy.split_at(policy.rfind("[[image.tag]]").unwrap());
        env.write(POLICY, insert_rules(&format!("{first_rules}{tag_rule}{rest}"), &copy));
    }

    fn write_workflow(&self) {
        let env = &self.0.checkout.env;
        let pin = pinned_actions().into_iter().find(|pin| pin.starts_with("actions/checkout@")).unwrap();
        let own_inputs = format!(
            "      namespace: acme\n      registry: {}\n      tag-with-ref: true\n      trusted-root: trusted_root.json\n",
            env.host()
        );
        let replacements = [
            ("jobs:\n", ""),
            ("OWNER/quorate/.github/workflows/release.yml@COMMIT", "./.github/workflows/quorate-release.yml"),
            ("OWNER/quorate/.github/actions/setup@COMMIT", "./.github/quorate/setup"),
            ("actions/checkout@v7", &pin),
            ("      namespace: acme\n", &own_inputs),
            // Unlike GitHub, act would not start `deploy-staging` after the failure of `release`.
            (
                "wait: 2h",
                &format!(
                    "wait: 1s\n      allow-pending: true\n      copy-to: {}-production",
                    env.repository()
                ),
            ),
        ];
        let printed = read_printed_block(PAGE, "deploy-staging:");
        let jobs = replacements.iter().fold(printed, |jobs, (old, new)| replace_printed(&jobs, old, new));

        let generated = replace_printed(&self.read(WORKFLOW), "# schedule:", "schedule:");
        let (before, _) = generated.split_once("\n  release:\n    needs:").unwrap();
        env.write(WORKFLOW, format!("{before}\n{jobs}"));
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.0.checkout.path(file)).unwrap()
    }

    /// Runs lines in the checkout of the maintainer. `APP` is the repository.
    fn run_script(&self, lines: &str) -> String {
        let env = &self.0.checkout.env;
        let mut shell = env.example_command(&lines.replace("APP", &env.repository()));
        shell.current_dir(env.path("repository")).env("QUORATE_TRUSTED_ROOT", "trusted_root.json");
        // Only the jobs can reach `origin`.
        shell.env("QUORATE_POLICY", "quorate.toml");
        ProgramOutput::from_command(&mut shell).exits(0).stdout.trim().to_owned()
    }

    fn run(&self, event: &str, git_ref: &str) -> WorkflowResult {
        let checkout = &self.0.checkout;
        let file = checkout.path(WORKFLOW);
        let run =
            checkout.run_for(&[event, "--env", &format!("GITHUB_REF={git_ref}")], file.to_str().unwrap());

        // Artifacts belong to one run.
        fs::remove_dir_all(checkout.path("artifacts")).unwrap();
        fs::create_dir(checkout.path("artifacts")).unwrap();
        run
    }

    /// The second builder votes for the last commit.
    fn vote(&self, version: &str) {
        self.run_script(&format!(
            "quorate attest APP:git-$(git rev-parse HEAD) --key ../garnix.key --result builds/x86_64-linux \
             --ref refs/tags/v{version} --target app"
        ));
    }

    fn digest(&self, tag: &str) -> String {
        self.run_script(&format!("quorate resolve APP:{tag}"))
    }

    fn digest_of_copy(&self, tag: &str) -> String {
        self.run_script(&format!("quorate resolve APP-production:{tag}"))
    }

    /// The environment and the digest of each deployment since the last call.
    fn take_deployments(&self) -> String {
        self.run_script("touch ../seen/deployments");
        let deployments = self.read("seen/deployments");
        self.0.checkout.env.write("seen/deployments", "");
        deployments
    }
}
