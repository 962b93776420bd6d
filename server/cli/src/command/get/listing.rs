//! Prints resource lists and watch updates in any output format.

use std::collections::BTreeMap;

use jiff::Timestamp;
use muster_model::Facts;
use muster_proto::admin::v1::{Cluster, ClusterLock, EtcdSnapshot, Event, Job, Kind, Node, Server, Token, put};
use serde::Serialize;

use crate::args::Format;
use crate::console::{Console, Document, Items, Table, json_line, plain, yaml};
use crate::exit::Failure;
use crate::show::{self, PoolItem};

/// Maximum number of suggested commands shown below a table, so that they do not push the table off
/// the screen.
const NEXT_SHOWN: usize = 8;

/// A resource that `muster get` can list.
pub(crate) trait Item: Serialize + Clone {
    /// The value of the `kind` field in JSON and YAML output. Empty for resources that have a
    /// `kind` field of their own.
    const KIND: &'static str;
    /// The `kind` of a list of this resource in JSON and YAML output.
    const LIST: &'static str;
    /// Minimum column widths for rows that are streamed one at a time.
    const WIDTHS: &'static [u16] = &[12, 12, 14, 12, 12, 12, 6, 6];
    /// The resource kind to request from the `Watch` RPC. Unspecified for events, which have their
    /// own stream.
    const WATCHED: Kind = Kind::Unspecified;

    /// Extracts the resources of this type from an item of the `Watch` stream. One item can yield
    /// several, such as the pools of a cluster.
    fn of(_: put::Item) -> Vec<Self> {
        Vec::new()
    }

    /// Returns the resource's `kind/id`.
    fn name(&self) -> String;

    /// Returns the display name: `kind/name` if the resource has a name in addition to its ID.
    fn label(&self) -> String {
        self.name()
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table;

    /// Returns a command that the user could run next for this resource, or an empty string.
    fn next(&self) -> &str {
        ""
    }

    /// Checks whether `muster node approve --all` applies to this resource.
    fn is_new_machine(&self) -> bool {
        false
    }

    /// Returns a note for the user about this resource, if any. It is printed below the table, next
    /// to any suggested command.
    fn note(&self) -> Option<String> {
        None
    }

    /// Returns the labels that selectors match against.
    fn labels(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }
}

impl Item for Node {
    const KIND: &'static str = "Node";
    const LIST: &'static str = "NodeList";
    const WIDTHS: &'static [u16] = &[16, 13, 21, 5, 7, 8];
    const WATCHED: Kind = Kind::Node;

    fn of(item: put::Item) -> Vec<Self> {
        if let put::Item::Node(one) = item { vec![one] } else { Vec::new() }
    }

    fn name(&self) -> String {
        show::node_name(self)
    }

    fn label(&self) -> String {
        format!("node/{}", show::label(self))
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        show::node_table(items, wide, now)
    }

    fn next(&self) -> &str {
        &self.next
    }

    fn is_new_machine(&self) -> bool {
        self.offer.is_some() && !self.has_duplicate_hardware && self.restorable_name.is_empty()
    }

    fn note(&self) -> Option<String> {
        let is_special = |facts: &Facts| !facts.refused_token.is_empty() || !facts.was_node.is_empty();
        let is_due =
            self.has_duplicate_hardware || self.next.is_empty() || self.facts.as_deref().is_some_and(is_special);
        let lacks_name = !self.pool.is_empty() && self.offer.as_ref().is_some_and(|offer| !offer.note.is_empty());
        let is_due = is_due || self.has_caveat || lacks_name || self.matches_removed_node;
        (is_due && !self.from.is_empty()).then(|| format!("{}: {}", self.id, self.message))
    }

    /// Returns the labels that the machine reports.
    fn labels(&self) -> BTreeMap<String, String> {
        self.facts.as_ref().map(|facts| facts.labels.clone()).unwrap_or_default()
    }
}

impl Item for Cluster {
    const KIND: &'static str = "Cluster";
    const LIST: &'static str = "ClusterList";
    const WIDTHS: &'static [u16] = &[16, 8, 24, 14, 7, 5];
    const WATCHED: Kind = Kind::Cluster;

    fn of(item: put::Item) -> Vec<Self> {
        if let put::Item::Cluster(one) = item { vec![one] } else { Vec::new() }
    }

    fn name(&self) -> String {
        format!("cluster/{}", show::cluster_name(self))
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        show::cluster_table(items, wide, now)
    }
}

impl Item for PoolItem {
    const KIND: &'static str = "Pool";
    const LIST: &'static str = "PoolList";
    const WATCHED: Kind = Kind::Cluster;

    fn of(item: put::Item) -> Vec<Self> {
        if let put::Item::Cluster(one) = item { Self::of_clusters(&[one]) } else { Vec::new() }
    }

    fn name(&self) -> String {
        PoolItem::name(self)
    }

    fn table(items: &[Self], wide: bool, _: Timestamp) -> Table {
        show::pool_table(items, wide)
    }

    fn labels(&self) -> BTreeMap<String, String> {
        self.pool().labels.clone()
    }
}

impl Item for Token {
    const KIND: &'static str = "";
    const LIST: &'static str = "TokenList";
    const WATCHED: Kind = Kind::Token;

    fn of(item: put::Item) -> Vec<Self> {
        if let put::Item::Token(one) = item { vec![one] } else { Vec::new() }
    }

    fn name(&self) -> String {
        format!("token/{}", self.id)
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        show::token_table(items, wide, now)
    }

    /// Returns the labels that a machine must report to use the token.
    fn labels(&self) -> BTreeMap<String, String> {
        muster_model::Selector::from_terms(&self.selector).map(|selector| selector.labels).unwrap_or_default()
    }
}

impl Item for ClusterLock {
    const KIND: &'static str = "";
    const LIST: &'static str = "LockList";
    const WATCHED: Kind = Kind::Lock;

    fn of(item: put::Item) -> Vec<Self> {
        if let put::Item::Lock(one) = item { vec![one] } else { Vec::new() }
    }

    fn name(&self) -> String {
        format!("lock/{}/{}", self.cluster, self.kind)
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        show::lock_table(items, wide, now)
    }
}

impl Item for Job {
    const KIND: &'static str = "";
    const LIST: &'static str = "JobList";

    fn name(&self) -> String {
        format!("job/{}", self.id)
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        show::job_table(items, wide, now)
    }
}

impl Item for EtcdSnapshot {
    const KIND: &'static str = "EtcdSnapshot";
    const LIST: &'static str = "EtcdSnapshotList";

    fn name(&self) -> String {
        format!("snapshot/{}", self.number)
    }

    fn table(items: &[Self], _: bool, now: Timestamp) -> Table {
        show::snapshot_table(items, now)
    }
}

impl Item for Server {
    const KIND: &'static str = "Server";
    const LIST: &'static str = "ServerList";
    const WIDTHS: &'static [u16] = &[4, 20, 11, 7, 6, 8, 7, 7];
    const WATCHED: Kind = Kind::Server;

    fn of(item: put::Item) -> Vec<Self> {
        if let put::Item::Server(one) = item { vec![one] } else { Vec::new() }
    }

    fn name(&self) -> String {
        show::server_name(self)
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        show::server_table(items, wide, now)
    }

    fn next(&self) -> &str {
        &self.next
    }
}

impl Item for Event {
    const KIND: &'static str = "Event";
    const LIST: &'static str = "EventList";
    const WIDTHS: &'static [u16] = &[6, 7, 22, 16];

    fn name(&self) -> String {
        format!("event/{}", self.sequence)
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        show::event_table(items, wide, now)
    }
}

/// Prints a list of resources. If `single` is set and there is exactly one resource, JSON and YAML
/// output omits the enclosing list.
pub(crate) fn show<T: Item>(items: &[T], single: bool, console: &mut Console) -> Result<(), Failure> {
    match (console.format, items) {
        (Format::Json | Format::Yaml, [only]) if single && !T::KIND.is_empty() => {
            console.document(&Document::new(T::KIND, only))
        }
        (Format::Json | Format::Yaml, _) => console.document(&Document::new(T::LIST, &Items { items })),
        (Format::Name, _) => items.iter().try_for_each(|item| console.data(&item.name())),
        (Format::Table | Format::Wide, []) => {
            console.info("nothing found");
            Ok(())
        }
        (Format::Table | Format::Wide, _) => {
            let table = T::table(items, console.format == Format::Wide, console.now());
            console.table(&table)?;
            print_next_steps(items, console);
            Ok(())
        }
    }
}

/// Prints a note or a suggested command for each resource that needs the user's attention.
fn print_next_steps<T: Item>(items: &[T], console: &mut Console) {
    items.iter().filter_map(Item::note).take(NEXT_SHOWN).for_each(|note| console.info(&plain(&note)));
    let commands: Vec<&str> = items.iter().map(Item::next).filter(|next| !next.is_empty()).collect();
    if commands.is_empty() {
        return;
    }
    console.info("Next:");
    commands.iter().take(NEXT_SHOWN).for_each(|command| console.info(&format!("  {}", plain(command))));
    if commands.len() > NEXT_SHOWN {
        console.info(&format!("  and {} more: see the `next` field in -o json", commands.len() - NEXT_SHOWN));
    }
    if items.iter().filter(|item| item.is_new_machine()).count() > 1 {
        console.info(
            "To approve several with one confirmation: muster node approve ID ID … --role control-plane, and for \
             the rest: muster node approve --all --role worker",
        );
    }
}

/// A printer for `muster get --watch`. It prints each changed resource as a table row under a
/// single header, or as a separate JSON or YAML document.
#[derive(Debug, Default)]
pub(crate) struct WatchPrinter {
    /// The text last printed for each resource. Used to avoid printing unchanged resources again
    /// after the watch reconnects.
    printed: BTreeMap<String, String>,
    header: bool,
}

impl WatchPrinter {
    /// Prints the items that changed since they were last printed.
    pub(crate) fn changes<T: Item>(&mut self, items: &[T], console: &mut Console) -> Result<(), Failure> {
        let mut changed = Vec::new();
        for item in items {
            let text = text_of(item, console.format)?;
            if self.printed.get(&item.name()) != Some(&text) {
                self.printed.insert(item.name(), text);
                changed.push(item.clone());
            }
        }
        if changed.is_empty() { Ok(()) } else { self.print(&changed, console) }
    }

    /// Drops the cached text of a removed resource.
    pub(crate) fn forget(&mut self, name: &str) {
        self.printed.remove(name);
    }

    /// Prints `items` unconditionally, without checking whether they changed since they were last
    /// printed.
    pub(crate) fn print<T: Item>(&mut self, items: &[T], console: &mut Console) -> Result<(), Failure> {
        match console.format {
            Format::Json | Format::Yaml => {
                items.iter().try_for_each(|item| text_of(item, console.format).and_then(|text| console.data(&text)))
            }
            Format::Name => items.iter().try_for_each(|item| console.data(&item.name())),
            Format::Table | Format::Wide => {
                let table = T::table(items, console.format == Format::Wide, console.now()).with_widths(T::WIDTHS);
                if std::mem::replace(&mut self.header, true) { console.rows(&table) } else { console.table(&table) }
            }
        }
    }
}

/// Serialises one resource as a JSON line or a YAML document.
fn text_of<T: Item>(item: &T, format: Format) -> Result<String, Failure> {
    let items = Items { items: std::slice::from_ref(item) };
    match (format, T::KIND) {
        (Format::Yaml, "") => Ok(format!("---\n{}", yaml(&Document::new(T::LIST, &items))?)),
        (Format::Yaml, kind) => Ok(format!("---\n{}", yaml(&Document::new(kind, item))?)),
        (_, "") => json_line(&Document::new(T::LIST, &items)),
        (_, kind) => json_line(&Document::new(kind, item)),
    }
}
