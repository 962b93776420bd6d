//! What the terminal shows and what the keys do. It can be tested without a fleet or a terminal.

mod draw;

use std::collections::VecDeque;

use muster_proto::admin::v1::Node;
use ratatui::crossterm::event::{Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers};

use super::form::{Form, FormOutcome};
use super::known::Known;
use super::list::List;
use super::strangers::Strangers;
use super::text::{Paint, Scroll};
use super::tiles::Tiles;
use super::{fleet, machine};
use crate::command::NodeAction;
use crate::dashboard::actions::{Action, ActionOutcome, Undo};
use crate::dashboard::board::Records;
use crate::dashboard::choices::{may_approve, operations};
use crate::dashboard::machines::{Search, called};
use crate::dashboard::timeline::{Begin, Picture};
use crate::exit::Failure;
use crate::verdict::Verdict;

/// The most rows of the timeline chart. With more machines, a sample is shown.
const ROWS_MAX: usize = 40;

/// A page of the terminal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PageKind {
    Fleet,
    Time,
    Access,
    Tiles,
    Machine,
    Log,
    Known,
    Needs,
    Strangers,
}

const PLACES: [(PageKind, &str); 4] =
    [(PageKind::Fleet, "Fleet"), (PageKind::Time, "Time"), (PageKind::Access, "Access"), (PageKind::Tiles, "Tiles")];

/// The key for an action, and its label in the last line.
fn key(operation: NodeAction) -> (&'static str, &'static str) {
    match operation {
        NodeAction::Deny => ("d", "deny"),
        NodeAction::Retry => ("r", "try again"),
        NodeAction::Lock => ("L", "lock"),
        NodeAction::Unlock => ("L", "unlock"),
        NodeAction::Remove => ("x", "remove"),
    }
}

/// What a key asks for that the screen can't do itself.
pub(super) enum Wish {
    End,
    /// Give the terminal back to the shell until the process is resumed.
    Pause,
    Do(Action),
}

/// Everything that the terminal shows, and the user's position in it.
pub(super) struct Screen {
    paint: Paint,
    place: PageKind,
    pub(super) list: List,
    outlooks: Vec<String>,
    verdict: Verdict,
    /// Id of the machine that is looked at.
    machine: String,
    log: machine::Log,
    scroll: Scroll,
    picture: Option<Picture>,
    begin: Begin,
    known: Option<Known>,
    strangers: Strangers,
    tiles: Tiles,
    /// The page from which the machine was opened.
    came_from: PageKind,
    /// The last action, if it can be taken back.
    undo: Option<Undo>,
    is_typing: bool,
    form: Option<Form>,
    /// What went wrong, below a title; each stays until a key is pressed.
    faults: VecDeque<(&'static str, Vec<String>)>,
    helps: bool,
    /// The result of the last key press, shown until the next one.
    said: String,
}

impl Screen {
    pub(super) fn new(colour: bool) -> Self {
        Self {
            paint: Paint { colour },
            place: PageKind::Fleet,
            list: List::default(),
            outlooks: Vec::new(),
            verdict: Verdict::default(),
            machine: String::new(),
            log: None,
            scroll: Scroll::default(),
            picture: None,
            begin: Begin::AsItShowsMore,
            known: None,
            strangers: Strangers::default(),
            tiles: Tiles::default(),
            came_from: PageKind::Fleet,
            undo: None,
            is_typing: false,
            form: None,
            faults: VecDeque::new(),
            helps: false,
            said: String::new(),
        }
    }

    /// Updates the screen from the records. This scans every machine, so it is not done for each
    /// key.
    pub(super) fn refresh(&mut self, records: &Records) {
        self.list.refresh(records);
        self.verdict = records.verdict();
        self.outlooks = fleet::outlooks(records, &self.verdict);
        self.tiles.refresh(records, &self.verdict);
        if self.place == PageKind::Time {
            self.picture = Picture::of(records, &self.list.search.cluster, self.begin, ROWS_MAX);
        }
    }

    /// The machine whose log is on the screen.
    pub(super) fn wants_log(&self) -> Option<&str> {
        matches!(self.place, PageKind::Machine | PageKind::Log).then_some(&self.machine)
    }

    pub(super) fn take_log(&mut self, machine: &str, log: Result<ActionOutcome, Failure>) {
        if machine == self.machine {
            self.log = Some(log.map(|done| done.words).map_err(|failure| failure.message));
        }
    }

    /// Shows the result of an action.
    pub(super) fn take(&mut self, done: Result<ActionOutcome, Failure>) {
        let title = ActionOutcome::title(&done);
        if let Ok(done) = &done {
            self.undo.clone_from(&done.undo);
        }
        let words = match done {
            Ok(done) if done.refused.is_empty() => return self.said = done.words.concat(),
            Ok(done) => [done.words, done.refused].concat(),
            Err(Failure { message, next, .. }) => {
                [message].into_iter().chain(next.map(|next| format!("Next: {next}"))).collect()
            }
        };
        self.said.clear();
        self.faults.push_back((title, words));
    }

    pub(super) fn on(&mut self, event: &Event, records: &Records) -> Option<Wish> {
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

    fn press(&mut self, key: KeyEvent, records: &Records) -> Option<Wish> {
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            return match key.code {
                KeyCode::Char('c') => Some(Wish::End),
                KeyCode::Char('z') => Some(Wish::Pause),
                _ => None,
            };
        }
        if key.modifiers.contains(KeyModifiers::ALT) {
            // Terminals report Esc followed at once by a key as Alt + key. Somebody who leaves a
            // dialog must not answer it by accident.
            self.press(KeyCode::Esc.into(), records);
            return self.press(key.code.into(), records);
        }
        self.said.clear();
        if self.faults.pop_front().is_some() || std::mem::take(&mut self.helps) {
            return None;
        }
        if let Some(form) = &mut self.form {
            let answered = form.press(key.code);
            if !matches!(answered, FormOutcome::NotYet) {
                self.form = None;
            }
            let FormOutcome::Yes(action) = answered else { return None };
            if matches!(self.place, PageKind::Known | PageKind::Strangers) {
                self.go(PageKind::Fleet, records);
            }
            "Asking the fleet …".clone_into(&mut self.said);
            return Some(Wish::Do(action));
        }
        if self.is_typing && self.type_letter(key.code) {
            self.list.refresh(records);
            return None;
        }
        self.command(key.code, records)
    }

    /// Pasted text goes only into a text field. Its letters are never taken as commands.
    fn paste(&mut self, text: &str) {
        let text = text.chars().filter(|letter| !letter.is_control());
        if !self.faults.is_empty() || self.helps {
            // A message or the help covers everything else.
        } else if let Some(form) = &mut self.form {
            form.paste(text);
        } else if self.is_typing {
            self.list.search.text.extend(text);
        }
    }

    /// Types into the search field. Returns false if the field does not use that key.
    fn type_letter(&mut self, key: KeyCode) -> bool {
        match key {
            KeyCode::Char(letter) => self.list.search.text.push(letter),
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

    fn command(&mut self, key: KeyCode, records: &Records) -> Option<Wish> {
        match key {
            KeyCode::Char('q') => return Some(Wish::End),
            KeyCode::Char('?') | KeyCode::F(1) => self.helps = true,
            KeyCode::Esc | KeyCode::Backspace => self.back(records),
            KeyCode::Tab => self.turn(1, records),
            KeyCode::BackTab => self.turn(PLACES.len() - 1, records),
            KeyCode::Char(number @ '1'..='4') => self.go(PLACES[number as usize - '1' as usize].0, records),
            KeyCode::Char('/') => {
                self.go(PageKind::Fleet, records);
                self.is_typing = true;
            }
            KeyCode::Char('c') => {
                self.list.next_cluster(records);
                self.refresh(records);
            }
            KeyCode::Char('p') if self.place == PageKind::Fleet => self.list.next_phase(records),
            KeyCode::Char('b') if self.place == PageKind::Time => {
                self.begin = if self.begin == Begin::OwnStart { Begin::Clock } else { Begin::OwnStart };
                self.refresh(records);
            }
            KeyCode::Char('n') => self.go(PageKind::Needs, records),
            KeyCode::Char('A') => {
                let known = self.known.insert(Known::of(records));
                let shows_new = known.is_empty() || self.place == PageKind::Known;
                self.strangers = Strangers::of(records);
                self.go(if shows_new { PageKind::Strangers } else { PageKind::Known }, records);
            }
            KeyCode::Char('!') if self.place == PageKind::Strangers => self.approve_strangers(false, records),
            KeyCode::Char('u') => self.form = self.undo.as_ref().and_then(|undo| Form::undo(records, undo)),
            key if self.place == PageKind::Strangers && self.strangers.press(key) => {}
            key if self.place == PageKind::Tiles && self.tiles.press(key) => {}
            KeyCode::Enter => self.enter(records),
            KeyCode::Char('l') if self.place == PageKind::Machine => {
                (self.place, self.scroll) = (PageKind::Log, Scroll::END);
            }
            key if self.scroll_by(key) => {}
            KeyCode::Char(letter) => self.ask(letter, records),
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
        match self.place {
            PageKind::Fleet if pages != 0 => self.list.turn(pages),
            PageKind::Fleet => self.list.step(lines),
            _ if pages != 0 => self.scroll.turn(pages),
            _ => self.scroll.by(lines),
        }
        true
    }

    fn go(&mut self, place: PageKind, records: &Records) {
        (self.place, self.scroll, self.is_typing) = (place, Scroll::default(), false);
        self.refresh(records);
    }

    fn turn(&mut self, by: usize, records: &Records) {
        let at = PLACES.iter().position(|(place, _)| *place == self.place).unwrap_or(0);
        self.go(PLACES[(at + by) % PLACES.len()].0, records);
    }

    fn back(&mut self, records: &Records) {
        match self.place {
            PageKind::Fleet => self.list.search = Search::default(),
            PageKind::Log => return self.go(PageKind::Machine, records),
            PageKind::Machine => return self.go(self.came_from, records),
            _ => {}
        }
        self.go(PageKind::Fleet, records);
    }

    fn enter(&mut self, records: &Records) {
        match (self.place, self.chosen(records)) {
            (PageKind::Fleet | PageKind::Tiles, Some(node)) => {
                (self.machine, self.log, self.came_from) = (node.id.clone(), None, self.place);
                self.go(PageKind::Machine, records);
            }
            (PageKind::Fleet, None) => self.list.open_group(records),
            (PageKind::Strangers, _) => self.approve_strangers(true, records),
            (PageKind::Known, _) => {
                let all = self.known.as_ref().map(|known| known.approvals.clone()).filter(|all| !all.is_empty());
                self.form = all.map(Form::approve_all);
            }
            _ => {}
        }
    }

    fn approve_strangers(&mut self, only_compared: bool, records: &Records) {
        match self.strangers.approvals(only_compared) {
            all if all.is_empty() => "No machine is ticked: Space ticks one.".clone_into(&mut self.said),
            all => self.form = Some(Form::approve_strangers(records, all, only_compared)),
        }
    }

    /// The machine that keys such as `d` and `x` are about.
    fn chosen<'a>(&self, records: &'a Records) -> Option<&'a Node> {
        match self.place {
            PageKind::Fleet => self.list.machine(records),
            PageKind::Tiles => records.nodes.get(self.tiles.machine()?),
            PageKind::Machine | PageKind::Log => records.nodes.get(&self.machine),
            _ => None,
        }
    }

    fn ask(&mut self, letter: char, records: &Records) {
        let Some(node) = self.chosen(records) else { return };
        let operation = match letter {
            'a' if may_approve(node, records.role()) => return self.form = Some(Form::approve(records, node)),
            'x' => Some(NodeAction::Remove),
            'a' | 'd' | 'r' | 'L' => {
                operations(node, records.role()).into_iter().find(|operation| key(*operation).0.starts_with(letter))
            }
            _ => return,
        };
        match operation {
            Some(operation) => self.form = Some(Form::decide(operation, node)),
            None => {
                self.said = format!(
                    "{} is {}: that can't be done with it now, or not in your role.",
                    called(node),
                    node.phase().as_str_name()
                )
            }
        }
    }
}
