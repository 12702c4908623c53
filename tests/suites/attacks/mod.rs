//! Attacks from the network against the real binary: a cluster with the processes of the demo. Most of
//! these attacks once succeeded.

mod floods;
mod hostile_witness;
mod permissions;
mod pretenders;
mod request_ids;
mod stolen_keys;
mod strangers;
