//! Keeps the values of a notification channel that an edit does not mention.

use connectors::notice::address;
use proto::admin::{Receiver, SetReceiverRequest};

/// The protobuf names of the fields that a caller left out. A message cannot tell them from fields that were cleared.
#[derive(Clone, Debug, Default)]
pub struct OmittedFields(Vec<String>);

impl<T: Into<String>> FromIterator<T> for OmittedFields {
    fn from_iter<I: IntoIterator<Item = T>>(names: I) -> Self {
        Self(names.into_iter().map(Into::into).collect())
    }
}

impl OmittedFields {
    /// Gives the omitted fields of `request` their `current` values.
    pub fn keep(&self, request: &mut SetReceiverRequest, current: &Receiver) {
        let stays_email = request.url.starts_with("smtp");
        // Like its password, a user name belongs to one server.
        let has_same_server = address::means(&request.url, &current.url);
        for name in &self.0 {
            match name.as_str() {
                "severity" => request.severity = current.severity,
                "kinds" => request.kinds.clone_from(&current.kinds),
                "report" => request.report.clone_from(&current.report),
                "report_every" => request.report_every.clone_from(&current.report_every),
                "sender" if stays_email => request.sender.clone_from(&current.sender),
                "recipients" if stays_email => request.recipients.clone_from(&current.recipients),
                "user" if has_same_server => request.user.clone_from(&current.user),
                _ => {}
            }
        }
    }
}
