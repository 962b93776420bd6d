impl serde::Serialize for AgentMessage {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if self.message.is_some() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.AgentMessage", len)?;
        if let Some(v) = self.message.as_ref() {
            match v {
                agent_message::Message::Hello(v) => {
                    struct_ser.serialize_field("hello", v)?;
                }
                agent_message::Message::Report(v) => {
                    struct_ser.serialize_field("report", v)?;
                }
                agent_message::Message::Log(v) => {
                    struct_ser.serialize_field("log", v)?;
                }
                agent_message::Message::Preflight(v) => {
                    struct_ser.serialize_field("preflight", v)?;
                }
                agent_message::Message::Probe(v) => {
                    struct_ser.serialize_field("probe", v)?;
                }
                agent_message::Message::Goodbye(v) => {
                    struct_ser.serialize_field("goodbye", v)?;
                }
                agent_message::Message::ClockUnixMs(v) => {
                    #[allow(clippy::needless_borrow)]
                    #[allow(clippy::needless_borrows_for_generic_args)]
                    struct_ser.serialize_field("clockUnixMs", ToString::to_string(&v).as_str())?;
                }
            }
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for AgentMessage {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "hello",
            "report",
            "log",
            "preflight",
            "probe",
            "goodbye",
            "clock_unix_ms",
            "clockUnixMs",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Hello,
            Report,
            Log,
            Preflight,
            Probe,
            Goodbye,
            ClockUnixMs,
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
                            "hello" => Ok(GeneratedField::Hello),
                            "report" => Ok(GeneratedField::Report),
                            "log" => Ok(GeneratedField::Log),
                            "preflight" => Ok(GeneratedField::Preflight),
                            "probe" => Ok(GeneratedField::Probe),
                            "goodbye" => Ok(GeneratedField::Goodbye),
                            "clockUnixMs" | "clock_unix_ms" => Ok(GeneratedField::ClockUnixMs),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = AgentMessage;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.AgentMessage")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<AgentMessage, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut message__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Hello => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("hello"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(agent_message::Message::Hello)
;
                        }
                        GeneratedField::Report => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("report"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(agent_message::Message::Report)
;
                        }
                        GeneratedField::Log => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("log"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(agent_message::Message::Log)
;
                        }
                        GeneratedField::Preflight => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("preflight"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(agent_message::Message::Preflight)
;
                        }
                        GeneratedField::Probe => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("probe"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(agent_message::Message::Probe)
;
                        }
                        GeneratedField::Goodbye => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("goodbye"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(agent_message::Message::Goodbye)
;
                        }
                        GeneratedField::ClockUnixMs => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("clockUnixMs"));
                            }
                            message__ = map_.next_value::<::std::option::Option<::pbjson::private::NumberDeserialize<_>>>()?.map(|x| agent_message::Message::ClockUnixMs(x.0));
                        }
                    }
                }
                Ok(AgentMessage {
                    message: message__,
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.AgentMessage", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ArtifactChunk {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.ArtifactChunk", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("data", pbjson::private::base64::encode(&self.data).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ArtifactChunk {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "data",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Data,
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
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ArtifactChunk;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.ArtifactChunk")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ArtifactChunk, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut data__ = None;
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
                    }
                }
                Ok(ArtifactChunk {
                    data: data__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.ArtifactChunk", FIELDS, GeneratedVisitor)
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.EtcdMember", len)?;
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
            struct_ser.serialize_field("learner", &self.learner)?;
        }
        if true {
            struct_ser.serialize_field("started", &self.started)?;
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
            "learner",
            "started",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
            Name,
            PeerUrls,
            Learner,
            Started,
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
                            "learner" => Ok(GeneratedField::Learner),
                            "started" => Ok(GeneratedField::Started),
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
                formatter.write_str("struct muster.join.v1.EtcdMember")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<EtcdMember, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut name__ = None;
                let mut peer_urls__ = None;
                let mut learner__ = None;
                let mut started__ = None;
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
                        GeneratedField::Learner => {
                            if learner__.is_some() {
                                return Err(serde::de::Error::duplicate_field("learner"));
                            }
                            learner__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Started => {
                            if started__.is_some() {
                                return Err(serde::de::Error::duplicate_field("started"));
                            }
                            started__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(EtcdMember {
                    id: id__.unwrap_or_default(),
                    name: name__.unwrap_or_default(),
                    peer_urls: peer_urls__.unwrap_or_default(),
                    learner: learner__.unwrap_or_default(),
                    started: started__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.EtcdMember", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for EtcdMembers {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.EtcdMembers", len)?;
        if true {
            struct_ser.serialize_field("members", &self.members)?;
        }
        if true {
            struct_ser.serialize_field("selfId", &self.self_id)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for EtcdMembers {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "members",
            "self_id",
            "selfId",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Members,
            SelfId,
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
                            "selfId" | "self_id" => Ok(GeneratedField::SelfId),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = EtcdMembers;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.EtcdMembers")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<EtcdMembers, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut members__ = None;
                let mut self_id__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Members => {
                            if members__.is_some() {
                                return Err(serde::de::Error::duplicate_field("members"));
                            }
                            members__ = Some(map_.next_value()?);
                        }
                        GeneratedField::SelfId => {
                            if self_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("selfId"));
                            }
                            self_id__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(EtcdMembers {
                    members: members__.unwrap_or_default(),
                    self_id: self_id__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.EtcdMembers", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Failure {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.Failure", len)?;
        if true {
            struct_ser.serialize_field("cause", &self.cause)?;
        }
        if true {
            struct_ser.serialize_field("message", &self.message)?;
        }
        if true {
            struct_ser.serialize_field("clean", &self.clean)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Failure {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "cause",
            "message",
            "clean",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Cause,
            Message,
            Clean,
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
                            "cause" => Ok(GeneratedField::Cause),
                            "message" => Ok(GeneratedField::Message),
                            "clean" => Ok(GeneratedField::Clean),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Failure;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.Failure")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Failure, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut cause__ = None;
                let mut message__ = None;
                let mut clean__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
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
                        GeneratedField::Clean => {
                            if clean__.is_some() {
                                return Err(serde::de::Error::duplicate_field("clean"));
                            }
                            clean__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Failure {
                    cause: cause__.unwrap_or_default(),
                    message: message__.unwrap_or_default(),
                    clean: clean__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.Failure", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for File {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.File", len)?;
        if true {
            struct_ser.serialize_field("path", &self.path)?;
        }
        if true {
            struct_ser.serialize_field("mode", &self.mode)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("content", pbjson::private::base64::encode(&self.content).as_str())?;
        }
        if true {
            struct_ser.serialize_field("transient", &self.transient)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for File {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "path",
            "mode",
            "content",
            "transient",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Path,
            Mode,
            Content,
            Transient,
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
                            "path" => Ok(GeneratedField::Path),
                            "mode" => Ok(GeneratedField::Mode),
                            "content" => Ok(GeneratedField::Content),
                            "transient" => Ok(GeneratedField::Transient),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = File;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.File")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<File, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut path__ = None;
                let mut mode__ = None;
                let mut content__ = None;
                let mut transient__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Path => {
                            if path__.is_some() {
                                return Err(serde::de::Error::duplicate_field("path"));
                            }
                            path__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Mode => {
                            if mode__.is_some() {
                                return Err(serde::de::Error::duplicate_field("mode"));
                            }
                            mode__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Content => {
                            if content__.is_some() {
                                return Err(serde::de::Error::duplicate_field("content"));
                            }
                            content__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Transient => {
                            if transient__.is_some() {
                                return Err(serde::de::Error::duplicate_field("transient"));
                            }
                            transient__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(File {
                    path: path__.unwrap_or_default(),
                    mode: mode__.unwrap_or_default(),
                    content: content__.unwrap_or_default(),
                    transient: transient__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.File", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for GetArtifactFileRequest {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.GetArtifactFileRequest", len)?;
        if true {
            struct_ser.serialize_field("sha256", &self.sha256)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("offset", ToString::to_string(&self.offset).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for GetArtifactFileRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "sha256",
            "offset",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Sha256,
            Offset,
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
                            "sha256" => Ok(GeneratedField::Sha256),
                            "offset" => Ok(GeneratedField::Offset),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = GetArtifactFileRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.GetArtifactFileRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<GetArtifactFileRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut sha256__ = None;
                let mut offset__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Sha256 => {
                            if sha256__.is_some() {
                                return Err(serde::de::Error::duplicate_field("sha256"));
                            }
                            sha256__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Offset => {
                            if offset__.is_some() {
                                return Err(serde::de::Error::duplicate_field("offset"));
                            }
                            offset__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(GetArtifactFileRequest {
                    sha256: sha256__.unwrap_or_default(),
                    offset: offset__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.GetArtifactFileRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for GetSnapshotRequest {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let len = 0;
        let struct_ser = serializer.serialize_struct("muster.join.v1.GetSnapshotRequest", len)?;
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for GetSnapshotRequest {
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
            type Value = GetSnapshotRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.GetSnapshotRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<GetSnapshotRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                while map_.next_key::<GeneratedField>()?.is_some() {
                    let _ = map_.next_value::<serde::de::IgnoredAny>()?;
                }
                Ok(GetSnapshotRequest {
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.GetSnapshotRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Goodbye {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.Goodbye", len)?;
        if true {
            struct_ser.serialize_field("finished", &self.finished)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Goodbye {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "finished",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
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
            type Value = Goodbye;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.Goodbye")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Goodbye, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut finished__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Finished => {
                            if finished__.is_some() {
                                return Err(serde::de::Error::duplicate_field("finished"));
                            }
                            finished__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Goodbye {
                    finished: finished__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.Goodbye", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Hello {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.Hello", len)?;
        if true {
            struct_ser.serialize_field("agentVersion", &self.agent_version)?;
        }
        if true {
            struct_ser.serialize_field("bootId", &self.boot_id)?;
        }
        if let Some(v) = self.facts.as_ref() {
            struct_ser.serialize_field("facts", v)?;
        }
        if let Some(v) = self.preflight.as_ref() {
            struct_ser.serialize_field("preflight", v)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("generation", ToString::to_string(&self.generation).as_str())?;
        }
        if true {
            struct_ser.serialize_field("simulated", &self.simulated)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("instance", ToString::to_string(&self.instance).as_str())?;
        }
        if true {
            struct_ser.serialize_field("wasTakenOver", &self.was_taken_over)?;
        }
        if true {
            struct_ser.serialize_field("jobKinds", &self.job_kinds)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("logPosition", pbjson::private::base64::encode(&self.log_position).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Hello {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "agent_version",
            "agentVersion",
            "boot_id",
            "bootId",
            "facts",
            "preflight",
            "generation",
            "simulated",
            "instance",
            "was_taken_over",
            "wasTakenOver",
            "job_kinds",
            "jobKinds",
            "log_position",
            "logPosition",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            AgentVersion,
            BootId,
            Facts,
            Preflight,
            Generation,
            Simulated,
            Instance,
            WasTakenOver,
            JobKinds,
            LogPosition,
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
                            "agentVersion" | "agent_version" => Ok(GeneratedField::AgentVersion),
                            "bootId" | "boot_id" => Ok(GeneratedField::BootId),
                            "facts" => Ok(GeneratedField::Facts),
                            "preflight" => Ok(GeneratedField::Preflight),
                            "generation" => Ok(GeneratedField::Generation),
                            "simulated" => Ok(GeneratedField::Simulated),
                            "instance" => Ok(GeneratedField::Instance),
                            "wasTakenOver" | "was_taken_over" => Ok(GeneratedField::WasTakenOver),
                            "jobKinds" | "job_kinds" => Ok(GeneratedField::JobKinds),
                            "logPosition" | "log_position" => Ok(GeneratedField::LogPosition),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Hello;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.Hello")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Hello, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut agent_version__ = None;
                let mut boot_id__ = None;
                let mut facts__ = None;
                let mut preflight__ = None;
                let mut generation__ = None;
                let mut simulated__ = None;
                let mut instance__ = None;
                let mut was_taken_over__ = None;
                let mut job_kinds__ = None;
                let mut log_position__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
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
                        GeneratedField::Generation => {
                            if generation__.is_some() {
                                return Err(serde::de::Error::duplicate_field("generation"));
                            }
                            generation__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Simulated => {
                            if simulated__.is_some() {
                                return Err(serde::de::Error::duplicate_field("simulated"));
                            }
                            simulated__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Instance => {
                            if instance__.is_some() {
                                return Err(serde::de::Error::duplicate_field("instance"));
                            }
                            instance__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::WasTakenOver => {
                            if was_taken_over__.is_some() {
                                return Err(serde::de::Error::duplicate_field("wasTakenOver"));
                            }
                            was_taken_over__ = Some(map_.next_value()?);
                        }
                        GeneratedField::JobKinds => {
                            if job_kinds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("jobKinds"));
                            }
                            job_kinds__ = Some(map_.next_value()?);
                        }
                        GeneratedField::LogPosition => {
                            if log_position__.is_some() {
                                return Err(serde::de::Error::duplicate_field("logPosition"));
                            }
                            log_position__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(Hello {
                    agent_version: agent_version__.unwrap_or_default(),
                    boot_id: boot_id__.unwrap_or_default(),
                    facts: facts__,
                    preflight: preflight__,
                    generation: generation__.unwrap_or_default(),
                    simulated: simulated__.unwrap_or_default(),
                    instance: instance__.unwrap_or_default(),
                    was_taken_over: was_taken_over__.unwrap_or_default(),
                    job_kinds: job_kinds__.unwrap_or_default(),
                    log_position: log_position__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.Hello", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Instruction {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.Instruction", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("revision", ToString::to_string(&self.revision).as_str())?;
        }
        if true {
            struct_ser.serialize_field("attempt", &self.attempt)?;
        }
        if true {
            struct_ser.serialize_field("nodeName", &self.node_name)?;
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
            struct_ser.serialize_field("message", &self.message)?;
        }
        if true {
            struct_ser.serialize_field("hold", &self.hold)?;
        }
        if true {
            struct_ser.serialize_field("steps", &self.steps)?;
        }
        if true {
            struct_ser.serialize_field("complete", &self.complete)?;
        }
        if true {
            struct_ser.serialize_field("kubernetesVersion", &self.kubernetes_version)?;
        }
        if true {
            struct_ser.serialize_field("removedServers", &self.removed_servers.iter().map(ToString::to_string).collect::<Vec<_>>())?;
        }
        if let Some(v) = self.requirements.as_ref() {
            struct_ser.serialize_field("requirements", v)?;
        }
        if true {
            struct_ser.serialize_field("wantsFirmwareKey", &self.wants_firmware_key)?;
        }
        if true {
            struct_ser.serialize_field("wantsTunnel", &self.wants_tunnel)?;
        }
        if true {
            struct_ser.serialize_field("wantsNewKeys", &self.wants_new_keys)?;
        }
        if true {
            struct_ser.serialize_field("virtualIps", &self.virtual_ips)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Instruction {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "revision",
            "attempt",
            "node_name",
            "nodeName",
            "cluster",
            "phase",
            "message",
            "hold",
            "steps",
            "complete",
            "kubernetes_version",
            "kubernetesVersion",
            "removed_servers",
            "removedServers",
            "requirements",
            "wants_firmware_key",
            "wantsFirmwareKey",
            "wants_tunnel",
            "wantsTunnel",
            "wants_new_keys",
            "wantsNewKeys",
            "virtual_ips",
            "virtualIps",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Revision,
            Attempt,
            NodeName,
            Cluster,
            Phase,
            Message,
            Hold,
            Steps,
            Complete,
            KubernetesVersion,
            RemovedServers,
            Requirements,
            WantsFirmwareKey,
            WantsTunnel,
            WantsNewKeys,
            VirtualIps,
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
                            "attempt" => Ok(GeneratedField::Attempt),
                            "nodeName" | "node_name" => Ok(GeneratedField::NodeName),
                            "cluster" => Ok(GeneratedField::Cluster),
                            "phase" => Ok(GeneratedField::Phase),
                            "message" => Ok(GeneratedField::Message),
                            "hold" => Ok(GeneratedField::Hold),
                            "steps" => Ok(GeneratedField::Steps),
                            "complete" => Ok(GeneratedField::Complete),
                            "kubernetesVersion" | "kubernetes_version" => Ok(GeneratedField::KubernetesVersion),
                            "removedServers" | "removed_servers" => Ok(GeneratedField::RemovedServers),
                            "requirements" => Ok(GeneratedField::Requirements),
                            "wantsFirmwareKey" | "wants_firmware_key" => Ok(GeneratedField::WantsFirmwareKey),
                            "wantsTunnel" | "wants_tunnel" => Ok(GeneratedField::WantsTunnel),
                            "wantsNewKeys" | "wants_new_keys" => Ok(GeneratedField::WantsNewKeys),
                            "virtualIps" | "virtual_ips" => Ok(GeneratedField::VirtualIps),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Instruction;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.Instruction")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Instruction, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut revision__ = None;
                let mut attempt__ = None;
                let mut node_name__ = None;
                let mut cluster__ = None;
                let mut phase__ = None;
                let mut message__ = None;
                let mut hold__ = None;
                let mut steps__ = None;
                let mut complete__ = None;
                let mut kubernetes_version__ = None;
                let mut removed_servers__ = None;
                let mut requirements__ = None;
                let mut wants_firmware_key__ = None;
                let mut wants_tunnel__ = None;
                let mut wants_new_keys__ = None;
                let mut virtual_ips__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Revision => {
                            if revision__.is_some() {
                                return Err(serde::de::Error::duplicate_field("revision"));
                            }
                            revision__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Attempt => {
                            if attempt__.is_some() {
                                return Err(serde::de::Error::duplicate_field("attempt"));
                            }
                            attempt__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::NodeName => {
                            if node_name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeName"));
                            }
                            node_name__ = Some(map_.next_value()?);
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
                        GeneratedField::Message => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("message"));
                            }
                            message__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Hold => {
                            if hold__.is_some() {
                                return Err(serde::de::Error::duplicate_field("hold"));
                            }
                            hold__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Steps => {
                            if steps__.is_some() {
                                return Err(serde::de::Error::duplicate_field("steps"));
                            }
                            steps__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Complete => {
                            if complete__.is_some() {
                                return Err(serde::de::Error::duplicate_field("complete"));
                            }
                            complete__ = Some(map_.next_value()?);
                        }
                        GeneratedField::KubernetesVersion => {
                            if kubernetes_version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kubernetesVersion"));
                            }
                            kubernetes_version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::RemovedServers => {
                            if removed_servers__.is_some() {
                                return Err(serde::de::Error::duplicate_field("removedServers"));
                            }
                            removed_servers__ = 
                                Some(map_.next_value::<Vec<::pbjson::private::NumberDeserialize<_>>>()?
                                    .into_iter().map(|x| x.0).collect())
                            ;
                        }
                        GeneratedField::Requirements => {
                            if requirements__.is_some() {
                                return Err(serde::de::Error::duplicate_field("requirements"));
                            }
                            requirements__ = map_.next_value()?;
                        }
                        GeneratedField::WantsFirmwareKey => {
                            if wants_firmware_key__.is_some() {
                                return Err(serde::de::Error::duplicate_field("wantsFirmwareKey"));
                            }
                            wants_firmware_key__ = Some(map_.next_value()?);
                        }
                        GeneratedField::WantsTunnel => {
                            if wants_tunnel__.is_some() {
                                return Err(serde::de::Error::duplicate_field("wantsTunnel"));
                            }
                            wants_tunnel__ = Some(map_.next_value()?);
                        }
                        GeneratedField::WantsNewKeys => {
                            if wants_new_keys__.is_some() {
                                return Err(serde::de::Error::duplicate_field("wantsNewKeys"));
                            }
                            wants_new_keys__ = Some(map_.next_value()?);
                        }
                        GeneratedField::VirtualIps => {
                            if virtual_ips__.is_some() {
                                return Err(serde::de::Error::duplicate_field("virtualIps"));
                            }
                            virtual_ips__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Instruction {
                    revision: revision__.unwrap_or_default(),
                    attempt: attempt__.unwrap_or_default(),
                    node_name: node_name__.unwrap_or_default(),
                    cluster: cluster__.unwrap_or_default(),
                    phase: phase__.unwrap_or_default(),
                    message: message__.unwrap_or_default(),
                    hold: hold__.unwrap_or_default(),
                    steps: steps__.unwrap_or_default(),
                    complete: complete__.unwrap_or_default(),
                    kubernetes_version: kubernetes_version__.unwrap_or_default(),
                    removed_servers: removed_servers__.unwrap_or_default(),
                    requirements: requirements__,
                    wants_firmware_key: wants_firmware_key__.unwrap_or_default(),
                    wants_tunnel: wants_tunnel__.unwrap_or_default(),
                    wants_new_keys: wants_new_keys__.unwrap_or_default(),
                    virtual_ips: virtual_ips__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.Instruction", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for IssueKubeletCertificateRequest {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.IssueKubeletCertificateRequest", len)?;
        if true {
            struct_ser.serialize_field("attempt", &self.attempt)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("csrDer", pbjson::private::base64::encode(&self.csr_der).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for IssueKubeletCertificateRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "attempt",
            "csr_der",
            "csrDer",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Attempt,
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
                            "attempt" => Ok(GeneratedField::Attempt),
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
            type Value = IssueKubeletCertificateRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.IssueKubeletCertificateRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<IssueKubeletCertificateRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut attempt__ = None;
                let mut csr_der__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Attempt => {
                            if attempt__.is_some() {
                                return Err(serde::de::Error::duplicate_field("attempt"));
                            }
                            attempt__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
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
                Ok(IssueKubeletCertificateRequest {
                    attempt: attempt__.unwrap_or_default(),
                    csr_der: csr_der__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.IssueKubeletCertificateRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for IssueKubeletCertificateResponse {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.IssueKubeletCertificateResponse", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("certificateDer", pbjson::private::base64::encode(&self.certificate_der).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for IssueKubeletCertificateResponse {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "certificate_der",
            "certificateDer",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            CertificateDer,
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
                            "certificateDer" | "certificate_der" => Ok(GeneratedField::CertificateDer),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = IssueKubeletCertificateResponse;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.IssueKubeletCertificateResponse")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<IssueKubeletCertificateResponse, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut certificate_der__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::CertificateDer => {
                            if certificate_der__.is_some() {
                                return Err(serde::de::Error::duplicate_field("certificateDer"));
                            }
                            certificate_der__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(IssueKubeletCertificateResponse {
                    certificate_der: certificate_der__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.IssueKubeletCertificateResponse", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for LogLines {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.LogLines", len)?;
        if true {
            struct_ser.serialize_field("attempt", &self.attempt)?;
        }
        if true {
            struct_ser.serialize_field("step", &self.step)?;
        }
        if true {
            struct_ser.serialize_field("lines", &self.lines)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for LogLines {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "attempt",
            "step",
            "lines",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Attempt,
            Step,
            Lines,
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
                            "attempt" => Ok(GeneratedField::Attempt),
                            "step" => Ok(GeneratedField::Step),
                            "lines" => Ok(GeneratedField::Lines),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = LogLines;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.LogLines")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<LogLines, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut attempt__ = None;
                let mut step__ = None;
                let mut lines__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Attempt => {
                            if attempt__.is_some() {
                                return Err(serde::de::Error::duplicate_field("attempt"));
                            }
                            attempt__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Step => {
                            if step__.is_some() {
                                return Err(serde::de::Error::duplicate_field("step"));
                            }
                            step__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Lines => {
                            if lines__.is_some() {
                                return Err(serde::de::Error::duplicate_field("lines"));
                            }
                            lines__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(LogLines {
                    attempt: attempt__.unwrap_or_default(),
                    step: step__.unwrap_or_default(),
                    lines: lines__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.LogLines", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for NodeObservation {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.NodeObservation", len)?;
        if true {
            struct_ser.serialize_field("found", &self.found)?;
        }
        if true {
            struct_ser.serialize_field("ready", &self.ready)?;
        }
        if true {
            struct_ser.serialize_field("reason", &self.reason)?;
        }
        if true {
            struct_ser.serialize_field("message", &self.message)?;
        }
        if true {
            struct_ser.serialize_field("kubeletVersion", &self.kubelet_version)?;
        }
        if true {
            struct_ser.serialize_field("uid", &self.uid)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for NodeObservation {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "found",
            "ready",
            "reason",
            "message",
            "kubelet_version",
            "kubeletVersion",
            "uid",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Found,
            Ready,
            Reason,
            Message,
            KubeletVersion,
            Uid,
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
                            "found" => Ok(GeneratedField::Found),
                            "ready" => Ok(GeneratedField::Ready),
                            "reason" => Ok(GeneratedField::Reason),
                            "message" => Ok(GeneratedField::Message),
                            "kubeletVersion" | "kubelet_version" => Ok(GeneratedField::KubeletVersion),
                            "uid" => Ok(GeneratedField::Uid),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = NodeObservation;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.NodeObservation")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<NodeObservation, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut found__ = None;
                let mut ready__ = None;
                let mut reason__ = None;
                let mut message__ = None;
                let mut kubelet_version__ = None;
                let mut uid__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Found => {
                            if found__.is_some() {
                                return Err(serde::de::Error::duplicate_field("found"));
                            }
                            found__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Ready => {
                            if ready__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ready"));
                            }
                            ready__ = Some(map_.next_value()?);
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
                        GeneratedField::KubeletVersion => {
                            if kubelet_version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kubeletVersion"));
                            }
                            kubelet_version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Uid => {
                            if uid__.is_some() {
                                return Err(serde::de::Error::duplicate_field("uid"));
                            }
                            uid__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(NodeObservation {
                    found: found__.unwrap_or_default(),
                    ready: ready__.unwrap_or_default(),
                    reason: reason__.unwrap_or_default(),
                    message: message__.unwrap_or_default(),
                    kubelet_version: kubelet_version__.unwrap_or_default(),
                    uid: uid__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.NodeObservation", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Outcome {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unspecified => "OUTCOME_UNSPECIFIED",
            Self::Started => "OUTCOME_STARTED",
            Self::Progress => "OUTCOME_PROGRESS",
            Self::Succeeded => "OUTCOME_SUCCEEDED",
            Self::Failed => "OUTCOME_FAILED",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for Outcome {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "OUTCOME_UNSPECIFIED",
            "OUTCOME_STARTED",
            "OUTCOME_PROGRESS",
            "OUTCOME_SUCCEEDED",
            "OUTCOME_FAILED",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = Outcome;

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
                    "OUTCOME_UNSPECIFIED" => Ok(Outcome::Unspecified),
                    "OUTCOME_STARTED" => Ok(Outcome::Started),
                    "OUTCOME_PROGRESS" => Ok(Outcome::Progress),
                    "OUTCOME_SUCCEEDED" => Ok(Outcome::Succeeded),
                    "OUTCOME_FAILED" => Ok(Outcome::Failed),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for PatchResult {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.PatchResult", len)?;
        if true {
            struct_ser.serialize_field("packages", &self.packages)?;
        }
        if true {
            struct_ser.serialize_field("hasDownloads", &self.has_downloads)?;
        }
        if true {
            struct_ser.serialize_field("needsReboot", &self.needs_reboot)?;
        }
        if true {
            struct_ser.serialize_field("kernel", &self.kernel)?;
        }
        if true {
            struct_ser.serialize_field("hasOtherUpdates", &self.has_other_updates)?;
        }
        if true {
            struct_ser.serialize_field("withheld", &self.withheld)?;
        }
        if true {
            struct_ser.serialize_field("installed", &self.installed)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for PatchResult {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "packages",
            "has_downloads",
            "hasDownloads",
            "needs_reboot",
            "needsReboot",
            "kernel",
            "has_other_updates",
            "hasOtherUpdates",
            "withheld",
            "installed",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Packages,
            HasDownloads,
            NeedsReboot,
            Kernel,
            HasOtherUpdates,
            Withheld,
            Installed,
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
                            "packages" => Ok(GeneratedField::Packages),
                            "hasDownloads" | "has_downloads" => Ok(GeneratedField::HasDownloads),
                            "needsReboot" | "needs_reboot" => Ok(GeneratedField::NeedsReboot),
                            "kernel" => Ok(GeneratedField::Kernel),
                            "hasOtherUpdates" | "has_other_updates" => Ok(GeneratedField::HasOtherUpdates),
                            "withheld" => Ok(GeneratedField::Withheld),
                            "installed" => Ok(GeneratedField::Installed),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = PatchResult;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.PatchResult")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<PatchResult, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut packages__ = None;
                let mut has_downloads__ = None;
                let mut needs_reboot__ = None;
                let mut kernel__ = None;
                let mut has_other_updates__ = None;
                let mut withheld__ = None;
                let mut installed__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Packages => {
                            if packages__.is_some() {
                                return Err(serde::de::Error::duplicate_field("packages"));
                            }
                            packages__ = Some(map_.next_value()?);
                        }
                        GeneratedField::HasDownloads => {
                            if has_downloads__.is_some() {
                                return Err(serde::de::Error::duplicate_field("hasDownloads"));
                            }
                            has_downloads__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NeedsReboot => {
                            if needs_reboot__.is_some() {
                                return Err(serde::de::Error::duplicate_field("needsReboot"));
                            }
                            needs_reboot__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Kernel => {
                            if kernel__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kernel"));
                            }
                            kernel__ = Some(map_.next_value()?);
                        }
                        GeneratedField::HasOtherUpdates => {
                            if has_other_updates__.is_some() {
                                return Err(serde::de::Error::duplicate_field("hasOtherUpdates"));
                            }
                            has_other_updates__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Withheld => {
                            if withheld__.is_some() {
                                return Err(serde::de::Error::duplicate_field("withheld"));
                            }
                            withheld__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Installed => {
                            if installed__.is_some() {
                                return Err(serde::de::Error::duplicate_field("installed"));
                            }
                            installed__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(PatchResult {
                    packages: packages__.unwrap_or_default(),
                    has_downloads: has_downloads__.unwrap_or_default(),
                    needs_reboot: needs_reboot__.unwrap_or_default(),
                    kernel: kernel__.unwrap_or_default(),
                    has_other_updates: has_other_updates__.unwrap_or_default(),
                    withheld: withheld__.unwrap_or_default(),
                    installed: installed__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.PatchResult", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Probe {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let len = 0;
        let struct_ser = serializer.serialize_struct("muster.join.v1.Probe", len)?;
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Probe {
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
            type Value = Probe;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.Probe")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Probe, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                while map_.next_key::<GeneratedField>()?.is_some() {
                    let _ = map_.next_value::<serde::de::IgnoredAny>()?;
                }
                Ok(Probe {
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.Probe", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for PutSnapshotResponse {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let len = 0;
        let struct_ser = serializer.serialize_struct("muster.join.v1.PutSnapshotResponse", len)?;
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for PutSnapshotResponse {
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
            type Value = PutSnapshotResponse;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.PutSnapshotResponse")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<PutSnapshotResponse, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                while map_.next_key::<GeneratedField>()?.is_some() {
                    let _ = map_.next_value::<serde::de::IgnoredAny>()?;
                }
                Ok(PutSnapshotResponse {
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.PutSnapshotResponse", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RenewRequest {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.RenewRequest", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("csrDer", pbjson::private::base64::encode(&self.csr_der).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("generation", ToString::to_string(&self.generation).as_str())?;
        }
        if let Some(v) = self.device_key.as_ref() {
            struct_ser.serialize_field("deviceKey", v)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("sealingPublicKey", pbjson::private::base64::encode(&self.sealing_public_key).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RenewRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "csr_der",
            "csrDer",
            "generation",
            "device_key",
            "deviceKey",
            "sealing_public_key",
            "sealingPublicKey",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            CsrDer,
            Generation,
            DeviceKey,
            SealingPublicKey,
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
                            "csrDer" | "csr_der" => Ok(GeneratedField::CsrDer),
                            "generation" => Ok(GeneratedField::Generation),
                            "deviceKey" | "device_key" => Ok(GeneratedField::DeviceKey),
                            "sealingPublicKey" | "sealing_public_key" => Ok(GeneratedField::SealingPublicKey),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RenewRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.RenewRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RenewRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut csr_der__ = None;
                let mut generation__ = None;
                let mut device_key__ = None;
                let mut sealing_public_key__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::CsrDer => {
                            if csr_der__.is_some() {
                                return Err(serde::de::Error::duplicate_field("csrDer"));
                            }
                            csr_der__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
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
                        GeneratedField::DeviceKey => {
                            if device_key__.is_some() {
                                return Err(serde::de::Error::duplicate_field("deviceKey"));
                            }
                            device_key__ = map_.next_value()?;
                        }
                        GeneratedField::SealingPublicKey => {
                            if sealing_public_key__.is_some() {
                                return Err(serde::de::Error::duplicate_field("sealingPublicKey"));
                            }
                            sealing_public_key__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(RenewRequest {
                    csr_der: csr_der__.unwrap_or_default(),
                    generation: generation__.unwrap_or_default(),
                    device_key: device_key__,
                    sealing_public_key: sealing_public_key__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.RenewRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RenewResponse {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.RenewResponse", len)?;
        if true {
            struct_ser.serialize_field("certificateChain", &self.certificate_chain.iter().map(pbjson::private::base64::encode).collect::<Vec<_>>())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("generation", ToString::to_string(&self.generation).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RenewResponse {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "certificate_chain",
            "certificateChain",
            "generation",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            CertificateChain,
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
                            "certificateChain" | "certificate_chain" => Ok(GeneratedField::CertificateChain),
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
            type Value = RenewResponse;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.RenewResponse")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RenewResponse, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut certificate_chain__ = None;
                let mut generation__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::CertificateChain => {
                            if certificate_chain__.is_some() {
                                return Err(serde::de::Error::duplicate_field("certificateChain"));
                            }
                            certificate_chain__ = 
                                Some(map_.next_value::<Vec<::pbjson::private::BytesDeserialize<_>>>()?
                                    .into_iter().map(|x| x.0).collect())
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
                Ok(RenewResponse {
                    certificate_chain: certificate_chain__.unwrap_or_default(),
                    generation: generation__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.RenewResponse", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Report {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.Report", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("sequence", ToString::to_string(&self.sequence).as_str())?;
        }
        if true {
            struct_ser.serialize_field("attempt", &self.attempt)?;
        }
        if true {
            struct_ser.serialize_field("step", &self.step)?;
        }
        if true {
            let v = Outcome::try_from(self.outcome)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.outcome)))?;
            struct_ser.serialize_field("outcome", &v)?;
        }
        if true {
            struct_ser.serialize_field("phase", &self.phase)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("elapsedMs", ToString::to_string(&self.elapsed_ms).as_str())?;
        }
        if let Some(v) = self.failure.as_ref() {
            struct_ser.serialize_field("failure", v)?;
        }
        if let Some(v) = self.etcd_members.as_ref() {
            struct_ser.serialize_field("etcdMembers", v)?;
        }
        if let Some(v) = self.node.as_ref() {
            struct_ser.serialize_field("node", v)?;
        }
        if true {
            struct_ser.serialize_field("summary", &self.summary)?;
        }
        if let Some(v) = self.patch.as_ref() {
            struct_ser.serialize_field("patch", v)?;
        }
        if true {
            struct_ser.serialize_field("keptStaticPods", &self.kept_static_pods)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Report {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "sequence",
            "attempt",
            "step",
            "outcome",
            "phase",
            "elapsed_ms",
            "elapsedMs",
            "failure",
            "etcd_members",
            "etcdMembers",
            "node",
            "summary",
            "patch",
            "kept_static_pods",
            "keptStaticPods",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Sequence,
            Attempt,
            Step,
            Outcome,
            Phase,
            ElapsedMs,
            Failure,
            EtcdMembers,
            Node,
            Summary,
            Patch,
            KeptStaticPods,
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
                            "attempt" => Ok(GeneratedField::Attempt),
                            "step" => Ok(GeneratedField::Step),
                            "outcome" => Ok(GeneratedField::Outcome),
                            "phase" => Ok(GeneratedField::Phase),
                            "elapsedMs" | "elapsed_ms" => Ok(GeneratedField::ElapsedMs),
                            "failure" => Ok(GeneratedField::Failure),
                            "etcdMembers" | "etcd_members" => Ok(GeneratedField::EtcdMembers),
                            "node" => Ok(GeneratedField::Node),
                            "summary" => Ok(GeneratedField::Summary),
                            "patch" => Ok(GeneratedField::Patch),
                            "keptStaticPods" | "kept_static_pods" => Ok(GeneratedField::KeptStaticPods),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Report;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.Report")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Report, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut sequence__ = None;
                let mut attempt__ = None;
                let mut step__ = None;
                let mut outcome__ = None;
                let mut phase__ = None;
                let mut elapsed_ms__ = None;
                let mut failure__ = None;
                let mut etcd_members__ = None;
                let mut node__ = None;
                let mut summary__ = None;
                let mut patch__ = None;
                let mut kept_static_pods__ = None;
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
                        GeneratedField::Attempt => {
                            if attempt__.is_some() {
                                return Err(serde::de::Error::duplicate_field("attempt"));
                            }
                            attempt__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Step => {
                            if step__.is_some() {
                                return Err(serde::de::Error::duplicate_field("step"));
                            }
                            step__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Outcome => {
                            if outcome__.is_some() {
                                return Err(serde::de::Error::duplicate_field("outcome"));
                            }
                            outcome__ = Some(map_.next_value::<Outcome>()? as i32);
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
                        GeneratedField::Failure => {
                            if failure__.is_some() {
                                return Err(serde::de::Error::duplicate_field("failure"));
                            }
                            failure__ = map_.next_value()?;
                        }
                        GeneratedField::EtcdMembers => {
                            if etcd_members__.is_some() {
                                return Err(serde::de::Error::duplicate_field("etcdMembers"));
                            }
                            etcd_members__ = map_.next_value()?;
                        }
                        GeneratedField::Node => {
                            if node__.is_some() {
                                return Err(serde::de::Error::duplicate_field("node"));
                            }
                            node__ = map_.next_value()?;
                        }
                        GeneratedField::Summary => {
                            if summary__.is_some() {
                                return Err(serde::de::Error::duplicate_field("summary"));
                            }
                            summary__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Patch => {
                            if patch__.is_some() {
                                return Err(serde::de::Error::duplicate_field("patch"));
                            }
                            patch__ = map_.next_value()?;
                        }
                        GeneratedField::KeptStaticPods => {
                            if kept_static_pods__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keptStaticPods"));
                            }
                            kept_static_pods__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Report {
                    sequence: sequence__.unwrap_or_default(),
                    attempt: attempt__.unwrap_or_default(),
                    step: step__.unwrap_or_default(),
                    outcome: outcome__.unwrap_or_default(),
                    phase: phase__.unwrap_or_default(),
                    elapsed_ms: elapsed_ms__.unwrap_or_default(),
                    failure: failure__,
                    etcd_members: etcd_members__,
                    node: node__,
                    summary: summary__.unwrap_or_default(),
                    patch: patch__,
                    kept_static_pods: kept_static_pods__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.Report", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ReportAck {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.ReportAck", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("sequence", ToString::to_string(&self.sequence).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ReportAck {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "sequence",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Sequence,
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
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ReportAck;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.ReportAck")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ReportAck, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut sequence__ = None;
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
                    }
                }
                Ok(ReportAck {
                    sequence: sequence__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.ReportAck", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for SealContext {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.SealContext", len)?;
        if true {
            struct_ser.serialize_field("fleet", &self.fleet)?;
        }
        if true {
            struct_ser.serialize_field("nodeId", &self.node_id)?;
        }
        if true {
            struct_ser.serialize_field("attempt", &self.attempt)?;
        }
        if true {
            struct_ser.serialize_field("step", &self.step)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for SealContext {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "fleet",
            "node_id",
            "nodeId",
            "attempt",
            "step",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Fleet,
            NodeId,
            Attempt,
            Step,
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
                            "nodeId" | "node_id" => Ok(GeneratedField::NodeId),
                            "attempt" => Ok(GeneratedField::Attempt),
                            "step" => Ok(GeneratedField::Step),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = SealContext;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.SealContext")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<SealContext, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut fleet__ = None;
                let mut node_id__ = None;
                let mut attempt__ = None;
                let mut step__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Fleet => {
                            if fleet__.is_some() {
                                return Err(serde::de::Error::duplicate_field("fleet"));
                            }
                            fleet__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NodeId => {
                            if node_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeId"));
                            }
                            node_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Attempt => {
                            if attempt__.is_some() {
                                return Err(serde::de::Error::duplicate_field("attempt"));
                            }
                            attempt__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Step => {
                            if step__.is_some() {
                                return Err(serde::de::Error::duplicate_field("step"));
                            }
                            step__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(SealContext {
                    fleet: fleet__.unwrap_or_default(),
                    node_id: node_id__.unwrap_or_default(),
                    attempt: attempt__.unwrap_or_default(),
                    step: step__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.SealContext", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Sealed {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.Sealed", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("enc", pbjson::private::base64::encode(&self.enc).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("ciphertext", pbjson::private::base64::encode(&self.ciphertext).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Sealed {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "enc",
            "ciphertext",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Enc,
            Ciphertext,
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
                            "enc" => Ok(GeneratedField::Enc),
                            "ciphertext" => Ok(GeneratedField::Ciphertext),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Sealed;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.Sealed")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Sealed, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut enc__ = None;
                let mut ciphertext__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Enc => {
                            if enc__.is_some() {
                                return Err(serde::de::Error::duplicate_field("enc"));
                            }
                            enc__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Ciphertext => {
                            if ciphertext__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ciphertext"));
                            }
                            ciphertext__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(Sealed {
                    enc: enc__.unwrap_or_default(),
                    ciphertext: ciphertext__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.Sealed", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ServerMessage {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if self.message.is_some() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.ServerMessage", len)?;
        if let Some(v) = self.message.as_ref() {
            match v {
                server_message::Message::Instruction(v) => {
                    struct_ser.serialize_field("instruction", v)?;
                }
                server_message::Message::Ack(v) => {
                    struct_ser.serialize_field("ack", v)?;
                }
                server_message::Message::Welcome(v) => {
                    struct_ser.serialize_field("welcome", v)?;
                }
                server_message::Message::Probe(v) => {
                    struct_ser.serialize_field("probe", v)?;
                }
                server_message::Message::LogPosition(v) => {
                    #[allow(clippy::needless_borrow)]
                    #[allow(clippy::needless_borrows_for_generic_args)]
                    struct_ser.serialize_field("logPosition", pbjson::private::base64::encode(&v).as_str())?;
                }
            }
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ServerMessage {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "instruction",
            "ack",
            "welcome",
            "probe",
            "log_position",
            "logPosition",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Instruction,
            Ack,
            Welcome,
            Probe,
            LogPosition,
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
                            "instruction" => Ok(GeneratedField::Instruction),
                            "ack" => Ok(GeneratedField::Ack),
                            "welcome" => Ok(GeneratedField::Welcome),
                            "probe" => Ok(GeneratedField::Probe),
                            "logPosition" | "log_position" => Ok(GeneratedField::LogPosition),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ServerMessage;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.ServerMessage")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ServerMessage, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut message__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Instruction => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("instruction"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(server_message::Message::Instruction)
;
                        }
                        GeneratedField::Ack => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ack"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(server_message::Message::Ack)
;
                        }
                        GeneratedField::Welcome => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("welcome"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(server_message::Message::Welcome)
;
                        }
                        GeneratedField::Probe => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("probe"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(server_message::Message::Probe)
;
                        }
                        GeneratedField::LogPosition => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("logPosition"));
                            }
                            message__ = map_.next_value::<::std::option::Option<::pbjson::private::BytesDeserialize<_>>>()?.map(|x| server_message::Message::LogPosition(x.0));
                        }
                    }
                }
                Ok(ServerMessage {
                    message: message__,
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.ServerMessage", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for SnapshotChunk {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.SnapshotChunk", len)?;
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("offset", ToString::to_string(&self.offset).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("totalBytes", ToString::to_string(&self.total_bytes).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("data", pbjson::private::base64::encode(&self.data).as_str())?;
        }
        if true {
            struct_ser.serialize_field("simulated", &self.simulated)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for SnapshotChunk {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "id",
            "offset",
            "total_bytes",
            "totalBytes",
            "data",
            "simulated",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
            Offset,
            TotalBytes,
            Data,
            Simulated,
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
                            "offset" => Ok(GeneratedField::Offset),
                            "totalBytes" | "total_bytes" => Ok(GeneratedField::TotalBytes),
                            "data" => Ok(GeneratedField::Data),
                            "simulated" => Ok(GeneratedField::Simulated),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = SnapshotChunk;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.SnapshotChunk")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<SnapshotChunk, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut offset__ = None;
                let mut total_bytes__ = None;
                let mut data__ = None;
                let mut simulated__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Offset => {
                            if offset__.is_some() {
                                return Err(serde::de::Error::duplicate_field("offset"));
                            }
                            offset__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::TotalBytes => {
                            if total_bytes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("totalBytes"));
                            }
                            total_bytes__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Data => {
                            if data__.is_some() {
                                return Err(serde::de::Error::duplicate_field("data"));
                            }
                            data__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Simulated => {
                            if simulated__.is_some() {
                                return Err(serde::de::Error::duplicate_field("simulated"));
                            }
                            simulated__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(SnapshotChunk {
                    id: id__.unwrap_or_default(),
                    offset: offset__.unwrap_or_default(),
                    total_bytes: total_bytes__.unwrap_or_default(),
                    data: data__.unwrap_or_default(),
                    simulated: simulated__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.SnapshotChunk", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for SnapshotPart {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.SnapshotPart", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("enc", pbjson::private::base64::encode(&self.enc).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("ciphertext", pbjson::private::base64::encode(&self.ciphertext).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for SnapshotPart {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "enc",
            "ciphertext",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Enc,
            Ciphertext,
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
                            "enc" => Ok(GeneratedField::Enc),
                            "ciphertext" => Ok(GeneratedField::Ciphertext),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = SnapshotPart;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.SnapshotPart")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<SnapshotPart, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut enc__ = None;
                let mut ciphertext__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Enc => {
                            if enc__.is_some() {
                                return Err(serde::de::Error::duplicate_field("enc"));
                            }
                            enc__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Ciphertext => {
                            if ciphertext__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ciphertext"));
                            }
                            ciphertext__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(SnapshotPart {
                    enc: enc__.unwrap_or_default(),
                    ciphertext: ciphertext__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.SnapshotPart", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Step {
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
        if self.argument.is_some() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.Step", len)?;
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if true {
            struct_ser.serialize_field("kind", &self.kind)?;
        }
        if true {
            struct_ser.serialize_field("open", &self.open)?;
        }
        if true {
            struct_ser.serialize_field("done", &self.done)?;
        }
        if let Some(v) = self.payload.as_ref() {
            struct_ser.serialize_field("payload", v)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("limitMs", ToString::to_string(&self.limit_ms).as_str())?;
        }
        if let Some(v) = self.argument.as_ref() {
            match v {
                step::Argument::Text(v) => {
                    struct_ser.serialize_field("text", v)?;
                }
                step::Argument::Update(v) => {
                    struct_ser.serialize_field("update", v)?;
                }
                step::Argument::Restore(v) => {
                    struct_ser.serialize_field("restore", v)?;
                }
                step::Argument::Snapshot(v) => {
                    struct_ser.serialize_field("snapshot", v)?;
                }
                step::Argument::Renewal(v) => {
                    struct_ser.serialize_field("renewal", v)?;
                }
                step::Argument::VirtualIp(v) => {
                    struct_ser.serialize_field("virtualIp", v)?;
                }
                step::Argument::OsInstall(v) => {
                    struct_ser.serialize_field("osInstall", v)?;
                }
                step::Argument::SnapshotCopy(v) => {
                    struct_ser.serialize_field("snapshotCopy", v)?;
                }
            }
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Step {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "id",
            "kind",
            "open",
            "done",
            "payload",
            "limit_ms",
            "limitMs",
            "text",
            "update",
            "restore",
            "snapshot",
            "renewal",
            "virtual_ip",
            "virtualIp",
            "os_install",
            "osInstall",
            "snapshot_copy",
            "snapshotCopy",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
            Kind,
            Open,
            Done,
            Payload,
            LimitMs,
            Text,
            Update,
            Restore,
            Snapshot,
            Renewal,
            VirtualIp,
            OsInstall,
            SnapshotCopy,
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
                            "kind" => Ok(GeneratedField::Kind),
                            "open" => Ok(GeneratedField::Open),
                            "done" => Ok(GeneratedField::Done),
                            "payload" => Ok(GeneratedField::Payload),
                            "limitMs" | "limit_ms" => Ok(GeneratedField::LimitMs),
                            "text" => Ok(GeneratedField::Text),
                            "update" => Ok(GeneratedField::Update),
                            "restore" => Ok(GeneratedField::Restore),
                            "snapshot" => Ok(GeneratedField::Snapshot),
                            "renewal" => Ok(GeneratedField::Renewal),
                            "virtualIp" | "virtual_ip" => Ok(GeneratedField::VirtualIp),
                            "osInstall" | "os_install" => Ok(GeneratedField::OsInstall),
                            "snapshotCopy" | "snapshot_copy" => Ok(GeneratedField::SnapshotCopy),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Step;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.Step")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Step, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut kind__ = None;
                let mut open__ = None;
                let mut done__ = None;
                let mut payload__ = None;
                let mut limit_ms__ = None;
                let mut argument__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Kind => {
                            if kind__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kind"));
                            }
                            kind__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Open => {
                            if open__.is_some() {
                                return Err(serde::de::Error::duplicate_field("open"));
                            }
                            open__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Done => {
                            if done__.is_some() {
                                return Err(serde::de::Error::duplicate_field("done"));
                            }
                            done__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Payload => {
                            if payload__.is_some() {
                                return Err(serde::de::Error::duplicate_field("payload"));
                            }
                            payload__ = map_.next_value()?;
                        }
                        GeneratedField::LimitMs => {
                            if limit_ms__.is_some() {
                                return Err(serde::de::Error::duplicate_field("limitMs"));
                            }
                            limit_ms__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Text => {
                            if argument__.is_some() {
                                return Err(serde::de::Error::duplicate_field("text"));
                            }
                            argument__ = map_.next_value::<::std::option::Option<_>>()?.map(step::Argument::Text);
                        }
                        GeneratedField::Update => {
                            if argument__.is_some() {
                                return Err(serde::de::Error::duplicate_field("update"));
                            }
                            argument__ = map_.next_value::<::std::option::Option<_>>()?.map(step::Argument::Update)
;
                        }
                        GeneratedField::Restore => {
                            if argument__.is_some() {
                                return Err(serde::de::Error::duplicate_field("restore"));
                            }
                            argument__ = map_.next_value::<::std::option::Option<_>>()?.map(step::Argument::Restore)
;
                        }
                        GeneratedField::Snapshot => {
                            if argument__.is_some() {
                                return Err(serde::de::Error::duplicate_field("snapshot"));
                            }
                            argument__ = map_.next_value::<::std::option::Option<_>>()?.map(step::Argument::Snapshot)
;
                        }
                        GeneratedField::Renewal => {
                            if argument__.is_some() {
                                return Err(serde::de::Error::duplicate_field("renewal"));
                            }
                            argument__ = map_.next_value::<::std::option::Option<_>>()?.map(step::Argument::Renewal)
;
                        }
                        GeneratedField::VirtualIp => {
                            if argument__.is_some() {
                                return Err(serde::de::Error::duplicate_field("virtualIp"));
                            }
                            argument__ = map_.next_value::<::std::option::Option<_>>()?.map(step::Argument::VirtualIp)
;
                        }
                        GeneratedField::OsInstall => {
                            if argument__.is_some() {
                                return Err(serde::de::Error::duplicate_field("osInstall"));
                            }
                            argument__ = map_.next_value::<::std::option::Option<_>>()?.map(step::Argument::OsInstall)
;
                        }
                        GeneratedField::SnapshotCopy => {
                            if argument__.is_some() {
                                return Err(serde::de::Error::duplicate_field("snapshotCopy"));
                            }
                            argument__ = map_.next_value::<::std::option::Option<_>>()?.map(step::Argument::SnapshotCopy)
;
                        }
                    }
                }
                Ok(Step {
                    id: id__.unwrap_or_default(),
                    kind: kind__.unwrap_or_default(),
                    open: open__.unwrap_or_default(),
                    done: done__.unwrap_or_default(),
                    payload: payload__,
                    limit_ms: limit_ms__.unwrap_or_default(),
                    argument: argument__,
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.Step", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for StepPayload {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.StepPayload", len)?;
        if true {
            struct_ser.serialize_field("files", &self.files)?;
        }
        if true {
            struct_ser.serialize_field("configPath", &self.config_path)?;
        }
        if true {
            struct_ser.serialize_field("scrub", &self.scrub)?;
        }
        if true {
            struct_ser.serialize_field("needsKubeletCertificate", &self.needs_kubelet_certificate)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for StepPayload {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "files",
            "config_path",
            "configPath",
            "scrub",
            "needs_kubelet_certificate",
            "needsKubeletCertificate",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Files,
            ConfigPath,
            Scrub,
            NeedsKubeletCertificate,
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
                            "configPath" | "config_path" => Ok(GeneratedField::ConfigPath),
                            "scrub" => Ok(GeneratedField::Scrub),
                            "needsKubeletCertificate" | "needs_kubelet_certificate" => Ok(GeneratedField::NeedsKubeletCertificate),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = StepPayload;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.StepPayload")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<StepPayload, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut files__ = None;
                let mut config_path__ = None;
                let mut scrub__ = None;
                let mut needs_kubelet_certificate__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Files => {
                            if files__.is_some() {
                                return Err(serde::de::Error::duplicate_field("files"));
                            }
                            files__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ConfigPath => {
                            if config_path__.is_some() {
                                return Err(serde::de::Error::duplicate_field("configPath"));
                            }
                            config_path__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Scrub => {
                            if scrub__.is_some() {
                                return Err(serde::de::Error::duplicate_field("scrub"));
                            }
                            scrub__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NeedsKubeletCertificate => {
                            if needs_kubelet_certificate__.is_some() {
                                return Err(serde::de::Error::duplicate_field("needsKubeletCertificate"));
                            }
                            needs_kubelet_certificate__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(StepPayload {
                    files: files__.unwrap_or_default(),
                    config_path: config_path__.unwrap_or_default(),
                    scrub: scrub__.unwrap_or_default(),
                    needs_kubelet_certificate: needs_kubelet_certificate__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.StepPayload", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for TunnelFrame {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if self.frame.is_some() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.TunnelFrame", len)?;
        if let Some(v) = self.frame.as_ref() {
            match v {
                tunnel_frame::Frame::Open(v) => {
                    let v = TunnelTarget::try_from(*v)
                        .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", *v)))?;
                    struct_ser.serialize_field("open", &v)?;
                }
                tunnel_frame::Frame::Opened(v) => {
                    struct_ser.serialize_field("opened", v)?;
                }
                tunnel_frame::Frame::Data(v) => {
                    #[allow(clippy::needless_borrow)]
                    #[allow(clippy::needless_borrows_for_generic_args)]
                    struct_ser.serialize_field("data", pbjson::private::base64::encode(&v).as_str())?;
                }
            }
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for TunnelFrame {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "open",
            "opened",
            "data",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Open,
            Opened,
            Data,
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
                            "open" => Ok(GeneratedField::Open),
                            "opened" => Ok(GeneratedField::Opened),
                            "data" => Ok(GeneratedField::Data),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = TunnelFrame;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.TunnelFrame")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<TunnelFrame, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut frame__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Open => {
                            if frame__.is_some() {
                                return Err(serde::de::Error::duplicate_field("open"));
                            }
                            frame__ = map_.next_value::<::std::option::Option<TunnelTarget>>()?.map(|x| tunnel_frame::Frame::Open(x as i32));
                        }
                        GeneratedField::Opened => {
                            if frame__.is_some() {
                                return Err(serde::de::Error::duplicate_field("opened"));
                            }
                            frame__ = map_.next_value::<::std::option::Option<_>>()?.map(tunnel_frame::Frame::Opened)
;
                        }
                        GeneratedField::Data => {
                            if frame__.is_some() {
                                return Err(serde::de::Error::duplicate_field("data"));
                            }
                            frame__ = map_.next_value::<::std::option::Option<::pbjson::private::BytesDeserialize<_>>>()?.map(|x| tunnel_frame::Frame::Data(x.0));
                        }
                    }
                }
                Ok(TunnelFrame {
                    frame: frame__,
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.TunnelFrame", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for TunnelOpened {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.TunnelOpened", len)?;
        if true {
            struct_ser.serialize_field("error", &self.error)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for TunnelOpened {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "error",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Error,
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
                            "error" => Ok(GeneratedField::Error),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = TunnelOpened;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.TunnelOpened")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<TunnelOpened, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut error__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Error => {
                            if error__.is_some() {
                                return Err(serde::de::Error::duplicate_field("error"));
                            }
                            error__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(TunnelOpened {
                    error: error__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.TunnelOpened", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for TunnelTarget {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unspecified => "TUNNEL_TARGET_UNSPECIFIED",
            Self::ApiServer => "TUNNEL_TARGET_API_SERVER",
            Self::Etcd => "TUNNEL_TARGET_ETCD",
            Self::Endpoint => "TUNNEL_TARGET_ENDPOINT",
            Self::EtcdReport => "TUNNEL_TARGET_ETCD_REPORT",
            Self::UnitLog => "TUNNEL_TARGET_UNIT_LOG",
            Self::SnapshotCopy => "TUNNEL_TARGET_SNAPSHOT_COPY",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for TunnelTarget {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "TUNNEL_TARGET_UNSPECIFIED",
            "TUNNEL_TARGET_API_SERVER",
            "TUNNEL_TARGET_ETCD",
            "TUNNEL_TARGET_ENDPOINT",
            "TUNNEL_TARGET_ETCD_REPORT",
            "TUNNEL_TARGET_UNIT_LOG",
            "TUNNEL_TARGET_SNAPSHOT_COPY",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = TunnelTarget;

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
                    "TUNNEL_TARGET_UNSPECIFIED" => Ok(TunnelTarget::Unspecified),
                    "TUNNEL_TARGET_API_SERVER" => Ok(TunnelTarget::ApiServer),
                    "TUNNEL_TARGET_ETCD" => Ok(TunnelTarget::Etcd),
                    "TUNNEL_TARGET_ENDPOINT" => Ok(TunnelTarget::Endpoint),
                    "TUNNEL_TARGET_ETCD_REPORT" => Ok(TunnelTarget::EtcdReport),
                    "TUNNEL_TARGET_UNIT_LOG" => Ok(TunnelTarget::UnitLog),
                    "TUNNEL_TARGET_SNAPSHOT_COPY" => Ok(TunnelTarget::SnapshotCopy),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for Welcome {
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
        let mut struct_ser = serializer.serialize_struct("muster.join.v1.Welcome", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("serverUnixMs", ToString::to_string(&self.server_unix_ms).as_str())?;
        }
        if true {
            struct_ser.serialize_field("nodeUrls", &self.node_urls)?;
        }
        if true {
            struct_ser.serialize_field("enrolmentUrls", &self.enrolment_urls)?;
        }
        if true {
            struct_ser.serialize_field("rootPin", &self.root_pin)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Welcome {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "server_unix_ms",
            "serverUnixMs",
            "node_urls",
            "nodeUrls",
            "enrolment_urls",
            "enrolmentUrls",
            "root_pin",
            "rootPin",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            ServerUnixMs,
            NodeUrls,
            EnrolmentUrls,
            RootPin,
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
                            "serverUnixMs" | "server_unix_ms" => Ok(GeneratedField::ServerUnixMs),
                            "nodeUrls" | "node_urls" => Ok(GeneratedField::NodeUrls),
                            "enrolmentUrls" | "enrolment_urls" => Ok(GeneratedField::EnrolmentUrls),
                            "rootPin" | "root_pin" => Ok(GeneratedField::RootPin),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Welcome;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.join.v1.Welcome")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Welcome, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut server_unix_ms__ = None;
                let mut node_urls__ = None;
                let mut enrolment_urls__ = None;
                let mut root_pin__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::ServerUnixMs => {
                            if server_unix_ms__.is_some() {
                                return Err(serde::de::Error::duplicate_field("serverUnixMs"));
                            }
                            server_unix_ms__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::NodeUrls => {
                            if node_urls__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeUrls"));
                            }
                            node_urls__ = Some(map_.next_value()?);
                        }
                        GeneratedField::EnrolmentUrls => {
                            if enrolment_urls__.is_some() {
                                return Err(serde::de::Error::duplicate_field("enrolmentUrls"));
                            }
                            enrolment_urls__ = Some(map_.next_value()?);
                        }
                        GeneratedField::RootPin => {
                            if root_pin__.is_some() {
                                return Err(serde::de::Error::duplicate_field("rootPin"));
                            }
                            root_pin__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Welcome {
                    server_unix_ms: server_unix_ms__.unwrap_or_default(),
                    node_urls: node_urls__.unwrap_or_default(),
                    enrolment_urls: enrolment_urls__.unwrap_or_default(),
                    root_pin: root_pin__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.join.v1.Welcome", FIELDS, GeneratedVisitor)
    }
}
