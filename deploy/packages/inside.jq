# Converts `cargo metadata` output to a CycloneDX bill of materials. $libraries lists what is linked in besides crates.
def crate: {
  type: "library", "bom-ref": "pkg:cargo/\(.name)@\(.version)", name, version, purl: "pkg:cargo/\(.name)@\(.version)",
  licenses: [{expression: (.license // "NOASSERTION" | gsub(" */ *"; " OR ") | gsub(" +"; " "))}]
};
def library: split("\t") as [$name, $version, $licence] | {
  type: "library", "bom-ref": "\($name)@\($version)", $name, $version, licenses: [{expression: $licence}]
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
    + [$libraries | rtrimstr("\n") | split("\n") | unique[] | library]
    | sort_by(.name, .version)
  )
}
