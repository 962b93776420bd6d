//! The places of absent nodes. A place keeps a unit of a pool's budget while its node has no maintenance cycle, or no record.

use super::record::Place;
use crate::{
    NodeName,
    maintenance::record::Purpose,
    record::{Cluster, Node},
    topology::Domain,
};

impl Place {
    /// Returns the maintenance domain of the node that held the place.
    pub fn domain(&self) -> Domain<'_> {
        self.domain.as_deref().map_or(Domain::Unknown(&self.former), Domain::Label)
    }
}

impl Cluster {
    /// Returns the place that the node name holds until it has returned.
    pub fn place(&self, name: &NodeName) -> Option<&Place> {
        self.machines.get(name)?.place.as_ref()
    }

    /// Returns all names that have yet to return, with their places.
    pub fn places(&self) -> impl Iterator<Item = (&NodeName, &Place)> {
        self.machines.iter().filter_map(|(name, machine)| Some((name, machine.place.as_ref()?)))
    }
}

pub(crate) fn is_verifying_return(node: &Node) -> bool {
    node.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.purpose == Purpose::Return)
}
