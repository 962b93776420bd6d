//! `muster support FILE`: creates a support bundle with the state of this host and its fleet.
//!
//! `collect` gathers the contents, `secrets` redacts secrets, `anonymize` replaces private names
//! with pseudonyms, and `archive` writes the file.
//!
//! The bundle is deliberately never uploaded: the user should review it first.

mod anonymize;
mod archive;
mod collect;
mod secrets;

use std::path::Path;

use serde::Serialize;

use crate::args::{Globals, SupportArgs};
use crate::console::{Console, Document, Table};
use crate::doctor::host::HostInspection;
use crate::doctor::{self, Diagnosis};
use crate::environment::Environment;
use crate::exit::{Exit, Failure};
use crate::new_file;
use anonymize::Anonymizer;

/// The word for the support bundle file in the "already exists" error message.
const WHAT: &str = "archive";

/// The data that is never included in a bundle, each with an explanation.
const LEFT_OUT: [(&str, &str); 5] = [
    ("private keys", "a key lets its holder act as that user, server or machine, or sign for a cluster"),
    ("tokens", "their public ids are in fleet/tokens.json; a full token lets machines enrol"),
    ("kubeconfigs", "a kubeconfig grants access to its cluster"),
    ("values in kubeadm fields that are called token, password, secret or key", "they are marked (left out)"),
    ("the audit log", "export it separately if needed: muster audit export"),
];

/// A file in the support bundle.
#[derive(Debug, Clone, Serialize)]
struct BundleFile {
    path: String,
    what: String,
    #[serde(skip)]
    text: String,
}

/// An item that is not in the bundle, with the reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct Missing {
    what: String,
    why: String,
}

/// The contents of a support bundle.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Bundle {
    files: Vec<BundleFile>,
    /// The items that could not be collected.
    missing: Vec<Missing>,
    excluded: Vec<Missing>,
}

impl Bundle {
    fn add(&mut self, path: impl Into<String>, what: impl Into<String>, text: impl Into<String>) {
        self.files.push(BundleFile { path: path.into(), what: what.into(), text: text.into() });
    }

    fn add_missing(&mut self, what: impl Into<String>, why: impl Into<String>) {
        self.missing.push(Missing { what: what.into(), why: why.into() });
    }

    /// Applies `change` to every text in the bundle, file names included.
    fn rewrite(&mut self, mut change: impl FnMut(&str) -> String) {
        for part in &mut self.files {
            for text in [&mut part.path, &mut part.what, &mut part.text] {
                *text = change(text);
            }
        }
        for missing in &mut self.missing {
            (missing.what, missing.why) = (change(&missing.what), change(&missing.why));
        }
    }

    /// Renders the table of contents, including the omitted items and why. It is printed and also
    /// stored in the archive.
    fn contents(&self) -> String {
        let list = |header: [&'static str; 2], rows: &mut dyn Iterator<Item = (&str, &str)>| {
            let mut table = Table::new(header);
            for (one, other) in rows {
                table.row([one.to_owned(), other.to_owned()]);
            }
            table.render(false)
        };
        let mut text = list(["FILE", "DESCRIPTION"], &mut self.files.iter().map(|part| (&*part.path, &*part.what)));
        for (header, items) in [(["NOT COLLECTED", "WHY"], &self.missing), (["LEFT OUT", "WHY"], &self.excluded)] {
            if !items.is_empty() {
                text.push('\n');
                text.push_str(&list(header, &mut items.iter().map(|item| (&*item.what, &*item.why))));
            }
        }
        text
    }
}

/// Creates the support bundle from whatever data can be collected.
pub(super) async fn run(
    args: &SupportArgs,
    inspection: &HostInspection,
    globals: &Globals,
    environment: &Environment,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let mut names_file = args.file.clone().into_os_string();
    names_file.push(".names");
    let names_file = Path::new(&names_file);
    new_file::ensure_absent(&args.file, WHAT)?;
    if args.anonymous {
        new_file::ensure_absent(names_file, WHAT)?;
    }
    let spinner = console.spinner("querying the servers");
    let measured = Box::pin(doctor::probe_all(inspection, globals, environment, console.now())).await;
    let diagnosis = Diagnosis::from_measurements(inspection, &measured);
    let mut bundle = Bundle {
        excluded: LEFT_OUT.iter().map(|(what, why)| Missing { what: (*what).into(), why: (*why).into() }).collect(),
        ..Bundle::default()
    };
    let mut names = Anonymizer::default();
    collect::diagnosis(&diagnosis, &mut bundle)?;
    collect::host(args, inspection, &measured.host, &mut bundle);
    let not_received = Box::pin(collect::fleet(&measured, &mut bundle, &mut names)).await?.join(", ");
    spinner.finish_and_clear();

    bundle.rewrite(secrets::redact);
    if args.anonymous {
        names.learn_host(inspection, environment);
        bundle.rewrite(|text| names.anonymize(text));
        archive::write_text(names_file, &names.legend())?;
        if !not_received.is_empty() {
            let why = format!("the fleet did not send its {not_received}: THEIR NAMES MAY STILL BE IN HERE");
            bundle.add_missing("pseudonyms for all names", why);
        }
    }
    bundle.add("CONTENTS.txt", "this list", "");
    let contents = bundle.contents();
    bundle.files.last_mut().into_iter().for_each(|part| part.text.clone_from(&contents));
    let bytes = archive::write(&args.file, &bundle, console.now())?;
    show(args, &bundle, (&contents, bytes), console)?;
    if args.anonymous && !not_received.is_empty() {
        console.warn(&format!(
            "WARNING: names may still be in {}: the fleet did not send its {not_received}, so they could not be \
             replaced. Create another bundle when the fleet is reachable, or check for names before you send this \
             one",
            args.file.display()
        ));
    }
    Ok(Exit::Done)
}

#[derive(Serialize)]
struct ArchiveSummary<'a> {
    file: String,
    bytes: u64,
    #[serde(flatten)]
    bundle: &'a Bundle,
}

fn show(
    args: &SupportArgs,
    bundle: &Bundle,
    (contents, bytes): (&str, u64),
    console: &mut Console,
) -> Result<(), Failure> {
    let file = args.file.display().to_string();
    if !console.is_human_readable() {
        return console.document(&Document::new("Support", &ArchiveSummary { file, bytes, bundle }));
    }
    console.data(&format!("{contents}\n{file}: written, {} KiB", bytes.div_ceil(1024)))?;
    if args.anonymous {
        console.info(&format!(
            "{file}.names maps pseudonyms to real names: keep it private and use it to interpret replies"
        ));
    } else {
        console.info(
            "The bundle contains machine names, addresses and serial numbers; --anonymous replaces them with \
             pseudonyms",
        );
    }
    console.next(&format!("read it before you send it: tar -xzf {file}"));
    Ok(())
}

#[cfg(test)]
mod tests;
