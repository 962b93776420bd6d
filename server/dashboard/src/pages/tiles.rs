//! Renders the fleet as an HTML grid with one tile per machine.
//!
//! Refreshes are incremental. The response includes the state of every machine, but the HTML of
//! only those tiles that the browser lacks. `page.js` merges the response into the page.

use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, Mutex, PoisonError};

use maud::{Html, html};
use muster_cli::verdict::MachineState;

use super::View;
use crate::cache::Records;
use crate::racks::{Group, Tile, counts, groups};
use crate::table::Search;

/// Number of recently sent tile sets to remember for incremental refreshes. A browser that shows an
/// older set receives all tiles again.
const TILE_SETS_MAX: usize = 32;
/// Maximum number of machines for which tile links use full machine IDs. Larger fleets use ID
/// prefixes, which halves the page size.
const FULL_IDS_MAX: usize = 200;
/// Length of an ID prefix in a link.
pub(super) const SHORT_ID: usize = 8;
/// Available tile sizes including the gap, in CSS pixels on a phone. `page.css` has a class for
/// each.
const SIZES: [usize; 7] = [44, 28, 18, 12, 10, 8, 6];
/// Width and height available for the grid on a 390 x 844 pixel phone screen.
const PHONE_VIEWPORT: (usize, usize) = (358, 600);
/// The (horizontal, vertical) space in pixels that `page.css` adds around a group of tiles. The
/// vertical space includes the group's title.
const MARGIN: (usize, usize) = (6, 18);

/// The sets of machine tiles recently sent to browsers, kept so that a page refresh sends only new
/// tiles. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct SentTileSets {
    hasher: RandomState,
    pictures: Arc<Mutex<VecDeque<SentTileSet>>>,
}

/// A set of machine tiles that was sent to a browser: the set's name and a hash of each tile.
type SentTileSet = (String, Vec<u64>);

impl SentTileSets {
    /// Stores the tile hashes in `tiles` as a new set, and compares it with the previously sent set
    /// named `shown`.
    ///
    /// Returns the new set's name and, for each tile, its index in the previous set (`None` if the
    /// tile is new).
    fn compare(&self, tiles: Vec<u64>, shown: &str) -> (String, Vec<Option<usize>>) {
        let name = format!("{:x}", self.hasher.hash_one(&tiles));
        let mut all = self.pictures.lock().unwrap_or_else(PoisonError::into_inner);
        let before = all.iter().filter(|(own, _)| own == shown).flat_map(|(_, tiles)| tiles);
        let before: HashMap<u64, usize> = before.copied().zip(0..).collect();
        let positions = tiles.iter().map(|tile| before.get(tile).copied()).collect();
        all.retain(|(own, _)| *own != name);
        all.truncate(TILE_SETS_MAX - 1);
        all.push_front((name.clone(), tiles));
        (name, positions)
    }
}

/// Returns the `page.css` class for a tile in this state.
fn letter(state: MachineState) -> char {
    match state {
        MachineState::Ready => 'r',
        MachineState::Joining => 'j',
        MachineState::NeedsAttention => 'n',
        MachineState::Disconnection => 'a',
        MachineState::Denied => 'd',
    }
}

/// Returns the number of tiles per row for `group`, or `None` if the group is large enough to span
/// the page's full width.
fn columns(group: &Group) -> Option<usize> {
    [(64, 8), (160, 16)].into_iter().find(|(most, _)| group.tiles.len() <= *most).map(|(_, columns)| columns)
}

/// Returns the height in pixels of the tile grid in a mobile browser, for tiles of `size` pixels.
/// A group that does not fit into the current row starts a new one.
fn height(groups: &[Group], size: usize) -> usize {
    let (mut above, mut line, mut used) = (0, 0, 0);
    for group in groups {
        let columns = columns(group).unwrap_or(usize::MAX).min(PHONE_VIEWPORT.0 / size);
        if used + columns * size > PHONE_VIEWPORT.0 {
            (above, line, used) = (above + line, 0, 0);
        }
        used += columns * size + MARGIN.0;
        line = line.max(group.tiles.len().div_ceil(columns) * size + MARGIN.1);
    }
    above + line
}

/// Chooses a tile size, in pixels, so that the grid fits on a phone screen. Falls back to the
/// smallest size if none fits.
fn size(groups: &[Group]) -> usize {
    let fits = |size: &usize| height(groups, *size) <= if *size > 12 { PHONE_VIEWPORT.1 / 2 } else { PHONE_VIEWPORT.1 };
    SIZES.into_iter().find(fits).unwrap_or(6)
}

/// Shortens each tile's ID to its prefix if the fleet is large and the prefix is unique.
fn shorten_ids(records: &Records, groups: &mut [Group]) {
    if records.nodes.len() <= FULL_IDS_MAX {
        return;
    }
    let sorted: Vec<&str> = records.nodes.keys().filter_map(|id| id.get(..SHORT_ID)).collect();
    let shared: Vec<&str> = sorted.windows(2).filter(|pair| pair[0] == pair[1]).map(|pair| pair[0]).collect();
    for tile in groups.iter_mut().flat_map(|group| &mut group.tiles) {
        if tile.id.get(..SHORT_ID).is_some_and(|start| shared.binary_search(&start).is_err()) {
            tile.id.truncate(SHORT_ID);
        }
    }
}

/// Renders the tiles of all machines, or of the rack or pool selected by `search`.
pub(super) fn picture(view: &View<'_>, search: &Search) -> Html {
    let mut groups = groups(view, &view.verdict);
    let is_requested = |Group { search: own, .. }: &Group| match search {
        Search { rack: Some(_), .. } => own.rack == search.rack,
        Search { pool: Some(_), .. } => own.pool == search.pool && own.cluster == search.cluster,
        _ => false,
    };
    if groups.iter().any(is_requested) {
        groups.retain(is_requested);
    }
    shorten_ids(view, &mut groups);
    let (sent, tiles) = (&view.fleet_cache.sent, groups.iter().flat_map(|group| &group.tiles));
    let hashes = tiles.clone().map(|tile| sent.hasher.hash_one((&tile.id, &tile.name)));
    let (name, positions) = sent.compare(hashes.collect(), &view.page_request.picture);
    let mut positions = positions.into_iter();
    html! {
        section #tiles data-live data-picture=(name) class={ "size-" (size(&groups)) } aria-label="All machines, by rack or pool" {
            p.legend { @for (state, words) in counts(tiles) { span { i class=(letter(state)) {} (words) } " " } }
            div.racks { @for group in &groups { (rack(group, &mut positions)) } }
        }
    }
}

fn rack(group: &Group, positions: &mut impl Iterator<Item = Option<usize>>) -> Html {
    let tiles: Vec<(&Tile, Option<usize>)> = group.tiles.iter().zip(positions).collect();
    let runs = tiles.chunk_by(|(_, one), (_, next)| one.is_some_and(|one| *next == Some(one + 1)));
    let states: String = group.tiles.iter().map(|tile| letter(tile.state)).collect();
    let words: Vec<String> = counts(group.tiles.iter()).into_iter().map(|(_, words)| words).collect();
    let words = format!("{}: {}", group.title, words.join(", "));
    let link = serde_urlencoded::to_string(&group.search).unwrap_or_default();
    html! {
        div #{ "rack-" (link) } .rack .{ "of-" (columns(group).unwrap_or(0)) } .dark[states.contains('a')] {
            a href={ "/machines?" (link) } title=(words) aria-label=(words) { (group.title) }
            // For keyboard and screen reader users, the title links to a table of the same
            // machines.
            div.tiles aria-hidden="true" data-states=(states) {
                @for run in runs { @match run.first() {
                    Some((_, Some(from))) => { i data-from=(from) data-count=(run.len()) {} }
                    Some((tile, None)) => {
                        a class=(letter(tile.state)) tabindex="-1" href={ "/machine/" (tile.id) } title=(tile.name) {}
                    }
                    None => {}
                } }
            }
        }
    }
}
