//! Code as users of earlier releases wrote it, for what the facts of `api.rs` cannot show.

#![allow(unused, reason = "it is enough that this compiles")]

use futures::stream::BoxStream;
use licraft::calls::{Parts, Service, backup_data};
use licraft::grpc::{Incoming, serve};
use licraft::license::*;
use licraft::proto::admin::SaveBackupReply;
use std::future::pending;

type Served = Result<(), tonic::transport::Error>;
type Backup<E> = BoxStream<'static, Result<SaveBackupReply, E>>;

/// The exports of release 0.1, and their methods that are not generic.
fn names_of_release_0_1() {
    use licraft::agent;
    include!("../../../data/golden/0.1/exports.rs");
}

fn is_bytes(_: impl futures::Stream<Item = std::io::Result<axum::body::Bytes>> + Send + 'static) {}

fn release_0_1(parts: Parts, incoming: Incoming, backup: Backup<tonic::Status>) -> impl Future<Output = Served> + Send {
    is_bytes(backup_data(backup));
    serve(parts, incoming, pending())
}

fn release_ac8f484f(
    service: Service,
    incoming: Incoming,
    backup: Backup<licraft::net::AdminError>,
) -> impl Future<Output = Served> + Send {
    is_bytes(backup_data(backup));
    serve(service, incoming, pending())
}

fn items_from_macros(state: &State, id: u64) {
    use licraft::proto::row;
    _ = (AccountId(id), EventSeq(id), InstanceId(id), LicenseId(id), TokenId(id), VirtualAccountId(id).to_string());
    let _: fn(&RecordKey) -> Vec<u8> = RecordKey::to_bytes;
    let _: fn(&Record) -> RecordKey = Record::key;
    let _: fn(&State, &RecordKey) -> Option<Record> = State::record;
    let _: Option<(RecordKey, Record)> = state.records().next();
    macro_rules! have_names {
        ($($kind:ty)*) => {$(
            let _: fn(&$kind) -> &'static str = <$kind>::as_str;
            let _: fn(&$kind) -> String = <$kind>::to_string;
        )*};
    }
    have_names!(AccountStatus AlertKind Billing Copies CountedBy Denial Directory Period Reason Role Severity StartPage);
}

async fn types_of_openraft(
    inbound: &licraft::raft::Inbound,
    peer: &dyn licraft::raft::Peer,
    vote: licraft::store::Vote,
) {
    use licraft::raft::{Append, Ballot, BallotReply, Transfer};
    let mut ballot = Ballot::new(vote, None);
    ballot.leadership_transfer = true;
    let Ballot { vote, last_log_id, leadership_transfer } = ballot.clone();
    let copy: Ballot = serde_json::from_str(&serde_json::to_string(&ballot).unwrap()).unwrap();
    _ = (format!("{ballot} {ballot:?}"), copy == Ballot { vote, last_log_id, leadership_transfer });
    let BallotReply { vote, vote_granted, last_log_id } = inbound.vote(1, ballot).await.unwrap();
    let append = Append { vote, prev_log_id: last_log_id, entries: Vec::new(), leader_commit: None };
    let _: Option<licraft::store::LogId> = peer.append(append).await.unwrap().unwrap();
    peer.transfer(Transfer::new(vote, 2, last_log_id)).await.unwrap().unwrap();
}
