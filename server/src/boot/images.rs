//! Serves the kernel and initramfs of uploaded OS images, and boots them by name.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::{Extension, Path, Request};
use axum::response::Response;
use http::StatusCode;
use muster_model::artifact::{ArtifactKind, INITRAMFS, KERNEL};

use super::{Site, error_response, normalize_arch, serve_file};
use crate::artifacts;
use crate::config::{Boot, BootProfile};
use crate::context::Server;
use crate::web::connection::Download;

/// The kernel arguments that precede `[boot] args`. They show the boot on the screen and on a BMC's
/// serial console.
const DEFAULT_ARGS: &str = "console=tty0 console=ttyS0,115200";

/// Returns what `/boot/ipxe/NAME` boots, or `/boot/ipxe` if `name` is `None`. The server's settings take
/// precedence over an uploaded OS image. Without a name, that is `[boot] image`, or else the only image.
/// Cluster files have no influence, because all clusters share the default.
pub(super) fn profile(server: &Server, settings: &Boot, name: Option<&str>) -> Option<BootProfile> {
    let configured = settings.profile(name);
    if configured.as_ref().is_some_and(|profile| !profile.kernel.is_empty()) {
        return configured;
    }
    let name = name.or(Some(settings.image.as_str()).filter(|image| !image.is_empty()));
    let mut images: BTreeSet<String> = server.store.read(|state| {
        let all = state.artifacts.iter().map(|stored| &stored.artifact);
        let selected = all.filter(|it| it.kind == ArtifactKind::OsImage && name.is_none_or(|name| it.name == name));
        selected.map(|image| image.name.clone()).collect()
    });
    let Some(image) = images.pop_first().filter(|_| images.is_empty()) else { return configured };
    // iPXE resolves these against the script's URL, which the machine is known to reach.
    let [kernel, initrd] = [KERNEL, INITRAMFS].map(|file| format!("/boot/images/{image}/${{buildarch}}/{file}"));
    Some(BootProfile { kernel, initrd, args: format!("{DEFAULT_ARGS} {}", settings.args) })
}

/// Serves the kernel or the initramfs of an OS image. The disk image is only for approved nodes.
pub(super) async fn file(
    Extension(site): Extension<Arc<Site>>,
    Extension(download): Extension<Download>,
    Path((image, architecture, name)): Path<(String, String, String)>,
    request: Request,
) -> Response {
    let server = &site.server;
    let found = server.store.read(|state| {
        state.artifact(ArtifactKind::OsImage, &image, &normalize_arch(&architecture))?.file(&name).cloned()
    });
    let Some(file) = found.filter(|_| [KERNEL, INITRAMFS].contains(&name.as_str())) else {
        let why = "no OS image has this kernel or initramfs; `muster get os-images` shows names and architectures";
        return error_response(StatusCode::NOT_FOUND, why);
    };
    match artifacts::verified_path(server, &file.sha256).await {
        Ok(path) => {
            download.mark_started_with_size(file.size);
            serve_file(server, &path, request).await
        }
        Err(error) => error_response(StatusCode::SERVICE_UNAVAILABLE, &error.to_string()),
    }
}
