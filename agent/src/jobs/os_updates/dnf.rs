//! OS updates with dnf 4 or 5, and rpm.

use muster_model::enums::OsUpdates;
use muster_model::maintenance::patch::Package;

use super::{DOWNLOADS, KUBERNETES, Packages, refuse, words};
use crate::host::Host;
use crate::jobs::{map_failure_message, write_failure};
use crate::report::JobResult;

/// The options that require a signature of each package, and fail if a repository is unavailable.
const STRICT: &str = "--setopt=gpgcheck=1 --setopt=*.gpgcheck=1 --setopt=localpkg_gpgcheck=1";
const ALL_REPOSITORIES: &str = "--setopt=*.skip_if_unavailable=0";
/// The options that use the repositories' metadata as it was last downloaded.
const CACHED: &str = "--setopt=*.metadata_expire=-1 --setopt=*.skip_if_unavailable=1";

/// Returns the directories that change when dnf downloads metadata.
pub(super) fn caches(host: &dyn Host) -> Vec<String> {
    let repositories = |cache| host.directories(cache).into_iter().map(move |name| format!("{cache}/{name}/repodata"));
    ["/var/cache/dnf", "/var/cache/libdnf5"].into_iter().flat_map(repositories).collect()
}

fn without_kubernetes() -> String {
    format!("--exclude={}", KUBERNETES.join(","))
}

fn nevra(Package { name, architecture, version }: &Package) -> String {
    format!("{name}-{version}.{architecture}")
}

/// Returns the packages that `rpm --query` lists for `arguments`.
async fn query(dnf: &Packages<'_>, arguments: Vec<String>) -> Result<Vec<Package>, JobResult> {
    let command = words("rpm --query --nosignature --queryformat=%{NAME}:%{ARCH}=%{EPOCHNUM}:%{VERSION}-%{RELEASE}\\n");
    Ok(dnf.run([command, arguments].concat()).await?.iter().filter_map(|line| Package::parse(line)).collect())
}

/// Returns the downloaded packages, each with its path.
async fn downloaded(dnf: &Packages<'_>) -> Result<Vec<(Package, String)>, JobResult> {
    let files = dnf.host.files(DOWNLOADS).map_err(write_failure(DOWNLOADS))?;
    let paths: Vec<String> =
        files.iter().filter(|it| it.ends_with(".rpm")).map(|it| format!("{DOWNLOADS}/{it}")).collect();
    if paths.is_empty() {
        return Ok(Vec::new());
    }
    let packages = query(dnf, [words("--package"), paths.clone()].concat()).await?;
    Ok(packages.into_iter().zip(paths).collect())
}

/// Downloads an upgrade with these `options`, and returns its packages.
async fn download_upgrade(dnf: &Packages<'_>, options: &str) -> Result<Vec<Package>, JobResult> {
    dnf.host.make_private_dir(DOWNLOADS).map_err(write_failure(DOWNLOADS))?;
    dnf.run(words(&format!("dnf -y {STRICT} {CACHED} upgrade --downloadonly --destdir={DOWNLOADS} {options}"))).await?;
    Ok(downloaded(dnf).await?.into_iter().map(|(package, _)| package).collect())
}

/// Returns the newest version of each package that has such `updates`, once for each architecture.
async fn query_upgrades(dnf: &Packages<'_>, updates: OsUpdates, options: &str) -> Result<Vec<Package>, JobResult> {
    let security = if updates == OsUpdates::Security { " --security" } else { "" };
    let query =
        "repoquery --upgrades --latest-limit=1 --queryformat=update:%{name}:%{arch}=%{epoch}:%{version}-%{release}\\n";
    let lines = dnf.run(words(&format!("dnf -q {options} {} {query}{security}", without_kubernetes()))).await?;
    Ok(lines.iter().filter_map(|line| Package::parse(line.strip_prefix("update:")?)).collect())
}

pub(super) async fn wanted(dnf: &Packages<'_>, updates: OsUpdates) -> Result<Vec<Package>, JobResult> {
    query_upgrades(dnf, updates, CACHED).await
}

pub(super) async fn count(dnf: &Packages<'_>) -> Option<(usize, usize)> {
    let options = format!("--cacheonly {ALL_REPOSITORIES}");
    let all = query_upgrades(dnf, OsUpdates::All, &options).await.ok()?;
    let security = query_upgrades(dnf, OsUpdates::Security, &options).await.ok()?;
    Some((all.len(), security.len()))
}

pub(super) async fn refresh(dnf: &Packages<'_>) -> Result<(), JobResult> {
    dnf.run(words(&format!("dnf -y --refresh {ALL_REPOSITORIES} makecache"))).await.map(drop)
}

pub(super) async fn resolve(dnf: &Packages<'_>, updates: OsUpdates) -> Result<Vec<Package>, JobResult> {
    let security = if updates == OsUpdates::Security { " --security" } else { "" };
    download_upgrade(dnf, &format!("{}{security}", without_kubernetes())).await
}

/// Returns such `updates` as dnf finds if it sees only the `soaked` versions, of which there must be some.
pub(super) async fn resolve_among(
    dnf: &Packages<'_>,
    updates: OsUpdates,
    soaked: &[Package],
) -> Result<Vec<Package>, JobResult> {
    let security = if updates == OsUpdates::Security { " --security" } else { "" };
    let visible = soaked.iter().map(nevra).collect::<Vec<_>>().join(",");
    // An update whose dependency has not soaked is left out.
    let options = format!("--setopt=*.includepkgs={visible} --setopt=best=0 {}{security}", without_kubernetes());
    download_upgrade(dnf, &options).await
}

pub(super) async fn installed(dnf: &Packages<'_>) -> Result<Vec<Package>, JobResult> {
    query(dnf, words("--all")).await
}

pub(super) async fn download(dnf: &Packages<'_>, versions: &[Package]) -> Result<Vec<Package>, JobResult> {
    let visible = versions.iter().map(nevra).collect::<Vec<_>>().join(",");
    let needed = download_upgrade(dnf, &format!("--setopt=*.includepkgs={visible}")).await?;
    refuse(needed.iter().filter(|it| !versions.contains(it)), "dnf would also install", "run `dnf check`")?;
    if !needed.is_empty() {
        // Not every dnf checks signatures when it only downloads.
        install_files(dnf, &needed, "--setopt=tsflags=test").await?;
    }
    Ok(needed)
}

/// Returns the packages of `versions` that are installed only in older versions.
pub(super) async fn outdated(dnf: &Packages<'_>, versions: &[Package]) -> Result<Vec<Package>, JobResult> {
    let (installed, mut outdated) = (query(dnf, words("--all")).await?, Vec::new());
    for package in versions.iter().filter(|package| !installed.contains(package)) {
        let own = installed.iter().filter(|it| (&it.name, &it.architecture) == (&package.name, &package.architecture));
        let compare =
            |it: &Package| format!("--eval=%{{lua:print(rpm.vercmp('{}','{}'))}}", it.version, package.version);
        let comparisons: Vec<String> = own.map(compare).collect();
        if !comparisons.is_empty() && !dnf.run([words("rpm"), comparisons].concat()).await?.contains(&"1".to_owned()) {
            outdated.push(package.clone());
        }
    }
    Ok(outdated)
}

/// Installs the downloaded files of `packages`. The repositories stay enabled for their modules' metadata.
async fn install_files(dnf: &Packages<'_>, packages: &[Package], options: &str) -> Result<Vec<String>, JobResult> {
    let visible = packages.iter().map(nevra).collect::<Vec<_>>().join(",");
    let mut command = words(&format!("dnf {options} -y {STRICT} {CACHED} --setopt=*.includepkgs={visible} install"));
    command.extend(downloaded(dnf).await?.into_iter().filter(|(it, _)| packages.contains(it)).map(|(_, path)| path));
    dnf.run(command).await
}

pub(super) async fn install(dnf: &Packages<'_>, versions: &[Package]) -> Result<(), JobResult> {
    let (installed, outdated) = (query(dnf, words("--all")).await?, outdated(dnf, versions).await?);
    // dnf would downgrade a package that someone has updated further.
    let is_needed =
        |package: &&Package| outdated.contains(package) || installed.iter().all(|it| it.name != package.name);
    let needed: Vec<Package> = versions.iter().filter(is_needed).cloned().collect();
    if !needed.is_empty() {
        install_files(dnf, &needed, "--setopt=keepcache=1").await?;
        needed.iter().for_each(|it| dnf.log(&format!("installed {} {}", it.name, it.version)));
    }
    let advice = |why| format!("an rpm transaction was interrupted ({why}): run `dnf remove --duplicates`");
    dnf.run(words("dnf check --duplicates")).await.map(drop).map_err(|outcome| map_failure_message(outcome, advice))
}
