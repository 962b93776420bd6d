//! The error type for Kubernetes API requests and for the leader's connection to a cluster's API
//! (the link).

use std::{error::Error, time::Duration};

use muster_state::{limits, record::LinkCondition};

use super::{
    body_limit::TooLong,
    route::{ConnectError, Evidence},
};
use crate::store::{ProposeError, Stopped};

/// An error from a Kubernetes API request, or from the leader's connection to a cluster's API.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LinkError {
    /// The connection to the cluster's API is unusable. The kind of failure is stored in the
    /// cluster's record.
    #[error("{condition:?}: {message}")]
    Down {
        /// The reason why the connection to the cluster's API is unusable.
        condition: LinkCondition,
        /// A description of the failure.
        message: String,
        /// The API server's `Retry-After`, if any.
        wait: Option<Duration>,
    },
    /// The agent on a control-plane node reported that it cannot connect to its local API server or
    /// to the control plane endpoint.
    #[error("{0}")]
    NotServing(String),
    /// The resourceVersion has expired (410), so the objects must be listed again.
    #[error("watch expired: resourceVersion too old")]
    Expired,
    /// The object was modified concurrently or already exists (409).
    #[error("conflict: the object was modified concurrently")]
    Conflict,
    /// The object does not exist (404).
    #[error("object not found")]
    Absent,
    /// The API server rejected the request as invalid (400, 422).
    #[error("the API server rejected the request as invalid: {0}")]
    Rejected(String),
    /// The connection to the cluster's API must be re-established immediately, for example because
    /// its client certificate is about to expire.
    #[error("the connection to the cluster is being re-established")]
    Renewal,
    /// A command could not be committed, for example because this server lost leadership or there
    /// is no quorum.
    #[error("failed to commit to the Raft log: {0}")]
    Undecided(String),
}

impl LinkError {
    /// Creates a `Down` error. The message may come from the cluster, so it is truncated to fit in
    /// a record.
    pub(super) fn down(condition: LinkCondition, message: impl AsRef<str>) -> Self {
        Self::Down { condition, message: limits::clip(message.as_ref()), wait: None }
    }

    /// Creates an error with the condition [`LinkCondition::Failing`].
    pub(super) fn failing(message: impl AsRef<str>) -> Self {
        Self::down(LinkCondition::Failing, message)
    }

    /// Checks whether the API server denied the request (403).
    pub(super) fn is_forbidden(&self) -> bool {
        matches!(self, Self::Down { condition: LinkCondition::Forbidden, .. })
    }

    /// Returns the connection status and message to store in the cluster's record for this error.
    pub(crate) fn to_link(&self) -> (LinkCondition, String) {
        match self {
            Self::Down { condition, message, .. } => (*condition, message.clone()),
            Self::NotServing(message) => (LinkCondition::Unreachable, message.clone()),
            other => (LinkCondition::Failing, other.to_string()),
        }
    }

    /// Returns the most specific error among those from several API servers.
    pub(super) fn combine(errors: Vec<Self>) -> Self {
        let (silent, mut answered): (Vec<_>, Vec<_>) =
            errors.into_iter().partition(|error| error.to_link().0 == LinkCondition::Unreachable);
        answered.pop().unwrap_or_else(|| {
            let evidence =
                |error: &Self| if matches!(error, Self::NotServing(_)) { Evidence::Down } else { Evidence::None };
            let errors = silent.iter().map(|it| ConnectError { evidence: evidence(it), message: it.to_link().1 });
            Self::from(&ConnectError::combine(&errors.collect::<Vec<_>>()))
        })
    }

    /// Creates the error for a request that timed out. `what` names the request.
    pub(super) fn timed_out(what: &str) -> Self {
        Self::down(LinkCondition::Unreachable, format!("request timed out: {what}"))
    }
}

impl From<&ConnectError> for LinkError {
    fn from(error: &ConnectError) -> Self {
        match error.evidence {
            Evidence::None => Self::down(LinkCondition::Unreachable, &error.message),
            Evidence::Untrusted => Self::down(LinkCondition::Untrusted, &error.message),
            Evidence::Down => Self::NotServing(limits::clip(&error.message)),
        }
    }
}

impl From<ProposeError> for LinkError {
    fn from(err: ProposeError) -> Self {
        Self::Undecided(err.to_string())
    }
}

impl From<Stopped> for LinkError {
    fn from(stopped: Stopped) -> Self {
        Self::Undecided(stopped.to_string())
    }
}

/// Converts [`LinkError::Absent`] to `None`.
pub(crate) fn optional<T>(result: Result<T, LinkError>) -> Result<Option<T>, LinkError> {
    match result {
        Err(LinkError::Absent) => Ok(None),
        found => found.map(Some),
    }
}

impl From<kube::Error> for LinkError {
    fn from(err: kube::Error) -> Self {
        match &err {
            kube::Error::Api(status) => from_api_status(status),
            kube::Error::Service(source) => from_connection_error(source.as_ref()),
            kube::Error::HyperError(source) => from_connection_error(source),
            kube::Error::ReadEvents(source) => from_connection_error(source),
            // Do not propagate the parse error: it may quote the response.
            kube::Error::SerdeError(_) | kube::Error::FromUtf8(_) | kube::Error::LinesCodecMaxLineLengthExceeded => {
                Self::failing("cannot parse the API server's response")
            }
            other => Self::failing(other.to_string()),
        }
    }
}

fn from_api_status(status: &kube::core::Status) -> LinkError {
    let condition = match status.code {
        404 => return LinkError::Absent,
        409 => return LinkError::Conflict,
        410 => return LinkError::Expired,
        400 | 422 => return LinkError::Rejected(limits::clip(&format!("{} {}", status.code, status.reason))),
        401 => LinkCondition::Unauthorized,
        403 => LinkCondition::Forbidden,
        429 => LinkCondition::Throttled,
        _ => LinkCondition::Failing,
    };
    let seconds = status.details.as_ref().map_or(0, |details| details.retry_after_seconds);
    let wait = (seconds > 0).then(|| Duration::from_secs(u64::from(seconds)));
    LinkError::Down { condition, message: limits::clip(&format!("{} {}", status.code, status.message)), wait }
}

fn from_connection_error(err: &(dyn Error + 'static)) -> LinkError {
    let mut next = Some(err);
    while let Some(one) = next {
        if let Some(connect) = one.downcast_ref::<ConnectError>() {
            return connect.into();
        }
        if let Some(error) = one.downcast_ref::<LinkError>() {
            return error.clone();
        }
        if let Some(too_long) = one.downcast_ref::<TooLong>() {
            return LinkError::failing(too_long.to_string());
        }
        next = one.source();
    }
    // Each layer of kube's client adds the same prefix.
    LinkError::down(LinkCondition::Unreachable, err.to_string().trim_start_matches("ServiceError: "))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_code(code: u16) -> LinkError {
        let status = kube::core::Status::failure("said so", "Reason").with_code(code);
        LinkError::from(kube::Error::Api(Box::new(status)))
    }

    #[test]
    fn http_status_maps_to_error_variant() {
        use LinkCondition::{Failing, Forbidden, Throttled, Unauthorized};
        for (code, condition) in
            [(401, Unauthorized), (403, Forbidden), (429, Throttled), (500, Failing), (503, Failing)]
        {
            let LinkError::Down { condition: was, message, .. } = of_code(code) else { panic!("{code}") };
            assert!(was == condition && message.contains("said so"), "{code}: {message}");
        }
        assert_eq!(
            [of_code(404), of_code(409), of_code(410)],
            [LinkError::Absent, LinkError::Conflict, LinkError::Expired]
        );
    }

    #[test]
    fn parse_error_does_not_leak_response_content() {
        let secret = "\"canary\"";
        let err = serde_json::from_str::<u8>(secret).unwrap_err();
        assert!(err.to_string().contains("canary"));
        assert!(!LinkError::from(kube::Error::SerdeError(err)).to_string().contains("canary"));
    }
}
