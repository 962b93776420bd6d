//! Finds listening TCP sockets on the real machine, and makes CRI calls to its container runtime.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use muster_proto::Connector;
use tokio::net::UnixStream;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Endpoint;
use tonic::{Code, Request, Status};

use super::{Container, ImagePin, ImageState};

/// The gRPC path of the CRI `Version` method, which is the first call that a kubelet makes
/// (k8s.io/cri-api, `api.proto`).
const CRI_VERSION: &str = "/runtime.v1.RuntimeService/Version";
/// The timeout for cheap CRI calls, which normally take milliseconds.
const CRI_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for image status and removal calls, which can be slow on a busy machine.
const IMAGE_STATUS_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout for an image pull. Kubernetes images are at most 100 MB, but a whole fleet may pull
/// at once.
const PULL_TIMEOUT: Duration = Duration::from_secs(15 * 60);
/// The timeout for stopping a Pod, which includes a call to its network plugin.
const SANDBOX_TIMEOUT: Duration = Duration::from_secs(30);
/// The CRI's `ContainerState.CONTAINER_RUNNING`.
const CONTAINER_RUNNING: i32 = 1;

/// Returns the inode of the socket that listens on this TCP port. Reads procfs instead of trying to
/// bind, which could take the port from an API server that is starting.
pub(super) fn listening(port: u16) -> Option<String> {
    let in_table = |table| {
        // The fields are number, local address, remote address, state (0A: listening), five
        // others, and the inode.
        fs::read_to_string(table).ok()?.lines().skip(1).find_map(|line| {
            let mut fields = line.split_whitespace().skip(1);
            let bound = u16::from_str_radix(fields.next()?.rsplit_once(':')?.1, 16).ok()?;
            (bound == port && fields.nth(1)? == "0A").then(|| fields.nth(5).unwrap_or_default().to_owned())
        })
    };
    ["/proc/net/tcp", "/proc/net/tcp6"].into_iter().find_map(in_table)
}

/// Returns the name of the process that listens on this TCP port, and its systemd service if it has
/// one.
pub(super) fn listener(port: u16) -> Option<String> {
    let socket = format!("socket:[{}]", listening(port)?);
    let has_it = |process: &Path| {
        let mut open = fs::read_dir(process.join("fd")).into_iter().flatten().flatten();
        open.any(|file| fs::read_link(file.path()).is_ok_and(|target| target == Path::new(&socket)))
    };
    let is_process = |entry: &fs::DirEntry| entry.file_name().to_str().is_some_and(|name| name.parse::<u32>().is_ok());
    let mut processes = fs::read_dir("/proc").ok()?.flatten().filter(is_process).map(|entry| entry.path());
    let process = processes.find(|process| has_it(process))?;
    let name = fs::read_to_string(process.join("comm")).ok()?;
    let groups = fs::read_to_string(process.join("cgroup")).unwrap_or_default();
    let service = groups.split(['/', '\n']).rfind(|group| group.ends_with(".service"));
    Some(format!("{}{}", name.trim_end(), service.map(|service| format!(" of {service}")).unwrap_or_default()))
}

/// Checks whether the gRPC server at this socket reports CRI v1 as unimplemented.
pub(super) async fn is_cri_unimplemented(socket: &Path) -> bool {
    let answer = call_cri::<()>(socket, CRI_VERSION, ImageRequest::default(), CRI_TIMEOUT).await;
    answer.is_err_and(|status| status.code() == Code::Unimplemented)
}

/// The CRI's `ImageSpec`, reduced to the image name.
#[derive(Clone, PartialEq, prost::Message)]
struct Image {
    #[prost(string, tag = "1")]
    name: String,
}

/// A CRI image request. It is wire-compatible with `ImageStatusRequest`, `PullImageRequest` and
/// `RemoveImageRequest`. Its default value encodes as an empty message.
#[derive(Clone, PartialEq, prost::Message)]
struct ImageRequest {
    #[prost(message, tag = "1")]
    image: Option<Image>,
    /// Whether the runtime should fill in [`ImageResponse::info`]. Valid only in an
    /// `ImageStatusRequest`.
    #[prost(bool, tag = "2")]
    verbose: bool,
}

/// The response to a CRI image request, such as an `ImageStatusResponse`.
#[derive(Clone, PartialEq, prost::Message)]
struct ImageResponse {
    #[prost(bytes = "vec", optional, tag = "1")]
    first: Option<Vec<u8>>,
    /// Verbose image information. containerd and CRI-O include the image's OCI configuration as
    /// JSON.
    #[prost(btree_map = "string, string", tag = "2")]
    info: BTreeMap<String, String>,
}

/// The fields of the CRI's `Image` that describe its pin.
#[derive(prost::Message)]
struct PinnedImage {
    #[prost(string, tag = "1")]
    id: String,
    #[prost(bool, tag = "8")]
    pinned: bool,
}

/// The fields of `ListImagesResponse` that the agent uses.
#[derive(prost::Message)]
struct ImageList {
    #[prost(message, repeated, tag = "1")]
    images: Vec<ImageNames>,
}

#[derive(prost::Message)]
struct ImageNames {
    #[prost(string, repeated, tag = "2")]
    repo_tags: Vec<String>,
    #[prost(string, repeated, tag = "3")]
    repo_digests: Vec<String>,
}

/// The fields of `ImageFsInfoResponse` that the agent uses.
#[derive(prost::Message)]
struct ImageFilesystems {
    #[prost(message, repeated, tag = "1")]
    filesystems: Vec<FilesystemUsage>,
}

#[derive(prost::Message)]
struct FilesystemUsage {
    #[prost(message, tag = "2")]
    id: Option<FilesystemId>,
}

#[derive(prost::Message)]
struct FilesystemId {
    #[prost(string, tag = "1")]
    mountpoint: String,
}

async fn list_images(socket: &Path, limit: Duration) -> io::Result<Vec<ImageNames>> {
    let listed = call_cri::<ImageList>(socket, "/runtime.v1.ImageService/ListImages", ImageRequest::default(), limit);
    Ok(listed.await.map_err(io::Error::other)?.images)
}

pub(super) async fn images(socket: &Path) -> io::Result<Vec<String>> {
    Ok(list_images(socket, CRI_TIMEOUT).await?.into_iter().flat_map(|image| image.repo_tags).collect())
}

pub(super) async fn image_digests(socket: &Path) -> io::Result<Vec<String>> {
    Ok(list_images(socket, IMAGE_STATUS_TIMEOUT).await?.into_iter().flat_map(|image| image.repo_digests).collect())
}

pub(super) async fn image_directories(socket: &Path) -> io::Result<Vec<String>> {
    let info = call_cri(socket, "/runtime.v1.ImageService/ImageFsInfo", ImageRequest::default(), IMAGE_STATUS_TIMEOUT);
    let ImageFilesystems { filesystems } = info.await.map_err(io::Error::other)?;
    Ok(filesystems.into_iter().filter_map(|usage| Some(usage.id?.mountpoint)).collect())
}

pub(super) async fn remove_image(socket: &Path, name: &str) -> io::Result<()> {
    call_image_service(socket, "/runtime.v1.ImageService/RemoveImage", (name, false), IMAGE_STATUS_TIMEOUT)
        .await
        .map(drop)
}

pub(super) async fn image_state(socket: &Path, name: &str) -> io::Result<ImageState> {
    let answer =
        call_image_service(socket, "/runtime.v1.ImageService/ImageStatus", (name, true), IMAGE_STATUS_TIMEOUT).await?;
    let info: serde_json::Value = answer.info.get("info").and_then(|it| it.parse().ok()).unwrap_or_default();
    Ok(match info["imageSpec"]["architecture"].as_str() {
        _ if answer.first.is_none() => ImageState::Absent,
        Some(other) if !other.is_empty() && other != oci_architecture() => {
            ImageState::WrongArchitecture(muster_model::claim::word(other))
        }
        _ => ImageState::Present,
    })
}

pub(super) async fn image_pin(socket: &Path, name: &str) -> io::Result<ImagePin> {
    let answer =
        call_image_service(socket, "/runtime.v1.ImageService/ImageStatus", (name, false), IMAGE_STATUS_TIMEOUT).await?;
    let PinnedImage { id, pinned } = prost::Message::decode(answer.first.unwrap_or_default().as_slice())?;
    Ok(ImagePin { id, is_pinned: pinned })
}

/// Returns this machine's architecture as OCI images name it.
pub(crate) fn oci_architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        "powerpc64" => "ppc64le",
        same => same,
    }
}

pub(super) async fn pull_image(socket: &Path, name: &str) -> io::Result<()> {
    call_image_service(socket, "/runtime.v1.ImageService/PullImage", (name, false), PULL_TIMEOUT).await.map(drop)
}

/// The fields of `ListPodSandboxResponse` that the agent uses.
#[derive(prost::Message)]
struct SandboxList {
    #[prost(message, repeated, tag = "1")]
    items: Vec<Sandbox>,
}

/// The CRI's `PodSandbox`, reduced to its ID. It is wire-compatible with `StopPodSandboxRequest`.
#[derive(prost::Message)]
struct Sandbox {
    #[prost(string, tag = "1")]
    id: String,
}

pub(super) async fn stop_pod_sandboxes(socket: &Path) -> io::Result<()> {
    let failed = |status: Status| io::Error::other(status.message());
    let listed =
        call_cri::<SandboxList>(socket, "/runtime.v1.RuntimeService/ListPodSandbox", (), SANDBOX_TIMEOUT).await;
    let stop = |sandbox| call_cri::<()>(socket, "/runtime.v1.RuntimeService/StopPodSandbox", sandbox, SANDBOX_TIMEOUT);
    let stopped = futures_util::future::join_all(listed.map_err(failed)?.items.into_iter().map(stop)).await;
    stopped.into_iter().collect::<Result<(), _>>().map_err(failed)
}

/// The fields of `ListContainersResponse` that the agent uses.
#[derive(prost::Message)]
struct ContainerList {
    #[prost(message, repeated, tag = "1")]
    containers: Vec<ListedContainer>,
}

#[derive(prost::Message)]
struct ListedContainer {
    #[prost(string, tag = "1")]
    id: String,
    #[prost(int32, tag = "6")]
    state: i32,
    #[prost(int64, tag = "7")]
    created_at_ns: i64,
    #[prost(btree_map = "string, string", tag = "8")]
    labels: BTreeMap<String, String>,
}

#[derive(prost::Message)]
struct StopContainerRequest {
    #[prost(string, tag = "1")]
    container_id: String,
    #[prost(uint64, tag = "2")]
    timeout_s: u64,
}

pub(super) async fn running_containers(socket: &Path) -> io::Result<Vec<Container>> {
    let listed = call_cri::<ContainerList>(socket, "/runtime.v1.RuntimeService/ListContainers", (), SANDBOX_TIMEOUT);
    let all = listed.await.map_err(|status| io::Error::other(status.message()))?.containers;
    let convert = |container: ListedContainer| {
        let label = |name: &str| container.labels.get(&format!("io.kubernetes.{name}")).cloned().unwrap_or_default();
        Container {
            pod: format!("{}/{}", label("pod.namespace"), label("pod.name")),
            name: label("container.name"),
            created_ms: u64::try_from(container.created_at_ns / 1_000_000).unwrap_or_default(),
            id: container.id,
        }
    };
    Ok(all.into_iter().filter(|container| container.state == CONTAINER_RUNNING).map(convert).collect())
}

pub(super) async fn stop_container(socket: &Path, id: &str) -> io::Result<()> {
    let request = StopContainerRequest { container_id: id.to_owned(), timeout_s: SANDBOX_TIMEOUT.as_secs() };
    let stopped = call_cri::<()>(socket, "/runtime.v1.RuntimeService/StopContainer", request, SANDBOX_TIMEOUT * 2);
    stopped.await.map_err(|status| io::Error::other(status.message()))
}

async fn call_image_service(
    socket: &Path,
    call: &'static str,
    (name, verbose): (&str, bool),
    limit: Duration,
) -> io::Result<ImageResponse> {
    let request = ImageRequest { image: Some(Image { name: name.to_owned() }), verbose };
    call_cri(socket, call, request, limit).await.map_err(|status| io::Error::other(status.message()))
}

async fn call_cri<T>(
    socket: &Path,
    call: &'static str,
    request: impl prost::Message + 'static,
    limit: Duration,
) -> Result<T, Status>
where
    T: prost::Message + Default + 'static,
{
    let disconnected = |error: tonic::transport::Error| Status::unavailable(error.to_string());
    let probe = async {
        let connector = Connector::once(UnixStream::connect(socket).await?, "not connected");
        let channel = connector.connect(Endpoint::from_static("http://localhost")).await.map_err(disconnected)?;
        let mut client = tonic::client::Grpc::new(channel);
        client.ready().await.map_err(disconnected)?;
        let codec = tonic_prost::ProstCodec::default();
        Ok(client.unary(Request::new(request), PathAndQuery::from_static(call), codec).await?.into_inner())
    };
    let late = |_| Status::deadline_exceeded(format!("no answer within {} s", limit.as_secs()));
    tokio::time::timeout(limit, Box::pin(probe)).await.map_err(late)?
}

/// Returns the source address that the kernel would use to reach `to`.
pub(crate) fn source_towards(to: IpAddr) -> Option<IpAddr> {
    let any: IpAddr = if to.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect((to, 9)).ok()?;
    socket.local_addr().ok().map(|address| address.ip())
}

/// Checks whether an interface has `address`. With the sysctl `ip_nonlocal_bind`, which load balancers
/// often set, any address can be bound, so this also looks up the route.
pub(crate) fn is_assigned(address: IpAddr) -> bool {
    match UdpSocket::bind((address, 0)) {
        Err(error) => error.kind() != io::ErrorKind::AddrNotAvailable,
        // A secondary IPv4 address is not the source towards itself, but only an assigned one can send.
        Ok(socket) if address.is_ipv4() => socket.connect((address, 9)).is_ok(),
        Ok(_) => address.is_unspecified() || source_towards(address) == Some(address),
    }
}

#[cfg(test)]
mod tests;
