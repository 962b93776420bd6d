# Converts `cargo metadata` output to a CycloneDX bill of materials.
def crate: {
  type: "library", "bom-ref": "pkg:cargo/\(.name)@\(.version)", name, version, purl: "pkg:cargo/\(.name)@\(.version)",
  licenses: [{expression: (.license // "NOASSERTION" | gsub(" */ *"; " OR ") | gsub(" +"; " "))}]
};
($used | split("\n")) as $used |
{
  bomFormat: "CycloneDX", specVersion: "1.5", version: 1,
  metadata: {
    timestamp: $date,
    component: {
      type: "application", "bom-ref": "muster", name: "muster", version: $version, licenses: [{expression: "Apache-2.0"}],
      properties: [{name: "revision", value: $revision}]
    }
  },
  components: (
    [.packages[] | select("\(.name)@\(.version)" | IN($used[])) | crate]
    + [{type: "library", "bom-ref": "glibc", name: "glibc", version: $glibc, licenses: [{expression: "LGPL-2.1-or-later"}]}]
    | sort_by(.name, .version)
  )
}
