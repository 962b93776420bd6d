//! A dialog before an action: its subject as the screen showed it, and fields to fill in.

use muster_proto::admin::v1::{ApproveNodeRequest, Node};
use ratatui::Frame;
use ratatui::crossterm::event::KeyCode;
use ratatui::layout::Rect;
use ratatui::text::Line;
use ratatui::widgets::{Block, Clear};

use super::text::{CHOSEN, Paint, QUIET, STRONG, column, cut, field, wrap};
use crate::command::NodeAction;
use crate::console::plain;
use crate::dashboard::actions::{Action, Undo, approval};
use crate::dashboard::board::Records;
use crate::dashboard::choices::{self, consequence, places, twins, worker_pools};
use crate::dashboard::machines::{Kind, called, printable};

/// The widest dialog, so that lines stay readable.
const WIDTH: u16 = 100;
/// The longest typed answer.
const TYPED_MAX: usize = 253;

/// A question that covers the screen until it is answered.
pub(super) struct Form {
    title: String,
    /// Name and value; a value without a name is a sentence.
    about: Vec<(&'static str, String)>,
    fields: Vec<Field>,
    at: usize,
    /// What Enter does, in a word.
    operation: &'static str,
    what: What,
    fault: &'static str,
    /// Whether the whole dialog fitted on the screen. It can be answered only then.
    fits: bool,
}

struct Field {
    name: &'static str,
    answer: FieldValue,
}

enum FieldValue {
    /// The typed text, and the hint that is shown while it is empty.
    Typed(String, String),
    /// The choices, and the index of the selected one.
    Chosen(Vec<choices::Choice>, usize),
}

enum What {
    Approve(ApproveNodeRequest),
    ApproveAll(Vec<ApproveNodeRequest>),
    Decide(NodeAction, Vec<String>),
}

/// The result of a key press.
pub(super) enum FormOutcome {
    NotYet,
    No,
    Yes(Action),
}

impl Form {
    /// Approves a machine with the data that the form shows.
    pub(super) fn approve(records: &Records, node: &Node) -> Self {
        let mut fields = vec![
            Field { name: "Where to", answer: FieldValue::Chosen(places(records, node, records.role()), 0) },
            Field { name: "Name", answer: FieldValue::Typed(choices::offered_name(node), choices::name_hint(node)) },
        ];
        if node.has_twin || !node.undo_as.is_empty() {
            let answer = FieldValue::Chosen(twins(node), 0);
            fields.push(Field { name: "The node of the same hardware", answer });
        }
        let mut about = vec![("", "Compare its key with the one on the machine's own screen:".to_owned())];
        about.push(("", plain(&node.key_fingerprint)));
        // All of it must fit the window.
        about.extend(printable(node.facts.iter().flat_map(|facts| facts.summary().rows())));
        about.push(("Id", plain(&node.id)));
        about.extend(choices::name_note(node).map(|note| ("Its name", note)));
        Self::new(format!("Let {} in", called(node)), about, fields, "let it in", What::Approve(approval(node)))
    }

    /// Approves all of them, each as shown on the page behind the form.
    pub(super) fn approve_all(all: Vec<ApproveNodeRequest>) -> Self {
        let about =
            vec![("", "Each gets the name that the list shows, and only with the key that it shows.".to_owned())];
        let title = if all.len() == 1 {
            "Let this machine in".to_owned()
        } else {
            format!("Let these {} machines in", all.len())
        };
        Self::new(title, about, Vec::new(), "let them in", What::ApproveAll(all))
    }

    /// Approves new workers: those that were ticked, or all without comparing their keys.
    pub(super) fn approve_strangers(records: &Records, all: Vec<ApproveNodeRequest>, are_compared: bool) -> Self {
        let mut form = Self::approve_all(all.clone());
        if !are_compared {
            form.title += " without comparing keys";
            let danger = "Any machine that reaches the servers can stand in this list, under any name. Whoever is let in joins the cluster.";
            form.about = vec![("", danger.to_owned())];
        }
        if all.iter().any(|request| request.pool.is_empty()) {
            form.fields.push(Field { name: "Where to", answer: FieldValue::Chosen(worker_pools(records), 0) });
        }
        form
    }

    /// Takes an action back, if that role can.
    pub(super) fn undo(records: &Records, undo: &Undo) -> Option<Self> {
        let (operation, words) = undo.by(records.role())?;
        let machines = match &undo.nodes[..] {
            [one] => called(records.nodes.get(one)?),
            several => format!("{} machines", several.len()),
        };
        let title = format!("Take back: {machines} {}", undo.done.map_or("let in", NodeAction::done));
        let what = What::Decide(operation, undo.nodes.clone());
        Some(Self::new(title, vec![("", words.to_owned())], Vec::new(), "take it back", what))
    }

    pub(super) fn decide(operation: NodeAction, node: &Node) -> Self {
        let (title, words) = match operation {
            NodeAction::Deny => ("Deny", "deny it"),
            NodeAction::Retry => ("Try again with", "try again"),
            NodeAction::Lock => ("Lock", "lock it"),
            NodeAction::Unlock => ("Unlock", "unlock it"),
            NodeAction::Remove => ("Remove", if node.only_control_plane { "try it" } else { "remove it" }),
        };
        let about = consequence(operation, node).replace('`', "");
        let place =
            [node.cluster.as_str(), &node.pool, node.phase().as_str_name()].into_iter().filter(|part| !part.is_empty());
        let place = place.map(plain).collect::<Vec<_>>().join(" / ");
        let about = vec![("", about), ("Is in", place), ("Id", plain(&node.id))];
        let why = Field {
            name: "Why",
            answer: FieldValue::Typed(String::new(), "others read it in the events; may be empty".into()),
        };
        Self::new(
            format!("{title} {}", called(node)),
            about,
            vec![why],
            words,
            What::Decide(operation, vec![node.id.clone()]),
        )
    }

    fn new(
        title: String,
        about: Vec<(&'static str, String)>,
        fields: Vec<Field>,
        operation: &'static str,
        what: What,
    ) -> Self {
        Self { title, about, fields, at: 0, operation, what, fault: "", fits: false }
    }

    pub(super) fn press(&mut self, key: KeyCode) -> FormOutcome {
        self.fault = "";
        let last = self.fields.len().saturating_sub(1);
        match (key, self.fields.get_mut(self.at).map(|field| &mut field.answer)) {
            (KeyCode::Esc, _) => return FormOutcome::No,
            (KeyCode::Enter, _) => return self.answer(),
            (KeyCode::Down | KeyCode::Tab, _) => self.at = if self.at == last { 0 } else { self.at + 1 },
            (KeyCode::Up | KeyCode::BackTab, _) => self.at = self.at.checked_sub(1).unwrap_or(last),
            (KeyCode::Left, Some(FieldValue::Chosen(all, at))) => {
                *at = at.checked_sub(1).unwrap_or(all.len().saturating_sub(1));
            }
            (KeyCode::Right | KeyCode::Char(' '), Some(FieldValue::Chosen(all, at))) => {
                *at = if *at + 1 < all.len() { *at + 1 } else { 0 };
            }
            (KeyCode::Backspace, Some(FieldValue::Typed(text, _))) => drop(text.pop()),
            (KeyCode::Char(letter), Some(FieldValue::Typed(text, _))) if text.len() < TYPED_MAX => text.push(letter),
            _ => {}
        }
        FormOutcome::NotYet
    }

    /// Puts pasted text into the current field, or else into the first text field.
    pub(super) fn paste(&mut self, letters: impl Iterator<Item = char>) {
        let takes_text = |field: &Field| matches!(field.answer, FieldValue::Typed(..));
        if !self.fields.get(self.at).is_some_and(takes_text) {
            let Some(at) = self.fields.iter().position(takes_text) else { return };
            self.at = at;
        }
        for letter in letters {
            self.press(KeyCode::Char(letter));
        }
    }

    /// What was typed or chosen in a field.
    fn value(&self, name: &str) -> String {
        let field = self.fields.iter().find(|field| field.name.starts_with(name));
        match field.map(|field| &field.answer) {
            Some(FieldValue::Typed(text, _)) => text.trim().to_owned(),
            Some(FieldValue::Chosen(all, at)) => all.get(*at).map(|(_, value)| value.clone()).unwrap_or_default(),
            None => String::new(),
        }
    }

    fn answer(&mut self) -> FormOutcome {
        if !self.fits {
            return FormOutcome::NotYet;
        }
        if let Some(at) = self.fields.iter().position(Field::is_open) {
            (self.at, self.fault) = (at, "This has no answer yet: ← and → choose one.");
            return FormOutcome::NotYet;
        }
        match &self.what {
            What::Approve(seen) => {
                let (twin, place) = (self.value("The node"), self.value("Where"));
                let mut request = ApproveNodeRequest { name: self.value("Name"), ..seen.clone() };
                if let Some((cluster, pool)) = place.split_once('/') {
                    (request.cluster, request.pool) = (cluster.to_owned(), pool.to_owned());
                }
                (request.replace, request.beside, request.undo) = (twin == "replace", twin == "beside", twin == "undo");
                FormOutcome::Yes(Action::Approve(vec![request]))
            }
            What::ApproveAll(all) => {
                let (mut all, place) = (all.clone(), self.value("Where"));
                let (cluster, pool) = place.split_once('/').unwrap_or_default();
                for request in all.iter_mut().filter(|request| request.pool.is_empty() && !pool.is_empty()) {
                    (request.cluster, request.pool) = (cluster.to_owned(), pool.to_owned());
                }
                FormOutcome::Yes(Action::Approve(all))
            }
            What::Decide(operation, nodes) => {
                FormOutcome::Yes(Action::decide(*operation, nodes.iter().map(String::as_str), &self.value("Why")))
            }
        }
    }

    pub(super) fn draw(&mut self, frame: &mut Frame<'_>, paint: Paint) {
        let screen = frame.area();
        let room = usize::from(screen.width.min(WIDTH).saturating_sub(4));
        let mut lines: Vec<Line<'static>> = Vec::new();
        for (name, value) in &self.about {
            match *name {
                "" => lines.extend(wrap(value, room).into_iter().map(Line::raw)),
                name => lines.extend(field(name, value, room)),
            }
        }
        for (number, field) in self.fields.iter().enumerate() {
            let style = if number == self.at { CHOSEN } else { STRONG };
            lines.push(Line::styled(field.line(room, number == self.at), style));
        }
        let keys = if self.fields.len() > 1 { "   ↑↓ next   ←→ choose" } else { "" };
        lines.extend(wrap(self.fault, room).into_iter().map(|line| Line::styled(line, paint.kind(Kind::Bad))));
        lines.push(Line::styled(cut(&format!("Enter {}   Esc leave it{keys}", self.operation), room), QUIET));
        self.fits = has_room(screen, &lines);
        if !self.fits {
            let words = "Make the window larger: it does not show all that this is about. Esc leaves it.";
            lines = wrap(words, room).into_iter().map(Line::raw).collect();
        }
        dialog(frame, &self.title, &lines);
    }
}

impl Field {
    /// Whether nothing has been chosen yet.
    fn is_open(&self) -> bool {
        matches!(&self.answer, FieldValue::Chosen(all, at) if all.get(*at).is_some_and(|(_, meant)| meant.is_empty()))
    }

    fn line(&self, room: usize, is_chosen: bool) -> String {
        let value = match &self.answer {
            FieldValue::Typed(text, hint) if text.is_empty() && !is_chosen => format!("({hint})"),
            FieldValue::Typed(text, hint) if text.is_empty() => format!("▏ ({hint})"),
            FieldValue::Typed(text, _) => format!("{text}{}", if is_chosen { "▏" } else { "" }),
            FieldValue::Chosen(all, at) => match all.get(*at) {
                Some((shown, _)) if all.len() > 1 => format!("‹ {shown} ›"),
                Some((shown, _)) => shown.clone(),
                None => "there is no cluster yet".to_owned(),
            },
        };
        column(&format!("{}: {value}", self.name), room)
    }
}

/// Whether a box with all these lines fits on the screen.
fn has_room(screen: Rect, lines: &[Line<'_>]) -> bool {
    lines.len() + 2 <= usize::from(screen.height) && screen.width >= 40
}

/// Draws lines in a box over the screen, as far as there is room.
pub(super) fn dialog(frame: &mut Frame<'_>, title: &str, lines: &[Line<'_>]) {
    let screen = frame.area();
    let wanted = u16::try_from(lines.len() + 2).unwrap_or(u16::MAX);
    let (width, height) = (screen.width.min(WIDTH), wanted.min(screen.height));
    let area = Rect { x: (screen.width - width) / 2, y: (screen.height - height) / 2, width, height };
    frame.render_widget(Clear, area);
    frame.render_widget(Block::bordered().title(Line::styled(format!(" {} ", plain(title)), STRONG)), area);
    let inside =
        Rect { x: area.x + 2, y: area.y + 1, width: width.saturating_sub(4), height: height.saturating_sub(2) };
    for (line, y) in lines.iter().zip(inside.top()..inside.bottom()) {
        frame.buffer_mut().set_line(inside.x, y, line, inside.width);
    }
}
