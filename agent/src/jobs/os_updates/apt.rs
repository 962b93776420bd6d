//! OS updates with apt and dpkg.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::Cause;
use muster_model::enums::OsUpdates;
use muster_model::maintenance::patch::Package;

use super::{DOWNLOADS, KUBERNETES, Packages, has_package, refuse, words};
use crate::jobs::{failed, write_failure};
use crate::report::JobResult;

/// The machine's package lists.
pub(super) const LISTS: &str = "/var/lib/apt/lists";

/// The command that installs all updates, with their new dependencies, and removes nothing.
const UPGRADE: &str = "upgrade --with-new-pkgs --yes";

/// One package of a simulated run.
struct Change {
    package: Package,
    is_new: bool,
}

/// Parses the lines such as `Inst libc6 [2.41-1] (2.41-2 Debian:13/stable [amd64])` of `apt-get --simulate`.
fn changes(lines: &[String]) -> Result<Vec<Change>, JobResult> {
    let change = |line: &str| {
        let (name, rest) = line.split_once(' ')?;
        let (before, after) = rest.split_once('(')?;
        let (version, architecture) = (after.split(' ').next()?, after.split_once("])")?.0.rsplit_once('[')?.1);
        let package = Package::parse(&format!("{}:{architecture}={version}", name.split(':').next()?))?;
        Some(Change { package, is_new: before.is_empty() })
    };
    let parse =
        |line| change(line).ok_or_else(|| failed(Cause::Unknown, format!("apt printed an unknown line: {line}")));
    lines.iter().filter_map(|line| line.strip_prefix("Inst ")).map(parse).collect()
}

/// Returns the name by which apt's commands and pins select `package`.
fn qualified(Package { name, architecture, .. }: &Package) -> String {
    if architecture == "all" { name.clone() } else { format!("{name}:{architecture}") }
}

/// A version in the output of `apt-cache policy`.
struct Offer {
    version: String,
    /// The descriptions of the package lists that have it, such as `URL trixie/main amd64 Packages`.
    sources: Vec<String>,
}

/// Returns for each of `packages` the available versions that are newer than the installed one.
async fn newer_offers(apt: &Packages<'_>, packages: &[Package]) -> Result<Vec<Vec<Offer>>, JobResult> {
    if packages.is_empty() {
        return Ok(Vec::new());
    }
    let lines = apt.run([words("apt-cache policy"), packages.iter().map(qualified).collect()].concat()).await?;
    let (mut all, mut is_newer) = (Vec::<Vec<Offer>>::new(), false);
    for line in &lines {
        let (indent, text) = (line.len() - line.trim_start().len(), line.trim_start());
        let (first, rest) = text.split_once(' ').unwrap_or((text, ""));
        match (indent, all.last_mut()) {
            _ if text == "Version table:" => (is_newer, ()) = (true, all.push(Vec::new())),
            _ if first == "***" => is_newer = false,
            (5, Some(offers)) if is_newer => offers.push(Offer { version: first.to_owned(), sources: Vec::new() }),
            (6.., Some(offers)) if is_newer => {
                offers.last_mut().into_iter().for_each(|it| it.sources.push(rest.into()))
            }
            _ => {}
        }
    }
    if all.len() == packages.len() {
        Ok(all)
    } else {
        Err(failed(Cause::Unknown, "apt-cache does not list all updates"))
    }
}

/// Returns the newest versions of the installed packages that have an update, and of those that have a
/// security update. A later ordinary update may have superseded the latter.
async fn pending(apt: &Packages<'_>) -> Result<(Vec<Package>, Vec<Package>), JobResult> {
    let mut all = changes(&apt.run(words(&format!("apt-get --simulate {UPGRADE}"))).await?)?;
    all.retain(|change| !change.is_new && !KUBERNETES.contains(&change.package.name.as_str()));
    let all: Vec<Package> = all.into_iter().map(|change| change.package).collect();
    let is_security = |source: &String| source.split(' ').nth(1).is_some_and(|suite| suite.contains("security"));
    let offers = all.iter().zip(newer_offers(apt, &all).await?);
    let security = offers.filter(|(_, offers)| offers.iter().flat_map(|it| &it.sources).any(is_security));
    let security = security.map(|(package, _)| package.clone()).collect();
    Ok((all, security))
}

pub(super) async fn wanted(apt: &Packages<'_>, updates: OsUpdates) -> Result<Vec<Package>, JobResult> {
    let (all, security) = pending(apt).await?;
    Ok(if updates == OsUpdates::Security { security } else { all })
}

pub(super) async fn installed(apt: &Packages<'_>) -> Result<Vec<Package>, JobResult> {
    let format = "--showformat=${db:Status-Status} ${Package}:${Architecture}=${Version}\\n".to_owned();
    let lines = apt.run([words("dpkg-query --show"), vec![format]].concat()).await?;
    Ok(lines.iter().filter_map(|line| Package::parse(line.strip_prefix("installed ")?)).collect())
}

pub(super) async fn count(apt: &Packages<'_>) -> Option<(usize, usize)> {
    pending(apt).await.ok().map(|(all, security)| (all.len(), security.len()))
}

pub(super) async fn refresh(apt: &Packages<'_>) -> Result<(), JobResult> {
    // By default, an unreachable repository is only a warning.
    apt.run(words("apt-get update -oAPT::Update::Error-Mode=any")).await.map(drop)
}

pub(super) async fn resolve(apt: &Packages<'_>, updates: OsUpdates) -> Result<Vec<Package>, JobResult> {
    with_dependencies(apt, &wanted(apt, updates).await?, "").await
}

/// Returns the newest `soaked` versions of the `wanted` packages, and of what they depend on.
pub(super) async fn resolve_among(
    apt: &Packages<'_>,
    wanted: &[Package],
    soaked: &[Package],
) -> Result<Vec<Package>, JobResult> {
    write_pins(apt, soaked)?;
    let options = format!(" {}", pin_options());
    let possible = changes(&apt.run(words(&format!("apt-get --simulate {UPGRADE}{options}"))).await?)?;
    let mut chosen = Vec::new();
    for Change { package, .. } in possible {
        let Some(newest) = wanted.iter().find(|it| has_package(std::slice::from_ref(&package), it)) else { continue };
        // The machine's own pins may keep it below the soaked version.
        let compare = words(&format!("dpkg --compare-versions {} le {}", package.version, newest.version));
        if package == *newest || apt.run(compare).await.is_ok() {
            chosen.push(package);
        }
    }
    with_dependencies(apt, &chosen, &options).await
}

/// Returns `wanted` with the versions that they need. Each of the `options` follows a space.
async fn with_dependencies(apt: &Packages<'_>, wanted: &[Package], options: &str) -> Result<Vec<Package>, JobResult> {
    if wanted.is_empty() {
        return Ok(Vec::new());
    }
    let mut command = words(&format!("apt-get --simulate install --only-upgrade --no-remove{options}"));
    command.extend(wanted.iter().map(|package| format!("{}={}", qualified(package), package.version)));
    Ok(changes(&apt.run(command).await?)?.into_iter().map(|change| change.package).collect())
}

/// Returns the descriptions of the package lists that have a verified signature. apt reports the lists of a
/// `trusted=yes` source as trusted, but keeps their signature only if it is valid.
async fn signed_sources(apt: &Packages<'_>) -> Result<BTreeSet<String>, JobResult> {
    let format = "--format=$(FILENAME) $(METAKEY) $(DESCRIPTION)".to_owned();
    let lines = apt.run([words("apt-get indextargets"), vec![format]].concat()).await?;
    let signed = |line: &String| {
        let (file, (key, description)) = line.split_once(' ').and_then(|it| Some((it.0, it.1.split_once(' ')?)))?;
        // The file's name is its URL, with `_` for each `/`.
        let release = file.rsplitn(key.split('/').count() + 1, '_').last()?;
        let has_signature = ["InRelease", "Release.gpg"].iter().any(|it| apt.host.exists(&format!("{release}_{it}")));
        has_signature.then(|| description.to_owned())
    };
    Ok(lines.iter().filter_map(signed).collect())
}

/// Writes the pins that hide all but these `versions`. Of several versions of a package, apt takes the newest.
fn write_pins(apt: &Packages<'_>, versions: &[Package]) -> Result<(), JobResult> {
    let pin = |it: &Package| format!("Package: {}\nPin: version {}\nPin-Priority: 990\n\n", qualified(it), it.version);
    let pins = versions.iter().map(pin).collect::<String>() + "Package: *\nPin: origin *\nPin-Priority: -1\n";
    apt.host.write_atomic(&format!("{DOWNLOADS}/pins"), 0o644, pins.as_bytes()).map_err(write_failure(DOWNLOADS))
}

/// Returns the options that let only the pins of [`write_pins`] choose the versions.
fn pin_options() -> String {
    format!(
        "-oDir::Etc::preferences={DOWNLOADS}/pins -oDir::Etc::preferencesparts=/dev/null -oAPT::Default-Release= \
         -oAPT::Get::Always-Include-Phased-Updates=true"
    )
}

/// Returns an upgrade that sees only the pins, the package lists and the packages in [`DOWNLOADS`].
fn pinned_upgrade(options: &str) -> Vec<String> {
    words(&format!(
        "apt-get {UPGRADE} {options} {} -oDir::State::lists={DOWNLOADS}/lists -oDir::Cache={DOWNLOADS} \
         -oDir::Cache::archives=archives -oAPT::Get::AllowUnauthenticated=false -oAPT::Get::AutomaticRemove=false \
         -oDPkg::Lock::Timeout=300",
        pin_options()
    ))
}

pub(super) async fn download(apt: &Packages<'_>, versions: &[Package]) -> Result<Vec<Package>, JobResult> {
    write_pins(apt, versions)?;
    apt.host.make_private_dir(&format!("{DOWNLOADS}/archives/partial")).map_err(write_failure(DOWNLOADS))?;
    // The machine's lists may lose these versions before they are installed.
    apt.run(words(&format!("cp -aT {LISTS} {DOWNLOADS}/lists"))).await?;
    let needed = changes(&apt.run(pinned_upgrade("--simulate")).await?)?;
    let needed: Vec<Package> = needed.into_iter().map(|change| change.package).collect();
    refuse(needed.iter().filter(|it| !versions.contains(it)), "apt would also install", "run `apt-get check`")?;
    let (signed, offers) = (signed_sources(apt).await?, newer_offers(apt, &needed).await?);
    let is_unsigned = |(package, offers): &(&Package, Vec<Offer>)| {
        let own = offers.iter().filter(|offer| offer.version == package.version);
        let mut sources = own.flat_map(|offer| &offer.sources).filter(|it| !it.starts_with('/')).peekable();
        sources.peek().is_none() || sources.any(|source| !signed.contains(source))
    };
    let unsigned = needed.iter().zip(offers).filter(is_unsigned).map(|(package, _)| package);
    refuse(unsigned, "a repository without a valid signature offers", "sign it, or hold these packages")?;
    apt.run(pinned_upgrade("--download-only")).await?;
    Ok(needed)
}

pub(super) async fn outdated(apt: &Packages<'_>, versions: &[Package]) -> Result<Vec<Package>, JobResult> {
    let format = "--showformat=${Package}:${Architecture} ${Version} ${db:Status-Abbrev}\\n".to_owned();
    let lines = apt.run([words("dpkg-query --show"), vec![format]].concat()).await?;
    let installed: BTreeMap<&str, &str> = lines.iter().filter_map(|line| line.split_once(' ')).collect();
    let mut outdated = Vec::new();
    for package in versions {
        let entry = installed.get(format!("{}:{}", package.name, package.architecture).as_str());
        let Some((version, status)) = entry.and_then(|entry| entry.split_once(' ')) else { continue };
        // The letters are the desired action and the state (dpkg-query(1)).
        let is_outdated = match status.as_bytes() {
            [b'h', ..] | [_, b'n' | b'c', ..] => false,
            [_, b'i', ..] if version == package.version => false,
            [_, b'i', ..] => {
                let compare = words(&format!("dpkg --compare-versions {version} gt {}", package.version));
                apt.run(compare).await.is_err()
            }
            _ => true,
        };
        outdated.extend(is_outdated.then(|| package.clone()));
    }
    Ok(outdated)
}

pub(super) async fn install(apt: &Packages<'_>) -> Result<(), JobResult> {
    // apt refuses to work after an interrupted dpkg. It then unpacks what dpkg cannot configure.
    apt.attempt(apt.run(words("dpkg --force-confdef --force-confold --configure --pending"))).await?;
    let options =
        "--no-download --fix-broken --no-remove -oDpkg::Options::=--force-confdef -oDpkg::Options::=--force-confold";
    let lines = apt.run(pinned_upgrade(options)).await?;
    lines.iter().filter(|line| line.starts_with("Setting up ")).for_each(|line| apt.log(line));
    Ok(())
}
