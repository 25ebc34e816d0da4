//! The promotion of a usual release: it creates `1.4.2`, and moves `1.4`, `1` and `latest`.

use std::fs;
use std::process::Command;

use crate::BUILDERS;
use crate::workload::{Figures, ReferrersApi, Workload};

const MOVING_TAGS: [&str; 3] = ["1.4", "1", "latest"];

/// Measures a client that gives these tags to an approved release. In each run, the moving tags leave the release before it.
pub(crate) fn measure_usual_promotion(
    model: &Workload,
    promote: impl Fn(&Workload, &str, &[&str]) -> Vec<Command>,
) -> Figures {
    let workload = model.start_another(ReferrersApi::Present);
    use_usual_tag_rules(&workload);
    workload.without_latency(|| workload.project.run(0, &["promote", &approve_release(&workload, 0)]));

    let measure = |patch: usize| {
        let release = workload.without_latency(|| approve_release(&workload, patch));
        let version = format!("1.4.{patch}");
        let tags = [&[version.as_str()][..], &MOVING_TAGS].concat();
        let steps: Vec<_> = promote(&workload, &release, &tags).into_iter().map(|one| vec![one]).collect();

        let figures = workload.measure_steps(&steps);
        assert!(tags.iter().all(|tag| workload.has_written(tag)), "{steps:?}");
        figures
    };
    Figures::summarize((1..=workload.run_count()).map(measure).collect())
}

fn use_usual_tag_rules(workload: &Workload) {
    let rules = "{ name = '{version}', rule = 'immutable' }, { name = '{major}.{minor}', rule = 'newest' }, \
        { name = '{major}', rule = 'newest' }";
    let path = workload.project.path("quorate.toml");
    let policy = fs::read_to_string(&path).unwrap();
    fs::write(path, policy.replace("{ name = '*.*', rule = 'immutable' }", rules)).unwrap();
}

/// Assembles version `1.4.PATCH`, and lets both builders vote. Returns its reference by digest.
fn approve_release(workload: &Workload, patch: usize) -> String {
    let (version, sequence) = (format!("1.4.{patch}"), (patch + 1).to_string());
    let (commit, git_ref) = (format!("{sequence:a>40}"), format!("refs/tags/v{version}"));
    let (release, builds) = workload.assemble_version(&version);

    for (system, build) in &builds {
        for builder in BUILDERS {
            let (key, result) = (format!("{builder}.key"), build.result.to_str().unwrap());
            let arguments = [
                &["attest", &release, "--builder", builder, "--key", &key, "--platform", system][..],
                &["--config-digest", &build.image.config_digest, "--result", result],
                &["--commit", &commit, "--ref", &git_ref, "--sequence", &sequence],
            ];
            workload.project.run(0, &arguments.concat());
        }
    }
    release
}
