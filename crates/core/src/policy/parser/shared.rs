//! Several `[[image]]` rules for one repository. Each has its own targets and tags.

use super::error::{PolicyError, rule};
use crate::policy::model::ImageRule;
use crate::policy::tag::Pattern;

/// Refuses a rule that shares targets or tags with an earlier rule for the same repository.
pub(super) fn check_no_overlap(
    place: &str,
    before: &[ImageRule],
    image: &ImageRule,
) -> Result<(), PolicyError> {
    for other in before.iter().filter(|other| other.pattern == image.pattern) {
        let two = || format!("two rules are for {}", image.pattern);
        if image.targets.is_empty() || other.targets.is_empty() {
            return Err(rule(place, format!("{}: each must list its `targets`", two())));
        }
        if let Some(target) = image.targets.intersection(&other.targets).next() {
            return Err(rule(place, format!("{}, and both list the target {target:?}", two())));
        }
        let rivals = |tags: &Pattern| other.tags.iter().find(|theirs| tags.conflicts(&theirs.tags));
        if let Some((ours, theirs)) = image.tags.iter().find_map(|tag| Some((tag, rivals(&tag.tags)?))) {
            let why = format!("the tag rules `{}` and `{}` match the same tags", ours.tags, theirs.tags);
            return Err(rule(place, format!("{}, but {why}", two())));
        }
    }
    Ok(())
}

/// Assigns each tag to one of the rules for a repository: the most specific one, or else the first.
pub(super) fn assign_tags(images: &mut [ImageRule]) {
    let all: Vec<_> = images
        .iter()
        .map(|image| {
            (image.pattern.clone(), image.tags.iter().map(|tag| tag.tags.clone()).collect::<Vec<_>>())
        })
        .collect();
    for (at, image) in images.iter_mut().enumerate() {
        let others =
            all.iter().enumerate().filter(|(other, (pattern, _))| *other != at && *pattern == image.pattern);
        let others: Vec<(usize, &Pattern)> =
            others.flat_map(|(other, (_, tags))| tags.iter().map(move |tag| (other, tag))).collect();
        for tag in &mut image.tags {
            let ours = tag.tags.specificity();
            let more = |(other_index, tags): &&(usize, &Pattern)| {
                tags.specificity() > ours || *other_index < at && tags.specificity() == ours
            };
            tag.excluded.extend(others.iter().filter(more).map(|(_, tags)| (*tags).clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::policy::{Policy, PolicyError, TagKind};

    /// A policy with two rules for one repository, and further lines in each.
    fn parse(one: &str, two: &str) -> Result<Policy, PolicyError> {
        let image = |lines: &str| {
            format!(
                "[[image]]\nrepository = \"ghcr.io/acme/app\"\nplatforms = [\"linux/amd64\"]\nquorum = 1\n{lines}\n"
            )
        };
        let builder = "[[builder]]\nname = \"a\"\noperator = \"a\"\nkey = \"a\"\n";
        Policy::parse(&format!("version = 1\n{}{}{builder}", image(one), image(two)), |name| {
            Ok(crate::policy::vectors::key(name).to_pem().into_bytes())
        })
    }

    const APP: &str = "targets = [\"app\"]";
    const CUDA: &str = "targets = [\"app-cuda\"]";

    fn tags(of: &str, names: &[&str]) -> String {
        let tag = |name: &&str| format!("\n[[image.tag]]\nname = \"{name}\"\nrule = \"newest\"");
        format!("{of}{}", names.iter().map(tag).collect::<String>())
    }

    #[test]
    fn two_rules_for_one_repository_must_not_overlap() {
        for (one, two, says) in [
            (String::new(), CUDA.to_owned(), "each must list its `targets`"),
            (APP.to_owned(), String::new(), "each must list its `targets`"),
            (APP.to_owned(), "targets = [\"next\", \"app\"]".to_owned(), "both list the target \"app\""),
            (tags(APP, &["latest"]), tags(CUDA, &["latest"]), "`latest` and `latest` match the same tags"),
            (APP.to_owned(), tags(CUDA, &["latest"]), "match the same tags"),
            (tags(APP, &["{version}"]), tags(CUDA, &["{version}"]), "match the same tags"),
            (tags(APP, &["*-cuda"]), tags(CUDA, &["latest*"]), "match the same tags"),
        ] {
            let error = parse(&one, &two).map(|_| ()).unwrap_err().to_string();
            assert!(error.contains("two rules are for ghcr.io/acme/app"), "{error}");
            assert!(error.contains(says), "{says:?} is not in {error:?}");
        }
    }

    #[test]
    fn each_tag_belongs_to_the_most_specific_rule() {
        let own = ["latest-cuda", "{version}-cuda", "{major}.{minor}-cuda"];
        let ours = ["{version}", "{major}.{minor}", "{major}", "latest"];
        for (policy, swapped) in [
            (parse(APP, &tags(CUDA, &own)), false),
            (parse(&tags(APP, &ours), &tags(CUDA, &own)), false),
            (parse(&tags(CUDA, &own), &tags(APP, &ours)), true),
        ] {
            let policy = policy.unwrap();
            let rules = policy.rules(&"ghcr.io/acme/app".parse().unwrap());
            let (app, cuda) = if swapped { (rules[1], rules[0]) } else { (rules[0], rules[1]) };
            for (tag, of_app) in [
                ("latest", true),
                ("1.4.2", true),
                ("1.4.2-rc.1", true),
                ("1.4", true),
                ("1", true),
                ("latest-cuda", false),
                ("1.4.2-cuda", false),
                ("1.4.2-rc.1-cuda", false),
                ("1.4-cuda", false),
            ] {
                let tag = tag.parse().unwrap();
                assert_eq!(app.tag(&tag).is_some(), of_app, "{tag}");
                assert_eq!(cuda.tag(&tag), (!of_app).then_some(TagKind::Newest), "{tag}");
            }
        }
    }

    #[test]
    fn only_the_first_rule_has_the_default_tags() {
        let policy = parse(APP, CUDA).unwrap();
        let rules = policy.rules(&"ghcr.io/acme/app".parse().unwrap());
        let latest = "latest".parse().unwrap();
        assert_eq!(
            rules.iter().map(|rule| rule.tag(&latest)).collect::<Vec<_>>(),
            [Some(TagKind::Newest), None]
        );
    }
}
