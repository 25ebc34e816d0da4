//! Several `[[image]]` rules for one repository. Each has its own targets and tags.

use super::error::{PolicyError, table_error};
use crate::policy::model::ImageRule;
use crate::policy::model::tag::TagPattern;

/// Refuses a rule that shares targets or tags with an earlier rule for the same repository.
pub(super) fn check_no_overlap(
    table: &str,
    earlier_rules: &[ImageRule],
    image: &ImageRule,
) -> Result<(), PolicyError> {
    for other in earlier_rules.iter().filter(|other| other.pattern == image.pattern) {
        let message_start = || format!("two rules are for {}", image.pattern);
        if image.targets.is_empty() || other.targets.is_empty() {
            return Err(table_error(table, format!("{}: each must list its `targets`", message_start())));
        }
        if let Some(target) = image.targets.intersection(&other.targets).next() {
            return Err(table_error(
                table,
                format!("{}, and both list the target {target:?}", message_start()),
            ));
        }

        let find_conflict =
            |tags: &TagPattern| other.tag_rules.iter().find(|theirs| tags.conflicts_with(&theirs.tags));
        if let Some((ours, theirs)) =
            image.tag_rules.iter().find_map(|tag| Some((tag, find_conflict(&tag.tags)?)))
        {
            let problem = format!("the tag rules `{}` and `{}` match the same tags", ours.tags, theirs.tags);
            return Err(table_error(table, format!("{}, but {problem}", message_start())));
        }
    }
    Ok(())
}

/// Assigns each tag to one of the rules for a repository: the most specific one, or else the first.
pub(super) fn assign_tags_to_rules(images: &mut [ImageRule]) {
    let all_patterns: Vec<_> = images
        .iter()
        .map(|image| {
            (image.pattern.clone(), image.tag_rules.iter().map(|tag| tag.tags.clone()).collect::<Vec<_>>())
        })
        .collect();

    for (index, image) in images.iter_mut().enumerate() {
        let others = all_patterns
            .iter()
            .enumerate()
            .filter(|(other, (pattern, _))| *other != index && *pattern == image.pattern);
        let others: Vec<(usize, &TagPattern)> =
            others.flat_map(|(other, (_, tags))| tags.iter().map(move |tag| (other, tag))).collect();

        for tag in &mut image.tag_rules {
            let specificity = tag.tags.specificity();
            let takes_precedence = |(other_index, tags): &&(usize, &TagPattern)| {
                tags.specificity() > specificity || *other_index < index && tags.specificity() == specificity
            };
            tag.overriding_patterns
                .extend(others.iter().filter(takes_precedence).map(|(_, tags)| (*tags).clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::policy::{Policy, PolicyError, TagKind};

    /// A policy with two rules for one repository, and further lines in each.
    fn parse_two_rules(one: &str, two: &str) -> Result<Policy, PolicyError> {
        let image = |lines: &str| {
            format!(
                "[[image]]\nrepository = \"ghcr.io/acme/app\"\nplatforms = [\"linux/amd64\"]\nquorum = 1\n{lines}\n"
            )
        };
        let builder = "[[builder]]\nname = \"a\"\noperator = \"a\"\nkey = \"a\"\n";
        Policy::parse(&format!("version = 1\n{}{}{builder}", image(one), image(two)), |name| {
            Ok(crate::policy::tests::vectors::sample_key(name).to_pem().into_bytes())
        })
    }

    const APP_TARGETS: &str = "targets = [\"app\"]";
    const CUDA_TARGETS: &str = "targets = [\"app-cuda\"]";

    fn with_tag_rules(rule_lines: &str, names: &[&str]) -> String {
        let tag = |name: &&str| format!("\n[[image.tag]]\nname = \"{name}\"\nrule = \"newest\"");
        format!("{rule_lines}{}", names.iter().map(tag).collect::<String>())
    }

    #[test]
    fn two_rules_for_one_repository_must_not_overlap() {
        for (one, two, expected_message) in [
            (String::new(), CUDA_TARGETS.to_owned(), "each must list its `targets`"),
            (APP_TARGETS.to_owned(), String::new(), "each must list its `targets`"),
            (
                APP_TARGETS.to_owned(),
                "targets = [\"next\", \"app\"]".to_owned(),
                "both list the target \"app\"",
            ),
            (
                with_tag_rules(APP_TARGETS, &["latest"]),
                with_tag_rules(CUDA_TARGETS, &["latest"]),
                "`latest` and `latest` match the same tags",
            ),
            (APP_TARGETS.to_owned(), with_tag_rules(CUDA_TARGETS, &["latest"]), "match the same tags"),
            (
                with_tag_rules(APP_TARGETS, &["{version}"]),
                with_tag_rules(CUDA_TARGETS, &["{version}"]),
                "match the same tags",
            ),
            (
                with_tag_rules(APP_TARGETS, &["*-cuda"]),
                with_tag_rules(CUDA_TARGETS, &["latest*"]),
                "match the same tags",
            ),
        ] {
            let error = parse_two_rules(&one, &two).map(|_| ()).unwrap_err().to_string();
            assert!(error.contains("two rules are for ghcr.io/acme/app"), "{error}");
            assert!(error.contains(expected_message), "{expected_message:?} is not in {error:?}");
        }
    }

    #[test]
    fn each_tag_belongs_to_the_most_specific_rule() {
        let cuda_tags = ["latest-cuda", "{version}-cuda", "{major}.{minor}-cuda"];
        let app_tags = ["{version}", "{major}.{minor}", "{major}", "latest"];
        for (policy, swapped) in [
            (parse_two_rules(APP_TARGETS, &with_tag_rules(CUDA_TARGETS, &cuda_tags)), false),
            (
                parse_two_rules(
                    &with_tag_rules(APP_TARGETS, &app_tags),
                    &with_tag_rules(CUDA_TARGETS, &cuda_tags),
                ),
                false,
            ),
            (
                parse_two_rules(
                    &with_tag_rules(CUDA_TARGETS, &cuda_tags),
                    &with_tag_rules(APP_TARGETS, &app_tags),
                ),
                true,
            ),
        ] {
            let policy = policy.unwrap();
            let rules = policy.rules_for_repository(&"ghcr.io/acme/app".parse().unwrap());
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
                assert_eq!(app.find_tag_kind(&tag).is_some(), of_app, "{tag}");
                assert_eq!(cuda.find_tag_kind(&tag), (!of_app).then_some(TagKind::Newest), "{tag}");
            }
        }
    }

    #[test]
    fn only_the_first_rule_has_the_default_tags() {
        let policy = parse_two_rules(APP_TARGETS, CUDA_TARGETS).unwrap();
        let rules = policy.rules_for_repository(&"ghcr.io/acme/app".parse().unwrap());
        let latest = "latest".parse().unwrap();
        assert_eq!(
            rules.iter().map(|rule| rule.find_tag_kind(&latest)).collect::<Vec<_>>(),
            [Some(TagKind::Newest), None]
        );
    }
}
