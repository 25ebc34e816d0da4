//! `promote`, and the tags that it moves.

mod blocked_release;
mod complete_release;
mod current_policy;
mod doubtful_source;
mod example;
mod fetch_policy;
mod followed_policy;
mod former_release;
mod git_host;
mod git_requests;
mod hints;
mod interrupt;
mod journal;
mod latest_tag;
mod marks;
mod mixed_votes;

mod policy_ref;
mod previous_release;
mod promote;
mod promote_faults;
mod promote_record;
mod promote_to;
mod promote_wait;
mod publish;
mod remote_project;
mod rollback;
mod same_commit;
mod same_image;
mod steps;
mod tag_roles;
mod tags;
mod version_search;
mod versions;
mod vote_advice;
