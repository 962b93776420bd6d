//! The addresses at which machines, agents and operators reach the fleet: from the settings, or as
//! the servers have registered them.

pub use muster_state::record::ServerUrls as Urls;
use muster_state::{
    State,
    record::{ServerRecord, ServerStanding},
};

/// What stands before a cluster's name in the URL of its discovery file.
pub const DISCOVERY_PATH: &str = "/discovery/v1/clusters/";

/// What one server knows of it from its own settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UrlSettings {
    /// Lists from the settings, which override all others. If one is empty, the servers' own URLs
    /// are used.
    pub written: Urls,
    /// This server's own listeners.
    pub own: Urls,
    /// Where this server serves discovery files over HTTPS, if it does.
    pub discovery: Option<DiscoveryPlace>,
    /// Where machines that boot find their files.
    pub boot: BootPlace,
}

/// Where machines that boot find their files: the voters' HTTP listeners.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BootPlace {
    /// `http://HOST:PORT` of each; empty: the hosts where machines enrol, with this server's port.
    pub written: Vec<String>,
    /// The port of this server's HTTP listener.
    pub port: u16,
}

impl BootPlace {
    /// `http://HOST:PORT` of each server, where machines enrol at those URLs.
    pub fn urls(&self, enrolment: &[String]) -> Vec<String> {
        if !self.written.is_empty() {
            return self.written.clone();
        }
        let hosts =
            enrolment.iter().filter_map(|url| url.strip_prefix("https://")?.rsplit_once(':')).map(|(host, _)| host);
        hosts.map(|host| format!("http://{host}:{}", self.port)).collect()
    }
}

/// Where discovery files are served over HTTPS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiscoveryPlace {
    /// `https://HOST:PORT`, as machines reach it.
    pub url: String,
    /// It shows the fleet's own certificate, which no machine's trust store knows.
    pub of_fleet: bool,
}

impl DiscoveryPlace {
    /// Where the file of a cluster is.
    pub fn file(&self, cluster: &str) -> String {
        format!("{}{DISCOVERY_PATH}{cluster}", self.url)
    }
}

impl UrlSettings {
    /// Returns the lists from the settings, or else those of all voters in order of id, or else
    /// this server's. For this server, `id`, its current settings are used, since its registered
    /// addresses may be outdated.
    pub fn urls(&self, state: &State, id: u64) -> Urls {
        Urls {
            enrolment: self.list(state, id, |urls| &urls.enrolment),
            nodes: self.list(state, id, |urls| &urls.nodes),
            operators: self.operator_urls(state, id),
        }
    }

    /// The operators' list of [`UrlSettings::urls`] alone.
    pub fn operator_urls(&self, state: &State, id: u64) -> Vec<String> {
        self.list(state, id, |urls| &urls.operators)
    }

    fn list(&self, state: &State, id: u64, of: fn(&Urls) -> &Vec<String>) -> Vec<String> {
        let (written, own) = (of(&self.written), of(&self.own));
        if !written.is_empty() {
            return written.clone();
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

    /// Returns `http://HOST:PORT` of each place where booting machines fetch their agent.
    pub fn boot_urls(&self, state: &State, id: u64) -> Vec<String> {
        self.boot.urls(&self.urls(state, id).enrolment)
    }
}

/// Checks whether the server is a voter. One that is being promoted counts once it has the keys.
fn is_voter(state: &State, server: &ServerRecord) -> bool {
    server.standing == ServerStanding::Voter && state.holds_any_data_key(server.id)
}

#[cfg(test)]
mod tests {
    use muster_state::fixture::{NOW_MS, mk_state};
    use muster_state::{
        Bytes, Digest,
        command::{RecordServer, RemoveServer},
    };

    use super::*;

    fn mk_urls(host: &str) -> Urls {
        let list = |port: u16| vec![format!("https://{host}:{port}")];
        Urls { enrolment: list(9443), nodes: list(9444), operators: list(9445) }
    }

    fn record(state: &mut State, server: u64, host: &str) {
        let Urls { enrolment, nodes, operators } = mk_urls(host);
        let start = RecordServer {
            server,
            key: Digest([0; 32]),
            sealing_key: Bytes(vec![1; 32]),
            address: format!("{host}:9446"),
            urls: Urls { enrolment, nodes, operators },
            version: String::new(),
            knows: muster_state::version::newest(),
            generation: 1,
        };
        state.fleet.as_mut().unwrap().epochs.get_mut(&1).unwrap().insert(server, Bytes(vec![1]));
        state.apply_command(NOW_MS, start).unwrap();
    }

    #[test]
    fn before_any_server_has_told_of_itself_there_is_this_one() {
        let places = UrlSettings { own: mk_urls("a"), ..UrlSettings::default() };
        assert_eq!(places.urls(&mk_state(), 1), mk_urls("a"));
    }

    #[test]
    fn all_members_are_named_by_number_and_removed_ones_are_not() {
        let (mut state, places) = (mk_state(), UrlSettings { own: mk_urls("a"), ..UrlSettings::default() });
        for (server, host) in [(2, "b"), (1, "a"), (3, "c")] {
            record(&mut state, server, host);
        }
        let nodes = |state: &State| places.urls(state, 1).nodes;
        assert_eq!(nodes(&state), ["https://a:9444", "https://b:9444", "https://c:9444"]);
        state.apply_command(NOW_MS, RemoveServer { server: 2, force: false, reason: String::new() }).unwrap();
        assert_eq!(nodes(&state), ["https://a:9444", "https://c:9444"]);
    }

    #[test]
    fn a_server_whose_address_has_changed_is_named_by_the_new_one_at_once() {
        let (mut state, places) = (mk_state(), UrlSettings { own: mk_urls("new"), ..UrlSettings::default() });
        record(&mut state, 1, "old");
        record(&mut state, 2, "b");
        assert_eq!(places.urls(&state, 1).operators, ["https://new:9445", "https://b:9445"]);
        assert_eq!(places.urls(&state, 2).operators[0], "https://old:9445", "the others hear of it by the log");
    }

    #[test]
    fn boot_files_are_where_machines_enrol_unless_the_settings_say_else() {
        let enrolment = ["https://a:9443".to_owned(), "https://[2001:db8::1]:9443".to_owned()];
        let own = BootPlace { written: Vec::new(), port: 9080 };
        assert_eq!(own.urls(&enrolment), ["http://a:9080", "http://[2001:db8::1]:9080"]);
        let written = BootPlace { written: vec!["http://boot:80".into()], ..own };
        assert_eq!(written.urls(&enrolment), ["http://boot:80"]);
    }

    #[test]
    fn what_the_settings_write_out_stands_list_by_list() {
        let mut state = mk_state();
        record(&mut state, 1, "a");
        let written = Urls { nodes: vec!["https://balancer:9444".into()], ..Urls::default() };
        let urls = UrlSettings { own: mk_urls("a"), written, ..UrlSettings::default() }.urls(&state, 1);
        assert_eq!((urls.nodes, urls.operators), (vec!["https://balancer:9444".to_owned()], mk_urls("a").operators));
    }

    #[test]
    fn a_learner_is_in_no_list() {
        let mut state = mk_state();
        record(&mut state, 1, "a");
        record(&mut state, 2, "learner");
        state.servers.get_mut(&2).unwrap().standing = ServerStanding::Learner;
        let boot = BootPlace { written: Vec::new(), port: 9080 };
        let places = UrlSettings { own: mk_urls("a"), boot, ..UrlSettings::default() };
        assert_eq!(places.urls(&state, 1), mk_urls("a"));
        assert_eq!(places.boot_urls(&state, 1), ["http://a:9080"]);
    }
}
