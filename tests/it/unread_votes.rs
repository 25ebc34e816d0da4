//! A dissent that can be read counts, and a failed read is never an empty result.

use quorate_bed::{Fault, FaultAction, Registry, RegistryOptions, client};

use crate::shop::{AMD64, NAR_HASH, Release, Run, Shop};

/// A release with a quorum, which `promote --to` has copied from the registry of the shop to a mirror.
struct Mirrored {
    shop: Shop,
    release: Release,
    mirror: Registry,
}

impl Mirrored {
    fn new() -> Self {
        let (shop, mirror) = (Shop::open(), Registry::start(RegistryOptions::default()));
        let release = shop.agreed("git-1", "1");
        let mirrored = Self { shop, release, mirror };
        let Self { shop, release, .. } = &mirrored;
        let origin = format!("repository = \"{}\"", shop.repository());
        let rule = format!("repository = \"{}\"\nnames = [\"{}\"]", mirrored.repository(), shop.repository());
        shop.write("mirror.toml", shop.policy(2).replacen(&origin, &rule, 1));
        mirrored
            .run(&["promote", &release.reference, "--to", &mirrored.repository(), "--tag", "1.0.0"])
            .exits(0);
        shop.settings();
        std::fs::copy(shop.path("mirror.toml"), shop.path("etc/quorate.toml")).unwrap();
        shop.write("etc/cluster.toml", "version = 1\nnode = \"enforce\"\n");
        mirrored
    }

    fn repository(&self) -> String {
        format!("{}/mirror/app", self.mirror.host())
    }

    fn run(&self, arguments: &[&str]) -> Run {
        self.shop.quorate_with(arguments, &[("QUORATE_POLICY", "mirror.toml")])
    }

    /// Runs each command that judges the image in the mirror. Returns their exit codes, and whether each printed `text`.
    fn judge(&self, text: &str) -> [(i32, bool); 4] {
        let image = format!("{}@{}", self.repository(), self.release.digest);
        [
            &["verify", &image][..],
            &["pack", &image, "--out", "app.pack.json"],
            &["promote", &image, "--tag", "1.0.0"],
            &["node", "verify", &image, "--settings", "etc", "--keep", "var", "--log", "no-log"],
        ]
        .map(|command| {
            let run = self.run(command);
            (run.code, run.stdout.contains(text) || run.stderr.contains(text))
        })
    }
}

fn dissent(shop: &Shop, release: &Release) -> Run {
    let other = NAR_HASH.replace("pQpa", "aaaa");
    shop.attest(release, "basement", AMD64.1, &["--nar-hash", &other, "--sequence", "1"]).exits(0)
}

#[test]
fn a_later_dissent_at_the_origin_counts_in_a_mirror() {
    let mirrored = Mirrored::new();
    assert_eq!(mirrored.judge("its origin"), [(0, false); 4]);
    dissent(&mirrored.shop, &mirrored.release);
    assert_eq!(mirrored.judge("a builder disagrees"), [(1, true); 4]);
    // The node has kept the dissent. The other commands cannot know it.
    mirrored.shop.bed.registry.fault(Fault::status(503));
    assert_eq!(mirrored.judge("its origin cannot be reached"), [(0, true), (0, true), (0, true), (1, false)]);
}

#[test]
fn a_mirror_with_a_quorum_approves_only_if_its_origin_is_down() {
    let mirrored = Mirrored::new();
    let origin = &mirrored.shop.bed.registry;
    origin.fault(Fault::new(FaultAction::Reset));
    assert_eq!(mirrored.judge("its origin cannot be reached"), [(0, true); 4]);
    let report = mirrored.run(&["verify", &format!("{}:1.0.0", mirrored.repository()), "-o", "json"]).json();
    assert_eq!(report["notes"][0]["code"], "origin-unread");
    origin.clear_faults();
    origin.fault(Fault::status(403));
    let [verify, pack, promote, (node, _)] =
        mirrored.judge("which the policy lists in `names`, cannot be read");
    assert_eq!([verify, pack, promote], [(3, true); 3]);
    assert_ne!(node, 0);
}

#[test]
fn the_origin_needs_an_answer_of_its_other_names() {
    let Mirrored { shop, release, mirror } = Mirrored::new();
    let names = format!("quorum = 2\nnames = [\"{}\", \"{}/mirror/app\"]", shop.repository(), mirror.host());
    shop.write("quorate.toml", shop.policy(2).replacen("quorum = 2", &names, 1));
    shop.quorate(&["verify", &release.reference]).exits(0);
    mirror.fault(Fault::status(503));
    shop.quorate(&["verify", &release.reference])
        .exits(3)
        .says("mirror/app`, which the policy lists in `names`");
    // A known dissent is a refusal, whatever the other repository has.
    dissent(&shop, &release);
    shop.quorate(&["verify", &release.reference]).exits(1).says("a builder disagrees");
}

#[test]
fn a_dissent_that_is_not_listed_yet_stops_a_promotion() {
    let shop = Shop::open();
    let release = shop.agreed("git-1", "1");
    let path = format!("/v2/acme/app/referrers/{}", release.images[0].manifest_digest);
    let cached_list = client::get(&shop.host(), &path, None).unwrap().body;
    shop.bed.registry.fault(Fault::new(FaultAction::Replace(cached_list.clone())).path(&path));
    shop.quorate(&["promote", &release.reference, "--dry-run"]).exits(0);
    dissent(&shop, &release);
    shop.bed.registry.fault(Fault::status(403).path(".q-basement.0"));
    shop.quorate(&["promote", &release.reference]).exits(3).says("registry-denied");
    shop.bed.registry.clear_faults();
    shop.bed.registry.fault(Fault::new(FaultAction::Replace(cached_list)).path(&path));
    shop.quorate(&["promote", &release.reference]).exits(1).says("a builder disagrees");
    shop.quorate(&["pack", &release.reference, "--out", "app.pack.json"])
        .exits(1)
        .says("a builder disagrees");
    assert_eq!(shop.named("latest"), None);
}
