//! A project keeps docker/build-push-action with its SBOM and provenance, and gets two votes by the steps of the guide.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::peers::{Peer, Peers};
use serde_json::Value;

use super::{
    add_policy_and_merge_job, add_second_builder, assert_shown, read_block, replace_line, set_build_inputs,
    take_settings_from_script, write_script_for_unsigned_tags,
};
use crate::jobs::manual::{read_printed_block, replace_printed};
use crate::jobs::merge_project::{MergeProject, STUBS};
use crate::jobs::untidy_project::add_ignored_file;

const REFERENCE: &str = "reference/actions.md";

/// A cached first step would keep its old file times, and the layer of the hard link depends on the daemon's variable.
const DOCKERFILE: &str = "FROM BASE
RUN ln /bin/ln /bin/link && echo 1 >/first
WORKDIR /srv
ARG VERSION NOTE
RUN echo \"$VERSION $NOTE\" >arguments
COPY . .
EXPOSE 8080
";

/// Makes the base image. Both platforms have the programs of this machine, so no build needs an emulator. The image's
/// command stands in for the scanner that writes an SBOM.
const BASE_IMAGE: &str = r#"mkdir ../base && cd ../base
for file in /bin/sh /bin/ln $(ldd /bin/sh /bin/ln | grep -o '\s/[^ ]*'); do install -D $file root$file; done
cat >root/scan <<'END'
echo '{"_type": "https://in-toto.io/Statement/v0.1", "predicateType": "https://spdx.dev/Document",
  "predicate": {"spdxVersion": "SPDX-2.3", "name": "scanned"}}' >"$BUILDKIT_SCAN_DESTINATION/sbom.spdx.json"
END
printf 'FROM scratch\nCOPY root /\nCMD ["/bin/sh", "/scan"]\n' >Dockerfile
CONTEXT=. PLATFORMS=linux/amd64,linux/arm64 TAGS=ghcr.io/acme/base PUSH=true bash "$STUBS/build-push-action/build.sh""#;

const METADATA_STEP: &str = "      - id: meta
        uses: docker/metadata-action@v6
        with:
          images: ${{ env.IMAGE }}
";
const USUAL_INPUTS: &str = "          labels: ${{ steps.meta.outputs.labels }}
          annotations: ${{ steps.meta.outputs.annotations }}
          build-args: VERSION=${{ steps.meta.outputs.version }}
          sbom: generator=ghcr.io/acme/base
          cache-from: type=registry,ref=ghcr.io/acme/cache:for-${{ matrix.arch }}
          cache-to: type=registry,ref=ghcr.io/acme/cache:for-${{ matrix.arch }},mode=max
";
const ONE_JOB: &str = "  build:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - uses: docker/login-action@v4
      - uses: docker/setup-buildx-action@v4
      - id: build
        uses: docker/build-push-action@v7
        with:
          platforms: linux/amd64,linux/arm64
          push: true
          tags: ghcr.io/acme/app:latest
";

const BUILD_STEP: &str = "      - id: build\n";
const MAX_CHANGED_LINES: usize = 8;
const PLATFORMS: [&str; 2] = ["linux/amd64", "linux/arm64"];

pub(super) fn trials(peers: &Peers) -> Vec<Trial> {
    let needs = [Peer::Act, Peer::DockerRegistry, Peer::Buildx, Peer::Buildkit, Peer::Bwrap];
    vec![
        peers.trial("merge_job::kept_build::a_matrix_gets_two_votes", needs, |programs| {
            follow_guide(programs, &read_block("imagetools create"), str::to_owned);
        }),
        peers.trial("merge_job::kept_build::one_job_gets_two_votes", needs, |programs| {
            let matrix = read_block("imagetools create");
            let (top, _) = matrix.split_once("  build:\n").unwrap();
            follow_guide(programs, &format!("{top}{ONE_JOB}"), push_by_digest);
        }),
    ]
}

/// The steps of "If one job builds all platforms".
fn push_by_digest(workflow: &str) -> String {
    let steps = read_block("digests-all");
    let (inputs, later_steps) = steps.split_at(steps.find("      - run:").unwrap());
    let (_, inputs) = inputs.split_once("with:\n").unwrap();

    let workflow = replace_line(&replace_line(workflow, " push: true", ""), "tags: ghcr.io", "");
    set_build_inputs(&workflow, inputs) + later_steps
}

/// `prepare_build` makes the jobs of the former workflow push by digest.
fn follow_guide([programs @ .., buildkit, _]: [&Path; 5], former: &str, prepare_build: fn(&str) -> String) {
    let mut project = MergeProject::new(programs);
    project.add_dockerfile(buildkit);
    project.run_script(&format!("STUBS='{STUBS}'\n{BASE_IMAGE}")).exits(0);
    let digest = project.run_script("quorate resolve ghcr.io/acme/base:latest").exits(0).stdout;
    let base = project.fill_in_registry(&format!("ghcr.io/acme/base@{}", digest.trim()));
    project.checkout.env.write("repository/Dockerfile", DOCKERFILE.replace("BASE", &base));
    add_ignored_file(&project.checkout.path("repository"));

    let former = replace_printed(former, BUILD_STEP, &format!("{METADATA_STEP}{BUILD_STEP}"));
    let former = set_build_inputs(&former, USUAL_INPUTS);
    project.release(&former, "v1.4.1").exits(0);

    let mut one_vote = add_policy_and_merge_job(&mut project, &prepare_build(&former));
    // The former workflow with one job gives `latest` no version tag.
    let has_only_latest = former.contains("tags: ghcr.io/acme/app:latest");
    if has_only_latest {
        let adopt = format!("--adopt previous,{}", project.tag_digest("latest"));
        one_vote = replace_printed(&one_vote, "--adopt previous", &adopt);
    }
    let annotation = read_printed_block(REFERENCE, "QUORATE_ANNOTATION");
    let one_vote = replace_printed(&one_vote, "  IMAGE: ", &format!("{annotation}  IMAGE: "));
    project.release(&one_vote, "v1.4.2").exits(0);

    let workflow = take_settings_from_script(&project, &one_vote);
    assert_small_change(&one_vote, &workflow);

    // The second builder only runs after each job.
    let workflow = replace_printed(&workflow, "--wait 1h", "--wait 1s");
    release_twice_with_two_votes(&mut project, &workflow);
    read_sbom_and_description(&project);
    let moving_tags: &[&str] = if has_only_latest { &["latest"] } else { &["latest", "1.5"] };
    refuse_other_builds(&mut project, &workflow, moving_tags);
    refuse_moving_frontend(&mut project, &workflow);
}

fn assert_small_change(before: &str, after: &str) {
    let count_missing =
        |from: &str, to: &str| from.lines().filter(|line| !to.lines().any(|kept| kept == *line)).count();
    assert!(count_missing(before, after).max(count_missing(after, before)) <= MAX_CHANGED_LINES, "{after}");

    let (build_job, _) = after.split_once("  merge:\n").unwrap();
    assert!(build_job.contains("docker/build-push-action"), "{build_job}");
    assert!(!build_job.contains("quorate") && !build_job.contains("id-token"), "{build_job}");
}

fn release_twice_with_two_votes(project: &mut MergeProject<'_>, workflow: &str) {
    let log = project.release(workflow, "v1.5.0").exits(0).log;
    assert_shown(project, "not passed on", &log);
    add_second_builder(project, workflow);
    run_second_builder(project, "v1.5.0", "voted");

    // Unless the script quotes this value, the action drops the quotes after the comma.
    let script = project.read("repository/build-image");
    let argument = r#"set -- --opt 'build-arg:NOTE=a,"b" #c' \"#;
    project.checkout.env.write("repository/build-image", replace_printed(&script, "set -- \\", argument));
    project.description = "The new description";
    project.edit_policy("quorum = 1", "quorum = 2");
    project.release(workflow, "v1.5.1").exits(1).logs("1 (2 needed)");
    run_second_builder(project, "v1.5.1", "voted");

    project.run_script("quorate promote ghcr.io/acme/app:git-v1.5.1 --policy quorate.toml").exits(0);
    // If the former workflow wrote no version tags, the policy has no rule for them.
    assert_eq!(project.tag_digest("latest"), project.tag_digest("git-v1.5.1"));
    for tag in ["git-v1.5.0", "latest"] {
        project.run_script(&replace_printed(&read_block("quorate verify"), "latest", tag)).exits(0);
    }
}

fn read_sbom_and_description(project: &MergeProject<'_>) {
    let printed =
        project.run_script(&format!("cd ..\n{}", read_printed_block(REFERENCE, ".SBOM"))).exits(0).stdout;
    let documents = serde_json::Deserializer::from_str(&printed).into_iter();
    let documents: Vec<Value> = documents.map(Result::unwrap).collect();
    let [sbom, provenance] = &documents[..] else { panic!("{printed}") };
    for platform in PLATFORMS {
        assert_eq!(sbom[platform]["SPDX"]["name"], "scanned", "{printed}");
        assert!(provenance[platform]["SLSA"].to_string().contains("1.5.1"), "{printed}");
    }

    let index = project.run_script("docker buildx imagetools inspect --raw ghcr.io/acme/app:latest").exits(0);
    let index: Value = serde_json::from_str(&index.stdout).unwrap();
    assert_eq!(index["annotations"]["org.opencontainers.image.description"], project.description);
}

/// The workflow adds something that the script in git does not have.
fn refuse_other_builds(project: &mut MergeProject<'_>, workflow: &str, moving_tags: &[&str]) {
    let released = project.tag_digest("latest");
    let other_dockerfile = project.read("repository/Dockerfile") + "COPY version /extra\n";
    project.checkout.env.write("repository/other.Dockerfile", other_dockerfile);

    for (git_tag, input) in [
        ("v1.5.2", r#"build-args: "${{ steps.settings.outputs.build-args }}\nNOTE=other""#),
        ("v1.5.3", r#"labels: "${{ steps.settings.outputs.labels }}\nother=label""#),
        ("v1.5.4", "file: other.Dockerfile"),
    ] {
        let workflow = set_build_inputs(workflow, &format!("          {input}\n"));
        project.release(&workflow, git_tag).exits(1).logs("1 (2 needed)");
        run_second_builder(project, git_tag, "differs");

        let promote = format!("quorate promote ghcr.io/acme/app:git-{git_tag} --policy quorate.toml -o json");
        let report = project.run_script(&promote).exits(1).stdout;
        assert!(report.contains("\"short\""), "{report}");
        for tag in moving_tags {
            assert_eq!(project.tag_digest(tag), released, "{tag}");
        }
    }
}

fn refuse_moving_frontend(project: &mut MergeProject<'_>, workflow: &str) {
    let dockerfile = format!("# syntax=docker/dockerfile:1\n{}", project.read("repository/Dockerfile"));
    project.checkout.env.write("repository/Dockerfile", dockerfile);

    let log = project.release(workflow, "v1.5.5").exits(1).logs("line at Dockerfile:1 can change").log;
    assert!(!log.contains("load build definition"), "{log}");
    assert_eq!(fs::read_dir(project.checkout.path("artifacts")).unwrap().count(), 0);
}

/// Runs the command of "Add a second builder" for one round. Asserts the status of `git_tag` on both platforms.
#[track_caller]
fn run_second_builder(project: &MergeProject<'_>, git_tag: &str, status: &str) {
    let rebuild = write_script_for_unsigned_tags(project, "--build 'sh ./build-image'", git_tag);
    let rebuild = replace_printed(&rebuild, "--every 10m", "--output json");

    let round = project.run_as_builder(&rebuild);
    let report = round.json();
    let git_ref = format!("refs/tags/{git_tag}");
    let builds = report["builds"].as_array().unwrap().iter().filter(|build| build["ref"] == git_ref);
    let statuses: Vec<&Value> = builds.map(|build| &build["status"]).collect();
    assert_eq!(statuses, [status; 2], "{}{report:#}", round.stderr);
}
