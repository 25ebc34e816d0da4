//! The released form of an admission request.

use quorate_cluster::review::{AdmissionRequest, AdmissionReviewError, AdmissionSubject};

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
    /// See [`AdmissionReviewError`].
    pub fn parse(bytes: &[u8]) -> Result<Self, AdmissionReviewError> {
        let AdmissionRequest { uid, namespace, subject, .. } = AdmissionRequest::parse(bytes)?;
        // Earlier callers do not know this subject, and must not take it for an object without images.
        if matches!(subject, AdmissionSubject::TooManyImages(_)) {
            return Err(AdmissionReviewError::TooManyImages);
        }
        Ok(Self { uid, namespace, subject })
    }
}
