//! Tests sign-ins against a real OpenID Connect provider, with headless Chromium for people.

use std::fs;
use std::net::Ipv4Addr;

use anyhow::{Context as _, Result, ensure};
use muster_proto::enrolment::v1::{StartSignInRequest, sign_in_service_client::SignInServiceClient};
use muster_tests::raw::{self, Listener};
use muster_tests::{
    Browser, ClusterFile, HttpsClient, MEDIUM_TIMEOUT, OidcProvider, Output, Server, WebCa, eventually,
    eventually_async,
};
use serde_json::{Value, json};
use tokio::task::JoinSet;

/// A server with the clusters `prod` and `dev`, and a provider.
struct Site {
    provider: OidcProvider,
    server: Server,
    web_ca: WebCa,
}

impl Site {
    fn start() -> Result<Self> {
        let mut server = Server::prepared("debug")?;
        let web_ca = WebCa::new()?;
        server.enable_dashboard(&web_ca)?;
        server.start()?;
        server.wait_ready()?;
        for name in ["prod", "dev"] {
            ClusterFile::new(name).pool("worker", "worker", "approve", &[]).apply(&server)?;
        }
        Ok(Self { provider: OidcProvider::start(server.home())?, server, web_ca })
    }

    fn apply(&self, name: &str, spec: Value, options: &[&str]) -> Result<Output> {
        self.server.muster_with(
            &[&["fleet", "issuer", "apply", "-f", "-"], options].concat(),
            &self.provider.issuer_file(name, spec),
        )
    }

    fn admit_people(&self, client: &str, options: &[&str]) -> Result<()> {
        let rules = json!([
            { "claims": { "groups": "platform" }, "role": "admin", "fleet": true },
            { "claims": { "groups": "team" }, "role": "viewer", "clusters": ["dev"] },
        ]);
        let spec =
            json!({ "clientId": client, "scopes": ["groups"], "deviceFlow": client == "confidential", "rules": rules });
        prints(&self.apply("corp", spec, options)?, "muster login ")
    }

    /// Returns the option that selects the client configuration of a device.
    fn config(&self, device: &str) -> String {
        format!("--config={}/{device}/config.toml", self.server.home().display())
    }

    fn on(&self, device: &str, args: &[&str]) -> Result<Output> {
        self.server.muster(&[args, &[&self.config(device)]].concat())
    }

    fn exchange(&self, device: &str, token: &str, options: &[&str]) -> Result<Output> {
        let endpoint = self.server.endpoint()?;
        let args = ["login", &endpoint.server, "--ca", &endpoint.pin, "--token-file=-", &self.config(device)];
        self.server.muster_with(&[&args, options].concat(), token)
    }

    async fn browser(&self) -> Result<Browser> {
        let hosts =
            format!("--host-resolver-rules=MAP muster.example.org {}, MAP *.com ~NOTFOUND", self.server.address());
        Browser::start_with(self.server.home(), &[&hosts, "--ignore-certificate-errors"]).await
    }

    /// Runs `muster login`, and approves it in the browser as ann.
    async fn log_in(&self, browser: &Browser, device: &str, options: &[&str]) -> Result<Output> {
        let log = self.server.home().join(format!("login-{}.log", fastrand::u64(..)));
        let mut login = self.server.begin(&[&["login", &self.config(device)], options].concat(), &log)?;
        let link = eventually("the link", MEDIUM_TIMEOUT, || {
            let text = fs::read_to_string(&log).unwrap_or_default();
            text.lines().find(|line| line.starts_with("https://")).map(str::to_owned).ok_or(text)
        })?;
        browser.devtools("Network.clearBrowserCookies", json!({})).await?;
        if let Some((_, redirect)) = url::Url::parse(&link)?.query_pairs().find(|(name, _)| name == "redirect_uri") {
            browser.open(&format!("{redirect}?code=other&state=other")).await?;
            shows(browser, "not the sign-in").await?;
        }
        browser.open(&link).await?;
        if options.contains(&"--device") {
            browser.press("button[autofocus][form]").await?;
        }
        approve(browser).await?;
        Ok(Output {
            code: login.wait_for_exit(MEDIUM_TIMEOUT)?,
            stdout: fs::read_to_string(&log)?,
            stderr: String::new(),
        })
    }
}

async fn shows(browser: &Browser, wanted: &str) -> Result<()> {
    eventually_async(wanted, MEDIUM_TIMEOUT, async || {
        let text = browser.text().await.map_err(|error| error.to_string())?;
        if text.contains(wanted) { Ok(()) } else { Err(text) }
    })
    .await
}

/// Signs in at the provider as ann, and consents.
async fn approve(browser: &Browser) -> Result<()> {
    shows(browser, "Sign-in").await?;
    browser.type_into("[name=login]", "ann").await?;
    browser.type_into("[name=password]", "any").await?;
    browser.press("button[type=submit]").await?;
    browser.press("form:has([value=consent]) button").await
}

fn prints(output: &Output, text: &str) -> Result<()> {
    ensure!(
        output.code == 0 && (output.stdout.contains(text) || output.stderr.contains(text)),
        "no {text:?}: {output:?}"
    );
    Ok(())
}

fn fails(output: &Output, why: &str) -> Result<()> {
    ensure!(output.code != 0 && (output.stdout.contains(why) || output.stderr.contains(why)), "no {why:?}: {output:?}");
    Ok(())
}

/// Signs in with the flow that `options` select, through a key rotation, a lost group and an outage.
async fn check_flow(mut site: Site, options: &[&str]) -> Result<Site> {
    let (browser, endpoint) = (site.browser().await?, site.server.endpoint()?);
    let first_time = [&[&endpoint.server, "--ca", &endpoint.pin], options].concat();
    let wrong_pin = format!("--ca=sha256:{}", "0".repeat(64));
    fails(&site.on("laptop", &[&["login", &endpoint.server, &wrong_pin], options].concat())?, "pin")?;
    site.provider.set_groups("ann", "team platform")?;
    prints(&site.log_in(&browser, "laptop", &first_time).await?, "admin of the whole fleet")?;
    prints(&site.on("laptop", &["get", "users"])?, "oidc.ann.")?;
    fails(&site.on("laptop", &["server", "token", "create"])?, "your access expires")?;
    fails(&site.on("laptop", &["user", "renew"])?, "muster login")?;
    fails(&site.apply("mine", json!({}), &[&site.config("laptop")])?, "your access expires")?;

    site.provider.rotate_key()?;
    site.provider.set_groups("ann", "team")?;
    prints(&site.log_in(&browser, "desktop", &first_time).await?, "viewer of dev")?;
    fails(&site.on("laptop", &["get", "clusters"])?, "muster login")?;
    let clusters = site.on("desktop", &["get", "clusters"])?.stdout;
    ensure!(clusters.contains("dev") && !clusters.contains("prod"), "{clusters}");

    site.provider.set_groups("ann", "")?;
    fails(&site.log_in(&browser, "laptop", options).await?, "no rule grants you access")?;
    fails(&site.on("desktop", &["get", "clusters"])?, "has ended")?;
    assert_eq!(site.on("desktop", &["get", "clusters"])?.code, 8);
    ensure!(site.server.done(&["fleet", "audit", "list"])?.contains("NoMatchingRule"));

    site.provider.set_groups("ann", "team")?;
    prints(&site.log_in(&browser, "laptop", options).await?, "viewer of dev")?;
    assert_eq!(fs::read_dir(site.server.home().join("laptop"))?.count(), 3, "the previous key is deleted");
    site.provider.stop();
    site.server.kill_and_restart()?;
    site.server.wait_ready()?;
    fails(&site.on("laptop", &[&["login"], options].concat())?, "the request to the issuer failed")?;
    prints(&site.on("laptop", &["get", "clusters"])?, "dev")?;
    prints(&site.on("laptop", &["logout"])?, "Signed out")?;
    fails(&site.on("laptop", &["get", "clusters"])?, "has ended")?;
    browser.close().await?;
    Ok(site)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs Chromium and oidc-provider"]
async fn code_flow_follows_the_providers_keys_and_groups() -> Result<()> {
    let site = Site::start()?;
    site.admit_people("public", &[])?;
    Box::pin(check_flow(site, &[])).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs Chromium and oidc-provider"]
async fn device_flow_follows_the_providers_keys_and_groups_with_a_sealed_client_secret() -> Result<()> {
    let site = Site::start()?;
    let secret = site.server.home().join("secret");
    fs::write(&secret, OidcProvider::CLIENT_SECRET)?;
    site.admit_people("confidential", &["--client-secret-file", &secret.to_string_lossy()])?;
    site.admit_people("confidential", &[])?;
    site.server.done(&["fleet", "seal", "rotate"])?;
    let Site { server, .. } = Box::pin(check_flow(site, &["--device"])).await?;
    let printed =
        server.log() + &server.done(&["fleet", "audit", "export"])? + &server.done(&["get", "issuers", "-o=json"])?;
    ensure!(!printed.contains("canary of") && !printed.contains("eyJ"), "a secret or a token was printed");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs Chromium and oidc-provider"]
async fn dashboard_button_signs_in_until_the_issuer_is_deleted() -> Result<()> {
    const DASHBOARD: &str = "https://muster.example.org:9448";
    let site = Site::start()?;
    site.admit_people("public", &[])?;
    site.provider.set_groups("ann", "team")?;
    let browser = site.browser().await?;
    browser.open(DASHBOARD).await?;
    browser.press("form[action='/sign-in/corp'] button").await?;
    shows(&browser, "Sign-in").await?;
    browser.open(&format!("{DASHBOARD}/sign-in/corp/callback?code=other&state=other")).await?;
    shows(&browser, "this browser did not start the sign-in").await?;
    browser.open(DASHBOARD).await?;
    browser.press("form[action='/sign-in/corp'] button").await?;
    approve(&browser).await?;
    shows(&browser, "oidc.ann.").await?;
    shows(&browser, "dev").await?;
    ensure!(!browser.text().await?.contains("prod"));
    site.server.done(&["fleet", "issuer", "delete", "corp", "--yes"])?;
    browser.open(DASHBOARD).await?;
    shows(&browser, "muster dashboard --link").await?;
    browser.close().await
}

#[test]
#[ignore = "e2e: needs oidc-provider"]
fn another_site_cannot_start_a_sign_in_or_use_up_those_of_its_visitors_address() -> Result<()> {
    let site = Site::start()?;
    site.admit_people("public", &[])?;
    let mut browser = HttpsClient::new(&site.server, 9448, "muster.example.org", &site.web_ca.pem()?)?;
    // More than the burst of an address.
    for _ in 0..400 {
        assert_eq!(browser.get("/sign-in/corp")?.code, 405);
        assert_eq!(browser.post_from("https://other.example", "/sign-in/corp", &[])?.code, 403);
    }
    let started = browser.post("/sign-in/corp", &[])?;
    ensure!(started.header("refresh").is_some_and(|it| it.contains("code_challenge")), "{started:?}");
    ensure!(!site.server.log().contains("RateLimited"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs oidc-provider"]
async fn device_flow_is_opt_in_and_many_addresses_share_one_limit_on_requests_to_the_issuer() -> Result<()> {
    let site = Site::start()?;
    site.admit_people("public", &[])?;
    let endpoint = site.server.endpoint()?;
    fails(&site.on("laptop", &["login", &endpoint.server, "--ca", &endpoint.pin, "--device"])?, "spec.deviceFlow")?;
    prints(&site.apply("corp", json!({ "clientId": "public", "deviceFlow": true }), &[])?, "applied")?;
    let mut hosts = JoinSet::new();
    for number in 1..=32 {
        let channel =
            raw::channel_from(Ipv4Addr::new(127, 68, 0, number), &site.server, Listener::Enrolment, None, 1 << 16)?;
        hosts.spawn(async move {
            // Each address stays within its own burst.
            for _ in 0..250 {
                SignInServiceClient::new(channel.clone()).start_sign_in(StartSignInRequest::default()).await?;
            }
            Ok::<_, tonic::Status>(())
        });
    }
    let refused = hosts.join_next().await.context("no host")??.err().context("every request reached the issuer")?;
    ensure!(refused.message().contains("too many requests to the issuer"), "{refused}");
    Ok(())
}

#[test]
#[ignore = "e2e: needs oidc-provider"]
fn pipeline_token_is_exchanged_once_and_each_refusal_has_its_reason() -> Result<()> {
    let mut site = Site::start()?;
    let mut rule = json!({ "claims": { "repository_id": "7", "ref_protected": "true" }, "role": "admin" });
    fails(&site.apply("ci", json!({ "rules": [rule] }), &[])?, "fleet: true")?;
    rule["clusters"] = json!(["dev"]);
    fails(&site.apply("ci", json!({ "rules": [rule] }), &[])?, "needs event_name")?;
    rule["claims"]["event_name"] = json!("push");
    prints(&site.apply("ci", json!({ "rules": [rule] }), &[])?, "--token-file")?;
    site.admit_people("public", &[])?;
    let audience = site.server.json(&["get", "issuers"])?["items"][0]["audience"].clone();
    let claims = json!({ "aud": audience, "sub": "repo:a/b", "repository": "a/b", "repository_id": "7", "ref_protected": "true", "event_name": "push" });
    let retired = site.provider.token(&claims)?;
    site.provider.rotate_key()?;
    let token = site.provider.token(&claims)?;
    prints(&site.exchange("job", &token, &[])?, "admin of dev")?;
    let created = site.on("job", &["token", "create", "--cluster=dev", "--pool=worker", "--ttl=24h", "-o=json"])?;
    let users = site.server.json(&["get", "users"])?;
    let expiry = |of: &Value| of["expires"].as_str().map(|time| time[..19].to_owned()).context(of.to_string());
    assert_eq!(expiry(&serde_json::from_str::<Value>(&created.stdout)?["stored"])?, expiry(&users["items"][0])?);

    site.server.kill_and_restart()?;
    site.server.wait_ready()?;
    fails(&site.exchange("thief", &token, &[])?, "already used")?;
    fails(&site.exchange("thief", &retired, &[])?, "not signed by any current key")?;
    for (name, value, why) in [
        ("iss", json!("https://other.example"), "issuer is not configured"),
        ("alg", json!("HS256"), "algorithm"),
        ("aud", json!("public"), "another audience"),
        ("exp", json!(1), "has expired"),
        ("nbf", json!(1_u64 << 40), "not valid yet"),
        ("ref_protected", json!("false"), "no rule"),
    ] {
        let mut changed = claims.clone();
        changed[name] = value;
        fails(&site.exchange("thief", &site.provider.token(&changed)?, &[])?, why)?;
    }
    let audited =
        || Ok::<_, anyhow::Error>(site.server.done(&["fleet", "audit", "export"])?.matches("RefuseSignIn").count());
    assert_eq!(audited()?, 5, "only tokens with a valid signature are audited");
    prints(&site.on("job", &["get", "clusters"])?, "dev")?;
    for _ in 0..30 {
        fails(&site.exchange("thief", &token, &[])?, "already used")?;
    }
    let (log, metrics) = (site.server.log(), site.server.http("/metrics")?.1);
    ensure!(
        (24..30).contains(&audited()?)
            && (20..30).contains(&log.matches("a sign-in was refused").count())
            && !log.contains(&token)
    );
    ensure!(metrics.contains(r#"muster_authentication_failures_total{reason="oidc"} 38"#));

    prints(&site.exchange("job", &site.provider.token(&claims)?, &["--ttl=5s"])?, "signed in")?;
    eventually("the sign-in expires", MEDIUM_TIMEOUT, || {
        site.on("job", &["get", "clusters"])
            .and_then(|it| fails(&it, "muster login"))
            .map_err(|error| error.to_string())
    })
}
