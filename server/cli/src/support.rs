//! `muster fleet support FILE`: creates a support bundle with the state of this host and its fleet.
//!
//! `collect` gathers the contents, `secrets` redacts secrets, and `archive` writes the file.
//!
//! The bundle is deliberately never uploaded: the user should review it first.

mod archive;
mod collect;
mod secrets;

use serde::Serialize;

use crate::common_args::Globals;
use crate::console::{Console, Document, Table};
use crate::doctor::args::SupportArgs;
use crate::doctor::host::HostInspection;
use crate::doctor::{self, Diagnosis};
use crate::environment::Environment;
use crate::exit::{Exit, Failure};
use crate::new_file;

/// The word for the support bundle file in the "already exists" error message.
const WHAT: &str = "archive";

/// What a bundle reveals about its owner. It ends the table of contents.
const REVEALED: &str =
    "The bundle is not anonymous. It contains names of clusters, machines, users and accounts, host names,
addresses, serial numbers, labels, public SSH keys, sign-in subjects, and the reasons that users gave.";

/// The data that is never included in a bundle, each with an explanation.
const LEFT_OUT: [(&str, &str); 5] = [
    ("private keys", "a key lets its holder act as that user, server or machine, or sign for a cluster"),
    ("tokens", "their public ids are in fleet/tokens.json; a full token lets machines enrol"),
    ("kubeconfigs", "a kubeconfig grants access to its cluster"),
    ("values in kubeadm fields that are called token, password, secret or key", "they are marked (left out)"),
    ("the audit log", "export it separately if needed: muster fleet audit export"),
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
        format!("{text}\n{REVEALED}\n")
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
    new_file::ensure_absent(&args.file, WHAT)?;
    let spinner = console.spinner("querying the servers");
    let measured = Box::pin(doctor::probe_all(inspection, globals, environment, console.now())).await;
    let diagnosis = Diagnosis::from_measurements(inspection, &measured);
    let mut bundle = Bundle {
        excluded: LEFT_OUT.iter().map(|(what, why)| Missing { what: (*what).into(), why: (*why).into() }).collect(),
        ..Bundle::default()
    };
    collect::diagnosis(&diagnosis, &mut bundle)?;
    collect::host(args, inspection, &measured.host, &mut bundle);
    Box::pin(collect::fleet(&measured, &mut bundle)).await?;
    spinner.finish_and_clear();

    bundle.rewrite(secrets::redact);
    bundle.add("CONTENTS.txt", "this list", "");
    let contents = bundle.contents();
    bundle.files.last_mut().into_iter().for_each(|part| part.text.clone_from(&contents));
    let bytes = archive::write(&args.file, &bundle, console.now())?;
    show(args, &bundle, (&contents, bytes), console)?;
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
    console.next(&format!("read it before you send it: tar -xzf {file}"));
    Ok(())
}

#[cfg(test)]
mod tests;
