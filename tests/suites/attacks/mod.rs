//! Attacks from the network against the real binary: a cluster with the processes of the demo. Each of
//! these attacks once succeeded.

mod floods;
mod hostile_witness;
mod pretenders;
mod request_ids;
mod stolen_keys;
mod strangers;
