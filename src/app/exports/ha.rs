//! How the cluster stays up, and the supervisor of a node.

pub use crate::node::{leftover, ports, supervisor, switch};

pub mod alerts {
    pub use ::ha::alerts::{CopiedNode, Sightings, Stranger, keep};
}

pub mod certify {
    pub use ::ha::certify::certify_member;
}

pub mod commands {
    pub use ::ha::commands::{commit, event, internal, note_operation};
}

pub mod deploy {
    pub use ::ha::deploy::{deploy, is_deployed};
}

pub mod digests {
    pub use ::ha::digests::{Compare, collect, mark};
}

pub mod discovery {
    pub use ::ha::discovery::{ACTOR, Discovery, Standing, join_secret, resolve};
}

pub mod drill {
    pub use ::ha::drill::{fence_and_wait, switch_and_return};
}

pub mod epoch {
    pub use ::ha::epoch::{Change, Conflict, How, begin_life, conclude, life_to_begin, rejoined, watch};
}

pub mod facts {
    pub use ::ha::facts::{active_name, look};
}

pub mod failed {
    pub use ::ha::failed::{Failed, Unrecorded};
}

pub mod fence {
    pub use ::ha::fence::Fencer;
}

pub mod finding {
    pub use ::ha::finding::{Finding, Found, Reporter, Reporter as Teller};
}

pub mod formation {
    pub use ::ha::formation::{Step, step, two_clusters};
}

pub mod founder {
    pub use ::ha::founder::{begin, finish, first_commands, found, found_on, fresh_identity, identity, undo};
}

pub mod gray {
    pub use ::ha::gray::watch;
}

pub mod health {
    pub use ::ha::health::Health;
}

pub mod identity {
    pub use ::ha::identity::{
        CLUSTER_CA_DAYS, ClusterCa, IdentityError, NODE_CERTIFICATE_DAYS, NodeFile, NodeIdentity, STOPPED, exists,
        forget_keys, keep_page_key, keep_passwords, page_key, passwords, read_whole, remove_leftover, write_whole,
    };
}

pub mod invite {
    pub use ::ha::invite::open_pairing;
}

pub mod join {
    pub use ::ha::join::{Admission, Joiner, join, join_with, serve_one, server_config};
}

pub mod join_key {
    pub use ::ha::join_key::{discard, prepare};
}

pub mod join_service {
    pub use ::ha::join_service::{JoinService, serve_greetings};
}

pub mod keeper {
    pub use ::ha::keeper::{Excused, keep};
}

pub mod leave {
    pub use ::ha::leave::{end_cluster, remove_member, request_removal, step_aside, watch_retirement};
}

pub mod legacy_folder {
    pub use ::ha::legacy_folder::{Waiting, at_start, promote};
}

pub mod member {
    pub use ::ha::member::LocalMember;
}

pub mod moved {
    pub use ::ha::moved::{follow, set_address};
}

pub mod names {
    pub use ::ha::names::{check_present, parse, too_old};
}

pub mod outside {
    pub use ::ha::outside::{Prober, check_place};
}

pub mod overview {
    pub use ::ha::overview::{of_idle, of_member};
}

pub mod own_certificate {
    pub use ::ha::own_certificate::OwnCertificate;
}

pub mod pairing {
    pub use ::ha::pairing::{
        ADMIT, ALPN, CODE_LIFE, EXPORTER_LABEL, JOIN, MAX_NODES, PairingCodes, PairingError, is_proved, lacking,
        node_certificate, node_hosts, node_life, prove,
    };
}

pub mod preflight {
    pub use ::ha::preflight::at_this_end;
}

pub mod probe {
    pub use ::ha::probe::{peer_connector, watch_own_port};
}

pub mod promote {
    pub use ::ha::promote::{Resolution, giving_way, promotion, resolution, resolve_there, stakes};
}

pub mod renewal {
    pub use ::ha::renewal::Renewal;
}

pub mod restore {
    pub use ::ha::restore::{make_backup, stage_backup};
}

pub mod sealing {
    pub use ::ha::sealing::{keep, rotate, take_key};
}

pub mod set_aside {
    pub use ::ha::set_aside::{
        BACKUP, STORE, UPGRADE, begin_restore, begin_restore_of_staged, delete, finish, finish_restore, forget_keys,
        has_keys, is_kept, list, node, set_aside,
    };
}

pub mod status {
    pub use ::ha::status::{Answer, Details, Facts, LastReport, Mode, derive};
}

pub mod stop {
    pub use ::ha::stop::{note, the_others};
}

pub mod switchover {
    pub use ::ha::switchover::switchover;
}

pub mod takeover {
    pub use ::ha::takeover::follow;
}

pub mod timing {
    pub use ::ha::timing::follow;
}

pub mod upgrade {
    pub use ::ha::upgrade::{Waiting, at_start, describe, finish, finish_when_due, promote};

    pub mod period {
        pub use ::ha::upgrade::period::keep;
    }

    pub mod restart {
        pub use ::ha::upgrade::restart::{make_way, pass_on};
    }
}

pub mod in_force {
    pub use crate::exports::release_0_1::InForce;
}

pub mod running {
    pub use ::ha::facts::active_name;
}
