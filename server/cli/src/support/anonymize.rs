//! Replaces names, addresses and serial numbers with pseudonyms. The same value always gets the
//! same pseudonym.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Write as _;
use std::net::IpAddr;

use muster_cluster::facts::Identifies;
use muster_cluster::{Facts, Selector};
use muster_proto::admin::v1::{Status, Token, User};

use super::secrets::{escape, redact, redact_pem};
use crate::client::address::{self, host_and_port};
use crate::console::plain;
use crate::doctor::Fleet;
use crate::doctor::host::HostInspection;
use crate::environment::Environment;
use crate::show;

/// Common words that are never replaced, even if a resource has such a name.
const ORDINARY: [&str; 10] =
    ["muster", "muster-user", "root", "worker", "control-plane", "localhost", "kubernetes", "etcd", "true", "false"];
/// Maximum number of segments, such as DNS labels or IPv6 groups, in a name or address that can be
/// anonymized.
const SEGMENTS_MAX: usize = 12;

/// The mapping from private values to their pseudonyms.
#[derive(Debug, Default)]
pub(super) struct Anonymizer {
    pseudonyms: HashMap<String, String>,
    counts: BTreeMap<&'static str, usize>,
}

impl Anonymizer {
    /// Registers the private names in `fleet` and `users`, such as cluster and node names, for
    /// replacement with pseudonyms.
    pub(super) fn learn(&mut self, fleet: &Fleet, users: &[User]) {
        for cluster in &fleet.clusters {
            let spec = show::spec(cluster);
            self.add("cluster", &spec.name);
            self.add_url(&spec.kubernetes.endpoint);
            let used = cluster.configuration.iter().flat_map(|it| it.former_endpoints.iter().chain([&it.endpoint]));
            used.for_each(|endpoint| self.add_url(endpoint));
            let names = spec.kubeadm.cluster["apiServer"]["certSANs"].as_array().into_iter().flatten();
            names.filter_map(|name| name.as_str()).for_each(|name| self.add_host(name));
            for pool in &spec.pools {
                self.add("pool", &pool.name);
                for node in &pool.nodes {
                    self.add("node", &node.name.to_string());
                    self.add("provider", &node.provider_id);
                    self.add_selector(&node.selector);
                    node.labels.values().for_each(|value| self.add("label", value));
                }
                self.add_selector(&pool.selector);
                self.add("serial", &pool.install.disk.serial);
                pool.labels.values().for_each(|value| self.add("label", value));
            }
        }
        for node in &fleet.nodes {
            self.add("node", &node.name);
            node.facts.iter().for_each(|facts| self.add_claims(facts.identities()));
            node.preflight.iter().for_each(|report| self.add_claims(report.identities()));
        }
        // Events may name nodes and clusters that no longer exist.
        for event in &fleet.events {
            self.add("node", &event.node_name);
            self.add("cluster", &event.cluster);
        }
        fleet.status.iter().for_each(|status| self.add_servers(status));
        fleet.probed.iter().for_each(|probed| self.add_url(&probed.url));
        let people = users.iter().filter(|user| !user.name.starts_with("server-"));
        people.for_each(|user| self.add("user", &user.name));
        let of_events = fleet.events.iter().map(|event| &event.user_reason).filter(|reason| !reason.is_empty());
        for reason in of_events.chain(fleet.nodes.iter().flat_map(|node| &node.user_reasons)) {
            // Register each form that the reason can take in text and JSON after secrets are
            // redacted.
            let json = serde_json::Value::from(reason.as_str()).to_string();
            for form in [reason, &plain(reason), &json] {
                self.add("reason", &redact(form));
            }
        }
    }

    /// Registers the node names and selector values in `tokens` for replacement with pseudonyms.
    pub(super) fn learn_tokens(&mut self, tokens: &[Token]) {
        for token in tokens {
            self.add("node", &token.node_name);
            self.add_selector(&Selector::from_terms(&token.selector).unwrap_or_default());
        }
    }

    /// Registers the values in a machine selector as private. They may identify a machine that has
    /// not enrolled yet and so appears nowhere else.
    fn add_selector(&mut self, selector: &Selector) {
        let Selector { hostname, uuid, serial, board_serial, asset, labels, .. } = selector.clone();
        self.add_claims(Facts { hostname, uuid, serial, board_serial, asset, labels, ..Facts::default() }.identities());
    }

    /// Registers the names of this host and the current user for replacement with pseudonyms.
    pub(super) fn learn_host(&mut self, inspection: &HostInspection, environment: &Environment) {
        self.add_host(&rustix::system::uname().nodename().to_string_lossy());
        if let HostInspection::Server(host) = inspection {
            self.add_host(&host.advertised);
        }
        let user = environment.home.as_ref().and_then(|home| home.file_name());
        self.add("user", &user.unwrap_or_default().to_string_lossy());
    }

    fn add_claims<'a>(&mut self, claims: impl Iterator<Item = (Identifies, &'a str)>) {
        for (identifies, claim) in claims.filter(|(identifies, _)| *identifies != Identifies::No) {
            // Register each form that the value can take in text and JSON.
            for form in [claim, &plain(claim), serde_json::Value::from(claim).to_string().trim_matches('"')] {
                match identifies {
                    Identifies::As(kind) => self.add(kind, form),
                    _ => self.add_host(form),
                }
            }
        }
    }

    fn add_servers(&mut self, status: &Status) {
        for server in &status.servers {
            let urls = [&server.enrolment_urls, &server.node_urls, &server.user_urls];
            urls.into_iter().flatten().for_each(|url| self.add_url(url));
            self.add_url(&server.address);
        }
    }

    fn add_url(&mut self, url: &str) {
        if let Ok(uri) = address::parse(url) {
            self.add_host(host_and_port(&uri).0);
        }
    }

    /// Registers a host name and its parent domains for replacement with pseudonyms.
    fn add_host(&mut self, host: &str) {
        if host.parse::<IpAddr>().is_ok() {
            return;
        }
        self.add("host", host);
        let mut rest = host;
        while let Some((_, domain)) = rest.split_once('.') {
            if domain.contains('.') {
                self.add("domain", domain);
            }
            rest = domain;
        }
    }

    fn add(&mut self, kind: &'static str, name: &str) {
        // Machines can report any name, and replacing bare punctuation would destroy the text.
        let name = name.trim_matches(|c| !is_letter(c));
        let is_number = name.len() < 4 && name.bytes().all(|byte| byte.is_ascii_digit());
        if !name.is_empty() && !is_number && !ORDINARY.contains(&name) && !self.pseudonyms.contains_key(name) {
            self.make(kind, name);
        }
    }

    fn make(&mut self, kind: &'static str, name: &str) -> String {
        let count = self.counts.entry(kind).or_default();
        *count += 1;
        let pseudonym = format!("{kind}-{count}");
        self.pseudonyms.insert(name.to_owned(), pseudonym.clone());
        pseudonym
    }

    /// Replaces private values in `text` with pseudonyms, and removes certificates because they
    /// contain names.
    pub(super) fn anonymize(&mut self, text: &str) -> String {
        let mut text = redact_pem(text, "CERTIFICATE");
        // Replace names with unusual characters, such as serial numbers, first. Ordinary words are
        // matched below.
        let odd = |name: &&String| name.contains(|c: char| !is_part(c));
        let mut odd: Vec<String> = self.pseudonyms.keys().filter(odd).cloned().collect();
        odd.sort_by_key(|name| std::cmp::Reverse(name.len()));
        for name in odd {
            text = replace_whole(&text, &name, &self.pseudonyms[&name]);
        }
        let mut out = String::with_capacity(text.len());
        let mut rest = text.as_str();
        while let Some(start) = rest.find(is_letter) {
            let (before, from) = rest.split_at(start);
            out.push_str(before);
            if let Some((letter, after)) = escape(before, from) {
                out.push_str(letter);
                rest = after;
                continue;
            }
            let (found, length) = self.longest(from);
            out.push_str(found.as_deref().unwrap_or(&from[..length]));
            rest = &from[length..];
        }
        out.push_str(rest);
        out
    }

    /// Finds the longest private name at the start of `text`, and returns its pseudonym and the
    /// name's length. If there is none, returns `None` and the length of the first word.
    fn longest(&mut self, text: &str) -> (Option<String>, usize) {
        let mut ends = Vec::new();
        let mut inside = false;
        for (at, c) in text.char_indices() {
            if inside && !is_letter(c) {
                ends.push(at);
            }
            inside = is_letter(c);
            if !is_part(c) || ends.len() == SEGMENTS_MAX {
                break;
            }
        }
        if inside {
            ends.push(text.len());
        }
        for end in ends.iter().rev() {
            if let Some(pseudonym) = self.pseudonym_for(&text[..*end]) {
                return (Some(pseudonym), *end);
            }
        }
        (None, ends.first().copied().unwrap_or(text.len()))
    }

    fn pseudonym_for(&mut self, word: &str) -> Option<String> {
        if let Some(known) = self.pseudonyms.get(word) {
            return Some(known.clone());
        }
        let kind = kind_of(word)?;
        Some(self.make(kind, word))
    }

    /// Lists each pseudonym with its original value, one per line.
    pub(super) fn legend(&self) -> String {
        let mut lines: Vec<_> = self.pseudonyms.iter().map(|(name, pseudonym)| (pseudonym, name)).collect();
        lines.sort_by_key(|(pseudonym, _)| (pseudonym.len(), *pseudonym));
        lines.iter().fold(String::new(), |mut text, (pseudonym, name)| {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "{pseudonym} = {}", plain(name));
            text
        })
    }
}

/// Replaces `name` with its pseudonym wherever it is not part of a longer word.
fn replace_whole(text: &str, name: &str, pseudonym: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut done = 0;
    for (at, _) in text.match_indices(name) {
        let (before, end) = (&text[..at], at + name.len());
        let continues = before.char_indices().next_back().is_some_and(|(last, c)| {
            let (head, letter) = before.split_at(last);
            is_letter(c) && escape(head, letter).is_none()
        });
        if !continues && !text[end..].starts_with(is_letter) {
            out.push_str(&text[done..at]);
            out.push_str(pseudonym);
            done = end;
        }
    }
    out.push_str(&text[done..]);
    out
}

fn is_letter(c: char) -> bool {
    c.is_alphanumeric()
}

fn is_part(c: char) -> bool {
    is_letter(c) || matches!(c, '-' | '.' | ':' | '_')
}

/// Recognizes IP addresses, MAC addresses and UUIDs by their format. Loopback addresses are not
/// considered private.
fn kind_of(word: &str) -> Option<&'static str> {
    let groups = |separator: char, lengths: &[usize]| {
        let mut parts = word.split(separator);
        let fit = lengths.iter().all(|length| {
            parts.next().is_some_and(|part| part.len() == *length && part.bytes().all(|byte| byte.is_ascii_hexdigit()))
        });
        fit && parts.next().is_none()
    };
    if groups(':', &[2; 6]) || groups('-', &[2; 6]) {
        return Some("mac");
    }
    if groups('-', &[8, 4, 4, 4, 12]) {
        return Some("uuid");
    }
    let address: IpAddr = word.parse().ok()?;
    (!address.is_loopback() && !address.is_unspecified()).then_some("address")
}

#[cfg(test)]
mod tests {
    use muster_proto::admin::v1::{Event, Node};

    use super::*;

    #[test]
    fn same_value_always_gets_same_pseudonym() {
        let facts = Facts {
            hostname: "n7.rack2.example.org".into(),
            serial: "CN 7/1.3".into(),
            labels: [("site".to_owned(), "frankfurt".to_owned())].into(),
            ..Facts::default()
        };
        let node = Node { name: "cp-1".into(), facts: Some(facts.into()), ..Node::default() };
        let gone = Event { node_name: "cp-9".into(), ..Event::default() };
        let mut names = Anonymizer::default();
        names.learn(&Fleet { nodes: vec![node], events: vec![gone], ..Fleet::default() }, &[]);
        for (text, hidden) in [
            ("cp-1: etcd-cp-1 at 192.0.2.7:2379.", "node-1: etcd-node-1 at address-1:2379."),
            ("\"192.0.2.7\" [2001:db8::1]:9443 127.0.0.1", "\"address-1\" [address-2]:9443 127.0.0.1"),
            ("n7.rack2.example.org n8.rack2.example.org", "host-1 n8.domain-1"),
            ("52:54:00:12:34:56 at 07:13:51, cp-12, cp-9", "mac-1 at 07:13:51, cp-12, node-2"),
            ("\"a\\ncp-1\\\\cp-1\"", "\"a\\nnode-1\\\\node-1\""),
            ("serial CN 7/1.3, site=frankfurt", "serial serial-1, site=label-1"),
            ("4c4c4544-0042-3510-8058-b7c04f313233", "uuid-1"),
            ("v1.36.2 worker 2026-12-22T07:13:51.123Z é", "v1.36.2 worker 2026-12-22T07:13:51.123Z é"),
        ] {
            assert_eq!(names.anonymize(text), hidden);
        }
        assert!(names.legend().contains("node-1 = cp-1\n"), "{}", names.legend());
    }

    #[test]
    fn hardware_identifiers_are_anonymized_in_text_and_json() {
        let facts = Facts {
            uuid: "secret7".into(),
            asset: "secret\u{7}\"8".into(),
            macs: vec!["secret9".into()],
            product: "PowerEdge".into(),
            ..Facts::default()
        };
        let rows: Vec<String> = facts.rows().iter().map(|(_, value)| plain(value)).collect();
        let text = format!("{} {}", rows.join(" "), serde_json::json!(facts));
        let mut names = Anonymizer::default();
        let nodes = vec![Node { facts: Some(facts.into()), ..Node::default() }];
        names.learn(&Fleet { nodes, ..Fleet::default() }, &[]);
        let hidden = names.anonymize(&text);
        assert!(!hidden.contains("secret") && hidden.contains("PowerEdge"), "{hidden}");
    }

    #[test]
    fn host_name_with_special_characters_does_not_prevent_anonymizing_other_names() {
        let named = |name: &str, hostname: &str| Node {
            name: name.into(),
            facts: Some(Facts { hostname: hostname.into(), ..Facts::default() }.into()),
            ..Node::default()
        };
        for strange in ["\"", "", "-", "1\"", " ,", "\\n", "p-1\"", ": \"c"] {
            let mut names = Anonymizer::default();
            let nodes = vec![named("cp-1", "rack7.example.org"), named("", strange)];
            names.learn(&Fleet { nodes, ..Fleet::default() }, &[]);
            let hidden = names.anonymize(r#"{"name": "cp-1", "host": "rack7.example.org", "text": "a\ncp-1"}"#);
            assert!(!hidden.contains("cp-1") && !hidden.contains("rack7"), "{strange:?}: {hidden}");
        }
    }
}
