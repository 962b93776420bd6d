//! Certificate requests of a detached cluster, as a custodian sees them and is to answer them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{Digest, NodeName, csr::CsrClaim};

/// A pending certificate request that a custodian has seen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SeenRequest {
    /// uid of its object.
    pub uid: String,
    /// Its name.
    pub name: String,
    /// `metadata.resourceVersion` of what was seen: it is answered at this version or not at all.
    pub version: String,
    /// SHA-256 of the PKCS#10.
    pub digest: Digest,
    /// The content of the certificate request.
    pub claim: CsrClaim,
}

/// One list of pending requests from a custodian.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RequestsSeen {
    /// Pending requests that it was not told to pass over, at most
    /// [`crate::limits::REQUESTS_SEEN_MAX`].
    pub requests: Vec<SeenRequest>,
    /// Those to be passed over that still are pending, by uid.
    pub passed_over: BTreeSet<String>,
    /// The Nodes it was asked about, and whether each is there and Ready.
    pub nodes: BTreeMap<NodeName, bool>,
    /// There are more than fit into one report.
    pub more: bool,
}

/// A committed decision on a request, which a custodian must submit to the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Verdict {
    /// uid of the request's object.
    pub uid: String,
    /// Its name.
    pub name: String,
    /// The version that was looked at.
    pub version: String,
    /// Approve it; otherwise deny it.
    pub approve: bool,
    /// Why, in a sentence.
    pub why: String,
}

/// What is known of a detached cluster's pending certificate requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DetachedRequests {
    /// Decided, and not yet submitted to the cluster.
    pub verdicts: Vec<Verdict>,
    /// The uids of pending requests that Muster does not decide: a person must, or they do not
    /// concern Muster.
    pub passed_over: BTreeSet<String>,
    /// When a custodian looked last.
    pub looked_ms: u64,
    /// The last list was incomplete and had something new, so the next one follows soon.
    pub more: bool,
    /// Nodes whose state is needed to decide on pending requests. The next list follows at once.
    pub nodes: BTreeSet<NodeName>,
}

/// A counter for the rate-limited events about certificate requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RequestsTold {
    /// Since when.
    pub since_ms: u64,
    /// The number of those events.
    pub count: u32,
}
