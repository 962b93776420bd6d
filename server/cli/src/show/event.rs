//! Formatting of events.

use jiff::Timestamp;
use muster_proto::admin::v1::{Event, ListEventsRequest, event::Type};

use super::{Columns, Fields};
use crate::client::Session;
use crate::console::{CellColour, Console, Table, age, plain};
use crate::exit::Failure;
use crate::show::listing::Item;

const COLUMNS: Columns = Columns { all: "AGE TYPE REASON NODE MESSAGE SEQUENCE CLUSTER NODE-ID", narrow: 5 };

/// Number of events that `describe` shows.
pub(super) const DESCRIBED: usize = 20;

/// Builds the table for `get events`.
pub(crate) fn event_table(events: &[Event], wide: bool, now: Timestamp) -> Table {
    let mut table = COLUMNS.table(wide);
    for event in events {
        let cells = [
            age(event.at.as_ref(), now),
            event.r#type().as_str_name().to_owned(),
            event.reason().as_str_name().to_owned(),
            if event.node_name.is_empty() { event.node_id.clone() } else { event.node_name.clone() },
            event.message.clone(),
            event.sequence.to_string(),
            event.cluster.clone(),
            event.node_id.clone(),
        ];
        let highlight = (event.r#type() == Type::Warning).then_some(CellColour::Bad);
        table.row(COLUMNS.cut(wide, cells)).highlight("TYPE", highlight);
    }
    table
}

/// Appends the most recent events as the last section of `describe`.
pub(crate) fn add_recent_events(fields: &mut Fields, events: &[Event], now: Timestamp) {
    let last = &events[events.len().saturating_sub(DESCRIBED)..];
    fields.section("Events");
    if last.is_empty() {
        fields.block("<none>");
    } else {
        fields.rows(&event_table(last, false, now));
    }
}

impl Item for Event {
    const KIND: &'static str = "Event";
    const LIST: &'static str = "EventList";
    const WIDTHS: &'static [u16] = &[6, 7, 22, 16];
    const CLUSTER: Option<fn(&Self) -> &str> = Some(|event| event.cluster.as_str());

    fn name(&self) -> String {
        format!("event/{}", self.sequence)
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        event_table(items, wide, now)
    }
}

/// Renders the output of `muster describe`: a resource's fields, its recent events and a suggested
/// next command. Returns an empty string for machine-readable formats.
pub(crate) async fn render_description(
    mut fields: Fields,
    request: ListEventsRequest,
    next: &str,
    session: &Session,
    console: &Console,
) -> Result<String, Failure> {
    if !console.is_human_readable() {
        return Ok(String::new());
    }
    let events = session.events(&request).await?;
    add_recent_events(&mut fields, &events, console.now());
    let next = if next.is_empty() { String::new() } else { format!("Next: {}\n", plain(next)) };
    Ok(fields.render_within(console.table_width()) + &next)
}
