impl serde::Serialize for AddonSpec {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if !self.chart.is_empty() {
            len += 1;
        }
        if !self.files.is_empty() {
            len += 1;
        }
        if !self.mode.is_empty() {
            len += 1;
        }
        if !self.name.is_empty() {
            len += 1;
        }
        if !self.namespace.is_empty() {
            len += 1;
        }
        if !self.values.is_empty() {
            len += 1;
        }
        if !self.api_versions.is_empty() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.AddonSpec", len)?;
        if !self.chart.is_empty() {
            struct_ser.serialize_field("chart", &self.chart)?;
        }
        if !self.files.is_empty() {
            struct_ser.serialize_field("files", &self.files)?;
        }
        if !self.mode.is_empty() {
            struct_ser.serialize_field("mode", &self.mode)?;
        }
        if !self.name.is_empty() {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if !self.namespace.is_empty() {
            struct_ser.serialize_field("namespace", &self.namespace)?;
        }
        if !self.values.is_empty() {
            struct_ser.serialize_field("values", &self.values)?;
        }
        if !self.api_versions.is_empty() {
            struct_ser.serialize_field("apiVersions", &self.api_versions)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for AddonSpec {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "chart",
            "files",
            "mode",
            "name",
            "namespace",
            "values",
            "api_versions",
            "apiVersions",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Chart,
            Files,
            Mode,
            Name,
            Namespace,
            Values,
            ApiVersions,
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
                            "chart" => Ok(GeneratedField::Chart),
                            "files" => Ok(GeneratedField::Files),
                            "mode" => Ok(GeneratedField::Mode),
                            "name" => Ok(GeneratedField::Name),
                            "namespace" => Ok(GeneratedField::Namespace),
                            "values" => Ok(GeneratedField::Values),
                            "apiVersions" | "api_versions" => Ok(GeneratedField::ApiVersions),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = AddonSpec;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.AddonSpec")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<AddonSpec, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut chart__ = None;
                let mut files__ = None;
                let mut mode__ = None;
                let mut name__ = None;
                let mut namespace__ = None;
                let mut values__ = None;
                let mut api_versions__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Chart => {
                            if chart__.is_some() {
                                return Err(serde::de::Error::duplicate_field("chart"));
                            }
                            chart__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Files => {
                            if files__.is_some() {
                                return Err(serde::de::Error::duplicate_field("files"));
                            }
                            files__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Mode => {
                            if mode__.is_some() {
                                return Err(serde::de::Error::duplicate_field("mode"));
                            }
                            mode__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Namespace => {
                            if namespace__.is_some() {
                                return Err(serde::de::Error::duplicate_field("namespace"));
                            }
                            namespace__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Values => {
                            if values__.is_some() {
                                return Err(serde::de::Error::duplicate_field("values"));
                            }
                            values__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ApiVersions => {
                            if api_versions__.is_some() {
                                return Err(serde::de::Error::duplicate_field("apiVersions"));
                            }
                            api_versions__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(AddonSpec {
                    chart: chart__.unwrap_or_default(),
                    files: files__.unwrap_or_default(),
                    mode: mode__.unwrap_or_default(),
                    name: name__.unwrap_or_default(),
                    namespace: namespace__.unwrap_or_default(),
                    values: values__.unwrap_or_default(),
                    api_versions: api_versions__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.AddonSpec", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for After {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if !self.clusters.is_empty() {
            len += 1;
        }
        if !self.soak.is_empty() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.After", len)?;
        if !self.clusters.is_empty() {
            struct_ser.serialize_field("clusters", &self.clusters)?;
        }
        if !self.soak.is_empty() {
            struct_ser.serialize_field("soak", &self.soak)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for After {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "clusters",
            "soak",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Clusters,
            Soak,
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
                            "clusters" => Ok(GeneratedField::Clusters),
                            "soak" => Ok(GeneratedField::Soak),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = After;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.After")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<After, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut clusters__ = None;
                let mut soak__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Clusters => {
                            if clusters__.is_some() {
                                return Err(serde::de::Error::duplicate_field("clusters"));
                            }
                            clusters__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Soak => {
                            if soak__.is_some() {
                                return Err(serde::de::Error::duplicate_field("soak"));
                            }
                            soak__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(After {
                    clusters: clusters__.unwrap_or_default(),
                    soak: soak__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.After", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ClusterSpec {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if self.admission.is_some() {
            len += 1;
        }
        if self.etcd_snapshots.is_some() {
            len += 1;
        }
        if !self.files.is_empty() {
            len += 1;
        }
        if self.key_algorithm.is_some() {
            len += 1;
        }
        if self.kubeadm.is_some() {
            len += 1;
        }
        if self.kubernetes.is_some() {
            len += 1;
        }
        if !self.maintenance.is_empty() {
            len += 1;
        }
        if !self.name.is_empty() {
            len += 1;
        }
        if !self.pools.is_empty() {
            len += 1;
        }
        if !self.addons.is_empty() {
            len += 1;
        }
        if self.host.is_some() {
            len += 1;
        }
        if !self.maintenance_domain.is_empty() {
            len += 1;
        }
        if self.after.is_some() {
            len += 1;
        }
        if !self.labels.is_empty() {
            len += 1;
        }
        if self.restore_drills.is_some() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.ClusterSpec", len)?;
        if let Some(v) = self.admission.as_ref() {
            struct_ser.serialize_field("admission", v)?;
        }
        if let Some(v) = self.etcd_snapshots.as_ref() {
            struct_ser.serialize_field("etcdSnapshots", v)?;
        }
        if !self.files.is_empty() {
            struct_ser.serialize_field("files", &self.files)?;
        }
        if let Some(v) = self.key_algorithm.as_ref() {
            struct_ser.serialize_field("keyAlgorithm", v)?;
        }
        if let Some(v) = self.kubeadm.as_ref() {
            struct_ser.serialize_field("kubeadm", v)?;
        }
        if let Some(v) = self.kubernetes.as_ref() {
            struct_ser.serialize_field("kubernetes", v)?;
        }
        if !self.maintenance.is_empty() {
            struct_ser.serialize_field("maintenance", &self.maintenance)?;
        }
        if !self.name.is_empty() {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if !self.pools.is_empty() {
            struct_ser.serialize_field("pools", &self.pools)?;
        }
        if !self.addons.is_empty() {
            struct_ser.serialize_field("addons", &self.addons)?;
        }
        if let Some(v) = self.host.as_ref() {
            struct_ser.serialize_field("host", v)?;
        }
        if !self.maintenance_domain.is_empty() {
            struct_ser.serialize_field("maintenanceDomain", &self.maintenance_domain)?;
        }
        if let Some(v) = self.after.as_ref() {
            struct_ser.serialize_field("after", v)?;
        }
        if !self.labels.is_empty() {
            struct_ser.serialize_field("labels", &self.labels)?;
        }
        if let Some(v) = self.restore_drills.as_ref() {
            struct_ser.serialize_field("restoreDrills", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ClusterSpec {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "admission",
            "etcd_snapshots",
            "etcdSnapshots",
            "files",
            "key_algorithm",
            "keyAlgorithm",
            "kubeadm",
            "kubernetes",
            "maintenance",
            "name",
            "pools",
            "addons",
            "host",
            "maintenance_domain",
            "maintenanceDomain",
            "after",
            "labels",
            "restore_drills",
            "restoreDrills",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Admission,
            EtcdSnapshots,
            Files,
            KeyAlgorithm,
            Kubeadm,
            Kubernetes,
            Maintenance,
            Name,
            Pools,
            Addons,
            Host,
            MaintenanceDomain,
            After,
            Labels,
            RestoreDrills,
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
                            "admission" => Ok(GeneratedField::Admission),
                            "etcdSnapshots" | "etcd_snapshots" => Ok(GeneratedField::EtcdSnapshots),
                            "files" => Ok(GeneratedField::Files),
                            "keyAlgorithm" | "key_algorithm" => Ok(GeneratedField::KeyAlgorithm),
                            "kubeadm" => Ok(GeneratedField::Kubeadm),
                            "kubernetes" => Ok(GeneratedField::Kubernetes),
                            "maintenance" => Ok(GeneratedField::Maintenance),
                            "name" => Ok(GeneratedField::Name),
                            "pools" => Ok(GeneratedField::Pools),
                            "addons" => Ok(GeneratedField::Addons),
                            "host" => Ok(GeneratedField::Host),
                            "maintenanceDomain" | "maintenance_domain" => Ok(GeneratedField::MaintenanceDomain),
                            "after" => Ok(GeneratedField::After),
                            "labels" => Ok(GeneratedField::Labels),
                            "restoreDrills" | "restore_drills" => Ok(GeneratedField::RestoreDrills),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ClusterSpec;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.ClusterSpec")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ClusterSpec, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut admission__ = None;
                let mut etcd_snapshots__ = None;
                let mut files__ = None;
                let mut key_algorithm__ = None;
                let mut kubeadm__ = None;
                let mut kubernetes__ = None;
                let mut maintenance__ = None;
                let mut name__ = None;
                let mut pools__ = None;
                let mut addons__ = None;
                let mut host__ = None;
                let mut maintenance_domain__ = None;
                let mut after__ = None;
                let mut labels__ = None;
                let mut restore_drills__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Admission => {
                            if admission__.is_some() {
                                return Err(serde::de::Error::duplicate_field("admission"));
                            }
                            admission__ = map_.next_value()?;
                        }
                        GeneratedField::EtcdSnapshots => {
                            if etcd_snapshots__.is_some() {
                                return Err(serde::de::Error::duplicate_field("etcdSnapshots"));
                            }
                            etcd_snapshots__ = map_.next_value()?;
                        }
                        GeneratedField::Files => {
                            if files__.is_some() {
                                return Err(serde::de::Error::duplicate_field("files"));
                            }
                            files__ = Some(map_.next_value()?);
                        }
                        GeneratedField::KeyAlgorithm => {
                            if key_algorithm__.is_some() {
                                return Err(serde::de::Error::duplicate_field("keyAlgorithm"));
                            }
                            key_algorithm__ = map_.next_value()?;
                        }
                        GeneratedField::Kubeadm => {
                            if kubeadm__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kubeadm"));
                            }
                            kubeadm__ = map_.next_value()?;
                        }
                        GeneratedField::Kubernetes => {
                            if kubernetes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kubernetes"));
                            }
                            kubernetes__ = map_.next_value()?;
                        }
                        GeneratedField::Maintenance => {
                            if maintenance__.is_some() {
                                return Err(serde::de::Error::duplicate_field("maintenance"));
                            }
                            maintenance__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Pools => {
                            if pools__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pools"));
                            }
                            pools__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Addons => {
                            if addons__.is_some() {
                                return Err(serde::de::Error::duplicate_field("addons"));
                            }
                            addons__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Host => {
                            if host__.is_some() {
                                return Err(serde::de::Error::duplicate_field("host"));
                            }
                            host__ = map_.next_value()?;
                        }
                        GeneratedField::MaintenanceDomain => {
                            if maintenance_domain__.is_some() {
                                return Err(serde::de::Error::duplicate_field("maintenanceDomain"));
                            }
                            maintenance_domain__ = Some(map_.next_value()?);
                        }
                        GeneratedField::After => {
                            if after__.is_some() {
                                return Err(serde::de::Error::duplicate_field("after"));
                            }
                            after__ = map_.next_value()?;
                        }
                        GeneratedField::Labels => {
                            if labels__.is_some() {
                                return Err(serde::de::Error::duplicate_field("labels"));
                            }
                            labels__ = Some(
                                map_.next_value::<std::collections::BTreeMap<_, _>>()?
                            );
                        }
                        GeneratedField::RestoreDrills => {
                            if restore_drills__.is_some() {
                                return Err(serde::de::Error::duplicate_field("restoreDrills"));
                            }
                            restore_drills__ = map_.next_value()?;
                        }
                    }
                }
                Ok(ClusterSpec {
                    admission: admission__,
                    etcd_snapshots: etcd_snapshots__,
                    files: files__.unwrap_or_default(),
                    key_algorithm: key_algorithm__,
                    kubeadm: kubeadm__,
                    kubernetes: kubernetes__,
                    maintenance: maintenance__.unwrap_or_default(),
                    name: name__.unwrap_or_default(),
                    pools: pools__.unwrap_or_default(),
                    addons: addons__.unwrap_or_default(),
                    host: host__,
                    maintenance_domain: maintenance_domain__.unwrap_or_default(),
                    after: after__,
                    labels: labels__.unwrap_or_default(),
                    restore_drills: restore_drills__,
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.ClusterSpec", FIELDS, GeneratedVisitor)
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
        if !self.max_size.is_empty() {
            len += 1;
        }
        if !self.min_size.is_empty() {
            len += 1;
        }
        if !self.model.is_empty() {
            len += 1;
        }
        if !self.serial.is_empty() {
            len += 1;
        }
        if self.pick.is_some() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.DiskSelector", len)?;
        if !self.max_size.is_empty() {
            struct_ser.serialize_field("maxSize", &self.max_size)?;
        }
        if !self.min_size.is_empty() {
            struct_ser.serialize_field("minSize", &self.min_size)?;
        }
        if !self.model.is_empty() {
            struct_ser.serialize_field("model", &self.model)?;
        }
        if !self.serial.is_empty() {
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
                formatter.write_str("struct muster.cluster.v1.DiskSelector")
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
        deserializer.deserialize_struct("muster.cluster.v1.DiskSelector", FIELDS, GeneratedVisitor)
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
        if self.delete_emptydir_data.is_some() {
            len += 1;
        }
        if self.disable_eviction.is_some() {
            len += 1;
        }
        if self.force.is_some() {
            len += 1;
        }
        if self.grace_period.is_some() {
            len += 1;
        }
        if self.pod_selector.is_some() {
            len += 1;
        }
        if self.skip.is_some() {
            len += 1;
        }
        if self.skip_wait_for_delete_timeout.is_some() {
            len += 1;
        }
        if self.timeout.is_some() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.DrainOptions", len)?;
        if let Some(v) = self.delete_emptydir_data.as_ref() {
            struct_ser.serialize_field("deleteEmptydirData", v)?;
        }
        if let Some(v) = self.disable_eviction.as_ref() {
            struct_ser.serialize_field("disableEviction", v)?;
        }
        if let Some(v) = self.force.as_ref() {
            struct_ser.serialize_field("force", v)?;
        }
        if let Some(v) = self.grace_period.as_ref() {
            struct_ser.serialize_field("gracePeriod", v)?;
        }
        if let Some(v) = self.pod_selector.as_ref() {
            struct_ser.serialize_field("podSelector", v)?;
        }
        if let Some(v) = self.skip.as_ref() {
            struct_ser.serialize_field("skip", v)?;
        }
        if let Some(v) = self.skip_wait_for_delete_timeout.as_ref() {
            struct_ser.serialize_field("skipWaitForDeleteTimeout", v)?;
        }
        if let Some(v) = self.timeout.as_ref() {
            struct_ser.serialize_field("timeout", v)?;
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
            "delete_emptydir_data",
            "deleteEmptydirData",
            "disable_eviction",
            "disableEviction",
            "force",
            "grace_period",
            "gracePeriod",
            "pod_selector",
            "podSelector",
            "skip",
            "skip_wait_for_delete_timeout",
            "skipWaitForDeleteTimeout",
            "timeout",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            DeleteEmptydirData,
            DisableEviction,
            Force,
            GracePeriod,
            PodSelector,
            Skip,
            SkipWaitForDeleteTimeout,
            Timeout,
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
                            "deleteEmptydirData" | "delete_emptydir_data" => Ok(GeneratedField::DeleteEmptydirData),
                            "disableEviction" | "disable_eviction" => Ok(GeneratedField::DisableEviction),
                            "force" => Ok(GeneratedField::Force),
                            "gracePeriod" | "grace_period" => Ok(GeneratedField::GracePeriod),
                            "podSelector" | "pod_selector" => Ok(GeneratedField::PodSelector),
                            "skip" => Ok(GeneratedField::Skip),
                            "skipWaitForDeleteTimeout" | "skip_wait_for_delete_timeout" => Ok(GeneratedField::SkipWaitForDeleteTimeout),
                            "timeout" => Ok(GeneratedField::Timeout),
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
                formatter.write_str("struct muster.cluster.v1.DrainOptions")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<DrainOptions, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut delete_emptydir_data__ = None;
                let mut disable_eviction__ = None;
                let mut force__ = None;
                let mut grace_period__ = None;
                let mut pod_selector__ = None;
                let mut skip__ = None;
                let mut skip_wait_for_delete_timeout__ = None;
                let mut timeout__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::DeleteEmptydirData => {
                            if delete_emptydir_data__.is_some() {
                                return Err(serde::de::Error::duplicate_field("deleteEmptydirData"));
                            }
                            delete_emptydir_data__ = map_.next_value()?;
                        }
                        GeneratedField::DisableEviction => {
                            if disable_eviction__.is_some() {
                                return Err(serde::de::Error::duplicate_field("disableEviction"));
                            }
                            disable_eviction__ = map_.next_value()?;
                        }
                        GeneratedField::Force => {
                            if force__.is_some() {
                                return Err(serde::de::Error::duplicate_field("force"));
                            }
                            force__ = map_.next_value()?;
                        }
                        GeneratedField::GracePeriod => {
                            if grace_period__.is_some() {
                                return Err(serde::de::Error::duplicate_field("gracePeriod"));
                            }
                            grace_period__ = map_.next_value()?;
                        }
                        GeneratedField::PodSelector => {
                            if pod_selector__.is_some() {
                                return Err(serde::de::Error::duplicate_field("podSelector"));
                            }
                            pod_selector__ = map_.next_value()?;
                        }
                        GeneratedField::Skip => {
                            if skip__.is_some() {
                                return Err(serde::de::Error::duplicate_field("skip"));
                            }
                            skip__ = map_.next_value()?;
                        }
                        GeneratedField::SkipWaitForDeleteTimeout => {
                            if skip_wait_for_delete_timeout__.is_some() {
                                return Err(serde::de::Error::duplicate_field("skipWaitForDeleteTimeout"));
                            }
                            skip_wait_for_delete_timeout__ = map_.next_value()?;
                        }
                        GeneratedField::Timeout => {
                            if timeout__.is_some() {
                                return Err(serde::de::Error::duplicate_field("timeout"));
                            }
                            timeout__ = map_.next_value()?;
                        }
                    }
                }
                Ok(DrainOptions {
                    delete_emptydir_data: delete_emptydir_data__,
                    disable_eviction: disable_eviction__,
                    force: force__,
                    grace_period: grace_period__,
                    pod_selector: pod_selector__,
                    skip: skip__,
                    skip_wait_for_delete_timeout: skip_wait_for_delete_timeout__,
                    timeout: timeout__,
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.DrainOptions", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for HealthGate {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if !self.delay.is_empty() {
            len += 1;
        }
        if !self.pods.is_empty() {
            len += 1;
        }
        if self.probe.is_some() {
            len += 1;
        }
        if !self.objects.is_empty() {
            len += 1;
        }
        if self.settle.is_some() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.HealthGate", len)?;
        if !self.delay.is_empty() {
            struct_ser.serialize_field("delay", &self.delay)?;
        }
        if !self.pods.is_empty() {
            struct_ser.serialize_field("pods", &self.pods)?;
        }
        if let Some(v) = self.probe.as_ref() {
            struct_ser.serialize_field("probe", v)?;
        }
        if !self.objects.is_empty() {
            struct_ser.serialize_field("objects", &self.objects)?;
        }
        if let Some(v) = self.settle.as_ref() {
            struct_ser.serialize_field("settle", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for HealthGate {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "delay",
            "pods",
            "probe",
            "objects",
            "settle",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Delay,
            Pods,
            Probe,
            Objects,
            Settle,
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
                            "delay" => Ok(GeneratedField::Delay),
                            "pods" => Ok(GeneratedField::Pods),
                            "probe" => Ok(GeneratedField::Probe),
                            "objects" => Ok(GeneratedField::Objects),
                            "settle" => Ok(GeneratedField::Settle),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = HealthGate;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.HealthGate")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<HealthGate, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut delay__ = None;
                let mut pods__ = None;
                let mut probe__ = None;
                let mut objects__ = None;
                let mut settle__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Delay => {
                            if delay__.is_some() {
                                return Err(serde::de::Error::duplicate_field("delay"));
                            }
                            delay__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Pods => {
                            if pods__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pods"));
                            }
                            pods__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Probe => {
                            if probe__.is_some() {
                                return Err(serde::de::Error::duplicate_field("probe"));
                            }
                            probe__ = map_.next_value()?;
                        }
                        GeneratedField::Objects => {
                            if objects__.is_some() {
                                return Err(serde::de::Error::duplicate_field("objects"));
                            }
                            objects__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Settle => {
                            if settle__.is_some() {
                                return Err(serde::de::Error::duplicate_field("settle"));
                            }
                            settle__ = map_.next_value()?;
                        }
                    }
                }
                Ok(HealthGate {
                    delay: delay__.unwrap_or_default(),
                    pods: pods__.unwrap_or_default(),
                    probe: probe__,
                    objects: objects__.unwrap_or_default(),
                    settle: settle__,
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.HealthGate", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for HostSettings {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if !self.kernel_modules.is_empty() {
            len += 1;
        }
        if !self.packages.is_empty() {
            len += 1;
        }
        if self.proxy.is_some() {
            len += 1;
        }
        if !self.registries.is_empty() {
            len += 1;
        }
        if !self.ssh_keys.is_empty() {
            len += 1;
        }
        if self.sysctls.is_some() {
            len += 1;
        }
        if !self.time_servers.is_empty() {
            len += 1;
        }
        if !self.trusted_cas.is_empty() {
            len += 1;
        }
        if self.network.is_some() {
            len += 1;
        }
        if self.edit_runtime_config {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.HostSettings", len)?;
        if !self.kernel_modules.is_empty() {
            struct_ser.serialize_field("kernelModules", &self.kernel_modules)?;
        }
        if !self.packages.is_empty() {
            struct_ser.serialize_field("packages", &self.packages)?;
        }
        if let Some(v) = self.proxy.as_ref() {
            struct_ser.serialize_field("proxy", v)?;
        }
        if !self.registries.is_empty() {
            struct_ser.serialize_field("registries", &self.registries)?;
        }
        if !self.ssh_keys.is_empty() {
            struct_ser.serialize_field("sshKeys", &self.ssh_keys)?;
        }
        if let Some(v) = self.sysctls.as_ref() {
            struct_ser.serialize_field("sysctls", v)?;
        }
        if !self.time_servers.is_empty() {
            struct_ser.serialize_field("timeServers", &self.time_servers)?;
        }
        if !self.trusted_cas.is_empty() {
            struct_ser.serialize_field("trustedCAs", &self.trusted_cas)?;
        }
        if let Some(v) = self.network.as_ref() {
            struct_ser.serialize_field("network", v)?;
        }
        if self.edit_runtime_config {
            struct_ser.serialize_field("editRuntimeConfig", &self.edit_runtime_config)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for HostSettings {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "kernel_modules",
            "kernelModules",
            "packages",
            "proxy",
            "registries",
            "ssh_keys",
            "sshKeys",
            "sysctls",
            "time_servers",
            "timeServers",
            "trusted_cas",
            "trustedCAs",
            "network",
            "edit_runtime_config",
            "editRuntimeConfig",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            KernelModules,
            Packages,
            Proxy,
            Registries,
            SshKeys,
            Sysctls,
            TimeServers,
            TrustedCas,
            Network,
            EditRuntimeConfig,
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
                            "kernelModules" | "kernel_modules" => Ok(GeneratedField::KernelModules),
                            "packages" => Ok(GeneratedField::Packages),
                            "proxy" => Ok(GeneratedField::Proxy),
                            "registries" => Ok(GeneratedField::Registries),
                            "sshKeys" | "ssh_keys" => Ok(GeneratedField::SshKeys),
                            "sysctls" => Ok(GeneratedField::Sysctls),
                            "timeServers" | "time_servers" => Ok(GeneratedField::TimeServers),
                            "trustedCAs" | "trusted_cas" => Ok(GeneratedField::TrustedCas),
                            "network" => Ok(GeneratedField::Network),
                            "editRuntimeConfig" | "edit_runtime_config" => Ok(GeneratedField::EditRuntimeConfig),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = HostSettings;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.HostSettings")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<HostSettings, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut kernel_modules__ = None;
                let mut packages__ = None;
                let mut proxy__ = None;
                let mut registries__ = None;
                let mut ssh_keys__ = None;
                let mut sysctls__ = None;
                let mut time_servers__ = None;
                let mut trusted_cas__ = None;
                let mut network__ = None;
                let mut edit_runtime_config__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::KernelModules => {
                            if kernel_modules__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kernelModules"));
                            }
                            kernel_modules__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Packages => {
                            if packages__.is_some() {
                                return Err(serde::de::Error::duplicate_field("packages"));
                            }
                            packages__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Proxy => {
                            if proxy__.is_some() {
                                return Err(serde::de::Error::duplicate_field("proxy"));
                            }
                            proxy__ = map_.next_value()?;
                        }
                        GeneratedField::Registries => {
                            if registries__.is_some() {
                                return Err(serde::de::Error::duplicate_field("registries"));
                            }
                            registries__ = Some(map_.next_value()?);
                        }
                        GeneratedField::SshKeys => {
                            if ssh_keys__.is_some() {
                                return Err(serde::de::Error::duplicate_field("sshKeys"));
                            }
                            ssh_keys__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Sysctls => {
                            if sysctls__.is_some() {
                                return Err(serde::de::Error::duplicate_field("sysctls"));
                            }
                            sysctls__ = map_.next_value()?;
                        }
                        GeneratedField::TimeServers => {
                            if time_servers__.is_some() {
                                return Err(serde::de::Error::duplicate_field("timeServers"));
                            }
                            time_servers__ = Some(map_.next_value()?);
                        }
                        GeneratedField::TrustedCas => {
                            if trusted_cas__.is_some() {
                                return Err(serde::de::Error::duplicate_field("trustedCAs"));
                            }
                            trusted_cas__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Network => {
                            if network__.is_some() {
                                return Err(serde::de::Error::duplicate_field("network"));
                            }
                            network__ = map_.next_value()?;
                        }
                        GeneratedField::EditRuntimeConfig => {
                            if edit_runtime_config__.is_some() {
                                return Err(serde::de::Error::duplicate_field("editRuntimeConfig"));
                            }
                            edit_runtime_config__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(HostSettings {
                    kernel_modules: kernel_modules__.unwrap_or_default(),
                    packages: packages__.unwrap_or_default(),
                    proxy: proxy__,
                    registries: registries__.unwrap_or_default(),
                    ssh_keys: ssh_keys__.unwrap_or_default(),
                    sysctls: sysctls__,
                    time_servers: time_servers__.unwrap_or_default(),
                    trusted_cas: trusted_cas__.unwrap_or_default(),
                    network: network__,
                    edit_runtime_config: edit_runtime_config__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.HostSettings", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for HttpProxy {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if !self.no_proxy.is_empty() {
            len += 1;
        }
        if !self.password_file.is_empty() {
            len += 1;
        }
        if !self.url.is_empty() {
            len += 1;
        }
        if !self.username.is_empty() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.HttpProxy", len)?;
        if !self.no_proxy.is_empty() {
            struct_ser.serialize_field("noProxy", &self.no_proxy)?;
        }
        if !self.password_file.is_empty() {
            struct_ser.serialize_field("passwordFile", &self.password_file)?;
        }
        if !self.url.is_empty() {
            struct_ser.serialize_field("url", &self.url)?;
        }
        if !self.username.is_empty() {
            struct_ser.serialize_field("username", &self.username)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for HttpProxy {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "no_proxy",
            "noProxy",
            "password_file",
            "passwordFile",
            "url",
            "username",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            NoProxy,
            PasswordFile,
            Url,
            Username,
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
                            "noProxy" | "no_proxy" => Ok(GeneratedField::NoProxy),
                            "passwordFile" | "password_file" => Ok(GeneratedField::PasswordFile),
                            "url" => Ok(GeneratedField::Url),
                            "username" => Ok(GeneratedField::Username),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = HttpProxy;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.HttpProxy")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<HttpProxy, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut no_proxy__ = None;
                let mut password_file__ = None;
                let mut url__ = None;
                let mut username__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::NoProxy => {
                            if no_proxy__.is_some() {
                                return Err(serde::de::Error::duplicate_field("noProxy"));
                            }
                            no_proxy__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PasswordFile => {
                            if password_file__.is_some() {
                                return Err(serde::de::Error::duplicate_field("passwordFile"));
                            }
                            password_file__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Url => {
                            if url__.is_some() {
                                return Err(serde::de::Error::duplicate_field("url"));
                            }
                            url__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Username => {
                            if username__.is_some() {
                                return Err(serde::de::Error::duplicate_field("username"));
                            }
                            username__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(HttpProxy {
                    no_proxy: no_proxy__.unwrap_or_default(),
                    password_file: password_file__.unwrap_or_default(),
                    url: url__.unwrap_or_default(),
                    username: username__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.HttpProxy", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Install {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if self.disk.is_some() {
            len += 1;
        }
        if !self.os_image.is_empty() {
            len += 1;
        }
        if self.replace_runtime_config {
            len += 1;
        }
        if self.software.is_some() {
            len += 1;
        }
        if self.mirror {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.Install", len)?;
        if let Some(v) = self.disk.as_ref() {
            struct_ser.serialize_field("disk", v)?;
        }
        if !self.os_image.is_empty() {
            struct_ser.serialize_field("osImage", &self.os_image)?;
        }
        if self.replace_runtime_config {
            struct_ser.serialize_field("replaceRuntimeConfig", &self.replace_runtime_config)?;
        }
        if let Some(v) = self.software.as_ref() {
            struct_ser.serialize_field("software", v)?;
        }
        if self.mirror {
            struct_ser.serialize_field("mirror", &self.mirror)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Install {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "disk",
            "os_image",
            "osImage",
            "replace_runtime_config",
            "replaceRuntimeConfig",
            "software",
            "mirror",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Disk,
            OsImage,
            ReplaceRuntimeConfig,
            Software,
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
                            "osImage" | "os_image" => Ok(GeneratedField::OsImage),
                            "replaceRuntimeConfig" | "replace_runtime_config" => Ok(GeneratedField::ReplaceRuntimeConfig),
                            "software" => Ok(GeneratedField::Software),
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
            type Value = Install;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.Install")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Install, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut disk__ = None;
                let mut os_image__ = None;
                let mut replace_runtime_config__ = None;
                let mut software__ = None;
                let mut mirror__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Disk => {
                            if disk__.is_some() {
                                return Err(serde::de::Error::duplicate_field("disk"));
                            }
                            disk__ = map_.next_value()?;
                        }
                        GeneratedField::OsImage => {
                            if os_image__.is_some() {
                                return Err(serde::de::Error::duplicate_field("osImage"));
                            }
                            os_image__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ReplaceRuntimeConfig => {
                            if replace_runtime_config__.is_some() {
                                return Err(serde::de::Error::duplicate_field("replaceRuntimeConfig"));
                            }
                            replace_runtime_config__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Software => {
                            if software__.is_some() {
                                return Err(serde::de::Error::duplicate_field("software"));
                            }
                            software__ = map_.next_value()?;
                        }
                        GeneratedField::Mirror => {
                            if mirror__.is_some() {
                                return Err(serde::de::Error::duplicate_field("mirror"));
                            }
                            mirror__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Install {
                    disk: disk__,
                    os_image: os_image__.unwrap_or_default(),
                    replace_runtime_config: replace_runtime_config__.unwrap_or_default(),
                    software: software__,
                    mirror: mirror__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.Install", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for KubeadmFields {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if self.cluster.is_some() {
            len += 1;
        }
        if self.init.is_some() {
            len += 1;
        }
        if self.join.is_some() {
            len += 1;
        }
        if self.kubelet.is_some() {
            len += 1;
        }
        if self.proxy.is_some() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.KubeadmFields", len)?;
        if let Some(v) = self.cluster.as_ref() {
            struct_ser.serialize_field("cluster", v)?;
        }
        if let Some(v) = self.init.as_ref() {
            struct_ser.serialize_field("init", v)?;
        }
        if let Some(v) = self.join.as_ref() {
            struct_ser.serialize_field("join", v)?;
        }
        if let Some(v) = self.kubelet.as_ref() {
            struct_ser.serialize_field("kubelet", v)?;
        }
        if let Some(v) = self.proxy.as_ref() {
            struct_ser.serialize_field("proxy", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for KubeadmFields {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "cluster",
            "init",
            "join",
            "kubelet",
            "proxy",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Cluster,
            Init,
            Join,
            Kubelet,
            Proxy,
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
                            "init" => Ok(GeneratedField::Init),
                            "join" => Ok(GeneratedField::Join),
                            "kubelet" => Ok(GeneratedField::Kubelet),
                            "proxy" => Ok(GeneratedField::Proxy),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = KubeadmFields;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.KubeadmFields")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<KubeadmFields, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut cluster__ = None;
                let mut init__ = None;
                let mut join__ = None;
                let mut kubelet__ = None;
                let mut proxy__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Cluster => {
                            if cluster__.is_some() {
                                return Err(serde::de::Error::duplicate_field("cluster"));
                            }
                            cluster__ = map_.next_value()?;
                        }
                        GeneratedField::Init => {
                            if init__.is_some() {
                                return Err(serde::de::Error::duplicate_field("init"));
                            }
                            init__ = map_.next_value()?;
                        }
                        GeneratedField::Join => {
                            if join__.is_some() {
                                return Err(serde::de::Error::duplicate_field("join"));
                            }
                            join__ = map_.next_value()?;
                        }
                        GeneratedField::Kubelet => {
                            if kubelet__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kubelet"));
                            }
                            kubelet__ = map_.next_value()?;
                        }
                        GeneratedField::Proxy => {
                            if proxy__.is_some() {
                                return Err(serde::de::Error::duplicate_field("proxy"));
                            }
                            proxy__ = map_.next_value()?;
                        }
                    }
                }
                Ok(KubeadmFields {
                    cluster: cluster__,
                    init: init__,
                    join: join__,
                    kubelet: kubelet__,
                    proxy: proxy__,
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.KubeadmFields", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Kubernetes {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if self.cluster_info.is_some() {
            len += 1;
        }
        if self.csr_approval.is_some() {
            len += 1;
        }
        if !self.dns_domain.is_empty() {
            len += 1;
        }
        if !self.endpoint.is_empty() {
            len += 1;
        }
        if self.package_repository.is_some() {
            len += 1;
        }
        if !self.pod_subnet.is_empty() {
            len += 1;
        }
        if !self.service_subnet.is_empty() {
            len += 1;
        }
        if !self.version.is_empty() {
            len += 1;
        }
        if !self.virtual_ip.is_empty() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.Kubernetes", len)?;
        if let Some(v) = self.cluster_info.as_ref() {
            struct_ser.serialize_field("clusterInfo", v)?;
        }
        if let Some(v) = self.csr_approval.as_ref() {
            struct_ser.serialize_field("csrApproval", v)?;
        }
        if !self.dns_domain.is_empty() {
            struct_ser.serialize_field("dnsDomain", &self.dns_domain)?;
        }
        if !self.endpoint.is_empty() {
            struct_ser.serialize_field("endpoint", &self.endpoint)?;
        }
        if let Some(v) = self.package_repository.as_ref() {
            struct_ser.serialize_field("packageRepository", v)?;
        }
        if !self.pod_subnet.is_empty() {
            struct_ser.serialize_field("podSubnet", &self.pod_subnet)?;
        }
        if !self.service_subnet.is_empty() {
            struct_ser.serialize_field("serviceSubnet", &self.service_subnet)?;
        }
        if !self.version.is_empty() {
            struct_ser.serialize_field("version", &self.version)?;
        }
        if !self.virtual_ip.is_empty() {
            struct_ser.serialize_field("virtualIP", &self.virtual_ip)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Kubernetes {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "cluster_info",
            "clusterInfo",
            "csr_approval",
            "csrApproval",
            "dns_domain",
            "dnsDomain",
            "endpoint",
            "package_repository",
            "packageRepository",
            "pod_subnet",
            "podSubnet",
            "service_subnet",
            "serviceSubnet",
            "version",
            "virtual_ip",
            "virtualIP",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            ClusterInfo,
            CsrApproval,
            DnsDomain,
            Endpoint,
            PackageRepository,
            PodSubnet,
            ServiceSubnet,
            Version,
            VirtualIp,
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
                            "clusterInfo" | "cluster_info" => Ok(GeneratedField::ClusterInfo),
                            "csrApproval" | "csr_approval" => Ok(GeneratedField::CsrApproval),
                            "dnsDomain" | "dns_domain" => Ok(GeneratedField::DnsDomain),
                            "endpoint" => Ok(GeneratedField::Endpoint),
                            "packageRepository" | "package_repository" => Ok(GeneratedField::PackageRepository),
                            "podSubnet" | "pod_subnet" => Ok(GeneratedField::PodSubnet),
                            "serviceSubnet" | "service_subnet" => Ok(GeneratedField::ServiceSubnet),
                            "version" => Ok(GeneratedField::Version),
                            "virtualIP" | "virtual_ip" => Ok(GeneratedField::VirtualIp),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Kubernetes;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.Kubernetes")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Kubernetes, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut cluster_info__ = None;
                let mut csr_approval__ = None;
                let mut dns_domain__ = None;
                let mut endpoint__ = None;
                let mut package_repository__ = None;
                let mut pod_subnet__ = None;
                let mut service_subnet__ = None;
                let mut version__ = None;
                let mut virtual_ip__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::ClusterInfo => {
                            if cluster_info__.is_some() {
                                return Err(serde::de::Error::duplicate_field("clusterInfo"));
                            }
                            cluster_info__ = map_.next_value()?;
                        }
                        GeneratedField::CsrApproval => {
                            if csr_approval__.is_some() {
                                return Err(serde::de::Error::duplicate_field("csrApproval"));
                            }
                            csr_approval__ = map_.next_value()?;
                        }
                        GeneratedField::DnsDomain => {
                            if dns_domain__.is_some() {
                                return Err(serde::de::Error::duplicate_field("dnsDomain"));
                            }
                            dns_domain__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Endpoint => {
                            if endpoint__.is_some() {
                                return Err(serde::de::Error::duplicate_field("endpoint"));
                            }
                            endpoint__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PackageRepository => {
                            if package_repository__.is_some() {
                                return Err(serde::de::Error::duplicate_field("packageRepository"));
                            }
                            package_repository__ = map_.next_value()?;
                        }
                        GeneratedField::PodSubnet => {
                            if pod_subnet__.is_some() {
                                return Err(serde::de::Error::duplicate_field("podSubnet"));
                            }
                            pod_subnet__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ServiceSubnet => {
                            if service_subnet__.is_some() {
                                return Err(serde::de::Error::duplicate_field("serviceSubnet"));
                            }
                            service_subnet__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Version => {
                            if version__.is_some() {
                                return Err(serde::de::Error::duplicate_field("version"));
                            }
                            version__ = Some(map_.next_value()?);
                        }
                        GeneratedField::VirtualIp => {
                            if virtual_ip__.is_some() {
                                return Err(serde::de::Error::duplicate_field("virtualIP"));
                            }
                            virtual_ip__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Kubernetes {
                    cluster_info: cluster_info__,
                    csr_approval: csr_approval__,
                    dns_domain: dns_domain__.unwrap_or_default(),
                    endpoint: endpoint__.unwrap_or_default(),
                    package_repository: package_repository__,
                    pod_subnet: pod_subnet__.unwrap_or_default(),
                    service_subnet: service_subnet__.unwrap_or_default(),
                    version: version__.unwrap_or_default(),
                    virtual_ip: virtual_ip__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.Kubernetes", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ManagedFile {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if !self.mode.is_empty() {
            len += 1;
        }
        if !self.path.is_empty() {
            len += 1;
        }
        if !self.pools.is_empty() {
            len += 1;
        }
        if !self.source.is_empty() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.ManagedFile", len)?;
        if !self.mode.is_empty() {
            struct_ser.serialize_field("mode", &self.mode)?;
        }
        if !self.path.is_empty() {
            struct_ser.serialize_field("path", &self.path)?;
        }
        if !self.pools.is_empty() {
            struct_ser.serialize_field("pools", &self.pools)?;
        }
        if !self.source.is_empty() {
            struct_ser.serialize_field("source", &self.source)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ManagedFile {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "mode",
            "path",
            "pools",
            "source",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Mode,
            Path,
            Pools,
            Source,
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
                            "mode" => Ok(GeneratedField::Mode),
                            "path" => Ok(GeneratedField::Path),
                            "pools" => Ok(GeneratedField::Pools),
                            "source" => Ok(GeneratedField::Source),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = ManagedFile;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.ManagedFile")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ManagedFile, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut mode__ = None;
                let mut path__ = None;
                let mut pools__ = None;
                let mut source__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Mode => {
                            if mode__.is_some() {
                                return Err(serde::de::Error::duplicate_field("mode"));
                            }
                            mode__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Path => {
                            if path__.is_some() {
                                return Err(serde::de::Error::duplicate_field("path"));
                            }
                            path__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Pools => {
                            if pools__.is_some() {
                                return Err(serde::de::Error::duplicate_field("pools"));
                            }
                            pools__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Source => {
                            if source__.is_some() {
                                return Err(serde::de::Error::duplicate_field("source"));
                            }
                            source__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ManagedFile {
                    mode: mode__.unwrap_or_default(),
                    path: path__.unwrap_or_default(),
                    pools: pools__.unwrap_or_default(),
                    source: source__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.ManagedFile", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for NamedNode {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if !self.address.is_empty() {
            len += 1;
        }
        if self.r#match.is_some() {
            len += 1;
        }
        if !self.name.is_empty() {
            len += 1;
        }
        if !self.provider_id.is_empty() {
            len += 1;
        }
        if self.host.is_some() {
            len += 1;
        }
        if !self.labels.is_empty() {
            len += 1;
        }
        if self.disk.is_some() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.NamedNode", len)?;
        if !self.address.is_empty() {
            struct_ser.serialize_field("address", &self.address)?;
        }
        if let Some(v) = self.r#match.as_ref() {
            struct_ser.serialize_field("match", v)?;
        }
        if !self.name.is_empty() {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if !self.provider_id.is_empty() {
            struct_ser.serialize_field("providerID", &self.provider_id)?;
        }
        if let Some(v) = self.host.as_ref() {
            struct_ser.serialize_field("host", v)?;
        }
        if !self.labels.is_empty() {
            struct_ser.serialize_field("labels", &self.labels)?;
        }
        if let Some(v) = self.disk.as_ref() {
            struct_ser.serialize_field("disk", v)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for NamedNode {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "address",
            "match",
            "name",
            "provider_id",
            "providerID",
            "host",
            "labels",
            "disk",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Address,
            Match,
            Name,
            ProviderId,
            Host,
            Labels,
            Disk,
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
                            "match" => Ok(GeneratedField::Match),
                            "name" => Ok(GeneratedField::Name),
                            "providerID" | "provider_id" => Ok(GeneratedField::ProviderId),
                            "host" => Ok(GeneratedField::Host),
                            "labels" => Ok(GeneratedField::Labels),
                            "disk" => Ok(GeneratedField::Disk),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = NamedNode;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.NamedNode")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<NamedNode, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut address__ = None;
                let mut r#match__ = None;
                let mut name__ = None;
                let mut provider_id__ = None;
                let mut host__ = None;
                let mut labels__ = None;
                let mut disk__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Address => {
                            if address__.is_some() {
                                return Err(serde::de::Error::duplicate_field("address"));
                            }
                            address__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Match => {
                            if r#match__.is_some() {
                                return Err(serde::de::Error::duplicate_field("match"));
                            }
                            r#match__ = map_.next_value()?;
                        }
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ProviderId => {
                            if provider_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("providerID"));
                            }
                            provider_id__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Host => {
                            if host__.is_some() {
                                return Err(serde::de::Error::duplicate_field("host"));
                            }
                            host__ = map_.next_value()?;
                        }
                        GeneratedField::Labels => {
                            if labels__.is_some() {
                                return Err(serde::de::Error::duplicate_field("labels"));
                            }
                            labels__ = Some(
                                map_.next_value::<std::collections::BTreeMap<_, _>>()?
                            );
                        }
                        GeneratedField::Disk => {
                            if disk__.is_some() {
                                return Err(serde::de::Error::duplicate_field("disk"));
                            }
                            disk__ = map_.next_value()?;
                        }
                    }
                }
                Ok(NamedNode {
                    address: address__.unwrap_or_default(),
                    r#match: r#match__,
                    name: name__.unwrap_or_default(),
                    provider_id: provider_id__.unwrap_or_default(),
                    host: host__,
                    labels: labels__.unwrap_or_default(),
                    disk: disk__,
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.NamedNode", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for ObjectGate {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if !self.all.is_empty() {
            len += 1;
        }
        if !self.namespace.is_empty() {
            len += 1;
        }
        if !self.resource.is_empty() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.ObjectGate", len)?;
        if !self.all.is_empty() {
            struct_ser.serialize_field("all", &self.all)?;
        }
        if !self.namespace.is_empty() {
            struct_ser.serialize_field("namespace", &self.namespace)?;
        }
        if !self.resource.is_empty() {
            struct_ser.serialize_field("resource", &self.resource)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for ObjectGate {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "all",
            "namespace",
            "resource",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            All,
            Namespace,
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
                            "all" => Ok(GeneratedField::All),
                            "namespace" => Ok(GeneratedField::Namespace),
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
            type Value = ObjectGate;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.ObjectGate")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<ObjectGate, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut all__ = None;
                let mut namespace__ = None;
                let mut resource__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::All => {
                            if all__.is_some() {
                                return Err(serde::de::Error::duplicate_field("all"));
                            }
                            all__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Namespace => {
                            if namespace__.is_some() {
                                return Err(serde::de::Error::duplicate_field("namespace"));
                            }
                            namespace__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Resource => {
                            if resource__.is_some() {
                                return Err(serde::de::Error::duplicate_field("resource"));
                            }
                            resource__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(ObjectGate {
                    all: all__.unwrap_or_default(),
                    namespace: namespace__.unwrap_or_default(),
                    resource: resource__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.ObjectGate", FIELDS, GeneratedVisitor)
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
        if self.signing_key.is_some() {
            len += 1;
        }
        if !self.url.is_empty() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.PackageRepository", len)?;
        if let Some(v) = self.signing_key.as_ref() {
            struct_ser.serialize_field("signingKey", v)?;
        }
        if !self.url.is_empty() {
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
                formatter.write_str("struct muster.cluster.v1.PackageRepository")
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
        deserializer.deserialize_struct("muster.cluster.v1.PackageRepository", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for PodSelector {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if !self.namespace.is_empty() {
            len += 1;
        }
        if !self.selector.is_empty() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.PodSelector", len)?;
        if !self.namespace.is_empty() {
            struct_ser.serialize_field("namespace", &self.namespace)?;
        }
        if !self.selector.is_empty() {
            struct_ser.serialize_field("selector", &self.selector)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for PodSelector {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "namespace",
            "selector",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Namespace,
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
                            "namespace" => Ok(GeneratedField::Namespace),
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
            type Value = PodSelector;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.PodSelector")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<PodSelector, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut namespace__ = None;
                let mut selector__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Namespace => {
                            if namespace__.is_some() {
                                return Err(serde::de::Error::duplicate_field("namespace"));
                            }
                            namespace__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Selector => {
                            if selector__.is_some() {
                                return Err(serde::de::Error::duplicate_field("selector"));
                            }
                            selector__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(PodSelector {
                    namespace: namespace__.unwrap_or_default(),
                    selector: selector__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.PodSelector", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Pool {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if self.admission.is_some() {
            len += 1;
        }
        if !self.certificates.is_empty() {
            len += 1;
        }
        if self.count != 0 {
            len += 1;
        }
        if !self.discovery.is_empty() {
            len += 1;
        }
        if self.drain.is_some() {
            len += 1;
        }
        if self.firmware_keys {
            len += 1;
        }
        if self.health_gate.is_some() {
            len += 1;
        }
        if self.kubelet.is_some() {
            len += 1;
        }
        if !self.labels.is_empty() {
            len += 1;
        }
        if self.r#match.is_some() {
            len += 1;
        }
        if !self.max_unavailable.is_empty() {
            len += 1;
        }
        if !self.name.is_empty() {
            len += 1;
        }
        if !self.names.is_empty() {
            len += 1;
        }
        if !self.nodes.is_empty() {
            len += 1;
        }
        if self.provider_id.is_some() {
            len += 1;
        }
        if !self.reboot.is_empty() {
            len += 1;
        }
        if !self.role.is_empty() {
            len += 1;
        }
        if !self.taints.is_empty() {
            len += 1;
        }
        if self.unsafe_skip_ca_verification {
            len += 1;
        }
        if self.install.is_some() {
            len += 1;
        }
        if self.max_failed != 0 {
            len += 1;
        }
        if self.host.is_some() {
            len += 1;
        }
        if !self.os_updates.is_empty() {
            len += 1;
        }
        if !self.node_subnets.is_empty() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.Pool", len)?;
        if let Some(v) = self.admission.as_ref() {
            struct_ser.serialize_field("admission", v)?;
        }
        if !self.certificates.is_empty() {
            struct_ser.serialize_field("certificates", &self.certificates)?;
        }
        if self.count != 0 {
            struct_ser.serialize_field("count", &self.count)?;
        }
        if !self.discovery.is_empty() {
            struct_ser.serialize_field("discovery", &self.discovery)?;
        }
        if let Some(v) = self.drain.as_ref() {
            struct_ser.serialize_field("drain", v)?;
        }
        if self.firmware_keys {
            struct_ser.serialize_field("firmwareKeys", &self.firmware_keys)?;
        }
        if let Some(v) = self.health_gate.as_ref() {
            struct_ser.serialize_field("healthGate", v)?;
        }
        if let Some(v) = self.kubelet.as_ref() {
            struct_ser.serialize_field("kubelet", v)?;
        }
        if !self.labels.is_empty() {
            struct_ser.serialize_field("labels", &self.labels)?;
        }
        if let Some(v) = self.r#match.as_ref() {
            struct_ser.serialize_field("match", v)?;
        }
        if !self.max_unavailable.is_empty() {
            struct_ser.serialize_field("maxUnavailable", &self.max_unavailable)?;
        }
        if !self.name.is_empty() {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if !self.names.is_empty() {
            struct_ser.serialize_field("names", &self.names)?;
        }
        if !self.nodes.is_empty() {
            struct_ser.serialize_field("nodes", &self.nodes)?;
        }
        if let Some(v) = self.provider_id.as_ref() {
            struct_ser.serialize_field("providerID", v)?;
        }
        if !self.reboot.is_empty() {
            struct_ser.serialize_field("reboot", &self.reboot)?;
        }
        if !self.role.is_empty() {
            struct_ser.serialize_field("role", &self.role)?;
        }
        if !self.taints.is_empty() {
            struct_ser.serialize_field("taints", &self.taints)?;
        }
        if self.unsafe_skip_ca_verification {
            struct_ser.serialize_field("unsafeSkipCAVerification", &self.unsafe_skip_ca_verification)?;
        }
        if let Some(v) = self.install.as_ref() {
            struct_ser.serialize_field("install", v)?;
        }
        if self.max_failed != 0 {
            struct_ser.serialize_field("maxFailed", &self.max_failed)?;
        }
        if let Some(v) = self.host.as_ref() {
            struct_ser.serialize_field("host", v)?;
        }
        if !self.os_updates.is_empty() {
            struct_ser.serialize_field("osUpdates", &self.os_updates)?;
        }
        if !self.node_subnets.is_empty() {
            struct_ser.serialize_field("nodeSubnets", &self.node_subnets)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Pool {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "admission",
            "certificates",
            "count",
            "discovery",
            "drain",
            "firmware_keys",
            "firmwareKeys",
            "health_gate",
            "healthGate",
            "kubelet",
            "labels",
            "match",
            "max_unavailable",
            "maxUnavailable",
            "name",
            "names",
            "nodes",
            "provider_id",
            "providerID",
            "reboot",
            "role",
            "taints",
            "unsafe_skip_ca_verification",
            "unsafeSkipCAVerification",
            "install",
            "max_failed",
            "maxFailed",
            "host",
            "os_updates",
            "osUpdates",
            "node_subnets",
            "nodeSubnets",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Admission,
            Certificates,
            Count,
            Discovery,
            Drain,
            FirmwareKeys,
            HealthGate,
            Kubelet,
            Labels,
            Match,
            MaxUnavailable,
            Name,
            Names,
            Nodes,
            ProviderId,
            Reboot,
            Role,
            Taints,
            UnsafeSkipCaVerification,
            Install,
            MaxFailed,
            Host,
            OsUpdates,
            NodeSubnets,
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
                            "admission" => Ok(GeneratedField::Admission),
                            "certificates" => Ok(GeneratedField::Certificates),
                            "count" => Ok(GeneratedField::Count),
                            "discovery" => Ok(GeneratedField::Discovery),
                            "drain" => Ok(GeneratedField::Drain),
                            "firmwareKeys" | "firmware_keys" => Ok(GeneratedField::FirmwareKeys),
                            "healthGate" | "health_gate" => Ok(GeneratedField::HealthGate),
                            "kubelet" => Ok(GeneratedField::Kubelet),
                            "labels" => Ok(GeneratedField::Labels),
                            "match" => Ok(GeneratedField::Match),
                            "maxUnavailable" | "max_unavailable" => Ok(GeneratedField::MaxUnavailable),
                            "name" => Ok(GeneratedField::Name),
                            "names" => Ok(GeneratedField::Names),
                            "nodes" => Ok(GeneratedField::Nodes),
                            "providerID" | "provider_id" => Ok(GeneratedField::ProviderId),
                            "reboot" => Ok(GeneratedField::Reboot),
                            "role" => Ok(GeneratedField::Role),
                            "taints" => Ok(GeneratedField::Taints),
                            "unsafeSkipCAVerification" | "unsafe_skip_ca_verification" => Ok(GeneratedField::UnsafeSkipCaVerification),
                            "install" => Ok(GeneratedField::Install),
                            "maxFailed" | "max_failed" => Ok(GeneratedField::MaxFailed),
                            "host" => Ok(GeneratedField::Host),
                            "osUpdates" | "os_updates" => Ok(GeneratedField::OsUpdates),
                            "nodeSubnets" | "node_subnets" => Ok(GeneratedField::NodeSubnets),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Pool;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.Pool")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Pool, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut admission__ = None;
                let mut certificates__ = None;
                let mut count__ = None;
                let mut discovery__ = None;
                let mut drain__ = None;
                let mut firmware_keys__ = None;
                let mut health_gate__ = None;
                let mut kubelet__ = None;
                let mut labels__ = None;
                let mut r#match__ = None;
                let mut max_unavailable__ = None;
                let mut name__ = None;
                let mut names__ = None;
                let mut nodes__ = None;
                let mut provider_id__ = None;
                let mut reboot__ = None;
                let mut role__ = None;
                let mut taints__ = None;
                let mut unsafe_skip_ca_verification__ = None;
                let mut install__ = None;
                let mut max_failed__ = None;
                let mut host__ = None;
                let mut os_updates__ = None;
                let mut node_subnets__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Admission => {
                            if admission__.is_some() {
                                return Err(serde::de::Error::duplicate_field("admission"));
                            }
                            admission__ = map_.next_value()?;
                        }
                        GeneratedField::Certificates => {
                            if certificates__.is_some() {
                                return Err(serde::de::Error::duplicate_field("certificates"));
                            }
                            certificates__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Count => {
                            if count__.is_some() {
                                return Err(serde::de::Error::duplicate_field("count"));
                            }
                            count__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Discovery => {
                            if discovery__.is_some() {
                                return Err(serde::de::Error::duplicate_field("discovery"));
                            }
                            discovery__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Drain => {
                            if drain__.is_some() {
                                return Err(serde::de::Error::duplicate_field("drain"));
                            }
                            drain__ = map_.next_value()?;
                        }
                        GeneratedField::FirmwareKeys => {
                            if firmware_keys__.is_some() {
                                return Err(serde::de::Error::duplicate_field("firmwareKeys"));
                            }
                            firmware_keys__ = Some(map_.next_value()?);
                        }
                        GeneratedField::HealthGate => {
                            if health_gate__.is_some() {
                                return Err(serde::de::Error::duplicate_field("healthGate"));
                            }
                            health_gate__ = map_.next_value()?;
                        }
                        GeneratedField::Kubelet => {
                            if kubelet__.is_some() {
                                return Err(serde::de::Error::duplicate_field("kubelet"));
                            }
                            kubelet__ = map_.next_value()?;
                        }
                        GeneratedField::Labels => {
                            if labels__.is_some() {
                                return Err(serde::de::Error::duplicate_field("labels"));
                            }
                            labels__ = Some(
                                map_.next_value::<std::collections::BTreeMap<_, _>>()?
                            );
                        }
                        GeneratedField::Match => {
                            if r#match__.is_some() {
                                return Err(serde::de::Error::duplicate_field("match"));
                            }
                            r#match__ = map_.next_value()?;
                        }
                        GeneratedField::MaxUnavailable => {
                            if max_unavailable__.is_some() {
                                return Err(serde::de::Error::duplicate_field("maxUnavailable"));
                            }
                            max_unavailable__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Names => {
                            if names__.is_some() {
                                return Err(serde::de::Error::duplicate_field("names"));
                            }
                            names__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Nodes => {
                            if nodes__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodes"));
                            }
                            nodes__ = Some(map_.next_value()?);
                        }
                        GeneratedField::ProviderId => {
                            if provider_id__.is_some() {
                                return Err(serde::de::Error::duplicate_field("providerID"));
                            }
                            provider_id__ = map_.next_value()?;
                        }
                        GeneratedField::Reboot => {
                            if reboot__.is_some() {
                                return Err(serde::de::Error::duplicate_field("reboot"));
                            }
                            reboot__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Role => {
                            if role__.is_some() {
                                return Err(serde::de::Error::duplicate_field("role"));
                            }
                            role__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Taints => {
                            if taints__.is_some() {
                                return Err(serde::de::Error::duplicate_field("taints"));
                            }
                            taints__ = Some(map_.next_value()?);
                        }
                        GeneratedField::UnsafeSkipCaVerification => {
                            if unsafe_skip_ca_verification__.is_some() {
                                return Err(serde::de::Error::duplicate_field("unsafeSkipCAVerification"));
                            }
                            unsafe_skip_ca_verification__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Install => {
                            if install__.is_some() {
                                return Err(serde::de::Error::duplicate_field("install"));
                            }
                            install__ = map_.next_value()?;
                        }
                        GeneratedField::MaxFailed => {
                            if max_failed__.is_some() {
                                return Err(serde::de::Error::duplicate_field("maxFailed"));
                            }
                            max_failed__ = 
                                Some(map_.next_value::<::pbjson::private::NumberDeserialize<_>>()?.0)
                            ;
                        }
                        GeneratedField::Host => {
                            if host__.is_some() {
                                return Err(serde::de::Error::duplicate_field("host"));
                            }
                            host__ = map_.next_value()?;
                        }
                        GeneratedField::OsUpdates => {
                            if os_updates__.is_some() {
                                return Err(serde::de::Error::duplicate_field("osUpdates"));
                            }
                            os_updates__ = Some(map_.next_value()?);
                        }
                        GeneratedField::NodeSubnets => {
                            if node_subnets__.is_some() {
                                return Err(serde::de::Error::duplicate_field("nodeSubnets"));
                            }
                            node_subnets__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Pool {
                    admission: admission__,
                    certificates: certificates__.unwrap_or_default(),
                    count: count__.unwrap_or_default(),
                    discovery: discovery__.unwrap_or_default(),
                    drain: drain__,
                    firmware_keys: firmware_keys__.unwrap_or_default(),
                    health_gate: health_gate__,
                    kubelet: kubelet__,
                    labels: labels__.unwrap_or_default(),
                    r#match: r#match__,
                    max_unavailable: max_unavailable__.unwrap_or_default(),
                    name: name__.unwrap_or_default(),
                    names: names__.unwrap_or_default(),
                    nodes: nodes__.unwrap_or_default(),
                    provider_id: provider_id__,
                    reboot: reboot__.unwrap_or_default(),
                    role: role__.unwrap_or_default(),
                    taints: taints__.unwrap_or_default(),
                    unsafe_skip_ca_verification: unsafe_skip_ca_verification__.unwrap_or_default(),
                    install: install__,
                    max_failed: max_failed__.unwrap_or_default(),
                    host: host__,
                    os_updates: os_updates__.unwrap_or_default(),
                    node_subnets: node_subnets__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.Pool", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Registry {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if !self.ca.is_empty() {
            len += 1;
        }
        if !self.mirrors.is_empty() {
            len += 1;
        }
        if !self.name.is_empty() {
            len += 1;
        }
        if !self.password_file.is_empty() {
            len += 1;
        }
        if !self.username.is_empty() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.Registry", len)?;
        if !self.ca.is_empty() {
            struct_ser.serialize_field("ca", &self.ca)?;
        }
        if !self.mirrors.is_empty() {
            struct_ser.serialize_field("mirrors", &self.mirrors)?;
        }
        if !self.name.is_empty() {
            struct_ser.serialize_field("name", &self.name)?;
        }
        if !self.password_file.is_empty() {
            struct_ser.serialize_field("passwordFile", &self.password_file)?;
        }
        if !self.username.is_empty() {
            struct_ser.serialize_field("username", &self.username)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Registry {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "ca",
            "mirrors",
            "name",
            "password_file",
            "passwordFile",
            "username",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Ca,
            Mirrors,
            Name,
            PasswordFile,
            Username,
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
                            "ca" => Ok(GeneratedField::Ca),
                            "mirrors" => Ok(GeneratedField::Mirrors),
                            "name" => Ok(GeneratedField::Name),
                            "passwordFile" | "password_file" => Ok(GeneratedField::PasswordFile),
                            "username" => Ok(GeneratedField::Username),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Registry;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.Registry")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Registry, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut ca__ = None;
                let mut mirrors__ = None;
                let mut name__ = None;
                let mut password_file__ = None;
                let mut username__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Ca => {
                            if ca__.is_some() {
                                return Err(serde::de::Error::duplicate_field("ca"));
                            }
                            ca__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Mirrors => {
                            if mirrors__.is_some() {
                                return Err(serde::de::Error::duplicate_field("mirrors"));
                            }
                            mirrors__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Name => {
                            if name__.is_some() {
                                return Err(serde::de::Error::duplicate_field("name"));
                            }
                            name__ = Some(map_.next_value()?);
                        }
                        GeneratedField::PasswordFile => {
                            if password_file__.is_some() {
                                return Err(serde::de::Error::duplicate_field("passwordFile"));
                            }
                            password_file__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Username => {
                            if username__.is_some() {
                                return Err(serde::de::Error::duplicate_field("username"));
                            }
                            username__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Registry {
                    ca: ca__.unwrap_or_default(),
                    mirrors: mirrors__.unwrap_or_default(),
                    name: name__.unwrap_or_default(),
                    password_file: password_file__.unwrap_or_default(),
                    username: username__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.Registry", FIELDS, GeneratedVisitor)
    }
}
impl serde::Serialize for Selector {
    #[allow(deprecated)]
    fn serialize<S>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error>
    where
        S: serde::Serializer,
    {
        use serde::ser::SerializeStruct;
        let mut len = 0;
        if !self.asset.is_empty() {
            len += 1;
        }
        if !self.board_serial.is_empty() {
            len += 1;
        }
        if !self.hostname.is_empty() {
            len += 1;
        }
        if !self.labels.is_empty() {
            len += 1;
        }
        if !self.mac.is_empty() {
            len += 1;
        }
        if !self.manufacturer.is_empty() {
            len += 1;
        }
        if !self.product.is_empty() {
            len += 1;
        }
        if !self.serial.is_empty() {
            len += 1;
        }
        if !self.uuid.is_empty() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.Selector", len)?;
        if !self.asset.is_empty() {
            struct_ser.serialize_field("asset", &self.asset)?;
        }
        if !self.board_serial.is_empty() {
            struct_ser.serialize_field("board-serial", &self.board_serial)?;
        }
        if !self.hostname.is_empty() {
            struct_ser.serialize_field("hostname", &self.hostname)?;
        }
        if !self.labels.is_empty() {
            struct_ser.serialize_field("labels", &self.labels)?;
        }
        if !self.mac.is_empty() {
            struct_ser.serialize_field("mac", &self.mac)?;
        }
        if !self.manufacturer.is_empty() {
            struct_ser.serialize_field("manufacturer", &self.manufacturer)?;
        }
        if !self.product.is_empty() {
            struct_ser.serialize_field("product", &self.product)?;
        }
        if !self.serial.is_empty() {
            struct_ser.serialize_field("serial", &self.serial)?;
        }
        if !self.uuid.is_empty() {
            struct_ser.serialize_field("uuid", &self.uuid)?;
        }
        struct_ser.end()
    }
}
impl<'de> serde::Deserialize<'de> for Selector {
    #[allow(deprecated)]
    fn deserialize<D>(deserializer: D) -> std::result::Result<Self, D::Error>
    where
        D: serde::Deserializer<'de>,
    {
        const FIELDS: &[&str] = &[
            "asset",
            "board_serial",
            "board-serial",
            "hostname",
            "labels",
            "mac",
            "manufacturer",
            "product",
            "serial",
            "uuid",
        ];

        #[allow(clippy::enum_variant_names)]
        enum GeneratedField {
            Asset,
            BoardSerial,
            Hostname,
            Labels,
            Mac,
            Manufacturer,
            Product,
            Serial,
            Uuid,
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
                            "asset" => Ok(GeneratedField::Asset),
                            "board-serial" | "board_serial" => Ok(GeneratedField::BoardSerial),
                            "hostname" => Ok(GeneratedField::Hostname),
                            "labels" => Ok(GeneratedField::Labels),
                            "mac" => Ok(GeneratedField::Mac),
                            "manufacturer" => Ok(GeneratedField::Manufacturer),
                            "product" => Ok(GeneratedField::Product),
                            "serial" => Ok(GeneratedField::Serial),
                            "uuid" => Ok(GeneratedField::Uuid),
                            _ => Err(serde::de::Error::unknown_field(value, FIELDS)),
                        }
                    }
                }
                deserializer.deserialize_identifier(GeneratedVisitor)
            }
        }
        struct GeneratedVisitor;
        impl<'de> serde::de::Visitor<'de> for GeneratedVisitor {
            type Value = Selector;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("struct muster.cluster.v1.Selector")
            }

            fn visit_map<V>(self, mut map_: V) -> std::result::Result<Selector, V::Error>
                where
                    V: serde::de::MapAccess<'de>,
            {
                let mut asset__ = None;
                let mut board_serial__ = None;
                let mut hostname__ = None;
                let mut labels__ = None;
                let mut mac__ = None;
                let mut manufacturer__ = None;
                let mut product__ = None;
                let mut serial__ = None;
                let mut uuid__ = None;
                while let Some(k) = map_.next_key()? {
                    match k {
                        GeneratedField::Asset => {
                            if asset__.is_some() {
                                return Err(serde::de::Error::duplicate_field("asset"));
                            }
                            asset__ = Some(map_.next_value()?);
                        }
                        GeneratedField::BoardSerial => {
                            if board_serial__.is_some() {
                                return Err(serde::de::Error::duplicate_field("board-serial"));
                            }
                            board_serial__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Hostname => {
                            if hostname__.is_some() {
                                return Err(serde::de::Error::duplicate_field("hostname"));
                            }
                            hostname__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Labels => {
                            if labels__.is_some() {
                                return Err(serde::de::Error::duplicate_field("labels"));
                            }
                            labels__ = Some(
                                map_.next_value::<std::collections::BTreeMap<_, _>>()?
                            );
                        }
                        GeneratedField::Mac => {
                            if mac__.is_some() {
                                return Err(serde::de::Error::duplicate_field("mac"));
                            }
                            mac__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Manufacturer => {
                            if manufacturer__.is_some() {
                                return Err(serde::de::Error::duplicate_field("manufacturer"));
                            }
                            manufacturer__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Product => {
                            if product__.is_some() {
                                return Err(serde::de::Error::duplicate_field("product"));
                            }
                            product__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Serial => {
                            if serial__.is_some() {
                                return Err(serde::de::Error::duplicate_field("serial"));
                            }
                            serial__ = Some(map_.next_value()?);
                        }
                        GeneratedField::Uuid => {
                            if uuid__.is_some() {
                                return Err(serde::de::Error::duplicate_field("uuid"));
                            }
                            uuid__ = Some(map_.next_value()?);
                        }
                    }
                }
                Ok(Selector {
                    asset: asset__.unwrap_or_default(),
                    board_serial: board_serial__.unwrap_or_default(),
                    hostname: hostname__.unwrap_or_default(),
                    labels: labels__.unwrap_or_default(),
                    mac: mac__.unwrap_or_default(),
                    manufacturer: manufacturer__.unwrap_or_default(),
                    product: product__.unwrap_or_default(),
                    serial: serial__.unwrap_or_default(),
                    uuid: uuid__.unwrap_or_default(),
                })
            }
        }
        deserializer.deserialize_struct("muster.cluster.v1.Selector", FIELDS, GeneratedVisitor)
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
        if !self.sha256.is_empty() {
            len += 1;
        }
        if !self.url.is_empty() {
            len += 1;
        }
        let mut struct_ser = serializer.serialize_struct("muster.cluster.v1.SigningKey", len)?;
        if !self.sha256.is_empty() {
            struct_ser.serialize_field("sha256", &self.sha256)?;
        }
        if !self.url.is_empty() {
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
                formatter.write_str("struct muster.cluster.v1.SigningKey")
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
        deserializer.deserialize_struct("muster.cluster.v1.SigningKey", FIELDS, GeneratedVisitor)
    }
}
