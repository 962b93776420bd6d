//! Sends requests from the network namespace of a Pod, so that the Pod's image needs no tools.

use std::fs::{self, File};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::os::fd::AsFd as _;
use std::time::{Duration, Instant};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use super::PodRequest;

/// The time in which a request must be answered.
const TIMEOUT: Duration = Duration::from_secs(2);
const ACCEPT_INTERVAL: Duration = Duration::from_millis(10);
const DNS_PORT: u16 = 53;
/// A query's header: an ID, the flag "recursion desired", and one question (RFC 1035, section 4.1.1).
const QUERY_HEADER: [u8; 12] = [0x6d, 0x75, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
/// The end of a question's name, the type A and the class IN.
const QUESTION_END: [u8; 5] = [0, 0, 1, 0, 1];

/// Finds a process of a container. Every runtime names a container's cgroup after its ID.
pub(super) fn container_pid(id: &str) -> Option<i32> {
    let own_network = fs::read_link("/proc/self/ns/net").ok().filter(|_| !id.is_empty())?;
    let mut pids = fs::read_dir("/proc").ok()?.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    pids.find(|pid: &i32| {
        // CRI-O's monitor also has the ID in its cgroup, but is on the host's network.
        fs::read_to_string(format!("/proc/{pid}/cgroup")).is_ok_and(|groups| groups.contains(id))
            && fs::read_link(format!("/proc/{pid}/ns/net")).is_ok_and(|network| network != own_network)
    })
}

/// Sends `request` from the network namespace of the process `pid`. Blocks until it is answered or times out.
pub(super) fn send(pid: i32, request: &PodRequest) -> io::Result<()> {
    match request {
        PodRequest::Lookup { server, name } => {
            let socket = in_network_of(pid, || UdpSocket::bind((unspecified(*server), 0)))?;
            look_up(&socket, SocketAddr::new(*server, DNS_PORT), name)
        }
        PodRequest::Connect(address) => in_network_of(pid, || TcpStream::connect_timeout(address, TIMEOUT)).map(drop),
        PodRequest::ConnectToPeer { address, peer_pid } => {
            let listener = in_network_of(*peer_pid, || TcpListener::bind((unspecified(address.ip()), address.port())))?;
            let _connection = in_network_of(pid, || TcpStream::connect_timeout(address, TIMEOUT))?;
            // A proxy may accept a connection that it cannot forward.
            await_connection(&listener)
        }
    }
}

/// Runs `open` in the network namespace of the process `pid`. A socket stays in the namespace in which it was created.
fn in_network_of<T: Send>(pid: i32, open: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    in_network(&File::open(format!("/proc/{pid}/ns/net"))?, open)
}

/// Runs `open` in the network namespace `namespace`.
pub(super) fn in_network<T: Send>(namespace: &File, open: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    let enter = || {
        move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?;
        open()
    };
    // A new thread, because one of a pool would do other work in the Pod's namespace.
    std::thread::scope(|scope| {
        std::thread::Builder::new().spawn_scoped(scope, enter)?.join().map_err(|_| io::ErrorKind::Other)?
    })
}

fn await_connection(listener: &TcpListener) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let started_at = Instant::now();
    loop {
        match listener.accept() {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock && started_at.elapsed() < TIMEOUT => {
                std::thread::sleep(ACCEPT_INTERVAL);
            }
            accepted => return accepted.map(drop).map_err(as_timeout),
        }
    }
}

const fn unspecified(family: IpAddr) -> IpAddr {
    if family.is_ipv4() { IpAddr::V4(Ipv4Addr::UNSPECIFIED) } else { IpAddr::V6(Ipv6Addr::UNSPECIFIED) }
}

/// Rewords the error of a socket whose timeout has passed.
fn as_timeout(error: io::Error) -> io::Error {
    if error.kind() == io::ErrorKind::WouldBlock { io::ErrorKind::TimedOut.into() } else { error }
}

fn look_up(socket: &UdpSocket, server: SocketAddr, name: &str) -> io::Result<()> {
    let mut query = QUERY_HEADER.to_vec();
    for label in name.split('.') {
        query.push(u8::try_from(label.len()).map_err(|_| io::ErrorKind::InvalidInput)?);
        query.extend(label.as_bytes());
    }
    query.extend(QUESTION_END);
    // Like a resolver, a connected socket ignores an answer from another address.
    socket.connect(server)?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    socket.send(&query)?;
    let mut header = [0; QUERY_HEADER.len()];
    let length = socket.recv(&mut header).map_err(as_timeout)?;
    if length < header.len() || header[..2] != QUERY_HEADER[..2] {
        return Err(io::Error::other("the answer is not a DNS response"));
    }
    match header[3] & 0x0f {
        0 => Ok(()),
        3 => Err(io::Error::other("the name does not exist (NXDOMAIN)")),
        code => Err(io::Error::other(format!("the DNS server answers with the error code {code}"))),
    }
}
