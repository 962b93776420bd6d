//! Tests the binaries on realistic site networks. Each test runs in its own namespaces.

mod regression_tests {
    use std::fs;
    use std::net::Ipv4Addr;
    use std::os::unix::fs::PermissionsExt as _;
    use std::process::Command;

    use anyhow::{Result, ensure};
    use muster_dial::testing::BlackHole;
    use muster_tests::{EnrolmentEndpoint, MEDIUM_TIMEOUT, Server, binaries};
    use sha2::{Digest as _, Sha256};

    #[tokio::test]
    #[ignore = "e2e: needs user namespaces"]
    async fn clients_try_the_next_address_of_a_server_if_the_first_is_unreachable() -> Result<()> {
        let server = Server::bootstrap()?;
        // The resolver prefers the address that is closer to 127.0.0.1.
        let [.., third, fourth] = server.address().octets();
        let dead = Ipv4Addr::new(127, 1, third, fourth);
        let _holes = [BlackHole::at((dead, 9443).into())?, BlackHole::at((dead, 9445).into())?];
        let hosts = server.home().join("hosts");
        fs::write(&hosts, format!("{dead} boot.site.example\n{} boot.site.example\n", server.address()))?;
        let with_hosts = |name: &str, program: &std::path::Path| {
            let inner = format!("mount --bind {} /etc/hosts && exec {} \"$@\"", hosts.display(), program.display());
            let script = server.home().join(name);
            fs::write(&script, format!("#!/bin/sh\nRESOLV_MULTI=on exec unshare -rm sh -c '{inner}' sh \"$@\"\n"))?;
            fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).map(|()| script)
        };
        let (agent, muster) = (with_hosts("agent", &binaries()?.agent)?, with_hosts("user.sh", &binaries()?.muster)?);

        let by_name = EnrolmentEndpoint { server: "boot.site.example:9443".into(), ..server.endpoint()? };
        let mut machine = server.machine("a")?;
        machine.install(&agent);
        machine.run(&by_name, None, &[])?;
        machine.wait_log(MEDIUM_TIMEOUT, &["waiting for approval"])?;
        machine.wait_log(MEDIUM_TIMEOUT, &[&format!("address={dead}:9443"), "connection timed out"])?;
        ensure!(!machine.log().contains("interrupted"), "{}", machine.log());

        let mut user = Command::new(muster);
        user.env("MUSTER_CONFIG", server.user_config());
        let listed = user.args(["--server", "https://boot.site.example:9445", "get", "nodes"]).output()?;
        ensure!(String::from_utf8_lossy(&listed.stdout).contains("PendingApproval"), "{listed:?}");
        Ok(())
    }

    /// Script for the IPv6-only test. It exits at the first failing command, and its child
    /// processes are killed with it.
    const IPV6_ONLY_SCRIPT: &str = r#"
        set -ex
        ip link set lo up; ip address add 2001:db8::5/64 dev lo nodad; ip address del 127.0.0.1/8 dev lo
        printf '[server]\ndata_dir = "%s/data"\nlisten = "::"\nadvertise = "2001:db8::5"\n[boot]\nfiles = "%s"\n' $PWD $PWD/boot >server.toml
        $MUSTER server run --config server.toml 2>server.log &
        page() { exec 3<>/dev/tcp/2001:db8::5/9080 && printf 'GET %s HTTP/1.0\r\n\r\n' "$1" >&3 && cat <&3; }
        until (page /readyz) | grep -q ' 200 ' && $MUSTER get nodes; do sleep 0.2; done
        (page /boot/) | grep -q cpio
        $MUSTER cluster create six --endpoint '[2001:db8::a]:6443' --kubernetes v1.34.3 \
            --pod-subnet 2001:db8:1::/56 --service-subnet 2001:db8:2::/112
        $MUSTER snippet ipxe
        (page '/boot/ipxe?kernel=http://%5B2001:db8::9%5D/vmlinuz&initrd=http://%5B2001:db8::9%5D/image')
        pin=$($MUSTER snippet kernel-args | grep -o 'sha256:[0-9a-f]*')
        agent() { $AGENT run --simulate --simulate-as cp1 --state-dir agent --ca-hash $pin --server "$1"; }
        agent 2001:db8::5:9443 2>&1 || true
        agent '[2001:db8::5]:9443' 2>agent.log &
        until $MUSTER get nodes | grep -q PendingApproval; do sleep 0.2; done
        $MUSTER $($MUSTER get nodes 2>&1 | grep -o 'node approve .* --pool') control-plane --yes
        $MUSTER wait cluster/six --for control-planes=1
    "#;

    #[test]
    #[ignore = "e2e: needs user namespaces"]
    fn fleet_works_on_ipv6_only_network() -> Result<()> {
        let (home, programs) = (tempfile::tempdir()?, binaries()?);
        let boot = home.path().join("boot");
        fs::create_dir(&boot)?;
        fs::write(boot.join("x86_64.cpio.gz"), "")?;
        fs::write(boot.join("SHA256SUMS"), format!("{}  x86_64.cpio.gz\n", hex::encode(Sha256::digest(""))))?;
        let mut site = Command::new("timeout");
        site.args([
            "-s",
            "KILL",
            "120",
            "unshare",
            "-rnpf",
            "--mount-proc",
            "--kill-child",
            "bash",
            "-c",
            IPV6_ONLY_SCRIPT,
        ]);
        site.current_dir(&home).env("HOME", home.path()).env("MUSTER_CONFIG", home.path().join("user/config.toml"));
        let output = site.env("MUSTER", &programs.muster).env("AGENT", &programs.agent).output()?;
        let (stdout, log) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        ensure!(output.status.success(), "{stdout}\n{log}");
        for (words, times) in [
            ("muster.server=[2001:db8::5]:9443", 2),
            ("initrd --name muster http://[2001:db8::5]:9080/", 2),
            ("kernel http://[2001:db8::9]/vmlinuz", 1),
            ("put an IPv6 address in brackets", 1),
        ] {
            ensure!(stdout.matches(words).count() == times, "{words}: {stdout}");
        }
        Ok(())
    }
}
