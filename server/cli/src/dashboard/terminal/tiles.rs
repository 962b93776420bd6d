//! The tile view in the terminal. If there are more machines than cells, one cell represents
//! several adjacent machines and shows the worst state among them.

use ratatui::crossterm::event::KeyCode;
use ratatui::style::{Color, Style};
use ratatui::text::{Line, Span};

use super::text::{Palette, QUIET, SELECTED, STRONG, cut, cut_middle, width};
use crate::dashboard::cache::Records;
use crate::dashboard::racks::{Group, STATES, Tile, counts, groups};
use crate::verdict::{MachineState, Verdict};

/// Maximum width of a group title.
const TITLE_MAX: usize = 14;
/// Maximum number of machines that one terminal cell may represent while group titles are shown.
/// Beyond this, the titles are omitted to make room.
const TITLED_MAX: usize = 8;

/// The tile groups as of the last [`Tiles::refresh`], and the selected cell.
#[derive(Default)]
pub(super) struct Tiles {
    groups: Vec<Group>,
    /// The terminal cells of the tile view, as they were last drawn.
    cells: Vec<Cell>,
    /// ID of a machine in the selected cell.
    chosen: String,
}

struct Cell {
    x: usize,
    y: usize,
    /// The group title drawn before this cell.
    title: Option<String>,
    /// The machines that this cell represents, as an index range into the concatenated tiles of all
    /// groups.
    tiles: std::ops::Range<usize>,
}

/// Returns the symbol for a state. Each state has a distinct shape, so that the view works without
/// colour.
fn state_symbol(state: MachineState, palette: Palette) -> Span<'static> {
    let (mark, colour) = match state {
        MachineState::Ready => ("■", Color::Green),
        MachineState::Joining => ("▸", Color::Blue),
        MachineState::NeedsAttention => ("?", Color::Yellow),
        MachineState::Disconnection => ("✕", Color::Red),
        MachineState::Denied => ("·", Color::DarkGray),
    };
    Span::styled(mark, palette.colour(colour))
}

/// Lays out the cells in lines of `max_width` columns, with each group preceded by its title.
/// `each` is the number of machines per cell.
fn lay_out_with_titles(groups: &[Group], each: usize, max_width: usize) -> Vec<Cell> {
    // Give all rack titles the same width, so that racks line up in columns.
    let racks = groups.iter().filter(|group| group.search.rack.is_some());
    let of_racks = racks.map(|group| width(&group.title)).max().unwrap_or(0);
    let (mut cells, mut x, mut y, mut first) = (Vec::new(), 0, 0, 0);
    for group in groups {
        let titles = width(&group.title).max(of_racks).min(TITLE_MAX) + 1;
        let end = first + group.tiles.len();
        if x > 0 && x + titles + group.tiles.len().div_ceil(each) > max_width {
            (x, y) = (0, y + 1);
        }
        x += titles;
        for from in (first..end).step_by(each) {
            if x >= max_width {
                (x, y) = (titles, y + 1);
            }
            let title = (from == first).then(|| cut_middle(&group.title, titles - 1) + " ");
            cells.push(Cell { x, y, title, tiles: from..end.min(from + each) });
            x += 1;
        }
        (x, first) = (x + 2, end);
    }
    cells
}

/// Lays out the cells to fit `max_width` columns and `height` lines. Also returns the number of machines
/// per cell.
fn lay_out(groups: &[Group], max_width: usize, height: usize) -> (Vec<Cell>, usize) {
    let (all, max_width) = (groups.iter().map(|group| group.tiles.len()).sum::<usize>(), max_width.max(1));
    let least = all.div_ceil(max_width * height.max(1)).max(1);
    let with_titles = (least..=TITLED_MAX).map(|each| (lay_out_with_titles(groups, each, max_width), each));
    let fits = |(cells, _): &(Vec<Cell>, usize)| cells.iter().all(|cell| cell.y < height && cell.x < max_width);
    with_titles.into_iter().find(fits).unwrap_or_else(|| {
        let cell = |(at, from): (usize, usize)| Cell {
            x: at % max_width,
            y: at / max_width,
            title: None,
            tiles: from..all.min(from + least),
        };
        ((0..all).step_by(least).enumerate().map(cell).collect(), least)
    })
}

impl Tiles {
    pub(super) fn refresh(&mut self, records: &Records, verdict: &Verdict) {
        self.groups = groups(records, verdict);
    }

    fn all(&self) -> Vec<(&Group, &Tile)> {
        self.groups.iter().flat_map(|group| group.tiles.iter().map(move |tile| (group, tile))).collect()
    }

    fn chosen_cell(&self, all: &[(&Group, &Tile)]) -> usize {
        let position = all.iter().position(|(_, tile)| tile.id == self.chosen).unwrap_or(0);
        self.cells.iter().position(|cell| cell.tiles.contains(&position)).unwrap_or(0)
    }

    /// Returns the ID of the machine with the worst state in the selected cell.
    pub(super) fn machine(&self) -> Option<&str> {
        let all = self.all();
        worst(&all, self.cells.get(self.chosen_cell(&all))?).map(|(_, tile)| tile.id.as_str())
    }

    /// Moves the selection according to `key`. Returns `false` if the key is not handled.
    pub(super) fn press(&mut self, key: KeyCode) -> bool {
        let all = self.all();
        let at = self.chosen_cell(&all);
        let Some(here) = self.cells.get(at) else { return false };
        let nearest =
            |y: usize| self.cells.iter().filter(|cell| cell.y == y).min_by_key(|cell| cell.x.abs_diff(here.x));
        let is_unhealthy = |cell: &&Cell| worst(&all, cell).is_some_and(|(_, tile)| tile.state < MachineState::Joining);
        let next = match key {
            KeyCode::Left | KeyCode::Char('h') => self.cells.get(at.saturating_sub(1)),
            KeyCode::Right | KeyCode::Char('l') => self.cells.get(at + 1),
            KeyCode::Up | KeyCode::Char('k') => nearest(here.y.saturating_sub(1)),
            KeyCode::Down | KeyCode::Char('j') => nearest(here.y + 1),
            KeyCode::Char(' ') => self.cells.iter().cycle().skip(at + 1).take(self.cells.len()).find(is_unhealthy),
            _ => return false,
        };
        if let Some(id) = next.and_then(|cell| worst(&all, cell)).map(|(_, tile)| tile.id.clone()) {
            self.chosen = id;
        }
        true
    }

    /// Renders the legend and the machine tiles in at most `height` lines. If `chooses` is set,
    /// also highlights the selected cell and names one of its machines on an extra line.
    pub(super) fn lines(
        &mut self,
        palette: Palette,
        (max_width, height): (usize, usize),
        chooses: bool,
    ) -> Vec<Line<'static>> {
        let each;
        (self.cells, each) = lay_out(&self.groups, max_width, height.saturating_sub(if chooses { 2 } else { 1 }));
        let all = self.all();
        let chosen = chooses.then(|| self.chosen_cell(&all));
        let mut legend = Line::default();
        for (state, words) in counts(all.iter().map(|(_, tile)| *tile)) {
            legend.extend([state_symbol(state, palette), Span::raw(format!(" {words}  "))]);
        }
        if each > 1 {
            legend.push_span(Span::styled(format!("cell: worst of {each}"), QUIET));
        }
        let (mut lines, mut used) = (vec![legend], 0);
        for (number, cell) in self.cells.iter().enumerate() {
            if lines.len() < cell.y + 2 {
                lines.push(Line::default());
                used = 0;
            }
            let (Some(line), Some((_, tile))) = (lines.last_mut(), worst(&all, cell)) else { continue };
            let title = cell.title.as_deref().unwrap_or_default();
            if cell.x > used {
                let gap = " ".repeat((cell.x - used).saturating_sub(width(title)));
                line.push_span(Span::styled(gap + title, QUIET));
            }
            let mark = if chosen == Some(number) { SELECTED } else { Style::new() };
            line.push_span(state_symbol(tile.state, palette).patch_style(mark));
            used = cell.x + 1;
        }
        if let Some((group, tile)) = chosen.and_then(|at| worst(&all, self.cells.get(at)?)) {
            let state = STATES.iter().find(|(state, _)| *state == tile.state).map_or("", |(_, word)| word);
            lines.push(Line::styled(cut(&format!("{} in {}: {state}", tile.name, group.title), max_width), STRONG));
        }
        lines
    }
}

fn worst<'a>(all: &[(&'a Group, &'a Tile)], cell: &Cell) -> Option<(&'a Group, &'a Tile)> {
    all.get(cell.tiles.clone())?.iter().copied().min_by_key(|(_, tile)| tile.state)
}
