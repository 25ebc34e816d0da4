//! A third small world: four versions are in any state, and one of them is promoted. A further tag may lie about its version.

use crate::policy::tests::newest_releases::SearchCase;
use crate::policy::tests::random::draw_sample;

/// The commits in their order, with their versions. The last commit is a fix for an older line.
const VERSIONS: [(char, &str); 4] = [('a', "1.4.0"), ('b', "1.5.0"), ('c', "2.0.0"), ('d', "1.4.1")];

#[derive(Debug, Clone, Copy, PartialEq)]
enum State {
    Untagged,
    Approved,
    Waiting,
    Disputed,
    Withdrawn,
    BelowMinSequence,
}

const STATES: [State; 6] = [
    State::Untagged,
    State::Approved,
    State::Waiting,
    State::Disputed,
    State::Withdrawn,
    State::BelowMinSequence,
];

/// `promoted` and `under_wrong_tag` are positions in [`VERSIONS`].
#[derive(Clone, Copy)]
struct World {
    states: [State; 4],
    promoted: usize,
    under_wrong_tag: Option<usize>,
}

fn check_world(World { states, promoted, under_wrong_tag }: World) {
    let name_image =
        |position: usize| if position == promoted { "new" } else { VERSIONS[position].1 }.to_owned();
    let mut case = SearchCase { min_sequence: 2, ..SearchCase::default() };
    for (position, ((digit, version), state)) in VERSIONS.into_iter().zip(states).enumerate() {
        let votes = match state {
            State::Waiting => format!("{digit} v{version}"),
            State::Disputed => format!("{digit} v{version} v{version} !v{version}"),
            State::BelowMinSequence => format!("1 v{version} v{version}"),
            State::Untagged | State::Approved | State::Withdrawn => format!("{digit} v{version} v{version}"),
        };
        case.images.insert(name_image(position), vec![votes]);
        case.withdrawn.extend((state == State::Withdrawn).then_some(digit));
        case.now.extend((state != State::Untagged).then(|| (version.to_owned(), name_image(position))));
    }
    case.now.extend(under_wrong_tag.map(|position| ("9.9.9".to_owned(), name_image(position))));

    // All versions have the same length, so their texts have their order.
    let is_valid = |position: &usize| match states[*position] {
        State::Approved => true,
        State::Untagged => *position == promoted || Some(*position) == under_wrong_tag,
        State::Waiting | State::Disputed | State::Withdrawn | State::BelowMinSequence => false,
    };
    let newest = (0..VERSIONS.len()).filter(is_valid).max_by_key(|position| VERSIONS[*position].1).unwrap();

    let (_, result) = case.search();
    let found = if result == "none" { "new" } else { &case.now[&result] };
    assert_eq!(found, name_image(newest), "{states:?}, {promoted}, {under_wrong_tag:?}");
}

fn list_worlds() -> Vec<World> {
    let mut worlds = Vec::new();
    for promoted in 0..VERSIONS.len() {
        for number in 0..STATES.len().pow(3) {
            let mut others = [number % 6, number / 6 % 6, number / 36].into_iter().map(|digit| STATES[digit]);
            let states = [0, 1, 2, 3]
                .map(|position| if position == promoted { State::Untagged } else { others.next().unwrap() });
            for under_wrong_tag in [None, Some(0), Some(1), Some(2), Some(3)] {
                worlds.push(World { states, promoted, under_wrong_tag });
            }
        }
    }
    worlds
}

#[test]
fn the_search_finds_the_highest_valid_version() {
    draw_sample(100, list_worlds()).into_iter().for_each(check_world);
}

#[test]
#[ignore = "slow"]
fn slow_the_search_finds_the_highest_valid_version_in_each_world() {
    list_worlds().into_iter().for_each(check_world);
}
