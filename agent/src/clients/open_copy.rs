//! Answers the requests of `muster cluster snapshot open`, which arrive through tunnels. The job that runs the copy
//! sends each one as a GET, so the copy's credentials never leave it.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use http_body_util::BodyExt as _;
use muster_model::open_snapshot::{Head, IDLE_TIMEOUT, LIFETIME, MESSAGE_BYTES_MAX, Query, READS_MAX};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader, DuplexStream};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until, timeout};
use tonic::body::Body;
use tonic::codegen::http::{Response, header::CONTENT_TYPE};

/// How long a server may take to send its query.
const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

/// The API server of a running copy.
#[async_trait::async_trait]
pub(crate) trait CopyApi: Sync {
    /// Sends `query` as a GET request, and returns once the response's headers have arrived.
    async fn answer(&self, query: &Query) -> Result<Response<Body>, String>;
}

/// A query, and the tunnel that waits for its response.
#[derive(Debug)]
struct Read {
    query: Query,
    connection: DuplexStream,
}

/// A job whose copy is ready.
#[derive(Debug)]
struct Holder {
    job: String,
    reads: mpsc::Sender<Read>,
}

/// Passes queries from tunnels to the job that holds a copy open. Clones share that job.
#[derive(Clone, Debug, Default)]
pub(crate) struct OpenCopy {
    holder: Arc<Mutex<Option<Holder>>>,
}

impl OpenCopy {
    /// Answers the queries for the job with the ID `job` until they cease or the copy expires, and returns which
    /// of the two happened. Dropping the future ends all responses.
    pub(crate) async fn hold(&self, job: &str, api: &dyn CopyApi) -> &'static str {
        let (reads, mut queue) = mpsc::channel(READS_MAX);
        *self.holder.lock().unwrap_or_else(PoisonError::into_inner) = Some(Holder { job: job.to_owned(), reads });
        let (expiry, mut last_read) = (Instant::now() + LIFETIME, Instant::now());
        let mut responses = FuturesUnordered::new();
        loop {
            tokio::select! {
                () = sleep_until(expiry) => return "closed the copy, because it has expired",
                () = sleep_until(last_read + IDLE_TIMEOUT) => return "closed the copy, because its client has gone",
                Some(read) = queue.recv(), if responses.len() < READS_MAX => {
                    last_read = Instant::now();
                    responses.push(Box::pin(respond(api, read)));
                }
                // An error means that the reader has gone, or will find the response incomplete.
                Some(_) = responses.next() => {}
            }
        }
    }

    /// Reads the query of a tunnel, and passes both to the job that the query names.
    pub(crate) async fn accept(&self, mut connection: DuplexStream) -> io::Result<()> {
        let mut line = String::new();
        let mut reader = BufReader::new((&mut connection).take(MESSAGE_BYTES_MAX as u64));
        timeout(QUERY_TIMEOUT, reader.read_line(&mut line)).await??;
        let query: Query = serde_json::from_str(&line)?;
        let Some(reads) = self.queue_of(&query.job) else {
            return send_head(&mut connection, &Head::Failed("the copy is not running".to_owned())).await;
        };
        let Err(refused) = reads.try_send(Read { query, connection }) else { return Ok(()) };
        let busy = Head::Failed("the copy has too many requests".to_owned());
        send_head(&mut refused.into_inner().connection, &busy).await
    }

    fn queue_of(&self, job: &str) -> Option<mpsc::Sender<Read>> {
        let holder = self.holder.lock().unwrap_or_else(PoisonError::into_inner);
        holder.as_ref().filter(|it| it.job == job && !it.reads.is_closed()).map(|it| it.reads.clone())
    }
}

async fn respond(api: &dyn CopyApi, read: Read) -> io::Result<()> {
    let (mut incoming, mut outgoing) = tokio::io::split(read.connection);
    tokio::select! {
        sent = relay(api, &read.query, &mut outgoing) => sent,
        // The server sends nothing after its query, so a read ends only when it has gone.
        _ = incoming.read_u8() => Ok(()),
    }
}

async fn relay(api: &dyn CopyApi, query: &Query, connection: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
    let (parts, mut body) = match api.answer(query).await {
        Ok(response) => response.into_parts(),
        Err(why) => return send_head(connection, &Head::Failed(why)).await,
    };
    let content_type = parts.headers.get(CONTENT_TYPE).and_then(|it| it.to_str().ok()).unwrap_or_default().to_owned();
    send_head(connection, &Head::Response { status: parts.status.as_u16(), content_type }).await?;
    while let Some(frame) = body.frame().await {
        let data = frame.map_err(io::Error::other)?.into_data().unwrap_or_default();
        for chunk in data.chunks(MESSAGE_BYTES_MAX) {
            connection.write_u32(chunk.len() as u32).await?;
            connection.write_all(chunk).await?;
        }
    }
    connection.write_u32(0).await
}

async fn send_head(connection: &mut (impl AsyncWrite + Unpin), head: &Head) -> io::Result<()> {
    let mut line = serde_json::to_vec(head)?;
    line.push(b'\n');
    connection.write_all(&line).await
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    struct Echo;

    #[async_trait::async_trait]
    impl CopyApi for Echo {
        async fn answer(&self, query: &Query) -> Result<Response<Body>, String> {
            Ok(Response::new(Body::new(query.path.clone())))
        }
    }

    const ANSWER: &str = "{\"Response\":{\"status\":200,\"content_type\":\"\"}}\n\0\0\0\x04/api\0\0\0\0";
    const ABSENT: &str = "{\"Failed\":\"the copy is not running\"}\n";

    async fn ask(copy: &OpenCopy, job: &str) -> String {
        let (mut near, far) = tokio::io::duplex(MESSAGE_BYTES_MAX);
        let query = Query { job: job.into(), path: "/api".into(), accept: String::new() };
        near.write_all(format!("{}\n", serde_json::json!(query)).as_bytes()).await.unwrap();
        copy.accept(far).await.unwrap();
        let mut answer = String::new();
        near.read_to_string(&mut answer).await.unwrap();
        answer
    }

    #[tokio::test(start_paused = true)]
    async fn copy_answers_only_for_its_own_job_and_closes_when_the_requests_cease() {
        let (copy, started) = (OpenCopy::default(), Instant::now());
        assert_eq!(ask(&copy, "job-2").await, ABSENT);
        let client = async {
            sleep(IDLE_TIMEOUT / 3).await;
            assert_eq!(ask(&copy, "job-2").await, ANSWER);
            sleep(IDLE_TIMEOUT / 3).await;
            assert_eq!(ask(&copy, "job-1").await, ABSENT);
        };
        let (summary, ()) = tokio::join!(copy.hold("job-2", &Echo), client);
        assert!(summary.ends_with("its client has gone"), "{summary}");
        assert_eq!(started.elapsed().as_secs(), (IDLE_TIMEOUT / 3 + IDLE_TIMEOUT).as_secs());
        assert_eq!(ask(&copy, "job-2").await, ABSENT);
    }

    #[tokio::test(start_paused = true)]
    async fn copy_expires_although_it_is_in_use() {
        let (copy, started) = (OpenCopy::default(), Instant::now());
        let client = async {
            sleep(Duration::from_secs(7)).await;
            while ask(&copy, "job-2").await == ANSWER {
                sleep(Duration::from_secs(7)).await;
            }
        };
        let (summary, ()) = tokio::join!(copy.hold("job-2", &Echo), client);
        assert!(summary.ends_with("it has expired") && started.elapsed() >= LIFETIME, "{summary}");
    }
}
