//! Pods as the API server lists them, and the Events that `audit` writes about them.

use jiff::Timestamp;
use serde::{Deserialize, Deserializer};

use crate::document::DocumentNode;
use crate::event::{EventReason, EventTarget, WarningEvent};
use crate::object::parse_workload;
use crate::object_fields::Field;
use crate::{AdmissionDecision, ImageUse, Workload};

/// An item of a `PodList`.
#[derive(Debug)]
pub struct ListedPod {
    /// The ID of the Pod. `kubectl describe` finds the Events of a Pod by this ID.
    pub uid: String,
    /// The name and the images of the Pod.
    pub workload: Workload,
}

impl<'de> Deserialize<'de> for ListedPod {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let pod = DocumentNode::deserialize(deserializer)?;
        let uid = Field::of_object(&pod).get_path(&["metadata", "uid"]).as_text().map(str::to_owned);
        let found = uid.zip(parse_workload("Pod", &pod)).map(|(uid, workload)| Self { uid, workload });
        found.ok_or_else(|| serde::de::Error::custom("an item is not a Pod with a `uid`"))
    }
}

impl ListedPod {
    /// The Event about one image of this Pod. `None` if the image may run, or if the answer is not known.
    pub fn warning_event(
        &self,
        image: &ImageUse,
        decision: AdmissionDecision,
        explanation: &str,
        now: Timestamp,
    ) -> Option<WarningEvent> {
        let namespace = self.workload.namespace.as_deref()?;
        let target = EventTarget {
            api_version: "v1",
            kind: "Pod",
            namespace,
            name: &self.workload.name,
            uid: &self.uid,
        };
        Some(target.to_event(EventReason::for_decision(decision)?, &image.written, explanation, now))
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::error::ErrorKind;
    use quorate_types::oci::Digest;
    use serde_json::json;

    use super::*;

    fn listed_pod(uid: &str) -> ListedPod {
        let metadata = json!({ "name": "web", "namespace": "shop", "uid": uid, "resourceVersion": "1" });
        let spec = json!({ "containers": [{ "name": "app", "image": "app:1" }] });
        serde_json::from_value(json!({ "metadata": metadata, "spec": spec })).unwrap()
    }

    #[test]
    fn each_pod_has_one_event_for_an_image_that_may_not_run() {
        let event = |uid, answer, why: &str| {
            let pod = listed_pod(uid);
            pod.warning_event(&pod.workload.uses[0], answer, why, Timestamp::UNIX_EPOCH)
        };
        let digest = Digest::of(b"");
        let refused = event("1", AdmissionDecision::Refused(digest), "a\ndissent").unwrap();
        assert_eq!(refused.object["message"], "app:1: a dissent");
        assert_eq!(refused.object["lastTimestamp"], "1970-01-01T00:00:00Z");
        let later = event("1", AdmissionDecision::Refused(digest), &"ä".repeat(2_000)).unwrap();
        assert_eq!(later.name, refused.name);
        assert!(later.object["message"].as_str().unwrap().len() <= 1_024);
        assert_ne!(event("2", AdmissionDecision::Refused(digest), "").unwrap().name, refused.name);
        assert_eq!(
            event("1", AdmissionDecision::Uncovered, "").unwrap().object["reason"],
            "ImageWithoutRule"
        );
        for answer in [
            AdmissionDecision::Met(digest),
            AdmissionDecision::Exempt(None),
            AdmissionDecision::Undecided(ErrorKind::Undecided),
        ] {
            assert!(event("1", answer, "").is_none());
        }
        assert!(serde_json::from_value::<ListedPod>(json!({ "spec": {} })).is_err());
    }
}
