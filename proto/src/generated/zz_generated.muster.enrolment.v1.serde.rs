impl serde::Serialize for Authorization {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.Authorization", len)?;
        if true {
            struct_ser.serialize_field("issuer", &self.issuer)?;
        }
        if true {
            struct_ser.serialize_field("url", &self.url)?;
        }
        if true {
            struct_ser.serialize_field("userCode", &self.user_code)?;
        }
        if true {
            struct_ser.serialize_field("deviceCode", &self.device_code)?;
        }
        if true {
            struct_ser.serialize_field("intervalSeconds", &self.interval_seconds)?;
        }
        if true {
            struct_ser.serialize_field("expiresInSeconds", &self.expires_in_seconds)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Authorization {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "issuer",
            "url",
            "user_code",
            "userCode",
            "device_code",
            "deviceCode",
            "interval_seconds",
            "intervalSeconds",
            "expires_in_seconds",
            "expiresInSeconds",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Issuer,
            Url,
            UserCode,
            DeviceCode,
            IntervalSeconds,
            ExpiresInSeconds,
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
                            "issuer" => Ok(GeneratedField::Issuer),
                            "url" => Ok(GeneratedField::Url),
                            "userCode" | "user_code" => Ok(GeneratedField::UserCode),
                            "deviceCode" | "device_code" => Ok(GeneratedField::DeviceCode),
                            "intervalSeconds" | "interval_seconds" => Ok(GeneratedField::IntervalSeconds),
                            "expiresInSeconds" | "expires_in_seconds" => Ok(GeneratedField::ExpiresInSeconds),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Authorization;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.Authorization")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Authorization, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut issuer__ = None;
                let mut url__ = None;
                let mut user_code__ = None;
                let mut device_code__ = None;
                let mut interval_seconds__ = None;
                let mut expires_in_seconds__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Issuer => {
                            if issuer__.is_some() {
                                return Err(serde::de::Error::duplicate_field("issuer"));
                            }
                            issuer__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Url => {
                            if url__.is_some() {
                                return Err(serde::de::Error::duplicate_field("url"));
                            }
                            url__ = Some(map_.next_value()?);
                        }
                        GeneratedField::UserCode => {
                            if user_code__.is_some() {
                                return Err(serde::de::Error::duplicate_field("userCode"));
                            }
                            user_code__ = Some(map_.next_value()?);
                        }
                        GeneratedField::DeviceCode => {
                            if device_code__.is_some() {
                                return Err(serde::de::Error::duplicate_field("deviceCode"));
                            }
                            device_code__ = Some(map_.next_value()?);
                        }
                        GeneratedField::IntervalSeconds => {
                            if interval_seconds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("intervalSeconds"));
                            }
                            interval_seconds__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::ExpiresInSeconds => {
                            if expires_in_seconds__.is_some() {
                                return Err(serde::de::Error::duplicate_field("expiresInSeconds"));
                            }
                            expires_in_seconds__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(Authorization {
                    issuer: issuer__.unwrap_or_default(),
                    url: url__.unwrap_or_default(),
                    user_code: user_code__.unwrap_or_default(),
                    device_code: device_code__.unwrap_or_default(),
                    interval_seconds: interval_seconds__.unwrap_or_default(),
                    expires_in_seconds: expires_in_seconds__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.Authorization", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for AuthorizationCode {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.AuthorizationCode", len)?;
        if true {
            struct_ser.serialize_field("code", &self.code)?;
        }
        if true {
            struct_ser.serialize_field("codeVerifier", &self.code_verifier)?;
        }
        if true {
            struct_ser.serialize_field("origin", &self.origin)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for AuthorizationCode {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "code",
            "code_verifier",
            "codeVerifier",
            "origin",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Code,
            CodeVerifier,
            Origin,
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
                            "code" => Ok(GeneratedField::Code),
                            "codeVerifier" | "code_verifier" => Ok(GeneratedField::CodeVerifier),
                            "origin" => Ok(GeneratedField::Origin),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = AuthorizationCode;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.AuthorizationCode")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<AuthorizationCode, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut code__ = None;
                let mut code_verifier__ = None;
                let mut origin__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Code => {
                            if code__.is_some() {
                                return Err(serde::de::Error::duplicate_field("code"));
                            }
                            code__ = Some(map_.next_value()?);
                        }
                        GeneratedField::CodeVerifier => {
                            if code_verifier__.is_some() {
                                return Err(serde::de::Error::duplicate_field("codeVerifier"));
                            }
                            code_verifier__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Origin => {
                            if origin__.is_some() {
                                return Err(serde::de::Error::duplicate_field("origin"));
                            }
                            origin__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(AuthorizationCode {
                    code: code__.unwrap_or_default(),
                    code_verifier: code_verifier__.unwrap_or_default(),
                    origin: origin__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.AuthorizationCode", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Challenge {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.Challenge", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("nonce", pbjson::private::base64::encode(&self.nonce).as_str())?;
        }
        if true {
            struct_ser.serialize_field("fleet", &self.fleet)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Challenge {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "nonce",
            "fleet",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Nonce,
            Fleet,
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
                            "nonce" => Ok(GeneratedField::Nonce),
                            "fleet" => Ok(GeneratedField::Fleet),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Challenge;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.Challenge")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Challenge, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut nonce__ = None;
                let mut fleet__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Nonce => {
                            if nonce__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nonce"));
                            }
                            nonce__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Fleet => {
                            if fleet__.is_some() {
                                return Err(serde::de::Error::duplicate_field("fleet"));
                            }
                            fleet__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Challenge {
                    nonce: nonce__.unwrap_or_default(),
                    fleet: fleet__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.Challenge", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for CodeFlow {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.CodeFlow", len)?;
        if true {
            struct_ser.serialize_field("origin", &self.origin)?;
        }
        if true {
            struct_ser.serialize_field("codeChallenge", &self.code_challenge)?;
        }
        if true {
            struct_ser.serialize_field("state", &self.state)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for CodeFlow {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "origin",
            "code_challenge",
            "codeChallenge",
            "state",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Origin,
            CodeChallenge,
            State,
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
                            "origin" => Ok(GeneratedField::Origin),
                            "codeChallenge" | "code_challenge" => Ok(GeneratedField::CodeChallenge),
                            "state" => Ok(GeneratedField::State),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = CodeFlow;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.CodeFlow")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<CodeFlow, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut origin__ = None;
                let mut code_challenge__ = None;
                let mut state__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Origin => {
                            if origin__.is_some() {
                                return Err(serde::de::Error::duplicate_field("origin"));
                            }
                            origin__ = Some(map_.next_value()?);
                        }
                        GeneratedField::CodeChallenge => {
                            if code_challenge__.is_some() {
                                return Err(serde::de::Error::duplicate_field("codeChallenge"));
                            }
                            code_challenge__ = Some(map_.next_value()?);
                        }
                        GeneratedField::State => {
                            if state__.is_some() {
                                return Err(serde::de::Error::duplicate_field("state"));
                            }
                            state__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(CodeFlow {
                    origin: origin__.unwrap_or_default(),
                    code_challenge: code_challenge__.unwrap_or_default(),
                    state: state__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.CodeFlow", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for DeviceKeyProof {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.DeviceKeyProof", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("publicKey", pbjson::private::base64::encode(&self.public_key).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("signature", pbjson::private::base64::encode(&self.signature).as_str())?;
        }
        if true {
            struct_ser.serialize_field("inFirmware", &self.in_firmware)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for DeviceKeyProof {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "public_key",
            "publicKey",
            "signature",
            "in_firmware",
            "inFirmware",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            PublicKey,
            Signature,
            InFirmware,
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
                            "publicKey" | "public_key" => Ok(GeneratedField::PublicKey),
                            "signature" => Ok(GeneratedField::Signature),
                            "inFirmware" | "in_firmware" => Ok(GeneratedField::InFirmware),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = DeviceKeyProof;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.DeviceKeyProof")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<DeviceKeyProof, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut public_key__ = None;
                let mut signature__ = None;
                let mut in_firmware__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::PublicKey => {
                            if public_key__.is_some() {
                                return Err(serde::de::Error::duplicate_field("publicKey"));
                            }
                            public_key__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Signature => {
                            if signature__.is_some() {
                                return Err(serde::de::Error::duplicate_field("signature"));
                            }
                            signature__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::InFirmware => {
                            if in_firmware__.is_some() {
                                return Err(serde::de::Error::duplicate_field("inFirmware"));
                            }
                            in_firmware__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(DeviceKeyProof {
                    public_key: public_key__.unwrap_or_default(),
                    signature: signature__.unwrap_or_default(),
                    in_firmware: in_firmware__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.DeviceKeyProof", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for EnrolRequest {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.EnrolRequest", len)?;
        if let Some(v) = self.message.as_ref() {
            match v {
                enrol_request::Message::Hello(v) => {
                    struct_ser.serialize_field("hello", v)?;
                }
                enrol_request::Message::Proof(v) => {
                    struct_ser.serialize_field("proof", v)?;
                }
            }
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for EnrolRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "hello",
            "proof",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Hello,
            Proof,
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
                            "proof" => Ok(GeneratedField::Proof),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = EnrolRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.EnrolRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<EnrolRequest, V::Error>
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
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(enrol_request::Message::Hello)
;
                        }
                        GeneratedField::Proof => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("proof"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(enrol_request::Message::Proof)
;
                        }
                    }
                }
                Ok(EnrolRequest {
                    message: message__,
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.EnrolRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for EnrolResponse {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.EnrolResponse", len)?;
        if let Some(v) = self.message.as_ref() {
            match v {
                enrol_response::Message::Challenge(v) => {
                    struct_ser.serialize_field("challenge", v)?;
                }
                enrol_response::Message::Pending(v) => {
                    struct_ser.serialize_field("pending", v)?;
                }
                enrol_response::Message::Issued(v) => {
                    struct_ser.serialize_field("issued", v)?;
                }
                enrol_response::Message::Refused(v) => {
                    struct_ser.serialize_field("refused", v)?;
                }
                enrol_response::Message::Superseded(v) => {
                    struct_ser.serialize_field("superseded", v)?;
                }
            }
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for EnrolResponse {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "challenge",
            "pending",
            "issued",
            "refused",
            "superseded",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Challenge,
            Pending,
            Issued,
            Refused,
            Superseded,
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
                            "challenge" => Ok(GeneratedField::Challenge),
                            "pending" => Ok(GeneratedField::Pending),
                            "issued" => Ok(GeneratedField::Issued),
                            "refused" => Ok(GeneratedField::Refused),
                            "superseded" => Ok(GeneratedField::Superseded),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = EnrolResponse;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.EnrolResponse")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<EnrolResponse, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut message__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Challenge => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("challenge"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(enrol_response::Message::Challenge)
;
                        }
                        GeneratedField::Pending => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pending"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(enrol_response::Message::Pending)
;
                        }
                        GeneratedField::Issued => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("issued"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(enrol_response::Message::Issued)
;
                        }
                        GeneratedField::Refused => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("refused"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(enrol_response::Message::Refused)
;
                        }
                        GeneratedField::Superseded => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("superseded"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(enrol_response::Message::Superseded)
;
                        }
                    }
                }
                Ok(EnrolResponse {
                    message: message__,
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.EnrolResponse", FIELDS, GeneratedVisitor)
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.Hello", len)?;
        if true {
            struct_ser.serialize_field("agentVersion", &self.agent_version)?;
        }
        if true {
            struct_ser.serialize_field("protocol", &self.protocol)?;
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
            "protocol",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            AgentVersion,
            Protocol,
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
                            "protocol" => Ok(GeneratedField::Protocol),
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
                formatter.write_str("struct muster.enrolment.v1.Hello")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Hello, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut agent_version__ = None;
                let mut protocol__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::AgentVersion => {
                            if agent_version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("agentVersion"));
                            }
                            agent_version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Protocol => {
                            if protocol__.is_some() {
                                return Err(serde::de::Error::duplicate_field("protocol"));
                            }
                            protocol__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(Hello {
                    agent_version: agent_version__.unwrap_or_default(),
                    protocol: protocol__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.Hello", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Issued {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.Issued", len)?;
        if true {
            struct_ser.serialize_field("nodeId", &self.node_id)?;
        }
        if true {
            struct_ser.serialize_field("fleet", &self.fleet)?;
        }
        if true {
            struct_ser.serialize_field("certificateChain", &self.certificate_chain.iter().map(pbjson::private::base64::encode).collect::<Vec<_>>())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("fleetRoot", pbjson::private::base64::encode(&self.fleet_root).as_str())?;
        }
        if true {
            struct_ser.serialize_field("nodeUrls", &self.node_urls)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("generation", ToString::to_string(&self.generation).as_str())?;
        }
        if true {
            struct_ser.serialize_field("enrolmentUrls", &self.enrolment_urls)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("previousRoot", pbjson::private::base64::encode(&self.previous_root).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Issued {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "node_id",
            "nodeId",
            "fleet",
            "certificate_chain",
            "certificateChain",
            "fleet_root",
            "fleetRoot",
            "node_urls",
            "nodeUrls",
            "generation",
            "enrolment_urls",
            "enrolmentUrls",
            "previous_root",
            "previousRoot",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            NodeId,
            Fleet,
            CertificateChain,
            FleetRoot,
            NodeUrls,
            Generation,
            EnrolmentUrls,
            PreviousRoot,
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
                            "nodeId" | "node_id" => Ok(GeneratedField::NodeId),
                            "fleet" => Ok(GeneratedField::Fleet),
                            "certificateChain" | "certificate_chain" => Ok(GeneratedField::CertificateChain),
                            "fleetRoot" | "fleet_root" => Ok(GeneratedField::FleetRoot),
                            "nodeUrls" | "node_urls" => Ok(GeneratedField::NodeUrls),
                            "generation" => Ok(GeneratedField::Generation),
                            "enrolmentUrls" | "enrolment_urls" => Ok(GeneratedField::EnrolmentUrls),
                            "previousRoot" | "previous_root" => Ok(GeneratedField::PreviousRoot),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Issued;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.Issued")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Issued, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut node_id__ = None;
                let mut fleet__ = None;
                let mut certificate_chain__ = None;
                let mut fleet_root__ = None;
                let mut node_urls__ = None;
                let mut generation__ = None;
                let mut enrolment_urls__ = None;
                let mut previous_root__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::NodeId => {
                            if node_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeId"));
                            }
                            node_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Fleet => {
                            if fleet__.is_some() {
                                return Err(serde::de::Error::duplicate_field("fleet"));
                            }
                            fleet__ = Some(map_.next_value()?);
                        }
                        GeneratedField::CertificateChain => {
                            if certificate_chain__.is_some() {
                                return Err(serde::de::Error::duplicate_field("certificateChain"));
                            }
                            certificate_chain__ = 
                                Some(map_.next_value::<Vec<::pbjson::private::BytesDeserialize<_>>>()?
                                    .into_iter().map(|x| x.0).collect())
                            ;
                        }
                        GeneratedField::FleetRoot => {
                            if fleet_root__.is_some() {
                                return Err(serde::de::Error::duplicate_field("fleetRoot"));
                            }
                            fleet_root__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::NodeUrls => {
                            if node_urls__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeUrls"));
                            }
                            node_urls__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Generation => {
                            if generation__.is_some() {
                                return Err(serde::de::Error::duplicate_field("generation"));
                            }
                            generation__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::EnrolmentUrls => {
                            if enrolment_urls__.is_some() {
                                return Err(serde::de::Error::duplicate_field("enrolmentUrls"));
                            }
                            enrolment_urls__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PreviousRoot => {
                            if previous_root__.is_some() {
                                return Err(serde::de::Error::duplicate_field("previousRoot"));
                            }
                            previous_root__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(Issued {
                    node_id: node_id__.unwrap_or_default(),
                    fleet: fleet__.unwrap_or_default(),
                    certificate_chain: certificate_chain__.unwrap_or_default(),
                    fleet_root: fleet_root__.unwrap_or_default(),
                    node_urls: node_urls__.unwrap_or_default(),
                    generation: generation__.unwrap_or_default(),
                    enrolment_urls: enrolment_urls__.unwrap_or_default(),
                    previous_root: previous_root__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.Issued", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for JoinServerResponse {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.JoinServerResponse", len)?;
        if let Some(v) = self.message.as_ref() {
            match v {
                join_server_response::Message::Challenge(v) => {
                    struct_ser.serialize_field("challenge", v)?;
                }
                join_server_response::Message::Pending(v) => {
                    struct_ser.serialize_field("pending", v)?;
                }
                join_server_response::Message::Admitted(v) => {
                    struct_ser.serialize_field("admitted", v)?;
                }
                join_server_response::Message::Refused(v) => {
                    struct_ser.serialize_field("refused", v)?;
                }
            }
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for JoinServerResponse {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "challenge",
            "pending",
            "admitted",
            "refused",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Challenge,
            Pending,
            Admitted,
            Refused,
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
                            "challenge" => Ok(GeneratedField::Challenge),
                            "pending" => Ok(GeneratedField::Pending),
                            "admitted" => Ok(GeneratedField::Admitted),
                            "refused" => Ok(GeneratedField::Refused),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = JoinServerResponse;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.JoinServerResponse")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<JoinServerResponse, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut message__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Challenge => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("challenge"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(join_server_response::Message::Challenge)
;
                        }
                        GeneratedField::Pending => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pending"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(join_server_response::Message::Pending)
;
                        }
                        GeneratedField::Admitted => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("admitted"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(join_server_response::Message::Admitted)
;
                        }
                        GeneratedField::Refused => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("refused"));
                            }
                            message__ = map_.next_value::<::std::option::Option<_>>()?.map(join_server_response::Message::Refused)
;
                        }
                    }
                }
                Ok(JoinServerResponse {
                    message: message__,
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.JoinServerResponse", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for KnownServer {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.KnownServer", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("id", ToString::to_string(&self.id).as_str())?;
        }
        if true {
            struct_ser.serialize_field("peerAddress", &self.peer_address)?;
        }
        if true {
            struct_ser.serialize_field("enrolmentUrls", &self.enrolment_urls)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for KnownServer {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "id",
            "peer_address",
            "peerAddress",
            "enrolment_urls",
            "enrolmentUrls",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
            PeerAddress,
            EnrolmentUrls,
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
                            "peerAddress" | "peer_address" => Ok(GeneratedField::PeerAddress),
                            "enrolmentUrls" | "enrolment_urls" => Ok(GeneratedField::EnrolmentUrls),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = KnownServer;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.KnownServer")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<KnownServer, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut peer_address__ = None;
                let mut enrolment_urls__ = None;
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
                        GeneratedField::PeerAddress => {
                            if peer_address__.is_some() {
                                return Err(serde::de::Error::duplicate_field("peerAddress"));
                            }
                            peer_address__ = Some(map_.next_value()?);
                        }
                        GeneratedField::EnrolmentUrls => {
                            if enrolment_urls__.is_some() {
                                return Err(serde::de::Error::duplicate_field("enrolmentUrls"));
                            }
                            enrolment_urls__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(KnownServer {
                    id: id__.unwrap_or_default(),
                    peer_address: peer_address__.unwrap_or_default(),
                    enrolment_urls: enrolment_urls__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.KnownServer", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Pending {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.Pending", len)?;
        if true {
            struct_ser.serialize_field("nodeId", &self.node_id)?;
        }
        if true {
            struct_ser.serialize_field("keyFingerprint", &self.key_fingerprint)?;
        }
        if true {
            struct_ser.serialize_field("message", &self.message)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Pending {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "node_id",
            "nodeId",
            "key_fingerprint",
            "keyFingerprint",
            "message",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            NodeId,
            KeyFingerprint,
            Message,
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
                            "nodeId" | "node_id" => Ok(GeneratedField::NodeId),
                            "keyFingerprint" | "key_fingerprint" => Ok(GeneratedField::KeyFingerprint),
                            "message" => Ok(GeneratedField::Message),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Pending;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.Pending")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Pending, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut node_id__ = None;
                let mut key_fingerprint__ = None;
                let mut message__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::NodeId => {
                            if node_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeId"));
                            }
                            node_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::KeyFingerprint => {
                            if key_fingerprint__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keyFingerprint"));
                            }
                            key_fingerprint__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Message => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("message"));
                            }
                            message__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Pending {
                    node_id: node_id__.unwrap_or_default(),
                    key_fingerprint: key_fingerprint__.unwrap_or_default(),
                    message: message__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.Pending", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Phase {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unspecified => "Unspecified",
            Self::Discovered => "Discovered",
            Self::PendingApproval => "PendingApproval",
            Self::Denied => "Denied",
            Self::Approved => "Approved",
            Self::Preflight => "Preflight",
            Self::WaitingForInit => "WaitingForInit",
            Self::Initialising => "Initialising",
            Self::WaitingForToken => "WaitingForToken",
            Self::Preparing => "Preparing",
            Self::WaitingForEtcdLock => "WaitingForEtcdLock",
            Self::JoiningEtcd => "JoiningEtcd",
            Self::Joining => "Joining",
            Self::WaitingForNodeReady => "WaitingForNodeReady",
            Self::Ready => "Ready",
            Self::Failed => "Failed",
            Self::Locked => "Locked",
            Self::Installing => "Installing",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for Phase {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "Unspecified",
            "Discovered",
            "PendingApproval",
            "Denied",
            "Approved",
            "Preflight",
            "WaitingForInit",
            "Initialising",
            "WaitingForToken",
            "Preparing",
            "WaitingForEtcdLock",
            "JoiningEtcd",
            "Joining",
            "WaitingForNodeReady",
            "Ready",
            "Failed",
            "Locked",
            "Installing",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = Phase;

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
                    "Unspecified" => Ok(Phase::Unspecified),
                    "Discovered" => Ok(Phase::Discovered),
                    "PendingApproval" => Ok(Phase::PendingApproval),
                    "Denied" => Ok(Phase::Denied),
                    "Approved" => Ok(Phase::Approved),
                    "Preflight" => Ok(Phase::Preflight),
                    "WaitingForInit" => Ok(Phase::WaitingForInit),
                    "Initialising" => Ok(Phase::Initialising),
                    "WaitingForToken" => Ok(Phase::WaitingForToken),
                    "Preparing" => Ok(Phase::Preparing),
                    "WaitingForEtcdLock" => Ok(Phase::WaitingForEtcdLock),
                    "JoiningEtcd" => Ok(Phase::JoiningEtcd),
                    "Joining" => Ok(Phase::Joining),
                    "WaitingForNodeReady" => Ok(Phase::WaitingForNodeReady),
                    "Ready" => Ok(Phase::Ready),
                    "Failed" => Ok(Phase::Failed),
                    "Locked" => Ok(Phase::Locked),
                    "Installing" => Ok(Phase::Installing),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for Proof {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.Proof", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("statement", pbjson::private::base64::encode(&self.statement).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("signature", pbjson::private::base64::encode(&self.signature).as_str())?;
        }
        if let Some(v) = self.token.as_ref() {
            struct_ser.serialize_field("token", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Proof {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "statement",
            "signature",
            "token",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Statement,
            Signature,
            Token,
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
                            "statement" => Ok(GeneratedField::Statement),
                            "signature" => Ok(GeneratedField::Signature),
                            "token" => Ok(GeneratedField::Token),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Proof;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.Proof")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Proof, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut statement__ = None;
                let mut signature__ = None;
                let mut token__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Statement => {
                            if statement__.is_some() {
                                return Err(serde::de::Error::duplicate_field("statement"));
                            }
                            statement__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Signature => {
                            if signature__.is_some() {
                                return Err(serde::de::Error::duplicate_field("signature"));
                            }
                            signature__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Token => {
                            if token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("token"));
                            }
                            token__ = map_.next_value()?;
                        }
                    }
                }
                Ok(Proof {
                    statement: statement__.unwrap_or_default(),
                    signature: signature__.unwrap_or_default(),
                    token: token__,
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.Proof", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Refused {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.Refused", len)?;
        if true {
            let v = refused::Reason::try_from(self.reason)
                .map_err(|_| serde::ser::Error::custom(format!("Invalid variant {}", self.reason)))?;
            struct_ser.serialize_field("reason", &v)?;
        }
        if true {
            struct_ser.serialize_field("message", &self.message)?;
        }
        if true {
            struct_ser.serialize_field("retryable", &self.retryable)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Refused {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "reason",
            "message",
            "retryable",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Reason,
            Message,
            Retryable,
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
                            "retryable" => Ok(GeneratedField::Retryable),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Refused;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.Refused")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Refused, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut reason__ = None;
                let mut message__ = None;
                let mut retryable__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Reason => {
                            if reason__.is_some() {
                                return Err(serde::de::Error::duplicate_field("reason"));
                            }
                            reason__ = Some(map_.next_value::<refused::Reason>()? as i32);
                        }
                        GeneratedField::Message => {
                            if message__.is_some() {
                                return Err(serde::de::Error::duplicate_field("message"));
                            }
                            message__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Retryable => {
                            if retryable__.is_some() {
                                return Err(serde::de::Error::duplicate_field("retryable"));
                            }
                            retryable__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Refused {
                    reason: reason__.unwrap_or_default(),
                    message: message__.unwrap_or_default(),
                    retryable: retryable__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.Refused", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for refused::Reason {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        let variant = match self {
            Self::Unspecified => "Unspecified",
            Self::Other => "Other",
            Self::TokenUnknown => "TokenUnknown",
            Self::TokenExpired => "TokenExpired",
            Self::TokenSpent => "TokenSpent",
            Self::TokenRevoked => "TokenRevoked",
            Self::TokenNodeMismatch => "TokenNodeMismatch",
            Self::NameTaken => "NameTaken",
            Self::Denied => "Denied",
            Self::Locked => "Locked",
            Self::QueueFull => "QueueFull",
            Self::NoCapacity => "NoCapacity",
            Self::KeyInUse => "KeyInUse",
            Self::DuplicateHardware => "DuplicateHardware",
            Self::BadStatement => "BadStatement",
            Self::BadCertificateRequest => "BadCertificateRequest",
            Self::Invalid => "Invalid",
            Self::NotFound => "NotFound",
            Self::Exists => "Exists",
            Self::Unavailable => "Unavailable",
            Self::Probe => "Probe",
            Self::KeyCopied => "KeyCopied",
            Self::ServerTokenUnknown => "ServerTokenUnknown",
            Self::ServerTokenExpired => "ServerTokenExpired",
            Self::ServerTokenSpent => "ServerTokenSpent",
            Self::ServerRemoved => "ServerRemoved",
            Self::ServerStatus => "ServerStatus",
            Self::FingerprintMismatch => "FingerprintMismatch",
            Self::VersionTooOld => "VersionTooOld",
        };
        serializer.serialize_str(variant)
    }
}
impl<'de> serde::Deserialize<'de> for refused::Reason {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "Unspecified",
            "Other",
            "TokenUnknown",
            "TokenExpired",
            "TokenSpent",
            "TokenRevoked",
            "TokenNodeMismatch",
            "NameTaken",
            "Denied",
            "Locked",
            "QueueFull",
            "NoCapacity",
            "KeyInUse",
            "DuplicateHardware",
            "BadStatement",
            "BadCertificateRequest",
            "Invalid",
            "NotFound",
            "Exists",
            "Unavailable",
            "Probe",
            "KeyCopied",
            "ServerTokenUnknown",
            "ServerTokenExpired",
            "ServerTokenSpent",
            "ServerRemoved",
            "ServerStatus",
            "FingerprintMismatch",
            "VersionTooOld",
        ];

        struct GeneratedVisitor;

        impl serde::de::Visitor<'_> for GeneratedVisitor {
            type Value = refused::Reason;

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
                    "Unspecified" => Ok(refused::Reason::Unspecified),
                    "Other" => Ok(refused::Reason::Other),
                    "TokenUnknown" => Ok(refused::Reason::TokenUnknown),
                    "TokenExpired" => Ok(refused::Reason::TokenExpired),
                    "TokenSpent" => Ok(refused::Reason::TokenSpent),
                    "TokenRevoked" => Ok(refused::Reason::TokenRevoked),
                    "TokenNodeMismatch" => Ok(refused::Reason::TokenNodeMismatch),
                    "NameTaken" => Ok(refused::Reason::NameTaken),
                    "Denied" => Ok(refused::Reason::Denied),
                    "Locked" => Ok(refused::Reason::Locked),
                    "QueueFull" => Ok(refused::Reason::QueueFull),
                    "NoCapacity" => Ok(refused::Reason::NoCapacity),
                    "KeyInUse" => Ok(refused::Reason::KeyInUse),
                    "DuplicateHardware" => Ok(refused::Reason::DuplicateHardware),
                    "BadStatement" => Ok(refused::Reason::BadStatement),
                    "BadCertificateRequest" => Ok(refused::Reason::BadCertificateRequest),
                    "Invalid" => Ok(refused::Reason::Invalid),
                    "NotFound" => Ok(refused::Reason::NotFound),
                    "Exists" => Ok(refused::Reason::Exists),
                    "Unavailable" => Ok(refused::Reason::Unavailable),
                    "Probe" => Ok(refused::Reason::Probe),
                    "KeyCopied" => Ok(refused::Reason::KeyCopied),
                    "ServerTokenUnknown" => Ok(refused::Reason::ServerTokenUnknown),
                    "ServerTokenExpired" => Ok(refused::Reason::ServerTokenExpired),
                    "ServerTokenSpent" => Ok(refused::Reason::ServerTokenSpent),
                    "ServerRemoved" => Ok(refused::Reason::ServerRemoved),
                    "ServerStatus" => Ok(refused::Reason::ServerStatus),
                    "FingerprintMismatch" => Ok(refused::Reason::FingerprintMismatch),
                    "VersionTooOld" => Ok(refused::Reason::VersionTooOld),
                    _ => Err(serde::de::Error::unknown_variant(value, FIELDS)),
                }
            }
        }
        deserializer.deserialize_any(GeneratedVisitor)
    }
}
impl serde::Serialize for ServerAdmitted {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.ServerAdmitted", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("serverId", ToString::to_string(&self.server_id).as_str())?;
        }
        if true {
            struct_ser.serialize_field("fleet", &self.fleet)?;
        }
        if true {
            struct_ser.serialize_field("certificateChain", &self.certificate_chain.iter().map(pbjson::private::base64::encode).collect::<Vec<_>>())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("fleetRoot", pbjson::private::base64::encode(&self.fleet_root).as_str())?;
        }
        if true {
            let v: std::collections::HashMap<_, _> = self.intermediates.iter()
                .map(|(k, v)| (k, pbjson::private::base64::encode(v))).collect();
            struct_ser.serialize_field("intermediates", &v)?;
        }
        if true {
            struct_ser.serialize_field("servers", &self.servers)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ServerAdmitted {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "server_id",
            "serverId",
            "fleet",
            "certificate_chain",
            "certificateChain",
            "fleet_root",
            "fleetRoot",
            "intermediates",
            "servers",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            ServerId,
            Fleet,
            CertificateChain,
            FleetRoot,
            Intermediates,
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
                            "serverId" | "server_id" => Ok(GeneratedField::ServerId),
                            "fleet" => Ok(GeneratedField::Fleet),
                            "certificateChain" | "certificate_chain" => Ok(GeneratedField::CertificateChain),
                            "fleetRoot" | "fleet_root" => Ok(GeneratedField::FleetRoot),
                            "intermediates" => Ok(GeneratedField::Intermediates),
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
            type Value = ServerAdmitted;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.ServerAdmitted")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ServerAdmitted, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut server_id__ = None;
                let mut fleet__ = None;
                let mut certificate_chain__ = None;
                let mut fleet_root__ = None;
                let mut intermediates__ = None;
                let mut servers__ = None;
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
                        GeneratedField::Fleet => {
                            if fleet__.is_some() {
                                return Err(serde::de::Error::duplicate_field("fleet"));
                            }
                            fleet__ = Some(map_.next_value()?);
                        }
                        GeneratedField::CertificateChain => {
                            if certificate_chain__.is_some() {
                                return Err(serde::de::Error::duplicate_field("certificateChain"));
                            }
                            certificate_chain__ = 
                                Some(map_.next_value::<Vec<::pbjson::private::BytesDeserialize<_>>>()?
                                    .into_iter().map(|x| x.0).collect())
                            ;
                        }
                        GeneratedField::FleetRoot => {
                            if fleet_root__.is_some() {
                                return Err(serde::de::Error::duplicate_field("fleetRoot"));
                            }
                            fleet_root__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Intermediates => {
                            if intermediates__.is_some() {
                                return Err(serde::de::Error::duplicate_field("intermediates"));
                            }
                            intermediates__ = Some(
                                map_.next_value::<std::collections::BTreeMap<_, ::pbjson::private::BytesDeserialize<_>>>()?
                                    .into_iter().map(|(k,v)| (k, v.0)).collect()
                            );
                        }
                        GeneratedField::Servers => {
                            if servers__.is_some() {
                                return Err(serde::de::Error::duplicate_field("servers"));
                            }
                            servers__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ServerAdmitted {
                    server_id: server_id__.unwrap_or_default(),
                    fleet: fleet__.unwrap_or_default(),
                    certificate_chain: certificate_chain__.unwrap_or_default(),
                    fleet_root: fleet_root__.unwrap_or_default(),
                    intermediates: intermediates__.unwrap_or_default(),
                    servers: servers__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.ServerAdmitted", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ServerPending {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.ServerPending", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("serverId", ToString::to_string(&self.server_id).as_str())?;
        }
        if true {
            struct_ser.serialize_field("keyFingerprint", &self.key_fingerprint)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ServerPending {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "server_id",
            "serverId",
            "key_fingerprint",
            "keyFingerprint",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            ServerId,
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
                            "serverId" | "server_id" => Ok(GeneratedField::ServerId),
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
            type Value = ServerPending;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.ServerPending")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ServerPending, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut server_id__ = None;
                let mut key_fingerprint__ = None;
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
                        GeneratedField::KeyFingerprint => {
                            if key_fingerprint__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keyFingerprint"));
                            }
                            key_fingerprint__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ServerPending {
                    server_id: server_id__.unwrap_or_default(),
                    key_fingerprint: key_fingerprint__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.ServerPending", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ServerStatement {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.ServerStatement", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("nonce", pbjson::private::base64::encode(&self.nonce).as_str())?;
        }
        if true {
            struct_ser.serialize_field("fleet", &self.fleet)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("csrDer", pbjson::private::base64::encode(&self.csr_der).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("sealingPublicKey", pbjson::private::base64::encode(&self.sealing_public_key).as_str())?;
        }
        if true {
            struct_ser.serialize_field("peerAddress", &self.peer_address)?;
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
            struct_ser.serialize_field("version", &self.version)?;
        }
        if true {
            struct_ser.serialize_field("maxStateVersion", &self.max_state_version)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ServerStatement {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "nonce",
            "fleet",
            "csr_der",
            "csrDer",
            "sealing_public_key",
            "sealingPublicKey",
            "peer_address",
            "peerAddress",
            "enrolment_urls",
            "enrolmentUrls",
            "node_urls",
            "nodeUrls",
            "user_urls",
            "userUrls",
            "version",
            "max_state_version",
            "maxStateVersion",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Nonce,
            Fleet,
            CsrDer,
            SealingPublicKey,
            PeerAddress,
            EnrolmentUrls,
            NodeUrls,
            UserUrls,
            Version,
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
                            "nonce" => Ok(GeneratedField::Nonce),
                            "fleet" => Ok(GeneratedField::Fleet),
                            "csrDer" | "csr_der" => Ok(GeneratedField::CsrDer),
                            "sealingPublicKey" | "sealing_public_key" => Ok(GeneratedField::SealingPublicKey),
                            "peerAddress" | "peer_address" => Ok(GeneratedField::PeerAddress),
                            "enrolmentUrls" | "enrolment_urls" => Ok(GeneratedField::EnrolmentUrls),
                            "nodeUrls" | "node_urls" => Ok(GeneratedField::NodeUrls),
                            "userUrls" | "user_urls" => Ok(GeneratedField::UserUrls),
                            "version" => Ok(GeneratedField::Version),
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
            type Value = ServerStatement;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.ServerStatement")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ServerStatement, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut nonce__ = None;
                let mut fleet__ = None;
                let mut csr_der__ = None;
                let mut sealing_public_key__ = None;
                let mut peer_address__ = None;
                let mut enrolment_urls__ = None;
                let mut node_urls__ = None;
                let mut user_urls__ = None;
                let mut version__ = None;
                let mut max_state_version__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Nonce => {
                            if nonce__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nonce"));
                            }
                            nonce__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Fleet => {
                            if fleet__.is_some() {
                                return Err(serde::de::Error::duplicate_field("fleet"));
                            }
                            fleet__ = Some(map_.next_value()?);
                        }
                        GeneratedField::CsrDer => {
                            if csr_der__.is_some() {
                                return Err(serde::de::Error::duplicate_field("csrDer"));
                            }
                            csr_der__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::SealingPublicKey => {
                            if sealing_public_key__.is_some() {
                                return Err(serde::de::Error::duplicate_field("sealingPublicKey"));
                            }
                            sealing_public_key__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::PeerAddress => {
                            if peer_address__.is_some() {
                                return Err(serde::de::Error::duplicate_field("peerAddress"));
                            }
                            peer_address__ = Some(map_.next_value()?);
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
                        GeneratedField::Version => {
                            if version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("version"));
                            }
                            version__ = Some(map_.next_value()?);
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
                Ok(ServerStatement {
                    nonce: nonce__.unwrap_or_default(),
                    fleet: fleet__.unwrap_or_default(),
                    csr_der: csr_der__.unwrap_or_default(),
                    sealing_public_key: sealing_public_key__.unwrap_or_default(),
                    peer_address: peer_address__.unwrap_or_default(),
                    enrolment_urls: enrolment_urls__.unwrap_or_default(),
                    node_urls: node_urls__.unwrap_or_default(),
                    user_urls: user_urls__.unwrap_or_default(),
                    version: version__.unwrap_or_default(),
                    max_state_version: max_state_version__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.ServerStatement", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for SignInRequest {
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
        if self.credential.is_some() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.SignInRequest", len)?;
        if true {
            struct_ser.serialize_field("issuer", &self.issuer)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("csrDer", pbjson::private::base64::encode(&self.csr_der).as_str())?;
        }
        if true {
            struct_ser.serialize_field("ttlSeconds", &self.ttl_seconds)?;
        }
        if let Some(v) = self.credential.as_ref() {
            match v {
                sign_in_request::Credential::AuthorizationCode(v) => {
                    struct_ser.serialize_field("authorizationCode", v)?;
                }
                sign_in_request::Credential::DeviceCode(v) => {
                    struct_ser.serialize_field("deviceCode", v)?;
                }
                sign_in_request::Credential::IdentityToken(v) => {
                    struct_ser.serialize_field("identityToken", v)?;
                }
            }
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for SignInRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "issuer",
            "csr_der",
            "csrDer",
            "ttl_seconds",
            "ttlSeconds",
            "authorization_code",
            "authorizationCode",
            "device_code",
            "deviceCode",
            "identity_token",
            "identityToken",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Issuer,
            CsrDer,
            TtlSeconds,
            AuthorizationCode,
            DeviceCode,
            IdentityToken,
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
                            "issuer" => Ok(GeneratedField::Issuer),
                            "csrDer" | "csr_der" => Ok(GeneratedField::CsrDer),
                            "ttlSeconds" | "ttl_seconds" => Ok(GeneratedField::TtlSeconds),
                            "authorizationCode" | "authorization_code" => Ok(GeneratedField::AuthorizationCode),
                            "deviceCode" | "device_code" => Ok(GeneratedField::DeviceCode),
                            "identityToken" | "identity_token" => Ok(GeneratedField::IdentityToken),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = SignInRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.SignInRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<SignInRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut issuer__ = None;
                let mut csr_der__ = None;
                let mut ttl_seconds__ = None;
                let mut credential__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Issuer => {
                            if issuer__.is_some() {
                                return Err(serde::de::Error::duplicate_field("issuer"));
                            }
                            issuer__ = Some(map_.next_value()?);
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
                        GeneratedField::AuthorizationCode => {
                            if credential__.is_some() {
                                return Err(serde::de::Error::duplicate_field("authorizationCode"));
                            }
                            credential__ = map_.next_value::<::std::option::Option<_>>()?.map(sign_in_request::Credential::AuthorizationCode)
;
                        }
                        GeneratedField::DeviceCode => {
                            if credential__.is_some() {
                                return Err(serde::de::Error::duplicate_field("deviceCode"));
                            }
                            credential__ = map_.next_value::<::std::option::Option<_>>()?.map(sign_in_request::Credential::DeviceCode);
                        }
                        GeneratedField::IdentityToken => {
                            if credential__.is_some() {
                                return Err(serde::de::Error::duplicate_field("identityToken"));
                            }
                            credential__ = map_.next_value::<::std::option::Option<_>>()?.map(sign_in_request::Credential::IdentityToken);
                        }
                    }
                }
                Ok(SignInRequest {
                    issuer: issuer__.unwrap_or_default(),
                    csr_der: csr_der__.unwrap_or_default(),
                    ttl_seconds: ttl_seconds__.unwrap_or_default(),
                    credential: credential__,
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.SignInRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for SignedIn {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.SignedIn", len)?;
        if true {
            struct_ser.serialize_field("chainDer", &self.chain_der.iter().map(pbjson::private::base64::encode).collect::<Vec<_>>())?;
        }
        if true {
            struct_ser.serialize_field("role", &self.role)?;
        }
        if true {
            struct_ser.serialize_field("clusters", &self.clusters)?;
        }
        if true {
            struct_ser.serialize_field("userUrls", &self.user_urls)?;
        }
        if true {
            struct_ser.serialize_field("enrolmentUrls", &self.enrolment_urls)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for SignedIn {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "chain_der",
            "chainDer",
            "role",
            "clusters",
            "user_urls",
            "userUrls",
            "enrolment_urls",
            "enrolmentUrls",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            ChainDer,
            Role,
            Clusters,
            UserUrls,
            EnrolmentUrls,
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
                            "role" => Ok(GeneratedField::Role),
                            "clusters" => Ok(GeneratedField::Clusters),
                            "userUrls" | "user_urls" => Ok(GeneratedField::UserUrls),
                            "enrolmentUrls" | "enrolment_urls" => Ok(GeneratedField::EnrolmentUrls),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = SignedIn;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.SignedIn")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<SignedIn, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut chain_der__ = None;
                let mut role__ = None;
                let mut clusters__ = None;
                let mut user_urls__ = None;
                let mut enrolment_urls__ = None;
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
                        GeneratedField::Role => {
                            if role__.is_some() {
                                return Err(serde::de::Error::duplicate_field("role"));
                            }
                            role__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Clusters => {
                            if clusters__.is_some() {
                                return Err(serde::de::Error::duplicate_field("clusters"));
                            }
                            clusters__ = Some(map_.next_value()?);
                        }
                        GeneratedField::UserUrls => {
                            if user_urls__.is_some() {
                                return Err(serde::de::Error::duplicate_field("userUrls"));
                            }
                            user_urls__ = Some(map_.next_value()?);
                        }
                        GeneratedField::EnrolmentUrls => {
                            if enrolment_urls__.is_some() {
                                return Err(serde::de::Error::duplicate_field("enrolmentUrls"));
                            }
                            enrolment_urls__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(SignedIn {
                    chain_der: chain_der__.unwrap_or_default(),
                    role: role__.unwrap_or_default(),
                    clusters: clusters__.unwrap_or_default(),
                    user_urls: user_urls__.unwrap_or_default(),
                    enrolment_urls: enrolment_urls__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.SignedIn", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for StartSignInRequest {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.StartSignInRequest", len)?;
        if true {
            struct_ser.serialize_field("issuer", &self.issuer)?;
        }
        if let Some(v) = self.code_flow.as_ref() {
            struct_ser.serialize_field("codeFlow", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for StartSignInRequest {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "issuer",
            "code_flow",
            "codeFlow",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Issuer,
            CodeFlow,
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
                            "issuer" => Ok(GeneratedField::Issuer),
                            "codeFlow" | "code_flow" => Ok(GeneratedField::CodeFlow),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = StartSignInRequest;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.StartSignInRequest")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<StartSignInRequest, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut issuer__ = None;
                let mut code_flow__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Issuer => {
                            if issuer__.is_some() {
                                return Err(serde::de::Error::duplicate_field("issuer"));
                            }
                            issuer__ = Some(map_.next_value()?);
                        }
                        GeneratedField::CodeFlow => {
                            if code_flow__.is_some() {
                                return Err(serde::de::Error::duplicate_field("codeFlow"));
                            }
                            code_flow__ = map_.next_value()?;
                        }
                    }
                }
                Ok(StartSignInRequest {
                    issuer: issuer__.unwrap_or_default(),
                    code_flow: code_flow__,
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.StartSignInRequest", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Statement {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.Statement", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("nonce", pbjson::private::base64::encode(&self.nonce).as_str())?;
        }
        if true {
            struct_ser.serialize_field("fleet", &self.fleet)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("csrDer", pbjson::private::base64::encode(&self.csr_der).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("sealingPublicKey", pbjson::private::base64::encode(&self.sealing_public_key).as_str())?;
        }
        if let Some(v) = self.facts.as_ref() {
            struct_ser.serialize_field("facts", v)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("certificate", pbjson::private::base64::encode(&self.certificate).as_str())?;
        }
        if let Some(v) = self.device_key.as_ref() {
            struct_ser.serialize_field("deviceKey", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Statement {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "nonce",
            "fleet",
            "csr_der",
            "csrDer",
            "sealing_public_key",
            "sealingPublicKey",
            "facts",
            "certificate",
            "device_key",
            "deviceKey",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Nonce,
            Fleet,
            CsrDer,
            SealingPublicKey,
            Facts,
            Certificate,
            DeviceKey,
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
                            "nonce" => Ok(GeneratedField::Nonce),
                            "fleet" => Ok(GeneratedField::Fleet),
                            "csrDer" | "csr_der" => Ok(GeneratedField::CsrDer),
                            "sealingPublicKey" | "sealing_public_key" => Ok(GeneratedField::SealingPublicKey),
                            "facts" => Ok(GeneratedField::Facts),
                            "certificate" => Ok(GeneratedField::Certificate),
                            "deviceKey" | "device_key" => Ok(GeneratedField::DeviceKey),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Statement;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.Statement")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Statement, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut nonce__ = None;
                let mut fleet__ = None;
                let mut csr_der__ = None;
                let mut sealing_public_key__ = None;
                let mut facts__ = None;
                let mut certificate__ = None;
                let mut device_key__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Nonce => {
                            if nonce__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nonce"));
                            }
                            nonce__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Fleet => {
                            if fleet__.is_some() {
                                return Err(serde::de::Error::duplicate_field("fleet"));
                            }
                            fleet__ = Some(map_.next_value()?);
                        }
                        GeneratedField::CsrDer => {
                            if csr_der__.is_some() {
                                return Err(serde::de::Error::duplicate_field("csrDer"));
                            }
                            csr_der__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::SealingPublicKey => {
                            if sealing_public_key__.is_some() {
                                return Err(serde::de::Error::duplicate_field("sealingPublicKey"));
                            }
                            sealing_public_key__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Facts => {
                            if facts__.is_some() {
                                return Err(serde::de::Error::duplicate_field("facts"));
                            }
                            facts__ = map_.next_value()?;
                        }
                        GeneratedField::Certificate => {
                            if certificate__.is_some() {
                                return Err(serde::de::Error::duplicate_field("certificate"));
                            }
                            certificate__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::DeviceKey => {
                            if device_key__.is_some() {
                                return Err(serde::de::Error::duplicate_field("deviceKey"));
                            }
                            device_key__ = map_.next_value()?;
                        }
                    }
                }
                Ok(Statement {
                    nonce: nonce__.unwrap_or_default(),
                    fleet: fleet__.unwrap_or_default(),
                    csr_der: csr_der__.unwrap_or_default(),
                    sealing_public_key: sealing_public_key__.unwrap_or_default(),
                    facts: facts__,
                    certificate: certificate__.unwrap_or_default(),
                    device_key: device_key__,
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.Statement", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Superseded {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.Superseded", len)?;
        if true {
            struct_ser.serialize_field("nodeId", &self.node_id)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("removedMs", ToString::to_string(&self.removed_ms).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Superseded {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "node_id",
            "nodeId",
            "removed_ms",
            "removedMs",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            NodeId,
            RemovedMs,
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
                            "nodeId" | "node_id" => Ok(GeneratedField::NodeId),
                            "removedMs" | "removed_ms" => Ok(GeneratedField::RemovedMs),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Superseded;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.Superseded")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Superseded, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut node_id__ = None;
                let mut removed_ms__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::NodeId => {
                            if node_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeId"));
                            }
                            node_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::RemovedMs => {
                            if removed_ms__.is_some() {
                                return Err(serde::de::Error::duplicate_field("removedMs"));
                            }
                            removed_ms__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(Superseded {
                    node_id: node_id__.unwrap_or_default(),
                    removed_ms: removed_ms__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.Superseded", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for TokenProof {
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
        let mut struct_ser = serializer.serialize_struct("muster.enrolment.v1.TokenProof", len)?;
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("publicKey", pbjson::private::base64::encode(&self.public_key).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("signature", pbjson::private::base64::encode(&self.signature).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for TokenProof {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "id",
            "public_key",
            "publicKey",
            "signature",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
            PublicKey,
            Signature,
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
                            "publicKey" | "public_key" => Ok(GeneratedField::PublicKey),
                            "signature" => Ok(GeneratedField::Signature),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = TokenProof;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.enrolment.v1.TokenProof")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<TokenProof, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut public_key__ = None;
                let mut signature__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PublicKey => {
                            if public_key__.is_some() {
                                return Err(serde::de::Error::duplicate_field("publicKey"));
                            }
                            public_key__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Signature => {
                            if signature__.is_some() {
                                return Err(serde::de::Error::duplicate_field("signature"));
                            }
                            signature__ = 
                                Some(map_.next_value::<::pbjson::private::BytesDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(TokenProof {
                    id: id__.unwrap_or_default(),
                    public_key: public_key__.unwrap_or_default(),
                    signature: signature__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.enrolment.v1.TokenProof", FIELDS, GeneratedVisitor)
    }
}
