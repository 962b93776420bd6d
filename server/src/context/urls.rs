//! The URLs at which machines, agents and users reach the fleet, taken from the settings or from
//! the servers' records.

pub use muster_state::record::ServerUrls as Urls;
use muster_state::{
    State,
    record::{ServerRecord, ServerStatus},
};

/// URL path prefix of discovery files. The cluster name follows it.
pub const DISCOVERY_PATH: &str = "/discovery/v1/clusters/";

/// The URL configuration from one server's settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UrlSettings {
    /// The server URLs that are set explicitly in this server's configuration. A non-empty list
    /// overrides the URLs that the servers advertise.
    pub configured: Urls,
    /// The URLs of this server's own listeners.
    pub own: Urls,
    /// The location of this server's HTTPS discovery files, if it serves them.
    pub discovery: Option<DiscoveryLocation>,
    /// The location of the network boot files.
    pub boot: BootLocation,
}

/// The location of the network boot files: the voters' HTTP listeners.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BootLocation {
    /// The configured network boot URLs (`http://HOST:PORT`). If empty, they are derived from the
    /// hosts of the enrolment URLs.
    pub configured: Vec<String>,
    /// The port of this server's HTTP listener.
    pub port: u16,
}

impl BootLocation {
    /// Returns the network boot URLs (`http://HOST:PORT`): the configured ones, or else one for
    /// each host in `enrolment`.
    pub fn urls(&self, enrolment: &[String]) -> Vec<String> {
        if !self.configured.is_empty() {
            return self.configured.clone();
        }
        let hosts =
            enrolment.iter().filter_map(|url| url.strip_prefix("https://")?.rsplit_once(':')).map(|(host, _)| host);
        hosts.map(|host| format!("http://{host}:{}", self.port)).collect()
    }
}

/// The location of a server's HTTPS discovery files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiscoveryLocation {
    /// The `https://HOST:PORT` base URL that machines use.
    pub url: String,
    /// Whether the listener presents a certificate from the fleet's CA, which is not in any
    /// machine's trust store.
    pub uses_fleet_ca: bool,
}

impl DiscoveryLocation {
    /// Returns the URL of `cluster`'s discovery file.
    pub fn file(&self, cluster: &str) -> String {
        format!("{}{DISCOVERY_PATH}{cluster}", self.url)
    }
}

impl UrlSettings {
    /// Returns the URLs at which clients reach the fleet. Configured URLs take precedence.
    /// Otherwise, returns the URLs of all voters, or of this server if there are none.
    ///
    /// `id` is this server's ID. Its URLs are read from its configuration, because those in the
    /// state may be outdated.
    pub fn urls(&self, state: &State, id: u64) -> Urls {
        Urls {
            enrolment: self.list(state, id, |urls| &urls.enrolment),
            nodes: self.list(state, id, |urls| &urls.nodes),
            users: self.user_urls(state, id),
        }
    }

    /// Returns only the user API URLs from [`UrlSettings::urls`].
    pub fn user_urls(&self, state: &State, id: u64) -> Vec<String> {
        self.list(state, id, |urls| &urls.users)
    }

    fn list(&self, state: &State, id: u64, of: fn(&Urls) -> &Vec<String>) -> Vec<String> {
        let (configured, own) = (of(&self.configured), of(&self.own));
        if !configured.is_empty() {
            return configured.clone();
        }
        let mut all: Vec<String> = Vec::new();
        let voters = state.servers.values().filter(|server| is_voter(state, server));
        let urls = voters.flat_map(|server| if server.id == id { own } else { of(&server.urls) });
        for url in urls {
            if !all.contains(url) {
                all.push(url.clone());
            }
        }
        if all.is_empty() { own.clone() } else { all }
    }

    /// Returns the `http://HOST:PORT` URLs from which network-booting machines fetch their agent.
    pub fn boot_urls(&self, state: &State, id: u64) -> Vec<String> {
        self.boot.urls(&self.urls(state, id).enrolment)
    }
}

/// Returns whether `server` is recorded as a voter and has received one of the fleet's data keys.
fn is_voter(state: &State, server: &ServerRecord) -> bool {
    server.approval_status == ServerStatus::Voter && state.holds_any_data_key(server.id)
}

#[cfg(test)]
mod tests {
    use muster_state::testing::{NOW_MS, mk_state};
    use muster_state::{
        Bytes, Digest,
        command::{RecordServer, RemoveServer},
    };

    use super::*;

    fn mk_urls(host: &str) -> Urls {
        let list = |port: u16| vec![format!("https://{host}:{port}")];
        Urls { enrolment: list(9443), nodes: list(9444), users: list(9445) }
    }

    fn record(state: &mut State, server: u64, host: &str) {
        let Urls { enrolment, nodes, users } = mk_urls(host);
        let start = RecordServer {
            server,
            key: Digest([0; 32]),
            sealing_key: Bytes(vec![1; 32]),
            address: format!("{host}:9446"),
            urls: Urls { enrolment, nodes, users },
            version: String::new(),
            knows: muster_state::version::newest(),
            generation: 1,
        };
        state.fleet.as_mut().unwrap().epochs.get_mut(&1).unwrap().insert(server, Bytes(vec![1]));
        state.apply_command(NOW_MS, start).unwrap();
    }

    #[test]
    fn urls_default_to_those_of_this_server_when_the_state_lists_no_servers() {
        let settings = UrlSettings { own: mk_urls("a"), ..UrlSettings::default() };
        assert_eq!(settings.urls(&mk_state(), 1), mk_urls("a"));
    }

    #[test]
    fn url_list_is_sorted_by_server_id_and_omits_removed_servers() {
        let (mut state, settings) = (mk_state(), UrlSettings { own: mk_urls("a"), ..UrlSettings::default() });
        for (server, host) in [(2, "b"), (1, "a"), (3, "c")] {
            record(&mut state, server, host);
        }
        let nodes = |state: &State| settings.urls(state, 1).nodes;
        assert_eq!(nodes(&state), ["https://a:9444", "https://b:9444", "https://c:9444"]);
        state.apply_command(NOW_MS, RemoveServer { server: 2, force: false, reason: String::new() }).unwrap();
        assert_eq!(nodes(&state), ["https://a:9444", "https://c:9444"]);
    }

    #[test]
    fn server_advertises_its_new_address_before_the_state_records_it() {
        let (mut state, settings) = (mk_state(), UrlSettings { own: mk_urls("new"), ..UrlSettings::default() });
        record(&mut state, 1, "old");
        record(&mut state, 2, "b");
        assert_eq!(settings.urls(&state, 1).users, ["https://new:9445", "https://b:9445"]);
        assert_eq!(settings.urls(&state, 2).users[0], "https://old:9445", "other servers use the recorded address");
    }

    #[test]
    fn boot_urls_use_the_hosts_of_the_enrolment_urls_by_default() {
        let enrolment = ["https://a:9443".to_owned(), "https://[2001:db8::1]:9443".to_owned()];
        let own = BootLocation { configured: Vec::new(), port: 9080 };
        assert_eq!(own.urls(&enrolment), ["http://a:9080", "http://[2001:db8::1]:9080"]);
        let configured = BootLocation { configured: vec!["http://boot:80".into()], ..own };
        assert_eq!(configured.urls(&enrolment), ["http://boot:80"]);
    }

    #[test]
    fn configuring_the_node_urls_does_not_change_the_user_urls() {
        let mut state = mk_state();
        record(&mut state, 1, "a");
        let configured = Urls { nodes: vec!["https://balancer:9444".into()], ..Urls::default() };
        let urls = UrlSettings { own: mk_urls("a"), configured, ..UrlSettings::default() }.urls(&state, 1);
        assert_eq!((urls.nodes, urls.users), (vec!["https://balancer:9444".to_owned()], mk_urls("a").users));
    }

    #[test]
    fn learner_urls_are_not_listed() {
        let mut state = mk_state();
        record(&mut state, 1, "a");
        record(&mut state, 2, "learner");
        state.servers.get_mut(&2).unwrap().approval_status = ServerStatus::Learner;
        let boot = BootLocation { configured: Vec::new(), port: 9080 };
        let settings = UrlSettings { own: mk_urls("a"), boot, ..UrlSettings::default() };
        assert_eq!(settings.urls(&state, 1), mk_urls("a"));
        assert_eq!(settings.boot_urls(&state, 1), ["http://a:9080"]);
    }
}
