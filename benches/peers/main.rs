//! quorate beside other clients, on one registry and in one run: `cargo bench --bench peers`.
//!
//! The registries are those of `tests/bed`, behind bearer tokens; they count requests, connections
//! and depth. Each run starts with no token. Peers are found as by the tests in `tests/peers`; what is
//! absent is named. Needs bash, and GNU time for the memory.
//!
//! `-- NAME…` makes only the tables whose names begin so, `-- --once` makes one run of each, and
//! `-- --write benches/results.md` writes the tables there.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a benchmark ends where it fails")]
#![allow(clippy::print_stdout, reason = "the tables are its result")]

mod releases;
mod sample;
mod table;
mod usual_promotion;
mod version;
mod whole_release;
mod workload;

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_support::peers::clients::{ASSEMBLERS, ImageLocation, RegistryTool};
use quorate_support::peers::{Peer, Peers};
use releases::{measure_promotions, measure_pushes, measure_release_tables, measure_votes};
use table::{FiguresBySetting, Row, Table};
use usual_promotion::measure_usual_promotion;
use whole_release::{PolicyPlace, PushedImages, ReleaseSteps, measure_whole_release};
use workload::{Figures, NetworkSetting, ReferrersApi, Workload};

/// The settings of each measurement: on loopback, and as over a network.
pub(crate) const SETTINGS: [NetworkSetting; 2] =
    [NetworkSetting { latency: 0, tls: false, runs: 3 }, NetworkSetting { latency: 100, tls: true, runs: 3 }];
/// Who votes on the release.
pub(crate) const BUILDERS: [&str; 2] = ["github", "garnix"];

fn main() {
    let (mut once, mut page, mut names, mut wanted) = (false, None, Vec::new(), false);
    let mut arguments = std::env::args().skip(1);
    while let Some(argument) = arguments.next() {
        match &*argument {
            "--bench" => wanted = true,
            "--once" => once = true,
            "--write" => page = Some(arguments.next().expect("--write PAGE")),
            _ => names.push(argument),
        }
    }
    // `cargo test --all-targets` runs benchmarks too, without `--bench`.
    if !wanted {
        return;
    }
    let open = |setting: NetworkSetting| {
        Workload::start(NetworkSetting { runs: if once { 1 } else { setting.runs }, ..setting })
    };
    let mut bench =
        Bench { peers: Peers::discover(), workloads: SETTINGS.map(open), names, done: Vec::new() };
    let mut text = format!("{}\n", bench.describe_machine());
    println!("{text}");
    bench.whole_release();
    bench.merge_job(ReferrersApi::Present, "with");
    bench.merge_job(ReferrersApi::Absent, "without");
    bench.assemble(2);
    bench.assemble(8);
    bench.push();
    bench.pull();
    bench.next_release();
    bench.nix_image();
    bench.copy();
    bench.verify();
    bench.promote();
    bench.list();
    bench.status();
    if let Some(page) = page {
        bench.write_tables(&mut text, Path::new(&page));
    }
}

/// The load of the machine in the last minute.
fn load_average() -> String {
    let load = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    load.split_whitespace().next().unwrap_or("unknown").to_owned()
}

/// How a peer does a piece of work in a workload, in the run of a number.
type Work<'a> = &'a dyn Fn(&Workload, RegistryTool, usize) -> Vec<Command>;

struct Bench {
    peers: Peers,
    workloads: [Workload; SETTINGS.len()],
    /// How the names of the tables begin that are wanted; all, without any.
    names: Vec<String>,
    done: Vec<Table>,
}

impl Bench {
    /// Where and with whom this runs.
    fn describe_machine(&self) -> String {
        let cores = std::thread::available_parallelism().map_or(0, usize::from);
        let now = jiff::Timestamp::now().to_string();
        let all: BTreeSet<_> = ASSEMBLERS.into_iter().chain([Peer::Skopeo, Peer::Cosign]).collect();
        let (mut there, mut absent) = (Vec::new(), Vec::new());
        for peer in all {
            match self.peers.path_of(peer) {
                Some(program) => there.push(format!("{} {}", peer.name(), version::detect_version(program))),
                None => absent.push(peer.name()),
            }
        }
        absent
            .extend(self.peers.path_of(Peer::Nix2container).is_none().then_some(Peer::Nix2container.name()));
        let absent = if absent.is_empty() { "none".to_owned() } else { absent.join(", ") };
        let load = load_average();
        let [near, far] = self.workloads.each_ref().map(Workload::run_count);
        format!(
            "{}, {cores} cores, {}-{}. Runs: {near} on loopback, {far} with latency. Load before the first \
             run: {load}. quorate {} beside {}. Absent: {absent}.",
            now.split('T').next().unwrap_or_default(),
            std::env::consts::OS,
            std::env::consts::ARCH,
            env!("CARGO_PKG_VERSION"),
            there.join(", "),
        )
    }

    fn is_selected(&self, name: &str) -> bool {
        self.names.is_empty() || self.names.iter().any(|wanted| name.starts_with(wanted))
    }

    /// Measures in every workload.
    fn measure_each_workload(&self, figures: impl Fn(&Workload) -> Figures) -> FiguresBySetting {
        self.workloads.each_ref().map(figures)
    }

    /// A row for each peer.
    fn peer_rows(&self, peers: &[Peer], work: Work) -> Vec<Row> {
        let measured = |peer: &Peer| {
            let figures = self.peers.path_of(*peer).map(|program| {
                self.measure_each_workload(|workload| {
                    workload.measure(&|run| work(workload, workload.client(*peer, program), run))
                })
            });
            (peer.name().to_owned(), figures)
        };
        peers.iter().map(measured).collect()
    }

    /// A row for a command of quorate.
    fn quorate_row(&self, name: &str, command: impl Fn(&Workload, usize) -> Command) -> Row {
        (
            name.to_owned(),
            Some(
                self.measure_each_workload(|workload| workload.measure(&|run| vec![command(workload, run)])),
            ),
        )
    }

    fn status(&mut self) {
        if !self.is_selected("status") {
            return;
        }
        let versions: Vec<String> = (0..20).map(|patch| format!("1.0.{patch}")).collect();
        let workloads = self.workloads.each_ref().map(|workload| workload.start_with_releases(&versions));

        let ours = workloads
            .each_ref()
            .map(|workload| workload.measure(&|_| vec![workload.project.command(&["status"])]));
        let without_cache = workloads.each_ref().map(|workload| {
            workload.measure(&|run| {
                let mut command = workload.project.command(&["status"]);
                command.env("XDG_CACHE_HOME", workload.project.path(&format!("cache-{run}")));
                vec![command]
            })
        });
        let by_hand = self.peers.path_of(Peer::Crane).map(|crane| {
            workloads.each_ref().map(|workload| {
                workload.measure(&|_| {
                    let repository = workload.project.repository();
                    let mut list = workload.client(Peer::Crane, crane).command(&[&repository]);
                    list.args(["ls", &repository]);
                    let checks = versions.iter().map(|version| {
                        workload.project.command(&["verify", &format!("{repository}:{version}")])
                    });
                    std::iter::once(list).chain(checks).collect()
                })
            })
        });

        let rows = vec![
            ("quorate".to_owned(), Some(without_cache)),
            ("quorate, with its cache".to_owned(), Some(ours)),
            ("crane ls, and verify for each version".to_owned(), by_hand),
        ];
        self.print_table("status of 20 releases, 2 platforms × 2 votes", rows);
    }

    fn print_table(&mut self, title: &str, rows: Vec<Row>) {
        let table = Table { title: title.to_owned(), rows };
        println!("{}", table.to_markdown());
        self.done.push(table);
    }

    fn whole_release(&mut self) {
        if !self.is_selected("release") {
            return;
        }
        let api = ReferrersApi::Present;
        let rows = vec![
            ("quorate".to_owned(), Some(self.measure_release(api, PushedImages::prepare_quorate))),
            (
                "quorate, fetching the policy".to_owned(),
                Some(self.measure_release(api, PushedImages::prepare_quorate_in_checkout)),
            ),
            self.measure_release_of_peers(api, PushedImages::prepare_peers),
        ];
        self.print_table("a whole release: assemble, 2 platforms × 2 votes, 3 tags, verify", rows);
    }

    fn merge_job(&mut self, api: ReferrersApi, with_or_without: &str) {
        if !self.is_selected(&format!("merge-job-{with_or_without}-api")) {
            return;
        }
        let release = |policy| Some(self.measure_release(api, |pushed| pushed.prepare_release(policy)));
        let rows = vec![
            ("quorate release".to_owned(), release(PolicyPlace::File)),
            ("quorate release, fetching the policy".to_owned(), release(PolicyPlace::Remote)),
            (
                "quorate assemble, attest and promote".to_owned(),
                Some(self.measure_release(api, PushedImages::prepare_three_commands)),
            ),
            self.measure_release_of_peers(api, PushedImages::prepare_merge_job_of_peers),
        ];
        self.print_table(&format!("a merge job and verify, {with_or_without} the referrers API"), rows);
    }

    fn measure_release(
        &self,
        api: ReferrersApi,
        prepare: impl Fn(&PushedImages) -> ReleaseSteps,
    ) -> FiguresBySetting {
        self.measure_each_workload(|workload| measure_whole_release(workload, api, &prepare))
    }

    fn measure_release_of_peers(
        &self,
        api: ReferrersApi,
        prepare: fn(&PushedImages, &Path, &Path) -> ReleaseSteps,
    ) -> Row {
        let programs = self.peers.path_of(Peer::Oras).zip(self.peers.path_of(Peer::Cosign));
        let figures =
            programs.map(|(oras, cosign)| self.measure_release(api, |pushed| prepare(pushed, oras, cosign)));
        ("oras and cosign".to_owned(), figures)
    }

    fn assemble(&mut self, count: usize) {
        if !self.is_selected(&format!("assemble-{count}")) {
            return;
        }
        let target = |workload: &Workload, run: usize| format!("{}:run-{run}", workload.project.repository());
        let mut rows = vec![self.quorate_row("quorate", |workload, run| {
            let mut command = workload.without_policy(&["assemble", &target(workload, run)]);
            command.args(workload.sources(count).map(|(_, source)| source));
            command
        })];
        rows.extend(self.peer_rows(&ASSEMBLERS, &|workload, client, run| {
            let sources: Vec<_> = workload.sources(count).collect();
            let sources: Vec<_> = sources.iter().map(|(platform, source)| (*platform, &**source)).collect();
            client.assemble_commands(&target(workload, run), &sources)
        }));
        self.print_table(&format!("assemble, {count} platforms"), rows);
    }

    /// The first push of an image.
    fn push(&mut self) {
        if !self.is_selected("push") {
            return;
        }
        let folder = tempfile::tempdir().unwrap();
        let [sample, ..] = sample::write_even_image(folder.path());
        let archive = sample.archive.to_str().unwrap();
        let plain = ["push", archive, "--compress", "none"];
        let ours = |arguments: &[&str]| {
            self.measure_each_workload(|workload| {
                workload.measure_copy(&|to| {
                    vec![workload.without_policy(&[arguments, &[to, "--no-reuse"]].concat())]
                })
            })
        };
        let mut rows: Vec<Row> = vec![
            ("quorate".to_owned(), Some(ours(&plain[..2]))),
            ("quorate --compress zstd".to_owned(), Some(ours(&["push", archive, "--compress", "zstd"]))),
            ("quorate --compress none".to_owned(), Some(ours(&plain))),
        ];
        for peer in [Peer::Crane, Peer::Skopeo] {
            let figures = self.peers.path_of(peer).map(|program| {
                self.measure_each_workload(|workload| {
                    workload.measure_copy(&|to| {
                        vec![workload.client(peer, program).push_command(&sample.archive, to)]
                    })
                })
            });
            rows.push((peer.name().to_owned(), figures));
        }
        for (name, figures) in &mut rows {
            if let Some([near, _]) = figures {
                let _ = write!(name, ": {} MB sent", near.sent / 1_000_000);
            }
        }
        self.print_table("push an image of 300 MB in 10 layers", rows);
    }

    /// A node and a second builder read the image, with each kind of compression.
    fn pull(&mut self) {
        const FORMS: [(&str, &str); 3] = [
            ("quorate push", "usual"),
            ("quorate push --compress none", "plain"),
            ("skopeo copy, zstd", "zstd"),
        ];
        let Some(skopeo) = self.peers.path_of(Peer::Skopeo).filter(|_| self.is_selected("pull")) else {
            return;
        };
        let folder = tempfile::tempdir().unwrap();
        let [sample, ..] = sample::write_even_image(folder.path());
        let plain = ["push", sample.archive.to_str().unwrap(), "--compress", "none"];
        let there = |workload: &Workload, form: &str| format!("{}-{form}:1", workload.project.repository());
        for workload in &self.workloads {
            // First, and in a repository of its own: skopeo would take a layer that is there already, however it
            // is compressed.
            let mut zstd =
                workload.client(Peer::Skopeo, skopeo).push_command(&sample.archive, &there(workload, "zstd"));
            workload.time_command(zstd.args(["--dest-compress-format", "zstd"]));
            workload.time_command(
                &workload.without_policy(&[&plain[..2], &[&there(workload, "usual")]].concat()),
            );
            workload
                .time_command(&workload.without_policy(&[&plain[..], &[&there(workload, "plain")]].concat()));
        }
        let rows = |forms: &[(&str, &str)], work: &dyn Fn(&Workload, &str) -> Command| {
            let row = |(name, form): &(&str, &str)| {
                let figures = self.measure_each_workload(|workload| {
                    workload.measure(&|_| vec![work(workload, &there(workload, form))])
                });
                ((*name).to_owned(), Some(figures))
            };
            forms.iter().map(row).collect::<Vec<Row>>()
        };
        let unpacked = rows(&FORMS, &|workload, image| {
            let folder = workload.project.path("unpacked");
            workload.client(Peer::Skopeo, skopeo).unpack_command(image, &folder)
        });
        // With zstd, skopeo writes another configuration, and so another image.
        let attested = rows(&FORMS[..2], &|workload, image| {
            // With the layer cache, nothing would be downloaded.
            let mut vote = workload.vote_command(BUILDERS[1], image, &sample.config_digest);
            vote.arg("--no-reuse");
            vote
        });
        self.print_table("pull it and unpack its layers (skopeo), as it was pushed by", unpacked);
        self.print_table("attest it as a second builder, as it was pushed by", attested);
    }

    /// A first release of the image with 10 layers, and the next ones.
    fn next_release(&mut self) {
        if !self.is_selected("next") {
            return;
        }
        let folder = tempfile::tempdir().unwrap();
        let releases = sample::write_even_image(folder.path());
        let tables =
            measure_release_tables(&self.workloads, &self.peers, &releases, &[measure_pushes, measure_votes]);
        let titles = ["push releases of 300 MB in 10 layers", "attest them as a second builder"];
        titles.into_iter().zip(tables).for_each(|(title, rows)| self.print_table(title, rows));
    }

    /// The same for an image as Nix makes them.
    fn nix_image(&mut self) {
        if !self.is_selected("nix") {
            return;
        }
        let folder = tempfile::tempdir().unwrap();
        let releases = sample::write_nix_image(folder.path(), self.peers.path_of(Peer::Nix2container));
        let tables = measure_release_tables(
            &self.workloads,
            &self.peers,
            &releases,
            &[measure_pushes, measure_votes, measure_promotions],
        );
        let titles = [
            "push releases of 120 MB in 100 layers",
            "attest them as a second builder",
            "promote them to another registry",
        ];
        titles.into_iter().zip(tables).for_each(|(title, rows)| self.print_table(title, rows));
    }

    fn copy(&mut self) {
        if !self.is_selected("copy") {
            return;
        }
        let ours = |workload: &Workload| {
            workload.measure_copy(&|to| vec![workload.without_policy(&["assemble", to, &workload.large])])
        };
        let mut rows: Vec<Row> = vec![("quorate".to_owned(), Some(self.measure_each_workload(ours)))];
        // Not buildah, which makes an index of its own.
        for peer in [Peer::Crane, Peer::Regctl, Peer::Oras, Peer::Skopeo] {
            let figures = self.peers.path_of(peer).map(|program| {
                let from = |workload: &Workload, to: &str| {
                    workload
                        .client(peer, program)
                        .copy_commands(ImageLocation::Registry(&workload.large), ImageLocation::Registry(to))
                };
                self.measure_each_workload(|workload| workload.measure_copy(&|to| from(workload, to)))
            });
            rows.push((peer.name().to_owned(), figures));
        }
        let title = "bring a release of 2 platforms, one with a layer of 64 MiB, from another registry";
        self.print_table(title, rows);
    }

    fn verify(&mut self) {
        if !self.is_selected("verify") {
            return;
        }
        let mut rows = vec![
            self.quorate_row("quorate", |workload, _| {
                workload.project.command(&["verify", &workload.release])
            }),
            self.quorate_row("quorate, from the pack", |workload, _| {
                workload.project.command(&["verify", &workload.release, "--votes-in", "offline-bundle"])
            }),
        ];
        let cosign = self.peers.path_of(Peer::Cosign).map(|program| {
            self.measure_each_workload(|workload| {
                let step = [workload.cosign_verify_commands(program, &workload.images)];
                Figures::summarize((0..workload.run_count()).map(|_| workload.measure_steps(&step)).collect())
            })
        });
        rows.push(("cosign, four calls at a time".to_owned(), cosign));
        self.print_table("verify, 2 platforms × 2 votes, by digest", rows);
    }

    fn promote(&mut self) {
        if !self.is_selected("promote") {
            return;
        }
        let ours = |name: &str, with_tags: bool| {
            let promote = |workload: &Workload, release: &str, tags: &[&str]| {
                let mut command = workload.project.command(&["promote", release]);
                command.args(with_tags.then(|| format!("--tag={}", tags.join(","))));
                vec![command]
            };
            (
                name.to_owned(),
                Some(self.measure_each_workload(|model| measure_usual_promotion(model, promote))),
            )
        };
        let mut rows = vec![ours("quorate", false), ours("quorate --tag", true)];
        for peer in [Peer::Crane, Peer::Regctl, Peer::Oras, Peer::Buildx, Peer::Skopeo] {
            let figures = self.peers.path_of(peer).map(|program| {
                let promote = |workload: &Workload, release: &str, tags: &[&str]| {
                    workload.client(peer, program).tag_commands(release, tags)
                };
                self.measure_each_workload(|model| measure_usual_promotion(model, promote))
            });
            rows.push((peer.name().to_owned(), figures));
        }
        self.print_table("a usual promotion: 1 new tag and 3 that move, 2 platforms × 2 votes", rows);
    }

    fn list(&mut self) {
        if !self.is_selected("list") {
            return;
        }
        let mut rows = vec![
            self.quorate_row("quorate", |workload, _| {
                workload.without_policy(&["inspect", &workload.images[0]])
            }),
            self.quorate_row("quorate, each verified", |workload, _| {
                workload.project.command(&["inspect", &workload.images[0]])
            }),
        ];
        rows.extend(self.peer_rows(&[Peer::Regctl, Peer::Oras], &|workload, client, _| {
            client.list_referrers_command(&workload.images[0]).into_iter().collect()
        }));
        self.print_table("list what is attached to one image: 2 votes", rows);
    }

    /// Writes the tables into their section of a page.
    fn write_tables(&self, text: &mut String, page: &Path) {
        const BEGIN: &str = "## As measured\n";
        for table in &self.done {
            let _ = write!(text, "\n{}", table.to_markdown());
        }
        let whole = fs::read_to_string(page).unwrap();
        let (before, rest) = whole.split_once(BEGIN).unwrap();
        let after = rest.find("\n## ").map_or("", |end| &rest[end..]);
        fs::write(page, format!("{before}{BEGIN}\n{text}{after}")).unwrap();
    }
}
