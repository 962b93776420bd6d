//! The terminal dashboard's UI state and key handling. It can be tested without a fleet or a
//! terminal.

mod draw;

use muster_proto::admin::v1::Node;
use ratatui::crossterm::event::{Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers};

use super::list::List;
use super::text::{Palette, Scroll};
use super::tiles::Tiles;
use super::{fleet, machine};
use crate::dashboard::actions::ActionOutcome;
use crate::dashboard::cache::Records;
use crate::dashboard::machines::Search;
use crate::dashboard::timeline::{RowAlignment, TimelineChart};
use crate::exit::Failure;
use crate::verdict::Verdict;

/// Maximum number of rows in the timeline chart. With more machines, a sample is shown.
const ROWS_MAX: usize = 40;

/// A page of the terminal dashboard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PageKind {
    Fleet,
    Time,
    Access,
    Tiles,
    Machine,
    Log,
    Problems,
}

const TABS: [(PageKind, &str); 4] =
    [(PageKind::Fleet, "Fleet"), (PageKind::Time, "Time"), (PageKind::Access, "Access"), (PageKind::Tiles, "Tiles")];

/// A request, triggered by a key, that the event loop must handle.
pub(super) enum ScreenRequest {
    End,
    /// Suspend the process and return the terminal to the shell.
    Pause,
}

/// The UI state of the terminal dashboard: its content, current page and selection.
pub(super) struct Screen {
    palette: Palette,
    current_page: PageKind,
    pub(super) list: List,
    progress_summaries: Vec<String>,
    verdict: Verdict,
    /// ID of the displayed machine.
    machine: String,
    log: machine::Log,
    scroll: Scroll,
    chart: Option<TimelineChart>,
    alignment: RowAlignment,
    tiles: Tiles,
    /// The page that was shown before the user opened a machine's details.
    previous_page: PageKind,
    is_typing: bool,
    shows_help: bool,
}

impl Screen {
    pub(super) fn new(colour: bool) -> Self {
        Self {
            palette: Palette { colour },
            current_page: PageKind::Fleet,
            list: List::default(),
            progress_summaries: Vec::new(),
            verdict: Verdict::default(),
            machine: String::new(),
            log: None,
            scroll: Scroll::default(),
            chart: None,
            alignment: RowAlignment::Auto,
            tiles: Tiles::default(),
            previous_page: PageKind::Fleet,
            is_typing: false,
            shows_help: false,
        }
    }

    /// Updates the screen from the records. This scans every machine, so it is not done for each
    /// key.
    pub(super) fn refresh(&mut self, records: &Records) {
        self.list.refresh(records);
        self.verdict = records.verdict();
        self.progress_summaries = fleet::progress_summaries(records, &self.verdict);
        self.tiles.refresh(records, &self.verdict);
        if self.current_page == PageKind::Time {
            self.chart = TimelineChart::of(records, &self.list.search.cluster, self.alignment, ROWS_MAX);
        }
    }

    /// Returns the ID of the machine whose log is displayed, if any.
    pub(super) fn requested_log(&self) -> Option<&str> {
        matches!(self.current_page, PageKind::Machine | PageKind::Log).then_some(&self.machine)
    }

    pub(super) fn set_log(&mut self, machine: &str, log: Result<ActionOutcome, Failure>) {
        if machine == self.machine {
            self.log = Some(log.map(|done| done.words).map_err(|failure| failure.message));
        }
    }

    pub(super) fn on(&mut self, event: &Event, records: &Records) -> Option<ScreenRequest> {
        match event {
            Event::Key(key) if key.kind != KeyEventKind::Release => self.press(*key, records),
            Event::Paste(text) => {
                self.paste(text);
                self.list.refresh(records);
                None
            }
            _ => None,
        }
    }

    fn press(&mut self, key: KeyEvent, records: &Records) -> Option<ScreenRequest> {
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            return match key.code {
                KeyCode::Char('c') => Some(ScreenRequest::End),
                KeyCode::Char('z') => Some(ScreenRequest::Pause),
                _ => None,
            };
        }
        if key.modifiers.contains(KeyModifiers::ALT) {
            // Terminals report Esc followed at once by a key as Alt + key.
            self.press(KeyCode::Esc.into(), records);
            return self.press(key.code.into(), records);
        }
        if std::mem::take(&mut self.shows_help) {
            return None;
        }
        if self.is_typing && self.type_char(key.code) {
            self.list.refresh(records);
            return None;
        }
        self.command(key.code, records)
    }

    /// Appends pasted text to the search field if it is active. Pasted text is never interpreted as
    /// commands.
    fn paste(&mut self, text: &str) {
        if self.is_typing && !self.shows_help {
            self.list.search.text.extend(text.chars().filter(|ch| !ch.is_control()));
        }
    }

    /// Applies a key to the search field. Returns `false` if the field does not handle that key.
    fn type_char(&mut self, key: KeyCode) -> bool {
        match key {
            KeyCode::Char(ch) => self.list.search.text.push(ch),
            KeyCode::Backspace => drop(self.list.search.text.pop()),
            KeyCode::Enter => self.is_typing = false,
            KeyCode::Esc => {
                self.is_typing = false;
                self.list.search.text.clear();
            }
            _ => return false,
        }
        true
    }

    fn command(&mut self, key: KeyCode, records: &Records) -> Option<ScreenRequest> {
        match key {
            KeyCode::Char('q') => return Some(ScreenRequest::End),
            KeyCode::Char('?') | KeyCode::F(1) => self.shows_help = true,
            KeyCode::Esc | KeyCode::Backspace => self.back(records),
            KeyCode::Tab => self.turn(1, records),
            KeyCode::BackTab => self.turn(TABS.len() - 1, records),
            KeyCode::Char(number @ '1'..='4') => self.go_to(TABS[number as usize - '1' as usize].0, records),
            KeyCode::Char('/') => {
                self.go_to(PageKind::Fleet, records);
                self.is_typing = true;
            }
            KeyCode::Char('c') => {
                self.list.next_cluster(records);
                self.refresh(records);
            }
            KeyCode::Char('p') if self.current_page == PageKind::Fleet => self.list.next_phase(records),
            KeyCode::Char('b') if self.current_page == PageKind::Time => {
                self.alignment =
                    if self.alignment == RowAlignment::OwnStart { RowAlignment::Clock } else { RowAlignment::OwnStart };
                self.refresh(records);
            }
            KeyCode::Char('n') => self.go_to(PageKind::Problems, records),
            key if self.current_page == PageKind::Tiles && self.tiles.press(key) => {}
            KeyCode::Enter => self.enter(records),
            KeyCode::Char('l') if self.current_page == PageKind::Machine => {
                (self.current_page, self.scroll) = (PageKind::Log, Scroll::END);
            }
            key if self.scroll_by(key) => {}
            _ => {}
        }
        None
    }

    fn scroll_by(&mut self, key: KeyCode) -> bool {
        let (lines, pages) = match key {
            KeyCode::Down | KeyCode::Char('j') => (1, 0),
            KeyCode::Up | KeyCode::Char('k') => (-1, 0),
            KeyCode::PageDown | KeyCode::Char(' ') => (0, 1),
            KeyCode::PageUp => (0, -1),
            KeyCode::Home | KeyCode::Char('g') => (isize::MIN, 0),
            KeyCode::End | KeyCode::Char('G') => (isize::MAX, 0),
            _ => return false,
        };
        match self.current_page {
            PageKind::Fleet if pages != 0 => self.list.turn(pages),
            PageKind::Fleet => self.list.step(lines),
            _ if pages != 0 => self.scroll.turn(pages),
            _ => self.scroll.by(lines),
        }
        true
    }

    fn go_to(&mut self, current_page: PageKind, records: &Records) {
        (self.current_page, self.scroll, self.is_typing) = (current_page, Scroll::default(), false);
        self.refresh(records);
    }

    fn turn(&mut self, by: usize, records: &Records) {
        let at = TABS.iter().position(|(current_page, _)| *current_page == self.current_page).unwrap_or(0);
        self.go_to(TABS[(at + by) % TABS.len()].0, records);
    }

    fn back(&mut self, records: &Records) {
        match self.current_page {
            PageKind::Fleet => self.list.search = Search::default(),
            PageKind::Log => return self.go_to(PageKind::Machine, records),
            PageKind::Machine => return self.go_to(self.previous_page, records),
            _ => {}
        }
        self.go_to(PageKind::Fleet, records);
    }

    fn enter(&mut self, records: &Records) {
        match (self.current_page, self.chosen(records)) {
            (PageKind::Fleet | PageKind::Tiles, Some(node)) => {
                (self.machine, self.log, self.previous_page) = (node.id.clone(), None, self.current_page);
                self.go_to(PageKind::Machine, records);
            }
            (PageKind::Fleet, None) => self.list.open_group(records),
            _ => {}
        }
    }

    /// Returns the machine that is selected in the list or tile view, which the Enter key opens.
    fn chosen<'a>(&self, records: &'a Records) -> Option<&'a Node> {
        match self.current_page {
            PageKind::Fleet => self.list.machine(records),
            PageKind::Tiles => records.nodes.get(self.tiles.machine()?),
            _ => None,
        }
    }
}
