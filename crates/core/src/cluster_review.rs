//! The released form of an admission request.

use std::io;

use quorate_cluster::Workload;
use quorate_cluster::object_fields::describe_too_many_images;
use quorate_cluster::review::{AdmissionRequest, AdmissionReviewError, RequestSubject};

/// The images to check for an admission request.
#[derive(Debug)]
pub enum AdmissionSubject {
    /// No check is needed, for this reason.
    Nothing(&'static str),
    /// The images that the object would start.
    Images(Workload),
}

/// An admission request of the API server.
#[derive(Debug)]
pub struct Review {
    /// The ID of the request, which the response repeats.
    pub uid: String,
    /// The namespace of the object.
    pub namespace: String,
    /// The images to check.
    pub subject: AdmissionSubject,
}

impl Review {
    /// Parses an admission request.
    ///
    /// # Errors
    /// See [`AdmissionReviewError`]. An object with more images than the webhook reads is `Malformed`.
    pub fn parse(bytes: &[u8]) -> Result<Self, AdmissionReviewError> {
        let AdmissionRequest { uid, namespace, subject, .. } = AdmissionRequest::parse(bytes)?;
        let subject = match subject {
            RequestSubject::Nothing(reason) => AdmissionSubject::Nothing(reason),
            RequestSubject::Images(workload) => AdmissionSubject::Images(workload),
            // A caller must not take it for an object without images.
            RequestSubject::TooManyImages(_) => {
                return Err(serde_json::Error::io(io::Error::other(describe_too_many_images())).into());
            }
        };
        Ok(Self { uid, namespace, subject })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Like a caller of version 0.12.0, this function matches all variants.
    fn describe_review(containers: usize) -> String {
        let spec = json!({ "containers": vec![json!({ "image": "app:1" }); containers] });
        let pod = json!({ "apiVersion": "v1", "kind": "Pod", "spec": spec });
        let request = json!({ "uid": "1", "operation": "CREATE", "object": pod });
        let review =
            json!({ "apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request });

        match Review::parse(review.to_string().as_bytes()).map(|review| review.subject) {
            Ok(AdmissionSubject::Images(workload)) => format!("{} images", workload.uses.len()),
            Ok(AdmissionSubject::Nothing(reason)) => reason.to_owned(),
            Err(AdmissionReviewError::Malformed(error)) => error.to_string(),
            Err(error @ (AdmissionReviewError::Version(_) | AdmissionReviewError::Empty)) => {
                error.to_string()
            }
        }
    }

    #[test]
    fn too_many_images_are_an_error_that_earlier_callers_know() {
        assert_eq!(describe_review(1_000), "1000 images");
        assert_eq!(describe_review(1_001), describe_too_many_images());
    }
}
