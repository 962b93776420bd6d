//! Builds and applies cluster files, and parses the printed join commands.

use std::fmt::Write as _;
use std::fs;

use anyhow::{Context as _, Result, bail};

use crate::Server;

/// A builder for a cluster file.
#[derive(Clone, Debug)]
pub struct ClusterFile {
    name: String,
    pools: String,
}

/// The join command that `muster cluster apply` prints for a named node.
#[derive(Clone, Debug)]
pub struct Enrolment {
    /// The node's name.
    pub node: String,
    /// The node's role.
    pub role: String,
    /// The join command to run on the machine.
    pub line: String,
}

impl ClusterFile {
    /// Creates a cluster file with no pools.
    pub fn new(name: &str) -> Self {
        Self { name: name.to_owned(), pools: String::new() }
    }

    /// Adds a pool with the nodes named in `nodes`.
    #[must_use]
    pub fn pool(mut self, name: &str, role: &str, admission: &str, nodes: &[&str]) -> Self {
        let _ = writeln!(self.pools, "    - name: {name}\n      role: {role}\n      admission: {admission}");
        if !nodes.is_empty() {
            self.pools.push_str("      nodes:\n");
        }
        for node in nodes {
            let _ = writeln!(self.pools, "        - {{ name: {node} }}");
        }
        self
    }

    /// Allows firmware-based device keys in the most recently added pool.
    #[must_use]
    pub fn with_firmware_keys(mut self) -> Self {
        self.pools.push_str("      firmwareKeys: true\n");
        self
    }

    /// Makes the agent install the node software from `source` in the most recently added pool.
    #[must_use]
    pub fn with_software(mut self, source: &str) -> Self {
        let _ = writeln!(self.pools, "      install: {{ software: {source} }}");
        self
    }

    /// Renders the cluster file as YAML.
    pub fn text(&self) -> String {
        let Self { name, pools } = self;
        format!(
            "apiVersion: muster/v1\nkind: Cluster\nmetadata: {{ name: {name} }}\nspec:\n  kubernetes: {{ version: v1.36.2, \
             endpoint: \"{name}.example:6443\" }}\n  keyAlgorithm: ECDSA-P256\n  pools:\n{pools}"
        )
    }

    /// Applies the cluster file with the CLI and returns the join commands for the named nodes.
    ///
    /// # Errors
    /// Fails if the server rejects the file or the output cannot be parsed.
    pub fn apply(&self, server: &Server) -> Result<Vec<Enrolment>> {
        let file = server.home().join(format!("{}.yaml", self.name));
        fs::write(&file, self.text())?;
        let printed = server.done(&["cluster", "apply", "-f", &file.to_string_lossy()])?;
        enrolments(&printed)
    }
}

/// Parses each `# NODE (ROLE)` heading and the join command that follows it from the CLI output.
fn enrolments(printed: &str) -> Result<Vec<Enrolment>> {
    let mut lines = printed.lines();
    let mut found = Vec::new();
    while let Some(line) = lines.next() {
        let Some(title) = line.strip_prefix("# ") else { continue };
        let Some((node, role)) = title.strip_suffix(')').and_then(|title| title.split_once(" (")) else {
            bail!("expected a node heading: {line}");
        };
        let line = lines.next().context("a node heading has no join command")?.to_owned();
        found.push(Enrolment { node: node.to_owned(), role: role.to_owned(), line });
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_join_commands_are_parsed_with_their_node_name_and_role() {
        let printed = "cluster/a created\n# cp-1 (control-plane)\necho x | muster-agent run\n# w (worker)\necho y\n";
        let found = enrolments(printed).unwrap();
        assert_eq!((found[0].node.as_str(), found[0].role.as_str()), ("cp-1", "control-plane"));
        assert_eq!((found[0].line.as_str(), found[1].line.as_str()), ("echo x | muster-agent run", "echo y"));
        assert!(enrolments("# w (worker)").is_err());
    }
}
