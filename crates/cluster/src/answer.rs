//! The decision of a cluster about an image.

use quorate_types::error::ErrorKind;
use quorate_types::oci::Digest;
use quorate_types::oci::image_name::ImageName;
use quorate_types::printed_command::PrintedCommand;
use quorate_types::text::to_printable_line;

use crate::name::expand_image_name;

/// Whether a cluster may run an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AdmissionDecision {
    /// The image with this digest is approved.
    Met(Digest),
    /// The image is exempt. With a digest, the exemption applies only to that digest.
    Exempt(Option<Digest>),
    /// An error of this kind prevented a decision.
    Undecided(ErrorKind),
    /// No policy rule and no exemption matches the image.
    Uncovered,
    /// The policy refuses the image with this digest.
    Refused(Digest),
}

impl AdmissionDecision {
    /// The names of all answers, from the least to the most severe.
    pub const ALL: [&'static str; 5] = ["met", "exempt", "undecided", "uncovered", "refused"];

    /// The name of the answer in JSON and metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Met(_) => "met",
            Self::Exempt(_) => "exempt",
            Self::Undecided(_) => "undecided",
            Self::Uncovered => "uncovered",
            Self::Refused(_) => "refused",
        }
    }

    /// Whether the image may run.
    pub fn is_allowed(self) -> bool {
        matches!(self, Self::Met(_) | Self::Exempt(_))
    }

    /// Whether the image may not run, and a retry does not change that.
    pub(crate) fn is_lasting_refusal(self) -> bool {
        matches!(self, Self::Refused(_) | Self::Uncovered | Self::Undecided(ErrorKind::Request))
    }

    /// The next step for a user whose image may not run. `image` is the name in the manifest.
    pub fn hint_text(self, image: &str) -> Option<String> {
        Some(match self {
            Self::Met(_) | Self::Exempt(_) => return None,
            Self::Refused(_) => format!(
                "in the project's checkout, `{}` shows the votes. If that approves the image, the cluster's policy is outdated",
                PrintedCommand::new("verify", to_full_name(image)).with_switch("--fetch-policy")
            ),
            Self::Uncovered => "ask the cluster administrator for a rule or an exemption".to_owned(),
            Self::Undecided(ErrorKind::Request) => "check the name and the tag of the image".to_owned(),
            Self::Undecided(_) => {
                "try again; if the error persists, ask the cluster administrator".to_owned()
            }
        })
    }

    /// The severity of the answer. Answers that a retry cannot change are more severe.
    pub fn severity(self) -> u8 {
        match self {
            Self::Met(_) | Self::Exempt(_) => 0,
            Self::Undecided(ErrorKind::Request) => 2,
            Self::Undecided(_) => 1,
            Self::Uncovered => 3,
            Self::Refused(_) => 4,
        }
    }
}

/// The name of an image with its registry, which `verify` needs.
fn to_full_name(written: &str) -> String {
    expand_image_name(written)
        .map_or_else(|_| to_printable_line(written), |image| ImageName::new(image, written).to_string())
}
