//! Releases that follow each other and differ in one layer: what `push`, `attest` and `promote --to` save.

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_support::peers::clients::ImageLocation;
use quorate_support::peers::{Peer, Peers};

use crate::sample::{Releases, Sample};
use crate::table::Row;
use crate::workload::{Figures, ReferrersApi, Workload};
use crate::{BUILDERS, SETTINGS};

/// The name of each row, with the figures of one run.
type NamedFigures = Vec<(String, Figures)>;
/// Measures the rows of one table, in a workload that the earlier tables have left.
pub(crate) type MeasureTable = fn(&ReleaseRun<'_>) -> NamedFigures;

/// One run, with a registry and caches that had not seen the releases before.
pub(crate) struct ReleaseRun<'a> {
    workload: Workload,
    peers: &'a Peers,
    releases: &'a Releases,
}

/// Measures tables one after another, as often as each setting says. Returns the rows of each table.
pub(crate) fn measure_release_tables(
    workloads: &[Workload; SETTINGS.len()],
    peers: &Peers,
    releases: &Releases,
    tables: &[MeasureTable],
) -> Vec<Vec<Row>> {
    let runs = workloads.each_ref().map(|workload| {
        let measure_run = |_| {
            let run = ReleaseRun { workload: workload.start_another(ReferrersApi::Present), peers, releases };
            tables.iter().map(|measure| measure(&run)).collect::<Vec<_>>()
        };
        (0..workload.run_count()).map(measure_run).collect::<Vec<_>>()
    });
    let summarize_table = |(table, first_run): (usize, &NamedFigures)| {
        let summarize_row = |(row, (name, _)): (usize, &(String, Figures))| {
            let summarize = |runs: &Vec<Vec<NamedFigures>>| {
                Figures::summarize(runs.iter().map(|run| run[table][row].1).collect())
            };
            (name.clone(), Some(runs.each_ref().map(summarize)))
        };
        first_run.iter().enumerate().map(summarize_row).collect()
    };
    runs[0][0].iter().enumerate().map(summarize_table).collect()
}

/// Pushes each release under the tag `git-NUMBER`. Peers get a registry of their own.
pub(crate) fn measure_pushes(run: &ReleaseRun<'_>) -> NamedFigures {
    let (workload, [first, second, third]) = (&run.workload, run.releases);
    let push =
        |machine, sample: &Sample, number| measure_push(workload, machine, &sample.archive, number, &[]);
    let mut rows = vec![
        ("quorate, first push", push("first", first, 0)),
        ("quorate, unchanged", push("first", first, 0)),
        ("quorate, one layer changed", push("first", second, 1)),
        ("quorate, unchanged, new machine", push("second", first, 0)),
        ("quorate, one layer changed, new machine", push("third", third, 2)),
        (
            "quorate --dry-run: only the compression",
            measure_push(workload, "first", &first.archive, 0, &["--dry-run"]),
        ),
    ];
    if let (Some(first), Some(second)) = (&first.image_json, &second.image_json) {
        let workload = workload.start_another(ReferrersApi::Present);
        rows.push(("quorate, image JSON: first push", measure_push(&workload, "first", first, 0, &[])));
        rows.push((
            "quorate, image JSON: one layer changed",
            measure_push(&workload, "first", second, 1, &[]),
        ));
    }
    if let Some(program) = run.peers.path_of(Peer::Skopeo) {
        let workload = workload.start_another(ReferrersApi::Present);
        let skopeo = workload.client(Peer::Skopeo, program);
        let push = |sample: &Sample, number| {
            workload.measure_once(skopeo.push_command(&sample.archive, &image_name(&workload, number)))
        };
        rows.push(("skopeo, first push", push(first, 0)));
        rows.push(("skopeo, unchanged", push(first, 0)));
        rows.push(("skopeo, one layer changed", push(second, 1)));
    }
    rows.into_iter().map(|(name, figures)| (name.to_owned(), figures)).collect()
}

/// A second builder votes on the first two releases.
pub(crate) fn measure_votes(run: &ReleaseRun<'_>) -> NamedFigures {
    let vote = |(number, name): (usize, &str)| {
        (name.to_owned(), measure_on_machine(&run.workload, "voter", vote_command(run, BUILDERS[1], number)))
    };
    ["quorate, first release", "quorate, one layer changed"].into_iter().enumerate().map(vote).collect()
}

/// Brings the first two releases to another registry, after [`measure_votes`]. The peers copy no votes.
pub(crate) fn measure_promotions(run: &ReleaseRun<'_>) -> NamedFigures {
    const STEPS: [&str; 2] = ["first release", "one layer changed"];
    let (workload, source) = (&run.workload, run.workload.project.repository());
    let index_name = |number: usize| format!("{source}:index-{number}");
    for number in 0..STEPS.len() {
        measure_on_machine(workload, "first", vote_command(run, BUILDERS[0], number));
        workload.measure_once(workload.without_policy(&[
            "assemble",
            &index_name(number),
            &image_name(workload, number),
            "--platform",
            "linux/amd64",
        ]));
    }
    let target = workload.start_target();
    let policy =
        fs::read_to_string(workload.project.path("quorate.toml")).unwrap().replace(", \"linux/arm64\"", "");
    let names = format!("\"{}\"\nnames = [\"{source}\"]", target.repository);
    fs::write(workload.project.path("quorate.toml"), policy.replace(&format!("\"{source}\""), &names))
        .unwrap();
    let mut rows = Vec::new();
    for (number, step) in STEPS.into_iter().enumerate() {
        let (index, tag) = (index_name(number), format!("1.0.{number}"));
        let promote =
            workload.project.command(&["promote", &index, "--to", &target.repository, "--tag", &tag]);
        rows.push((format!("quorate, {step}"), workload.measure_with_target(&target, &[promote])));
    }
    for peer in [Peer::Crane, Peer::Oras] {
        let Some(program) = run.peers.path_of(peer) else { continue };
        let (client, target) = (workload.client(peer, program), workload.start_target());
        for (number, step) in STEPS.into_iter().enumerate() {
            let (from, to) = (index_name(number), format!("{}:1.0.{number}", target.repository));
            let copy = client.copy_commands(ImageLocation::Registry(&from), ImageLocation::Registry(&to));
            rows.push((format!("{}, {step}", peer.name()), workload.measure_with_target(&target, &copy)));
        }
    }
    rows
}

fn image_name(workload: &Workload, number: usize) -> String {
    format!("{}:git-{number}", workload.project.repository())
}

fn vote_command(run: &ReleaseRun<'_>, builder: &str, number: usize) -> Command {
    run.workload.vote_command(
        builder,
        &image_name(&run.workload, number),
        &run.releases[number].config_digest,
    )
}

fn measure_push(workload: &Workload, machine: &str, source: &Path, number: usize, more: &[&str]) -> Figures {
    let mut push =
        workload.without_policy(&["push", source.to_str().unwrap(), &image_name(workload, number)]);
    push.args(more);
    measure_on_machine(workload, machine, push)
}

/// Each machine has a layer cache of its own.
fn measure_on_machine(workload: &Workload, machine: &str, mut command: Command) -> Figures {
    command.env("XDG_CACHE_HOME", workload.project.path(machine));
    workload.measure_once(command)
}
