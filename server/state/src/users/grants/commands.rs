//! What each command that is marked `Grants` creates.

use super::{Granted, Granting, GrantsAccess};
use crate::{Command, NodeTokens, Request, State, TokenId, command, record::IssuedCredentials, users::settings::Owner};

impl Granted {
    fn credentials(credentials: IssuedCredentials) -> Self {
        Self { credentials, ..Self::default() }
    }

    fn token(id: &TokenId) -> Self {
        Self::credentials(IssuedCredentials { tokens: [id.clone()].into(), ..IssuedCredentials::default() })
    }

    fn node_tokens(all: &NodeTokens) -> Self {
        let tokens = all.tokens.iter().map(|token| token.id.clone()).collect();
        Self::credentials(IssuedCredentials { tokens, ..IssuedCredentials::default() })
    }

    fn server(id: u64) -> Self {
        Self::credentials(IssuedCredentials { servers: [id].into(), ..IssuedCredentials::default() })
    }

    fn backup() -> Self {
        Self::credentials(IssuedCredentials { backups: 1, ..IssuedCredentials::default() })
    }

    fn with_settings_of(mut self, owner: Owner) -> Self {
        self.owners.push(owner);
        self
    }

    fn by(self, caller: &str) -> Self {
        Self { caller: Some(caller.to_owned()), ..self }
    }
}

impl GrantsAccess for command::CreateCluster {
    fn granted(&self) -> Granted {
        Granted::node_tokens(&self.tokens)
            .with_settings_of(Owner::ClusterFile(self.id.clone()))
            .with_settings_of(Owner::Kubeconfig(self.id.clone()))
    }
}

impl GrantsAccess for command::UpdateCluster {
    fn granted(&self) -> Granted {
        Granted::node_tokens(&self.tokens).with_settings_of(Owner::ClusterFile(self.id.clone()))
    }
}

impl GrantsAccess for command::CreateEnrolmentToken {
    fn granted(&self) -> Granted {
        Granted::token(&self.id)
    }
}

impl GrantsAccess for command::RenewEnrolmentToken {
    fn granted(&self) -> Granted {
        Granted::token(&self.id)
    }
}

impl GrantsAccess for command::CreateServerToken {
    fn granted(&self) -> Granted {
        Granted::token(&self.id)
    }
}

impl GrantsAccess for command::ApproveServer {
    fn granted(&self) -> Granted {
        Granted::server(self.server)
    }
}

impl GrantsAccess for command::PromoteServer {
    fn granted(&self) -> Granted {
        Granted::server(self.server)
    }
}

impl GrantsAccess for command::AddUser {
    fn granted(&self) -> Granted {
        Granted::credentials(IssuedCredentials { users: [self.name.clone()].into(), ..IssuedCredentials::default() })
    }
}

impl GrantsAccess for command::ReleaseJoinCommand {
    fn granted(&self) -> Granted {
        Granted::token(&self.token).by(&self.caller)
    }
}

impl GrantsAccess for command::ReleaseBackup {
    fn granted(&self) -> Granted {
        Granted::backup().by(&self.caller)
    }
}

impl GrantsAccess for command::ReleaseSnapshot {
    fn granted(&self) -> Granted {
        // An exported etcd snapshot contains one cluster's keys, so it counts as a backup.
        Granted::backup().by(&self.caller)
    }
}

impl GrantsAccess for command::SetIssuer {
    fn granted(&self) -> Granted {
        Granted::default().with_settings_of(Owner::Issuer(self.name.clone()))
    }
}

impl GrantsAccess for command::SetAddons {
    fn granted(&self) -> Granted {
        Granted::default().with_settings_of(Owner::Addons(self.cluster.clone()))
    }
}

impl GrantsAccess for command::SetCredentials {
    fn granted(&self) -> Granted {
        Granted::default().with_settings_of(Owner::Kubeconfig(self.cluster.clone()))
    }
}

impl GrantsAccess for command::SetBmc {
    fn granted(&self) -> Granted {
        Granted::default().with_settings_of(Owner::Bmc(self.cluster.clone(), self.name.clone()))
    }
}

impl GrantsAccess for command::AddArtifact {
    fn granted(&self) -> Granted {
        Granted::default().with_settings_of(Owner::Artifacts)
    }
}

impl State {
    /// Notes what `command` would grant. Call it before the command is applied.
    pub(crate) fn prepare_grants(&self, request: Option<&Request>, command: &Command) -> Option<Granting> {
        let Granted { caller, credentials, owners } = command.granted()?;
        let before = owners.into_iter().map(|owner| (owner.clone(), self.settings_of(&owner))).collect();
        Some(Granting { caller: caller.or_else(|| request.map(|it| it.caller.clone())), credentials, before })
    }
}
