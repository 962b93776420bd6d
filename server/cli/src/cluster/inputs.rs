//! Reads the clusters that `-f` names: files, directories and streams of YAML documents.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use muster_common::files::parent_dir;

use super::file;
use super::gitops::Input;
use super::sources::SourceDirs;
use crate::console::{Console, read_file};
use crate::exit::{Exit, Failure};

/// The maximum number of clusters in one file. It equals the size of the largest fleet.
const DOCUMENTS_MAX: usize = 1_000;
/// The maximum number of documents whose errors are printed.
const FAILURES_SHOWN: usize = 20;
/// The extensions of the files that are read from a directory, as in kubectl.
const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

/// The clusters of one command line.
pub(super) enum Inputs {
    /// A single file with a single document.
    One(Box<Input>),
    /// All other inputs, sorted by cluster name. A directory counts even if it has one cluster, so
    /// that a second file does not change the form of the output.
    Several(Vec<Input>),
}

/// The source of one cluster.
pub(super) struct ClusterDocument {
    /// The YAML. An empty line replaces each line of the file's earlier documents, so that errors have
    /// the line numbers of the file.
    pub(super) text: String,
    /// The file's name in messages.
    pub(super) file: String,
    /// The directory against which the document's paths are resolved.
    pub(super) directory: PathBuf,
}

impl ClusterDocument {
    /// Reads the whole file at `path`, or standard input if that is `-`.
    pub(super) fn read(path: &Path, console: &mut Console) -> Result<Self, Failure> {
        let text = muster_common::text::read(&read_file(path, file::BYTES_MAX, console)?).to_string();
        let file = if is_standard_input(path) { "standard input".to_owned() } else { path.display().to_string() };
        Ok(Self { text, file, directory: parent_dir(path).to_owned() })
    }

    /// Splits a file into its documents. A file without any stays as it is, and fails when it is parsed.
    fn split(self) -> Result<Vec<Self>, Failure> {
        let documents = split_documents(&self.text);
        if documents.len() > DOCUMENTS_MAX {
            return Err(Failure::new(Exit::Invalid, format!("{} has more than {DOCUMENTS_MAX} documents", self.file)));
        }
        let parts: Vec<Self> = documents
            .into_iter()
            .map(|(lines_before, text)| Self {
                text: "\n".repeat(lines_before) + text,
                file: self.file.clone(),
                directory: self.directory.clone(),
            })
            .collect();
        Ok(if parts.is_empty() { vec![self] } else { parts })
    }
}

fn is_standard_input(path: &Path) -> bool {
    path.as_os_str() == "-"
}

fn is_directory(path: &Path) -> bool {
    !is_standard_input(path) && path.is_dir()
}

/// Returns each document that has content, with the number of lines before it.
///
/// No scalar may contain a line that begins with a document marker (YAML 1.2, section 9.1.2), so this needs
/// no parser, and a syntax error in one document does not hide the errors of the others.
fn split_documents(text: &str) -> Vec<(usize, &str)> {
    let (mut documents, mut start, mut lines_before, mut end, mut has_content) = (Vec::new(), 0, 0, 0, false);
    for (number, line) in text.split_inclusive('\n').enumerate() {
        let after_marker = line.strip_prefix("---").filter(|rest| rest.chars().next().is_none_or(char::is_whitespace));
        if after_marker.is_some() {
            if has_content {
                documents.push((lines_before, &text[start..end]));
            }
            (start, lines_before, has_content) = (end, number, false);
        }
        let content = after_marker.unwrap_or(line).trim();
        has_content |= !content.is_empty() && !content.starts_with(['#', '%']) && content != "...";
        end += line.len();
    }
    if has_content {
        documents.push((lines_before, &text[start..]));
    }
    documents
}

/// Returns `path`, or the cluster files in it if it is a directory. Ignores subdirectories and hidden files.
fn files_at(path: &Path) -> Result<Vec<PathBuf>, Failure> {
    if !is_directory(path) {
        return Ok(vec![path.to_owned()]);
    }
    let name = path.display();
    let entries = fs::read_dir(path)
        .and_then(|all| all.map(|entry| entry.map(|it| it.path())).collect::<std::io::Result<Vec<_>>>());
    let mut files = entries.map_err(|error| Failure::new(Exit::Invalid, format!("cannot read {name}: {error}")))?;
    files.retain(|file| {
        let is_hidden = file.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
        !is_hidden && !file.is_dir() && file.extension().is_some_and(|it| EXTENSIONS.iter().any(|known| it == *known))
    });
    files.sort();
    if files.iter().any(|file| file.file_stem().is_some_and(|stem| stem == "kustomization")) {
        let message = format!("{name} has a kustomization, which Muster does not build");
        return Err(Failure::new(Exit::Invalid, message)
            .with_next(format!("pipe `kustomize build {name}` to this command, with -f -")));
    }
    if files.is_empty() {
        return Err(Failure::new(Exit::Invalid, format!("{name} has no .yaml, .yml or .json files")));
    }
    Ok(files)
}

/// Reads and validates all clusters at `paths`, and the files that they name. `skips_missing` is as in
/// [`Input::read`].
///
/// # Errors
/// Fails with the errors of all invalid documents, or if two clusters have the same name or virtual IP.
pub(super) fn read(
    paths: &[PathBuf],
    dirs: &SourceDirs,
    skips_missing: bool,
    console: &mut Console,
) -> Result<Inputs, Failure> {
    let mut documents = Vec::new();
    for path in paths {
        for file in files_at(path)? {
            documents.extend(ClusterDocument::read(&file, console)?.split()?);
        }
    }
    if documents.len() == 1 && !paths.iter().any(|path| is_directory(path)) {
        let document = documents.remove(0);
        let spec = file::read(&document.text, &document.file)?;
        return Ok(Inputs::One(Box::new(Input::load(document, spec, dirs, skips_missing, console)?)));
    }
    let load = |document: ClusterDocument| -> Result<Input, Failure> {
        let spec = file::read(&document.text, &document.file)?;
        let name = spec.name.clone();
        let loaded = Input::load(document, spec, dirs, skips_missing, &mut console.with_prefix(&name));
        loaded.map_err(|failure| in_cluster(&name, failure))
    };
    let mut inputs = all_or_failures(documents.into_iter().map(load))?;
    inputs.sort_by(|one, other| one.spec.name.cmp(&other.spec.name));
    check_unique(&inputs, "name", |input| input.spec.name.clone())?;
    check_unique(&inputs, "virtual IP", |input| input.spec.kubernetes.virtual_ip.clone())?;
    Ok(Inputs::Several(inputs))
}

/// Checks a `field` that must be unique in the fleet, unless it is empty. A dry run compares it only with
/// the stored clusters.
fn check_unique(inputs: &[Input], field: &str, value_of: fn(&Input) -> String) -> Result<(), Failure> {
    let mut seen: BTreeMap<String, &Input> = BTreeMap::new();
    for input in inputs {
        let value = value_of(input);
        if let Some(first) = seen.insert(value.clone(), input).filter(|_| !value.is_empty()) {
            let (one, other) = (&first.document.file, &input.document.file);
            let message = format!("two clusters have the {field} {value}: one in {one}, and one in {other}");
            return Err(Failure::new(Exit::Invalid, message));
        }
    }
    Ok(())
}

/// Adds the name of the cluster to a failure.
pub(super) fn in_cluster(name: &str, failure: Failure) -> Failure {
    Failure { message: format!("cluster {name}: {}", failure.message), ..failure }
}

/// Returns all values, or one failure with the messages of all failures and the hint of the first.
pub(super) fn all_or_failures<T>(results: impl Iterator<Item = Result<T, Failure>>) -> Result<Vec<T>, Failure> {
    let (mut values, mut failures) = (Vec::new(), Vec::<Failure>::new());
    for result in results {
        match result {
            Ok(value) => values.push(value),
            // The documents of a kubeadm configuration have the same error.
            Err(failure) if failures.contains(&failure) => {}
            Err(failure) => failures.push(failure),
        }
    }
    let Some(first) = failures.first().cloned() else { return Ok(values) };
    let mut lines: Vec<String> = failures.iter().take(FAILURES_SHOWN).map(|failure| failure.message.clone()).collect();
    if failures.len() > FAILURES_SHOWN {
        lines.push(format!("and {} more invalid documents", failures.len() - FAILURES_SHOWN));
    }
    Err(Failure { message: lines.join("\n"), ..first })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stream_is_split_at_document_markers_and_empty_documents_are_dropped() {
        let text = "# comment\n---\na: |\n  ---\n---x: 1\n--- # empty\n...\n--- { b: 2 }\r\n---";
        assert_eq!(split_documents(text), [(1, "---\na: |\n  ---\n---x: 1\n"), (7, "--- { b: 2 }\r\n")]);
        assert_eq!(split_documents("a: 1"), [(0, "a: 1")]);
        assert!(split_documents("# comment\n").is_empty());
    }
}
