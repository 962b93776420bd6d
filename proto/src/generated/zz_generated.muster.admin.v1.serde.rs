impl serde::Serialize for AddUserRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.AddUserRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if true {
            let v = UserRole::try_from(self.role)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.role)))?;
            struct_ser.serialize_field("role", &v)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("csrDer", pbjson::private::base64::encode(&self.csr_der).as_str())?;
        }
        if true {
            struct_ser.serialize_field("clusters", &self.clusters)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("ttlSeconds", ToString::to_string(&self.ttl_seconds).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for AddUserRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "name",
            "role",
            "csr_der",
            "csrDer",
            "clusters",
            "ttl_seconds",
            "ttlSeconds",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Name,
            Role,
            CsrDer,
            Clusters,
            TtlSeconds,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "name" => Ok(GeneratedField::Name),
                            "role" => Ok(GeneratedField::Role),
                            "csrDer" | "csr_der" => Ok(GeneratedField::CsrDer),
                            "clusters" => Ok(GeneratedField::Clusters),
                            "ttlSeconds" | "ttl_seconds" => Ok(GeneratedField::TtlSeconds),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = AddUserRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.AddUserRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<AddUserRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut name__ = None;
                let mut role__ = None;
                let mut csr_der__ = None;
                let mut clusters__ = None;
                let mut ttl_seconds__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Role => {
                            if role__.is_some() {
                                return Err(serde::de::Error::duplicate_field("role"));
                            }
                            role__ = Some(map_.next_value::<UserRole>()? as i32);
                        }
                        GeneratedField::CsrDer => {
                            if csr_der__.is_some() {
                                return Err(serde::de::Error::duplicate_field("csrDer"));
                            }
                            csr_der__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Clusters => {
                            if clusters__.is_some() {
                                return Err(serde::de::Error::duplicate_field("clusters"));
                            }
                            clusters__ = Some(map_.next_value()?);
                        }
                        GeneratedField::TtlSeconds => {
                            if ttl_seconds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ttlSeconds"));
                            }
                            ttl_seconds__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(AddUserRequest {
                    request_id: request_id__.unwrap_or_default(),
                    name: name__.unwrap_or_default(),
                    role: role__.unwrap_or_default(),
                    csr_der: csr_der__.unwrap_or_default(),
                    clusters: clusters__.unwrap_or_default(),
                    ttl_seconds: ttl_seconds__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.AddUserRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ApplyClusterRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ApplyClusterRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if let Some(v) = self.spec.as_ref() {
            struct_ser.serialize_field("spec", v)?;
        }
        if true {
            struct_ser.serialize_field("dryRun", &self.dry_run)?;
        }
        if true {
            struct_ser.serialize_field("tokens", &self.tokens)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("tokenTtlSeconds", ToString::to_string(&self.token_ttl_seconds).as_str())?;
        }
        if true {
            struct_ser.serialize_field("replaceTokens", &self.replace_tokens)?;
        }
        if true {
            struct_ser.serialize_field("force", &self.force)?;
        }
        if let Some(v) = self.manifests.as_ref() {
            struct_ser.serialize_field("manifests", v)?;
        }
        if true {
            struct_ser.serialize_field("alreadyApplied", &self.already_applied)?;
        }
        if true {
            struct_ser.serialize_field("files", &self.files)?;
        }
        if true {
            struct_ser.serialize_field("releases", &self.releases)?;
        }
        if let Some(v) = self.options.as_ref() {
            struct_ser.serialize_field("options", v)?;
        }
        if true {
            struct_ser.serialize_field("resourceVersion", &self.resource_version)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ApplyClusterRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "spec",
            "dry_run",
            "dryRun",
            "tokens",
            "token_ttl_seconds",
            "tokenTtlSeconds",
            "replace_tokens",
            "replaceTokens",
            "force",
            "manifests",
            "already_applied",
            "alreadyApplied",
            "files",
            "releases",
            "options",
            "resource_version",
            "resourceVersion",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Spec,
            DryRun,
            Tokens,
            TokenTtlSeconds,
            ReplaceTokens,
            Force,
            Manifests,
            AlreadyApplied,
            Files,
            Releases,
            Options,
            ResourceVersion,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "spec" => Ok(GeneratedField::Spec),
                            "dryRun" | "dry_run" => Ok(GeneratedField::DryRun),
                            "tokens" => Ok(GeneratedField::Tokens),
                            "tokenTtlSeconds" | "token_ttl_seconds" => Ok(GeneratedField::TokenTtlSeconds),
                            "replaceTokens" | "replace_tokens" => Ok(GeneratedField::ReplaceTokens),
                            "force" => Ok(GeneratedField::Force),
                            "manifests" => Ok(GeneratedField::Manifests),
                            "alreadyApplied" | "already_applied" => Ok(GeneratedField::AlreadyApplied),
                            "files" => Ok(GeneratedField::Files),
                            "releases" => Ok(GeneratedField::Releases),
                            "options" => Ok(GeneratedField::Options),
                            "resourceVersion" | "resource_version" => Ok(GeneratedField::ResourceVersion),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ApplyClusterRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ApplyClusterRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ApplyClusterRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut spec__ = None;
                let mut dry_run__ = None;
                let mut tokens__ = None;
                let mut token_ttl_seconds__ = None;
                let mut replace_tokens__ = None;
                let mut force__ = None;
                let mut manifests__ = None;
                let mut already_applied__ = None;
                let mut files__ = None;
                let mut releases__ = None;
                let mut options__ = None;
                let mut resource_version__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Spec => {
                            if spec__.is_some() {
                                return Err(serde::de::Error::duplicate_field("spec"));
                            }
                            spec__ = map_.next_value()?;
                        }
                        GeneratedField::DryRun => {
                            if dry_run__.is_some() {
                                return Err(serde::de::Error::duplicate_field("dryRun"));
                            }
                            dry_run__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Tokens => {
                            if tokens__.is_some() {
                                return Err(serde::de::Error::duplicate_field("tokens"));
                            }
                            tokens__ = Some(map_.next_value()?);
                        }
                        GeneratedField::TokenTtlSeconds => {
                            if token_ttl_seconds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("tokenTtlSeconds"));
                            }
                            token_ttl_seconds__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::ReplaceTokens => {
                            if replace_tokens__.is_some() {
                                return Err(serde::de::Error::duplicate_field("replaceTokens"));
                            }
                            replace_tokens__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Force => {
                            if force__.is_some() {
                                return Err(serde::de::Error::duplicate_field("force"));
                            }
                            force__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Manifests => {
                            if manifests__.is_some() {
                                return Err(serde::de::Error::duplicate_field("manifests"));
                            }
                            manifests__ = map_.next_value()?;
                        }
                        GeneratedField::AlreadyApplied => {
                            if already_applied__.is_some() {
                                return Err(serde::de::Error::duplicate_field("alreadyApplied"));
                            }
                            already_applied__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Files => {
                            if files__.is_some() {
                                return Err(serde::de::Error::duplicate_field("files"));
                            }
                            files__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Releases => {
                            if releases__.is_some() {
                                return Err(serde::de::Error::duplicate_field("releases"));
                            }
                            releases__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Options => {
                            if options__.is_some() {
                                return Err(serde::de::Error::duplicate_field("options"));
                            }
                            options__ = map_.next_value()?;
                        }
                        GeneratedField::ResourceVersion => {
                            if resource_version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("resourceVersion"));
                            }
                            resource_version__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ApplyClusterRequest {
                    request_id: request_id__.unwrap_or_default(),
                    spec: spec__,
                    dry_run: dry_run__.unwrap_or_default(),
                    tokens: tokens__.unwrap_or_default(),
                    token_ttl_seconds: token_ttl_seconds__.unwrap_or_default(),
                    replace_tokens: replace_tokens__.unwrap_or_default(),
                    force: force__.unwrap_or_default(),
                    manifests: manifests__,
                    already_applied: already_applied__.unwrap_or_default(),
                    files: files__.unwrap_or_default(),
                    releases: releases__.unwrap_or_default(),
                    options: options__,
                    resource_version: resource_version__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ApplyClusterRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ApplyClusterResponse {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ApplyClusterResponse", len)?;
        if let Some(v) = self.cluster.as_ref() {
            struct_ser.serialize_field("cluster", v)?;
        }
        if true {
            struct_ser.serialize_field("outcome", &self.outcome)?;
        }
        if true {
            struct_ser.serialize_field("changes", &self.changes)?;
        }
        if true {
            struct_ser.serialize_field("notes", &self.notes)?;
        }
        if true {
            struct_ser.serialize_field("liveTokens", &self.live_tokens)?;
        }
        if let Some(v) = self.plan.as_ref() {
            struct_ser.serialize_field("plan", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ApplyClusterResponse {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "cluster",
            "outcome",
            "changes",
            "notes",
            "live_tokens",
            "liveTokens",
            "plan",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Cluster,
            Outcome,
            Changes,
            Notes,
            LiveTokens,
            Plan,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "cluster" => Ok(GeneratedField::Cluster),
                            "outcome" => Ok(GeneratedField::Outcome),
                            "changes" => Ok(GeneratedField::Changes),
                            "notes" => Ok(GeneratedField::Notes),
                            "liveTokens" | "live_tokens" => Ok(GeneratedField::LiveTokens),
                            "plan" => Ok(GeneratedField::Plan),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ApplyClusterResponse;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ApplyClusterResponse")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ApplyClusterResponse, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut cluster__ = None;
                let mut outcome__ = None;
                let mut changes__ = None;
                let mut notes__ = None;
                let mut live_tokens__ = None;
                let mut plan__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = map_.next_value()?;
                        }
                        GeneratedField::Outcome => {
                            if outcome__.is_some() {
                                return Err(serde::de::Error::duplicate_field("outcome"));
                            }
                            outcome__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Changes => {
                            if changes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("changes"));
                            }
                            changes__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Notes => {
                            if notes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("notes"));
                            }
                            notes__ = Some(map_.next_value()?);
                        }
                        GeneratedField::LiveTokens => {
                            if live_tokens__.is_some() {
                                return Err(serde::de::Error::duplicate_field("liveTokens"));
                            }
                            live_tokens__ = Some(
                                map_.next_value::<std::collections::BTreeMap<_, _>>()?
                            );
                        }
                        GeneratedField::Plan => {
                            if plan__.is_some() {
                                return Err(serde::de::Error::duplicate_field("plan"));
                            }
                            plan__ = map_.next_value()?;
                        }
                    }
                }
                Ok(ApplyClusterResponse {
                    cluster: cluster__,
                    outcome: outcome__.unwrap_or_default(),
                    changes: changes__.unwrap_or_default(),
                    notes: notes__.unwrap_or_default(),
                    live_tokens: live_tokens__.unwrap_or_default(),
                    plan: plan__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ApplyClusterResponse", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ApproveNodeRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ApproveNodeRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("node", &self.node)?;
        }
        if true {
            struct_ser.serialize_field("keyFingerprint", &self.key_fingerprint)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("factsRevision", ToString::to_string(&self.facts_revision).as_str())?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("pool", &self.pool)?;
        }
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if true {
            struct_ser.serialize_field("replace", &self.replace)?;
        }
        if true {
            struct_ser.serialize_field("alongside", &self.alongside)?;
        }
        if true {
            struct_ser.serialize_field("undo", &self.undo)?;
        }
        if true {
            struct_ser.serialize_field("force", &self.force)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ApproveNodeRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "node",
            "key_fingerprint",
            "keyFingerprint",
            "facts_revision",
            "factsRevision",
            "cluster",
            "pool",
            "name",
            "replace",
            "alongside",
            "undo",
            "force",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Node,
            KeyFingerprint,
            FactsRevision,
            Cluster,
            Pool,
            Name,
            Replace,
            Alongside,
            Undo,
            Force,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "node" => Ok(GeneratedField::Node),
                            "keyFingerprint" | "key_fingerprint" => Ok(GeneratedField::KeyFingerprint),
                            "factsRevision" | "facts_revision" => Ok(GeneratedField::FactsRevision),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "pool" => Ok(GeneratedField::Pool),
                            "name" => Ok(GeneratedField::Name),
                            "replace" => Ok(GeneratedField::Replace),
                            "alongside" => Ok(GeneratedField::Alongside),
                            "undo" => Ok(GeneratedField::Undo),
                            "force" => Ok(GeneratedField::Force),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ApproveNodeRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ApproveNodeRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ApproveNodeRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut node__ = None;
                let mut key_fingerprint__ = None;
                let mut facts_revision__ = None;
                let mut cluster__ = None;
                let mut pool__ = None;
                let mut name__ = None;
                let mut replace__ = None;
                let mut alongside__ = None;
                let mut undo__ = None;
                let mut force__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Node => {
                            if node__.is_some() {
                                return Err(serde::de::Error::duplicate_field("node"));
                            }
                            node__ = Some(map_.next_value()?);
                        }
                        GeneratedField::KeyFingerprint => {
                            if key_fingerprint__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keyFingerprint"));
                            }
                            key_fingerprint__ = Some(map_.next_value()?);
                        }
                        GeneratedField::FactsRevision => {
                            if facts_revision__.is_some() {
                                return Err(serde::de::Error::duplicate_field("factsRevision"));
                            }
                            facts_revision__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Pool => {
                            if pool__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pool"));
                            }
                            pool__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Replace => {
                            if replace__.is_some() {
                                return Err(serde::de::Error::duplicate_field("replace"));
                            }
                            replace__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Alongside => {
                            if alongside__.is_some() {
                                return Err(serde::de::Error::duplicate_field("alongside"));
                            }
                            alongside__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Undo => {
                            if undo__.is_some() {
                                return Err(serde::de::Error::duplicate_field("undo"));
                            }
                            undo__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Force => {
                            if force__.is_some() {
                                return Err(serde::de::Error::duplicate_field("force"));
                            }
                            force__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ApproveNodeRequest {
                    request_id: request_id__.unwrap_or_default(),
                    node: node__.unwrap_or_default(),
                    key_fingerprint: key_fingerprint__.unwrap_or_default(),
                    facts_revision: facts_revision__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    pool: pool__.unwrap_or_default(),
                    name: name__.unwrap_or_default(),
                    replace: replace__.unwrap_or_default(),
                    alongside: alongside__.unwrap_or_default(),
                    undo: undo__.unwrap_or_default(),
                    force: force__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ApproveNodeRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ApproveNodesRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ApproveNodesRequest", len)?;
        if true {
            struct_ser.serialize_field("approvals", &self.approvals)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ApproveNodesRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "approvals",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Approvals,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "approvals" => Ok(GeneratedField::Approvals),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ApproveNodesRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ApproveNodesRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ApproveNodesRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut approvals__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Approvals => {
                            if approvals__.is_some() {
                                return Err(serde::de::Error::duplicate_field("approvals"));
                            }
                            approvals__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ApproveNodesRequest {
                    approvals: approvals__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ApproveNodesRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ApproveNodesResponse {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ApproveNodesResponse", len)?;
        if true {
            struct_ser.serialize_field("approvals", &self.approvals)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ApproveNodesResponse {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "approvals",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Approvals,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "approvals" => Ok(GeneratedField::Approvals),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ApproveNodesResponse;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ApproveNodesResponse")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ApproveNodesResponse, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut approvals__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Approvals => {
                            if approvals__.is_some() {
                                return Err(serde::de::Error::duplicate_field("approvals"));
                            }
                            approvals__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ApproveNodesResponse {
                    approvals: approvals__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ApproveNodesResponse", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for approve_nodes_response::Approval {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ApproveNodesResponse.Approval", len)?;
        if let Some(v) = self.node.as_ref() {
            struct_ser.serialize_field("node", v)?;
        }
        if true {
            struct_ser.serialize_field("refusal", &self.refusal)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for approve_nodes_response::Approval {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "node",
            "refusal",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Node,
            Refusal,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "node" => Ok(GeneratedField::Node),
                            "refusal" => Ok(GeneratedField::Refusal),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = approve_nodes_response::Approval;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ApproveNodesResponse.Approval")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<approve_nodes_response::Approval, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut node__ = None;
                let mut refusal__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Node => {
                            if node__.is_some() {
                                return Err(serde::de::Error::duplicate_field("node"));
                            }
                            node__ = map_.next_value()?;
                        }
                        GeneratedField::Refusal => {
                            if refusal__.is_some() {
                                return Err(serde::de::Error::duplicate_field("refusal"));
                            }
                            refusal__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(approve_nodes_response::Approval {
                    node: node__,
                    refusal: refusal__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ApproveNodesResponse.Approval", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ApproveServerRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ApproveServerRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("server", ToString::to_string(&self.server).as_str())?;
        }
        if true {
            struct_ser.serialize_field("keyFingerprint", &self.key_fingerprint)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ApproveServerRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "server",
            "key_fingerprint",
            "keyFingerprint",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Server,
            KeyFingerprint,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "server" => Ok(GeneratedField::Server),
                            "keyFingerprint" | "key_fingerprint" => Ok(GeneratedField::KeyFingerprint),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ApproveServerRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ApproveServerRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ApproveServerRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut server__ = None;
                let mut key_fingerprint__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Server => {
                            if server__.is_some() {
                                return Err(serde::de::Error::duplicate_field("server"));
                            }
                            server__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::KeyFingerprint => {
                            if key_fingerprint__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keyFingerprint"));
                            }
                            key_fingerprint__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ApproveServerRequest {
                    request_id: request_id__.unwrap_or_default(),
                    server: server__.unwrap_or_default(),
                    key_fingerprint: key_fingerprint__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ApproveServerRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for AuditLine {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.AuditLine", len)?;
        if true {
            struct_ser.serialize_field("line", &self.line)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for AuditLine {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "line",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Line,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "line" => Ok(GeneratedField::Line),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = AuditLine;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.AuditLine")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<AuditLine, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut line__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Line => {
                            if line__.is_some() {
                                return Err(serde::de::Error::duplicate_field("line"));
                            }
                            line__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(AuditLine {
                    line: line__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.AuditLine", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for BackupPart {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if self.part.is_some() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.BackupPart", len)?;
        if let Some(v) = self.part.as_ref() {
            match v {
                backup_part::Part::Chunk(v) => {
                    #[allow(clippy::needless_borrow)]
                    #[allow(clippy::needless_borrows_for_generic_args)]
                    struct_ser.serialize_field("chunk", pbjson::private::base64::encode(&v).as_str())?;
                }
                backup_part::Part::SnapshotMissing(v) => {
                    struct_ser.serialize_field("snapshotMissing", v)?;
                }
            }
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for BackupPart {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "chunk",
            "snapshot_missing",
            "snapshotMissing",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Chunk,
            SnapshotMissing,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "chunk" => Ok(GeneratedField::Chunk),
                            "snapshotMissing" | "snapshot_missing" => Ok(GeneratedField::SnapshotMissing),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = BackupPart;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.BackupPart")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<BackupPart, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut part__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Chunk => {
                            if part__.is_some() {
                                return Err(serde::de::Error::duplicate_field("chunk"));
                            }
                            part__ = map_.next_value::<::std::option::Option<::pbjson::private::BytesDeserialize<_>>>()?.map(|x| backup_part::Part::Chunk(x.0));
                        }
                        GeneratedField::SnapshotMissing => {
                            if part__.is_some() {
                                return Err(serde::de::Error::duplicate_field("snapshotMissing"));
                            }
                            part__ = map_.next_value::<::std::option::Option<_>>()?.map(backup_part::Part::SnapshotMissing);
                        }
                    }
                }
                Ok(BackupPart {
                    part: part__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.BackupPart", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for BootFile {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.BootFile", len)?;
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if true {
            struct_ser.serialize_field("sha256", &self.sha256)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for BootFile {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "name",
            "sha256",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Name,
            Sha256,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "name" => Ok(GeneratedField::Name),
                            "sha256" => Ok(GeneratedField::Sha256),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = BootFile;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.BootFile")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<BootFile, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut name__ = None;
                let mut sha256__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Sha256 => {
                            if sha256__.is_some() {
                                return Err(serde::de::Error::duplicate_field("sha256"));
                            }
                            sha256__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(BootFile {
                    name: name__.unwrap_or_default(),
                    sha256: sha256__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.BootFile", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for BootRelease {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.BootRelease", len)?;
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if true {
            struct_ser.serialize_field("files", &self.files)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for BootRelease {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "name",
            "files",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Name,
            Files,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "name" => Ok(GeneratedField::Name),
                            "files" => Ok(GeneratedField::Files),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = BootRelease;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.BootRelease")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<BootRelease, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut name__ = None;
                let mut files__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Files => {
                            if files__.is_some() {
                                return Err(serde::de::Error::duplicate_field("files"));
                            }
                            files__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(BootRelease {
                    name: name__.unwrap_or_default(),
                    files: files__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.BootRelease", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for CaStatus {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.CaStatus", len)?;
        if true {
            struct_ser.serialize_field("pin", &self.pin)?;
        }
        if true {
            struct_ser.serialize_field("previousPin", &self.previous_pin)?;
        }
        if let Some(v) = self.since.as_ref() {
            struct_ser.serialize_field("since", v)?;
        }
        if true {
            struct_ser.serialize_field("serversBehind", &self.servers_behind.iter().map(ToString::to_string).collect::<Vec<_>>())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("nodesBehind", ToString::to_string(&self.nodes_behind).as_str())?;
        }
        if true {
            struct_ser.serialize_field("nodeNames", &self.node_names)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for CaStatus {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "pin",
            "previous_pin",
            "previousPin",
            "since",
            "servers_behind",
            "serversBehind",
            "nodes_behind",
            "nodesBehind",
            "node_names",
            "nodeNames",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Pin,
            PreviousPin,
            Since,
            ServersBehind,
            NodesBehind,
            NodeNames,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "pin" => Ok(GeneratedField::Pin),
                            "previousPin" | "previous_pin" => Ok(GeneratedField::PreviousPin),
                            "since" => Ok(GeneratedField::Since),
                            "serversBehind" | "servers_behind" => Ok(GeneratedField::ServersBehind),
                            "nodesBehind" | "nodes_behind" => Ok(GeneratedField::NodesBehind),
                            "nodeNames" | "node_names" => Ok(GeneratedField::NodeNames),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = CaStatus;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.CaStatus")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<CaStatus, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut pin__ = None;
                let mut previous_pin__ = None;
                let mut since__ = None;
                let mut servers_behind__ = None;
                let mut nodes_behind__ = None;
                let mut node_names__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Pin => {
                            if pin__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pin"));
                            }
                            pin__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PreviousPin => {
                            if previous_pin__.is_some() {
                                return Err(serde::de::Error::duplicate_field("previousPin"));
                            }
                            previous_pin__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Since => {
                            if since__.is_some() {
                                return Err(serde::de::Error::duplicate_field("since"));
                            }
                            since__ = map_.next_value()?;
                        }
                        GeneratedField::ServersBehind => {
                            if servers_behind__.is_some() {
                                return Err(serde::de::Error::duplicate_field("serversBehind"));
                            }
                            servers_behind__ = 
                                Some(map_.next_value::<Vec<::pbjson::private::NumberDeserialize<_>>>()?
                                    .into_iter().map(|x| x.0).collect())
                            ;
                        }
                        GeneratedField::NodesBehind => {
                            if nodes_behind__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodesBehind"));
                            }
                            nodes_behind__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::NodeNames => {
                            if node_names__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeNames"));
                            }
                            node_names__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(CaStatus {
                    pin: pin__.unwrap_or_default(),
                    previous_pin: previous_pin__.unwrap_or_default(),
                    since: since__,
                    servers_behind: servers_behind__.unwrap_or_default(),
                    nodes_behind: nodes_behind__.unwrap_or_default(),
                    node_names: node_names__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.CaStatus", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for CancelJobRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.CancelJobRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("job", &self.job)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for CancelJobRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "job",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Job,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "job" => Ok(GeneratedField::Job),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = CancelJobRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.CancelJobRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<CancelJobRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut job__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Job => {
                            if job__.is_some() {
                                return Err(serde::de::Error::duplicate_field("job"));
                            }
                            job__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(CancelJobRequest {
                    request_id: request_id__.unwrap_or_default(),
                    job: job__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.CancelJobRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for CertificateExpiry {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.CertificateExpiry", len)?;
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if let Some(v) = self.not_after.as_ref() {
            struct_ser.serialize_field("notAfter", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for CertificateExpiry {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "name",
            "not_after",
            "notAfter",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Name,
            NotAfter,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "name" => Ok(GeneratedField::Name),
                            "notAfter" | "not_after" => Ok(GeneratedField::NotAfter),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = CertificateExpiry;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.CertificateExpiry")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<CertificateExpiry, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut name__ = None;
                let mut not_after__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NotAfter => {
                            if not_after__.is_some() {
                                return Err(serde::de::Error::duplicate_field("notAfter"));
                            }
                            not_after__ = map_.next_value()?;
                        }
                    }
                }
                Ok(CertificateExpiry {
                    name: name__.unwrap_or_default(),
                    not_after: not_after__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.CertificateExpiry", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Cluster {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Cluster", len)?;
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if let Some(v) = self.spec.as_ref() {
            struct_ser.serialize_field("spec", v)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("revision", ToString::to_string(&self.revision).as_str())?;
        }
        if true {
            struct_ser.serialize_field("origin", &self.origin)?;
        }
        if true {
            struct_ser.serialize_field("caPins", &self.ca_pins)?;
        }
        if true {
            struct_ser.serialize_field("caCertificatePem", &self.ca_certificate_pem)?;
        }
        if true {
            struct_ser.serialize_field("certificates", &self.certificates)?;
        }
        if let Some(v) = self.created.as_ref() {
            struct_ser.serialize_field("created", v)?;
        }
        if true {
            struct_ser.serialize_field("conditions", &self.conditions)?;
        }
        if true {
            struct_ser.serialize_field("apiServerVersions", &self.api_server_versions)?;
        }
        if true {
            struct_ser.serialize_field("initialised", &self.initialised)?;
        }
        if true {
            struct_ser.serialize_field("controlPlanesDisconnected", &self.control_planes_disconnected)?;
        }
        if true {
            struct_ser.serialize_field("workersDisconnected", &self.workers_disconnected)?;
        }
        if true {
            struct_ser.serialize_field("controlPlanesReady", &self.control_planes_ready)?;
        }
        if true {
            struct_ser.serialize_field("controlPlanesDesired", &self.control_planes_desired)?;
        }
        if true {
            struct_ser.serialize_field("workersReady", &self.workers_ready)?;
        }
        if true {
            struct_ser.serialize_field("workersDesired", &self.workers_desired)?;
        }
        if true {
            struct_ser.serialize_field("warnings", &self.warnings)?;
        }
        if true {
            struct_ser.serialize_field("clusterInfo", &self.cluster_info)?;
        }
        if let Some(v) = self.credentials.as_ref() {
            struct_ser.serialize_field("credentials", v)?;
        }
        if true {
            struct_ser.serialize_field("workersOnly", &self.workers_only)?;
        }
        if let Some(v) = self.etcd.as_ref() {
            struct_ser.serialize_field("etcd", v)?;
        }
        if true {
            struct_ser.serialize_field("needsMusterForRenewals", &self.needs_muster_for_renewals)?;
        }
        if true {
            struct_ser.serialize_field("renewalsRestored", &self.renewals_restored)?;
        }
        if let Some(v) = self.spec_with_local_changes.as_ref() {
            struct_ser.serialize_field("specWithLocalChanges", v)?;
        }
        if let Some(v) = self.manifests.as_ref() {
            struct_ser.serialize_field("manifests", v)?;
        }
        if true {
            struct_ser.serialize_field("issuesCertificates", &self.issues_certificates)?;
        }
        if true {
            struct_ser.serialize_field("controlPlaneCertificates", &self.control_plane_certificates)?;
        }
        if true {
            struct_ser.serialize_field("runningVersion", &self.running_version)?;
        }
        if let Some(v) = self.snapshots.as_ref() {
            struct_ser.serialize_field("snapshots", v)?;
        }
        if let Some(v) = self.maintenance.as_ref() {
            struct_ser.serialize_field("maintenance", v)?;
        }
        if let Some(v) = self.configuration.as_ref() {
            struct_ser.serialize_field("configuration", v)?;
        }
        if let Some(v) = self.restore.as_ref() {
            struct_ser.serialize_field("restore", v)?;
        }
        if true {
            struct_ser.serialize_field("resourceVersion", &self.resource_version)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Cluster {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "id",
            "spec",
            "revision",
            "origin",
            "ca_pins",
            "caPins",
            "ca_certificate_pem",
            "caCertificatePem",
            "certificates",
            "created",
            "conditions",
            "api_server_versions",
            "apiServerVersions",
            "initialised",
            "control_planes_disconnected",
            "controlPlanesDisconnected",
            "workers_disconnected",
            "workersDisconnected",
            "control_planes_ready",
            "controlPlanesReady",
            "control_planes_desired",
            "controlPlanesDesired",
            "workers_ready",
            "workersReady",
            "workers_desired",
            "workersDesired",
            "warnings",
            "cluster_info",
            "clusterInfo",
            "credentials",
            "workers_only",
            "workersOnly",
            "etcd",
            "needs_muster_for_renewals",
            "needsMusterForRenewals",
            "renewals_restored",
            "renewalsRestored",
            "spec_with_local_changes",
            "specWithLocalChanges",
            "manifests",
            "issues_certificates",
            "issuesCertificates",
            "control_plane_certificates",
            "controlPlaneCertificates",
            "running_version",
            "runningVersion",
            "snapshots",
            "maintenance",
            "configuration",
            "restore",
            "resource_version",
            "resourceVersion",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
            Spec,
            Revision,
            Origin,
            CaPins,
            CaCertificatePem,
            Certificates,
            Created,
            Conditions,
            ApiServerVersions,
            Initialised,
            ControlPlanesDisconnected,
            WorkersDisconnected,
            ControlPlanesReady,
            ControlPlanesDesired,
            WorkersReady,
            WorkersDesired,
            Warnings,
            ClusterInfo,
            Credentials,
            WorkersOnly,
            Etcd,
            NeedsMusterForRenewals,
            RenewalsRestored,
            SpecWithLocalChanges,
            Manifests,
            IssuesCertificates,
            ControlPlaneCertificates,
            RunningVersion,
            Snapshots,
            Maintenance,
            Configuration,
            Restore,
            ResourceVersion,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "id" => Ok(GeneratedField::Id),
                            "spec" => Ok(GeneratedField::Spec),
                            "revision" => Ok(GeneratedField::Revision),
                            "origin" => Ok(GeneratedField::Origin),
                            "caPins" | "ca_pins" => Ok(GeneratedField::CaPins),
                            "caCertificatePem" | "ca_certificate_pem" => Ok(GeneratedField::CaCertificatePem),
                            "certificates" => Ok(GeneratedField::Certificates),
                            "created" => Ok(GeneratedField::Created),
                            "conditions" => Ok(GeneratedField::Conditions),
                            "apiServerVersions" | "api_server_versions" => Ok(GeneratedField::ApiServerVersions),
                            "initialised" => Ok(GeneratedField::Initialised),
                            "controlPlanesDisconnected" | "control_planes_disconnected" => Ok(GeneratedField::ControlPlanesDisconnected),
                            "workersDisconnected" | "workers_disconnected" => Ok(GeneratedField::WorkersDisconnected),
                            "controlPlanesReady" | "control_planes_ready" => Ok(GeneratedField::ControlPlanesReady),
                            "controlPlanesDesired" | "control_planes_desired" => Ok(GeneratedField::ControlPlanesDesired),
                            "workersReady" | "workers_ready" => Ok(GeneratedField::WorkersReady),
                            "workersDesired" | "workers_desired" => Ok(GeneratedField::WorkersDesired),
                            "warnings" => Ok(GeneratedField::Warnings),
                            "clusterInfo" | "cluster_info" => Ok(GeneratedField::ClusterInfo),
                            "credentials" => Ok(GeneratedField::Credentials),
                            "workersOnly" | "workers_only" => Ok(GeneratedField::WorkersOnly),
                            "etcd" => Ok(GeneratedField::Etcd),
                            "needsMusterForRenewals" | "needs_muster_for_renewals" => Ok(GeneratedField::NeedsMusterForRenewals),
                            "renewalsRestored" | "renewals_restored" => Ok(GeneratedField::RenewalsRestored),
                            "specWithLocalChanges" | "spec_with_local_changes" => Ok(GeneratedField::SpecWithLocalChanges),
                            "manifests" => Ok(GeneratedField::Manifests),
                            "issuesCertificates" | "issues_certificates" => Ok(GeneratedField::IssuesCertificates),
                            "controlPlaneCertificates" | "control_plane_certificates" => Ok(GeneratedField::ControlPlaneCertificates),
                            "runningVersion" | "running_version" => Ok(GeneratedField::RunningVersion),
                            "snapshots" => Ok(GeneratedField::Snapshots),
                            "maintenance" => Ok(GeneratedField::Maintenance),
                            "configuration" => Ok(GeneratedField::Configuration),
                            "restore" => Ok(GeneratedField::Restore),
                            "resourceVersion" | "resource_version" => Ok(GeneratedField::ResourceVersion),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Cluster;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Cluster")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Cluster, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut spec__ = None;
                let mut revision__ = None;
                let mut origin__ = None;
                let mut ca_pins__ = None;
                let mut ca_certificate_pem__ = None;
                let mut certificates__ = None;
                let mut created__ = None;
                let mut conditions__ = None;
                let mut api_server_versions__ = None;
                let mut initialised__ = None;
                let mut control_planes_disconnected__ = None;
                let mut workers_disconnected__ = None;
                let mut control_planes_ready__ = None;
                let mut control_planes_desired__ = None;
                let mut workers_ready__ = None;
                let mut workers_desired__ = None;
                let mut warnings__ = None;
                let mut cluster_info__ = None;
                let mut credentials__ = None;
                let mut workers_only__ = None;
                let mut etcd__ = None;
                let mut needs_muster_for_renewals__ = None;
                let mut renewals_restored__ = None;
                let mut spec_with_local_changes__ = None;
                let mut manifests__ = None;
                let mut issues_certificates__ = None;
                let mut control_plane_certificates__ = None;
                let mut running_version__ = None;
                let mut snapshots__ = None;
                let mut maintenance__ = None;
                let mut configuration__ = None;
                let mut restore__ = None;
                let mut resource_version__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Spec => {
                            if spec__.is_some() {
                                return Err(serde::de::Error::duplicate_field("spec"));
                            }
                            spec__ = map_.next_value()?;
                        }
                        GeneratedField::Revision => {
                            if revision__.is_some() {
                                return Err(serde::de::Error::duplicate_field("revision"));
                            }
                            revision__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Origin => {
                            if origin__.is_some() {
                                return Err(serde::de::Error::duplicate_field("origin"));
                            }
                            origin__ = Some(map_.next_value()?);
                        }
                        GeneratedField::CaPins => {
                            if ca_pins__.is_some() {
                                return Err(serde::de::Error::duplicate_field("caPins"));
                            }
                            ca_pins__ = Some(map_.next_value()?);
                        }
                        GeneratedField::CaCertificatePem => {
                            if ca_certificate_pem__.is_some() {
                                return Err(serde::de::Error::duplicate_field("caCertificatePem"));
                            }
                            ca_certificate_pem__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Certificates => {
                            if certificates__.is_some() {
                                return Err(serde::de::Error::duplicate_field("certificates"));
                            }
                            certificates__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Created => {
                            if created__.is_some() {
                                return Err(serde::de::Error::duplicate_field("created"));
                            }
                            created__ = map_.next_value()?;
                        }
                        GeneratedField::Conditions => {
                            if conditions__.is_some() {
                                return Err(serde::de::Error::duplicate_field("conditions"));
                            }
                            conditions__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ApiServerVersions => {
                            if api_server_versions__.is_some() {
                                return Err(serde::de::Error::duplicate_field("apiServerVersions"));
                            }
                            api_server_versions__ = Some(
                                map_.next_value::<std::collections::BTreeMap<_, _>>()?
                            );
                        }
                        GeneratedField::Initialised => {
                            if initialised__.is_some() {
                                return Err(serde::de::Error::duplicate_field("initialised"));
                            }
                            initialised__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ControlPlanesDisconnected => {
                            if control_planes_disconnected__.is_some() {
                                return Err(serde::de::Error::duplicate_field("controlPlanesDisconnected"));
                            }
                            control_planes_disconnected__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::WorkersDisconnected => {
                            if workers_disconnected__.is_some() {
                                return Err(serde::de::Error::duplicate_field("workersDisconnected"));
                            }
                            workers_disconnected__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::ControlPlanesReady => {
                            if control_planes_ready__.is_some() {
                                return Err(serde::de::Error::duplicate_field("controlPlanesReady"));
                            }
                            control_planes_ready__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::ControlPlanesDesired => {
                            if control_planes_desired__.is_some() {
                                return Err(serde::de::Error::duplicate_field("controlPlanesDesired"));
                            }
                            control_planes_desired__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::WorkersReady => {
                            if workers_ready__.is_some() {
                                return Err(serde::de::Error::duplicate_field("workersReady"));
                            }
                            workers_ready__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::WorkersDesired => {
                            if workers_desired__.is_some() {
                                return Err(serde::de::Error::duplicate_field("workersDesired"));
                            }
                            workers_desired__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Warnings => {
                            if warnings__.is_some() {
                                return Err(serde::de::Error::duplicate_field("warnings"));
                            }
                            warnings__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ClusterInfo => {
                            if cluster_info__.is_some() {
                                return Err(serde::de::Error::duplicate_field("clusterInfo"));
                            }
                            cluster_info__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Credentials => {
                            if credentials__.is_some() {
                                return Err(serde::de::Error::duplicate_field("credentials"));
                            }
                            credentials__ = map_.next_value()?;
                        }
                        GeneratedField::WorkersOnly => {
                            if workers_only__.is_some() {
                                return Err(serde::de::Error::duplicate_field("workersOnly"));
                            }
                            workers_only__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Etcd => {
                            if etcd__.is_some() {
                                return Err(serde::de::Error::duplicate_field("etcd"));
                            }
                            etcd__ = map_.next_value()?;
                        }
                        GeneratedField::NeedsMusterForRenewals => {
                            if needs_muster_for_renewals__.is_some() {
                                return Err(serde::de::Error::duplicate_field("needsMusterForRenewals"));
                            }
                            needs_muster_for_renewals__ = Some(map_.next_value()?);
                        }
                        GeneratedField::RenewalsRestored => {
                            if renewals_restored__.is_some() {
                                return Err(serde::de::Error::duplicate_field("renewalsRestored"));
                            }
                            renewals_restored__ = Some(map_.next_value()?);
                        }
                        GeneratedField::SpecWithLocalChanges => {
                            if spec_with_local_changes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("specWithLocalChanges"));
                            }
                            spec_with_local_changes__ = map_.next_value()?;
                        }
                        GeneratedField::Manifests => {
                            if manifests__.is_some() {
                                return Err(serde::de::Error::duplicate_field("manifests"));
                            }
                            manifests__ = map_.next_value()?;
                        }
                        GeneratedField::IssuesCertificates => {
                            if issues_certificates__.is_some() {
                                return Err(serde::de::Error::duplicate_field("issuesCertificates"));
                            }
                            issues_certificates__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ControlPlaneCertificates => {
                            if control_plane_certificates__.is_some() {
                                return Err(serde::de::Error::duplicate_field("controlPlaneCertificates"));
                            }
                            control_plane_certificates__ = Some(map_.next_value()?);
                        }
                        GeneratedField::RunningVersion => {
                            if running_version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("runningVersion"));
                            }
                            running_version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Snapshots => {
                            if snapshots__.is_some() {
                                return Err(serde::de::Error::duplicate_field("snapshots"));
                            }
                            snapshots__ = map_.next_value()?;
                        }
                        GeneratedField::Maintenance => {
                            if maintenance__.is_some() {
                                return Err(serde::de::Error::duplicate_field("maintenance"));
                            }
                            maintenance__ = map_.next_value()?;
                        }
                        GeneratedField::Configuration => {
                            if configuration__.is_some() {
                                return Err(serde::de::Error::duplicate_field("configuration"));
                            }
                            configuration__ = map_.next_value()?;
                        }
                        GeneratedField::Restore => {
                            if restore__.is_some() {
                                return Err(serde::de::Error::duplicate_field("restore"));
                            }
                            restore__ = map_.next_value()?;
                        }
                        GeneratedField::ResourceVersion => {
                            if resource_version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("resourceVersion"));
                            }
                            resource_version__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Cluster {
                    id: id__.unwrap_or_default(),
                    spec: spec__,
                    revision: revision__.unwrap_or_default(),
                    origin: origin__.unwrap_or_default(),
                    ca_pins: ca_pins__.unwrap_or_default(),
                    ca_certificate_pem: ca_certificate_pem__.unwrap_or_default(),
                    certificates: certificates__.unwrap_or_default(),
                    created: created__,
                    conditions: conditions__.unwrap_or_default(),
                    api_server_versions: api_server_versions__.unwrap_or_default(),
                    initialised: initialised__.unwrap_or_default(),
                    control_planes_disconnected: control_planes_disconnected__.unwrap_or_default(),
                    workers_disconnected: workers_disconnected__.unwrap_or_default(),
                    control_planes_ready: control_planes_ready__.unwrap_or_default(),
                    control_planes_desired: control_planes_desired__.unwrap_or_default(),
                    workers_ready: workers_ready__.unwrap_or_default(),
                    workers_desired: workers_desired__.unwrap_or_default(),
                    warnings: warnings__.unwrap_or_default(),
                    cluster_info: cluster_info__.unwrap_or_default(),
                    credentials: credentials__,
                    workers_only: workers_only__.unwrap_or_default(),
                    etcd: etcd__,
                    needs_muster_for_renewals: needs_muster_for_renewals__.unwrap_or_default(),
                    renewals_restored: renewals_restored__.unwrap_or_default(),
                    spec_with_local_changes: spec_with_local_changes__,
                    manifests: manifests__,
                    issues_certificates: issues_certificates__.unwrap_or_default(),
                    control_plane_certificates: control_plane_certificates__.unwrap_or_default(),
                    running_version: running_version__.unwrap_or_default(),
                    snapshots: snapshots__,
                    maintenance: maintenance__,
                    configuration: configuration__,
                    restore: restore__,
                    resource_version: resource_version__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Cluster", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ClusterCertificate {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ClusterCertificate", len)?;
        if true {
            struct_ser.serialize_field("certificatePem", &self.certificate_pem)?;
        }
        if let Some(v) = self.server_time.as_ref() {
            struct_ser.serialize_field("serverTime", v)?;
        }
        if let Some(v) = self.not_after.as_ref() {
            struct_ser.serialize_field("notAfter", v)?;
        }
        if true {
            struct_ser.serialize_field("user", &self.user)?;
        }
        if true {
            struct_ser.serialize_field("group", &self.group)?;
        }
        if true {
            struct_ser.serialize_field("clusterRole", &self.cluster_role)?;
        }
        if true {
            struct_ser.serialize_field("bindingsProblem", &self.bindings_problem)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ClusterCertificate {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "certificate_pem",
            "certificatePem",
            "server_time",
            "serverTime",
            "not_after",
            "notAfter",
            "user",
            "group",
            "cluster_role",
            "clusterRole",
            "bindings_problem",
            "bindingsProblem",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            CertificatePem,
            ServerTime,
            NotAfter,
            User,
            Group,
            ClusterRole,
            BindingsProblem,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "certificatePem" | "certificate_pem" => Ok(GeneratedField::CertificatePem),
                            "serverTime" | "server_time" => Ok(GeneratedField::ServerTime),
                            "notAfter" | "not_after" => Ok(GeneratedField::NotAfter),
                            "user" => Ok(GeneratedField::User),
                            "group" => Ok(GeneratedField::Group),
                            "clusterRole" | "cluster_role" => Ok(GeneratedField::ClusterRole),
                            "bindingsProblem" | "bindings_problem" => Ok(GeneratedField::BindingsProblem),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ClusterCertificate;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ClusterCertificate")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ClusterCertificate, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut certificate_pem__ = None;
                let mut server_time__ = None;
                let mut not_after__ = None;
                let mut user__ = None;
                let mut group__ = None;
                let mut cluster_role__ = None;
                let mut bindings_problem__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::CertificatePem => {
                            if certificate_pem__.is_some() {
                                return Err(serde::de::Error::duplicate_field("certificatePem"));
                            }
                            certificate_pem__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ServerTime => {
                            if server_time__.is_some() {
                                return Err(serde::de::Error::duplicate_field("serverTime"));
                            }
                            server_time__ = map_.next_value()?;
                        }
                        GeneratedField::NotAfter => {
                            if not_after__.is_some() {
                                return Err(serde::de::Error::duplicate_field("notAfter"));
                            }
                            not_after__ = map_.next_value()?;
                        }
                        GeneratedField::User => {
                            if user__.is_some() {
                                return Err(serde::de::Error::duplicate_field("user"));
                            }
                            user__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Group => {
                            if group__.is_some() {
                                return Err(serde::de::Error::duplicate_field("group"));
                            }
                            group__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ClusterRole => {
                            if cluster_role__.is_some() {
                                return Err(serde::de::Error::duplicate_field("clusterRole"));
                            }
                            cluster_role__ = Some(map_.next_value()?);
                        }
                        GeneratedField::BindingsProblem => {
                            if bindings_problem__.is_some() {
                                return Err(serde::de::Error::duplicate_field("bindingsProblem"));
                            }
                            bindings_problem__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ClusterCertificate {
                    certificate_pem: certificate_pem__.unwrap_or_default(),
                    server_time: server_time__,
                    not_after: not_after__,
                    user: user__.unwrap_or_default(),
                    group: group__.unwrap_or_default(),
                    cluster_role: cluster_role__.unwrap_or_default(),
                    bindings_problem: bindings_problem__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ClusterCertificate", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ClusterConfiguration {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ClusterConfiguration", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("generation", ToString::to_string(&self.generation).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("publishedGeneration", ToString::to_string(&self.published_generation).as_str())?;
        }
        if true {
            struct_ser.serialize_field("drift", &self.drift)?;
        }
        if true {
            struct_ser.serialize_field("keep", &self.keep)?;
        }
        if true {
            struct_ser.serialize_field("endpoint", &self.endpoint)?;
        }
        if true {
            struct_ser.serialize_field("formerEndpoints", &self.former_endpoints)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ClusterConfiguration {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "generation",
            "published_generation",
            "publishedGeneration",
            "drift",
            "keep",
            "endpoint",
            "former_endpoints",
            "formerEndpoints",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Generation,
            PublishedGeneration,
            Drift,
            Keep,
            Endpoint,
            FormerEndpoints,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "generation" => Ok(GeneratedField::Generation),
                            "publishedGeneration" | "published_generation" => Ok(GeneratedField::PublishedGeneration),
                            "drift" => Ok(GeneratedField::Drift),
                            "keep" => Ok(GeneratedField::Keep),
                            "endpoint" => Ok(GeneratedField::Endpoint),
                            "formerEndpoints" | "former_endpoints" => Ok(GeneratedField::FormerEndpoints),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ClusterConfiguration;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ClusterConfiguration")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ClusterConfiguration, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut generation__ = None;
                let mut published_generation__ = None;
                let mut drift__ = None;
                let mut keep__ = None;
                let mut endpoint__ = None;
                let mut former_endpoints__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Generation => {
                            if generation__.is_some() {
                                return Err(serde::de::Error::duplicate_field("generation"));
                            }
                            generation__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::PublishedGeneration => {
                            if published_generation__.is_some() {
                                return Err(serde::de::Error::duplicate_field("publishedGeneration"));
                            }
                            published_generation__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Drift => {
                            if drift__.is_some() {
                                return Err(serde::de::Error::duplicate_field("drift"));
                            }
                            drift__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Keep => {
                            if keep__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keep"));
                            }
                            keep__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Endpoint => {
                            if endpoint__.is_some() {
                                return Err(serde::de::Error::duplicate_field("endpoint"));
                            }
                            endpoint__ = Some(map_.next_value()?);
                        }
                        GeneratedField::FormerEndpoints => {
                            if former_endpoints__.is_some() {
                                return Err(serde::de::Error::duplicate_field("formerEndpoints"));
                            }
                            former_endpoints__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ClusterConfiguration {
                    generation: generation__.unwrap_or_default(),
                    published_generation: published_generation__.unwrap_or_default(),
                    drift: drift__.unwrap_or_default(),
                    keep: keep__.unwrap_or_default(),
                    endpoint: endpoint__.unwrap_or_default(),
                    former_endpoints: former_endpoints__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ClusterConfiguration", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ClusterCredentials {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ClusterCredentials", len)?;
        if true {
            struct_ser.serialize_field("server", &self.server)?;
        }
        if true {
            struct_ser.serialize_field("user", &self.user)?;
        }
        if let Some(v) = self.not_after.as_ref() {
            struct_ser.serialize_field("notAfter", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ClusterCredentials {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "server",
            "user",
            "not_after",
            "notAfter",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Server,
            User,
            NotAfter,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "server" => Ok(GeneratedField::Server),
                            "user" => Ok(GeneratedField::User),
                            "notAfter" | "not_after" => Ok(GeneratedField::NotAfter),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ClusterCredentials;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ClusterCredentials")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ClusterCredentials, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut server__ = None;
                let mut user__ = None;
                let mut not_after__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Server => {
                            if server__.is_some() {
                                return Err(serde::de::Error::duplicate_field("server"));
                            }
                            server__ = Some(map_.next_value()?);
                        }
                        GeneratedField::User => {
                            if user__.is_some() {
                                return Err(serde::de::Error::duplicate_field("user"));
                            }
                            user__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NotAfter => {
                            if not_after__.is_some() {
                                return Err(serde::de::Error::duplicate_field("notAfter"));
                            }
                            not_after__ = map_.next_value()?;
                        }
                    }
                }
                Ok(ClusterCredentials {
                    server: server__.unwrap_or_default(),
                    user: user__.unwrap_or_default(),
                    not_after: not_after__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ClusterCredentials", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ClusterList {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ClusterList", len)?;
        if true {
            struct_ser.serialize_field("items", &self.items)?;
        }
        if true {
            struct_ser.serialize_field("nextPageToken", &self.next_page_token)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ClusterList {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "items",
            "next_page_token",
            "nextPageToken",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Items,
            NextPageToken,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "items" => Ok(GeneratedField::Items),
                            "nextPageToken" | "next_page_token" => Ok(GeneratedField::NextPageToken),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ClusterList;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ClusterList")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ClusterList, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut items__ = None;
                let mut next_page_token__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Items => {
                            if items__.is_some() {
                                return Err(serde::de::Error::duplicate_field("items"));
                            }
                            items__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NextPageToken => {
                            if next_page_token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nextPageToken"));
                            }
                            next_page_token__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ClusterList {
                    items: items__.unwrap_or_default(),
                    next_page_token: next_page_token__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ClusterList", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ClusterLock {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ClusterLock", len)?;
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("kind", &self.kind)?;
        }
        if true {
            struct_ser.serialize_field("holder", &self.holder)?;
        }
        if true {
            struct_ser.serialize_field("holderName", &self.holder_name)?;
        }
        if let Some(v) = self.since.as_ref() {
            struct_ser.serialize_field("since", v)?;
        }
        if true {
            struct_ser.serialize_field("waiting", &self.waiting)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("grants", ToString::to_string(&self.grants).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ClusterLock {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "cluster",
            "kind",
            "holder",
            "holder_name",
            "holderName",
            "since",
            "waiting",
            "grants",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Cluster,
            Kind,
            Holder,
            HolderName,
            Since,
            Waiting,
            Grants,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "cluster" => Ok(GeneratedField::Cluster),
                            "kind" => Ok(GeneratedField::Kind),
                            "holder" => Ok(GeneratedField::Holder),
                            "holderName" | "holder_name" => Ok(GeneratedField::HolderName),
                            "since" => Ok(GeneratedField::Since),
                            "waiting" => Ok(GeneratedField::Waiting),
                            "grants" => Ok(GeneratedField::Grants),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ClusterLock;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ClusterLock")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ClusterLock, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut cluster__ = None;
                let mut kind__ = None;
                let mut holder__ = None;
                let mut holder_name__ = None;
                let mut since__ = None;
                let mut waiting__ = None;
                let mut grants__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Kind => {
                            if kind__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kind"));
                            }
                            kind__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Holder => {
                            if holder__.is_some() {
                                return Err(serde::de::Error::duplicate_field("holder"));
                            }
                            holder__ = Some(map_.next_value()?);
                        }
                        GeneratedField::HolderName => {
                            if holder_name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("holderName"));
                            }
                            holder_name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Since => {
                            if since__.is_some() {
                                return Err(serde::de::Error::duplicate_field("since"));
                            }
                            since__ = map_.next_value()?;
                        }
                        GeneratedField::Waiting => {
                            if waiting__.is_some() {
                                return Err(serde::de::Error::duplicate_field("waiting"));
                            }
                            waiting__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Grants => {
                            if grants__.is_some() {
                                return Err(serde::de::Error::duplicate_field("grants"));
                            }
                            grants__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(ClusterLock {
                    cluster: cluster__.unwrap_or_default(),
                    kind: kind__.unwrap_or_default(),
                    holder: holder__.unwrap_or_default(),
                    holder_name: holder_name__.unwrap_or_default(),
                    since: since__,
                    waiting: waiting__.unwrap_or_default(),
                    grants: grants__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ClusterLock", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ClusterMaintenance {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ClusterMaintenance", len)?;
        if true {
            struct_ser.serialize_field("paused", &self.paused)?;
        }
        if let Some(v) = self.rollout.as_ref() {
            struct_ser.serialize_field("rollout", v)?;
        }
        if true {
            struct_ser.serialize_field("waits", &self.waits)?;
        }
        if true {
            struct_ser.serialize_field("stopped", &self.stopped)?;
        }
        if true {
            struct_ser.serialize_field("next", &self.next)?;
        }
        if true {
            struct_ser.serialize_field("cordoned", &self.cordoned)?;
        }
        if let Some(v) = self.moved.as_ref() {
            struct_ser.serialize_field("moved", v)?;
        }
        if true {
            struct_ser.serialize_field("safetyPauses", &self.safety_pauses)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ClusterMaintenance {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "paused",
            "rollout",
            "waits",
            "stopped",
            "next",
            "cordoned",
            "moved",
            "safety_pauses",
            "safetyPauses",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Paused,
            Rollout,
            Waits,
            Stopped,
            Next,
            Cordoned,
            Moved,
            SafetyPauses,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "paused" => Ok(GeneratedField::Paused),
                            "rollout" => Ok(GeneratedField::Rollout),
                            "waits" => Ok(GeneratedField::Waits),
                            "stopped" => Ok(GeneratedField::Stopped),
                            "next" => Ok(GeneratedField::Next),
                            "cordoned" => Ok(GeneratedField::Cordoned),
                            "moved" => Ok(GeneratedField::Moved),
                            "safetyPauses" | "safety_pauses" => Ok(GeneratedField::SafetyPauses),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ClusterMaintenance;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ClusterMaintenance")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ClusterMaintenance, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut paused__ = None;
                let mut rollout__ = None;
                let mut waits__ = None;
                let mut stopped__ = None;
                let mut next__ = None;
                let mut cordoned__ = None;
                let mut moved__ = None;
                let mut safety_pauses__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Paused => {
                            if paused__.is_some() {
                                return Err(serde::de::Error::duplicate_field("paused"));
                            }
                            paused__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Rollout => {
                            if rollout__.is_some() {
                                return Err(serde::de::Error::duplicate_field("rollout"));
                            }
                            rollout__ = map_.next_value()?;
                        }
                        GeneratedField::Waits => {
                            if waits__.is_some() {
                                return Err(serde::de::Error::duplicate_field("waits"));
                            }
                            waits__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Stopped => {
                            if stopped__.is_some() {
                                return Err(serde::de::Error::duplicate_field("stopped"));
                            }
                            stopped__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Next => {
                            if next__.is_some() {
                                return Err(serde::de::Error::duplicate_field("next"));
                            }
                            next__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cordoned => {
                            if cordoned__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cordoned"));
                            }
                            cordoned__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Moved => {
                            if moved__.is_some() {
                                return Err(serde::de::Error::duplicate_field("moved"));
                            }
                            moved__ = map_.next_value()?;
                        }
                        GeneratedField::SafetyPauses => {
                            if safety_pauses__.is_some() {
                                return Err(serde::de::Error::duplicate_field("safetyPauses"));
                            }
                            safety_pauses__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ClusterMaintenance {
                    paused: paused__.unwrap_or_default(),
                    rollout: rollout__,
                    waits: waits__.unwrap_or_default(),
                    stopped: stopped__.unwrap_or_default(),
                    next: next__.unwrap_or_default(),
                    cordoned: cordoned__.unwrap_or_default(),
                    moved: moved__,
                    safety_pauses: safety_pauses__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ClusterMaintenance", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ClusterRestore {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ClusterRestore", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("id", ToString::to_string(&self.id).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("snapshot", ToString::to_string(&self.snapshot).as_str())?;
        }
        if true {
            struct_ser.serialize_field("nodeName", &self.node_name)?;
        }
        if true {
            let v = cluster_restore::Stage::try_from(self.stage)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.stage)))?;
            struct_ser.serialize_field("stage", &v)?;
        }
        if let Some(v) = self.since.as_ref() {
            struct_ser.serialize_field("since", v)?;
        }
        if true {
            struct_ser.serialize_field("message", &self.message)?;
        }
        if true {
            struct_ser.serialize_field("blocked", &self.blocked)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ClusterRestore {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "id",
            "snapshot",
            "node_name",
            "nodeName",
            "stage",
            "since",
            "message",
            "blocked",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
            Snapshot,
            NodeName,
            Stage,
            Since,
            Message,
            Blocked,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "id" => Ok(GeneratedField::Id),
                            "snapshot" => Ok(GeneratedField::Snapshot),
                            "nodeName" | "node_name" => Ok(GeneratedField::NodeName),
                            "stage" => Ok(GeneratedField::Stage),
                            "since" => Ok(GeneratedField::Since),
                            "message" => Ok(GeneratedField::Message),
                            "blocked" => Ok(GeneratedField::Blocked),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ClusterRestore;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ClusterRestore")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ClusterRestore, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut snapshot__ = None;
                let mut node_name__ = None;
                let mut stage__ = None;
                let mut since__ = None;
                let mut message__ = None;
                let mut blocked__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Snapshot => {
                            if snapshot__.is_some() {
                                return Err(serde::de::Error::duplicate_field("snapshot"));
                            }
                            snapshot__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::NodeName => {
                            if node_name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeName"));
                            }
                            node_name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Stage => {
                            if stage__.is_some() {
                                return Err(serde::de::Error::duplicate_field("stage"));
                            }
                            stage__ = Some(map_.next_value::<cluster_restore::Stage>()? as i32);
                        }
                        GeneratedField::Since => {
                            if since__.is_some() {
                                return Err(serde::de::Error::duplicate_field("since"));
                            }
                            since__ = map_.next_value()?;
                        }
                        GeneratedField::Message => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("message"));
                            }
                            message__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Blocked => {
                            if blocked__.is_some() {
                                return Err(serde::de::Error::duplicate_field("blocked"));
                            }
                            blocked__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ClusterRestore {
                    id: id__.unwrap_or_default(),
                    snapshot: snapshot__.unwrap_or_default(),
                    node_name: node_name__.unwrap_or_default(),
                    stage: stage__.unwrap_or_default(),
                    since: since__,
                    message: message__.unwrap_or_default(),
                    blocked: blocked__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ClusterRestore", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for cluster_restore::Stage {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Prepare => "Prepare",
            Self::Stop => "Stop",
            Self::Start => "Start",
            Self::Rejoin => "Rejoin",
            Self::Done => "Done",
            Self::Aborted => "Aborted",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for cluster_restore::Stage {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "Prepare",
            "Stop",
            "Start",
            "Rejoin",
            "Done",
            "Aborted",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = cluster_restore::Stage;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "Prepare" => Ok(cluster_restore::Stage::Prepare),
                    "Stop" => Ok(cluster_restore::Stage::Stop),
                    "Start" => Ok(cluster_restore::Stage::Start),
                    "Rejoin" => Ok(cluster_restore::Stage::Rejoin),
                    "Done" => Ok(cluster_restore::Stage::Done),
                    "Aborted" => Ok(cluster_restore::Stage::Aborted),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for Condition {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Condition", len)?;
        if true {
            struct_ser.serialize_field("type", &self.r#type)?;
        }
        if true {
            let v = condition::Status::try_from(self.status)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.status)))?;
            struct_ser.serialize_field("status", &v)?;
        }
        if true {
            struct_ser.serialize_field("reason", &self.reason)?;
        }
        if true {
            struct_ser.serialize_field("message", &self.message)?;
        }
        if let Some(v) = self.last_transition_time.as_ref() {
            struct_ser.serialize_field("lastTransitionTime", v)?;
        }
        if true {
            struct_ser.serialize_field("nodes", &self.nodes)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Condition {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "type",
            "status",
            "reason",
            "message",
            "last_transition_time",
            "lastTransitionTime",
            "nodes",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Type,
            Status,
            Reason,
            Message,
            LastTransitionTime,
            Nodes,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "type" => Ok(GeneratedField::Type),
                            "status" => Ok(GeneratedField::Status),
                            "reason" => Ok(GeneratedField::Reason),
                            "message" => Ok(GeneratedField::Message),
                            "lastTransitionTime" | "last_transition_time" => Ok(GeneratedField::LastTransitionTime),
                            "nodes" => Ok(GeneratedField::Nodes),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Condition;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Condition")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Condition, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut r#type__ = None;
                let mut status__ = None;
                let mut reason__ = None;
                let mut message__ = None;
                let mut last_transition_time__ = None;
                let mut nodes__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Type => {
                            if r#type__.is_some() {
                                return Err(serde::de::Error::duplicate_field("type"));
                            }
                            r#type__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Status => {
                            if status__.is_some() {
                                return Err(serde::de::Error::duplicate_field("status"));
                            }
                            status__ = Some(map_.next_value::<condition::Status>()? as i32);
                        }
                        GeneratedField::Reason => {
                            if reason__.is_some() {
                                return Err(serde::de::Error::duplicate_field("reason"));
                            }
                            reason__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Message => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("message"));
                            }
                            message__ = Some(map_.next_value()?);
                        }
                        GeneratedField::LastTransitionTime => {
                            if last_transition_time__.is_some() {
                                return Err(serde::de::Error::duplicate_field("lastTransitionTime"));
                            }
                            last_transition_time__ = map_.next_value()?;
                        }
                        GeneratedField::Nodes => {
                            if nodes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodes"));
                            }
                            nodes__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Condition {
                    r#type: r#type__.unwrap_or_default(),
                    status: status__.unwrap_or_default(),
                    reason: reason__.unwrap_or_default(),
                    message: message__.unwrap_or_default(),
                    last_transition_time: last_transition_time__,
                    nodes: nodes__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Condition", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for condition::Status {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unknown => "Unknown",
            Self::True => "True",
            Self::False => "False",
            Self::NotApplicable => "NotApplicable",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for condition::Status {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "Unknown",
            "True",
            "False",
            "NotApplicable",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = condition::Status;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "Unknown" => Ok(condition::Status::Unknown),
                    "True" => Ok(condition::Status::True),
                    "False" => Ok(condition::Status::False),
                    "NotApplicable" => Ok(condition::Status::NotApplicable),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for ControlPlaneCertificates {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ControlPlaneCertificates", len)?;
        if true {
            struct_ser.serialize_field("node", &self.node)?;
        }
        if true {
            struct_ser.serialize_field("nodeName", &self.node_name)?;
        }
        if let Some(v) = self.first.as_ref() {
            struct_ser.serialize_field("first", v)?;
        }
        if let Some(v) = self.due.as_ref() {
            struct_ser.serialize_field("due", v)?;
        }
        if true {
            let v = control_plane_certificates::Renewal::try_from(self.renewal)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.renewal)))?;
            struct_ser.serialize_field("renewal", &v)?;
        }
        if true {
            struct_ser.serialize_field("message", &self.message)?;
        }
        if true {
            struct_ser.serialize_field("next", &self.next)?;
        }
        if let Some(v) = self.first_external.as_ref() {
            struct_ser.serialize_field("firstExternal", v)?;
        }
        if let Some(v) = self.external_due.as_ref() {
            struct_ser.serialize_field("externalDue", v)?;
        }
        if true {
            struct_ser.serialize_field("cas", &self.cas)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ControlPlaneCertificates {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "node",
            "node_name",
            "nodeName",
            "first",
            "due",
            "renewal",
            "message",
            "next",
            "first_external",
            "firstExternal",
            "external_due",
            "externalDue",
            "cas",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Node,
            NodeName,
            First,
            Due,
            Renewal,
            Message,
            Next,
            FirstExternal,
            ExternalDue,
            Cas,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "node" => Ok(GeneratedField::Node),
                            "nodeName" | "node_name" => Ok(GeneratedField::NodeName),
                            "first" => Ok(GeneratedField::First),
                            "due" => Ok(GeneratedField::Due),
                            "renewal" => Ok(GeneratedField::Renewal),
                            "message" => Ok(GeneratedField::Message),
                            "next" => Ok(GeneratedField::Next),
                            "firstExternal" | "first_external" => Ok(GeneratedField::FirstExternal),
                            "externalDue" | "external_due" => Ok(GeneratedField::ExternalDue),
                            "cas" => Ok(GeneratedField::Cas),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ControlPlaneCertificates;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ControlPlaneCertificates")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ControlPlaneCertificates, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut node__ = None;
                let mut node_name__ = None;
                let mut first__ = None;
                let mut due__ = None;
                let mut renewal__ = None;
                let mut message__ = None;
                let mut next__ = None;
                let mut first_external__ = None;
                let mut external_due__ = None;
                let mut cas__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Node => {
                            if node__.is_some() {
                                return Err(serde::de::Error::duplicate_field("node"));
                            }
                            node__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NodeName => {
                            if node_name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeName"));
                            }
                            node_name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::First => {
                            if first__.is_some() {
                                return Err(serde::de::Error::duplicate_field("first"));
                            }
                            first__ = map_.next_value()?;
                        }
                        GeneratedField::Due => {
                            if due__.is_some() {
                                return Err(serde::de::Error::duplicate_field("due"));
                            }
                            due__ = map_.next_value()?;
                        }
                        GeneratedField::Renewal => {
                            if renewal__.is_some() {
                                return Err(serde::de::Error::duplicate_field("renewal"));
                            }
                            renewal__ = Some(map_.next_value::<control_plane_certificates::Renewal>()? as i32);
                        }
                        GeneratedField::Message => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("message"));
                            }
                            message__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Next => {
                            if next__.is_some() {
                                return Err(serde::de::Error::duplicate_field("next"));
                            }
                            next__ = Some(map_.next_value()?);
                        }
                        GeneratedField::FirstExternal => {
                            if first_external__.is_some() {
                                return Err(serde::de::Error::duplicate_field("firstExternal"));
                            }
                            first_external__ = map_.next_value()?;
                        }
                        GeneratedField::ExternalDue => {
                            if external_due__.is_some() {
                                return Err(serde::de::Error::duplicate_field("externalDue"));
                            }
                            external_due__ = map_.next_value()?;
                        }
                        GeneratedField::Cas => {
                            if cas__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cas"));
                            }
                            cas__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ControlPlaneCertificates {
                    node: node__.unwrap_or_default(),
                    node_name: node_name__.unwrap_or_default(),
                    first: first__,
                    due: due__,
                    renewal: renewal__.unwrap_or_default(),
                    message: message__.unwrap_or_default(),
                    next: next__.unwrap_or_default(),
                    first_external: first_external__,
                    external_due: external_due__,
                    cas: cas__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ControlPlaneCertificates", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for control_plane_certificates::Renewal {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::NotDue => "NotDue",
            Self::Waiting => "Waiting",
            Self::Running => "Running",
            Self::Held => "Held",
            Self::Failed => "Failed",
            Self::Unknown => "Unknown",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for control_plane_certificates::Renewal {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "NotDue",
            "Waiting",
            "Running",
            "Held",
            "Failed",
            "Unknown",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = control_plane_certificates::Renewal;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "NotDue" => Ok(control_plane_certificates::Renewal::NotDue),
                    "Waiting" => Ok(control_plane_certificates::Renewal::Waiting),
                    "Running" => Ok(control_plane_certificates::Renewal::Running),
                    "Held" => Ok(control_plane_certificates::Renewal::Held),
                    "Failed" => Ok(control_plane_certificates::Renewal::Failed),
                    "Unknown" => Ok(control_plane_certificates::Renewal::Unknown),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for CreateClusterRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.CreateClusterRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if let Some(v) = self.spec.as_ref() {
            struct_ser.serialize_field("spec", v)?;
        }
        if let Some(v) = self.manifests.as_ref() {
            struct_ser.serialize_field("manifests", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for CreateClusterRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "spec",
            "manifests",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Spec,
            Manifests,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "spec" => Ok(GeneratedField::Spec),
                            "manifests" => Ok(GeneratedField::Manifests),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = CreateClusterRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.CreateClusterRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<CreateClusterRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut spec__ = None;
                let mut manifests__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Spec => {
                            if spec__.is_some() {
                                return Err(serde::de::Error::duplicate_field("spec"));
                            }
                            spec__ = map_.next_value()?;
                        }
                        GeneratedField::Manifests => {
                            if manifests__.is_some() {
                                return Err(serde::de::Error::duplicate_field("manifests"));
                            }
                            manifests__ = map_.next_value()?;
                        }
                    }
                }
                Ok(CreateClusterRequest {
                    request_id: request_id__.unwrap_or_default(),
                    spec: spec__,
                    manifests: manifests__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.CreateClusterRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for CreateDashboardLinkRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let len = 0;
        let struct_ser = serializer.serialize_struct("muster.admin.v1.CreateDashboardLinkRequest", len)?;
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for CreateDashboardLinkRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                            Err(serde::de::Error::unknown_field(value, FIELDS))
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = CreateDashboardLinkRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.CreateDashboardLinkRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<CreateDashboardLinkRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                while map_.next_key::<GeneratedField>()?.is_some() {
                    let _ = map_.next_value::<serde::de::IgnoredAny>()?;
                }
                Ok(CreateDashboardLinkRequest {
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.CreateDashboardLinkRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for CreateJoinCommandRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.CreateJoinCommandRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("role", &self.role)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("ttlSeconds", ToString::to_string(&self.ttl_seconds).as_str())?;
        }
        if true {
            struct_ser.serialize_field("nodeName", &self.node_name)?;
        }
        if true {
            struct_ser.serialize_field("discovery", &self.discovery)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for CreateJoinCommandRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "cluster",
            "role",
            "ttl_seconds",
            "ttlSeconds",
            "node_name",
            "nodeName",
            "discovery",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Cluster,
            Role,
            TtlSeconds,
            NodeName,
            Discovery,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "role" => Ok(GeneratedField::Role),
                            "ttlSeconds" | "ttl_seconds" => Ok(GeneratedField::TtlSeconds),
                            "nodeName" | "node_name" => Ok(GeneratedField::NodeName),
                            "discovery" => Ok(GeneratedField::Discovery),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = CreateJoinCommandRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.CreateJoinCommandRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<CreateJoinCommandRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut cluster__ = None;
                let mut role__ = None;
                let mut ttl_seconds__ = None;
                let mut node_name__ = None;
                let mut discovery__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Role => {
                            if role__.is_some() {
                                return Err(serde::de::Error::duplicate_field("role"));
                            }
                            role__ = Some(map_.next_value()?);
                        }
                        GeneratedField::TtlSeconds => {
                            if ttl_seconds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ttlSeconds"));
                            }
                            ttl_seconds__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::NodeName => {
                            if node_name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeName"));
                            }
                            node_name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Discovery => {
                            if discovery__.is_some() {
                                return Err(serde::de::Error::duplicate_field("discovery"));
                            }
                            discovery__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(CreateJoinCommandRequest {
                    request_id: request_id__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    role: role__.unwrap_or_default(),
                    ttl_seconds: ttl_seconds__.unwrap_or_default(),
                    node_name: node_name__.unwrap_or_default(),
                    discovery: discovery__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.CreateJoinCommandRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for CreateServerTokenRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.CreateServerTokenRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("keySha256", pbjson::private::base64::encode(&self.key_sha256).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("ttlSeconds", ToString::to_string(&self.ttl_seconds).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for CreateServerTokenRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "id",
            "key_sha256",
            "keySha256",
            "ttl_seconds",
            "ttlSeconds",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Id,
            KeySha256,
            TtlSeconds,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "id" => Ok(GeneratedField::Id),
                            "keySha256" | "key_sha256" => Ok(GeneratedField::KeySha256),
                            "ttlSeconds" | "ttl_seconds" => Ok(GeneratedField::TtlSeconds),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = CreateServerTokenRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.CreateServerTokenRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<CreateServerTokenRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut id__ = None;
                let mut key_sha256__ = None;
                let mut ttl_seconds__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::KeySha256 => {
                            if key_sha256__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keySha256"));
                            }
                            key_sha256__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::TtlSeconds => {
                            if ttl_seconds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ttlSeconds"));
                            }
                            ttl_seconds__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(CreateServerTokenRequest {
                    request_id: request_id__.unwrap_or_default(),
                    id: id__.unwrap_or_default(),
                    key_sha256: key_sha256__.unwrap_or_default(),
                    ttl_seconds: ttl_seconds__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.CreateServerTokenRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for CreateTokenRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.CreateTokenRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("keySha256", pbjson::private::base64::encode(&self.key_sha256).as_str())?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("pool", &self.pool)?;
        }
        if true {
            struct_ser.serialize_field("nodeName", &self.node_name)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("ttlSeconds", ToString::to_string(&self.ttl_seconds).as_str())?;
        }
        if true {
            struct_ser.serialize_field("uses", &self.uses)?;
        }
        if true {
            struct_ser.serialize_field("selector", &self.selector)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for CreateTokenRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "id",
            "key_sha256",
            "keySha256",
            "cluster",
            "pool",
            "node_name",
            "nodeName",
            "ttl_seconds",
            "ttlSeconds",
            "uses",
            "selector",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Id,
            KeySha256,
            Cluster,
            Pool,
            NodeName,
            TtlSeconds,
            Uses,
            Selector,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "id" => Ok(GeneratedField::Id),
                            "keySha256" | "key_sha256" => Ok(GeneratedField::KeySha256),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "pool" => Ok(GeneratedField::Pool),
                            "nodeName" | "node_name" => Ok(GeneratedField::NodeName),
                            "ttlSeconds" | "ttl_seconds" => Ok(GeneratedField::TtlSeconds),
                            "uses" => Ok(GeneratedField::Uses),
                            "selector" => Ok(GeneratedField::Selector),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = CreateTokenRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.CreateTokenRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<CreateTokenRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut id__ = None;
                let mut key_sha256__ = None;
                let mut cluster__ = None;
                let mut pool__ = None;
                let mut node_name__ = None;
                let mut ttl_seconds__ = None;
                let mut uses__ = None;
                let mut selector__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::KeySha256 => {
                            if key_sha256__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keySha256"));
                            }
                            key_sha256__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Pool => {
                            if pool__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pool"));
                            }
                            pool__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NodeName => {
                            if node_name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeName"));
                            }
                            node_name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::TtlSeconds => {
                            if ttl_seconds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ttlSeconds"));
                            }
                            ttl_seconds__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Uses => {
                            if uses__.is_some() {
                                return Err(serde::de::Error::duplicate_field("uses"));
                            }
                            uses__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Selector => {
                            if selector__.is_some() {
                                return Err(serde::de::Error::duplicate_field("selector"));
                            }
                            selector__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(CreateTokenRequest {
                    request_id: request_id__.unwrap_or_default(),
                    id: id__.unwrap_or_default(),
                    key_sha256: key_sha256__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    pool: pool__.unwrap_or_default(),
                    node_name: node_name__.unwrap_or_default(),
                    ttl_seconds: ttl_seconds__.unwrap_or_default(),
                    uses: uses__.unwrap_or_default(),
                    selector: selector__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.CreateTokenRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for CsrRecord {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.CsrRecord", len)?;
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if true {
            struct_ser.serialize_field("uid", &self.uid)?;
        }
        if true {
            struct_ser.serialize_field("digest", &self.digest)?;
        }
        if true {
            struct_ser.serialize_field("bootstrapTokenId", &self.bootstrap_token_id)?;
        }
        if true {
            struct_ser.serialize_field("approved", &self.approved)?;
        }
        if let Some(v) = self.at.as_ref() {
            struct_ser.serialize_field("at", v)?;
        }
        if true {
            struct_ser.serialize_field("held", &self.held)?;
        }
        if let Some(v) = self.held_until.as_ref() {
            struct_ser.serialize_field("heldUntil", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for CsrRecord {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "name",
            "uid",
            "digest",
            "bootstrap_token_id",
            "bootstrapTokenId",
            "approved",
            "at",
            "held",
            "held_until",
            "heldUntil",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Name,
            Uid,
            Digest,
            BootstrapTokenId,
            Approved,
            At,
            Held,
            HeldUntil,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "name" => Ok(GeneratedField::Name),
                            "uid" => Ok(GeneratedField::Uid),
                            "digest" => Ok(GeneratedField::Digest),
                            "bootstrapTokenId" | "bootstrap_token_id" => Ok(GeneratedField::BootstrapTokenId),
                            "approved" => Ok(GeneratedField::Approved),
                            "at" => Ok(GeneratedField::At),
                            "held" => Ok(GeneratedField::Held),
                            "heldUntil" | "held_until" => Ok(GeneratedField::HeldUntil),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = CsrRecord;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.CsrRecord")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<CsrRecord, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut name__ = None;
                let mut uid__ = None;
                let mut digest__ = None;
                let mut bootstrap_token_id__ = None;
                let mut approved__ = None;
                let mut at__ = None;
                let mut held__ = None;
                let mut held_until__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Uid => {
                            if uid__.is_some() {
                                return Err(serde::de::Error::duplicate_field("uid"));
                            }
                            uid__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Digest => {
                            if digest__.is_some() {
                                return Err(serde::de::Error::duplicate_field("digest"));
                            }
                            digest__ = Some(map_.next_value()?);
                        }
                        GeneratedField::BootstrapTokenId => {
                            if bootstrap_token_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("bootstrapTokenId"));
                            }
                            bootstrap_token_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Approved => {
                            if approved__.is_some() {
                                return Err(serde::de::Error::duplicate_field("approved"));
                            }
                            approved__ = Some(map_.next_value()?);
                        }
                        GeneratedField::At => {
                            if at__.is_some() {
                                return Err(serde::de::Error::duplicate_field("at"));
                            }
                            at__ = map_.next_value()?;
                        }
                        GeneratedField::Held => {
                            if held__.is_some() {
                                return Err(serde::de::Error::duplicate_field("held"));
                            }
                            held__ = Some(map_.next_value()?);
                        }
                        GeneratedField::HeldUntil => {
                            if held_until__.is_some() {
                                return Err(serde::de::Error::duplicate_field("heldUntil"));
                            }
                            held_until__ = map_.next_value()?;
                        }
                    }
                }
                Ok(CsrRecord {
                    name: name__.unwrap_or_default(),
                    uid: uid__.unwrap_or_default(),
                    digest: digest__.unwrap_or_default(),
                    bootstrap_token_id: bootstrap_token_id__.unwrap_or_default(),
                    approved: approved__.unwrap_or_default(),
                    at: at__,
                    held: held__.unwrap_or_default(),
                    held_until: held_until__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.CsrRecord", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for DashboardLink {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.DashboardLink", len)?;
        if true {
            struct_ser.serialize_field("url", &self.url)?;
        }
        if let Some(v) = self.expires.as_ref() {
            struct_ser.serialize_field("expires", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for DashboardLink {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "url",
            "expires",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Url,
            Expires,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "url" => Ok(GeneratedField::Url),
                            "expires" => Ok(GeneratedField::Expires),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = DashboardLink;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.DashboardLink")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<DashboardLink, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut url__ = None;
                let mut expires__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Url => {
                            if url__.is_some() {
                                return Err(serde::de::Error::duplicate_field("url"));
                            }
                            url__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Expires => {
                            if expires__.is_some() {
                                return Err(serde::de::Error::duplicate_field("expires"));
                            }
                            expires__ = map_.next_value()?;
                        }
                    }
                }
                Ok(DashboardLink {
                    url: url__.unwrap_or_default(),
                    expires: expires__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.DashboardLink", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for DataKey {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.DataKey", len)?;
        if true {
            struct_ser.serialize_field("number", &self.number)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("secrets", ToString::to_string(&self.secrets).as_str())?;
        }
        if true {
            struct_ser.serialize_field("servers", &self.servers.iter().map(ToString::to_string).collect::<Vec<_>>())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for DataKey {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "number",
            "secrets",
            "servers",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Number,
            Secrets,
            Servers,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "number" => Ok(GeneratedField::Number),
                            "secrets" => Ok(GeneratedField::Secrets),
                            "servers" => Ok(GeneratedField::Servers),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = DataKey;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.DataKey")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<DataKey, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut number__ = None;
                let mut secrets__ = None;
                let mut servers__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Number => {
                            if number__.is_some() {
                                return Err(serde::de::Error::duplicate_field("number"));
                            }
                            number__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Secrets => {
                            if secrets__.is_some() {
                                return Err(serde::de::Error::duplicate_field("secrets"));
                            }
                            secrets__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Servers => {
                            if servers__.is_some() {
                                return Err(serde::de::Error::duplicate_field("servers"));
                            }
                            servers__ = 
                                Some(map_.next_value::<Vec<::pbjson::private::NumberDeserialize<_>>>()?
                                    .into_iter().map(|x| x.0).collect())
                            ;
                        }
                    }
                }
                Ok(DataKey {
                    number: number__.unwrap_or_default(),
                    secrets: secrets__.unwrap_or_default(),
                    servers: servers__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.DataKey", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for DeleteClusterRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.DeleteClusterRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("reason", &self.reason)?;
        }
        if true {
            struct_ser.serialize_field("force", &self.force)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for DeleteClusterRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "cluster",
            "reason",
            "force",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Cluster,
            Reason,
            Force,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "reason" => Ok(GeneratedField::Reason),
                            "force" => Ok(GeneratedField::Force),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = DeleteClusterRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.DeleteClusterRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<DeleteClusterRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut cluster__ = None;
                let mut reason__ = None;
                let mut force__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Reason => {
                            if reason__.is_some() {
                                return Err(serde::de::Error::duplicate_field("reason"));
                            }
                            reason__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Force => {
                            if force__.is_some() {
                                return Err(serde::de::Error::duplicate_field("force"));
                            }
                            force__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(DeleteClusterRequest {
                    request_id: request_id__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    reason: reason__.unwrap_or_default(),
                    force: force__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.DeleteClusterRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Disconnection {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Disconnection", len)?;
        if true {
            let v = disconnection::Cause::try_from(self.how)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.how)))?;
            struct_ser.serialize_field("how", &v)?;
        }
        if let Some(v) = self.since.as_ref() {
            struct_ser.serialize_field("since", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Disconnection {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "how",
            "since",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            How,
            Since,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "how" => Ok(GeneratedField::How),
                            "since" => Ok(GeneratedField::Since),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Disconnection;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Disconnection")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Disconnection, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut how__ = None;
                let mut since__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::How => {
                            if how__.is_some() {
                                return Err(serde::de::Error::duplicate_field("how"));
                            }
                            how__ = Some(map_.next_value::<disconnection::Cause>()? as i32);
                        }
                        GeneratedField::Since => {
                            if since__.is_some() {
                                return Err(serde::de::Error::duplicate_field("since"));
                            }
                            since__ = map_.next_value()?;
                        }
                    }
                }
                Ok(Disconnection {
                    how: how__.unwrap_or_default(),
                    since: since__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Disconnection", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for disconnection::Cause {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unseen => "Unseen",
            Self::Silent => "Silent",
            Self::Closed => "Closed",
            Self::Stopped => "Stopped",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for disconnection::Cause {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "Unseen",
            "Silent",
            "Closed",
            "Stopped",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = disconnection::Cause;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "Unseen" => Ok(disconnection::Cause::Unseen),
                    "Silent" => Ok(disconnection::Cause::Silent),
                    "Closed" => Ok(disconnection::Cause::Closed),
                    "Stopped" => Ok(disconnection::Cause::Stopped),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for DrainOptions {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.DrainOptions", len)?;
        if let Some(v) = self.skip.as_ref() {
            struct_ser.serialize_field("skip", v)?;
        }
        if let Some(v) = self.force.as_ref() {
            struct_ser.serialize_field("force", v)?;
        }
        if let Some(v) = self.disable_eviction.as_ref() {
            struct_ser.serialize_field("disableEviction", v)?;
        }
        if let Some(v) = self.delete_emptydir_data.as_ref() {
            struct_ser.serialize_field("deleteEmptydirData", v)?;
        }
        if let Some(v) = self.grace_period_seconds.as_ref() {
            struct_ser.serialize_field("gracePeriodSeconds", v)?;
        }
        if let Some(v) = self.timeout_seconds.as_ref() {
            struct_ser.serialize_field("timeoutSeconds", v)?;
        }
        if let Some(v) = self.skip_wait_for_delete_timeout_seconds.as_ref() {
            struct_ser.serialize_field("skipWaitForDeleteTimeoutSeconds", v)?;
        }
        if let Some(v) = self.pod_selector.as_ref() {
            struct_ser.serialize_field("podSelector", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for DrainOptions {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "skip",
            "force",
            "disable_eviction",
            "disableEviction",
            "delete_emptydir_data",
            "deleteEmptydirData",
            "grace_period_seconds",
            "gracePeriodSeconds",
            "timeout_seconds",
            "timeoutSeconds",
            "skip_wait_for_delete_timeout_seconds",
            "skipWaitForDeleteTimeoutSeconds",
            "pod_selector",
            "podSelector",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Skip,
            Force,
            DisableEviction,
            DeleteEmptydirData,
            GracePeriodSeconds,
            TimeoutSeconds,
            SkipWaitForDeleteTimeoutSeconds,
            PodSelector,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "skip" => Ok(GeneratedField::Skip),
                            "force" => Ok(GeneratedField::Force),
                            "disableEviction" | "disable_eviction" => Ok(GeneratedField::DisableEviction),
                            "deleteEmptydirData" | "delete_emptydir_data" => Ok(GeneratedField::DeleteEmptydirData),
                            "gracePeriodSeconds" | "grace_period_seconds" => Ok(GeneratedField::GracePeriodSeconds),
                            "timeoutSeconds" | "timeout_seconds" => Ok(GeneratedField::TimeoutSeconds),
                            "skipWaitForDeleteTimeoutSeconds" | "skip_wait_for_delete_timeout_seconds" => Ok(GeneratedField::SkipWaitForDeleteTimeoutSeconds),
                            "podSelector" | "pod_selector" => Ok(GeneratedField::PodSelector),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = DrainOptions;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.DrainOptions")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<DrainOptions, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut skip__ = None;
                let mut force__ = None;
                let mut disable_eviction__ = None;
                let mut delete_emptydir_data__ = None;
                let mut grace_period_seconds__ = None;
                let mut timeout_seconds__ = None;
                let mut skip_wait_for_delete_timeout_seconds__ = None;
                let mut pod_selector__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Skip => {
                            if skip__.is_some() {
                                return Err(serde::de::Error::duplicate_field("skip"));
                            }
                            skip__ = map_.next_value()?;
                        }
                        GeneratedField::Force => {
                            if force__.is_some() {
                                return Err(serde::de::Error::duplicate_field("force"));
                            }
                            force__ = map_.next_value()?;
                        }
                        GeneratedField::DisableEviction => {
                            if disable_eviction__.is_some() {
                                return Err(serde::de::Error::duplicate_field("disableEviction"));
                            }
                            disable_eviction__ = map_.next_value()?;
                        }
                        GeneratedField::DeleteEmptydirData => {
                            if delete_emptydir_data__.is_some() {
                                return Err(serde::de::Error::duplicate_field("deleteEmptydirData"));
                            }
                            delete_emptydir_data__ = map_.next_value()?;
                        }
                        GeneratedField::GracePeriodSeconds => {
                            if grace_period_seconds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("gracePeriodSeconds"));
                            }
                            grace_period_seconds__ = 
                                map_.next_value::<::std::option::Option<::pbjson::private::NumberDeserialize<_>>>()?.map(|x| x.0)
                            ;
                        }
                        GeneratedField::TimeoutSeconds => {
                            if timeout_seconds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("timeoutSeconds"));
                            }
                            timeout_seconds__ = 
                                map_.next_value::<::std::option::Option<::pbjson::private::NumberDeserialize<_>>>()?.map(|x| x.0)
                            ;
                        }
                        GeneratedField::SkipWaitForDeleteTimeoutSeconds => {
                            if skip_wait_for_delete_timeout_seconds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("skipWaitForDeleteTimeoutSeconds"));
                            }
                            skip_wait_for_delete_timeout_seconds__ = 
                                map_.next_value::<::std::option::Option<::pbjson::private::NumberDeserialize<_>>>()?.map(|x| x.0)
                            ;
                        }
                        GeneratedField::PodSelector => {
                            if pod_selector__.is_some() {
                                return Err(serde::de::Error::duplicate_field("podSelector"));
                            }
                            pod_selector__ = map_.next_value()?;
                        }
                    }
                }
                Ok(DrainOptions {
                    skip: skip__,
                    force: force__,
                    disable_eviction: disable_eviction__,
                    delete_emptydir_data: delete_emptydir_data__,
                    grace_period_seconds: grace_period_seconds__,
                    timeout_seconds: timeout_seconds__,
                    skip_wait_for_delete_timeout_seconds: skip_wait_for_delete_timeout_seconds__,
                    pod_selector: pod_selector__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.DrainOptions", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Etcd {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Etcd", len)?;
        if true {
            struct_ser.serialize_field("members", &self.members)?;
        }
        if let Some(v) = self.since.as_ref() {
            struct_ser.serialize_field("since", v)?;
        }
        if true {
            struct_ser.serialize_field("problem", &self.problem)?;
        }
        if let Some(v) = self.problem_since.as_ref() {
            struct_ser.serialize_field("problemSince", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Etcd {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "members",
            "since",
            "problem",
            "problem_since",
            "problemSince",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Members,
            Since,
            Problem,
            ProblemSince,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "members" => Ok(GeneratedField::Members),
                            "since" => Ok(GeneratedField::Since),
                            "problem" => Ok(GeneratedField::Problem),
                            "problemSince" | "problem_since" => Ok(GeneratedField::ProblemSince),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Etcd;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Etcd")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Etcd, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut members__ = None;
                let mut since__ = None;
                let mut problem__ = None;
                let mut problem_since__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Members => {
                            if members__.is_some() {
                                return Err(serde::de::Error::duplicate_field("members"));
                            }
                            members__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Since => {
                            if since__.is_some() {
                                return Err(serde::de::Error::duplicate_field("since"));
                            }
                            since__ = map_.next_value()?;
                        }
                        GeneratedField::Problem => {
                            if problem__.is_some() {
                                return Err(serde::de::Error::duplicate_field("problem"));
                            }
                            problem__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ProblemSince => {
                            if problem_since__.is_some() {
                                return Err(serde::de::Error::duplicate_field("problemSince"));
                            }
                            problem_since__ = map_.next_value()?;
                        }
                    }
                }
                Ok(Etcd {
                    members: members__.unwrap_or_default(),
                    since: since__,
                    problem: problem__.unwrap_or_default(),
                    problem_since: problem_since__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Etcd", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for EtcdMember {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.EtcdMember", len)?;
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if true {
            struct_ser.serialize_field("peerUrls", &self.peer_urls)?;
        }
        if true {
            struct_ser.serialize_field("role", &self.role)?;
        }
        if true {
            struct_ser.serialize_field("started", &self.started)?;
        }
        if true {
            struct_ser.serialize_field("healthy", &self.healthy)?;
        }
        if true {
            struct_ser.serialize_field("removing", &self.removing)?;
        }
        if true {
            struct_ser.serialize_field("version", &self.version)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for EtcdMember {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "id",
            "name",
            "peer_urls",
            "peerUrls",
            "role",
            "started",
            "healthy",
            "removing",
            "version",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
            Name,
            PeerUrls,
            Role,
            Started,
            Healthy,
            Removing,
            Version,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "id" => Ok(GeneratedField::Id),
                            "name" => Ok(GeneratedField::Name),
                            "peerUrls" | "peer_urls" => Ok(GeneratedField::PeerUrls),
                            "role" => Ok(GeneratedField::Role),
                            "started" => Ok(GeneratedField::Started),
                            "healthy" => Ok(GeneratedField::Healthy),
                            "removing" => Ok(GeneratedField::Removing),
                            "version" => Ok(GeneratedField::Version),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = EtcdMember;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.EtcdMember")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<EtcdMember, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut name__ = None;
                let mut peer_urls__ = None;
                let mut role__ = None;
                let mut started__ = None;
                let mut healthy__ = None;
                let mut removing__ = None;
                let mut version__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PeerUrls => {
                            if peer_urls__.is_some() {
                                return Err(serde::de::Error::duplicate_field("peerUrls"));
                            }
                            peer_urls__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Role => {
                            if role__.is_some() {
                                return Err(serde::de::Error::duplicate_field("role"));
                            }
                            role__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Started => {
                            if started__.is_some() {
                                return Err(serde::de::Error::duplicate_field("started"));
                            }
                            started__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Healthy => {
                            if healthy__.is_some() {
                                return Err(serde::de::Error::duplicate_field("healthy"));
                            }
                            healthy__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Removing => {
                            if removing__.is_some() {
                                return Err(serde::de::Error::duplicate_field("removing"));
                            }
                            removing__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Version => {
                            if version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("version"));
                            }
                            version__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(EtcdMember {
                    id: id__.unwrap_or_default(),
                    name: name__.unwrap_or_default(),
                    peer_urls: peer_urls__.unwrap_or_default(),
                    role: role__.unwrap_or_default(),
                    started: started__.unwrap_or_default(),
                    healthy: healthy__.unwrap_or_default(),
                    removing: removing__.unwrap_or_default(),
                    version: version__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.EtcdMember", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for EtcdSnapshot {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.EtcdSnapshot", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("number", ToString::to_string(&self.number).as_str())?;
        }
        if let Some(v) = self.taken.as_ref() {
            struct_ser.serialize_field("taken", v)?;
        }
        if true {
            struct_ser.serialize_field("nodeName", &self.node_name)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("revision", ToString::to_string(&self.revision).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("bytes", ToString::to_string(&self.bytes).as_str())?;
        }
        if true {
            struct_ser.serialize_field("servers", &self.servers.iter().map(ToString::to_string).collect::<Vec<_>>())?;
        }
        if true {
            struct_ser.serialize_field("simulated", &self.simulated)?;
        }
        if true {
            struct_ser.serialize_field("kubernetesVersion", &self.kubernetes_version)?;
        }
        if true {
            struct_ser.serialize_field("etcdVersion", &self.etcd_version)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("generation", ToString::to_string(&self.generation).as_str())?;
        }
        if true {
            struct_ser.serialize_field("withoutQuorum", &self.without_quorum)?;
        }
        if true {
            struct_ser.serialize_field("stalePki", &self.stale_pki)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for EtcdSnapshot {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "number",
            "taken",
            "node_name",
            "nodeName",
            "revision",
            "bytes",
            "servers",
            "simulated",
            "kubernetes_version",
            "kubernetesVersion",
            "etcd_version",
            "etcdVersion",
            "generation",
            "without_quorum",
            "withoutQuorum",
            "stale_pki",
            "stalePki",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Number,
            Taken,
            NodeName,
            Revision,
            Bytes,
            Servers,
            Simulated,
            KubernetesVersion,
            EtcdVersion,
            Generation,
            WithoutQuorum,
            StalePki,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "number" => Ok(GeneratedField::Number),
                            "taken" => Ok(GeneratedField::Taken),
                            "nodeName" | "node_name" => Ok(GeneratedField::NodeName),
                            "revision" => Ok(GeneratedField::Revision),
                            "bytes" => Ok(GeneratedField::Bytes),
                            "servers" => Ok(GeneratedField::Servers),
                            "simulated" => Ok(GeneratedField::Simulated),
                            "kubernetesVersion" | "kubernetes_version" => Ok(GeneratedField::KubernetesVersion),
                            "etcdVersion" | "etcd_version" => Ok(GeneratedField::EtcdVersion),
                            "generation" => Ok(GeneratedField::Generation),
                            "withoutQuorum" | "without_quorum" => Ok(GeneratedField::WithoutQuorum),
                            "stalePki" | "stale_pki" => Ok(GeneratedField::StalePki),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = EtcdSnapshot;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.EtcdSnapshot")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<EtcdSnapshot, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut number__ = None;
                let mut taken__ = None;
                let mut node_name__ = None;
                let mut revision__ = None;
                let mut bytes__ = None;
                let mut servers__ = None;
                let mut simulated__ = None;
                let mut kubernetes_version__ = None;
                let mut etcd_version__ = None;
                let mut generation__ = None;
                let mut without_quorum__ = None;
                let mut stale_pki__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Number => {
                            if number__.is_some() {
                                return Err(serde::de::Error::duplicate_field("number"));
                            }
                            number__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Taken => {
                            if taken__.is_some() {
                                return Err(serde::de::Error::duplicate_field("taken"));
                            }
                            taken__ = map_.next_value()?;
                        }
                        GeneratedField::NodeName => {
                            if node_name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeName"));
                            }
                            node_name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Revision => {
                            if revision__.is_some() {
                                return Err(serde::de::Error::duplicate_field("revision"));
                            }
                            revision__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Bytes => {
                            if bytes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("bytes"));
                            }
                            bytes__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Servers => {
                            if servers__.is_some() {
                                return Err(serde::de::Error::duplicate_field("servers"));
                            }
                            servers__ = 
                                Some(map_.next_value::<Vec<::pbjson::private::NumberDeserialize<_>>>()?
                                    .into_iter().map(|x| x.0).collect())
                            ;
                        }
                        GeneratedField::Simulated => {
                            if simulated__.is_some() {
                                return Err(serde::de::Error::duplicate_field("simulated"));
                            }
                            simulated__ = Some(map_.next_value()?);
                        }
                        GeneratedField::KubernetesVersion => {
                            if kubernetes_version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kubernetesVersion"));
                            }
                            kubernetes_version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::EtcdVersion => {
                            if etcd_version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("etcdVersion"));
                            }
                            etcd_version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Generation => {
                            if generation__.is_some() {
                                return Err(serde::de::Error::duplicate_field("generation"));
                            }
                            generation__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::WithoutQuorum => {
                            if without_quorum__.is_some() {
                                return Err(serde::de::Error::duplicate_field("withoutQuorum"));
                            }
                            without_quorum__ = Some(map_.next_value()?);
                        }
                        GeneratedField::StalePki => {
                            if stale_pki__.is_some() {
                                return Err(serde::de::Error::duplicate_field("stalePki"));
                            }
                            stale_pki__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(EtcdSnapshot {
                    number: number__.unwrap_or_default(),
                    taken: taken__,
                    node_name: node_name__.unwrap_or_default(),
                    revision: revision__.unwrap_or_default(),
                    bytes: bytes__.unwrap_or_default(),
                    servers: servers__.unwrap_or_default(),
                    simulated: simulated__.unwrap_or_default(),
                    kubernetes_version: kubernetes_version__.unwrap_or_default(),
                    etcd_version: etcd_version__.unwrap_or_default(),
                    generation: generation__.unwrap_or_default(),
                    without_quorum: without_quorum__.unwrap_or_default(),
                    stale_pki: stale_pki__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.EtcdSnapshot", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for EtcdSnapshotPart {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.EtcdSnapshotPart", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("data", pbjson::private::base64::encode(&self.data).as_str())?;
        }
        if let Some(v) = self.whole.as_ref() {
            struct_ser.serialize_field("whole", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for EtcdSnapshotPart {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "data",
            "whole",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Data,
            Whole,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "data" => Ok(GeneratedField::Data),
                            "whole" => Ok(GeneratedField::Whole),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = EtcdSnapshotPart;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.EtcdSnapshotPart")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<EtcdSnapshotPart, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut data__ = None;
                let mut whole__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Data => {
                            if data__.is_some() {
                                return Err(serde::de::Error::duplicate_field("data"));
                            }
                            data__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Whole => {
                            if whole__.is_some() {
                                return Err(serde::de::Error::duplicate_field("whole"));
                            }
                            whole__ = map_.next_value()?;
                        }
                    }
                }
                Ok(EtcdSnapshotPart {
                    data: data__.unwrap_or_default(),
                    whole: whole__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.EtcdSnapshotPart", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for EtcdSnapshots {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.EtcdSnapshots", len)?;
        if true {
            struct_ser.serialize_field("items", &self.items)?;
        }
        if let Some(v) = self.pending_since.as_ref() {
            struct_ser.serialize_field("pendingSince", v)?;
        }
        if true {
            struct_ser.serialize_field("problem", &self.problem)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for EtcdSnapshots {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "items",
            "pending_since",
            "pendingSince",
            "problem",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Items,
            PendingSince,
            Problem,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "items" => Ok(GeneratedField::Items),
                            "pendingSince" | "pending_since" => Ok(GeneratedField::PendingSince),
                            "problem" => Ok(GeneratedField::Problem),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = EtcdSnapshots;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.EtcdSnapshots")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<EtcdSnapshots, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut items__ = None;
                let mut pending_since__ = None;
                let mut problem__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Items => {
                            if items__.is_some() {
                                return Err(serde::de::Error::duplicate_field("items"));
                            }
                            items__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PendingSince => {
                            if pending_since__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pendingSince"));
                            }
                            pending_since__ = map_.next_value()?;
                        }
                        GeneratedField::Problem => {
                            if problem__.is_some() {
                                return Err(serde::de::Error::duplicate_field("problem"));
                            }
                            problem__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(EtcdSnapshots {
                    items: items__.unwrap_or_default(),
                    pending_since: pending_since__,
                    problem: problem__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.EtcdSnapshots", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Event {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Event", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("sequence", ToString::to_string(&self.sequence).as_str())?;
        }
        if let Some(v) = self.at.as_ref() {
            struct_ser.serialize_field("at", v)?;
        }
        if true {
            let v = event::Type::try_from(self.r#type)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.r#type)))?;
            struct_ser.serialize_field("type", &v)?;
        }
        if true {
            let v = event::Reason::try_from(self.reason)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.reason)))?;
            struct_ser.serialize_field("reason", &v)?;
        }
        if true {
            struct_ser.serialize_field("message", &self.message)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("nodeId", &self.node_id)?;
        }
        if true {
            struct_ser.serialize_field("nodeName", &self.node_name)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("serverId", ToString::to_string(&self.server_id).as_str())?;
        }
        if true {
            struct_ser.serialize_field("userReason", &self.user_reason)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Event {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "sequence",
            "at",
            "type",
            "reason",
            "message",
            "cluster",
            "node_id",
            "nodeId",
            "node_name",
            "nodeName",
            "server_id",
            "serverId",
            "user_reason",
            "userReason",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Sequence,
            At,
            Type,
            Reason,
            Message,
            Cluster,
            NodeId,
            NodeName,
            ServerId,
            UserReason,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "sequence" => Ok(GeneratedField::Sequence),
                            "at" => Ok(GeneratedField::At),
                            "type" => Ok(GeneratedField::Type),
                            "reason" => Ok(GeneratedField::Reason),
                            "message" => Ok(GeneratedField::Message),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "nodeId" | "node_id" => Ok(GeneratedField::NodeId),
                            "nodeName" | "node_name" => Ok(GeneratedField::NodeName),
                            "serverId" | "server_id" => Ok(GeneratedField::ServerId),
                            "userReason" | "user_reason" => Ok(GeneratedField::UserReason),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Event;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Event")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Event, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut sequence__ = None;
                let mut at__ = None;
                let mut r#type__ = None;
                let mut reason__ = None;
                let mut message__ = None;
                let mut cluster__ = None;
                let mut node_id__ = None;
                let mut node_name__ = None;
                let mut server_id__ = None;
                let mut user_reason__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Sequence => {
                            if sequence__.is_some() {
                                return Err(serde::de::Error::duplicate_field("sequence"));
                            }
                            sequence__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::At => {
                            if at__.is_some() {
                                return Err(serde::de::Error::duplicate_field("at"));
                            }
                            at__ = map_.next_value()?;
                        }
                        GeneratedField::Type => {
                            if r#type__.is_some() {
                                return Err(serde::de::Error::duplicate_field("type"));
                            }
                            r#type__ = Some(map_.next_value::<event::Type>()? as i32);
                        }
                        GeneratedField::Reason => {
                            if reason__.is_some() {
                                return Err(serde::de::Error::duplicate_field("reason"));
                            }
                            reason__ = Some(map_.next_value::<event::Reason>()? as i32);
                        }
                        GeneratedField::Message => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("message"));
                            }
                            message__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NodeId => {
                            if node_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeId"));
                            }
                            node_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NodeName => {
                            if node_name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeName"));
                            }
                            node_name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ServerId => {
                            if server_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("serverId"));
                            }
                            server_id__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::UserReason => {
                            if user_reason__.is_some() {
                                return Err(serde::de::Error::duplicate_field("userReason"));
                            }
                            user_reason__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Event {
                    sequence: sequence__.unwrap_or_default(),
                    at: at__,
                    r#type: r#type__.unwrap_or_default(),
                    reason: reason__.unwrap_or_default(),
                    message: message__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    node_id: node_id__.unwrap_or_default(),
                    node_name: node_name__.unwrap_or_default(),
                    server_id: server_id__.unwrap_or_default(),
                    user_reason: user_reason__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Event", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for event::Reason {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unspecified => "Unspecified",
            Self::PhaseChanged => "PhaseChanged",
            Self::NodeApproved => "NodeApproved",
            Self::NodeDenied => "NodeDenied",
            Self::NodeResumed => "NodeResumed",
            Self::NodeLocked => "NodeLocked",
            Self::NodeUnlocked => "NodeUnlocked",
            Self::NodeRemoved => "NodeRemoved",
            Self::NodeRebooted => "NodeRebooted",
            Self::NodeRetried => "NodeRetried",
            Self::PendingNodesRemoved => "PendingNodesRemoved",
            Self::QueueEntryExpired => "QueueEntryExpired",
            Self::QueueEventsOmitted => "QueueEventsOmitted",
            Self::DuplicateHardware => "DuplicateHardware",
            Self::DiskMoved => "DiskMoved",
            Self::DuplicateAgent => "DuplicateAgent",
            Self::IdentityVerified => "IdentityVerified",
            Self::IdentityRenewed => "IdentityRenewed",
            Self::PreflightPassed => "PreflightPassed",
            Self::PreflightFailed => "PreflightFailed",
            Self::JoinStarted => "JoinStarted",
            Self::StepDone => "StepDone",
            Self::StepFailed => "StepFailed",
            Self::JobFailed => "JobFailed",
            Self::ConditionChanged => "ConditionChanged",
            Self::SecretsReleased => "SecretsReleased",
            Self::LockGranted => "LockGranted",
            Self::LockReleased => "LockReleased",
            Self::LockForceReleased => "LockForceReleased",
            Self::EtcdCheckRequested => "EtcdCheckRequested",
            Self::EtcdCheckFailed => "EtcdCheckFailed",
            Self::ClusterCreated => "ClusterCreated",
            Self::ClusterConfigured => "ClusterConfigured",
            Self::ClusterInitialised => "ClusterInitialised",
            Self::ClusterDeleted => "ClusterDeleted",
            Self::CredentialsReplaced => "CredentialsReplaced",
            Self::CaCertificatesRenewed => "CaCertificatesRenewed",
            Self::CertificateKeyReplaced => "CertificateKeyReplaced",
            Self::CertsSecretChanged => "CertsSecretChanged",
            Self::CertificateSuspicious => "CertificateSuspicious",
            Self::ApiAvailable => "ApiAvailable",
            Self::ApiUnavailable => "ApiUnavailable",
            Self::CsrApproved => "CsrApproved",
            Self::CsrDenied => "CsrDenied",
            Self::CsrHeld => "CsrHeld",
            Self::CsrWaiting => "CsrWaiting",
            Self::CsrFlood => "CsrFlood",
            Self::EtcdObserved => "EtcdObserved",
            Self::EtcdUnreachable => "EtcdUnreachable",
            Self::EtcdLearnerDropped => "EtcdLearnerDropped",
            Self::EtcdMemberRemoval => "EtcdMemberRemoval",
            Self::EtcdMemberRemoved => "EtcdMemberRemoved",
            Self::EtcdMemberRemovalAborted => "EtcdMemberRemovalAborted",
            Self::TokenCreated => "TokenCreated",
            Self::TokenUsed => "TokenUsed",
            Self::TokenRevoked => "TokenRevoked",
            Self::TokenMisused => "TokenMisused",
            Self::TokenDrifted => "TokenDrifted",
            Self::TokenInSync => "TokenInSync",
            Self::RbacInstalled => "RbacInstalled",
            Self::JoinCommandMisused => "JoinCommandMisused",
            Self::FleetCreated => "FleetCreated",
            Self::FleetRestored => "FleetRestored",
            Self::DataRolledBack => "DataRolledBack",
            Self::BackupExported => "BackupExported",
            Self::ServerUpgradeFinished => "ServerUpgradeFinished",
            Self::StateDiverged => "StateDiverged",
            Self::CaRotated => "CaRotated",
            Self::CaRotationFinished => "CaRotationFinished",
            Self::EpochStarted => "EpochStarted",
            Self::EpochEnded => "EpochEnded",
            Self::DataKeysDistributed => "DataKeysDistributed",
            Self::ServerTokenCreated => "ServerTokenCreated",
            Self::ServerRequested => "ServerRequested",
            Self::ServerRequestExpired => "ServerRequestExpired",
            Self::ServerApproved => "ServerApproved",
            Self::ServerPromoted => "ServerPromoted",
            Self::ServerStarted => "ServerStarted",
            Self::ServerCopied => "ServerCopied",
            Self::ServerRemoved => "ServerRemoved",
            Self::UserAdded => "UserAdded",
            Self::UserRenewed => "UserRenewed",
            Self::UserRevoked => "UserRevoked",
            Self::LastAdminRetained => "LastAdminRetained",
            Self::VersionChangeDetected => "VersionChangeDetected",
            Self::DriftCorrected => "DriftCorrected",
            Self::RolloutStarted => "RolloutStarted",
            Self::RolloutAdvanced => "RolloutAdvanced",
            Self::RolloutEnded => "RolloutEnded",
            Self::RestoreStarted => "RestoreStarted",
            Self::RestoreAdvanced => "RestoreAdvanced",
            Self::RestoreEnded => "RestoreEnded",
            Self::MaintenancePaused => "MaintenancePaused",
            Self::MaintenanceResumed => "MaintenanceResumed",
            Self::MaintenanceRequested => "MaintenanceRequested",
            Self::MaintenanceStarted => "MaintenanceStarted",
            Self::MaintenanceWaiting => "MaintenanceWaiting",
            Self::MaintenanceFailed => "MaintenanceFailed",
            Self::MaintenanceEnded => "MaintenanceEnded",
            Self::JobSubmitted => "JobSubmitted",
            Self::JobDone => "JobDone",
            Self::JobCancelled => "JobCancelled",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for event::Reason {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "Unspecified",
            "PhaseChanged",
            "NodeApproved",
            "NodeDenied",
            "NodeResumed",
            "NodeLocked",
            "NodeUnlocked",
            "NodeRemoved",
            "NodeRebooted",
            "NodeRetried",
            "PendingNodesRemoved",
            "QueueEntryExpired",
            "QueueEventsOmitted",
            "DuplicateHardware",
            "DiskMoved",
            "DuplicateAgent",
            "IdentityVerified",
            "IdentityRenewed",
            "PreflightPassed",
            "PreflightFailed",
            "JoinStarted",
            "StepDone",
            "StepFailed",
            "JobFailed",
            "ConditionChanged",
            "SecretsReleased",
            "LockGranted",
            "LockReleased",
            "LockForceReleased",
            "EtcdCheckRequested",
            "EtcdCheckFailed",
            "ClusterCreated",
            "ClusterConfigured",
            "ClusterInitialised",
            "ClusterDeleted",
            "CredentialsReplaced",
            "CaCertificatesRenewed",
            "CertificateKeyReplaced",
            "CertsSecretChanged",
            "CertificateSuspicious",
            "ApiAvailable",
            "ApiUnavailable",
            "CsrApproved",
            "CsrDenied",
            "CsrHeld",
            "CsrWaiting",
            "CsrFlood",
            "EtcdObserved",
            "EtcdUnreachable",
            "EtcdLearnerDropped",
            "EtcdMemberRemoval",
            "EtcdMemberRemoved",
            "EtcdMemberRemovalAborted",
            "TokenCreated",
            "TokenUsed",
            "TokenRevoked",
            "TokenMisused",
            "TokenDrifted",
            "TokenInSync",
            "RbacInstalled",
            "JoinCommandMisused",
            "FleetCreated",
            "FleetRestored",
            "DataRolledBack",
            "BackupExported",
            "ServerUpgradeFinished",
            "StateDiverged",
            "CaRotated",
            "CaRotationFinished",
            "EpochStarted",
            "EpochEnded",
            "DataKeysDistributed",
            "ServerTokenCreated",
            "ServerRequested",
            "ServerRequestExpired",
            "ServerApproved",
            "ServerPromoted",
            "ServerStarted",
            "ServerCopied",
            "ServerRemoved",
            "UserAdded",
            "UserRenewed",
            "UserRevoked",
            "LastAdminRetained",
            "VersionChangeDetected",
            "DriftCorrected",
            "RolloutStarted",
            "RolloutAdvanced",
            "RolloutEnded",
            "RestoreStarted",
            "RestoreAdvanced",
            "RestoreEnded",
            "MaintenancePaused",
            "MaintenanceResumed",
            "MaintenanceRequested",
            "MaintenanceStarted",
            "MaintenanceWaiting",
            "MaintenanceFailed",
            "MaintenanceEnded",
            "JobSubmitted",
            "JobDone",
            "JobCancelled",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = event::Reason;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "Unspecified" => Ok(event::Reason::Unspecified),
                    "PhaseChanged" => Ok(event::Reason::PhaseChanged),
                    "NodeApproved" => Ok(event::Reason::NodeApproved),
                    "NodeDenied" => Ok(event::Reason::NodeDenied),
                    "NodeResumed" => Ok(event::Reason::NodeResumed),
                    "NodeLocked" => Ok(event::Reason::NodeLocked),
                    "NodeUnlocked" => Ok(event::Reason::NodeUnlocked),
                    "NodeRemoved" => Ok(event::Reason::NodeRemoved),
                    "NodeRebooted" => Ok(event::Reason::NodeRebooted),
                    "NodeRetried" => Ok(event::Reason::NodeRetried),
                    "PendingNodesRemoved" => Ok(event::Reason::PendingNodesRemoved),
                    "QueueEntryExpired" => Ok(event::Reason::QueueEntryExpired),
                    "QueueEventsOmitted" => Ok(event::Reason::QueueEventsOmitted),
                    "DuplicateHardware" => Ok(event::Reason::DuplicateHardware),
                    "DiskMoved" => Ok(event::Reason::DiskMoved),
                    "DuplicateAgent" => Ok(event::Reason::DuplicateAgent),
                    "IdentityVerified" => Ok(event::Reason::IdentityVerified),
                    "IdentityRenewed" => Ok(event::Reason::IdentityRenewed),
                    "PreflightPassed" => Ok(event::Reason::PreflightPassed),
                    "PreflightFailed" => Ok(event::Reason::PreflightFailed),
                    "JoinStarted" => Ok(event::Reason::JoinStarted),
                    "StepDone" => Ok(event::Reason::StepDone),
                    "StepFailed" => Ok(event::Reason::StepFailed),
                    "JobFailed" => Ok(event::Reason::JobFailed),
                    "ConditionChanged" => Ok(event::Reason::ConditionChanged),
                    "SecretsReleased" => Ok(event::Reason::SecretsReleased),
                    "LockGranted" => Ok(event::Reason::LockGranted),
                    "LockReleased" => Ok(event::Reason::LockReleased),
                    "LockForceReleased" => Ok(event::Reason::LockForceReleased),
                    "EtcdCheckRequested" => Ok(event::Reason::EtcdCheckRequested),
                    "EtcdCheckFailed" => Ok(event::Reason::EtcdCheckFailed),
                    "ClusterCreated" => Ok(event::Reason::ClusterCreated),
                    "ClusterConfigured" => Ok(event::Reason::ClusterConfigured),
                    "ClusterInitialised" => Ok(event::Reason::ClusterInitialised),
                    "ClusterDeleted" => Ok(event::Reason::ClusterDeleted),
                    "CredentialsReplaced" => Ok(event::Reason::CredentialsReplaced),
                    "CaCertificatesRenewed" => Ok(event::Reason::CaCertificatesRenewed),
                    "CertificateKeyReplaced" => Ok(event::Reason::CertificateKeyReplaced),
                    "CertsSecretChanged" => Ok(event::Reason::CertsSecretChanged),
                    "CertificateSuspicious" => Ok(event::Reason::CertificateSuspicious),
                    "ApiAvailable" => Ok(event::Reason::ApiAvailable),
                    "ApiUnavailable" => Ok(event::Reason::ApiUnavailable),
                    "CsrApproved" => Ok(event::Reason::CsrApproved),
                    "CsrDenied" => Ok(event::Reason::CsrDenied),
                    "CsrHeld" => Ok(event::Reason::CsrHeld),
                    "CsrWaiting" => Ok(event::Reason::CsrWaiting),
                    "CsrFlood" => Ok(event::Reason::CsrFlood),
                    "EtcdObserved" => Ok(event::Reason::EtcdObserved),
                    "EtcdUnreachable" => Ok(event::Reason::EtcdUnreachable),
                    "EtcdLearnerDropped" => Ok(event::Reason::EtcdLearnerDropped),
                    "EtcdMemberRemoval" => Ok(event::Reason::EtcdMemberRemoval),
                    "EtcdMemberRemoved" => Ok(event::Reason::EtcdMemberRemoved),
                    "EtcdMemberRemovalAborted" => Ok(event::Reason::EtcdMemberRemovalAborted),
                    "TokenCreated" => Ok(event::Reason::TokenCreated),
                    "TokenUsed" => Ok(event::Reason::TokenUsed),
                    "TokenRevoked" => Ok(event::Reason::TokenRevoked),
                    "TokenMisused" => Ok(event::Reason::TokenMisused),
                    "TokenDrifted" => Ok(event::Reason::TokenDrifted),
                    "TokenInSync" => Ok(event::Reason::TokenInSync),
                    "RbacInstalled" => Ok(event::Reason::RbacInstalled),
                    "JoinCommandMisused" => Ok(event::Reason::JoinCommandMisused),
                    "FleetCreated" => Ok(event::Reason::FleetCreated),
                    "FleetRestored" => Ok(event::Reason::FleetRestored),
                    "DataRolledBack" => Ok(event::Reason::DataRolledBack),
                    "BackupExported" => Ok(event::Reason::BackupExported),
                    "ServerUpgradeFinished" => Ok(event::Reason::ServerUpgradeFinished),
                    "StateDiverged" => Ok(event::Reason::StateDiverged),
                    "CaRotated" => Ok(event::Reason::CaRotated),
                    "CaRotationFinished" => Ok(event::Reason::CaRotationFinished),
                    "EpochStarted" => Ok(event::Reason::EpochStarted),
                    "EpochEnded" => Ok(event::Reason::EpochEnded),
                    "DataKeysDistributed" => Ok(event::Reason::DataKeysDistributed),
                    "ServerTokenCreated" => Ok(event::Reason::ServerTokenCreated),
                    "ServerRequested" => Ok(event::Reason::ServerRequested),
                    "ServerRequestExpired" => Ok(event::Reason::ServerRequestExpired),
                    "ServerApproved" => Ok(event::Reason::ServerApproved),
                    "ServerPromoted" => Ok(event::Reason::ServerPromoted),
                    "ServerStarted" => Ok(event::Reason::ServerStarted),
                    "ServerCopied" => Ok(event::Reason::ServerCopied),
                    "ServerRemoved" => Ok(event::Reason::ServerRemoved),
                    "UserAdded" => Ok(event::Reason::UserAdded),
                    "UserRenewed" => Ok(event::Reason::UserRenewed),
                    "UserRevoked" => Ok(event::Reason::UserRevoked),
                    "LastAdminRetained" => Ok(event::Reason::LastAdminRetained),
                    "VersionChangeDetected" => Ok(event::Reason::VersionChangeDetected),
                    "DriftCorrected" => Ok(event::Reason::DriftCorrected),
                    "RolloutStarted" => Ok(event::Reason::RolloutStarted),
                    "RolloutAdvanced" => Ok(event::Reason::RolloutAdvanced),
                    "RolloutEnded" => Ok(event::Reason::RolloutEnded),
                    "RestoreStarted" => Ok(event::Reason::RestoreStarted),
                    "RestoreAdvanced" => Ok(event::Reason::RestoreAdvanced),
                    "RestoreEnded" => Ok(event::Reason::RestoreEnded),
                    "MaintenancePaused" => Ok(event::Reason::MaintenancePaused),
                    "MaintenanceResumed" => Ok(event::Reason::MaintenanceResumed),
                    "MaintenanceRequested" => Ok(event::Reason::MaintenanceRequested),
                    "MaintenanceStarted" => Ok(event::Reason::MaintenanceStarted),
                    "MaintenanceWaiting" => Ok(event::Reason::MaintenanceWaiting),
                    "MaintenanceFailed" => Ok(event::Reason::MaintenanceFailed),
                    "MaintenanceEnded" => Ok(event::Reason::MaintenanceEnded),
                    "JobSubmitted" => Ok(event::Reason::JobSubmitted),
                    "JobDone" => Ok(event::Reason::JobDone),
                    "JobCancelled" => Ok(event::Reason::JobCancelled),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for event::Type {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unspecified => "TypeUnspecified",
            Self::Normal => "Normal",
            Self::Warning => "Warning",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for event::Type {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "TypeUnspecified",
            "Normal",
            "Warning",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = event::Type;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "TypeUnspecified" => Ok(event::Type::Unspecified),
                    "Normal" => Ok(event::Type::Normal),
                    "Warning" => Ok(event::Type::Warning),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for EventList {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.EventList", len)?;
        if true {
            struct_ser.serialize_field("items", &self.items)?;
        }
        if true {
            struct_ser.serialize_field("nextPageToken", &self.next_page_token)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for EventList {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "items",
            "next_page_token",
            "nextPageToken",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Items,
            NextPageToken,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "items" => Ok(GeneratedField::Items),
                            "nextPageToken" | "next_page_token" => Ok(GeneratedField::NextPageToken),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = EventList;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.EventList")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<EventList, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut items__ = None;
                let mut next_page_token__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Items => {
                            if items__.is_some() {
                                return Err(serde::de::Error::duplicate_field("items"));
                            }
                            items__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NextPageToken => {
                            if next_page_token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nextPageToken"));
                            }
                            next_page_token__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(EventList {
                    items: items__.unwrap_or_default(),
                    next_page_token: next_page_token__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.EventList", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ExportAuditRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ExportAuditRequest", len)?;
        if let Some(v) = self.since.as_ref() {
            struct_ser.serialize_field("since", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ExportAuditRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "since",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Since,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "since" => Ok(GeneratedField::Since),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ExportAuditRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ExportAuditRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ExportAuditRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut since__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Since => {
                            if since__.is_some() {
                                return Err(serde::de::Error::duplicate_field("since"));
                            }
                            since__ = map_.next_value()?;
                        }
                    }
                }
                Ok(ExportAuditRequest {
                    since: since__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ExportAuditRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ExportEtcdSnapshotRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ExportEtcdSnapshotRequest", len)?;
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("number", ToString::to_string(&self.number).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ExportEtcdSnapshotRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "cluster",
            "number",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Cluster,
            Number,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "cluster" => Ok(GeneratedField::Cluster),
                            "number" => Ok(GeneratedField::Number),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ExportEtcdSnapshotRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ExportEtcdSnapshotRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ExportEtcdSnapshotRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut cluster__ = None;
                let mut number__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Number => {
                            if number__.is_some() {
                                return Err(serde::de::Error::duplicate_field("number"));
                            }
                            number__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(ExportEtcdSnapshotRequest {
                    cluster: cluster__.unwrap_or_default(),
                    number: number__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ExportEtcdSnapshotRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for FinishCaRotationRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.FinishCaRotationRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("force", &self.force)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for FinishCaRotationRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "force",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Force,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "force" => Ok(GeneratedField::Force),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = FinishCaRotationRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.FinishCaRotationRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<FinishCaRotationRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut force__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Force => {
                            if force__.is_some() {
                                return Err(serde::de::Error::duplicate_field("force"));
                            }
                            force__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(FinishCaRotationRequest {
                    request_id: request_id__.unwrap_or_default(),
                    force: force__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.FinishCaRotationRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for FinishServerUpgradeRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.FinishServerUpgradeRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for FinishServerUpgradeRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = FinishServerUpgradeRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.FinishServerUpgradeRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<FinishServerUpgradeRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(FinishServerUpgradeRequest {
                    request_id: request_id__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.FinishServerUpgradeRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for FollowLogsRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.FollowLogsRequest", len)?;
        if true {
            struct_ser.serialize_field("node", &self.node)?;
        }
        if true {
            struct_ser.serialize_field("noFollow", &self.no_follow)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for FollowLogsRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "node",
            "no_follow",
            "noFollow",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Node,
            NoFollow,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "node" => Ok(GeneratedField::Node),
                            "noFollow" | "no_follow" => Ok(GeneratedField::NoFollow),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = FollowLogsRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.FollowLogsRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<FollowLogsRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut node__ = None;
                let mut no_follow__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Node => {
                            if node__.is_some() {
                                return Err(serde::de::Error::duplicate_field("node"));
                            }
                            node__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NoFollow => {
                            if no_follow__.is_some() {
                                return Err(serde::de::Error::duplicate_field("noFollow"));
                            }
                            no_follow__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(FollowLogsRequest {
                    node: node__.unwrap_or_default(),
                    no_follow: no_follow__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.FollowLogsRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for GeneratedToken {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.GeneratedToken", len)?;
        if let Some(v) = self.token.as_ref() {
            struct_ser.serialize_field("token", v)?;
        }
        if true {
            struct_ser.serialize_field("secret", &self.secret)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for GeneratedToken {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "token",
            "secret",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Token,
            Secret,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "token" => Ok(GeneratedField::Token),
                            "secret" => Ok(GeneratedField::Secret),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = GeneratedToken;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.GeneratedToken")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<GeneratedToken, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut token__ = None;
                let mut secret__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Token => {
                            if token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("token"));
                            }
                            token__ = map_.next_value()?;
                        }
                        GeneratedField::Secret => {
                            if secret__.is_some() {
                                return Err(serde::de::Error::duplicate_field("secret"));
                            }
                            secret__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(GeneratedToken {
                    token: token__,
                    secret: secret__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.GeneratedToken", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for GetCaStatusRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let len = 0;
        let struct_ser = serializer.serialize_struct("muster.admin.v1.GetCaStatusRequest", len)?;
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for GetCaStatusRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                            Err(serde::de::Error::unknown_field(value, FIELDS))
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = GetCaStatusRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.GetCaStatusRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<GetCaStatusRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                while map_.next_key::<GeneratedField>()?.is_some() {
                    let _ = map_.next_value::<serde::de::IgnoredAny>()?;
                }
                Ok(GetCaStatusRequest {
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.GetCaStatusRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for GetSealRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let len = 0;
        let struct_ser = serializer.serialize_struct("muster.admin.v1.GetSealRequest", len)?;
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for GetSealRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                            Err(serde::de::Error::unknown_field(value, FIELDS))
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = GetSealRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.GetSealRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<GetSealRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                while map_.next_key::<GeneratedField>()?.is_some() {
                    let _ = map_.next_value::<serde::de::IgnoredAny>()?;
                }
                Ok(GetSealRequest {
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.GetSealRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for GetStatusRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.GetStatusRequest", len)?;
        if true {
            struct_ser.serialize_field("confirmed", &self.confirmed)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for GetStatusRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "confirmed",
            "cluster",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Confirmed,
            Cluster,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "confirmed" => Ok(GeneratedField::Confirmed),
                            "cluster" => Ok(GeneratedField::Cluster),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = GetStatusRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.GetStatusRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<GetStatusRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut confirmed__ = None;
                let mut cluster__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Confirmed => {
                            if confirmed__.is_some() {
                                return Err(serde::de::Error::duplicate_field("confirmed"));
                            }
                            confirmed__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(GetStatusRequest {
                    confirmed: confirmed__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.GetStatusRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Grant {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Grant", len)?;
        if true {
            struct_ser.serialize_field("kind", &self.kind)?;
        }
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if true {
            struct_ser.serialize_field("createdBy", &self.created_by)?;
        }
        if true {
            struct_ser.serialize_field("next", &self.next)?;
        }
        if true {
            struct_ser.serialize_field("revocable", &self.revocable)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Grant {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "kind",
            "id",
            "created_by",
            "createdBy",
            "next",
            "revocable",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Kind,
            Id,
            CreatedBy,
            Next,
            Revocable,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "kind" => Ok(GeneratedField::Kind),
                            "id" => Ok(GeneratedField::Id),
                            "createdBy" | "created_by" => Ok(GeneratedField::CreatedBy),
                            "next" => Ok(GeneratedField::Next),
                            "revocable" => Ok(GeneratedField::Revocable),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Grant;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Grant")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Grant, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut kind__ = None;
                let mut id__ = None;
                let mut created_by__ = None;
                let mut next__ = None;
                let mut revocable__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Kind => {
                            if kind__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kind"));
                            }
                            kind__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::CreatedBy => {
                            if created_by__.is_some() {
                                return Err(serde::de::Error::duplicate_field("createdBy"));
                            }
                            created_by__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Next => {
                            if next__.is_some() {
                                return Err(serde::de::Error::duplicate_field("next"));
                            }
                            next__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Revocable => {
                            if revocable__.is_some() {
                                return Err(serde::de::Error::duplicate_field("revocable"));
                            }
                            revocable__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Grant {
                    kind: kind__.unwrap_or_default(),
                    id: id__.unwrap_or_default(),
                    created_by: created_by__.unwrap_or_default(),
                    next: next__.unwrap_or_default(),
                    revocable: revocable__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Grant", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ImportClusterRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ImportClusterRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if let Some(v) = self.spec.as_ref() {
            struct_ser.serialize_field("spec", v)?;
        }
        if true {
            struct_ser.serialize_field("pki", &self.pki)?;
        }
        if true {
            struct_ser.serialize_field("kubeconfig", &self.kubeconfig)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ImportClusterRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "spec",
            "pki",
            "kubeconfig",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Spec,
            Pki,
            Kubeconfig,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "spec" => Ok(GeneratedField::Spec),
                            "pki" => Ok(GeneratedField::Pki),
                            "kubeconfig" => Ok(GeneratedField::Kubeconfig),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ImportClusterRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ImportClusterRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ImportClusterRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut spec__ = None;
                let mut pki__ = None;
                let mut kubeconfig__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Spec => {
                            if spec__.is_some() {
                                return Err(serde::de::Error::duplicate_field("spec"));
                            }
                            spec__ = map_.next_value()?;
                        }
                        GeneratedField::Pki => {
                            if pki__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pki"));
                            }
                            pki__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Kubeconfig => {
                            if kubeconfig__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kubeconfig"));
                            }
                            kubeconfig__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ImportClusterRequest {
                    request_id: request_id__.unwrap_or_default(),
                    spec: spec__,
                    pki: pki__.unwrap_or_default(),
                    kubeconfig: kubeconfig__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ImportClusterRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for IssueClusterCertificateRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.IssueClusterCertificateRequest", len)?;
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("csrDer", pbjson::private::base64::encode(&self.csr_der).as_str())?;
        }
        if true {
            struct_ser.serialize_field("ttlSeconds", &self.ttl_seconds)?;
        }
        if true {
            let v = issue_cluster_certificate_request::Bindings::try_from(self.bindings)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.bindings)))?;
            struct_ser.serialize_field("bindings", &v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for IssueClusterCertificateRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "cluster",
            "csr_der",
            "csrDer",
            "ttl_seconds",
            "ttlSeconds",
            "bindings",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Cluster,
            CsrDer,
            TtlSeconds,
            Bindings,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "cluster" => Ok(GeneratedField::Cluster),
                            "csrDer" | "csr_der" => Ok(GeneratedField::CsrDer),
                            "ttlSeconds" | "ttl_seconds" => Ok(GeneratedField::TtlSeconds),
                            "bindings" => Ok(GeneratedField::Bindings),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = IssueClusterCertificateRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.IssueClusterCertificateRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<IssueClusterCertificateRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut cluster__ = None;
                let mut csr_der__ = None;
                let mut ttl_seconds__ = None;
                let mut bindings__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::CsrDer => {
                            if csr_der__.is_some() {
                                return Err(serde::de::Error::duplicate_field("csrDer"));
                            }
                            csr_der__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::TtlSeconds => {
                            if ttl_seconds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ttlSeconds"));
                            }
                            ttl_seconds__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Bindings => {
                            if bindings__.is_some() {
                                return Err(serde::de::Error::duplicate_field("bindings"));
                            }
                            bindings__ = Some(map_.next_value::<issue_cluster_certificate_request::Bindings>()? as i32);
                        }
                    }
                }
                Ok(IssueClusterCertificateRequest {
                    cluster: cluster__.unwrap_or_default(),
                    csr_der: csr_der__.unwrap_or_default(),
                    ttl_seconds: ttl_seconds__.unwrap_or_default(),
                    bindings: bindings__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.IssueClusterCertificateRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for issue_cluster_certificate_request::Bindings {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unspecified => "Unspecified",
            Self::Once => "Once",
            Self::Restore => "Restore",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for issue_cluster_certificate_request::Bindings {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "Unspecified",
            "Once",
            "Restore",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = issue_cluster_certificate_request::Bindings;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "Unspecified" => Ok(issue_cluster_certificate_request::Bindings::Unspecified),
                    "Once" => Ok(issue_cluster_certificate_request::Bindings::Once),
                    "Restore" => Ok(issue_cluster_certificate_request::Bindings::Restore),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for Job {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Job", len)?;
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if true {
            struct_ser.serialize_field("node", &self.node)?;
        }
        if true {
            struct_ser.serialize_field("nodeName", &self.node_name)?;
        }
        if true {
            struct_ser.serialize_field("kind", &self.kind)?;
        }
        if true {
            struct_ser.serialize_field("argument", &self.argument)?;
        }
        if true {
            struct_ser.serialize_field("after", &self.after)?;
        }
        if true {
            struct_ser.serialize_field("lock", &self.lock)?;
        }
        if true {
            let v = job::State::try_from(self.state)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.state)))?;
            struct_ser.serialize_field("state", &v)?;
        }
        if true {
            struct_ser.serialize_field("evidence", &self.evidence)?;
        }
        if let Some(v) = self.created.as_ref() {
            struct_ser.serialize_field("created", v)?;
        }
        if let Some(v) = self.started.as_ref() {
            struct_ser.serialize_field("started", v)?;
        }
        if let Some(v) = self.finished.as_ref() {
            struct_ser.serialize_field("finished", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Job {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "id",
            "node",
            "node_name",
            "nodeName",
            "kind",
            "argument",
            "after",
            "lock",
            "state",
            "evidence",
            "created",
            "started",
            "finished",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
            Node,
            NodeName,
            Kind,
            Argument,
            After,
            Lock,
            State,
            Evidence,
            Created,
            Started,
            Finished,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "id" => Ok(GeneratedField::Id),
                            "node" => Ok(GeneratedField::Node),
                            "nodeName" | "node_name" => Ok(GeneratedField::NodeName),
                            "kind" => Ok(GeneratedField::Kind),
                            "argument" => Ok(GeneratedField::Argument),
                            "after" => Ok(GeneratedField::After),
                            "lock" => Ok(GeneratedField::Lock),
                            "state" => Ok(GeneratedField::State),
                            "evidence" => Ok(GeneratedField::Evidence),
                            "created" => Ok(GeneratedField::Created),
                            "started" => Ok(GeneratedField::Started),
                            "finished" => Ok(GeneratedField::Finished),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Job;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Job")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Job, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut node__ = None;
                let mut node_name__ = None;
                let mut kind__ = None;
                let mut argument__ = None;
                let mut after__ = None;
                let mut lock__ = None;
                let mut state__ = None;
                let mut evidence__ = None;
                let mut created__ = None;
                let mut started__ = None;
                let mut finished__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Node => {
                            if node__.is_some() {
                                return Err(serde::de::Error::duplicate_field("node"));
                            }
                            node__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NodeName => {
                            if node_name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeName"));
                            }
                            node_name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Kind => {
                            if kind__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kind"));
                            }
                            kind__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Argument => {
                            if argument__.is_some() {
                                return Err(serde::de::Error::duplicate_field("argument"));
                            }
                            argument__ = Some(map_.next_value()?);
                        }
                        GeneratedField::After => {
                            if after__.is_some() {
                                return Err(serde::de::Error::duplicate_field("after"));
                            }
                            after__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Lock => {
                            if lock__.is_some() {
                                return Err(serde::de::Error::duplicate_field("lock"));
                            }
                            lock__ = Some(map_.next_value()?);
                        }
                        GeneratedField::State => {
                            if state__.is_some() {
                                return Err(serde::de::Error::duplicate_field("state"));
                            }
                            state__ = Some(map_.next_value::<job::State>()? as i32);
                        }
                        GeneratedField::Evidence => {
                            if evidence__.is_some() {
                                return Err(serde::de::Error::duplicate_field("evidence"));
                            }
                            evidence__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Created => {
                            if created__.is_some() {
                                return Err(serde::de::Error::duplicate_field("created"));
                            }
                            created__ = map_.next_value()?;
                        }
                        GeneratedField::Started => {
                            if started__.is_some() {
                                return Err(serde::de::Error::duplicate_field("started"));
                            }
                            started__ = map_.next_value()?;
                        }
                        GeneratedField::Finished => {
                            if finished__.is_some() {
                                return Err(serde::de::Error::duplicate_field("finished"));
                            }
                            finished__ = map_.next_value()?;
                        }
                    }
                }
                Ok(Job {
                    id: id__.unwrap_or_default(),
                    node: node__.unwrap_or_default(),
                    node_name: node_name__.unwrap_or_default(),
                    kind: kind__.unwrap_or_default(),
                    argument: argument__.unwrap_or_default(),
                    after: after__.unwrap_or_default(),
                    lock: lock__.unwrap_or_default(),
                    state: state__.unwrap_or_default(),
                    evidence: evidence__.unwrap_or_default(),
                    created: created__,
                    started: started__,
                    finished: finished__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Job", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for job::State {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unspecified => "Unspecified",
            Self::Waiting => "Waiting",
            Self::Running => "Running",
            Self::Done => "Done",
            Self::Failed => "Failed",
            Self::Cancelled => "Cancelled",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for job::State {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "Unspecified",
            "Waiting",
            "Running",
            "Done",
            "Failed",
            "Cancelled",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = job::State;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "Unspecified" => Ok(job::State::Unspecified),
                    "Waiting" => Ok(job::State::Waiting),
                    "Running" => Ok(job::State::Running),
                    "Done" => Ok(job::State::Done),
                    "Failed" => Ok(job::State::Failed),
                    "Cancelled" => Ok(job::State::Cancelled),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for JobList {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.JobList", len)?;
        if true {
            struct_ser.serialize_field("items", &self.items)?;
        }
        if true {
            struct_ser.serialize_field("nextPageToken", &self.next_page_token)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for JobList {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "items",
            "next_page_token",
            "nextPageToken",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Items,
            NextPageToken,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "items" => Ok(GeneratedField::Items),
                            "nextPageToken" | "next_page_token" => Ok(GeneratedField::NextPageToken),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = JobList;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.JobList")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<JobList, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut items__ = None;
                let mut next_page_token__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Items => {
                            if items__.is_some() {
                                return Err(serde::de::Error::duplicate_field("items"));
                            }
                            items__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NextPageToken => {
                            if next_page_token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nextPageToken"));
                            }
                            next_page_token__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(JobList {
                    items: items__.unwrap_or_default(),
                    next_page_token: next_page_token__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.JobList", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for JoinCommand {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.JoinCommand", len)?;
        if true {
            struct_ser.serialize_field("line", &self.line)?;
        }
        if let Some(v) = self.expires.as_ref() {
            struct_ser.serialize_field("expires", v)?;
        }
        if true {
            struct_ser.serialize_field("tokenId", &self.token_id)?;
        }
        if true {
            struct_ser.serialize_field("approval", &self.approval)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("ttlSeconds", ToString::to_string(&self.ttl_seconds).as_str())?;
        }
        if true {
            struct_ser.serialize_field("replacedTokenIds", &self.replaced_token_ids)?;
        }
        if true {
            struct_ser.serialize_field("embedsRootCa", &self.embeds_root_ca)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for JoinCommand {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "line",
            "expires",
            "token_id",
            "tokenId",
            "approval",
            "ttl_seconds",
            "ttlSeconds",
            "replaced_token_ids",
            "replacedTokenIds",
            "embeds_root_ca",
            "embedsRootCa",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Line,
            Expires,
            TokenId,
            Approval,
            TtlSeconds,
            ReplacedTokenIds,
            EmbedsRootCa,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "line" => Ok(GeneratedField::Line),
                            "expires" => Ok(GeneratedField::Expires),
                            "tokenId" | "token_id" => Ok(GeneratedField::TokenId),
                            "approval" => Ok(GeneratedField::Approval),
                            "ttlSeconds" | "ttl_seconds" => Ok(GeneratedField::TtlSeconds),
                            "replacedTokenIds" | "replaced_token_ids" => Ok(GeneratedField::ReplacedTokenIds),
                            "embedsRootCa" | "embeds_root_ca" => Ok(GeneratedField::EmbedsRootCa),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = JoinCommand;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.JoinCommand")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<JoinCommand, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut line__ = None;
                let mut expires__ = None;
                let mut token_id__ = None;
                let mut approval__ = None;
                let mut ttl_seconds__ = None;
                let mut replaced_token_ids__ = None;
                let mut embeds_root_ca__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Line => {
                            if line__.is_some() {
                                return Err(serde::de::Error::duplicate_field("line"));
                            }
                            line__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Expires => {
                            if expires__.is_some() {
                                return Err(serde::de::Error::duplicate_field("expires"));
                            }
                            expires__ = map_.next_value()?;
                        }
                        GeneratedField::TokenId => {
                            if token_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("tokenId"));
                            }
                            token_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Approval => {
                            if approval__.is_some() {
                                return Err(serde::de::Error::duplicate_field("approval"));
                            }
                            approval__ = Some(map_.next_value()?);
                        }
                        GeneratedField::TtlSeconds => {
                            if ttl_seconds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ttlSeconds"));
                            }
                            ttl_seconds__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::ReplacedTokenIds => {
                            if replaced_token_ids__.is_some() {
                                return Err(serde::de::Error::duplicate_field("replacedTokenIds"));
                            }
                            replaced_token_ids__ = Some(map_.next_value()?);
                        }
                        GeneratedField::EmbedsRootCa => {
                            if embeds_root_ca__.is_some() {
                                return Err(serde::de::Error::duplicate_field("embedsRootCa"));
                            }
                            embeds_root_ca__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(JoinCommand {
                    line: line__.unwrap_or_default(),
                    expires: expires__,
                    token_id: token_id__.unwrap_or_default(),
                    approval: approval__.unwrap_or_default(),
                    ttl_seconds: ttl_seconds__.unwrap_or_default(),
                    replaced_token_ids: replaced_token_ids__.unwrap_or_default(),
                    embeds_root_ca: embeds_root_ca__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.JoinCommand", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Kind {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unspecified => "KIND_UNSPECIFIED",
            Self::Node => "KIND_NODE",
            Self::Cluster => "KIND_CLUSTER",
            Self::Token => "KIND_TOKEN",
            Self::Lock => "KIND_LOCK",
            Self::Server => "KIND_SERVER",
            Self::User => "KIND_USER",
            Self::Status => "KIND_STATUS",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for Kind {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "KIND_UNSPECIFIED",
            "KIND_NODE",
            "KIND_CLUSTER",
            "KIND_TOKEN",
            "KIND_LOCK",
            "KIND_SERVER",
            "KIND_USER",
            "KIND_STATUS",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = Kind;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "KIND_UNSPECIFIED" => Ok(Kind::Unspecified),
                    "KIND_NODE" => Ok(Kind::Node),
                    "KIND_CLUSTER" => Ok(Kind::Cluster),
                    "KIND_TOKEN" => Ok(Kind::Token),
                    "KIND_LOCK" => Ok(Kind::Lock),
                    "KIND_SERVER" => Ok(Kind::Server),
                    "KIND_USER" => Ok(Kind::User),
                    "KIND_STATUS" => Ok(Kind::Status),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for LastFailure {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.LastFailure", len)?;
        if true {
            struct_ser.serialize_field("step", &self.step)?;
        }
        if true {
            struct_ser.serialize_field("cause", &self.cause)?;
        }
        if true {
            struct_ser.serialize_field("message", &self.message)?;
        }
        if true {
            struct_ser.serialize_field("rule", &self.rule)?;
        }
        if true {
            struct_ser.serialize_field("failures", &self.failures)?;
        }
        if let Some(v) = self.at.as_ref() {
            struct_ser.serialize_field("at", v)?;
        }
        if let Some(v) = self.retry_at.as_ref() {
            struct_ser.serialize_field("retryAt", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for LastFailure {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "step",
            "cause",
            "message",
            "rule",
            "failures",
            "at",
            "retry_at",
            "retryAt",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Step,
            Cause,
            Message,
            Rule,
            Failures,
            At,
            RetryAt,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "step" => Ok(GeneratedField::Step),
                            "cause" => Ok(GeneratedField::Cause),
                            "message" => Ok(GeneratedField::Message),
                            "rule" => Ok(GeneratedField::Rule),
                            "failures" => Ok(GeneratedField::Failures),
                            "at" => Ok(GeneratedField::At),
                            "retryAt" | "retry_at" => Ok(GeneratedField::RetryAt),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = LastFailure;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.LastFailure")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<LastFailure, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut step__ = None;
                let mut cause__ = None;
                let mut message__ = None;
                let mut rule__ = None;
                let mut failures__ = None;
                let mut at__ = None;
                let mut retry_at__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Step => {
                            if step__.is_some() {
                                return Err(serde::de::Error::duplicate_field("step"));
                            }
                            step__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cause => {
                            if cause__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cause"));
                            }
                            cause__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Message => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("message"));
                            }
                            message__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Rule => {
                            if rule__.is_some() {
                                return Err(serde::de::Error::duplicate_field("rule"));
                            }
                            rule__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Failures => {
                            if failures__.is_some() {
                                return Err(serde::de::Error::duplicate_field("failures"));
                            }
                            failures__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::At => {
                            if at__.is_some() {
                                return Err(serde::de::Error::duplicate_field("at"));
                            }
                            at__ = map_.next_value()?;
                        }
                        GeneratedField::RetryAt => {
                            if retry_at__.is_some() {
                                return Err(serde::de::Error::duplicate_field("retryAt"));
                            }
                            retry_at__ = map_.next_value()?;
                        }
                    }
                }
                Ok(LastFailure {
                    step: step__.unwrap_or_default(),
                    cause: cause__.unwrap_or_default(),
                    message: message__.unwrap_or_default(),
                    rule: rule__.unwrap_or_default(),
                    failures: failures__.unwrap_or_default(),
                    at: at__,
                    retry_at: retry_at__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.LastFailure", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ListClustersRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ListClustersRequest", len)?;
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("pageSize", &self.page_size)?;
        }
        if true {
            struct_ser.serialize_field("pageToken", &self.page_token)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ListClustersRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "cluster",
            "page_size",
            "pageSize",
            "page_token",
            "pageToken",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Cluster,
            PageSize,
            PageToken,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "cluster" => Ok(GeneratedField::Cluster),
                            "pageSize" | "page_size" => Ok(GeneratedField::PageSize),
                            "pageToken" | "page_token" => Ok(GeneratedField::PageToken),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ListClustersRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ListClustersRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ListClustersRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut cluster__ = None;
                let mut page_size__ = None;
                let mut page_token__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PageSize => {
                            if page_size__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pageSize"));
                            }
                            page_size__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::PageToken => {
                            if page_token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pageToken"));
                            }
                            page_token__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ListClustersRequest {
                    cluster: cluster__.unwrap_or_default(),
                    page_size: page_size__.unwrap_or_default(),
                    page_token: page_token__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ListClustersRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ListEventsRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ListEventsRequest", len)?;
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("node", &self.node)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("after", ToString::to_string(&self.after).as_str())?;
        }
        if let Some(v) = self.since.as_ref() {
            struct_ser.serialize_field("since", v)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("server", ToString::to_string(&self.server).as_str())?;
        }
        if true {
            struct_ser.serialize_field("pageSize", &self.page_size)?;
        }
        if true {
            struct_ser.serialize_field("pageToken", &self.page_token)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ListEventsRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "cluster",
            "node",
            "after",
            "since",
            "server",
            "page_size",
            "pageSize",
            "page_token",
            "pageToken",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Cluster,
            Node,
            After,
            Since,
            Server,
            PageSize,
            PageToken,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "cluster" => Ok(GeneratedField::Cluster),
                            "node" => Ok(GeneratedField::Node),
                            "after" => Ok(GeneratedField::After),
                            "since" => Ok(GeneratedField::Since),
                            "server" => Ok(GeneratedField::Server),
                            "pageSize" | "page_size" => Ok(GeneratedField::PageSize),
                            "pageToken" | "page_token" => Ok(GeneratedField::PageToken),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ListEventsRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ListEventsRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ListEventsRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut cluster__ = None;
                let mut node__ = None;
                let mut after__ = None;
                let mut since__ = None;
                let mut server__ = None;
                let mut page_size__ = None;
                let mut page_token__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Node => {
                            if node__.is_some() {
                                return Err(serde::de::Error::duplicate_field("node"));
                            }
                            node__ = Some(map_.next_value()?);
                        }
                        GeneratedField::After => {
                            if after__.is_some() {
                                return Err(serde::de::Error::duplicate_field("after"));
                            }
                            after__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Since => {
                            if since__.is_some() {
                                return Err(serde::de::Error::duplicate_field("since"));
                            }
                            since__ = map_.next_value()?;
                        }
                        GeneratedField::Server => {
                            if server__.is_some() {
                                return Err(serde::de::Error::duplicate_field("server"));
                            }
                            server__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::PageSize => {
                            if page_size__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pageSize"));
                            }
                            page_size__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::PageToken => {
                            if page_token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pageToken"));
                            }
                            page_token__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ListEventsRequest {
                    cluster: cluster__.unwrap_or_default(),
                    node: node__.unwrap_or_default(),
                    after: after__.unwrap_or_default(),
                    since: since__,
                    server: server__.unwrap_or_default(),
                    page_size: page_size__.unwrap_or_default(),
                    page_token: page_token__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ListEventsRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ListJobsRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ListJobsRequest", len)?;
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("node", &self.node)?;
        }
        if true {
            struct_ser.serialize_field("pageSize", &self.page_size)?;
        }
        if true {
            struct_ser.serialize_field("pageToken", &self.page_token)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ListJobsRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "cluster",
            "node",
            "page_size",
            "pageSize",
            "page_token",
            "pageToken",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Cluster,
            Node,
            PageSize,
            PageToken,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "cluster" => Ok(GeneratedField::Cluster),
                            "node" => Ok(GeneratedField::Node),
                            "pageSize" | "page_size" => Ok(GeneratedField::PageSize),
                            "pageToken" | "page_token" => Ok(GeneratedField::PageToken),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ListJobsRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ListJobsRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ListJobsRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut cluster__ = None;
                let mut node__ = None;
                let mut page_size__ = None;
                let mut page_token__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Node => {
                            if node__.is_some() {
                                return Err(serde::de::Error::duplicate_field("node"));
                            }
                            node__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PageSize => {
                            if page_size__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pageSize"));
                            }
                            page_size__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::PageToken => {
                            if page_token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pageToken"));
                            }
                            page_token__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ListJobsRequest {
                    cluster: cluster__.unwrap_or_default(),
                    node: node__.unwrap_or_default(),
                    page_size: page_size__.unwrap_or_default(),
                    page_token: page_token__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ListJobsRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ListLocksRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ListLocksRequest", len)?;
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ListLocksRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "cluster",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Cluster,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "cluster" => Ok(GeneratedField::Cluster),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ListLocksRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ListLocksRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ListLocksRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut cluster__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ListLocksRequest {
                    cluster: cluster__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ListLocksRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ListNodesRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ListNodesRequest", len)?;
        if true {
            struct_ser.serialize_field("node", &self.node)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            let v = super::super::enrolment::v1::Phase::try_from(self.phase)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.phase)))?;
            struct_ser.serialize_field("phase", &v)?;
        }
        if true {
            struct_ser.serialize_field("pool", &self.pool)?;
        }
        if true {
            struct_ser.serialize_field("role", &self.role)?;
        }
        if true {
            struct_ser.serialize_field("suggestNameFor", &self.suggest_name_for)?;
        }
        if true {
            struct_ser.serialize_field("pageSize", &self.page_size)?;
        }
        if true {
            struct_ser.serialize_field("pageToken", &self.page_token)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ListNodesRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "node",
            "cluster",
            "phase",
            "pool",
            "role",
            "suggest_name_for",
            "suggestNameFor",
            "page_size",
            "pageSize",
            "page_token",
            "pageToken",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Node,
            Cluster,
            Phase,
            Pool,
            Role,
            SuggestNameFor,
            PageSize,
            PageToken,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "node" => Ok(GeneratedField::Node),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "phase" => Ok(GeneratedField::Phase),
                            "pool" => Ok(GeneratedField::Pool),
                            "role" => Ok(GeneratedField::Role),
                            "suggestNameFor" | "suggest_name_for" => Ok(GeneratedField::SuggestNameFor),
                            "pageSize" | "page_size" => Ok(GeneratedField::PageSize),
                            "pageToken" | "page_token" => Ok(GeneratedField::PageToken),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ListNodesRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ListNodesRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ListNodesRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut node__ = None;
                let mut cluster__ = None;
                let mut phase__ = None;
                let mut pool__ = None;
                let mut role__ = None;
                let mut suggest_name_for__ = None;
                let mut page_size__ = None;
                let mut page_token__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Node => {
                            if node__.is_some() {
                                return Err(serde::de::Error::duplicate_field("node"));
                            }
                            node__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Phase => {
                            if phase__.is_some() {
                                return Err(serde::de::Error::duplicate_field("phase"));
                            }
                            phase__ = Some(map_.next_value::<super::super::enrolment::v1::Phase>()? as i32);
                        }
                        GeneratedField::Pool => {
                            if pool__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pool"));
                            }
                            pool__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Role => {
                            if role__.is_some() {
                                return Err(serde::de::Error::duplicate_field("role"));
                            }
                            role__ = Some(map_.next_value()?);
                        }
                        GeneratedField::SuggestNameFor => {
                            if suggest_name_for__.is_some() {
                                return Err(serde::de::Error::duplicate_field("suggestNameFor"));
                            }
                            suggest_name_for__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PageSize => {
                            if page_size__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pageSize"));
                            }
                            page_size__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::PageToken => {
                            if page_token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pageToken"));
                            }
                            page_token__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ListNodesRequest {
                    node: node__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    phase: phase__.unwrap_or_default(),
                    pool: pool__.unwrap_or_default(),
                    role: role__.unwrap_or_default(),
                    suggest_name_for: suggest_name_for__.unwrap_or_default(),
                    page_size: page_size__.unwrap_or_default(),
                    page_token: page_token__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ListNodesRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ListServersRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ListServersRequest", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("server", ToString::to_string(&self.server).as_str())?;
        }
        if true {
            struct_ser.serialize_field("stale", &self.stale)?;
        }
        if true {
            struct_ser.serialize_field("removed", &self.removed)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ListServersRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "server",
            "stale",
            "removed",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Server,
            Stale,
            Removed,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "server" => Ok(GeneratedField::Server),
                            "stale" => Ok(GeneratedField::Stale),
                            "removed" => Ok(GeneratedField::Removed),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ListServersRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ListServersRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ListServersRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut server__ = None;
                let mut stale__ = None;
                let mut removed__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Server => {
                            if server__.is_some() {
                                return Err(serde::de::Error::duplicate_field("server"));
                            }
                            server__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Stale => {
                            if stale__.is_some() {
                                return Err(serde::de::Error::duplicate_field("stale"));
                            }
                            stale__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Removed => {
                            if removed__.is_some() {
                                return Err(serde::de::Error::duplicate_field("removed"));
                            }
                            removed__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ListServersRequest {
                    server: server__.unwrap_or_default(),
                    stale: stale__.unwrap_or_default(),
                    removed: removed__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ListServersRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ListTokensRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ListTokensRequest", len)?;
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("pageSize", &self.page_size)?;
        }
        if true {
            struct_ser.serialize_field("pageToken", &self.page_token)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ListTokensRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "cluster",
            "page_size",
            "pageSize",
            "page_token",
            "pageToken",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Cluster,
            PageSize,
            PageToken,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "cluster" => Ok(GeneratedField::Cluster),
                            "pageSize" | "page_size" => Ok(GeneratedField::PageSize),
                            "pageToken" | "page_token" => Ok(GeneratedField::PageToken),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ListTokensRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ListTokensRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ListTokensRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut cluster__ = None;
                let mut page_size__ = None;
                let mut page_token__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PageSize => {
                            if page_size__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pageSize"));
                            }
                            page_size__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::PageToken => {
                            if page_token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pageToken"));
                            }
                            page_token__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ListTokensRequest {
                    cluster: cluster__.unwrap_or_default(),
                    page_size: page_size__.unwrap_or_default(),
                    page_token: page_token__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ListTokensRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ListUsersRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ListUsersRequest", len)?;
        if true {
            struct_ser.serialize_field("grantsOf", &self.grants_of)?;
        }
        if true {
            struct_ser.serialize_field("pageSize", &self.page_size)?;
        }
        if true {
            struct_ser.serialize_field("pageToken", &self.page_token)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ListUsersRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "grants_of",
            "grantsOf",
            "page_size",
            "pageSize",
            "page_token",
            "pageToken",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            GrantsOf,
            PageSize,
            PageToken,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "grantsOf" | "grants_of" => Ok(GeneratedField::GrantsOf),
                            "pageSize" | "page_size" => Ok(GeneratedField::PageSize),
                            "pageToken" | "page_token" => Ok(GeneratedField::PageToken),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ListUsersRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ListUsersRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ListUsersRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut grants_of__ = None;
                let mut page_size__ = None;
                let mut page_token__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::GrantsOf => {
                            if grants_of__.is_some() {
                                return Err(serde::de::Error::duplicate_field("grantsOf"));
                            }
                            grants_of__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PageSize => {
                            if page_size__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pageSize"));
                            }
                            page_size__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::PageToken => {
                            if page_token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pageToken"));
                            }
                            page_token__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ListUsersRequest {
                    grants_of: grants_of__.unwrap_or_default(),
                    page_size: page_size__.unwrap_or_default(),
                    page_token: page_token__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ListUsersRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for LiveCertificate {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.LiveCertificate", len)?;
        if true {
            struct_ser.serialize_field("user", &self.user)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if let Some(v) = self.not_after.as_ref() {
            struct_ser.serialize_field("notAfter", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for LiveCertificate {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "user",
            "cluster",
            "not_after",
            "notAfter",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            User,
            Cluster,
            NotAfter,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "user" => Ok(GeneratedField::User),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "notAfter" | "not_after" => Ok(GeneratedField::NotAfter),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = LiveCertificate;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.LiveCertificate")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<LiveCertificate, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut user__ = None;
                let mut cluster__ = None;
                let mut not_after__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::User => {
                            if user__.is_some() {
                                return Err(serde::de::Error::duplicate_field("user"));
                            }
                            user__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NotAfter => {
                            if not_after__.is_some() {
                                return Err(serde::de::Error::duplicate_field("notAfter"));
                            }
                            not_after__ = map_.next_value()?;
                        }
                    }
                }
                Ok(LiveCertificate {
                    user: user__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    not_after: not_after__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.LiveCertificate", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for LockList {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.LockList", len)?;
        if true {
            struct_ser.serialize_field("items", &self.items)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for LockList {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "items",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Items,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "items" => Ok(GeneratedField::Items),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = LockList;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.LockList")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<LockList, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut items__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Items => {
                            if items__.is_some() {
                                return Err(serde::de::Error::duplicate_field("items"));
                            }
                            items__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(LockList {
                    items: items__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.LockList", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for LogLine {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.LogLine", len)?;
        if let Some(v) = self.at.as_ref() {
            struct_ser.serialize_field("at", v)?;
        }
        if true {
            struct_ser.serialize_field("step", &self.step)?;
        }
        if true {
            struct_ser.serialize_field("text", &self.text)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for LogLine {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "at",
            "step",
            "text",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            At,
            Step,
            Text,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "at" => Ok(GeneratedField::At),
                            "step" => Ok(GeneratedField::Step),
                            "text" => Ok(GeneratedField::Text),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = LogLine;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.LogLine")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<LogLine, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut at__ = None;
                let mut step__ = None;
                let mut text__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::At => {
                            if at__.is_some() {
                                return Err(serde::de::Error::duplicate_field("at"));
                            }
                            at__ = map_.next_value()?;
                        }
                        GeneratedField::Step => {
                            if step__.is_some() {
                                return Err(serde::de::Error::duplicate_field("step"));
                            }
                            step__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Text => {
                            if text__.is_some() {
                                return Err(serde::de::Error::duplicate_field("text"));
                            }
                            text__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(LogLine {
                    at: at__,
                    step: step__.unwrap_or_default(),
                    text: text__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.LogLine", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for MaintainNodesRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.MaintainNodesRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("nodes", &self.nodes)?;
        }
        if true {
            let v = maintain_nodes_request::Action::try_from(self.action)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.action)))?;
            struct_ser.serialize_field("action", &v)?;
        }
        if let Some(v) = self.drain.as_ref() {
            struct_ser.serialize_field("drain", v)?;
        }
        if true {
            struct_ser.serialize_field("now", &self.now)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for MaintainNodesRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "nodes",
            "action",
            "drain",
            "now",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Nodes,
            Action,
            Drain,
            Now,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "nodes" => Ok(GeneratedField::Nodes),
                            "action" => Ok(GeneratedField::Action),
                            "drain" => Ok(GeneratedField::Drain),
                            "now" => Ok(GeneratedField::Now),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = MaintainNodesRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.MaintainNodesRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<MaintainNodesRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut nodes__ = None;
                let mut action__ = None;
                let mut drain__ = None;
                let mut now__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Nodes => {
                            if nodes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodes"));
                            }
                            nodes__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Action => {
                            if action__.is_some() {
                                return Err(serde::de::Error::duplicate_field("action"));
                            }
                            action__ = Some(map_.next_value::<maintain_nodes_request::Action>()? as i32);
                        }
                        GeneratedField::Drain => {
                            if drain__.is_some() {
                                return Err(serde::de::Error::duplicate_field("drain"));
                            }
                            drain__ = map_.next_value()?;
                        }
                        GeneratedField::Now => {
                            if now__.is_some() {
                                return Err(serde::de::Error::duplicate_field("now"));
                            }
                            now__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(MaintainNodesRequest {
                    request_id: request_id__.unwrap_or_default(),
                    nodes: nodes__.unwrap_or_default(),
                    action: action__.unwrap_or_default(),
                    drain: drain__,
                    now: now__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.MaintainNodesRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for maintain_nodes_request::Action {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unspecified => "Unspecified",
            Self::Drain => "Drain",
            Self::Reboot => "Reboot",
            Self::Uncordon => "Uncordon",
            Self::Skip => "Skip",
            Self::Retry => "Retry",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for maintain_nodes_request::Action {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "Unspecified",
            "Drain",
            "Reboot",
            "Uncordon",
            "Skip",
            "Retry",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = maintain_nodes_request::Action;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "Unspecified" => Ok(maintain_nodes_request::Action::Unspecified),
                    "Drain" => Ok(maintain_nodes_request::Action::Drain),
                    "Reboot" => Ok(maintain_nodes_request::Action::Reboot),
                    "Uncordon" => Ok(maintain_nodes_request::Action::Uncordon),
                    "Skip" => Ok(maintain_nodes_request::Action::Skip),
                    "Retry" => Ok(maintain_nodes_request::Action::Retry),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for MaintainNodesResponse {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let len = 0;
        let struct_ser = serializer.serialize_struct("muster.admin.v1.MaintainNodesResponse", len)?;
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for MaintainNodesResponse {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                            Err(serde::de::Error::unknown_field(value, FIELDS))
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = MaintainNodesResponse;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.MaintainNodesResponse")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<MaintainNodesResponse, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                while map_.next_key::<GeneratedField>()?.is_some() {
                    let _ = map_.next_value::<serde::de::IgnoredAny>()?;
                }
                Ok(MaintainNodesResponse {
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.MaintainNodesResponse", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for MaintenanceRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.MaintenanceRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for MaintenanceRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "cluster",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Cluster,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "cluster" => Ok(GeneratedField::Cluster),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = MaintenanceRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.MaintenanceRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<MaintenanceRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut cluster__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(MaintenanceRequest {
                    request_id: request_id__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.MaintenanceRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ManifestFile {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ManifestFile", len)?;
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if true {
            struct_ser.serialize_field("content", &self.content)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ManifestFile {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "name",
            "content",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Name,
            Content,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "name" => Ok(GeneratedField::Name),
                            "content" => Ok(GeneratedField::Content),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ManifestFile;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ManifestFile")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ManifestFile, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut name__ = None;
                let mut content__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Content => {
                            if content__.is_some() {
                                return Err(serde::de::Error::duplicate_field("content"));
                            }
                            content__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ManifestFile {
                    name: name__.unwrap_or_default(),
                    content: content__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ManifestFile", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ManifestFiles {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ManifestFiles", len)?;
        if true {
            struct_ser.serialize_field("files", &self.files)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ManifestFiles {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "files",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Files,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "files" => Ok(GeneratedField::Files),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ManifestFiles;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ManifestFiles")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ManifestFiles, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut files__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Files => {
                            if files__.is_some() {
                                return Err(serde::de::Error::duplicate_field("files"));
                            }
                            files__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ManifestFiles {
                    files: files__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ManifestFiles", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ManifestsStatus {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ManifestsStatus", len)?;
        if true {
            struct_ser.serialize_field("files", &self.files)?;
        }
        if true {
            struct_ser.serialize_field("objects", &self.objects)?;
        }
        if true {
            let v = manifests_status::State::try_from(self.state)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.state)))?;
            struct_ser.serialize_field("state", &v)?;
        }
        if true {
            struct_ser.serialize_field("message", &self.message)?;
        }
        if let Some(v) = self.since.as_ref() {
            struct_ser.serialize_field("since", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ManifestsStatus {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "files",
            "objects",
            "state",
            "message",
            "since",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Files,
            Objects,
            State,
            Message,
            Since,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "files" => Ok(GeneratedField::Files),
                            "objects" => Ok(GeneratedField::Objects),
                            "state" => Ok(GeneratedField::State),
                            "message" => Ok(GeneratedField::Message),
                            "since" => Ok(GeneratedField::Since),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ManifestsStatus;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ManifestsStatus")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ManifestsStatus, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut files__ = None;
                let mut objects__ = None;
                let mut state__ = None;
                let mut message__ = None;
                let mut since__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Files => {
                            if files__.is_some() {
                                return Err(serde::de::Error::duplicate_field("files"));
                            }
                            files__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Objects => {
                            if objects__.is_some() {
                                return Err(serde::de::Error::duplicate_field("objects"));
                            }
                            objects__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::State => {
                            if state__.is_some() {
                                return Err(serde::de::Error::duplicate_field("state"));
                            }
                            state__ = Some(map_.next_value::<manifests_status::State>()? as i32);
                        }
                        GeneratedField::Message => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("message"));
                            }
                            message__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Since => {
                            if since__.is_some() {
                                return Err(serde::de::Error::duplicate_field("since"));
                            }
                            since__ = map_.next_value()?;
                        }
                    }
                }
                Ok(ManifestsStatus {
                    files: files__.unwrap_or_default(),
                    objects: objects__.unwrap_or_default(),
                    state: state__.unwrap_or_default(),
                    message: message__.unwrap_or_default(),
                    since: since__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ManifestsStatus", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for manifests_status::State {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unspecified => "Unspecified",
            Self::Waiting => "Waiting",
            Self::Applied => "Applied",
            Self::Failed => "Failed",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for manifests_status::State {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "Unspecified",
            "Waiting",
            "Applied",
            "Failed",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = manifests_status::State;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "Unspecified" => Ok(manifests_status::State::Unspecified),
                    "Waiting" => Ok(manifests_status::State::Waiting),
                    "Applied" => Ok(manifests_status::State::Applied),
                    "Failed" => Ok(manifests_status::State::Failed),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for NameSuggestion {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.NameSuggestion", len)?;
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if true {
            struct_ser.serialize_field("byPool", &self.by_pool)?;
        }
        if true {
            struct_ser.serialize_field("note", &self.note)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for NameSuggestion {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "name",
            "by_pool",
            "byPool",
            "note",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Name,
            ByPool,
            Note,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "name" => Ok(GeneratedField::Name),
                            "byPool" | "by_pool" => Ok(GeneratedField::ByPool),
                            "note" => Ok(GeneratedField::Note),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = NameSuggestion;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.NameSuggestion")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<NameSuggestion, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut name__ = None;
                let mut by_pool__ = None;
                let mut note__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ByPool => {
                            if by_pool__.is_some() {
                                return Err(serde::de::Error::duplicate_field("byPool"));
                            }
                            by_pool__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Note => {
                            if note__.is_some() {
                                return Err(serde::de::Error::duplicate_field("note"));
                            }
                            note__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(NameSuggestion {
                    name: name__.unwrap_or_default(),
                    by_pool: by_pool__.unwrap_or_default(),
                    note: note__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.NameSuggestion", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Node {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Node", len)?;
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("pool", &self.pool)?;
        }
        if true {
            struct_ser.serialize_field("role", &self.role)?;
        }
        if true {
            let v = super::super::enrolment::v1::Phase::try_from(self.phase)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.phase)))?;
            struct_ser.serialize_field("phase", &v)?;
        }
        if true {
            struct_ser.serialize_field("message", &self.message)?;
        }
        if let Some(v) = self.phase_since.as_ref() {
            struct_ser.serialize_field("phaseSince", v)?;
        }
        if true {
            struct_ser.serialize_field("assurance", &self.assurance)?;
        }
        if true {
            struct_ser.serialize_field("keyFingerprint", &self.key_fingerprint)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("factsRevision", ToString::to_string(&self.facts_revision).as_str())?;
        }
        if let Some(v) = self.facts.as_ref() {
            struct_ser.serialize_field("facts", v)?;
        }
        if let Some(v) = self.preflight.as_ref() {
            struct_ser.serialize_field("preflight", v)?;
        }
        if true {
            struct_ser.serialize_field("connected", &self.connected)?;
        }
        if let Some(v) = self.disconnected.as_ref() {
            struct_ser.serialize_field("disconnected", v)?;
        }
        if true {
            let v = node::HealthProblem::try_from(self.health_problem)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.health_problem)))?;
            struct_ser.serialize_field("healthProblem", &v)?;
        }
        if true {
            struct_ser.serialize_field("simulated", &self.simulated)?;
        }
        if true {
            struct_ser.serialize_field("locked", &self.locked)?;
        }
        if true {
            struct_ser.serialize_field("attempt", &self.attempt)?;
        }
        if true {
            struct_ser.serialize_field("steps", &self.steps)?;
        }
        if let Some(v) = self.failure.as_ref() {
            struct_ser.serialize_field("failure", v)?;
        }
        if true {
            struct_ser.serialize_field("bootstrapTokenId", &self.bootstrap_token_id)?;
        }
        if let Some(v) = self.certificate_not_after.as_ref() {
            struct_ser.serialize_field("certificateNotAfter", v)?;
        }
        if let Some(v) = self.created.as_ref() {
            struct_ser.serialize_field("created", v)?;
        }
        if let Some(v) = self.last_seen.as_ref() {
            struct_ser.serialize_field("lastSeen", v)?;
        }
        if true {
            struct_ser.serialize_field("agentVersion", &self.agent_version)?;
        }
        if true {
            struct_ser.serialize_field("bootId", &self.boot_id)?;
        }
        if true {
            struct_ser.serialize_field("readySource", &self.ready_source)?;
        }
        if true {
            struct_ser.serialize_field("next", &self.next)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("generation", ToString::to_string(&self.generation).as_str())?;
        }
        if true {
            struct_ser.serialize_field("timeline", &self.timeline)?;
        }
        if true {
            struct_ser.serialize_field("nodeUid", &self.node_uid)?;
        }
        if true {
            struct_ser.serialize_field("requests", &self.requests)?;
        }
        if true {
            struct_ser.serialize_field("suggestedName", &self.suggested_name)?;
        }
        if true {
            struct_ser.serialize_field("previousName", &self.previous_name)?;
        }
        if true {
            struct_ser.serialize_field("hasDuplicateHardware", &self.has_duplicate_hardware)?;
        }
        if true {
            struct_ser.serialize_field("from", &self.from)?;
        }
        if true {
            struct_ser.serialize_field("hasOwnToken", &self.has_own_token)?;
        }
        if true {
            struct_ser.serialize_field("probed", &self.probed)?;
        }
        if true {
            struct_ser.serialize_field("previousCluster", &self.previous_cluster)?;
        }
        if true {
            struct_ser.serialize_field("restorableName", &self.restorable_name)?;
        }
        if true {
            struct_ser.serialize_field("onlyControlPlane", &self.only_control_plane)?;
        }
        if true {
            struct_ser.serialize_field("matchesRemovedNode", &self.matches_removed_node)?;
        }
        if let Some(v) = self.offer.as_ref() {
            struct_ser.serialize_field("offer", v)?;
        }
        if true {
            struct_ser.serialize_field("hasCaveat", &self.has_caveat)?;
        }
        if let Some(v) = self.maintenance.as_ref() {
            struct_ser.serialize_field("maintenance", v)?;
        }
        if true {
            struct_ser.serialize_field("deviceKey", &self.device_key)?;
        }
        if true {
            struct_ser.serialize_field("rejoinsAutomatically", &self.rejoins_automatically)?;
        }
        if true {
            struct_ser.serialize_field("conditions", &self.conditions)?;
        }
        if true {
            struct_ser.serialize_field("userReasons", &self.user_reasons)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("configurationGeneration", ToString::to_string(&self.configuration_generation).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Node {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "id",
            "name",
            "cluster",
            "pool",
            "role",
            "phase",
            "message",
            "phase_since",
            "phaseSince",
            "assurance",
            "key_fingerprint",
            "keyFingerprint",
            "facts_revision",
            "factsRevision",
            "facts",
            "preflight",
            "connected",
            "disconnected",
            "health_problem",
            "healthProblem",
            "simulated",
            "locked",
            "attempt",
            "steps",
            "failure",
            "bootstrap_token_id",
            "bootstrapTokenId",
            "certificate_not_after",
            "certificateNotAfter",
            "created",
            "last_seen",
            "lastSeen",
            "agent_version",
            "agentVersion",
            "boot_id",
            "bootId",
            "ready_source",
            "readySource",
            "next",
            "generation",
            "timeline",
            "node_uid",
            "nodeUid",
            "requests",
            "suggested_name",
            "suggestedName",
            "previous_name",
            "previousName",
            "has_duplicate_hardware",
            "hasDuplicateHardware",
            "from",
            "has_own_token",
            "hasOwnToken",
            "probed",
            "previous_cluster",
            "previousCluster",
            "restorable_name",
            "restorableName",
            "only_control_plane",
            "onlyControlPlane",
            "matches_removed_node",
            "matchesRemovedNode",
            "offer",
            "has_caveat",
            "hasCaveat",
            "maintenance",
            "device_key",
            "deviceKey",
            "rejoins_automatically",
            "rejoinsAutomatically",
            "conditions",
            "user_reasons",
            "userReasons",
            "configuration_generation",
            "configurationGeneration",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
            Name,
            Cluster,
            Pool,
            Role,
            Phase,
            Message,
            PhaseSince,
            Assurance,
            KeyFingerprint,
            FactsRevision,
            Facts,
            Preflight,
            Connected,
            Disconnected,
            HealthProblem,
            Simulated,
            Locked,
            Attempt,
            Steps,
            Failure,
            BootstrapTokenId,
            CertificateNotAfter,
            Created,
            LastSeen,
            AgentVersion,
            BootId,
            ReadySource,
            Next,
            Generation,
            Timeline,
            NodeUid,
            Requests,
            SuggestedName,
            PreviousName,
            HasDuplicateHardware,
            From,
            HasOwnToken,
            Probed,
            PreviousCluster,
            RestorableName,
            OnlyControlPlane,
            MatchesRemovedNode,
            Offer,
            HasCaveat,
            Maintenance,
            DeviceKey,
            RejoinsAutomatically,
            Conditions,
            UserReasons,
            ConfigurationGeneration,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "id" => Ok(GeneratedField::Id),
                            "name" => Ok(GeneratedField::Name),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "pool" => Ok(GeneratedField::Pool),
                            "role" => Ok(GeneratedField::Role),
                            "phase" => Ok(GeneratedField::Phase),
                            "message" => Ok(GeneratedField::Message),
                            "phaseSince" | "phase_since" => Ok(GeneratedField::PhaseSince),
                            "assurance" => Ok(GeneratedField::Assurance),
                            "keyFingerprint" | "key_fingerprint" => Ok(GeneratedField::KeyFingerprint),
                            "factsRevision" | "facts_revision" => Ok(GeneratedField::FactsRevision),
                            "facts" => Ok(GeneratedField::Facts),
                            "preflight" => Ok(GeneratedField::Preflight),
                            "connected" => Ok(GeneratedField::Connected),
                            "disconnected" => Ok(GeneratedField::Disconnected),
                            "healthProblem" | "health_problem" => Ok(GeneratedField::HealthProblem),
                            "simulated" => Ok(GeneratedField::Simulated),
                            "locked" => Ok(GeneratedField::Locked),
                            "attempt" => Ok(GeneratedField::Attempt),
                            "steps" => Ok(GeneratedField::Steps),
                            "failure" => Ok(GeneratedField::Failure),
                            "bootstrapTokenId" | "bootstrap_token_id" => Ok(GeneratedField::BootstrapTokenId),
                            "certificateNotAfter" | "certificate_not_after" => Ok(GeneratedField::CertificateNotAfter),
                            "created" => Ok(GeneratedField::Created),
                            "lastSeen" | "last_seen" => Ok(GeneratedField::LastSeen),
                            "agentVersion" | "agent_version" => Ok(GeneratedField::AgentVersion),
                            "bootId" | "boot_id" => Ok(GeneratedField::BootId),
                            "readySource" | "ready_source" => Ok(GeneratedField::ReadySource),
                            "next" => Ok(GeneratedField::Next),
                            "generation" => Ok(GeneratedField::Generation),
                            "timeline" => Ok(GeneratedField::Timeline),
                            "nodeUid" | "node_uid" => Ok(GeneratedField::NodeUid),
                            "requests" => Ok(GeneratedField::Requests),
                            "suggestedName" | "suggested_name" => Ok(GeneratedField::SuggestedName),
                            "previousName" | "previous_name" => Ok(GeneratedField::PreviousName),
                            "hasDuplicateHardware" | "has_duplicate_hardware" => Ok(GeneratedField::HasDuplicateHardware),
                            "from" => Ok(GeneratedField::From),
                            "hasOwnToken" | "has_own_token" => Ok(GeneratedField::HasOwnToken),
                            "probed" => Ok(GeneratedField::Probed),
                            "previousCluster" | "previous_cluster" => Ok(GeneratedField::PreviousCluster),
                            "restorableName" | "restorable_name" => Ok(GeneratedField::RestorableName),
                            "onlyControlPlane" | "only_control_plane" => Ok(GeneratedField::OnlyControlPlane),
                            "matchesRemovedNode" | "matches_removed_node" => Ok(GeneratedField::MatchesRemovedNode),
                            "offer" => Ok(GeneratedField::Offer),
                            "hasCaveat" | "has_caveat" => Ok(GeneratedField::HasCaveat),
                            "maintenance" => Ok(GeneratedField::Maintenance),
                            "deviceKey" | "device_key" => Ok(GeneratedField::DeviceKey),
                            "rejoinsAutomatically" | "rejoins_automatically" => Ok(GeneratedField::RejoinsAutomatically),
                            "conditions" => Ok(GeneratedField::Conditions),
                            "userReasons" | "user_reasons" => Ok(GeneratedField::UserReasons),
                            "configurationGeneration" | "configuration_generation" => Ok(GeneratedField::ConfigurationGeneration),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Node;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Node")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Node, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut name__ = None;
                let mut cluster__ = None;
                let mut pool__ = None;
                let mut role__ = None;
                let mut phase__ = None;
                let mut message__ = None;
                let mut phase_since__ = None;
                let mut assurance__ = None;
                let mut key_fingerprint__ = None;
                let mut facts_revision__ = None;
                let mut facts__ = None;
                let mut preflight__ = None;
                let mut connected__ = None;
                let mut disconnected__ = None;
                let mut health_problem__ = None;
                let mut simulated__ = None;
                let mut locked__ = None;
                let mut attempt__ = None;
                let mut steps__ = None;
                let mut failure__ = None;
                let mut bootstrap_token_id__ = None;
                let mut certificate_not_after__ = None;
                let mut created__ = None;
                let mut last_seen__ = None;
                let mut agent_version__ = None;
                let mut boot_id__ = None;
                let mut ready_source__ = None;
                let mut next__ = None;
                let mut generation__ = None;
                let mut timeline__ = None;
                let mut node_uid__ = None;
                let mut requests__ = None;
                let mut suggested_name__ = None;
                let mut previous_name__ = None;
                let mut has_duplicate_hardware__ = None;
                let mut from__ = None;
                let mut has_own_token__ = None;
                let mut probed__ = None;
                let mut previous_cluster__ = None;
                let mut restorable_name__ = None;
                let mut only_control_plane__ = None;
                let mut matches_removed_node__ = None;
                let mut offer__ = None;
                let mut has_caveat__ = None;
                let mut maintenance__ = None;
                let mut device_key__ = None;
                let mut rejoins_automatically__ = None;
                let mut conditions__ = None;
                let mut user_reasons__ = None;
                let mut configuration_generation__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Pool => {
                            if pool__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pool"));
                            }
                            pool__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Role => {
                            if role__.is_some() {
                                return Err(serde::de::Error::duplicate_field("role"));
                            }
                            role__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Phase => {
                            if phase__.is_some() {
                                return Err(serde::de::Error::duplicate_field("phase"));
                            }
                            phase__ = Some(map_.next_value::<super::super::enrolment::v1::Phase>()? as i32);
                        }
                        GeneratedField::Message => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("message"));
                            }
                            message__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PhaseSince => {
                            if phase_since__.is_some() {
                                return Err(serde::de::Error::duplicate_field("phaseSince"));
                            }
                            phase_since__ = map_.next_value()?;
                        }
                        GeneratedField::Assurance => {
                            if assurance__.is_some() {
                                return Err(serde::de::Error::duplicate_field("assurance"));
                            }
                            assurance__ = Some(map_.next_value()?);
                        }
                        GeneratedField::KeyFingerprint => {
                            if key_fingerprint__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keyFingerprint"));
                            }
                            key_fingerprint__ = Some(map_.next_value()?);
                        }
                        GeneratedField::FactsRevision => {
                            if facts_revision__.is_some() {
                                return Err(serde::de::Error::duplicate_field("factsRevision"));
                            }
                            facts_revision__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Facts => {
                            if facts__.is_some() {
                                return Err(serde::de::Error::duplicate_field("facts"));
                            }
                            facts__ = map_.next_value()?;
                        }
                        GeneratedField::Preflight => {
                            if preflight__.is_some() {
                                return Err(serde::de::Error::duplicate_field("preflight"));
                            }
                            preflight__ = map_.next_value()?;
                        }
                        GeneratedField::Connected => {
                            if connected__.is_some() {
                                return Err(serde::de::Error::duplicate_field("connected"));
                            }
                            connected__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Disconnected => {
                            if disconnected__.is_some() {
                                return Err(serde::de::Error::duplicate_field("disconnected"));
                            }
                            disconnected__ = map_.next_value()?;
                        }
                        GeneratedField::HealthProblem => {
                            if health_problem__.is_some() {
                                return Err(serde::de::Error::duplicate_field("healthProblem"));
                            }
                            health_problem__ = Some(map_.next_value::<node::HealthProblem>()? as i32);
                        }
                        GeneratedField::Simulated => {
                            if simulated__.is_some() {
                                return Err(serde::de::Error::duplicate_field("simulated"));
                            }
                            simulated__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Locked => {
                            if locked__.is_some() {
                                return Err(serde::de::Error::duplicate_field("locked"));
                            }
                            locked__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Attempt => {
                            if attempt__.is_some() {
                                return Err(serde::de::Error::duplicate_field("attempt"));
                            }
                            attempt__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Steps => {
                            if steps__.is_some() {
                                return Err(serde::de::Error::duplicate_field("steps"));
                            }
                            steps__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Failure => {
                            if failure__.is_some() {
                                return Err(serde::de::Error::duplicate_field("failure"));
                            }
                            failure__ = map_.next_value()?;
                        }
                        GeneratedField::BootstrapTokenId => {
                            if bootstrap_token_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("bootstrapTokenId"));
                            }
                            bootstrap_token_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::CertificateNotAfter => {
                            if certificate_not_after__.is_some() {
                                return Err(serde::de::Error::duplicate_field("certificateNotAfter"));
                            }
                            certificate_not_after__ = map_.next_value()?;
                        }
                        GeneratedField::Created => {
                            if created__.is_some() {
                                return Err(serde::de::Error::duplicate_field("created"));
                            }
                            created__ = map_.next_value()?;
                        }
                        GeneratedField::LastSeen => {
                            if last_seen__.is_some() {
                                return Err(serde::de::Error::duplicate_field("lastSeen"));
                            }
                            last_seen__ = map_.next_value()?;
                        }
                        GeneratedField::AgentVersion => {
                            if agent_version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("agentVersion"));
                            }
                            agent_version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::BootId => {
                            if boot_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("bootId"));
                            }
                            boot_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ReadySource => {
                            if ready_source__.is_some() {
                                return Err(serde::de::Error::duplicate_field("readySource"));
                            }
                            ready_source__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Next => {
                            if next__.is_some() {
                                return Err(serde::de::Error::duplicate_field("next"));
                            }
                            next__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Generation => {
                            if generation__.is_some() {
                                return Err(serde::de::Error::duplicate_field("generation"));
                            }
                            generation__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Timeline => {
                            if timeline__.is_some() {
                                return Err(serde::de::Error::duplicate_field("timeline"));
                            }
                            timeline__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NodeUid => {
                            if node_uid__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeUid"));
                            }
                            node_uid__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Requests => {
                            if requests__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requests"));
                            }
                            requests__ = Some(map_.next_value()?);
                        }
                        GeneratedField::SuggestedName => {
                            if suggested_name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("suggestedName"));
                            }
                            suggested_name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PreviousName => {
                            if previous_name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("previousName"));
                            }
                            previous_name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::HasDuplicateHardware => {
                            if has_duplicate_hardware__.is_some() {
                                return Err(serde::de::Error::duplicate_field("hasDuplicateHardware"));
                            }
                            has_duplicate_hardware__ = Some(map_.next_value()?);
                        }
                        GeneratedField::From => {
                            if from__.is_some() {
                                return Err(serde::de::Error::duplicate_field("from"));
                            }
                            from__ = Some(map_.next_value()?);
                        }
                        GeneratedField::HasOwnToken => {
                            if has_own_token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("hasOwnToken"));
                            }
                            has_own_token__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Probed => {
                            if probed__.is_some() {
                                return Err(serde::de::Error::duplicate_field("probed"));
                            }
                            probed__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PreviousCluster => {
                            if previous_cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("previousCluster"));
                            }
                            previous_cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::RestorableName => {
                            if restorable_name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("restorableName"));
                            }
                            restorable_name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::OnlyControlPlane => {
                            if only_control_plane__.is_some() {
                                return Err(serde::de::Error::duplicate_field("onlyControlPlane"));
                            }
                            only_control_plane__ = Some(map_.next_value()?);
                        }
                        GeneratedField::MatchesRemovedNode => {
                            if matches_removed_node__.is_some() {
                                return Err(serde::de::Error::duplicate_field("matchesRemovedNode"));
                            }
                            matches_removed_node__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Offer => {
                            if offer__.is_some() {
                                return Err(serde::de::Error::duplicate_field("offer"));
                            }
                            offer__ = map_.next_value()?;
                        }
                        GeneratedField::HasCaveat => {
                            if has_caveat__.is_some() {
                                return Err(serde::de::Error::duplicate_field("hasCaveat"));
                            }
                            has_caveat__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Maintenance => {
                            if maintenance__.is_some() {
                                return Err(serde::de::Error::duplicate_field("maintenance"));
                            }
                            maintenance__ = map_.next_value()?;
                        }
                        GeneratedField::DeviceKey => {
                            if device_key__.is_some() {
                                return Err(serde::de::Error::duplicate_field("deviceKey"));
                            }
                            device_key__ = Some(map_.next_value()?);
                        }
                        GeneratedField::RejoinsAutomatically => {
                            if rejoins_automatically__.is_some() {
                                return Err(serde::de::Error::duplicate_field("rejoinsAutomatically"));
                            }
                            rejoins_automatically__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Conditions => {
                            if conditions__.is_some() {
                                return Err(serde::de::Error::duplicate_field("conditions"));
                            }
                            conditions__ = Some(map_.next_value()?);
                        }
                        GeneratedField::UserReasons => {
                            if user_reasons__.is_some() {
                                return Err(serde::de::Error::duplicate_field("userReasons"));
                            }
                            user_reasons__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ConfigurationGeneration => {
                            if configuration_generation__.is_some() {
                                return Err(serde::de::Error::duplicate_field("configurationGeneration"));
                            }
                            configuration_generation__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(Node {
                    id: id__.unwrap_or_default(),
                    name: name__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    pool: pool__.unwrap_or_default(),
                    role: role__.unwrap_or_default(),
                    phase: phase__.unwrap_or_default(),
                    message: message__.unwrap_or_default(),
                    phase_since: phase_since__,
                    assurance: assurance__.unwrap_or_default(),
                    key_fingerprint: key_fingerprint__.unwrap_or_default(),
                    facts_revision: facts_revision__.unwrap_or_default(),
                    facts: facts__,
                    preflight: preflight__,
                    connected: connected__.unwrap_or_default(),
                    disconnected: disconnected__,
                    health_problem: health_problem__.unwrap_or_default(),
                    simulated: simulated__.unwrap_or_default(),
                    locked: locked__.unwrap_or_default(),
                    attempt: attempt__.unwrap_or_default(),
                    steps: steps__.unwrap_or_default(),
                    failure: failure__,
                    bootstrap_token_id: bootstrap_token_id__.unwrap_or_default(),
                    certificate_not_after: certificate_not_after__,
                    created: created__,
                    last_seen: last_seen__,
                    agent_version: agent_version__.unwrap_or_default(),
                    boot_id: boot_id__.unwrap_or_default(),
                    ready_source: ready_source__.unwrap_or_default(),
                    next: next__.unwrap_or_default(),
                    generation: generation__.unwrap_or_default(),
                    timeline: timeline__.unwrap_or_default(),
                    node_uid: node_uid__.unwrap_or_default(),
                    requests: requests__.unwrap_or_default(),
                    suggested_name: suggested_name__.unwrap_or_default(),
                    previous_name: previous_name__.unwrap_or_default(),
                    has_duplicate_hardware: has_duplicate_hardware__.unwrap_or_default(),
                    from: from__.unwrap_or_default(),
                    has_own_token: has_own_token__.unwrap_or_default(),
                    probed: probed__.unwrap_or_default(),
                    previous_cluster: previous_cluster__.unwrap_or_default(),
                    restorable_name: restorable_name__.unwrap_or_default(),
                    only_control_plane: only_control_plane__.unwrap_or_default(),
                    matches_removed_node: matches_removed_node__.unwrap_or_default(),
                    offer: offer__,
                    has_caveat: has_caveat__.unwrap_or_default(),
                    maintenance: maintenance__,
                    device_key: device_key__.unwrap_or_default(),
                    rejoins_automatically: rejoins_automatically__.unwrap_or_default(),
                    conditions: conditions__.unwrap_or_default(),
                    user_reasons: user_reasons__.unwrap_or_default(),
                    configuration_generation: configuration_generation__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Node", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for node::HealthProblem {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Healthy => "Healthy",
            Self::PreflightFailing => "PreflightFailing",
            Self::KubeletDown => "KubeletDown",
            Self::NotReady => "NotReady",
            Self::NoNetworkPlugin => "NoNetworkPlugin",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for node::HealthProblem {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "Healthy",
            "PreflightFailing",
            "KubeletDown",
            "NotReady",
            "NoNetworkPlugin",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = node::HealthProblem;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "Healthy" => Ok(node::HealthProblem::Healthy),
                    "PreflightFailing" => Ok(node::HealthProblem::PreflightFailing),
                    "KubeletDown" => Ok(node::HealthProblem::KubeletDown),
                    "NotReady" => Ok(node::HealthProblem::NotReady),
                    "NoNetworkPlugin" => Ok(node::HealthProblem::NoNetworkPlugin),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for NodeList {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.NodeList", len)?;
        if true {
            struct_ser.serialize_field("items", &self.items)?;
        }
        if true {
            struct_ser.serialize_field("nextPageToken", &self.next_page_token)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for NodeList {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "items",
            "next_page_token",
            "nextPageToken",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Items,
            NextPageToken,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "items" => Ok(GeneratedField::Items),
                            "nextPageToken" | "next_page_token" => Ok(GeneratedField::NextPageToken),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = NodeList;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.NodeList")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<NodeList, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut items__ = None;
                let mut next_page_token__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Items => {
                            if items__.is_some() {
                                return Err(serde::de::Error::duplicate_field("items"));
                            }
                            items__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NextPageToken => {
                            if next_page_token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nextPageToken"));
                            }
                            next_page_token__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(NodeList {
                    items: items__.unwrap_or_default(),
                    next_page_token: next_page_token__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.NodeList", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for NodeMaintenance {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.NodeMaintenance", len)?;
        if true {
            struct_ser.serialize_field("purpose", &self.purpose)?;
        }
        if true {
            let v = node_maintenance::Step::try_from(self.step)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.step)))?;
            struct_ser.serialize_field("step", &v)?;
        }
        if true {
            struct_ser.serialize_field("message", &self.message)?;
        }
        if let Some(v) = self.began.as_ref() {
            struct_ser.serialize_field("began", v)?;
        }
        if let Some(v) = self.ended.as_ref() {
            struct_ser.serialize_field("ended", v)?;
        }
        if let Some(v) = self.drained.as_ref() {
            struct_ser.serialize_field("drained", v)?;
        }
        if let Some(v) = self.reconnect_deadline.as_ref() {
            struct_ser.serialize_field("reconnectDeadline", v)?;
        }
        if true {
            struct_ser.serialize_field("removalStage", &self.removal_stage)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for NodeMaintenance {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "purpose",
            "step",
            "message",
            "began",
            "ended",
            "drained",
            "reconnect_deadline",
            "reconnectDeadline",
            "removal_stage",
            "removalStage",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Purpose,
            Step,
            Message,
            Began,
            Ended,
            Drained,
            ReconnectDeadline,
            RemovalStage,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "purpose" => Ok(GeneratedField::Purpose),
                            "step" => Ok(GeneratedField::Step),
                            "message" => Ok(GeneratedField::Message),
                            "began" => Ok(GeneratedField::Began),
                            "ended" => Ok(GeneratedField::Ended),
                            "drained" => Ok(GeneratedField::Drained),
                            "reconnectDeadline" | "reconnect_deadline" => Ok(GeneratedField::ReconnectDeadline),
                            "removalStage" | "removal_stage" => Ok(GeneratedField::RemovalStage),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = NodeMaintenance;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.NodeMaintenance")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<NodeMaintenance, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut purpose__ = None;
                let mut step__ = None;
                let mut message__ = None;
                let mut began__ = None;
                let mut ended__ = None;
                let mut drained__ = None;
                let mut reconnect_deadline__ = None;
                let mut removal_stage__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Purpose => {
                            if purpose__.is_some() {
                                return Err(serde::de::Error::duplicate_field("purpose"));
                            }
                            purpose__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Step => {
                            if step__.is_some() {
                                return Err(serde::de::Error::duplicate_field("step"));
                            }
                            step__ = Some(map_.next_value::<node_maintenance::Step>()? as i32);
                        }
                        GeneratedField::Message => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("message"));
                            }
                            message__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Began => {
                            if began__.is_some() {
                                return Err(serde::de::Error::duplicate_field("began"));
                            }
                            began__ = map_.next_value()?;
                        }
                        GeneratedField::Ended => {
                            if ended__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ended"));
                            }
                            ended__ = map_.next_value()?;
                        }
                        GeneratedField::Drained => {
                            if drained__.is_some() {
                                return Err(serde::de::Error::duplicate_field("drained"));
                            }
                            drained__ = map_.next_value()?;
                        }
                        GeneratedField::ReconnectDeadline => {
                            if reconnect_deadline__.is_some() {
                                return Err(serde::de::Error::duplicate_field("reconnectDeadline"));
                            }
                            reconnect_deadline__ = map_.next_value()?;
                        }
                        GeneratedField::RemovalStage => {
                            if removal_stage__.is_some() {
                                return Err(serde::de::Error::duplicate_field("removalStage"));
                            }
                            removal_stage__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(NodeMaintenance {
                    purpose: purpose__.unwrap_or_default(),
                    step: step__.unwrap_or_default(),
                    message: message__.unwrap_or_default(),
                    began: began__,
                    ended: ended__,
                    drained: drained__,
                    reconnect_deadline: reconnect_deadline__,
                    removal_stage: removal_stage__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.NodeMaintenance", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for node_maintenance::Step {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Idle => "Idle",
            Self::Queued => "Queued",
            Self::Draining => "Draining",
            Self::Working => "Working",
            Self::Returning => "Returning",
            Self::Uncordoning => "Uncordoning",
            Self::Drained => "Drained",
            Self::Failed => "Failed",
            Self::Verifying => "Verifying",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for node_maintenance::Step {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "Idle",
            "Queued",
            "Draining",
            "Working",
            "Returning",
            "Uncordoning",
            "Drained",
            "Failed",
            "Verifying",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = node_maintenance::Step;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "Idle" => Ok(node_maintenance::Step::Idle),
                    "Queued" => Ok(node_maintenance::Step::Queued),
                    "Draining" => Ok(node_maintenance::Step::Draining),
                    "Working" => Ok(node_maintenance::Step::Working),
                    "Returning" => Ok(node_maintenance::Step::Returning),
                    "Uncordoning" => Ok(node_maintenance::Step::Uncordoning),
                    "Drained" => Ok(node_maintenance::Step::Drained),
                    "Failed" => Ok(node_maintenance::Step::Failed),
                    "Verifying" => Ok(node_maintenance::Step::Verifying),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for NodeRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.NodeRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("node", &self.node)?;
        }
        if true {
            struct_ser.serialize_field("reason", &self.reason)?;
        }
        if true {
            struct_ser.serialize_field("force", &self.force)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for NodeRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "node",
            "reason",
            "force",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Node,
            Reason,
            Force,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "node" => Ok(GeneratedField::Node),
                            "reason" => Ok(GeneratedField::Reason),
                            "force" => Ok(GeneratedField::Force),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = NodeRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.NodeRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<NodeRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut node__ = None;
                let mut reason__ = None;
                let mut force__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Node => {
                            if node__.is_some() {
                                return Err(serde::de::Error::duplicate_field("node"));
                            }
                            node__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Reason => {
                            if reason__.is_some() {
                                return Err(serde::de::Error::duplicate_field("reason"));
                            }
                            reason__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Force => {
                            if force__.is_some() {
                                return Err(serde::de::Error::duplicate_field("force"));
                            }
                            force__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(NodeRequest {
                    request_id: request_id__.unwrap_or_default(),
                    node: node__.unwrap_or_default(),
                    reason: reason__.unwrap_or_default(),
                    force: force__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.NodeRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for NodeToken {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.NodeToken", len)?;
        if true {
            struct_ser.serialize_field("node", &self.node)?;
        }
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("keySha256", pbjson::private::base64::encode(&self.key_sha256).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for NodeToken {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "node",
            "id",
            "key_sha256",
            "keySha256",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Node,
            Id,
            KeySha256,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "node" => Ok(GeneratedField::Node),
                            "id" => Ok(GeneratedField::Id),
                            "keySha256" | "key_sha256" => Ok(GeneratedField::KeySha256),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = NodeToken;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.NodeToken")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<NodeToken, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut node__ = None;
                let mut id__ = None;
                let mut key_sha256__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Node => {
                            if node__.is_some() {
                                return Err(serde::de::Error::duplicate_field("node"));
                            }
                            node__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::KeySha256 => {
                            if key_sha256__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keySha256"));
                            }
                            key_sha256__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(NodeToken {
                    node: node__.unwrap_or_default(),
                    id: id__.unwrap_or_default(),
                    key_sha256: key_sha256__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.NodeToken", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for PhaseCount {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.PhaseCount", len)?;
        if true {
            struct_ser.serialize_field("role", &self.role)?;
        }
        if true {
            let v = super::super::enrolment::v1::Phase::try_from(self.phase)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.phase)))?;
            struct_ser.serialize_field("phase", &v)?;
        }
        if true {
            struct_ser.serialize_field("count", &self.count)?;
        }
        if true {
            struct_ser.serialize_field("disconnected", &self.disconnected)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for PhaseCount {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "role",
            "phase",
            "count",
            "disconnected",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Role,
            Phase,
            Count,
            Disconnected,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "role" => Ok(GeneratedField::Role),
                            "phase" => Ok(GeneratedField::Phase),
                            "count" => Ok(GeneratedField::Count),
                            "disconnected" => Ok(GeneratedField::Disconnected),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = PhaseCount;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.PhaseCount")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<PhaseCount, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut role__ = None;
                let mut phase__ = None;
                let mut count__ = None;
                let mut disconnected__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Role => {
                            if role__.is_some() {
                                return Err(serde::de::Error::duplicate_field("role"));
                            }
                            role__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Phase => {
                            if phase__.is_some() {
                                return Err(serde::de::Error::duplicate_field("phase"));
                            }
                            phase__ = Some(map_.next_value::<super::super::enrolment::v1::Phase>()? as i32);
                        }
                        GeneratedField::Count => {
                            if count__.is_some() {
                                return Err(serde::de::Error::duplicate_field("count"));
                            }
                            count__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Disconnected => {
                            if disconnected__.is_some() {
                                return Err(serde::de::Error::duplicate_field("disconnected"));
                            }
                            disconnected__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(PhaseCount {
                    role: role__.unwrap_or_default(),
                    phase: phase__.unwrap_or_default(),
                    count: count__.unwrap_or_default(),
                    disconnected: disconnected__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.PhaseCount", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for PhaseTime {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.PhaseTime", len)?;
        if true {
            let v = super::super::enrolment::v1::Phase::try_from(self.phase)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.phase)))?;
            struct_ser.serialize_field("phase", &v)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("enteredUnixMs", ToString::to_string(&self.entered_unix_ms).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("leftUnixMs", ToString::to_string(&self.left_unix_ms).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for PhaseTime {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "phase",
            "entered_unix_ms",
            "enteredUnixMs",
            "left_unix_ms",
            "leftUnixMs",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Phase,
            EnteredUnixMs,
            LeftUnixMs,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "phase" => Ok(GeneratedField::Phase),
                            "enteredUnixMs" | "entered_unix_ms" => Ok(GeneratedField::EnteredUnixMs),
                            "leftUnixMs" | "left_unix_ms" => Ok(GeneratedField::LeftUnixMs),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = PhaseTime;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.PhaseTime")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<PhaseTime, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut phase__ = None;
                let mut entered_unix_ms__ = None;
                let mut left_unix_ms__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Phase => {
                            if phase__.is_some() {
                                return Err(serde::de::Error::duplicate_field("phase"));
                            }
                            phase__ = Some(map_.next_value::<super::super::enrolment::v1::Phase>()? as i32);
                        }
                        GeneratedField::EnteredUnixMs => {
                            if entered_unix_ms__.is_some() {
                                return Err(serde::de::Error::duplicate_field("enteredUnixMs"));
                            }
                            entered_unix_ms__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::LeftUnixMs => {
                            if left_unix_ms__.is_some() {
                                return Err(serde::de::Error::duplicate_field("leftUnixMs"));
                            }
                            left_unix_ms__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(PhaseTime {
                    phase: phase__.unwrap_or_default(),
                    entered_unix_ms: entered_unix_ms__.unwrap_or_default(),
                    left_unix_ms: left_unix_ms__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.PhaseTime", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for PkiFile {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.PkiFile", len)?;
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("content", pbjson::private::base64::encode(&self.content).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for PkiFile {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "name",
            "content",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Name,
            Content,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "name" => Ok(GeneratedField::Name),
                            "content" => Ok(GeneratedField::Content),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = PkiFile;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.PkiFile")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<PkiFile, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut name__ = None;
                let mut content__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Content => {
                            if content__.is_some() {
                                return Err(serde::de::Error::duplicate_field("content"));
                            }
                            content__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(PkiFile {
                    name: name__.unwrap_or_default(),
                    content: content__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.PkiFile", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Put {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if self.item.is_some() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Put", len)?;
        if true {
            let v = Kind::try_from(self.kind)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.kind)))?;
            struct_ser.serialize_field("kind", &v)?;
        }
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if let Some(v) = self.item.as_ref() {
            match v {
                put::Item::Node(v) => {
                    struct_ser.serialize_field("node", v)?;
                }
                put::Item::Cluster(v) => {
                    struct_ser.serialize_field("cluster", v)?;
                }
                put::Item::Token(v) => {
                    struct_ser.serialize_field("token", v)?;
                }
                put::Item::Lock(v) => {
                    struct_ser.serialize_field("lock", v)?;
                }
                put::Item::Server(v) => {
                    struct_ser.serialize_field("server", v)?;
                }
                put::Item::User(v) => {
                    struct_ser.serialize_field("user", v)?;
                }
                put::Item::Status(v) => {
                    struct_ser.serialize_field("status", v)?;
                }
            }
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Put {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "kind",
            "id",
            "node",
            "cluster",
            "token",
            "lock",
            "server",
            "user",
            "status",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Kind,
            Id,
            Node,
            Cluster,
            Token,
            Lock,
            Server,
            User,
            Status,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "kind" => Ok(GeneratedField::Kind),
                            "id" => Ok(GeneratedField::Id),
                            "node" => Ok(GeneratedField::Node),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "token" => Ok(GeneratedField::Token),
                            "lock" => Ok(GeneratedField::Lock),
                            "server" => Ok(GeneratedField::Server),
                            "user" => Ok(GeneratedField::User),
                            "status" => Ok(GeneratedField::Status),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Put;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Put")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Put, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut kind__ = None;
                let mut id__ = None;
                let mut item__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Kind => {
                            if kind__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kind"));
                            }
                            kind__ = Some(map_.next_value::<Kind>()? as i32);
                        }
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Node => {
                            if item__.is_some() {
                                return Err(serde::de::Error::duplicate_field("node"));
                            }
                            item__ = map_.next_value::<::std::option::Option<_>>()?.map(put::Item::Node)
;
                        }
                        GeneratedField::Cluster => {
                            if item__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            item__ = map_.next_value::<::std::option::Option<_>>()?.map(put::Item::Cluster)
;
                        }
                        GeneratedField::Token => {
                            if item__.is_some() {
                                return Err(serde::de::Error::duplicate_field("token"));
                            }
                            item__ = map_.next_value::<::std::option::Option<_>>()?.map(put::Item::Token)
;
                        }
                        GeneratedField::Lock => {
                            if item__.is_some() {
                                return Err(serde::de::Error::duplicate_field("lock"));
                            }
                            item__ = map_.next_value::<::std::option::Option<_>>()?.map(put::Item::Lock)
;
                        }
                        GeneratedField::Server => {
                            if item__.is_some() {
                                return Err(serde::de::Error::duplicate_field("server"));
                            }
                            item__ = map_.next_value::<::std::option::Option<_>>()?.map(put::Item::Server)
;
                        }
                        GeneratedField::User => {
                            if item__.is_some() {
                                return Err(serde::de::Error::duplicate_field("user"));
                            }
                            item__ = map_.next_value::<::std::option::Option<_>>()?.map(put::Item::User)
;
                        }
                        GeneratedField::Status => {
                            if item__.is_some() {
                                return Err(serde::de::Error::duplicate_field("status"));
                            }
                            item__ = map_.next_value::<::std::option::Option<_>>()?.map(put::Item::Status)
;
                        }
                    }
                }
                Ok(Put {
                    kind: kind__.unwrap_or_default(),
                    id: id__.unwrap_or_default(),
                    item: item__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Put", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ReleaseLockRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ReleaseLockRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("kind", &self.kind)?;
        }
        if true {
            struct_ser.serialize_field("holder", &self.holder)?;
        }
        if true {
            struct_ser.serialize_field("reason", &self.reason)?;
        }
        if true {
            struct_ser.serialize_field("dryRun", &self.dry_run)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ReleaseLockRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "cluster",
            "kind",
            "holder",
            "reason",
            "dry_run",
            "dryRun",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Cluster,
            Kind,
            Holder,
            Reason,
            DryRun,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "kind" => Ok(GeneratedField::Kind),
                            "holder" => Ok(GeneratedField::Holder),
                            "reason" => Ok(GeneratedField::Reason),
                            "dryRun" | "dry_run" => Ok(GeneratedField::DryRun),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ReleaseLockRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ReleaseLockRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ReleaseLockRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut cluster__ = None;
                let mut kind__ = None;
                let mut holder__ = None;
                let mut reason__ = None;
                let mut dry_run__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Kind => {
                            if kind__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kind"));
                            }
                            kind__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Holder => {
                            if holder__.is_some() {
                                return Err(serde::de::Error::duplicate_field("holder"));
                            }
                            holder__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Reason => {
                            if reason__.is_some() {
                                return Err(serde::de::Error::duplicate_field("reason"));
                            }
                            reason__ = Some(map_.next_value()?);
                        }
                        GeneratedField::DryRun => {
                            if dry_run__.is_some() {
                                return Err(serde::de::Error::duplicate_field("dryRun"));
                            }
                            dry_run__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ReleaseLockRequest {
                    request_id: request_id__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    kind: kind__.unwrap_or_default(),
                    holder: holder__.unwrap_or_default(),
                    reason: reason__.unwrap_or_default(),
                    dry_run: dry_run__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ReleaseLockRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ReleaseLockResponse {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ReleaseLockResponse", len)?;
        if let Some(v) = self.lock.as_ref() {
            struct_ser.serialize_field("lock", v)?;
        }
        if let Some(v) = self.etcd.as_ref() {
            struct_ser.serialize_field("etcd", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ReleaseLockResponse {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "lock",
            "etcd",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Lock,
            Etcd,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "lock" => Ok(GeneratedField::Lock),
                            "etcd" => Ok(GeneratedField::Etcd),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ReleaseLockResponse;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ReleaseLockResponse")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ReleaseLockResponse, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut lock__ = None;
                let mut etcd__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Lock => {
                            if lock__.is_some() {
                                return Err(serde::de::Error::duplicate_field("lock"));
                            }
                            lock__ = map_.next_value()?;
                        }
                        GeneratedField::Etcd => {
                            if etcd__.is_some() {
                                return Err(serde::de::Error::duplicate_field("etcd"));
                            }
                            etcd__ = map_.next_value()?;
                        }
                    }
                }
                Ok(ReleaseLockResponse {
                    lock: lock__,
                    etcd: etcd__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ReleaseLockResponse", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RemoveEtcdMemberRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RemoveEtcdMemberRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("member", &self.member)?;
        }
        if true {
            struct_ser.serialize_field("reason", &self.reason)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RemoveEtcdMemberRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "cluster",
            "member",
            "reason",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Cluster,
            Member,
            Reason,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "member" => Ok(GeneratedField::Member),
                            "reason" => Ok(GeneratedField::Reason),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RemoveEtcdMemberRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RemoveEtcdMemberRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RemoveEtcdMemberRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut cluster__ = None;
                let mut member__ = None;
                let mut reason__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Member => {
                            if member__.is_some() {
                                return Err(serde::de::Error::duplicate_field("member"));
                            }
                            member__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Reason => {
                            if reason__.is_some() {
                                return Err(serde::de::Error::duplicate_field("reason"));
                            }
                            reason__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(RemoveEtcdMemberRequest {
                    request_id: request_id__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    member: member__.unwrap_or_default(),
                    reason: reason__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RemoveEtcdMemberRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RemoveNodesRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RemoveNodesRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("nodes", &self.nodes)?;
        }
        if true {
            struct_ser.serialize_field("poweredOff", &self.powered_off)?;
        }
        if true {
            struct_ser.serialize_field("reason", &self.reason)?;
        }
        if let Some(v) = self.drain.as_ref() {
            struct_ser.serialize_field("drain", v)?;
        }
        if true {
            struct_ser.serialize_field("now", &self.now)?;
        }
        if let Some(v) = self.replacement.as_ref() {
            struct_ser.serialize_field("replacement", v)?;
        }
        if true {
            struct_ser.serialize_field("dryRun", &self.dry_run)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RemoveNodesRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "nodes",
            "powered_off",
            "poweredOff",
            "reason",
            "drain",
            "now",
            "replacement",
            "dry_run",
            "dryRun",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Nodes,
            PoweredOff,
            Reason,
            Drain,
            Now,
            Replacement,
            DryRun,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "nodes" => Ok(GeneratedField::Nodes),
                            "poweredOff" | "powered_off" => Ok(GeneratedField::PoweredOff),
                            "reason" => Ok(GeneratedField::Reason),
                            "drain" => Ok(GeneratedField::Drain),
                            "now" => Ok(GeneratedField::Now),
                            "replacement" => Ok(GeneratedField::Replacement),
                            "dryRun" | "dry_run" => Ok(GeneratedField::DryRun),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RemoveNodesRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RemoveNodesRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RemoveNodesRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut nodes__ = None;
                let mut powered_off__ = None;
                let mut reason__ = None;
                let mut drain__ = None;
                let mut now__ = None;
                let mut replacement__ = None;
                let mut dry_run__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Nodes => {
                            if nodes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodes"));
                            }
                            nodes__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PoweredOff => {
                            if powered_off__.is_some() {
                                return Err(serde::de::Error::duplicate_field("poweredOff"));
                            }
                            powered_off__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Reason => {
                            if reason__.is_some() {
                                return Err(serde::de::Error::duplicate_field("reason"));
                            }
                            reason__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Drain => {
                            if drain__.is_some() {
                                return Err(serde::de::Error::duplicate_field("drain"));
                            }
                            drain__ = map_.next_value()?;
                        }
                        GeneratedField::Now => {
                            if now__.is_some() {
                                return Err(serde::de::Error::duplicate_field("now"));
                            }
                            now__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Replacement => {
                            if replacement__.is_some() {
                                return Err(serde::de::Error::duplicate_field("replacement"));
                            }
                            replacement__ = map_.next_value()?;
                        }
                        GeneratedField::DryRun => {
                            if dry_run__.is_some() {
                                return Err(serde::de::Error::duplicate_field("dryRun"));
                            }
                            dry_run__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(RemoveNodesRequest {
                    request_id: request_id__.unwrap_or_default(),
                    nodes: nodes__.unwrap_or_default(),
                    powered_off: powered_off__.unwrap_or_default(),
                    reason: reason__.unwrap_or_default(),
                    drain: drain__,
                    now: now__.unwrap_or_default(),
                    replacement: replacement__,
                    dry_run: dry_run__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RemoveNodesRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RemoveNodesResponse {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RemoveNodesResponse", len)?;
        if true {
            struct_ser.serialize_field("steps", &self.steps)?;
        }
        if true {
            struct_ser.serialize_field("warnings", &self.warnings)?;
        }
        if true {
            struct_ser.serialize_field("members", &self.members)?;
        }
        if true {
            struct_ser.serialize_field("nodes", &self.nodes)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RemoveNodesResponse {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "steps",
            "warnings",
            "members",
            "nodes",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Steps,
            Warnings,
            Members,
            Nodes,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "steps" => Ok(GeneratedField::Steps),
                            "warnings" => Ok(GeneratedField::Warnings),
                            "members" => Ok(GeneratedField::Members),
                            "nodes" => Ok(GeneratedField::Nodes),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RemoveNodesResponse;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RemoveNodesResponse")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RemoveNodesResponse, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut steps__ = None;
                let mut warnings__ = None;
                let mut members__ = None;
                let mut nodes__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Steps => {
                            if steps__.is_some() {
                                return Err(serde::de::Error::duplicate_field("steps"));
                            }
                            steps__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Warnings => {
                            if warnings__.is_some() {
                                return Err(serde::de::Error::duplicate_field("warnings"));
                            }
                            warnings__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Members => {
                            if members__.is_some() {
                                return Err(serde::de::Error::duplicate_field("members"));
                            }
                            members__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Nodes => {
                            if nodes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodes"));
                            }
                            nodes__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(RemoveNodesResponse {
                    steps: steps__.unwrap_or_default(),
                    warnings: warnings__.unwrap_or_default(),
                    members: members__.unwrap_or_default(),
                    nodes: nodes__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RemoveNodesResponse", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RemovePendingNodesRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RemovePendingNodesRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("nodes", &self.nodes)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RemovePendingNodesRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "nodes",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Nodes,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "nodes" => Ok(GeneratedField::Nodes),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RemovePendingNodesRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RemovePendingNodesRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RemovePendingNodesRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut nodes__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Nodes => {
                            if nodes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodes"));
                            }
                            nodes__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(RemovePendingNodesRequest {
                    request_id: request_id__.unwrap_or_default(),
                    nodes: nodes__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RemovePendingNodesRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RemovePendingNodesResponse {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RemovePendingNodesResponse", len)?;
        if true {
            struct_ser.serialize_field("removed", &self.removed)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RemovePendingNodesResponse {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "removed",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Removed,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "removed" => Ok(GeneratedField::Removed),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RemovePendingNodesResponse;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RemovePendingNodesResponse")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RemovePendingNodesResponse, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut removed__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Removed => {
                            if removed__.is_some() {
                                return Err(serde::de::Error::duplicate_field("removed"));
                            }
                            removed__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(RemovePendingNodesResponse {
                    removed: removed__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RemovePendingNodesResponse", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RemoveServerRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RemoveServerRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("server", ToString::to_string(&self.server).as_str())?;
        }
        if true {
            struct_ser.serialize_field("reason", &self.reason)?;
        }
        if true {
            struct_ser.serialize_field("force", &self.force)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RemoveServerRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "server",
            "reason",
            "force",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Server,
            Reason,
            Force,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "server" => Ok(GeneratedField::Server),
                            "reason" => Ok(GeneratedField::Reason),
                            "force" => Ok(GeneratedField::Force),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RemoveServerRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RemoveServerRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RemoveServerRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut server__ = None;
                let mut reason__ = None;
                let mut force__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Server => {
                            if server__.is_some() {
                                return Err(serde::de::Error::duplicate_field("server"));
                            }
                            server__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Reason => {
                            if reason__.is_some() {
                                return Err(serde::de::Error::duplicate_field("reason"));
                            }
                            reason__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Force => {
                            if force__.is_some() {
                                return Err(serde::de::Error::duplicate_field("force"));
                            }
                            force__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(RemoveServerRequest {
                    request_id: request_id__.unwrap_or_default(),
                    server: server__.unwrap_or_default(),
                    reason: reason__.unwrap_or_default(),
                    force: force__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RemoveServerRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Removed {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Removed", len)?;
        if true {
            let v = Kind::try_from(self.kind)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.kind)))?;
            struct_ser.serialize_field("kind", &v)?;
        }
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Removed {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "kind",
            "id",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Kind,
            Id,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "kind" => Ok(GeneratedField::Kind),
                            "id" => Ok(GeneratedField::Id),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Removed;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Removed")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Removed, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut kind__ = None;
                let mut id__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Kind => {
                            if kind__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kind"));
                            }
                            kind__ = Some(map_.next_value::<Kind>()? as i32);
                        }
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Removed {
                    kind: kind__.unwrap_or_default(),
                    id: id__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Removed", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RenewCertificatesRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RenewCertificatesRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("force", &self.force)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RenewCertificatesRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "cluster",
            "force",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Cluster,
            Force,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "force" => Ok(GeneratedField::Force),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RenewCertificatesRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RenewCertificatesRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RenewCertificatesRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut cluster__ = None;
                let mut force__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Force => {
                            if force__.is_some() {
                                return Err(serde::de::Error::duplicate_field("force"));
                            }
                            force__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(RenewCertificatesRequest {
                    request_id: request_id__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    force: force__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RenewCertificatesRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RenewTokenRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RenewTokenRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("ttlSeconds", ToString::to_string(&self.ttl_seconds).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RenewTokenRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "id",
            "ttl_seconds",
            "ttlSeconds",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Id,
            TtlSeconds,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "id" => Ok(GeneratedField::Id),
                            "ttlSeconds" | "ttl_seconds" => Ok(GeneratedField::TtlSeconds),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RenewTokenRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RenewTokenRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RenewTokenRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut id__ = None;
                let mut ttl_seconds__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::TtlSeconds => {
                            if ttl_seconds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ttlSeconds"));
                            }
                            ttl_seconds__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(RenewTokenRequest {
                    request_id: request_id__.unwrap_or_default(),
                    id: id__.unwrap_or_default(),
                    ttl_seconds: ttl_seconds__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RenewTokenRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RenewUserRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RenewUserRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("csrDer", pbjson::private::base64::encode(&self.csr_der).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RenewUserRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "csr_der",
            "csrDer",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            CsrDer,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "csrDer" | "csr_der" => Ok(GeneratedField::CsrDer),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RenewUserRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RenewUserRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RenewUserRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut csr_der__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::CsrDer => {
                            if csr_der__.is_some() {
                                return Err(serde::de::Error::duplicate_field("csrDer"));
                            }
                            csr_der__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(RenewUserRequest {
                    request_id: request_id__.unwrap_or_default(),
                    csr_der: csr_der__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RenewUserRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Reset {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Reset", len)?;
        if true {
            struct_ser.serialize_field("tooOld", &self.too_old)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Reset {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "too_old",
            "tooOld",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            TooOld,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "tooOld" | "too_old" => Ok(GeneratedField::TooOld),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Reset;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Reset")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Reset, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut too_old__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::TooOld => {
                            if too_old__.is_some() {
                                return Err(serde::de::Error::duplicate_field("tooOld"));
                            }
                            too_old__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Reset {
                    too_old: too_old__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Reset", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RestoreClusterRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RestoreClusterRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("snapshot", ToString::to_string(&self.snapshot).as_str())?;
        }
        if true {
            struct_ser.serialize_field("machines", &self.machines)?;
        }
        if true {
            struct_ser.serialize_field("poweredOff", &self.powered_off)?;
        }
        if true {
            struct_ser.serialize_field("dryRun", &self.dry_run)?;
        }
        if true {
            struct_ser.serialize_field("unlessQuorum", &self.unless_quorum)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RestoreClusterRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "cluster",
            "snapshot",
            "machines",
            "powered_off",
            "poweredOff",
            "dry_run",
            "dryRun",
            "unless_quorum",
            "unlessQuorum",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Cluster,
            Snapshot,
            Machines,
            PoweredOff,
            DryRun,
            UnlessQuorum,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "snapshot" => Ok(GeneratedField::Snapshot),
                            "machines" => Ok(GeneratedField::Machines),
                            "poweredOff" | "powered_off" => Ok(GeneratedField::PoweredOff),
                            "dryRun" | "dry_run" => Ok(GeneratedField::DryRun),
                            "unlessQuorum" | "unless_quorum" => Ok(GeneratedField::UnlessQuorum),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RestoreClusterRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RestoreClusterRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RestoreClusterRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut cluster__ = None;
                let mut snapshot__ = None;
                let mut machines__ = None;
                let mut powered_off__ = None;
                let mut dry_run__ = None;
                let mut unless_quorum__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Snapshot => {
                            if snapshot__.is_some() {
                                return Err(serde::de::Error::duplicate_field("snapshot"));
                            }
                            snapshot__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Machines => {
                            if machines__.is_some() {
                                return Err(serde::de::Error::duplicate_field("machines"));
                            }
                            machines__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PoweredOff => {
                            if powered_off__.is_some() {
                                return Err(serde::de::Error::duplicate_field("poweredOff"));
                            }
                            powered_off__ = Some(map_.next_value()?);
                        }
                        GeneratedField::DryRun => {
                            if dry_run__.is_some() {
                                return Err(serde::de::Error::duplicate_field("dryRun"));
                            }
                            dry_run__ = Some(map_.next_value()?);
                        }
                        GeneratedField::UnlessQuorum => {
                            if unless_quorum__.is_some() {
                                return Err(serde::de::Error::duplicate_field("unlessQuorum"));
                            }
                            unless_quorum__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(RestoreClusterRequest {
                    request_id: request_id__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    snapshot: snapshot__.unwrap_or_default(),
                    machines: machines__.unwrap_or_default(),
                    powered_off: powered_off__.unwrap_or_default(),
                    dry_run: dry_run__.unwrap_or_default(),
                    unless_quorum: unless_quorum__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RestoreClusterRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for restore_cluster_request::Machine {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RestoreClusterRequest.Machine", len)?;
        if true {
            struct_ser.serialize_field("node", &self.node)?;
        }
        if true {
            struct_ser.serialize_field("keyFingerprint", &self.key_fingerprint)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("factsRevision", ToString::to_string(&self.facts_revision).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for restore_cluster_request::Machine {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "node",
            "key_fingerprint",
            "keyFingerprint",
            "facts_revision",
            "factsRevision",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Node,
            KeyFingerprint,
            FactsRevision,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "node" => Ok(GeneratedField::Node),
                            "keyFingerprint" | "key_fingerprint" => Ok(GeneratedField::KeyFingerprint),
                            "factsRevision" | "facts_revision" => Ok(GeneratedField::FactsRevision),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = restore_cluster_request::Machine;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RestoreClusterRequest.Machine")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<restore_cluster_request::Machine, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut node__ = None;
                let mut key_fingerprint__ = None;
                let mut facts_revision__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Node => {
                            if node__.is_some() {
                                return Err(serde::de::Error::duplicate_field("node"));
                            }
                            node__ = Some(map_.next_value()?);
                        }
                        GeneratedField::KeyFingerprint => {
                            if key_fingerprint__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keyFingerprint"));
                            }
                            key_fingerprint__ = Some(map_.next_value()?);
                        }
                        GeneratedField::FactsRevision => {
                            if facts_revision__.is_some() {
                                return Err(serde::de::Error::duplicate_field("factsRevision"));
                            }
                            facts_revision__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(restore_cluster_request::Machine {
                    node: node__.unwrap_or_default(),
                    key_fingerprint: key_fingerprint__.unwrap_or_default(),
                    facts_revision: facts_revision__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RestoreClusterRequest.Machine", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RestorePlan {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RestorePlan", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("id", ToString::to_string(&self.id).as_str())?;
        }
        if let Some(v) = self.snapshot.as_ref() {
            struct_ser.serialize_field("snapshot", v)?;
        }
        if true {
            struct_ser.serialize_field("nodeName", &self.node_name)?;
        }
        if true {
            struct_ser.serialize_field("stopped", &self.stopped)?;
        }
        if true {
            struct_ser.serialize_field("unreachable", &self.unreachable)?;
        }
        if true {
            struct_ser.serialize_field("joining", &self.joining)?;
        }
        if true {
            struct_ser.serialize_field("warnings", &self.warnings)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RestorePlan {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "id",
            "snapshot",
            "node_name",
            "nodeName",
            "stopped",
            "unreachable",
            "joining",
            "warnings",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
            Snapshot,
            NodeName,
            Stopped,
            Unreachable,
            Joining,
            Warnings,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "id" => Ok(GeneratedField::Id),
                            "snapshot" => Ok(GeneratedField::Snapshot),
                            "nodeName" | "node_name" => Ok(GeneratedField::NodeName),
                            "stopped" => Ok(GeneratedField::Stopped),
                            "unreachable" => Ok(GeneratedField::Unreachable),
                            "joining" => Ok(GeneratedField::Joining),
                            "warnings" => Ok(GeneratedField::Warnings),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RestorePlan;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RestorePlan")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RestorePlan, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut snapshot__ = None;
                let mut node_name__ = None;
                let mut stopped__ = None;
                let mut unreachable__ = None;
                let mut joining__ = None;
                let mut warnings__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Snapshot => {
                            if snapshot__.is_some() {
                                return Err(serde::de::Error::duplicate_field("snapshot"));
                            }
                            snapshot__ = map_.next_value()?;
                        }
                        GeneratedField::NodeName => {
                            if node_name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeName"));
                            }
                            node_name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Stopped => {
                            if stopped__.is_some() {
                                return Err(serde::de::Error::duplicate_field("stopped"));
                            }
                            stopped__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Unreachable => {
                            if unreachable__.is_some() {
                                return Err(serde::de::Error::duplicate_field("unreachable"));
                            }
                            unreachable__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Joining => {
                            if joining__.is_some() {
                                return Err(serde::de::Error::duplicate_field("joining"));
                            }
                            joining__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Warnings => {
                            if warnings__.is_some() {
                                return Err(serde::de::Error::duplicate_field("warnings"));
                            }
                            warnings__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(RestorePlan {
                    id: id__.unwrap_or_default(),
                    snapshot: snapshot__,
                    node_name: node_name__.unwrap_or_default(),
                    stopped: stopped__.unwrap_or_default(),
                    unreachable: unreachable__.unwrap_or_default(),
                    joining: joining__.unwrap_or_default(),
                    warnings: warnings__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RestorePlan", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RevokeTokenRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RevokeTokenRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RevokeTokenRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "id",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Id,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "id" => Ok(GeneratedField::Id),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RevokeTokenRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RevokeTokenRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RevokeTokenRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut id__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(RevokeTokenRequest {
                    request_id: request_id__.unwrap_or_default(),
                    id: id__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RevokeTokenRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RevokeUserRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RevokeUserRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if true {
            struct_ser.serialize_field("withGrants", &self.with_grants)?;
        }
        if true {
            struct_ser.serialize_field("force", &self.force)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RevokeUserRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "name",
            "with_grants",
            "withGrants",
            "force",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Name,
            WithGrants,
            Force,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "name" => Ok(GeneratedField::Name),
                            "withGrants" | "with_grants" => Ok(GeneratedField::WithGrants),
                            "force" => Ok(GeneratedField::Force),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RevokeUserRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RevokeUserRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RevokeUserRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut name__ = None;
                let mut with_grants__ = None;
                let mut force__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::WithGrants => {
                            if with_grants__.is_some() {
                                return Err(serde::de::Error::duplicate_field("withGrants"));
                            }
                            with_grants__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Force => {
                            if force__.is_some() {
                                return Err(serde::de::Error::duplicate_field("force"));
                            }
                            force__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(RevokeUserRequest {
                    request_id: request_id__.unwrap_or_default(),
                    name: name__.unwrap_or_default(),
                    with_grants: with_grants__.unwrap_or_default(),
                    force: force__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RevokeUserRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Rollout {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Rollout", len)?;
        if true {
            struct_ser.serialize_field("from", &self.from)?;
        }
        if true {
            struct_ser.serialize_field("to", &self.to)?;
        }
        if true {
            struct_ser.serialize_field("stages", &self.stages)?;
        }
        if let Some(v) = self.began.as_ref() {
            struct_ser.serialize_field("began", v)?;
        }
        if let Some(v) = self.ended.as_ref() {
            struct_ser.serialize_field("ended", v)?;
        }
        if true {
            struct_ser.serialize_field("cancelled", &self.cancelled)?;
        }
        if true {
            struct_ser.serialize_field("machines", &self.machines)?;
        }
        if true {
            struct_ser.serialize_field("machinesDone", &self.machines_done)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("generation", ToString::to_string(&self.generation).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Rollout {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "from",
            "to",
            "stages",
            "began",
            "ended",
            "cancelled",
            "machines",
            "machines_done",
            "machinesDone",
            "generation",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            From,
            To,
            Stages,
            Began,
            Ended,
            Cancelled,
            Machines,
            MachinesDone,
            Generation,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "from" => Ok(GeneratedField::From),
                            "to" => Ok(GeneratedField::To),
                            "stages" => Ok(GeneratedField::Stages),
                            "began" => Ok(GeneratedField::Began),
                            "ended" => Ok(GeneratedField::Ended),
                            "cancelled" => Ok(GeneratedField::Cancelled),
                            "machines" => Ok(GeneratedField::Machines),
                            "machinesDone" | "machines_done" => Ok(GeneratedField::MachinesDone),
                            "generation" => Ok(GeneratedField::Generation),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Rollout;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Rollout")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Rollout, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut from__ = None;
                let mut to__ = None;
                let mut stages__ = None;
                let mut began__ = None;
                let mut ended__ = None;
                let mut cancelled__ = None;
                let mut machines__ = None;
                let mut machines_done__ = None;
                let mut generation__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::From => {
                            if from__.is_some() {
                                return Err(serde::de::Error::duplicate_field("from"));
                            }
                            from__ = Some(map_.next_value()?);
                        }
                        GeneratedField::To => {
                            if to__.is_some() {
                                return Err(serde::de::Error::duplicate_field("to"));
                            }
                            to__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Stages => {
                            if stages__.is_some() {
                                return Err(serde::de::Error::duplicate_field("stages"));
                            }
                            stages__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Began => {
                            if began__.is_some() {
                                return Err(serde::de::Error::duplicate_field("began"));
                            }
                            began__ = map_.next_value()?;
                        }
                        GeneratedField::Ended => {
                            if ended__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ended"));
                            }
                            ended__ = map_.next_value()?;
                        }
                        GeneratedField::Cancelled => {
                            if cancelled__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cancelled"));
                            }
                            cancelled__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Machines => {
                            if machines__.is_some() {
                                return Err(serde::de::Error::duplicate_field("machines"));
                            }
                            machines__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::MachinesDone => {
                            if machines_done__.is_some() {
                                return Err(serde::de::Error::duplicate_field("machinesDone"));
                            }
                            machines_done__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Generation => {
                            if generation__.is_some() {
                                return Err(serde::de::Error::duplicate_field("generation"));
                            }
                            generation__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(Rollout {
                    from: from__.unwrap_or_default(),
                    to: to__.unwrap_or_default(),
                    stages: stages__.unwrap_or_default(),
                    began: began__,
                    ended: ended__,
                    cancelled: cancelled__.unwrap_or_default(),
                    machines: machines__.unwrap_or_default(),
                    machines_done: machines_done__.unwrap_or_default(),
                    generation: generation__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Rollout", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for rollout::Stage {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Rollout.Stage", len)?;
        if true {
            struct_ser.serialize_field("version", &self.version)?;
        }
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if let Some(v) = self.began.as_ref() {
            struct_ser.serialize_field("began", v)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("generation", ToString::to_string(&self.generation).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for rollout::Stage {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "version",
            "name",
            "began",
            "generation",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Version,
            Name,
            Began,
            Generation,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "version" => Ok(GeneratedField::Version),
                            "name" => Ok(GeneratedField::Name),
                            "began" => Ok(GeneratedField::Began),
                            "generation" => Ok(GeneratedField::Generation),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = rollout::Stage;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Rollout.Stage")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<rollout::Stage, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut version__ = None;
                let mut name__ = None;
                let mut began__ = None;
                let mut generation__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Version => {
                            if version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("version"));
                            }
                            version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Began => {
                            if began__.is_some() {
                                return Err(serde::de::Error::duplicate_field("began"));
                            }
                            began__ = map_.next_value()?;
                        }
                        GeneratedField::Generation => {
                            if generation__.is_some() {
                                return Err(serde::de::Error::duplicate_field("generation"));
                            }
                            generation__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(rollout::Stage {
                    version: version__.unwrap_or_default(),
                    name: name__.unwrap_or_default(),
                    began: began__,
                    generation: generation__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Rollout.Stage", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RolloutOptions {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RolloutOptions", len)?;
        if true {
            struct_ser.serialize_field("now", &self.now)?;
        }
        if true {
            struct_ser.serialize_field("noSnapshot", &self.no_snapshot)?;
        }
        if true {
            struct_ser.serialize_field("overwriteDrift", &self.overwrite_drift)?;
        }
        if true {
            struct_ser.serialize_field("allowUnknownVersion", &self.allow_unknown_version)?;
        }
        if let Some(v) = self.drain.as_ref() {
            struct_ser.serialize_field("drain", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RolloutOptions {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "now",
            "no_snapshot",
            "noSnapshot",
            "overwrite_drift",
            "overwriteDrift",
            "allow_unknown_version",
            "allowUnknownVersion",
            "drain",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Now,
            NoSnapshot,
            OverwriteDrift,
            AllowUnknownVersion,
            Drain,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "now" => Ok(GeneratedField::Now),
                            "noSnapshot" | "no_snapshot" => Ok(GeneratedField::NoSnapshot),
                            "overwriteDrift" | "overwrite_drift" => Ok(GeneratedField::OverwriteDrift),
                            "allowUnknownVersion" | "allow_unknown_version" => Ok(GeneratedField::AllowUnknownVersion),
                            "drain" => Ok(GeneratedField::Drain),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RolloutOptions;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RolloutOptions")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RolloutOptions, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut now__ = None;
                let mut no_snapshot__ = None;
                let mut overwrite_drift__ = None;
                let mut allow_unknown_version__ = None;
                let mut drain__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Now => {
                            if now__.is_some() {
                                return Err(serde::de::Error::duplicate_field("now"));
                            }
                            now__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NoSnapshot => {
                            if no_snapshot__.is_some() {
                                return Err(serde::de::Error::duplicate_field("noSnapshot"));
                            }
                            no_snapshot__ = Some(map_.next_value()?);
                        }
                        GeneratedField::OverwriteDrift => {
                            if overwrite_drift__.is_some() {
                                return Err(serde::de::Error::duplicate_field("overwriteDrift"));
                            }
                            overwrite_drift__ = Some(map_.next_value()?);
                        }
                        GeneratedField::AllowUnknownVersion => {
                            if allow_unknown_version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("allowUnknownVersion"));
                            }
                            allow_unknown_version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Drain => {
                            if drain__.is_some() {
                                return Err(serde::de::Error::duplicate_field("drain"));
                            }
                            drain__ = map_.next_value()?;
                        }
                    }
                }
                Ok(RolloutOptions {
                    now: now__.unwrap_or_default(),
                    no_snapshot: no_snapshot__.unwrap_or_default(),
                    overwrite_drift: overwrite_drift__.unwrap_or_default(),
                    allow_unknown_version: allow_unknown_version__.unwrap_or_default(),
                    drain: drain__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RolloutOptions", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RolloutPlan {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RolloutPlan", len)?;
        if true {
            struct_ser.serialize_field("from", &self.from)?;
        }
        if true {
            struct_ser.serialize_field("to", &self.to)?;
        }
        if true {
            struct_ser.serialize_field("controlPlanes", &self.control_planes)?;
        }
        if true {
            struct_ser.serialize_field("workers", &self.workers)?;
        }
        if true {
            struct_ser.serialize_field("steps", &self.steps)?;
        }
        if true {
            struct_ser.serialize_field("seconds", &self.seconds)?;
        }
        if true {
            struct_ser.serialize_field("warnings", &self.warnings)?;
        }
        if true {
            struct_ser.serialize_field("blockers", &self.blockers)?;
        }
        if true {
            struct_ser.serialize_field("keep", &self.keep)?;
        }
        if true {
            struct_ser.serialize_field("disruptive", &self.disruptive)?;
        }
        if true {
            struct_ser.serialize_field("unchanged", &self.unchanged)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RolloutPlan {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "from",
            "to",
            "control_planes",
            "controlPlanes",
            "workers",
            "steps",
            "seconds",
            "warnings",
            "blockers",
            "keep",
            "disruptive",
            "unchanged",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            From,
            To,
            ControlPlanes,
            Workers,
            Steps,
            Seconds,
            Warnings,
            Blockers,
            Keep,
            Disruptive,
            Unchanged,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "from" => Ok(GeneratedField::From),
                            "to" => Ok(GeneratedField::To),
                            "controlPlanes" | "control_planes" => Ok(GeneratedField::ControlPlanes),
                            "workers" => Ok(GeneratedField::Workers),
                            "steps" => Ok(GeneratedField::Steps),
                            "seconds" => Ok(GeneratedField::Seconds),
                            "warnings" => Ok(GeneratedField::Warnings),
                            "blockers" => Ok(GeneratedField::Blockers),
                            "keep" => Ok(GeneratedField::Keep),
                            "disruptive" => Ok(GeneratedField::Disruptive),
                            "unchanged" => Ok(GeneratedField::Unchanged),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RolloutPlan;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RolloutPlan")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RolloutPlan, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut from__ = None;
                let mut to__ = None;
                let mut control_planes__ = None;
                let mut workers__ = None;
                let mut steps__ = None;
                let mut seconds__ = None;
                let mut warnings__ = None;
                let mut blockers__ = None;
                let mut keep__ = None;
                let mut disruptive__ = None;
                let mut unchanged__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::From => {
                            if from__.is_some() {
                                return Err(serde::de::Error::duplicate_field("from"));
                            }
                            from__ = Some(map_.next_value()?);
                        }
                        GeneratedField::To => {
                            if to__.is_some() {
                                return Err(serde::de::Error::duplicate_field("to"));
                            }
                            to__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ControlPlanes => {
                            if control_planes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("controlPlanes"));
                            }
                            control_planes__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Workers => {
                            if workers__.is_some() {
                                return Err(serde::de::Error::duplicate_field("workers"));
                            }
                            workers__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Steps => {
                            if steps__.is_some() {
                                return Err(serde::de::Error::duplicate_field("steps"));
                            }
                            steps__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Seconds => {
                            if seconds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("seconds"));
                            }
                            seconds__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Warnings => {
                            if warnings__.is_some() {
                                return Err(serde::de::Error::duplicate_field("warnings"));
                            }
                            warnings__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Blockers => {
                            if blockers__.is_some() {
                                return Err(serde::de::Error::duplicate_field("blockers"));
                            }
                            blockers__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Keep => {
                            if keep__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keep"));
                            }
                            keep__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Disruptive => {
                            if disruptive__.is_some() {
                                return Err(serde::de::Error::duplicate_field("disruptive"));
                            }
                            disruptive__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Unchanged => {
                            if unchanged__.is_some() {
                                return Err(serde::de::Error::duplicate_field("unchanged"));
                            }
                            unchanged__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(RolloutPlan {
                    from: from__.unwrap_or_default(),
                    to: to__.unwrap_or_default(),
                    control_planes: control_planes__.unwrap_or_default(),
                    workers: workers__.unwrap_or_default(),
                    steps: steps__.unwrap_or_default(),
                    seconds: seconds__.unwrap_or_default(),
                    warnings: warnings__.unwrap_or_default(),
                    blockers: blockers__.unwrap_or_default(),
                    keep: keep__.unwrap_or_default(),
                    disruptive: disruptive__.unwrap_or_default(),
                    unchanged: unchanged__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RolloutPlan", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for rollout_plan::Step {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RolloutPlan.Step", len)?;
        if true {
            struct_ser.serialize_field("version", &self.version)?;
        }
        if true {
            struct_ser.serialize_field("text", &self.text)?;
        }
        if true {
            struct_ser.serialize_field("seconds", &self.seconds)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for rollout_plan::Step {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "version",
            "text",
            "seconds",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Version,
            Text,
            Seconds,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "version" => Ok(GeneratedField::Version),
                            "text" => Ok(GeneratedField::Text),
                            "seconds" => Ok(GeneratedField::Seconds),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = rollout_plan::Step;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RolloutPlan.Step")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<rollout_plan::Step, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut version__ = None;
                let mut text__ = None;
                let mut seconds__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Version => {
                            if version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("version"));
                            }
                            version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Text => {
                            if text__.is_some() {
                                return Err(serde::de::Error::duplicate_field("text"));
                            }
                            text__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Seconds => {
                            if seconds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("seconds"));
                            }
                            seconds__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(rollout_plan::Step {
                    version: version__.unwrap_or_default(),
                    text: text__.unwrap_or_default(),
                    seconds: seconds__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RolloutPlan.Step", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RotateCaRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RotateCaRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RotateCaRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RotateCaRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RotateCaRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RotateCaRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(RotateCaRequest {
                    request_id: request_id__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RotateCaRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RotateDataKeyRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RotateDataKeyRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RotateDataKeyRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RotateDataKeyRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RotateDataKeyRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RotateDataKeyRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(RotateDataKeyRequest {
                    request_id: request_id__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RotateDataKeyRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RunScheduledBackupRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.RunScheduledBackupRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RunScheduledBackupRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RunScheduledBackupRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.RunScheduledBackupRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RunScheduledBackupRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(RunScheduledBackupRequest {
                    request_id: request_id__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.RunScheduledBackupRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for SafetyPause {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.SafetyPause", len)?;
        if true {
            struct_ser.serialize_field("reason", &self.reason)?;
        }
        if true {
            struct_ser.serialize_field("message", &self.message)?;
        }
        if true {
            struct_ser.serialize_field("next", &self.next)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for SafetyPause {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "reason",
            "message",
            "next",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Reason,
            Message,
            Next,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "reason" => Ok(GeneratedField::Reason),
                            "message" => Ok(GeneratedField::Message),
                            "next" => Ok(GeneratedField::Next),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = SafetyPause;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.SafetyPause")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<SafetyPause, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut reason__ = None;
                let mut message__ = None;
                let mut next__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Reason => {
                            if reason__.is_some() {
                                return Err(serde::de::Error::duplicate_field("reason"));
                            }
                            reason__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Message => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("message"));
                            }
                            message__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Next => {
                            if next__.is_some() {
                                return Err(serde::de::Error::duplicate_field("next"));
                            }
                            next__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(SafetyPause {
                    reason: reason__.unwrap_or_default(),
                    message: message__.unwrap_or_default(),
                    next: next__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.SafetyPause", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ScheduledBackups {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ScheduledBackups", len)?;
        if let Some(v) = self.last.as_ref() {
            struct_ser.serialize_field("last", v)?;
        }
        if true {
            struct_ser.serialize_field("error", &self.error)?;
        }
        if true {
            struct_ser.serialize_field("overdue", &self.overdue)?;
        }
        if true {
            struct_ser.serialize_field("unconfiguredServers", &self.unconfigured_servers.iter().map(ToString::to_string).collect::<Vec<_>>())?;
        }
        if true {
            struct_ser.serialize_field("settingsDiffer", &self.settings_differ)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ScheduledBackups {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "last",
            "error",
            "overdue",
            "unconfigured_servers",
            "unconfiguredServers",
            "settings_differ",
            "settingsDiffer",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Last,
            Error,
            Overdue,
            UnconfiguredServers,
            SettingsDiffer,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "last" => Ok(GeneratedField::Last),
                            "error" => Ok(GeneratedField::Error),
                            "overdue" => Ok(GeneratedField::Overdue),
                            "unconfiguredServers" | "unconfigured_servers" => Ok(GeneratedField::UnconfiguredServers),
                            "settingsDiffer" | "settings_differ" => Ok(GeneratedField::SettingsDiffer),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ScheduledBackups;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ScheduledBackups")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ScheduledBackups, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut last__ = None;
                let mut error__ = None;
                let mut overdue__ = None;
                let mut unconfigured_servers__ = None;
                let mut settings_differ__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Last => {
                            if last__.is_some() {
                                return Err(serde::de::Error::duplicate_field("last"));
                            }
                            last__ = map_.next_value()?;
                        }
                        GeneratedField::Error => {
                            if error__.is_some() {
                                return Err(serde::de::Error::duplicate_field("error"));
                            }
                            error__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Overdue => {
                            if overdue__.is_some() {
                                return Err(serde::de::Error::duplicate_field("overdue"));
                            }
                            overdue__ = Some(map_.next_value()?);
                        }
                        GeneratedField::UnconfiguredServers => {
                            if unconfigured_servers__.is_some() {
                                return Err(serde::de::Error::duplicate_field("unconfiguredServers"));
                            }
                            unconfigured_servers__ = 
                                Some(map_.next_value::<Vec<::pbjson::private::NumberDeserialize<_>>>()?
                                    .into_iter().map(|x| x.0).collect())
                            ;
                        }
                        GeneratedField::SettingsDiffer => {
                            if settings_differ__.is_some() {
                                return Err(serde::de::Error::duplicate_field("settingsDiffer"));
                            }
                            settings_differ__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ScheduledBackups {
                    last: last__,
                    error: error__.unwrap_or_default(),
                    overdue: overdue__.unwrap_or_default(),
                    unconfigured_servers: unconfigured_servers__.unwrap_or_default(),
                    settings_differ: settings_differ__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ScheduledBackups", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Seal {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Seal", len)?;
        if true {
            struct_ser.serialize_field("dataKey", &self.data_key)?;
        }
        if true {
            struct_ser.serialize_field("dataKeys", &self.data_keys)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Seal {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "data_key",
            "dataKey",
            "data_keys",
            "dataKeys",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            DataKey,
            DataKeys,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "dataKey" | "data_key" => Ok(GeneratedField::DataKey),
                            "dataKeys" | "data_keys" => Ok(GeneratedField::DataKeys),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Seal;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Seal")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Seal, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut data_key__ = None;
                let mut data_keys__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::DataKey => {
                            if data_key__.is_some() {
                                return Err(serde::de::Error::duplicate_field("dataKey"));
                            }
                            data_key__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::DataKeys => {
                            if data_keys__.is_some() {
                                return Err(serde::de::Error::duplicate_field("dataKeys"));
                            }
                            data_keys__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Seal {
                    data_key: data_key__.unwrap_or_default(),
                    data_keys: data_keys__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Seal", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Server {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Server", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("id", ToString::to_string(&self.id).as_str())?;
        }
        if true {
            struct_ser.serialize_field("address", &self.address)?;
        }
        if true {
            let v = server::State::try_from(self.state)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.state)))?;
            struct_ser.serialize_field("state", &v)?;
        }
        if true {
            struct_ser.serialize_field("message", &self.message)?;
        }
        if true {
            struct_ser.serialize_field("role", &self.role)?;
        }
        if true {
            struct_ser.serialize_field("wanted", &self.wanted)?;
        }
        if let Some(v) = self.term.as_ref() {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("term", ToString::to_string(&v).as_str())?;
        }
        if let Some(v) = self.index.as_ref() {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("index", ToString::to_string(&v).as_str())?;
        }
        if let Some(v) = self.lag_entries.as_ref() {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("lagEntries", ToString::to_string(&v).as_str())?;
        }
        if let Some(v) = self.last_contact_age_ms.as_ref() {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("lastContactAgeMs", ToString::to_string(&v).as_str())?;
        }
        if true {
            struct_ser.serialize_field("version", &self.version)?;
        }
        if true {
            struct_ser.serialize_field("keyFingerprint", &self.key_fingerprint)?;
        }
        if true {
            struct_ser.serialize_field("hasDataKeys", &self.has_data_keys)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("generation", ToString::to_string(&self.generation).as_str())?;
        }
        if true {
            struct_ser.serialize_field("requestedFrom", &self.requested_from)?;
        }
        if let Some(v) = self.requested.as_ref() {
            struct_ser.serialize_field("requested", v)?;
        }
        if let Some(v) = self.seen.as_ref() {
            struct_ser.serialize_field("seen", v)?;
        }
        if let Some(v) = self.since.as_ref() {
            struct_ser.serialize_field("since", v)?;
        }
        if let Some(v) = self.certificate_not_after.as_ref() {
            struct_ser.serialize_field("certificateNotAfter", v)?;
        }
        if true {
            struct_ser.serialize_field("enrolmentUrls", &self.enrolment_urls)?;
        }
        if true {
            struct_ser.serialize_field("nodeUrls", &self.node_urls)?;
        }
        if true {
            struct_ser.serialize_field("userUrls", &self.user_urls)?;
        }
        if true {
            struct_ser.serialize_field("next", &self.next)?;
        }
        if let Some(v) = self.clock_offset_ms.as_ref() {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("clockOffsetMs", ToString::to_string(&v).as_str())?;
        }
        if true {
            struct_ser.serialize_field("maxStateVersion", &self.max_state_version)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Server {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "id",
            "address",
            "state",
            "message",
            "role",
            "wanted",
            "term",
            "index",
            "lag_entries",
            "lagEntries",
            "last_contact_age_ms",
            "lastContactAgeMs",
            "version",
            "key_fingerprint",
            "keyFingerprint",
            "has_data_keys",
            "hasDataKeys",
            "generation",
            "requested_from",
            "requestedFrom",
            "requested",
            "seen",
            "since",
            "certificate_not_after",
            "certificateNotAfter",
            "enrolment_urls",
            "enrolmentUrls",
            "node_urls",
            "nodeUrls",
            "user_urls",
            "userUrls",
            "next",
            "clock_offset_ms",
            "clockOffsetMs",
            "max_state_version",
            "maxStateVersion",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
            Address,
            State,
            Message,
            Role,
            Wanted,
            Term,
            Index,
            LagEntries,
            LastContactAgeMs,
            Version,
            KeyFingerprint,
            HasDataKeys,
            Generation,
            RequestedFrom,
            Requested,
            Seen,
            Since,
            CertificateNotAfter,
            EnrolmentUrls,
            NodeUrls,
            UserUrls,
            Next,
            ClockOffsetMs,
            MaxStateVersion,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "id" => Ok(GeneratedField::Id),
                            "address" => Ok(GeneratedField::Address),
                            "state" => Ok(GeneratedField::State),
                            "message" => Ok(GeneratedField::Message),
                            "role" => Ok(GeneratedField::Role),
                            "wanted" => Ok(GeneratedField::Wanted),
                            "term" => Ok(GeneratedField::Term),
                            "index" => Ok(GeneratedField::Index),
                            "lagEntries" | "lag_entries" => Ok(GeneratedField::LagEntries),
                            "lastContactAgeMs" | "last_contact_age_ms" => Ok(GeneratedField::LastContactAgeMs),
                            "version" => Ok(GeneratedField::Version),
                            "keyFingerprint" | "key_fingerprint" => Ok(GeneratedField::KeyFingerprint),
                            "hasDataKeys" | "has_data_keys" => Ok(GeneratedField::HasDataKeys),
                            "generation" => Ok(GeneratedField::Generation),
                            "requestedFrom" | "requested_from" => Ok(GeneratedField::RequestedFrom),
                            "requested" => Ok(GeneratedField::Requested),
                            "seen" => Ok(GeneratedField::Seen),
                            "since" => Ok(GeneratedField::Since),
                            "certificateNotAfter" | "certificate_not_after" => Ok(GeneratedField::CertificateNotAfter),
                            "enrolmentUrls" | "enrolment_urls" => Ok(GeneratedField::EnrolmentUrls),
                            "nodeUrls" | "node_urls" => Ok(GeneratedField::NodeUrls),
                            "userUrls" | "user_urls" => Ok(GeneratedField::UserUrls),
                            "next" => Ok(GeneratedField::Next),
                            "clockOffsetMs" | "clock_offset_ms" => Ok(GeneratedField::ClockOffsetMs),
                            "maxStateVersion" | "max_state_version" => Ok(GeneratedField::MaxStateVersion),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Server;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Server")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Server, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut address__ = None;
                let mut state__ = None;
                let mut message__ = None;
                let mut role__ = None;
                let mut wanted__ = None;
                let mut term__ = None;
                let mut index__ = None;
                let mut lag_entries__ = None;
                let mut last_contact_age_ms__ = None;
                let mut version__ = None;
                let mut key_fingerprint__ = None;
                let mut has_data_keys__ = None;
                let mut generation__ = None;
                let mut requested_from__ = None;
                let mut requested__ = None;
                let mut seen__ = None;
                let mut since__ = None;
                let mut certificate_not_after__ = None;
                let mut enrolment_urls__ = None;
                let mut node_urls__ = None;
                let mut user_urls__ = None;
                let mut next__ = None;
                let mut clock_offset_ms__ = None;
                let mut max_state_version__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Address => {
                            if address__.is_some() {
                                return Err(serde::de::Error::duplicate_field("address"));
                            }
                            address__ = Some(map_.next_value()?);
                        }
                        GeneratedField::State => {
                            if state__.is_some() {
                                return Err(serde::de::Error::duplicate_field("state"));
                            }
                            state__ = Some(map_.next_value::<server::State>()? as i32);
                        }
                        GeneratedField::Message => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("message"));
                            }
                            message__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Role => {
                            if role__.is_some() {
                                return Err(serde::de::Error::duplicate_field("role"));
                            }
                            role__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Wanted => {
                            if wanted__.is_some() {
                                return Err(serde::de::Error::duplicate_field("wanted"));
                            }
                            wanted__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Term => {
                            if term__.is_some() {
                                return Err(serde::de::Error::duplicate_field("term"));
                            }
                            term__ = 
                                map_.next_value::<::std::option::Option<::pbjson::private::NumberDeserialize<_>>>()?.map(|x| x.0)
                            ;
                        }
                        GeneratedField::Index => {
                            if index__.is_some() {
                                return Err(serde::de::Error::duplicate_field("index"));
                            }
                            index__ = 
                                map_.next_value::<::std::option::Option<::pbjson::private::NumberDeserialize<_>>>()?.map(|x| x.0)
                            ;
                        }
                        GeneratedField::LagEntries => {
                            if lag_entries__.is_some() {
                                return Err(serde::de::Error::duplicate_field("lagEntries"));
                            }
                            lag_entries__ = 
                                map_.next_value::<::std::option::Option<::pbjson::private::NumberDeserialize<_>>>()?.map(|x| x.0)
                            ;
                        }
                        GeneratedField::LastContactAgeMs => {
                            if last_contact_age_ms__.is_some() {
                                return Err(serde::de::Error::duplicate_field("lastContactAgeMs"));
                            }
                            last_contact_age_ms__ = 
                                map_.next_value::<::std::option::Option<::pbjson::private::NumberDeserialize<_>>>()?.map(|x| x.0)
                            ;
                        }
                        GeneratedField::Version => {
                            if version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("version"));
                            }
                            version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::KeyFingerprint => {
                            if key_fingerprint__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keyFingerprint"));
                            }
                            key_fingerprint__ = Some(map_.next_value()?);
                        }
                        GeneratedField::HasDataKeys => {
                            if has_data_keys__.is_some() {
                                return Err(serde::de::Error::duplicate_field("hasDataKeys"));
                            }
                            has_data_keys__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Generation => {
                            if generation__.is_some() {
                                return Err(serde::de::Error::duplicate_field("generation"));
                            }
                            generation__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::RequestedFrom => {
                            if requested_from__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestedFrom"));
                            }
                            requested_from__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Requested => {
                            if requested__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requested"));
                            }
                            requested__ = map_.next_value()?;
                        }
                        GeneratedField::Seen => {
                            if seen__.is_some() {
                                return Err(serde::de::Error::duplicate_field("seen"));
                            }
                            seen__ = map_.next_value()?;
                        }
                        GeneratedField::Since => {
                            if since__.is_some() {
                                return Err(serde::de::Error::duplicate_field("since"));
                            }
                            since__ = map_.next_value()?;
                        }
                        GeneratedField::CertificateNotAfter => {
                            if certificate_not_after__.is_some() {
                                return Err(serde::de::Error::duplicate_field("certificateNotAfter"));
                            }
                            certificate_not_after__ = map_.next_value()?;
                        }
                        GeneratedField::EnrolmentUrls => {
                            if enrolment_urls__.is_some() {
                                return Err(serde::de::Error::duplicate_field("enrolmentUrls"));
                            }
                            enrolment_urls__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NodeUrls => {
                            if node_urls__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeUrls"));
                            }
                            node_urls__ = Some(map_.next_value()?);
                        }
                        GeneratedField::UserUrls => {
                            if user_urls__.is_some() {
                                return Err(serde::de::Error::duplicate_field("userUrls"));
                            }
                            user_urls__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Next => {
                            if next__.is_some() {
                                return Err(serde::de::Error::duplicate_field("next"));
                            }
                            next__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ClockOffsetMs => {
                            if clock_offset_ms__.is_some() {
                                return Err(serde::de::Error::duplicate_field("clockOffsetMs"));
                            }
                            clock_offset_ms__ = 
                                map_.next_value::<::std::option::Option<::pbjson::private::NumberDeserialize<_>>>()?.map(|x| x.0)
                            ;
                        }
                        GeneratedField::MaxStateVersion => {
                            if max_state_version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("maxStateVersion"));
                            }
                            max_state_version__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(Server {
                    id: id__.unwrap_or_default(),
                    address: address__.unwrap_or_default(),
                    state: state__.unwrap_or_default(),
                    message: message__.unwrap_or_default(),
                    role: role__.unwrap_or_default(),
                    wanted: wanted__.unwrap_or_default(),
                    term: term__,
                    index: index__,
                    lag_entries: lag_entries__,
                    last_contact_age_ms: last_contact_age_ms__,
                    version: version__.unwrap_or_default(),
                    key_fingerprint: key_fingerprint__.unwrap_or_default(),
                    has_data_keys: has_data_keys__.unwrap_or_default(),
                    generation: generation__.unwrap_or_default(),
                    requested_from: requested_from__.unwrap_or_default(),
                    requested: requested__,
                    seen: seen__,
                    since: since__,
                    certificate_not_after: certificate_not_after__,
                    enrolment_urls: enrolment_urls__.unwrap_or_default(),
                    node_urls: node_urls__.unwrap_or_default(),
                    user_urls: user_urls__.unwrap_or_default(),
                    next: next__.unwrap_or_default(),
                    clock_offset_ms: clock_offset_ms__,
                    max_state_version: max_state_version__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Server", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for server::State {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unspecified => "Unspecified",
            Self::Pending => "Pending",
            Self::Approved => "Approved",
            Self::Learner => "Learner",
            Self::Promoting => "Promoting",
            Self::Follower => "Follower",
            Self::Candidate => "Candidate",
            Self::Leader => "Leader",
            Self::Unreachable => "Unreachable",
            Self::Removing => "Removing",
            Self::Removed => "Removed",
            Self::Unknown => "Unknown",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for server::State {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "Unspecified",
            "Pending",
            "Approved",
            "Learner",
            "Promoting",
            "Follower",
            "Candidate",
            "Leader",
            "Unreachable",
            "Removing",
            "Removed",
            "Unknown",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = server::State;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "Unspecified" => Ok(server::State::Unspecified),
                    "Pending" => Ok(server::State::Pending),
                    "Approved" => Ok(server::State::Approved),
                    "Learner" => Ok(server::State::Learner),
                    "Promoting" => Ok(server::State::Promoting),
                    "Follower" => Ok(server::State::Follower),
                    "Candidate" => Ok(server::State::Candidate),
                    "Leader" => Ok(server::State::Leader),
                    "Unreachable" => Ok(server::State::Unreachable),
                    "Removing" => Ok(server::State::Removing),
                    "Removed" => Ok(server::State::Removed),
                    "Unknown" => Ok(server::State::Unknown),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for ServerList {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ServerList", len)?;
        if true {
            struct_ser.serialize_field("items", &self.items)?;
        }
        if true {
            struct_ser.serialize_field("stale", &self.stale)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("answeredBy", ToString::to_string(&self.answered_by).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("leaderId", ToString::to_string(&self.leader_id).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("raftTerm", ToString::to_string(&self.raft_term).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("appliedIndex", ToString::to_string(&self.applied_index).as_str())?;
        }
        if true {
            struct_ser.serialize_field("stateVersion", &self.state_version)?;
        }
        if true {
            struct_ser.serialize_field("upgrade", &self.upgrade)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ServerList {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "items",
            "stale",
            "answered_by",
            "answeredBy",
            "leader_id",
            "leaderId",
            "raft_term",
            "raftTerm",
            "applied_index",
            "appliedIndex",
            "state_version",
            "stateVersion",
            "upgrade",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Items,
            Stale,
            AnsweredBy,
            LeaderId,
            RaftTerm,
            AppliedIndex,
            StateVersion,
            Upgrade,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "items" => Ok(GeneratedField::Items),
                            "stale" => Ok(GeneratedField::Stale),
                            "answeredBy" | "answered_by" => Ok(GeneratedField::AnsweredBy),
                            "leaderId" | "leader_id" => Ok(GeneratedField::LeaderId),
                            "raftTerm" | "raft_term" => Ok(GeneratedField::RaftTerm),
                            "appliedIndex" | "applied_index" => Ok(GeneratedField::AppliedIndex),
                            "stateVersion" | "state_version" => Ok(GeneratedField::StateVersion),
                            "upgrade" => Ok(GeneratedField::Upgrade),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ServerList;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ServerList")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ServerList, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut items__ = None;
                let mut stale__ = None;
                let mut answered_by__ = None;
                let mut leader_id__ = None;
                let mut raft_term__ = None;
                let mut applied_index__ = None;
                let mut state_version__ = None;
                let mut upgrade__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Items => {
                            if items__.is_some() {
                                return Err(serde::de::Error::duplicate_field("items"));
                            }
                            items__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Stale => {
                            if stale__.is_some() {
                                return Err(serde::de::Error::duplicate_field("stale"));
                            }
                            stale__ = Some(map_.next_value()?);
                        }
                        GeneratedField::AnsweredBy => {
                            if answered_by__.is_some() {
                                return Err(serde::de::Error::duplicate_field("answeredBy"));
                            }
                            answered_by__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::LeaderId => {
                            if leader_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("leaderId"));
                            }
                            leader_id__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::RaftTerm => {
                            if raft_term__.is_some() {
                                return Err(serde::de::Error::duplicate_field("raftTerm"));
                            }
                            raft_term__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::AppliedIndex => {
                            if applied_index__.is_some() {
                                return Err(serde::de::Error::duplicate_field("appliedIndex"));
                            }
                            applied_index__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::StateVersion => {
                            if state_version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("stateVersion"));
                            }
                            state_version__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Upgrade => {
                            if upgrade__.is_some() {
                                return Err(serde::de::Error::duplicate_field("upgrade"));
                            }
                            upgrade__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ServerList {
                    items: items__.unwrap_or_default(),
                    stale: stale__.unwrap_or_default(),
                    answered_by: answered_by__.unwrap_or_default(),
                    leader_id: leader_id__.unwrap_or_default(),
                    raft_term: raft_term__.unwrap_or_default(),
                    applied_index: applied_index__.unwrap_or_default(),
                    state_version: state_version__.unwrap_or_default(),
                    upgrade: upgrade__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ServerList", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ServerRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.ServerRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("server", ToString::to_string(&self.server).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ServerRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "server",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Server,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "server" => Ok(GeneratedField::Server),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ServerRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.ServerRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ServerRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut server__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Server => {
                            if server__.is_some() {
                                return Err(serde::de::Error::duplicate_field("server"));
                            }
                            server__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(ServerRequest {
                    request_id: request_id__.unwrap_or_default(),
                    server: server__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.ServerRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for SetClusterCredentialsRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.SetClusterCredentialsRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("kubeconfig", &self.kubeconfig)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for SetClusterCredentialsRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "cluster",
            "kubeconfig",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Cluster,
            Kubeconfig,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "kubeconfig" => Ok(GeneratedField::Kubeconfig),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = SetClusterCredentialsRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.SetClusterCredentialsRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<SetClusterCredentialsRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut cluster__ = None;
                let mut kubeconfig__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Kubeconfig => {
                            if kubeconfig__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kubeconfig"));
                            }
                            kubeconfig__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(SetClusterCredentialsRequest {
                    request_id: request_id__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    kubeconfig: kubeconfig__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.SetClusterCredentialsRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Status {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Status", len)?;
        if true {
            struct_ser.serialize_field("fleet", &self.fleet)?;
        }
        if true {
            struct_ser.serialize_field("version", &self.version)?;
        }
        if true {
            struct_ser.serialize_field("sealed", &self.sealed)?;
        }
        if true {
            struct_ser.serialize_field("sealReason", &self.seal_reason)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("serverId", ToString::to_string(&self.server_id).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("leaderId", ToString::to_string(&self.leader_id).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("raftTerm", ToString::to_string(&self.raft_term).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("appliedIndex", ToString::to_string(&self.applied_index).as_str())?;
        }
        if true {
            struct_ser.serialize_field("rootPin", &self.root_pin)?;
        }
        if let Some(v) = self.server_time.as_ref() {
            struct_ser.serialize_field("serverTime", v)?;
        }
        if true {
            struct_ser.serialize_field("nodes", &self.nodes)?;
        }
        if true {
            struct_ser.serialize_field("connectedAgents", &self.connected_agents)?;
        }
        if true {
            struct_ser.serialize_field("tokensLive", &self.tokens_live)?;
        }
        if true {
            struct_ser.serialize_field("certificates", &self.certificates)?;
        }
        if true {
            struct_ser.serialize_field("enrolmentUrls", &self.enrolment_urls)?;
        }
        if true {
            struct_ser.serialize_field("servers", &self.servers)?;
        }
        if true {
            struct_ser.serialize_field("rootCertificate", &self.root_certificate)?;
        }
        if true {
            struct_ser.serialize_field("stale", &self.stale)?;
        }
        if true {
            struct_ser.serialize_field("bootUrls", &self.boot_urls)?;
        }
        if let Some(v) = self.boot.as_ref() {
            struct_ser.serialize_field("boot", v)?;
        }
        if true {
            struct_ser.serialize_field("stateVersion", &self.state_version)?;
        }
        if true {
            struct_ser.serialize_field("upgrade", &self.upgrade)?;
        }
        if true {
            let v = UserRole::try_from(self.role)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.role)))?;
            struct_ser.serialize_field("role", &v)?;
        }
        if true {
            struct_ser.serialize_field("rollback", &self.rollback)?;
        }
        if true {
            struct_ser.serialize_field("fullNetworks", &self.full_networks)?;
        }
        if let Some(v) = self.backups.as_ref() {
            struct_ser.serialize_field("backups", v)?;
        }
        if true {
            struct_ser.serialize_field("userClusters", &self.user_clusters)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Status {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "fleet",
            "version",
            "sealed",
            "seal_reason",
            "sealReason",
            "server_id",
            "serverId",
            "leader_id",
            "leaderId",
            "raft_term",
            "raftTerm",
            "applied_index",
            "appliedIndex",
            "root_pin",
            "rootPin",
            "server_time",
            "serverTime",
            "nodes",
            "connected_agents",
            "connectedAgents",
            "tokens_live",
            "tokensLive",
            "certificates",
            "enrolment_urls",
            "enrolmentUrls",
            "servers",
            "root_certificate",
            "rootCertificate",
            "stale",
            "boot_urls",
            "bootUrls",
            "boot",
            "state_version",
            "stateVersion",
            "upgrade",
            "role",
            "rollback",
            "full_networks",
            "fullNetworks",
            "backups",
            "user_clusters",
            "userClusters",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Fleet,
            Version,
            Sealed,
            SealReason,
            ServerId,
            LeaderId,
            RaftTerm,
            AppliedIndex,
            RootPin,
            ServerTime,
            Nodes,
            ConnectedAgents,
            TokensLive,
            Certificates,
            EnrolmentUrls,
            Servers,
            RootCertificate,
            Stale,
            BootUrls,
            Boot,
            StateVersion,
            Upgrade,
            Role,
            Rollback,
            FullNetworks,
            Backups,
            UserClusters,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "fleet" => Ok(GeneratedField::Fleet),
                            "version" => Ok(GeneratedField::Version),
                            "sealed" => Ok(GeneratedField::Sealed),
                            "sealReason" | "seal_reason" => Ok(GeneratedField::SealReason),
                            "serverId" | "server_id" => Ok(GeneratedField::ServerId),
                            "leaderId" | "leader_id" => Ok(GeneratedField::LeaderId),
                            "raftTerm" | "raft_term" => Ok(GeneratedField::RaftTerm),
                            "appliedIndex" | "applied_index" => Ok(GeneratedField::AppliedIndex),
                            "rootPin" | "root_pin" => Ok(GeneratedField::RootPin),
                            "serverTime" | "server_time" => Ok(GeneratedField::ServerTime),
                            "nodes" => Ok(GeneratedField::Nodes),
                            "connectedAgents" | "connected_agents" => Ok(GeneratedField::ConnectedAgents),
                            "tokensLive" | "tokens_live" => Ok(GeneratedField::TokensLive),
                            "certificates" => Ok(GeneratedField::Certificates),
                            "enrolmentUrls" | "enrolment_urls" => Ok(GeneratedField::EnrolmentUrls),
                            "servers" => Ok(GeneratedField::Servers),
                            "rootCertificate" | "root_certificate" => Ok(GeneratedField::RootCertificate),
                            "stale" => Ok(GeneratedField::Stale),
                            "bootUrls" | "boot_urls" => Ok(GeneratedField::BootUrls),
                            "boot" => Ok(GeneratedField::Boot),
                            "stateVersion" | "state_version" => Ok(GeneratedField::StateVersion),
                            "upgrade" => Ok(GeneratedField::Upgrade),
                            "role" => Ok(GeneratedField::Role),
                            "rollback" => Ok(GeneratedField::Rollback),
                            "fullNetworks" | "full_networks" => Ok(GeneratedField::FullNetworks),
                            "backups" => Ok(GeneratedField::Backups),
                            "userClusters" | "user_clusters" => Ok(GeneratedField::UserClusters),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Status;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Status")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Status, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut fleet__ = None;
                let mut version__ = None;
                let mut sealed__ = None;
                let mut seal_reason__ = None;
                let mut server_id__ = None;
                let mut leader_id__ = None;
                let mut raft_term__ = None;
                let mut applied_index__ = None;
                let mut root_pin__ = None;
                let mut server_time__ = None;
                let mut nodes__ = None;
                let mut connected_agents__ = None;
                let mut tokens_live__ = None;
                let mut certificates__ = None;
                let mut enrolment_urls__ = None;
                let mut servers__ = None;
                let mut root_certificate__ = None;
                let mut stale__ = None;
                let mut boot_urls__ = None;
                let mut boot__ = None;
                let mut state_version__ = None;
                let mut upgrade__ = None;
                let mut role__ = None;
                let mut rollback__ = None;
                let mut full_networks__ = None;
                let mut backups__ = None;
                let mut user_clusters__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Fleet => {
                            if fleet__.is_some() {
                                return Err(serde::de::Error::duplicate_field("fleet"));
                            }
                            fleet__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Version => {
                            if version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("version"));
                            }
                            version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Sealed => {
                            if sealed__.is_some() {
                                return Err(serde::de::Error::duplicate_field("sealed"));
                            }
                            sealed__ = Some(map_.next_value()?);
                        }
                        GeneratedField::SealReason => {
                            if seal_reason__.is_some() {
                                return Err(serde::de::Error::duplicate_field("sealReason"));
                            }
                            seal_reason__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ServerId => {
                            if server_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("serverId"));
                            }
                            server_id__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::LeaderId => {
                            if leader_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("leaderId"));
                            }
                            leader_id__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::RaftTerm => {
                            if raft_term__.is_some() {
                                return Err(serde::de::Error::duplicate_field("raftTerm"));
                            }
                            raft_term__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::AppliedIndex => {
                            if applied_index__.is_some() {
                                return Err(serde::de::Error::duplicate_field("appliedIndex"));
                            }
                            applied_index__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::RootPin => {
                            if root_pin__.is_some() {
                                return Err(serde::de::Error::duplicate_field("rootPin"));
                            }
                            root_pin__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ServerTime => {
                            if server_time__.is_some() {
                                return Err(serde::de::Error::duplicate_field("serverTime"));
                            }
                            server_time__ = map_.next_value()?;
                        }
                        GeneratedField::Nodes => {
                            if nodes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodes"));
                            }
                            nodes__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ConnectedAgents => {
                            if connected_agents__.is_some() {
                                return Err(serde::de::Error::duplicate_field("connectedAgents"));
                            }
                            connected_agents__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::TokensLive => {
                            if tokens_live__.is_some() {
                                return Err(serde::de::Error::duplicate_field("tokensLive"));
                            }
                            tokens_live__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Certificates => {
                            if certificates__.is_some() {
                                return Err(serde::de::Error::duplicate_field("certificates"));
                            }
                            certificates__ = Some(map_.next_value()?);
                        }
                        GeneratedField::EnrolmentUrls => {
                            if enrolment_urls__.is_some() {
                                return Err(serde::de::Error::duplicate_field("enrolmentUrls"));
                            }
                            enrolment_urls__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Servers => {
                            if servers__.is_some() {
                                return Err(serde::de::Error::duplicate_field("servers"));
                            }
                            servers__ = Some(map_.next_value()?);
                        }
                        GeneratedField::RootCertificate => {
                            if root_certificate__.is_some() {
                                return Err(serde::de::Error::duplicate_field("rootCertificate"));
                            }
                            root_certificate__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Stale => {
                            if stale__.is_some() {
                                return Err(serde::de::Error::duplicate_field("stale"));
                            }
                            stale__ = Some(map_.next_value()?);
                        }
                        GeneratedField::BootUrls => {
                            if boot_urls__.is_some() {
                                return Err(serde::de::Error::duplicate_field("bootUrls"));
                            }
                            boot_urls__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Boot => {
                            if boot__.is_some() {
                                return Err(serde::de::Error::duplicate_field("boot"));
                            }
                            boot__ = map_.next_value()?;
                        }
                        GeneratedField::StateVersion => {
                            if state_version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("stateVersion"));
                            }
                            state_version__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Upgrade => {
                            if upgrade__.is_some() {
                                return Err(serde::de::Error::duplicate_field("upgrade"));
                            }
                            upgrade__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Role => {
                            if role__.is_some() {
                                return Err(serde::de::Error::duplicate_field("role"));
                            }
                            role__ = Some(map_.next_value::<UserRole>()? as i32);
                        }
                        GeneratedField::Rollback => {
                            if rollback__.is_some() {
                                return Err(serde::de::Error::duplicate_field("rollback"));
                            }
                            rollback__ = Some(map_.next_value()?);
                        }
                        GeneratedField::FullNetworks => {
                            if full_networks__.is_some() {
                                return Err(serde::de::Error::duplicate_field("fullNetworks"));
                            }
                            full_networks__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Backups => {
                            if backups__.is_some() {
                                return Err(serde::de::Error::duplicate_field("backups"));
                            }
                            backups__ = map_.next_value()?;
                        }
                        GeneratedField::UserClusters => {
                            if user_clusters__.is_some() {
                                return Err(serde::de::Error::duplicate_field("userClusters"));
                            }
                            user_clusters__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Status {
                    fleet: fleet__.unwrap_or_default(),
                    version: version__.unwrap_or_default(),
                    sealed: sealed__.unwrap_or_default(),
                    seal_reason: seal_reason__.unwrap_or_default(),
                    server_id: server_id__.unwrap_or_default(),
                    leader_id: leader_id__.unwrap_or_default(),
                    raft_term: raft_term__.unwrap_or_default(),
                    applied_index: applied_index__.unwrap_or_default(),
                    root_pin: root_pin__.unwrap_or_default(),
                    server_time: server_time__,
                    nodes: nodes__.unwrap_or_default(),
                    connected_agents: connected_agents__.unwrap_or_default(),
                    tokens_live: tokens_live__.unwrap_or_default(),
                    certificates: certificates__.unwrap_or_default(),
                    enrolment_urls: enrolment_urls__.unwrap_or_default(),
                    servers: servers__.unwrap_or_default(),
                    root_certificate: root_certificate__.unwrap_or_default(),
                    stale: stale__.unwrap_or_default(),
                    boot_urls: boot_urls__.unwrap_or_default(),
                    boot: boot__,
                    state_version: state_version__.unwrap_or_default(),
                    upgrade: upgrade__.unwrap_or_default(),
                    role: role__.unwrap_or_default(),
                    rollback: rollback__.unwrap_or_default(),
                    full_networks: full_networks__.unwrap_or_default(),
                    backups: backups__,
                    user_clusters: user_clusters__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Status", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for StepStatus {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.StepStatus", len)?;
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if true {
            let v = step_status::State::try_from(self.state)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.state)))?;
            struct_ser.serialize_field("state", &v)?;
        }
        if true {
            struct_ser.serialize_field("phase", &self.phase)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("elapsedMs", ToString::to_string(&self.elapsed_ms).as_str())?;
        }
        if let Some(v) = self.started.as_ref() {
            struct_ser.serialize_field("started", v)?;
        }
        if let Some(v) = self.finished.as_ref() {
            struct_ser.serialize_field("finished", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for StepStatus {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "id",
            "state",
            "phase",
            "elapsed_ms",
            "elapsedMs",
            "started",
            "finished",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
            State,
            Phase,
            ElapsedMs,
            Started,
            Finished,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "id" => Ok(GeneratedField::Id),
                            "state" => Ok(GeneratedField::State),
                            "phase" => Ok(GeneratedField::Phase),
                            "elapsedMs" | "elapsed_ms" => Ok(GeneratedField::ElapsedMs),
                            "started" => Ok(GeneratedField::Started),
                            "finished" => Ok(GeneratedField::Finished),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = StepStatus;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.StepStatus")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<StepStatus, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut state__ = None;
                let mut phase__ = None;
                let mut elapsed_ms__ = None;
                let mut started__ = None;
                let mut finished__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::State => {
                            if state__.is_some() {
                                return Err(serde::de::Error::duplicate_field("state"));
                            }
                            state__ = Some(map_.next_value::<step_status::State>()? as i32);
                        }
                        GeneratedField::Phase => {
                            if phase__.is_some() {
                                return Err(serde::de::Error::duplicate_field("phase"));
                            }
                            phase__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ElapsedMs => {
                            if elapsed_ms__.is_some() {
                                return Err(serde::de::Error::duplicate_field("elapsedMs"));
                            }
                            elapsed_ms__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Started => {
                            if started__.is_some() {
                                return Err(serde::de::Error::duplicate_field("started"));
                            }
                            started__ = map_.next_value()?;
                        }
                        GeneratedField::Finished => {
                            if finished__.is_some() {
                                return Err(serde::de::Error::duplicate_field("finished"));
                            }
                            finished__ = map_.next_value()?;
                        }
                    }
                }
                Ok(StepStatus {
                    id: id__.unwrap_or_default(),
                    state: state__.unwrap_or_default(),
                    phase: phase__.unwrap_or_default(),
                    elapsed_ms: elapsed_ms__.unwrap_or_default(),
                    started: started__,
                    finished: finished__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.StepStatus", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for step_status::State {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unspecified => "Unspecified",
            Self::Waiting => "Waiting",
            Self::Open => "Open",
            Self::Running => "Running",
            Self::Done => "Done",
            Self::Failed => "Failed",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for step_status::State {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "Unspecified",
            "Waiting",
            "Open",
            "Running",
            "Done",
            "Failed",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = step_status::State;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "Unspecified" => Ok(step_status::State::Unspecified),
                    "Waiting" => Ok(step_status::State::Waiting),
                    "Open" => Ok(step_status::State::Open),
                    "Running" => Ok(step_status::State::Running),
                    "Done" => Ok(step_status::State::Done),
                    "Failed" => Ok(step_status::State::Failed),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for StoredBackup {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.StoredBackup", len)?;
        if true {
            struct_ser.serialize_field("destination", &self.destination)?;
        }
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if let Some(v) = self.taken.as_ref() {
            struct_ser.serialize_field("taken", v)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("bytes", ToString::to_string(&self.bytes).as_str())?;
        }
        if true {
            struct_ser.serialize_field("sha256", &self.sha256)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for StoredBackup {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "destination",
            "name",
            "taken",
            "bytes",
            "sha256",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Destination,
            Name,
            Taken,
            Bytes,
            Sha256,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "destination" => Ok(GeneratedField::Destination),
                            "name" => Ok(GeneratedField::Name),
                            "taken" => Ok(GeneratedField::Taken),
                            "bytes" => Ok(GeneratedField::Bytes),
                            "sha256" => Ok(GeneratedField::Sha256),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = StoredBackup;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.StoredBackup")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<StoredBackup, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut destination__ = None;
                let mut name__ = None;
                let mut taken__ = None;
                let mut bytes__ = None;
                let mut sha256__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Destination => {
                            if destination__.is_some() {
                                return Err(serde::de::Error::duplicate_field("destination"));
                            }
                            destination__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Taken => {
                            if taken__.is_some() {
                                return Err(serde::de::Error::duplicate_field("taken"));
                            }
                            taken__ = map_.next_value()?;
                        }
                        GeneratedField::Bytes => {
                            if bytes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("bytes"));
                            }
                            bytes__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Sha256 => {
                            if sha256__.is_some() {
                                return Err(serde::de::Error::duplicate_field("sha256"));
                            }
                            sha256__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(StoredBackup {
                    destination: destination__.unwrap_or_default(),
                    name: name__.unwrap_or_default(),
                    taken: taken__,
                    bytes: bytes__.unwrap_or_default(),
                    sha256: sha256__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.StoredBackup", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for SubmitJobRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.SubmitJobRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("node", &self.node)?;
        }
        if true {
            struct_ser.serialize_field("kind", &self.kind)?;
        }
        if true {
            struct_ser.serialize_field("argument", &self.argument)?;
        }
        if true {
            struct_ser.serialize_field("after", &self.after)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for SubmitJobRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "node",
            "kind",
            "argument",
            "after",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Node,
            Kind,
            Argument,
            After,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "node" => Ok(GeneratedField::Node),
                            "kind" => Ok(GeneratedField::Kind),
                            "argument" => Ok(GeneratedField::Argument),
                            "after" => Ok(GeneratedField::After),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = SubmitJobRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.SubmitJobRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<SubmitJobRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut node__ = None;
                let mut kind__ = None;
                let mut argument__ = None;
                let mut after__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Node => {
                            if node__.is_some() {
                                return Err(serde::de::Error::duplicate_field("node"));
                            }
                            node__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Kind => {
                            if kind__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kind"));
                            }
                            kind__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Argument => {
                            if argument__.is_some() {
                                return Err(serde::de::Error::duplicate_field("argument"));
                            }
                            argument__ = Some(map_.next_value()?);
                        }
                        GeneratedField::After => {
                            if after__.is_some() {
                                return Err(serde::de::Error::duplicate_field("after"));
                            }
                            after__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(SubmitJobRequest {
                    request_id: request_id__.unwrap_or_default(),
                    node: node__.unwrap_or_default(),
                    kind: kind__.unwrap_or_default(),
                    argument: argument__.unwrap_or_default(),
                    after: after__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.SubmitJobRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Synced {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Synced", len)?;
        if true {
            struct_ser.serialize_field("revision", &self.revision)?;
        }
        if true {
            struct_ser.serialize_field("stale", &self.stale)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Synced {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "revision",
            "stale",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Revision,
            Stale,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "revision" => Ok(GeneratedField::Revision),
                            "stale" => Ok(GeneratedField::Stale),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Synced;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Synced")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Synced, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut revision__ = None;
                let mut stale__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Revision => {
                            if revision__.is_some() {
                                return Err(serde::de::Error::duplicate_field("revision"));
                            }
                            revision__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Stale => {
                            if stale__.is_some() {
                                return Err(serde::de::Error::duplicate_field("stale"));
                            }
                            stale__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Synced {
                    revision: revision__.unwrap_or_default(),
                    stale: stale__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Synced", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for TakeBackupRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.TakeBackupRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("recipient", &self.recipient)?;
        }
        if true {
            struct_ser.serialize_field("withSnapshots", &self.with_snapshots)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for TakeBackupRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "recipient",
            "with_snapshots",
            "withSnapshots",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Recipient,
            WithSnapshots,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "recipient" => Ok(GeneratedField::Recipient),
                            "withSnapshots" | "with_snapshots" => Ok(GeneratedField::WithSnapshots),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = TakeBackupRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.TakeBackupRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<TakeBackupRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut recipient__ = None;
                let mut with_snapshots__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Recipient => {
                            if recipient__.is_some() {
                                return Err(serde::de::Error::duplicate_field("recipient"));
                            }
                            recipient__ = Some(map_.next_value()?);
                        }
                        GeneratedField::WithSnapshots => {
                            if with_snapshots__.is_some() {
                                return Err(serde::de::Error::duplicate_field("withSnapshots"));
                            }
                            with_snapshots__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(TakeBackupRequest {
                    request_id: request_id__.unwrap_or_default(),
                    recipient: recipient__.unwrap_or_default(),
                    with_snapshots: with_snapshots__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.TakeBackupRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for TakeEtcdSnapshotRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.TakeEtcdSnapshotRequest", len)?;
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("node", &self.node)?;
        }
        if true {
            struct_ser.serialize_field("withoutQuorum", &self.without_quorum)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for TakeEtcdSnapshotRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "cluster",
            "node",
            "without_quorum",
            "withoutQuorum",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Cluster,
            Node,
            WithoutQuorum,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "cluster" => Ok(GeneratedField::Cluster),
                            "node" => Ok(GeneratedField::Node),
                            "withoutQuorum" | "without_quorum" => Ok(GeneratedField::WithoutQuorum),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = TakeEtcdSnapshotRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.TakeEtcdSnapshotRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<TakeEtcdSnapshotRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut cluster__ = None;
                let mut node__ = None;
                let mut without_quorum__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Node => {
                            if node__.is_some() {
                                return Err(serde::de::Error::duplicate_field("node"));
                            }
                            node__ = Some(map_.next_value()?);
                        }
                        GeneratedField::WithoutQuorum => {
                            if without_quorum__.is_some() {
                                return Err(serde::de::Error::duplicate_field("withoutQuorum"));
                            }
                            without_quorum__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(TakeEtcdSnapshotRequest {
                    cluster: cluster__.unwrap_or_default(),
                    node: node__.unwrap_or_default(),
                    without_quorum: without_quorum__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.TakeEtcdSnapshotRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for TakeRaftSnapshotRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.TakeRaftSnapshotRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for TakeRaftSnapshotRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = TakeRaftSnapshotRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.TakeRaftSnapshotRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<TakeRaftSnapshotRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(TakeRaftSnapshotRequest {
                    request_id: request_id__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.TakeRaftSnapshotRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for TakeRaftSnapshotResponse {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.TakeRaftSnapshotResponse", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("serverId", ToString::to_string(&self.server_id).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("snapshotIndex", ToString::to_string(&self.snapshot_index).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for TakeRaftSnapshotResponse {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "server_id",
            "serverId",
            "snapshot_index",
            "snapshotIndex",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            ServerId,
            SnapshotIndex,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "serverId" | "server_id" => Ok(GeneratedField::ServerId),
                            "snapshotIndex" | "snapshot_index" => Ok(GeneratedField::SnapshotIndex),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = TakeRaftSnapshotResponse;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.TakeRaftSnapshotResponse")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<TakeRaftSnapshotResponse, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut server_id__ = None;
                let mut snapshot_index__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::ServerId => {
                            if server_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("serverId"));
                            }
                            server_id__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::SnapshotIndex => {
                            if snapshot_index__.is_some() {
                                return Err(serde::de::Error::duplicate_field("snapshotIndex"));
                            }
                            snapshot_index__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(TakeRaftSnapshotResponse {
                    server_id: server_id__.unwrap_or_default(),
                    snapshot_index: snapshot_index__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.TakeRaftSnapshotResponse", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Token {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.Token", len)?;
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("pool", &self.pool)?;
        }
        if true {
            struct_ser.serialize_field("role", &self.role)?;
        }
        if true {
            struct_ser.serialize_field("nodeName", &self.node_name)?;
        }
        if let Some(v) = self.created.as_ref() {
            struct_ser.serialize_field("created", v)?;
        }
        if let Some(v) = self.expires.as_ref() {
            struct_ser.serialize_field("expires", v)?;
        }
        if true {
            struct_ser.serialize_field("usesLeft", &self.uses_left)?;
        }
        if true {
            struct_ser.serialize_field("uses", &self.uses)?;
        }
        if true {
            let v = token::State::try_from(self.state)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.state)))?;
            struct_ser.serialize_field("state", &v)?;
        }
        if true {
            struct_ser.serialize_field("kind", &self.kind)?;
        }
        if true {
            struct_ser.serialize_field("nodeId", &self.node_id)?;
        }
        if true {
            struct_ser.serialize_field("selector", &self.selector)?;
        }
        if true {
            struct_ser.serialize_field("inCluster", &self.in_cluster)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Token {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "id",
            "cluster",
            "pool",
            "role",
            "node_name",
            "nodeName",
            "created",
            "expires",
            "uses_left",
            "usesLeft",
            "uses",
            "state",
            "kind",
            "node_id",
            "nodeId",
            "selector",
            "in_cluster",
            "inCluster",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
            Cluster,
            Pool,
            Role,
            NodeName,
            Created,
            Expires,
            UsesLeft,
            Uses,
            State,
            Kind,
            NodeId,
            Selector,
            InCluster,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "id" => Ok(GeneratedField::Id),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "pool" => Ok(GeneratedField::Pool),
                            "role" => Ok(GeneratedField::Role),
                            "nodeName" | "node_name" => Ok(GeneratedField::NodeName),
                            "created" => Ok(GeneratedField::Created),
                            "expires" => Ok(GeneratedField::Expires),
                            "usesLeft" | "uses_left" => Ok(GeneratedField::UsesLeft),
                            "uses" => Ok(GeneratedField::Uses),
                            "state" => Ok(GeneratedField::State),
                            "kind" => Ok(GeneratedField::Kind),
                            "nodeId" | "node_id" => Ok(GeneratedField::NodeId),
                            "selector" => Ok(GeneratedField::Selector),
                            "inCluster" | "in_cluster" => Ok(GeneratedField::InCluster),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Token;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.Token")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Token, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut cluster__ = None;
                let mut pool__ = None;
                let mut role__ = None;
                let mut node_name__ = None;
                let mut created__ = None;
                let mut expires__ = None;
                let mut uses_left__ = None;
                let mut uses__ = None;
                let mut state__ = None;
                let mut kind__ = None;
                let mut node_id__ = None;
                let mut selector__ = None;
                let mut in_cluster__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Pool => {
                            if pool__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pool"));
                            }
                            pool__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Role => {
                            if role__.is_some() {
                                return Err(serde::de::Error::duplicate_field("role"));
                            }
                            role__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NodeName => {
                            if node_name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeName"));
                            }
                            node_name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Created => {
                            if created__.is_some() {
                                return Err(serde::de::Error::duplicate_field("created"));
                            }
                            created__ = map_.next_value()?;
                        }
                        GeneratedField::Expires => {
                            if expires__.is_some() {
                                return Err(serde::de::Error::duplicate_field("expires"));
                            }
                            expires__ = map_.next_value()?;
                        }
                        GeneratedField::UsesLeft => {
                            if uses_left__.is_some() {
                                return Err(serde::de::Error::duplicate_field("usesLeft"));
                            }
                            uses_left__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Uses => {
                            if uses__.is_some() {
                                return Err(serde::de::Error::duplicate_field("uses"));
                            }
                            uses__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::State => {
                            if state__.is_some() {
                                return Err(serde::de::Error::duplicate_field("state"));
                            }
                            state__ = Some(map_.next_value::<token::State>()? as i32);
                        }
                        GeneratedField::Kind => {
                            if kind__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kind"));
                            }
                            kind__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NodeId => {
                            if node_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeId"));
                            }
                            node_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Selector => {
                            if selector__.is_some() {
                                return Err(serde::de::Error::duplicate_field("selector"));
                            }
                            selector__ = Some(map_.next_value()?);
                        }
                        GeneratedField::InCluster => {
                            if in_cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("inCluster"));
                            }
                            in_cluster__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Token {
                    id: id__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    pool: pool__.unwrap_or_default(),
                    role: role__.unwrap_or_default(),
                    node_name: node_name__.unwrap_or_default(),
                    created: created__,
                    expires: expires__,
                    uses_left: uses_left__.unwrap_or_default(),
                    uses: uses__.unwrap_or_default(),
                    state: state__.unwrap_or_default(),
                    kind: kind__.unwrap_or_default(),
                    node_id: node_id__.unwrap_or_default(),
                    selector: selector__.unwrap_or_default(),
                    in_cluster: in_cluster__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.Token", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for token::State {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unspecified => "Unspecified",
            Self::Live => "Live",
            Self::Spent => "Spent",
            Self::Revoked => "Revoked",
            Self::Expired => "Expired",
            Self::Minted => "Minted",
            Self::Present => "Present",
            Self::Ending => "Ending",
            Self::Deleted => "Deleted",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for token::State {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "Unspecified",
            "Live",
            "Spent",
            "Revoked",
            "Expired",
            "Minted",
            "Present",
            "Ending",
            "Deleted",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = token::State;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "Unspecified" => Ok(token::State::Unspecified),
                    "Live" => Ok(token::State::Live),
                    "Spent" => Ok(token::State::Spent),
                    "Revoked" => Ok(token::State::Revoked),
                    "Expired" => Ok(token::State::Expired),
                    "Minted" => Ok(token::State::Minted),
                    "Present" => Ok(token::State::Present),
                    "Ending" => Ok(token::State::Ending),
                    "Deleted" => Ok(token::State::Deleted),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for TokenList {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.TokenList", len)?;
        if true {
            struct_ser.serialize_field("items", &self.items)?;
        }
        if true {
            struct_ser.serialize_field("nextPageToken", &self.next_page_token)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for TokenList {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "items",
            "next_page_token",
            "nextPageToken",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Items,
            NextPageToken,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "items" => Ok(GeneratedField::Items),
                            "nextPageToken" | "next_page_token" => Ok(GeneratedField::NextPageToken),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = TokenList;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.TokenList")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<TokenList, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut items__ = None;
                let mut next_page_token__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Items => {
                            if items__.is_some() {
                                return Err(serde::de::Error::duplicate_field("items"));
                            }
                            items__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NextPageToken => {
                            if next_page_token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nextPageToken"));
                            }
                            next_page_token__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(TokenList {
                    items: items__.unwrap_or_default(),
                    next_page_token: next_page_token__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.TokenList", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for TransferLeaderRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.TransferLeaderRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("server", ToString::to_string(&self.server).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("from", ToString::to_string(&self.from).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for TransferLeaderRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "server",
            "from",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Server,
            From,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "server" => Ok(GeneratedField::Server),
                            "from" => Ok(GeneratedField::From),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = TransferLeaderRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.TransferLeaderRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<TransferLeaderRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut server__ = None;
                let mut from__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Server => {
                            if server__.is_some() {
                                return Err(serde::de::Error::duplicate_field("server"));
                            }
                            server__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::From => {
                            if from__.is_some() {
                                return Err(serde::de::Error::duplicate_field("from"));
                            }
                            from__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(TransferLeaderRequest {
                    request_id: request_id__.unwrap_or_default(),
                    server: server__.unwrap_or_default(),
                    from: from__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.TransferLeaderRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for TransferLeaderResponse {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.TransferLeaderResponse", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("leaderId", ToString::to_string(&self.leader_id).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("raftTerm", ToString::to_string(&self.raft_term).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for TransferLeaderResponse {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "leader_id",
            "leaderId",
            "raft_term",
            "raftTerm",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            LeaderId,
            RaftTerm,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "leaderId" | "leader_id" => Ok(GeneratedField::LeaderId),
                            "raftTerm" | "raft_term" => Ok(GeneratedField::RaftTerm),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = TransferLeaderResponse;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.TransferLeaderResponse")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<TransferLeaderResponse, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut leader_id__ = None;
                let mut raft_term__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::LeaderId => {
                            if leader_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("leaderId"));
                            }
                            leader_id__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::RaftTerm => {
                            if raft_term__.is_some() {
                                return Err(serde::de::Error::duplicate_field("raftTerm"));
                            }
                            raft_term__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(TransferLeaderResponse {
                    leader_id: leader_id__.unwrap_or_default(),
                    raft_term: raft_term__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.TransferLeaderResponse", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for UpgradeClusterRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.UpgradeClusterRequest", len)?;
        if true {
            struct_ser.serialize_field("requestId", &self.request_id)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if true {
            struct_ser.serialize_field("releases", &self.releases)?;
        }
        if let Some(v) = self.options.as_ref() {
            struct_ser.serialize_field("options", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for UpgradeClusterRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "request_id",
            "requestId",
            "cluster",
            "releases",
            "options",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            RequestId,
            Cluster,
            Releases,
            Options,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "requestId" | "request_id" => Ok(GeneratedField::RequestId),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "releases" => Ok(GeneratedField::Releases),
                            "options" => Ok(GeneratedField::Options),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = UpgradeClusterRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.UpgradeClusterRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<UpgradeClusterRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut request_id__ = None;
                let mut cluster__ = None;
                let mut releases__ = None;
                let mut options__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::RequestId => {
                            if request_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requestId"));
                            }
                            request_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Releases => {
                            if releases__.is_some() {
                                return Err(serde::de::Error::duplicate_field("releases"));
                            }
                            releases__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Options => {
                            if options__.is_some() {
                                return Err(serde::de::Error::duplicate_field("options"));
                            }
                            options__ = map_.next_value()?;
                        }
                    }
                }
                Ok(UpgradeClusterRequest {
                    request_id: request_id__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    releases: releases__.unwrap_or_default(),
                    options: options__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.UpgradeClusterRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for UpgradeFile {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.UpgradeFile", len)?;
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if true {
            struct_ser.serialize_field("url", &self.url)?;
        }
        if true {
            struct_ser.serialize_field("sha256", &self.sha256)?;
        }
        if true {
            struct_ser.serialize_field("architecture", &self.architecture)?;
        }
        if true {
            struct_ser.serialize_field("controlPlanesOnly", &self.control_planes_only)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for UpgradeFile {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "name",
            "url",
            "sha256",
            "architecture",
            "control_planes_only",
            "controlPlanesOnly",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Name,
            Url,
            Sha256,
            Architecture,
            ControlPlanesOnly,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "name" => Ok(GeneratedField::Name),
                            "url" => Ok(GeneratedField::Url),
                            "sha256" => Ok(GeneratedField::Sha256),
                            "architecture" => Ok(GeneratedField::Architecture),
                            "controlPlanesOnly" | "control_planes_only" => Ok(GeneratedField::ControlPlanesOnly),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = UpgradeFile;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.UpgradeFile")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<UpgradeFile, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut name__ = None;
                let mut url__ = None;
                let mut sha256__ = None;
                let mut architecture__ = None;
                let mut control_planes_only__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Url => {
                            if url__.is_some() {
                                return Err(serde::de::Error::duplicate_field("url"));
                            }
                            url__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Sha256 => {
                            if sha256__.is_some() {
                                return Err(serde::de::Error::duplicate_field("sha256"));
                            }
                            sha256__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Architecture => {
                            if architecture__.is_some() {
                                return Err(serde::de::Error::duplicate_field("architecture"));
                            }
                            architecture__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ControlPlanesOnly => {
                            if control_planes_only__.is_some() {
                                return Err(serde::de::Error::duplicate_field("controlPlanesOnly"));
                            }
                            control_planes_only__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(UpgradeFile {
                    name: name__.unwrap_or_default(),
                    url: url__.unwrap_or_default(),
                    sha256: sha256__.unwrap_or_default(),
                    architecture: architecture__.unwrap_or_default(),
                    control_planes_only: control_planes_only__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.UpgradeFile", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for UpgradeRelease {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.UpgradeRelease", len)?;
        if true {
            struct_ser.serialize_field("version", &self.version)?;
        }
        if true {
            struct_ser.serialize_field("files", &self.files)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for UpgradeRelease {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "version",
            "files",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Version,
            Files,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "version" => Ok(GeneratedField::Version),
                            "files" => Ok(GeneratedField::Files),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = UpgradeRelease;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.UpgradeRelease")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<UpgradeRelease, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut version__ = None;
                let mut files__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Version => {
                            if version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("version"));
                            }
                            version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Files => {
                            if files__.is_some() {
                                return Err(serde::de::Error::duplicate_field("files"));
                            }
                            files__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(UpgradeRelease {
                    version: version__.unwrap_or_default(),
                    files: files__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.UpgradeRelease", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for User {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.User", len)?;
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if true {
            let v = UserRole::try_from(self.role)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.role)))?;
            struct_ser.serialize_field("role", &v)?;
        }
        if true {
            struct_ser.serialize_field("keyFingerprint", &self.key_fingerprint)?;
        }
        if let Some(v) = self.added.as_ref() {
            struct_ser.serialize_field("added", v)?;
        }
        if let Some(v) = self.revoked.as_ref() {
            struct_ser.serialize_field("revoked", v)?;
        }
        if true {
            struct_ser.serialize_field("grants", &self.grants)?;
        }
        if true {
            struct_ser.serialize_field("clusterCertificates", &self.cluster_certificates)?;
        }
        if true {
            struct_ser.serialize_field("clusters", &self.clusters)?;
        }
        if let Some(v) = self.expires.as_ref() {
            struct_ser.serialize_field("expires", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for User {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "name",
            "role",
            "key_fingerprint",
            "keyFingerprint",
            "added",
            "revoked",
            "grants",
            "cluster_certificates",
            "clusterCertificates",
            "clusters",
            "expires",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Name,
            Role,
            KeyFingerprint,
            Added,
            Revoked,
            Grants,
            ClusterCertificates,
            Clusters,
            Expires,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "name" => Ok(GeneratedField::Name),
                            "role" => Ok(GeneratedField::Role),
                            "keyFingerprint" | "key_fingerprint" => Ok(GeneratedField::KeyFingerprint),
                            "added" => Ok(GeneratedField::Added),
                            "revoked" => Ok(GeneratedField::Revoked),
                            "grants" => Ok(GeneratedField::Grants),
                            "clusterCertificates" | "cluster_certificates" => Ok(GeneratedField::ClusterCertificates),
                            "clusters" => Ok(GeneratedField::Clusters),
                            "expires" => Ok(GeneratedField::Expires),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = User;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.User")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<User, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut name__ = None;
                let mut role__ = None;
                let mut key_fingerprint__ = None;
                let mut added__ = None;
                let mut revoked__ = None;
                let mut grants__ = None;
                let mut cluster_certificates__ = None;
                let mut clusters__ = None;
                let mut expires__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Role => {
                            if role__.is_some() {
                                return Err(serde::de::Error::duplicate_field("role"));
                            }
                            role__ = Some(map_.next_value::<UserRole>()? as i32);
                        }
                        GeneratedField::KeyFingerprint => {
                            if key_fingerprint__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keyFingerprint"));
                            }
                            key_fingerprint__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Added => {
                            if added__.is_some() {
                                return Err(serde::de::Error::duplicate_field("added"));
                            }
                            added__ = map_.next_value()?;
                        }
                        GeneratedField::Revoked => {
                            if revoked__.is_some() {
                                return Err(serde::de::Error::duplicate_field("revoked"));
                            }
                            revoked__ = map_.next_value()?;
                        }
                        GeneratedField::Grants => {
                            if grants__.is_some() {
                                return Err(serde::de::Error::duplicate_field("grants"));
                            }
                            grants__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ClusterCertificates => {
                            if cluster_certificates__.is_some() {
                                return Err(serde::de::Error::duplicate_field("clusterCertificates"));
                            }
                            cluster_certificates__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Clusters => {
                            if clusters__.is_some() {
                                return Err(serde::de::Error::duplicate_field("clusters"));
                            }
                            clusters__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Expires => {
                            if expires__.is_some() {
                                return Err(serde::de::Error::duplicate_field("expires"));
                            }
                            expires__ = map_.next_value()?;
                        }
                    }
                }
                Ok(User {
                    name: name__.unwrap_or_default(),
                    role: role__.unwrap_or_default(),
                    key_fingerprint: key_fingerprint__.unwrap_or_default(),
                    added: added__,
                    revoked: revoked__,
                    grants: grants__.unwrap_or_default(),
                    cluster_certificates: cluster_certificates__.unwrap_or_default(),
                    clusters: clusters__.unwrap_or_default(),
                    expires: expires__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.User", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for UserCertificate {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.UserCertificate", len)?;
        if true {
            struct_ser.serialize_field("chainDer", &self.chain_der.iter().map(pbjson::private::base64::encode).collect::<Vec<_>>())?;
        }
        if let Some(v) = self.not_after.as_ref() {
            struct_ser.serialize_field("notAfter", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for UserCertificate {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "chain_der",
            "chainDer",
            "not_after",
            "notAfter",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            ChainDer,
            NotAfter,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "chainDer" | "chain_der" => Ok(GeneratedField::ChainDer),
                            "notAfter" | "not_after" => Ok(GeneratedField::NotAfter),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = UserCertificate;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.UserCertificate")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<UserCertificate, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut chain_der__ = None;
                let mut not_after__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::ChainDer => {
                            if chain_der__.is_some() {
                                return Err(serde::de::Error::duplicate_field("chainDer"));
                            }
                            chain_der__ = 
                                Some(map_.next_value::<Vec<::pbjson::private::BytesDeserialize<_>>>()?
                                    .into_iter().map(|x| x.0).collect())
                            ;
                        }
                        GeneratedField::NotAfter => {
                            if not_after__.is_some() {
                                return Err(serde::de::Error::duplicate_field("notAfter"));
                            }
                            not_after__ = map_.next_value()?;
                        }
                    }
                }
                Ok(UserCertificate {
                    chain_der: chain_der__.unwrap_or_default(),
                    not_after: not_after__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.UserCertificate", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for UserList {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.UserList", len)?;
        if true {
            struct_ser.serialize_field("items", &self.items)?;
        }
        if true {
            struct_ser.serialize_field("nextPageToken", &self.next_page_token)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for UserList {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "items",
            "next_page_token",
            "nextPageToken",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Items,
            NextPageToken,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "items" => Ok(GeneratedField::Items),
                            "nextPageToken" | "next_page_token" => Ok(GeneratedField::NextPageToken),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = UserList;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.UserList")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<UserList, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut items__ = None;
                let mut next_page_token__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Items => {
                            if items__.is_some() {
                                return Err(serde::de::Error::duplicate_field("items"));
                            }
                            items__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NextPageToken => {
                            if next_page_token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nextPageToken"));
                            }
                            next_page_token__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(UserList {
                    items: items__.unwrap_or_default(),
                    next_page_token: next_page_token__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.UserList", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for UserRole {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unspecified => "USER_ROLE_UNSPECIFIED",
            Self::Viewer => "USER_ROLE_VIEWER",
            Self::Approver => "USER_ROLE_APPROVER",
            Self::Admin => "USER_ROLE_ADMIN",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for UserRole {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "USER_ROLE_UNSPECIFIED",
            "USER_ROLE_VIEWER",
            "USER_ROLE_APPROVER",
            "USER_ROLE_ADMIN",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = UserRole;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(formatter, "expected one of: {:?}", &FIELDS)
            }

            fn visit_i64<E>(self, v: i64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Signed(v), &self)
                    })
            }

            fn visit_u64<E>(self, v: u64) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                i32::try_from(v)
                    .ok()
                    .and_then(|x| x.try_into().ok())
                    .ok_or_else(|| {
                        serde::de::Error::invalid_value(serde::de::Unexpected::Unsigned(v), &self)
                    })
            }

            fn visit_str<E>(self, value: &str) -> std::result::Result<Self::Value, E>
            where
                E: serde::de::Error,
            {
                match value {
                    "USER_ROLE_UNSPECIFIED" => Ok(UserRole::Unspecified),
                    "USER_ROLE_VIEWER" => Ok(UserRole::Viewer),
                    "USER_ROLE_APPROVER" => Ok(UserRole::Approver),
                    "USER_ROLE_ADMIN" => Ok(UserRole::Admin),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for WatchRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        if true {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.WatchRequest", len)?;
        if true {
            let v = self.kinds.iter().cloned().map(|v| {
                Kind::try_from(v)
                    .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", v)))
                }).collect::<std::result::Result<Vec<_>, _>>()?;
            struct_ser.serialize_field("kinds", &v)?;
        }
        if true {
            struct_ser.serialize_field("revision", &self.revision)?;
        }
        if true {
            struct_ser.serialize_field("cluster", &self.cluster)?;
        }
        if let Some(v) = self.nodes.as_ref() {
            struct_ser.serialize_field("nodes", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for WatchRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "kinds",
            "revision",
            "cluster",
            "nodes",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Kinds,
            Revision,
            Cluster,
            Nodes,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "kinds" => Ok(GeneratedField::Kinds),
                            "revision" => Ok(GeneratedField::Revision),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "nodes" => Ok(GeneratedField::Nodes),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = WatchRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.WatchRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<WatchRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut kinds__ = None;
                let mut revision__ = None;
                let mut cluster__ = None;
                let mut nodes__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Kinds => {
                            if kinds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kinds"));
                            }
                            kinds__ = Some(map_.next_value::<Vec<Kind>>()?.into_iter().map(|x| x as i32).collect());
                        }
                        GeneratedField::Revision => {
                            if revision__.is_some() {
                                return Err(serde::de::Error::duplicate_field("revision"));
                            }
                            revision__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Nodes => {
                            if nodes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodes"));
                            }
                            nodes__ = map_.next_value()?;
                        }
                    }
                }
                Ok(WatchRequest {
                    kinds: kinds__.unwrap_or_default(),
                    revision: revision__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    nodes: nodes__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.WatchRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for WatchResponse {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if self.change.is_some() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.admin.v1.WatchResponse", len)?;
        if let Some(v) = self.change.as_ref() {
            match v {
                watch_response::Change::Reset(v) => {
                    struct_ser.serialize_field("reset", v)?;
                }
                watch_response::Change::Put(v) => {
                    struct_ser.serialize_field("put", v)?;
                }
                watch_response::Change::Removed(v) => {
                    struct_ser.serialize_field("removed", v)?;
                }
                watch_response::Change::Synced(v) => {
                    struct_ser.serialize_field("synced", v)?;
                }
            }
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for WatchResponse {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "reset",
            "put",
            "removed",
            "synced",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Reset,
            Put,
            Removed,
            Synced,
        }
        impl<'de> serde::Deserialize<'de> for GeneratedField {
            fn deserialize<D>(deserializer: D) -> std::result::Result<GeneratedField, D::Error>
            where
                D: serde::Deserializer<'de>,
            {
                struct GeneratedVisitor;

                impl serde::de::Visitor<'_> for GeneratedVisitor {
                    type Value = GeneratedField;

                    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        write!(formatter, "expected one of: {:?}", &FIELDS)
                    }

                    #[allow(unused_variables)]
                    fn visit_str<E>(self, value: &str) -> std::result::Result<GeneratedField, E>
                    where
                        E: serde::de::Error,
                    {
                        match value {
                            "reset" => Ok(GeneratedField::Reset),
                            "put" => Ok(GeneratedField::Put),
                            "removed" => Ok(GeneratedField::Removed),
                            "synced" => Ok(GeneratedField::Synced),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = WatchResponse;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.admin.v1.WatchResponse")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<WatchResponse, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut change__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Reset => {
                            if change__.is_some() {
                                return Err(serde::de::Error::duplicate_field("reset"));
                            }
                            change__ = map_.next_value::<::std::option::Option<_>>()?.map(watch_response::Change::Reset)
;
                        }
                        GeneratedField::Put => {
                            if change__.is_some() {
                                return Err(serde::de::Error::duplicate_field("put"));
                            }
                            change__ = map_.next_value::<::std::option::Option<_>>()?.map(watch_response::Change::Put)
;
                        }
                        GeneratedField::Removed => {
                            if change__.is_some() {
                                return Err(serde::de::Error::duplicate_field("removed"));
                            }
                            change__ = map_.next_value::<::std::option::Option<_>>()?.map(watch_response::Change::Removed)
;
                        }
                        GeneratedField::Synced => {
                            if change__.is_some() {
                                return Err(serde::de::Error::duplicate_field("synced"));
                            }
                            change__ = map_.next_value::<::std::option::Option<_>>()?.map(watch_response::Change::Synced)
;
                        }
                    }
                }
                Ok(WatchResponse {
                    change: change__,
                })
            }
        }
        deserializer.deserialize_struct("muster.admin.v1.WatchResponse", FIELDS, GeneratedVisitor)
    }
}
