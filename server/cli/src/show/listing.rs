//! Prints resource lists and watch updates in any output format.

use std::collections::BTreeMap;

use jiff::Timestamp;
use muster_proto::admin::v1::{Kind, put};
use serde::Serialize;

use crate::client::Session;
use crate::common_args::Format;
use crate::console::{Console, Document, Items, Table, json_line, plain, yaml};
use crate::exit::Failure;

/// Maximum number of suggested commands shown below a table, so that they do not push the table off
/// the screen.
const NEXT_SHOWN: usize = 8;

/// The minimum width of the cluster column in rows that are streamed one at a time.
const CLUSTER_WIDTH: u16 = 12;

/// Whether a table begins with each resource's cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum ClusterColumn {
    #[default]
    Hidden,
    Shown,
}

impl ClusterColumn {
    /// Returns `Shown` if the user has several clusters, and `--cluster` has not `chosen` one.
    ///
    /// # Errors
    /// Fails if the clusters cannot be listed.
    pub(crate) async fn of<T: Item>(session: &Session, chosen: Option<&str>, format: Format) -> Result<Self, Failure> {
        let may_be_needed = T::CLUSTER.is_some() && chosen.is_none() && matches!(format, Format::Table | Format::Wide);
        let is_needed = may_be_needed && Box::pin(session.has_several_clusters()).await?;
        Ok(if is_needed { Self::Shown } else { Self::Hidden })
    }

    fn add<T: Item>(self, mut table: Table, items: &[T]) -> Table {
        if let (Self::Shown, Some(cluster)) = (self, T::CLUSTER) {
            table.prepend_column("CLUSTER", CLUSTER_WIDTH, items.iter().map(cluster));
        }
        table
    }
}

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
    /// Returns the name of a resource's cluster. Set if the table can lack a column for it.
    const CLUSTER: Option<fn(&Self) -> &str> = None;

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

    /// Returns a line that explains the resource's status, if that needs attention. It is printed below the
    /// default table, which has no column for it.
    fn explanation(&self, _now: Timestamp) -> Option<String> {
        None
    }

    /// Returns the labels that selectors match against.
    fn labels(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }
}

/// Prints a list of resources. If `single` is set and there is exactly one resource, JSON and YAML
/// output omits the enclosing list.
pub(crate) fn show<T: Item>(items: &[T], single: bool, console: &mut Console) -> Result<(), Failure> {
    show_with(items, single, ClusterColumn::Hidden, console)
}

/// Prints a list like [`show`], for resources that may belong to several clusters.
pub(crate) fn show_with<T: Item>(
    items: &[T],
    single: bool,
    column: ClusterColumn,
    console: &mut Console,
) -> Result<(), Failure> {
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
            console.table(&column.add(table, items))?;
            print_explanations(items, console);
            print_next_steps(items, console);
            Ok(())
        }
    }
}

fn print_explanations<T: Item>(items: &[T], console: &mut Console) {
    let (now, is_default) = (console.now(), console.format == Format::Table);
    let all: Vec<String> = items.iter().filter(|_| is_default).filter_map(|item| item.explanation(now)).collect();
    all.iter().take(NEXT_SHOWN).for_each(|line| console.info(&plain(line)));
    if all.len() > NEXT_SHOWN {
        console.info(&format!("and {} more: see -o wide", all.len() - NEXT_SHOWN));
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
    column: ClusterColumn,
}

impl WatchPrinter {
    pub(crate) fn new(column: ClusterColumn) -> Self {
        Self { column, ..Self::default() }
    }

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
                let table = self.column.add(table, items);
                if std::mem::replace(&mut self.header, true) {
                    console.rows(&table)?
                } else {
                    console.table(&table)?
                }
                print_explanations(items, console);
                Ok(())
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
