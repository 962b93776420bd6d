//! Holds, passes on and frees the places of absent nodes.

use crate::{
    ClusterId, NodeId, NodeName, Reason, State,
    disruption::Readiness,
    maintenance::record::{Cycle, Purpose, Step},
    message::msg,
    power::{
        place::is_verifying_return,
        record::{Absence, Place},
    },
    record::{Cluster, Node, Outcome, Placement, Role},
};

impl State {
    /// Gives the name `successor` the place of the node `id`, which is being taken out of service.
    pub(crate) fn hold_place(&mut self, id: &NodeId, successor: &NodeName, cause: Absence) {
        #[cfg(feature = "testing")]
        if crate::testing::Safeguard::Place.is_removed() {
            return;
        }
        let Some(node) = self.nodes.get(id) else { return };
        let Some(Placement { cluster, pool, .. }) = node.placement().cloned() else { return };
        let key = self.clusters.get(&cluster).map(|it| &it.spec.maintenance_domain);
        let place = Place {
            pool,
            cause,
            since_ms: self.now_ms,
            former: id.clone(),
            boot_id: node.boot_id.clone(),
            domain: key.and_then(|key| node.labelling.labels.get(key)).cloned(),
            daemons: node.maintenance.cycle.as_ref().and_then(|cycle| cycle.daemons.clone()),
            has_returned: false,
        };
        self.change_machine(&cluster, successor, |machine| machine.place = Some(place));
    }

    /// Takes a place for the machine `name`, whose power is about to be cut, if it still serves its pool.
    pub(crate) fn hold_place_for_power_cut(&mut self, cluster: &ClusterId, name: &NodeName) {
        let Some((record, node)) = self.clusters.get(cluster).zip(self.node_named(cluster, name)) else { return };
        let is_drained = node.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.step == Step::Held);
        let serves = node.has_joined()
            && !is_drained
            && self.readiness(record, node) == Readiness::Ready
            && self.sign_of_life(record, name).is_some();
        if serves && record.place(name).is_none_or(|place| place.has_returned) {
            self.hold_place(&node.id.clone(), name, Absence::PowerCut);
        }
    }

    /// Passes the place of `former` to the machine that is approved in its stead, if that joins the same pool.
    pub(crate) fn pass_place_to_replacement(&mut self, former: &Node, successor: &Placement) {
        let Some(own) = former.placement() else { return };
        let is_same_pool = own.cluster == successor.cluster && own.pool == successor.pool;
        let cluster = self.clusters.get(&own.cluster);
        let held = cluster.and_then(|it| it.place(&own.name)).map(|place| place.cause);
        let was_member = former.has_joined() && !cluster.is_some_and(Cluster::is_restoring);
        self.give_up_place(&former.id);
        if let Some(cause) = held.or(was_member.then_some(Absence::Replacement)).filter(|_| is_same_pool) {
            self.hold_place(&former.id, &successor.name, cause);
        }
    }

    /// Frees the place that the name of the node `id` holds, because the node leaves its pool for good.
    pub(crate) fn give_up_place(&mut self, id: &NodeId) {
        if let Some(Placement { cluster, name, .. }) = self.nodes.get(id).and_then(Node::placement).cloned() {
            self.free_place(&cluster, &name);
        }
    }

    /// Frees the places of a cluster's control planes, because a restore gives it new ones.
    pub(crate) fn release_control_plane_places(&mut self, id: &ClusterId) {
        let Some(cluster) = self.clusters.get(id) else { return };
        let is_control_plane =
            |place: &Place| cluster.spec.pool(&place.pool).is_some_and(|it| it.role == Role::ControlPlane);
        let places = cluster.places().filter(|(_, place)| is_control_plane(place));
        for name in places.map(|(name, _)| name.clone()).collect::<Vec<NodeName>>() {
            self.free_place(id, &name);
        }
    }

    /// Frees a place on a user's request, and ends the work that waits for its return.
    pub(crate) fn release_place(&mut self, cluster: &ClusterId, name: &NodeName) {
        self.end_machine_work(cluster, name, Outcome::Failed(msg::place_released()));
        let id = self.node_named(cluster, name).filter(|node| is_verifying_return(node)).map(|node| node.id.clone());
        if let Some(node) = id.and_then(|id| self.nodes.get_mut(&id)) {
            node.maintenance.cycle = None;
        }
        self.free_place(cluster, name);
        self.machine_event(Reason::MaintenanceEnded, &msg::place_released(), cluster, name);
    }

    pub(crate) fn free_place(&mut self, cluster: &ClusterId, name: &NodeName) {
        if self.clusters.get(cluster).is_some_and(|it| it.place(name).is_some()) {
            self.change_machine(cluster, name, |machine| machine.place = None);
            self.record_maintenance_progress(cluster);
        }
    }

    /// Starts the health gates of the node that has returned to the place of `name`.
    pub(crate) fn verify_return(&mut self, cluster: &ClusterId, name: &NodeName) {
        let Some(place) = self.clusters.get(cluster).and_then(|it| it.place(name)).cloned() else { return };
        self.change_machine(cluster, name, |machine| {
            machine.place = Some(Place { has_returned: true, ..place.clone() })
        });
        let Some(id) = self.node_named(cluster, name).map(|node| node.id.clone()) else { return };
        // Other maintenance has its own gates, or keeps the node cordoned.
        if let Some(own) = self.nodes.get_mut(&id).map(|node| &mut node.maintenance).filter(|it| it.cycle.is_none()) {
            let cycle = Cycle::new(Purpose::Return, Step::Verifying, self.now_ms);
            own.cycle = Some(Cycle { verifies: true, daemons: place.daemons, boot_id: Some(place.boot_id), ..cycle });
        }
        self.record_maintenance_progress(cluster);
        self.refresh_node(&id);
    }
}
