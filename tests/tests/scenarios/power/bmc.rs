//! A Redfish service with one machine, which behaves as a vendor's BMC is documented or recorded to.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};

use anyhow::{Context as _, Result};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use rcgen::PublicKeyData as _;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ServerConfig, ServerConnection, StreamOwned, SupportedProtocolVersion};
use rustls_pki_types::PrivatePkcs8KeyDer;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

pub(super) const PASSWORD: &str = "correct-horse-7731";
const SYSTEM: &str = "/redfish/v1/Systems/1";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Vendor {
    Generic,
    /// Has the service tag in `SKU`, and refuses `If-Match` on an action.
    Idrac9,
    /// Like `Idrac9`, but takes boot settings only in its settings resource.
    Idrac10,
    /// Lists reset types only under `ActionInfo`, has a UUID of zeros and a MAC address and a second system,
    /// and resets a boot mode that is omitted.
    Supermicro,
    /// Has weak ETags and no `PowerCycle`, and refuses the boot mode.
    Hpe,
    /// Like `Generic`, but redirects each path to the one with a final slash, under a name that only it knows.
    Ilo4,
}

/// How a BMC's TLS differs from the usual one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tls {
    Usual,
    /// It has a certificate of X.509 version 1.
    Version1(&'static SupportedProtocolVersion),
    /// It presents such a certificate, and signs with another key.
    StolenVersion1(&'static SupportedProtocolVersion),
    /// It enables no cipher suite that a client could agree on.
    NoCommonSuite,
}

#[derive(Debug)]
pub(super) struct Machine {
    pub(super) is_on: bool,
    pub(super) uuid: String,
    pub(super) serial: String,
    pub(super) password: String,
    pub(super) boot: Value,
    /// The reset types of all actions that have arrived.
    pub(super) resets: Vec<String>,
    /// The number of requests that had an `Authorization` header.
    pub(super) logins: usize,
    /// A response that replaces all others.
    pub(super) fixed_response: Option<(u16, String)>,
    /// Whether requests wait, and how many have.
    pub(super) is_stalled: bool,
    pub(super) stalled: usize,
    pub(super) reset_target: String,
    tls: Arc<ServerConfig>,
    pub(super) certificate: String,
}

pub(super) struct FakeBmc {
    pub(super) address: SocketAddr,
    machine: Arc<Mutex<Machine>>,
}

/// Encodes a certificate that has neither a version nor extensions (RFC 5280, section 4.1). Its own signature is empty.
fn version_1_certificate(key: &rcgen::KeyPair) -> Vec<u8> {
    let der = |tag: u8, content: &[u8]| {
        let length = u8::try_from(content.len()).unwrap();
        [&[tag][..], if length < 0x80 { &[] } else { &[0x81] }, &[length], content].concat()
    };
    let sequence = |parts: &[&[u8]]| der(0x30, &parts.concat());
    let ecdsa_with_sha256 = sequence(&[&der(6, &[0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3, 2])]);
    let (name, time) = (sequence(&[]), der(0x17, b"200101000000Z"));
    let (serial, validity, key) = (der(2, &[1]), sequence(&[&time, &time]), key.subject_public_key_info());
    let signed = sequence(&[&serial, &ecdsa_with_sha256, &name, &validity, &name, &key]);
    sequence(&[&signed, &ecdsa_with_sha256, &der(3, &[0])])
}

/// Returns a server's settings with a new certificate, and the fingerprint of that.
fn new_certificate(tls: Tls) -> Result<(Arc<ServerConfig>, String)> {
    let made = rcgen::generate_simple_self_signed(["bmc.invalid".to_owned()])?;
    let (certificate, version) = match tls {
        Tls::Usual | Tls::NoCommonSuite => (made.cert.der().to_vec(), &rustls::version::TLS12),
        Tls::Version1(version) => (version_1_certificate(&made.signing_key), version),
        Tls::StolenVersion1(version) => (version_1_certificate(&rcgen::KeyPair::generate()?), version),
    };
    let mut provider = Arc::unwrap_or_clone(muster_trust::provider());
    if tls == Tls::NoCommonSuite {
        // The key is not one for RSA.
        provider.cipher_suites.retain(|it| it.suite() == rustls::CipherSuite::TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384);
    }
    let key =
        provider.key_provider.load_private_key(PrivatePkcs8KeyDer::from(made.signing_key.serialize_der()).into())?;
    let fingerprint = format!("sha256:{}", hex::encode(Sha256::digest(&certificate)));
    let resolver = SingleCertAndKey::from(CertifiedKey::new(vec![certificate.into()], key));
    let config = ServerConfig::builder_with_provider(provider.into()).with_protocol_versions(&[version])?;
    Ok((Arc::new(config.with_no_client_auth().with_cert_resolver(Arc::new(resolver))), fingerprint))
}

impl FakeBmc {
    /// Starts the BMC of the simulated machine `name`, which is off.
    pub(super) fn start(vendor: Vendor, name: &str) -> Result<Self> {
        let (listener, facts) = (TcpListener::bind("127.0.0.1:0")?, muster_agent::facts::simulated(name));
        let (tls, certificate) = new_certificate(Tls::Usual)?;
        let machine = Arc::new(Mutex::new(Machine {
            is_on: false,
            uuid: facts.uuid,
            serial: facts.serial,
            password: PASSWORD.to_owned(),
            boot: json!({ "BootSourceOverrideEnabled": "Disabled", "BootSourceOverrideMode": "UEFI" }),
            resets: Vec::new(),
            logins: 0,
            fixed_response: None,
            is_stalled: false,
            stalled: 0,
            reset_target: format!("{SYSTEM}/Actions/ComputerSystem.Reset"),
            tls,
            certificate,
        }));
        let (address, shared) = (listener.local_addr()?, machine.clone());
        std::thread::spawn(move || {
            for (stream, machine) in listener.incoming().flatten().map(|stream| (stream, shared.clone())) {
                std::thread::spawn(move || serve(stream, vendor, &machine));
            }
        });
        Ok(Self { address, machine })
    }

    pub(super) fn machine(&self) -> MutexGuard<'_, Machine> {
        self.machine.lock().unwrap()
    }

    pub(super) fn replace_certificate(&self, tls: Tls) -> Result<()> {
        let mut machine = self.machine();
        (machine.tls, machine.certificate) = new_certificate(tls)?;
        Ok(())
    }
}

fn serve(stream: TcpStream, vendor: Vendor, machine: &Mutex<Machine>) -> Result<()> {
    let tls = machine.lock().unwrap().tls.clone();
    let mut stream = BufReader::new(StreamOwned::new(ServerConnection::new(tls)?, stream));
    let head: Vec<String> = (&mut stream).lines().map_while(|line| line.ok().filter(|it| !it.is_empty())).collect();
    let header = |name: &str| head.iter().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
    let mut body = vec![0; header("Content-Length").unwrap_or("0").parse()?];
    stream.read_exact(&mut body)?;
    let request = head.first().context("no request")?.trim_end_matches(" HTTP/1.1");
    if machine.lock().unwrap().is_stalled {
        machine.lock().unwrap().stalled += 1;
        while machine.lock().unwrap().is_stalled {
            std::thread::sleep(std::time::Duration::from_millis(10));
        }
    }
    if let Some((_, path)) = request.split_once(' ').filter(|_| vendor == Vendor::Ilo4 && !request.ends_with('/')) {
        write!(
            stream.get_mut(),
            "HTTP/1.1 308 X\r\nLocation: https://ilo.invalid{path}/\r\nContent-Length: 0\r\n\r\n"
        )?;
        return Ok(stream.get_mut().flush()?);
    }
    let request = if vendor == Vendor::Ilo4 { request.trim_end_matches('/') } else { request };
    let mut machine = machine.lock().unwrap();
    machine.logins += usize::from(header("Authorization").is_some());
    let login = format!("Basic {}", STANDARD.encode(format!("muster:{}", machine.password)));
    let (status, text) = match machine.fixed_response.clone() {
        Some(fixed) => fixed,
        None if header("Authorization") != Some(&login) => (401, String::new()),
        None => {
            let body = serde_json::from_slice(&body).unwrap_or_default();
            let (status, body) = machine.answer(vendor, request, header("If-Match"), &body);
            (status, body.to_string())
        }
    };
    drop(machine);
    let etag = if vendor == Vendor::Hpe { "W/\"7\"" } else { "\"7\"" };
    let head =
        format!("HTTP/1.1 {status} X\r\nETag: {etag}\r\nLocation: /other\r\nContent-Length: {}\r\n\r\n", text.len());
    stream.get_mut().write_all(format!("{head}{text}").as_bytes())?;
    Ok(stream.get_mut().flush()?)
}

impl Machine {
    fn answer(&mut self, vendor: Vendor, request: &str, if_match: Option<&str>, body: &Value) -> (u16, Value) {
        let (method, path) = request.split_once(' ').unwrap_or_default();
        let is_dell = matches!(vendor, Vendor::Idrac9 | Vendor::Idrac10);
        let types: &[&str] = if vendor == Vendor::Supermicro { &["ForceOn", "ForceOff"] } else { &["On", "ForceOff"] };
        match (method, path.strip_prefix(SYSTEM).unwrap_or(path)) {
            ("GET", "/redfish/v1/Systems") => {
                let others = (vendor == Vendor::Supermicro).then_some("/redfish/v1/Systems/Baseboard");
                let members: Vec<Value> =
                    others.into_iter().chain([SYSTEM]).map(|it| json!({ "@odata.id": it })).collect();
                (200, json!({ "Members": members }))
            }
            ("GET", "/redfish/v1/Systems/Baseboard") => (200, json!({ "SerialNumber": "GPU1", "PowerState": "On" })),
            ("GET", "") => (200, self.system(vendor, types)),
            ("GET", "/Settings") => (200, json!({ "Boot": self.boot })),
            ("GET", "/ResetActionInfo") => {
                (200, json!({ "Parameters": [{ "Name": "ResetType", "AllowableValues": types }] }))
            }
            ("POST", "/Actions/ComputerSystem.Reset") => {
                let reset_type = body["ResetType"].as_str().unwrap_or_default();
                self.resets.push(reset_type.to_owned());
                if !types.contains(&reset_type) || (is_dell && if_match.is_some()) {
                    return (400, Value::Null);
                }
                self.is_on = reset_type != "ForceOff";
                (200, Value::Null)
            }
            ("PATCH", rest) if (rest == "/Settings") != (vendor == Vendor::Idrac10) => (400, Value::Null),
            ("PATCH", _) if if_match != Some("\"7\"") => (if if_match.is_some() { 412 } else { 428 }, Value::Null),
            ("PATCH", _) => {
                let mode = match (body["Boot"].get("BootSourceOverrideMode"), vendor) {
                    (Some(_), Vendor::Hpe) => return (400, Value::Null),
                    (None, Vendor::Supermicro) => json!("Legacy"),
                    (given, _) => given.unwrap_or(&self.boot["BootSourceOverrideMode"]).clone(),
                };
                self.boot = body["Boot"].clone();
                self.boot["BootSourceOverrideMode"] = mode;
                (200, Value::Null)
            }
            _ => (404, Value::Null),
        }
    }

    fn system(&self, vendor: Vendor, types: &[&str]) -> Value {
        let mut system = json!({
            "UUID": self.uuid.to_uppercase(),
            "SerialNumber": self.serial,
            "PowerState": if self.is_on { "On" } else { "Off" },
            "Boot": self.boot,
            "Actions": { "#ComputerSystem.Reset": { "target": self.reset_target, "ResetType@Redfish.AllowableValues": types } },
        });
        match vendor {
            Vendor::Idrac9 | Vendor::Idrac10 => {
                (system["SKU"], system["SerialNumber"]) = (json!(self.serial), json!("CNBOARD7"))
            }
            Vendor::Supermicro => {
                system["UUID"] = json!("00000000-0000-0000-0000-3CECEF123456");
                let info = format!("{SYSTEM}/ResetActionInfo");
                system["Actions"]["#ComputerSystem.Reset"] =
                    json!({ "target": self.reset_target, "@Redfish.ActionInfo": info });
            }
            Vendor::Generic | Vendor::Hpe | Vendor::Ilo4 => {}
        }
        if vendor == Vendor::Idrac10 {
            system["@Redfish.Settings"] = json!({ "SettingsObject": { "@odata.id": format!("{SYSTEM}/Settings") } });
            system["Boot"] = json!({ "BootSourceOverrideEnabled": "Disabled", "BootSourceOverrideMode": "UEFI" });
        }
        system
    }
}
