impl serde::Serialize for CopyJob {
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
        let mut struct_ser = serializer.serialize_struct("muster.job.v1.CopyJob", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("bytes", ToString::to_string(&self.bytes).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("open_ms", ToString::to_string(&self.open_ms).as_str())?;
        }
        if true {
            struct_ser.serialize_field("purpose", &self.purpose)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("snapshot", ToString::to_string(&self.snapshot).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for CopyJob {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "bytes",
            "open_ms",
            "purpose",
            "snapshot",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Bytes,
            OpenMs,
            Purpose,
            Snapshot,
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
                            "bytes" => Ok(GeneratedField::Bytes),
                            "open_ms" => Ok(GeneratedField::OpenMs),
                            "purpose" => Ok(GeneratedField::Purpose),
                            "snapshot" => Ok(GeneratedField::Snapshot),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = CopyJob;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.job.v1.CopyJob")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<CopyJob, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut bytes__ = None;
                let mut open_ms__ = None;
                let mut purpose__ = None;
                let mut snapshot__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Bytes => {
                            if bytes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("bytes"));
                            }
                            bytes__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::OpenMs => {
                            if open_ms__.is_some() {
                                return Err(serde::de::Error::duplicate_field("open_ms"));
                            }
                            open_ms__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Purpose => {
                            if purpose__.is_some() {
                                return Err(serde::de::Error::duplicate_field("purpose"));
                            }
                            purpose__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Snapshot => {
                            if snapshot__.is_some() {
                                return Err(serde::de::Error::duplicate_field("snapshot"));
                            }
                            snapshot__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(CopyJob {
                    bytes: bytes__.unwrap_or_default(),
                    open_ms: open_ms__.unwrap_or_default(),
                    purpose: purpose__.unwrap_or_default(),
                    snapshot: snapshot__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.job.v1.CopyJob", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for DiskSelector {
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
        let mut struct_ser = serializer.serialize_struct("muster.job.v1.DiskSelector", len)?;
        if true {
            struct_ser.serialize_field("maxSize", &self.max_size)?;
        }
        if true {
            struct_ser.serialize_field("minSize", &self.min_size)?;
        }
        if true {
            struct_ser.serialize_field("model", &self.model)?;
        }
        if true {
            struct_ser.serialize_field("serial", &self.serial)?;
        }
        if let Some(v) = self.pick.as_ref() {
            struct_ser.serialize_field("pick", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for DiskSelector {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "max_size",
            "maxSize",
            "min_size",
            "minSize",
            "model",
            "serial",
            "pick",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            MaxSize,
            MinSize,
            Model,
            Serial,
            Pick,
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
                            "maxSize" | "max_size" => Ok(GeneratedField::MaxSize),
                            "minSize" | "min_size" => Ok(GeneratedField::MinSize),
                            "model" => Ok(GeneratedField::Model),
                            "serial" => Ok(GeneratedField::Serial),
                            "pick" => Ok(GeneratedField::Pick),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = DiskSelector;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.job.v1.DiskSelector")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<DiskSelector, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut max_size__ = None;
                let mut min_size__ = None;
                let mut model__ = None;
                let mut serial__ = None;
                let mut pick__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::MaxSize => {
                            if max_size__.is_some() {
                                return Err(serde::de::Error::duplicate_field("maxSize"));
                            }
                            max_size__ = Some(map_.next_value()?);
                        }
                        GeneratedField::MinSize => {
                            if min_size__.is_some() {
                                return Err(serde::de::Error::duplicate_field("minSize"));
                            }
                            min_size__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Model => {
                            if model__.is_some() {
                                return Err(serde::de::Error::duplicate_field("model"));
                            }
                            model__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Serial => {
                            if serial__.is_some() {
                                return Err(serde::de::Error::duplicate_field("serial"));
                            }
                            serial__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Pick => {
                            if pick__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pick"));
                            }
                            pick__ = map_.next_value()?;
                        }
                    }
                }
                Ok(DiskSelector {
                    max_size: max_size__.unwrap_or_default(),
                    min_size: min_size__.unwrap_or_default(),
                    model: model__.unwrap_or_default(),
                    serial: serial__.unwrap_or_default(),
                    pick: pick__,
                })
            }
        }
        deserializer.deserialize_struct("muster.job.v1.DiskSelector", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for EncryptionKey {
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
        let mut struct_ser = serializer.serialize_struct("muster.job.v1.EncryptionKey", len)?;
        if true {
            struct_ser.serialize_field("except", &self.except)?;
        }
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if true {
            struct_ser.serialize_field("provider", &self.provider)?;
        }
        if true {
            struct_ser.serialize_field("resource", &self.resource)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for EncryptionKey {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "except",
            "name",
            "provider",
            "resource",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Except,
            Name,
            Provider,
            Resource,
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
                            "except" => Ok(GeneratedField::Except),
                            "name" => Ok(GeneratedField::Name),
                            "provider" => Ok(GeneratedField::Provider),
                            "resource" => Ok(GeneratedField::Resource),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = EncryptionKey;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.job.v1.EncryptionKey")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<EncryptionKey, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut except__ = None;
                let mut name__ = None;
                let mut provider__ = None;
                let mut resource__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Except => {
                            if except__.is_some() {
                                return Err(serde::de::Error::duplicate_field("except"));
                            }
                            except__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Provider => {
                            if provider__.is_some() {
                                return Err(serde::de::Error::duplicate_field("provider"));
                            }
                            provider__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Resource => {
                            if resource__.is_some() {
                                return Err(serde::de::Error::duplicate_field("resource"));
                            }
                            resource__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(EncryptionKey {
                    except: except__.unwrap_or_default(),
                    name: name__.unwrap_or_default(),
                    provider: provider__.unwrap_or_default(),
                    resource: resource__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.job.v1.EncryptionKey", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for NamedFile {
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
        let mut struct_ser = serializer.serialize_struct("muster.job.v1.NamedFile", len)?;
        if true {
            struct_ser.serialize_field("architecture", &self.architecture)?;
        }
        if true {
            struct_ser.serialize_field("controlPlanesOnly", &self.control_planes_only)?;
        }
        if true {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if true {
            struct_ser.serialize_field("sha256", &self.sha256)?;
        }
        if true {
            struct_ser.serialize_field("url", &self.url)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("size", ToString::to_string(&self.size).as_str())?;
        }
        if true {
            struct_ser.serialize_field("compressedSha256", &self.compressed_sha256)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("compressedSize", ToString::to_string(&self.compressed_size).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for NamedFile {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "architecture",
            "control_planes_only",
            "controlPlanesOnly",
            "name",
            "sha256",
            "url",
            "size",
            "compressed_sha256",
            "compressedSha256",
            "compressed_size",
            "compressedSize",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Architecture,
            ControlPlanesOnly,
            Name,
            Sha256,
            Url,
            Size,
            CompressedSha256,
            CompressedSize,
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
                            "architecture" => Ok(GeneratedField::Architecture),
                            "controlPlanesOnly" | "control_planes_only" => Ok(GeneratedField::ControlPlanesOnly),
                            "name" => Ok(GeneratedField::Name),
                            "sha256" => Ok(GeneratedField::Sha256),
                            "url" => Ok(GeneratedField::Url),
                            "size" => Ok(GeneratedField::Size),
                            "compressedSha256" | "compressed_sha256" => Ok(GeneratedField::CompressedSha256),
                            "compressedSize" | "compressed_size" => Ok(GeneratedField::CompressedSize),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = NamedFile;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.job.v1.NamedFile")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<NamedFile, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut architecture__ = None;
                let mut control_planes_only__ = None;
                let mut name__ = None;
                let mut sha256__ = None;
                let mut url__ = None;
                let mut size__ = None;
                let mut compressed_sha256__ = None;
                let mut compressed_size__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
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
                        GeneratedField::Url => {
                            if url__.is_some() {
                                return Err(serde::de::Error::duplicate_field("url"));
                            }
                            url__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Size => {
                            if size__.is_some() {
                                return Err(serde::de::Error::duplicate_field("size"));
                            }
                            size__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::CompressedSha256 => {
                            if compressed_sha256__.is_some() {
                                return Err(serde::de::Error::duplicate_field("compressedSha256"));
                            }
                            compressed_sha256__ = Some(map_.next_value()?);
                        }
                        GeneratedField::CompressedSize => {
                            if compressed_size__.is_some() {
                                return Err(serde::de::Error::duplicate_field("compressedSize"));
                            }
                            compressed_size__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                    }
                }
                Ok(NamedFile {
                    architecture: architecture__.unwrap_or_default(),
                    control_planes_only: control_planes_only__.unwrap_or_default(),
                    name: name__.unwrap_or_default(),
                    sha256: sha256__.unwrap_or_default(),
                    url: url__.unwrap_or_default(),
                    size: size__.unwrap_or_default(),
                    compressed_sha256: compressed_sha256__.unwrap_or_default(),
                    compressed_size: compressed_size__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.job.v1.NamedFile", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for OsInstall {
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
        let mut struct_ser = serializer.serialize_struct("muster.job.v1.OsInstall", len)?;
        if let Some(v) = self.disk.as_ref() {
            struct_ser.serialize_field("disk", v)?;
        }
        if let Some(v) = self.image.as_ref() {
            struct_ser.serialize_field("image", v)?;
        }
        if true {
            struct_ser.serialize_field("wipe", &self.wipe)?;
        }
        if true {
            struct_ser.serialize_field("mirror", &self.mirror)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for OsInstall {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "disk",
            "image",
            "wipe",
            "mirror",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Disk,
            Image,
            Wipe,
            Mirror,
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
                            "disk" => Ok(GeneratedField::Disk),
                            "image" => Ok(GeneratedField::Image),
                            "wipe" => Ok(GeneratedField::Wipe),
                            "mirror" => Ok(GeneratedField::Mirror),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = OsInstall;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.job.v1.OsInstall")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<OsInstall, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut disk__ = None;
                let mut image__ = None;
                let mut wipe__ = None;
                let mut mirror__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Disk => {
                            if disk__.is_some() {
                                return Err(serde::de::Error::duplicate_field("disk"));
                            }
                            disk__ = map_.next_value()?;
                        }
                        GeneratedField::Image => {
                            if image__.is_some() {
                                return Err(serde::de::Error::duplicate_field("image"));
                            }
                            image__ = map_.next_value()?;
                        }
                        GeneratedField::Wipe => {
                            if wipe__.is_some() {
                                return Err(serde::de::Error::duplicate_field("wipe"));
                            }
                            wipe__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Mirror => {
                            if mirror__.is_some() {
                                return Err(serde::de::Error::duplicate_field("mirror"));
                            }
                            mirror__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(OsInstall {
                    disk: disk__,
                    image: image__,
                    wipe: wipe__.unwrap_or_default(),
                    mirror: mirror__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.job.v1.OsInstall", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for PackageRepository {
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
        let mut struct_ser = serializer.serialize_struct("muster.job.v1.PackageRepository", len)?;
        if let Some(v) = self.signing_key.as_ref() {
            struct_ser.serialize_field("signingKey", v)?;
        }
        if true {
            struct_ser.serialize_field("url", &self.url)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for PackageRepository {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "signing_key",
            "signingKey",
            "url",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            SigningKey,
            Url,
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
                            "signingKey" | "signing_key" => Ok(GeneratedField::SigningKey),
                            "url" => Ok(GeneratedField::Url),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = PackageRepository;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.job.v1.PackageRepository")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<PackageRepository, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut signing_key__ = None;
                let mut url__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::SigningKey => {
                            if signing_key__.is_some() {
                                return Err(serde::de::Error::duplicate_field("signingKey"));
                            }
                            signing_key__ = map_.next_value()?;
                        }
                        GeneratedField::Url => {
                            if url__.is_some() {
                                return Err(serde::de::Error::duplicate_field("url"));
                            }
                            url__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(PackageRepository {
                    signing_key: signing_key__,
                    url: url__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.job.v1.PackageRepository", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Patch {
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
        let mut struct_ser = serializer.serialize_struct("muster.job.v1.Patch", len)?;
        if true {
            struct_ser.serialize_field("canary", &self.canary)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("operation", ToString::to_string(&self.operation).as_str())?;
        }
        if true {
            struct_ser.serialize_field("packages", &self.packages)?;
        }
        if true {
            struct_ser.serialize_field("updates", &self.updates)?;
        }
        if true {
            struct_ser.serialize_field("only_soaked", &self.only_soaked)?;
        }
        if true {
            struct_ser.serialize_field("reports_installed", &self.reports_installed)?;
        }
        if true {
            struct_ser.serialize_field("soaked", &self.soaked)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Patch {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "canary",
            "operation",
            "packages",
            "updates",
            "only_soaked",
            "reports_installed",
            "soaked",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Canary,
            Operation,
            Packages,
            Updates,
            OnlySoaked,
            ReportsInstalled,
            Soaked,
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
                            "canary" => Ok(GeneratedField::Canary),
                            "operation" => Ok(GeneratedField::Operation),
                            "packages" => Ok(GeneratedField::Packages),
                            "updates" => Ok(GeneratedField::Updates),
                            "only_soaked" => Ok(GeneratedField::OnlySoaked),
                            "reports_installed" => Ok(GeneratedField::ReportsInstalled),
                            "soaked" => Ok(GeneratedField::Soaked),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Patch;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.job.v1.Patch")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Patch, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut canary__ = None;
                let mut operation__ = None;
                let mut packages__ = None;
                let mut updates__ = None;
                let mut only_soaked__ = None;
                let mut reports_installed__ = None;
                let mut soaked__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Canary => {
                            if canary__.is_some() {
                                return Err(serde::de::Error::duplicate_field("canary"));
                            }
                            canary__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Operation => {
                            if operation__.is_some() {
                                return Err(serde::de::Error::duplicate_field("operation"));
                            }
                            operation__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Packages => {
                            if packages__.is_some() {
                                return Err(serde::de::Error::duplicate_field("packages"));
                            }
                            packages__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Updates => {
                            if updates__.is_some() {
                                return Err(serde::de::Error::duplicate_field("updates"));
                            }
                            updates__ = Some(map_.next_value()?);
                        }
                        GeneratedField::OnlySoaked => {
                            if only_soaked__.is_some() {
                                return Err(serde::de::Error::duplicate_field("only_soaked"));
                            }
                            only_soaked__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ReportsInstalled => {
                            if reports_installed__.is_some() {
                                return Err(serde::de::Error::duplicate_field("reports_installed"));
                            }
                            reports_installed__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Soaked => {
                            if soaked__.is_some() {
                                return Err(serde::de::Error::duplicate_field("soaked"));
                            }
                            soaked__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Patch {
                    canary: canary__.unwrap_or_default(),
                    operation: operation__.unwrap_or_default(),
                    packages: packages__.unwrap_or_default(),
                    updates: updates__.unwrap_or_default(),
                    only_soaked: only_soaked__.unwrap_or_default(),
                    reports_installed: reports_installed__.unwrap_or_default(),
                    soaked: soaked__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.job.v1.Patch", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RenewalSettings {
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
        let mut struct_ser = serializer.serialize_struct("muster.job.v1.RenewalSettings", len)?;
        if let Some(v) = self.key_algorithm.as_ref() {
            struct_ser.serialize_field("keyAlgorithm", v)?;
        }
        if let Some(v) = self.life_ms.as_ref() {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("lifeMs", ToString::to_string(&v).as_str())?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RenewalSettings {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "key_algorithm",
            "keyAlgorithm",
            "life_ms",
            "lifeMs",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            KeyAlgorithm,
            LifeMs,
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
                            "keyAlgorithm" | "key_algorithm" => Ok(GeneratedField::KeyAlgorithm),
                            "lifeMs" | "life_ms" => Ok(GeneratedField::LifeMs),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = RenewalSettings;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.job.v1.RenewalSettings")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RenewalSettings, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut key_algorithm__ = None;
                let mut life_ms__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::KeyAlgorithm => {
                            if key_algorithm__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keyAlgorithm"));
                            }
                            key_algorithm__ = map_.next_value()?;
                        }
                        GeneratedField::LifeMs => {
                            if life_ms__.is_some() {
                                return Err(serde::de::Error::duplicate_field("lifeMs"));
                            }
                            life_ms__ = 
                                map_.next_value::<::std::option::Option<::pbjson::private::NumberDeserialize<_>>>()?.map(|x| x.0)
                            ;
                        }
                    }
                }
                Ok(RenewalSettings {
                    key_algorithm: key_algorithm__,
                    life_ms: life_ms__,
                })
            }
        }
        deserializer.deserialize_struct("muster.job.v1.RenewalSettings", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Requirements {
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
        let mut struct_ser = serializer.serialize_struct("muster.job.v1.Requirements", len)?;
        if true {
            struct_ser.serialize_field("apiAddress", &self.api_address)?;
        }
        if true {
            struct_ser.serialize_field("apiPort", &self.api_port)?;
        }
        if true {
            struct_ser.serialize_field("caPins", &self.ca_pins)?;
        }
        if true {
            struct_ser.serialize_field("cgroupfs", &self.cgroupfs)?;
        }
        if true {
            struct_ser.serialize_field("components", &self.components)?;
        }
        if true {
            struct_ser.serialize_field("criSocket", &self.cri_socket)?;
        }
        if true {
            struct_ser.serialize_field("endpoint", &self.endpoint)?;
        }
        if true {
            struct_ser.serialize_field("etcd", &self.etcd)?;
        }
        if true {
            struct_ser.serialize_field("etcdDir", &self.etcd_dir)?;
        }
        if true {
            struct_ser.serialize_field("forwardingIsOptional", &self.forwarding_is_optional)?;
        }
        if true {
            struct_ser.serialize_field("ignored", &self.ignored)?;
        }
        if true {
            struct_ser.serialize_field("imageRepository", &self.image_repository)?;
        }
        if true {
            struct_ser.serialize_field("images", &self.images)?;
        }
        if true {
            struct_ser.serialize_field("kubeletFlags", &self.kubelet_flags)?;
        }
        if true {
            struct_ser.serialize_field("kubernetesVersion", &self.kubernetes_version)?;
        }
        if true {
            struct_ser.serialize_field("paths", &self.paths)?;
        }
        if true {
            struct_ser.serialize_field("podSubnet", &self.pod_subnet)?;
        }
        if true {
            struct_ser.serialize_field("refusesSwap", &self.refuses_swap)?;
        }
        if true {
            struct_ser.serialize_field("resolvConf", &self.resolv_conf)?;
        }
        if let Some(v) = self.role.as_ref() {
            struct_ser.serialize_field("role", v)?;
        }
        if true {
            struct_ser.serialize_field("serviceSubnet", &self.service_subnet)?;
        }
        if true {
            struct_ser.serialize_field("stage", &self.stage)?;
        }
        if true {
            struct_ser.serialize_field("systemdCgroups", &self.systemd_cgroups)?;
        }
        if let Some(v) = self.virtual_ip.as_ref() {
            struct_ser.serialize_field("virtualIp", v)?;
        }
        if true {
            struct_ser.serialize_field("volumePluginDir", &self.volume_plugin_dir)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Requirements {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "api_address",
            "apiAddress",
            "api_port",
            "apiPort",
            "ca_pins",
            "caPins",
            "cgroupfs",
            "components",
            "cri_socket",
            "criSocket",
            "endpoint",
            "etcd",
            "etcd_dir",
            "etcdDir",
            "forwarding_is_optional",
            "forwardingIsOptional",
            "ignored",
            "image_repository",
            "imageRepository",
            "images",
            "kubelet_flags",
            "kubeletFlags",
            "kubernetes_version",
            "kubernetesVersion",
            "paths",
            "pod_subnet",
            "podSubnet",
            "refuses_swap",
            "refusesSwap",
            "resolv_conf",
            "resolvConf",
            "role",
            "service_subnet",
            "serviceSubnet",
            "stage",
            "systemd_cgroups",
            "systemdCgroups",
            "virtual_ip",
            "virtualIp",
            "volume_plugin_dir",
            "volumePluginDir",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            ApiAddress,
            ApiPort,
            CaPins,
            Cgroupfs,
            Components,
            CriSocket,
            Endpoint,
            Etcd,
            EtcdDir,
            ForwardingIsOptional,
            Ignored,
            ImageRepository,
            Images,
            KubeletFlags,
            KubernetesVersion,
            Paths,
            PodSubnet,
            RefusesSwap,
            ResolvConf,
            Role,
            ServiceSubnet,
            Stage,
            SystemdCgroups,
            VirtualIp,
            VolumePluginDir,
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
                            "apiAddress" | "api_address" => Ok(GeneratedField::ApiAddress),
                            "apiPort" | "api_port" => Ok(GeneratedField::ApiPort),
                            "caPins" | "ca_pins" => Ok(GeneratedField::CaPins),
                            "cgroupfs" => Ok(GeneratedField::Cgroupfs),
                            "components" => Ok(GeneratedField::Components),
                            "criSocket" | "cri_socket" => Ok(GeneratedField::CriSocket),
                            "endpoint" => Ok(GeneratedField::Endpoint),
                            "etcd" => Ok(GeneratedField::Etcd),
                            "etcdDir" | "etcd_dir" => Ok(GeneratedField::EtcdDir),
                            "forwardingIsOptional" | "forwarding_is_optional" => Ok(GeneratedField::ForwardingIsOptional),
                            "ignored" => Ok(GeneratedField::Ignored),
                            "imageRepository" | "image_repository" => Ok(GeneratedField::ImageRepository),
                            "images" => Ok(GeneratedField::Images),
                            "kubeletFlags" | "kubelet_flags" => Ok(GeneratedField::KubeletFlags),
                            "kubernetesVersion" | "kubernetes_version" => Ok(GeneratedField::KubernetesVersion),
                            "paths" => Ok(GeneratedField::Paths),
                            "podSubnet" | "pod_subnet" => Ok(GeneratedField::PodSubnet),
                            "refusesSwap" | "refuses_swap" => Ok(GeneratedField::RefusesSwap),
                            "resolvConf" | "resolv_conf" => Ok(GeneratedField::ResolvConf),
                            "role" => Ok(GeneratedField::Role),
                            "serviceSubnet" | "service_subnet" => Ok(GeneratedField::ServiceSubnet),
                            "stage" => Ok(GeneratedField::Stage),
                            "systemdCgroups" | "systemd_cgroups" => Ok(GeneratedField::SystemdCgroups),
                            "virtualIp" | "virtual_ip" => Ok(GeneratedField::VirtualIp),
                            "volumePluginDir" | "volume_plugin_dir" => Ok(GeneratedField::VolumePluginDir),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Requirements;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.job.v1.Requirements")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Requirements, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut api_address__ = None;
                let mut api_port__ = None;
                let mut ca_pins__ = None;
                let mut cgroupfs__ = None;
                let mut components__ = None;
                let mut cri_socket__ = None;
                let mut endpoint__ = None;
                let mut etcd__ = None;
                let mut etcd_dir__ = None;
                let mut forwarding_is_optional__ = None;
                let mut ignored__ = None;
                let mut image_repository__ = None;
                let mut images__ = None;
                let mut kubelet_flags__ = None;
                let mut kubernetes_version__ = None;
                let mut paths__ = None;
                let mut pod_subnet__ = None;
                let mut refuses_swap__ = None;
                let mut resolv_conf__ = None;
                let mut role__ = None;
                let mut service_subnet__ = None;
                let mut stage__ = None;
                let mut systemd_cgroups__ = None;
                let mut virtual_ip__ = None;
                let mut volume_plugin_dir__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::ApiAddress => {
                            if api_address__.is_some() {
                                return Err(serde::de::Error::duplicate_field("apiAddress"));
                            }
                            api_address__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ApiPort => {
                            if api_port__.is_some() {
                                return Err(serde::de::Error::duplicate_field("apiPort"));
                            }
                            api_port__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::CaPins => {
                            if ca_pins__.is_some() {
                                return Err(serde::de::Error::duplicate_field("caPins"));
                            }
                            ca_pins__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Cgroupfs => {
                            if cgroupfs__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cgroupfs"));
                            }
                            cgroupfs__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Components => {
                            if components__.is_some() {
                                return Err(serde::de::Error::duplicate_field("components"));
                            }
                            components__ = Some(map_.next_value()?);
                        }
                        GeneratedField::CriSocket => {
                            if cri_socket__.is_some() {
                                return Err(serde::de::Error::duplicate_field("criSocket"));
                            }
                            cri_socket__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Endpoint => {
                            if endpoint__.is_some() {
                                return Err(serde::de::Error::duplicate_field("endpoint"));
                            }
                            endpoint__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Etcd => {
                            if etcd__.is_some() {
                                return Err(serde::de::Error::duplicate_field("etcd"));
                            }
                            etcd__ = Some(map_.next_value()?);
                        }
                        GeneratedField::EtcdDir => {
                            if etcd_dir__.is_some() {
                                return Err(serde::de::Error::duplicate_field("etcdDir"));
                            }
                            etcd_dir__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ForwardingIsOptional => {
                            if forwarding_is_optional__.is_some() {
                                return Err(serde::de::Error::duplicate_field("forwardingIsOptional"));
                            }
                            forwarding_is_optional__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Ignored => {
                            if ignored__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ignored"));
                            }
                            ignored__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ImageRepository => {
                            if image_repository__.is_some() {
                                return Err(serde::de::Error::duplicate_field("imageRepository"));
                            }
                            image_repository__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Images => {
                            if images__.is_some() {
                                return Err(serde::de::Error::duplicate_field("images"));
                            }
                            images__ = Some(map_.next_value()?);
                        }
                        GeneratedField::KubeletFlags => {
                            if kubelet_flags__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kubeletFlags"));
                            }
                            kubelet_flags__ = Some(
                                map_.next_value::<std::collections::BTreeMap<_, _>>()?
                            );
                        }
                        GeneratedField::KubernetesVersion => {
                            if kubernetes_version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kubernetesVersion"));
                            }
                            kubernetes_version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Paths => {
                            if paths__.is_some() {
                                return Err(serde::de::Error::duplicate_field("paths"));
                            }
                            paths__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PodSubnet => {
                            if pod_subnet__.is_some() {
                                return Err(serde::de::Error::duplicate_field("podSubnet"));
                            }
                            pod_subnet__ = Some(map_.next_value()?);
                        }
                        GeneratedField::RefusesSwap => {
                            if refuses_swap__.is_some() {
                                return Err(serde::de::Error::duplicate_field("refusesSwap"));
                            }
                            refuses_swap__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ResolvConf => {
                            if resolv_conf__.is_some() {
                                return Err(serde::de::Error::duplicate_field("resolvConf"));
                            }
                            resolv_conf__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Role => {
                            if role__.is_some() {
                                return Err(serde::de::Error::duplicate_field("role"));
                            }
                            role__ = map_.next_value()?;
                        }
                        GeneratedField::ServiceSubnet => {
                            if service_subnet__.is_some() {
                                return Err(serde::de::Error::duplicate_field("serviceSubnet"));
                            }
                            service_subnet__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Stage => {
                            if stage__.is_some() {
                                return Err(serde::de::Error::duplicate_field("stage"));
                            }
                            stage__ = Some(map_.next_value()?);
                        }
                        GeneratedField::SystemdCgroups => {
                            if systemd_cgroups__.is_some() {
                                return Err(serde::de::Error::duplicate_field("systemdCgroups"));
                            }
                            systemd_cgroups__ = Some(map_.next_value()?);
                        }
                        GeneratedField::VirtualIp => {
                            if virtual_ip__.is_some() {
                                return Err(serde::de::Error::duplicate_field("virtualIp"));
                            }
                            virtual_ip__ = map_.next_value()?;
                        }
                        GeneratedField::VolumePluginDir => {
                            if volume_plugin_dir__.is_some() {
                                return Err(serde::de::Error::duplicate_field("volumePluginDir"));
                            }
                            volume_plugin_dir__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Requirements {
                    api_address: api_address__.unwrap_or_default(),
                    api_port: api_port__.unwrap_or_default(),
                    ca_pins: ca_pins__.unwrap_or_default(),
                    cgroupfs: cgroupfs__.unwrap_or_default(),
                    components: components__.unwrap_or_default(),
                    cri_socket: cri_socket__.unwrap_or_default(),
                    endpoint: endpoint__.unwrap_or_default(),
                    etcd: etcd__.unwrap_or_default(),
                    etcd_dir: etcd_dir__.unwrap_or_default(),
                    forwarding_is_optional: forwarding_is_optional__.unwrap_or_default(),
                    ignored: ignored__.unwrap_or_default(),
                    image_repository: image_repository__.unwrap_or_default(),
                    images: images__.unwrap_or_default(),
                    kubelet_flags: kubelet_flags__.unwrap_or_default(),
                    kubernetes_version: kubernetes_version__.unwrap_or_default(),
                    paths: paths__.unwrap_or_default(),
                    pod_subnet: pod_subnet__.unwrap_or_default(),
                    refuses_swap: refuses_swap__.unwrap_or_default(),
                    resolv_conf: resolv_conf__.unwrap_or_default(),
                    role: role__,
                    service_subnet: service_subnet__.unwrap_or_default(),
                    stage: stage__.unwrap_or_default(),
                    systemd_cgroups: systemd_cgroups__.unwrap_or_default(),
                    virtual_ip: virtual_ip__,
                    volume_plugin_dir: volume_plugin_dir__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.job.v1.Requirements", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for RestoreTarget {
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
        let mut struct_ser = serializer.serialize_struct("muster.job.v1.RestoreTarget", len)?;
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("id", ToString::to_string(&self.id).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("revision", ToString::to_string(&self.revision).as_str())?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("snapshot", ToString::to_string(&self.snapshot).as_str())?;
        }
        if true {
            struct_ser.serialize_field("token", &self.token)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for RestoreTarget {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "id",
            "revision",
            "snapshot",
            "token",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
            Revision,
            Snapshot,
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
                            "id" => Ok(GeneratedField::Id),
                            "revision" => Ok(GeneratedField::Revision),
                            "snapshot" => Ok(GeneratedField::Snapshot),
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
            type Value = RestoreTarget;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.job.v1.RestoreTarget")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<RestoreTarget, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut revision__ = None;
                let mut snapshot__ = None;
                let mut token__ = None;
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
                        GeneratedField::Revision => {
                            if revision__.is_some() {
                                return Err(serde::de::Error::duplicate_field("revision"));
                            }
                            revision__ = 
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
                        GeneratedField::Token => {
                            if token__.is_some() {
                                return Err(serde::de::Error::duplicate_field("token"));
                            }
                            token__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(RestoreTarget {
                    id: id__.unwrap_or_default(),
                    revision: revision__.unwrap_or_default(),
                    snapshot: snapshot__.unwrap_or_default(),
                    token: token__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.job.v1.RestoreTarget", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for SigningKey {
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
        let mut struct_ser = serializer.serialize_struct("muster.job.v1.SigningKey", len)?;
        if true {
            struct_ser.serialize_field("sha256", &self.sha256)?;
        }
        if true {
            struct_ser.serialize_field("url", &self.url)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for SigningKey {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "sha256",
            "url",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Sha256,
            Url,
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
                            "url" => Ok(GeneratedField::Url),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = SigningKey;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.job.v1.SigningKey")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<SigningKey, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut sha256__ = None;
                let mut url__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Sha256 => {
                            if sha256__.is_some() {
                                return Err(serde::de::Error::duplicate_field("sha256"));
                            }
                            sha256__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Url => {
                            if url__.is_some() {
                                return Err(serde::de::Error::duplicate_field("url"));
                            }
                            url__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(SigningKey {
                    sha256: sha256__.unwrap_or_default(),
                    url: url__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.job.v1.SigningKey", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for SnapshotJob {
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
        let mut struct_ser = serializer.serialize_struct("muster.job.v1.SnapshotJob", len)?;
        if true {
            struct_ser.serialize_field("id", &self.id)?;
        }
        if true {
            struct_ser.serialize_field("without_quorum", &self.without_quorum)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for SnapshotJob {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "id",
            "without_quorum",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Id,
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
                            "id" => Ok(GeneratedField::Id),
                            "without_quorum" => Ok(GeneratedField::WithoutQuorum),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = SnapshotJob;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.job.v1.SnapshotJob")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<SnapshotJob, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut id__ = None;
                let mut without_quorum__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Id => {
                            if id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("id"));
                            }
                            id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::WithoutQuorum => {
                            if without_quorum__.is_some() {
                                return Err(serde::de::Error::duplicate_field("without_quorum"));
                            }
                            without_quorum__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(SnapshotJob {
                    id: id__.unwrap_or_default(),
                    without_quorum: without_quorum__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.job.v1.SnapshotJob", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for UpdateTarget {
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
        let mut struct_ser = serializer.serialize_struct("muster.job.v1.UpdateTarget", len)?;
        if true {
            struct_ser.serialize_field("control_plane", &self.control_plane)?;
        }
        if true {
            struct_ser.serialize_field("etcd_tag", &self.etcd_tag)?;
        }
        if true {
            struct_ser.serialize_field("excluded", &self.excluded)?;
        }
        if true {
            struct_ser.serialize_field("files", &self.files)?;
        }
        if true {
            struct_ser.serialize_field("first", &self.first)?;
        }
        if true {
            #[allow(clippy::needless_borrow)]
            #[allow(clippy::needless_borrows_for_generic_args)]
            struct_ser.serialize_field("generation", ToString::to_string(&self.generation).as_str())?;
        }
        if true {
            struct_ser.serialize_field("ignored_checks", &self.ignored_checks)?;
        }
        if true {
            struct_ser.serialize_field("imported", &self.imported)?;
        }
        if true {
            struct_ser.serialize_field("overwrite_drift", &self.overwrite_drift)?;
        }
        if let Some(v) = self.package_repository.as_ref() {
            struct_ser.serialize_field("package_repository", v)?;
        }
        if true {
            struct_ser.serialize_field("patches", &self.patches)?;
        }
        if true {
            struct_ser.serialize_field("version", &self.version)?;
        }
        if true {
            struct_ser.serialize_field("image_repository", &self.image_repository)?;
        }
        if true {
            struct_ser.serialize_field("replace_runtime_config", &self.replace_runtime_config)?;
        }
        if let Some(v) = self.software.as_ref() {
            struct_ser.serialize_field("software", v)?;
        }
        if true {
            struct_ser.serialize_field("cleared_keys", &self.cleared_keys)?;
        }
        if true {
            struct_ser.serialize_field("force", &self.force)?;
        }
        if true {
            struct_ser.serialize_field("probe", &self.probe)?;
        }
        if true {
            struct_ser.serialize_field("images", &self.images)?;
        }
        if let Some(v) = self.patch.as_ref() {
            struct_ser.serialize_field("patch", v)?;
        }
        if true {
            struct_ser.serialize_field("trial_start", &self.trial_start)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for UpdateTarget {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "control_plane",
            "etcd_tag",
            "excluded",
            "files",
            "first",
            "generation",
            "ignored_checks",
            "imported",
            "overwrite_drift",
            "package_repository",
            "patches",
            "version",
            "image_repository",
            "replace_runtime_config",
            "software",
            "cleared_keys",
            "force",
            "probe",
            "images",
            "patch",
            "trial_start",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            ControlPlane,
            EtcdTag,
            Excluded,
            Files,
            First,
            Generation,
            IgnoredChecks,
            Imported,
            OverwriteDrift,
            PackageRepository,
            Patches,
            Version,
            ImageRepository,
            ReplaceRuntimeConfig,
            Software,
            ClearedKeys,
            Force,
            Probe,
            Images,
            Patch,
            TrialStart,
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
                            "control_plane" => Ok(GeneratedField::ControlPlane),
                            "etcd_tag" => Ok(GeneratedField::EtcdTag),
                            "excluded" => Ok(GeneratedField::Excluded),
                            "files" => Ok(GeneratedField::Files),
                            "first" => Ok(GeneratedField::First),
                            "generation" => Ok(GeneratedField::Generation),
                            "ignored_checks" => Ok(GeneratedField::IgnoredChecks),
                            "imported" => Ok(GeneratedField::Imported),
                            "overwrite_drift" => Ok(GeneratedField::OverwriteDrift),
                            "package_repository" => Ok(GeneratedField::PackageRepository),
                            "patches" => Ok(GeneratedField::Patches),
                            "version" => Ok(GeneratedField::Version),
                            "image_repository" => Ok(GeneratedField::ImageRepository),
                            "replace_runtime_config" => Ok(GeneratedField::ReplaceRuntimeConfig),
                            "software" => Ok(GeneratedField::Software),
                            "cleared_keys" => Ok(GeneratedField::ClearedKeys),
                            "force" => Ok(GeneratedField::Force),
                            "probe" => Ok(GeneratedField::Probe),
                            "images" => Ok(GeneratedField::Images),
                            "patch" => Ok(GeneratedField::Patch),
                            "trial_start" => Ok(GeneratedField::TrialStart),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = UpdateTarget;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.job.v1.UpdateTarget")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<UpdateTarget, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut control_plane__ = None;
                let mut etcd_tag__ = None;
                let mut excluded__ = None;
                let mut files__ = None;
                let mut first__ = None;
                let mut generation__ = None;
                let mut ignored_checks__ = None;
                let mut imported__ = None;
                let mut overwrite_drift__ = None;
                let mut package_repository__ = None;
                let mut patches__ = None;
                let mut version__ = None;
                let mut image_repository__ = None;
                let mut replace_runtime_config__ = None;
                let mut software__ = None;
                let mut cleared_keys__ = None;
                let mut force__ = None;
                let mut probe__ = None;
                let mut images__ = None;
                let mut patch__ = None;
                let mut trial_start__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::ControlPlane => {
                            if control_plane__.is_some() {
                                return Err(serde::de::Error::duplicate_field("control_plane"));
                            }
                            control_plane__ = Some(map_.next_value()?);
                        }
                        GeneratedField::EtcdTag => {
                            if etcd_tag__.is_some() {
                                return Err(serde::de::Error::duplicate_field("etcd_tag"));
                            }
                            etcd_tag__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Excluded => {
                            if excluded__.is_some() {
                                return Err(serde::de::Error::duplicate_field("excluded"));
                            }
                            excluded__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Files => {
                            if files__.is_some() {
                                return Err(serde::de::Error::duplicate_field("files"));
                            }
                            files__ = Some(map_.next_value()?);
                        }
                        GeneratedField::First => {
                            if first__.is_some() {
                                return Err(serde::de::Error::duplicate_field("first"));
                            }
                            first__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Generation => {
                            if generation__.is_some() {
                                return Err(serde::de::Error::duplicate_field("generation"));
                            }
                            generation__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::IgnoredChecks => {
                            if ignored_checks__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ignored_checks"));
                            }
                            ignored_checks__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Imported => {
                            if imported__.is_some() {
                                return Err(serde::de::Error::duplicate_field("imported"));
                            }
                            imported__ = Some(map_.next_value()?);
                        }
                        GeneratedField::OverwriteDrift => {
                            if overwrite_drift__.is_some() {
                                return Err(serde::de::Error::duplicate_field("overwrite_drift"));
                            }
                            overwrite_drift__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PackageRepository => {
                            if package_repository__.is_some() {
                                return Err(serde::de::Error::duplicate_field("package_repository"));
                            }
                            package_repository__ = map_.next_value()?;
                        }
                        GeneratedField::Patches => {
                            if patches__.is_some() {
                                return Err(serde::de::Error::duplicate_field("patches"));
                            }
                            patches__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Version => {
                            if version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("version"));
                            }
                            version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ImageRepository => {
                            if image_repository__.is_some() {
                                return Err(serde::de::Error::duplicate_field("image_repository"));
                            }
                            image_repository__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ReplaceRuntimeConfig => {
                            if replace_runtime_config__.is_some() {
                                return Err(serde::de::Error::duplicate_field("replace_runtime_config"));
                            }
                            replace_runtime_config__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Software => {
                            if software__.is_some() {
                                return Err(serde::de::Error::duplicate_field("software"));
                            }
                            software__ = map_.next_value()?;
                        }
                        GeneratedField::ClearedKeys => {
                            if cleared_keys__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cleared_keys"));
                            }
                            cleared_keys__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Force => {
                            if force__.is_some() {
                                return Err(serde::de::Error::duplicate_field("force"));
                            }
                            force__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Probe => {
                            if probe__.is_some() {
                                return Err(serde::de::Error::duplicate_field("probe"));
                            }
                            probe__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Images => {
                            if images__.is_some() {
                                return Err(serde::de::Error::duplicate_field("images"));
                            }
                            images__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Patch => {
                            if patch__.is_some() {
                                return Err(serde::de::Error::duplicate_field("patch"));
                            }
                            patch__ = map_.next_value()?;
                        }
                        GeneratedField::TrialStart => {
                            if trial_start__.is_some() {
                                return Err(serde::de::Error::duplicate_field("trial_start"));
                            }
                            trial_start__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(UpdateTarget {
                    control_plane: control_plane__.unwrap_or_default(),
                    etcd_tag: etcd_tag__.unwrap_or_default(),
                    excluded: excluded__.unwrap_or_default(),
                    files: files__.unwrap_or_default(),
                    first: first__.unwrap_or_default(),
                    generation: generation__.unwrap_or_default(),
                    ignored_checks: ignored_checks__.unwrap_or_default(),
                    imported: imported__.unwrap_or_default(),
                    overwrite_drift: overwrite_drift__.unwrap_or_default(),
                    package_repository: package_repository__,
                    patches: patches__.unwrap_or_default(),
                    version: version__.unwrap_or_default(),
                    image_repository: image_repository__.unwrap_or_default(),
                    replace_runtime_config: replace_runtime_config__.unwrap_or_default(),
                    software: software__,
                    cleared_keys: cleared_keys__.unwrap_or_default(),
                    force: force__.unwrap_or_default(),
                    probe: probe__.unwrap_or_default(),
                    images: images__.unwrap_or_default(),
                    patch: patch__,
                    trial_start: trial_start__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.job.v1.UpdateTarget", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for VirtualIp {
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
        let mut struct_ser = serializer.serialize_struct("muster.job.v1.VirtualIp", len)?;
        if true {
            struct_ser.serialize_field("address", &self.address)?;
        }
        if true {
            struct_ser.serialize_field("mayStart", &self.may_start)?;
        }
        if true {
            struct_ser.serialize_field("peers", &self.peers)?;
        }
        if true {
            struct_ser.serialize_field("priority", &self.priority)?;
        }
        if true {
            struct_ser.serialize_field("stoppedPeers", &self.stopped_peers)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for VirtualIp {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "address",
            "may_start",
            "mayStart",
            "peers",
            "priority",
            "stopped_peers",
            "stoppedPeers",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Address,
            MayStart,
            Peers,
            Priority,
            StoppedPeers,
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
                            "address" => Ok(GeneratedField::Address),
                            "mayStart" | "may_start" => Ok(GeneratedField::MayStart),
                            "peers" => Ok(GeneratedField::Peers),
                            "priority" => Ok(GeneratedField::Priority),
                            "stoppedPeers" | "stopped_peers" => Ok(GeneratedField::StoppedPeers),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = VirtualIp;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.job.v1.VirtualIp")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<VirtualIp, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut address__ = None;
                let mut may_start__ = None;
                let mut peers__ = None;
                let mut priority__ = None;
                let mut stopped_peers__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Address => {
                            if address__.is_some() {
                                return Err(serde::de::Error::duplicate_field("address"));
                            }
                            address__ = Some(map_.next_value()?);
                        }
                        GeneratedField::MayStart => {
                            if may_start__.is_some() {
                                return Err(serde::de::Error::duplicate_field("mayStart"));
                            }
                            may_start__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Peers => {
                            if peers__.is_some() {
                                return Err(serde::de::Error::duplicate_field("peers"));
                            }
                            peers__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Priority => {
                            if priority__.is_some() {
                                return Err(serde::de::Error::duplicate_field("priority"));
                            }
                            priority__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::StoppedPeers => {
                            if stopped_peers__.is_some() {
                                return Err(serde::de::Error::duplicate_field("stoppedPeers"));
                            }
                            stopped_peers__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(VirtualIp {
                    address: address__.unwrap_or_default(),
                    may_start: may_start__.unwrap_or_default(),
                    peers: peers__.unwrap_or_default(),
                    priority: priority__.unwrap_or_default(),
                    stopped_peers: stopped_peers__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.job.v1.VirtualIp", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for VirtualIpRequirement {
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
        let mut struct_ser = serializer.serialize_struct("muster.job.v1.VirtualIpRequirement", len)?;
        if true {
            struct_ser.serialize_field("address", &self.address)?;
        }
        if true {
            struct_ser.serialize_field("endpoint", &self.endpoint)?;
        }
        if true {
            struct_ser.serialize_field("macs", &self.macs)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for VirtualIpRequirement {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "address",
            "endpoint",
            "macs",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Address,
            Endpoint,
            Macs,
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
                            "address" => Ok(GeneratedField::Address),
                            "endpoint" => Ok(GeneratedField::Endpoint),
                            "macs" => Ok(GeneratedField::Macs),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = VirtualIpRequirement;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.job.v1.VirtualIpRequirement")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<VirtualIpRequirement, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut address__ = None;
                let mut endpoint__ = None;
                let mut macs__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Address => {
                            if address__.is_some() {
                                return Err(serde::de::Error::duplicate_field("address"));
                            }
                            address__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Endpoint => {
                            if endpoint__.is_some() {
                                return Err(serde::de::Error::duplicate_field("endpoint"));
                            }
                            endpoint__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Macs => {
                            if macs__.is_some() {
                                return Err(serde::de::Error::duplicate_field("macs"));
                            }
                            macs__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(VirtualIpRequirement {
                    address: address__.unwrap_or_default(),
                    endpoint: endpoint__.unwrap_or_default(),
                    macs: macs__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.job.v1.VirtualIpRequirement", FIELDS, GeneratedVisitor)
    }
}
