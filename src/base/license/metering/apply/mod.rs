//! Usage records on their way from products to central, and the acknowledgements on their way back.

mod kept;

use super::{MAX_USAGE_RECORDS, Report, Reporter, SYNC_RECORD_BYTES, Stage};
use crate::basics::{AccountId, MAX_NAME, MAX_TEXT, Reason, Refusal, VirtualAccountId, inputs, refuse};
use crate::history::Subject;
use crate::messages::{EventValues, LicenseCount, Product, Text};
use crate::products::{MAX_INSTANCES, Udi, check_udi, instance_name};
use crate::state::{Apply, Done, Outcome};
use crate::tokens::Token;
use smallvec::SmallVec;
use std::collections::BTreeMap;

impl Apply<'_> {
    /// Keeps the new records, as many as there is room for. Forgets the acknowledged ones that the product has dropped.
    pub fn report(&mut self, report: &Report) -> Done {
        check_udi(&report.udi)?;
        inputs::text("host name", report.host_name.as_deref().unwrap_or_default(), MAX_TEXT)?;
        inputs::text("product type", &report.product_type, MAX_NAME)?;
        report.records.iter().try_for_each(|record| record.check(&report.udi))?;
        if report.records.len() > MAX_USAGE_RECORDS || !report.records.is_sorted_by(|a, b| a.sequence < b.sequence) {
            return Err(refuse(
                Reason::Invalid,
                format!("A report has at most {MAX_USAGE_RECORDS} records, with rising sequence numbers."),
            ));
        }
        let mut reporter = self.admit_reporter(report)?;
        reporter.records.retain(|record, delivery| {
            delivery.repeated = report.records.binary_search(record).is_ok();
            delivery.repeated || delivery.stage != Stage::Acknowledged
        });
        for record in &report.records {
            if reporter.records.len() < MAX_USAGE_RECORDS {
                reporter.records.entry(record.clone()).or_default().repeated = true;
            }
        }
        if reporter.waiting().count() >= MAX_USAGE_RECORDS / 5 {
            self.change_account(reporter.account, |account| account.sync.backlog = true);
        }
        self.put_reporter(reporter);
        Ok(Outcome::Done)
    }

    /// The record of the product that sends a report.
    fn admit_reporter(&mut self, report: &Report) -> Result<Reporter, Refusal> {
        let (va, token) = self.state.place_of(report)?;
        if token.is_some_and(|token| token.ephemeral) {
            return Err(refuse(Reason::Invalid, "This token is for jobs, which report no usage; create another one."));
        }
        let account = self.active_account(self.va(va)?.account)?.id;
        let known = self.state.reporter(account, &report.udi).cloned();
        let comes_back =
            |token: &Token| token.max_uses == 1 && known.as_ref().is_some_and(|known| known.token == token.id);
        if let Some(token) =
            token.filter(|token| !comes_back(token) || token.refusal(self.now) != Some(Reason::TokenExhausted))
        {
            self.check_token(token)?;
        }
        // As in a registration, a token gives no right to a device that has another key.
        let replaces = |known: &Reporter| {
            known.va == va
                && token.is_none_or(|token| comes_back(token) || token.replaces.as_deref() == Some(&report.udi.sn))
        };
        if self.state.home(report, Some(account)).is_none()
            && (self.state.instance_by_udi(account, &report.udi).is_some() || !known.iter().all(replaces))
        {
            let message = "This device is known with another key. Ask an administrator to remove it (`licraft report \
                           remove`, or `licraft instance remove`), then report again.";
            return Err(refuse(Reason::DeviceRegistered, message));
        }
        let token = token.map(|token| token.id);
        if known.is_none() && self.state.reporters.len() as u64 >= MAX_INSTANCES {
            return Err(refuse(Reason::Limit, format!("{MAX_INSTANCES} products already report, the maximum.")));
        }
        if let Some(token) = token.filter(|_| known.is_none()) {
            self.use_token(token, true);
        }
        if known.as_ref().is_none_or(|known| known.key_hash != report.key_hash) {
            let product = Product::on(instance_name(report.host_name.as_deref(), &report.udi));
            self.inform_about(
                account,
                EventValues::FirstReport { product },
                SmallVec::from([Subject::VirtualAccount(va)]),
            );
        }
        let new = || Reporter {
            account,
            udi: report.udi.clone(),
            id: self.next_id(),
            token: token.unwrap_or_default(),
            first_report: self.now,
            ..Reporter::default()
        };
        let known = known.unwrap_or_else(new);
        let Report { key_hash, request, by_file, .. } = *report;
        let (host_name, product_type) = (report.host_name.clone(), report.product_type.clone());
        Ok(Reporter { va, key_hash, host_name, product_type, last_report: self.now, request, by_file, ..known })
    }

    pub fn remove_reporter(&mut self, account: AccountId, udi: &Udi) -> Done {
        let reporter = self
            .state
            .reporter(account, udi)
            .ok_or_else(|| refuse(Reason::NotFound, "This product does not report here."))?;
        if reporter.waiting().next().is_some() {
            return Err(refuse(
                Reason::NotEmpty,
                format!("Records of {} wait for central; synchronize first.", reporter.name()),
            ));
        }
        let (name, va) = (reporter.name(), reporter.va);
        let sums = self.drop_reporter(account, udi.clone());
        self.note_sums(account, Some(va), Some(&Product::on(name)), &sums);
        Ok(Outcome::Done)
    }

    /// Chooses the records for a new synchronization. Returns whether others must wait for the next one.
    pub fn send_records(&mut self, account: AccountId) -> bool {
        let (mut bytes, mut changed) = (0, Vec::new());
        let mut waiting: Vec<_> = self.state.waiting_reporters(account).collect();
        waiting.sort_by_key(|reporter| reporter.last_acknowledgement);
        for reporter in waiting {
            // A request of an earlier life of this server may have left records at `Sent`.
            if bytes > SYNC_RECORD_BYTES && reporter.sent().next().is_none() {
                continue;
            }
            let mut reporter = reporter.clone();
            for (record, delivery) in
                reporter.records.iter_mut().filter(|(_, delivery)| delivery.stage != Stage::Acknowledged)
            {
                bytes += record.request_bytes(&reporter.udi);
                delivery.stage = if bytes > SYNC_RECORD_BYTES { Stage::Waiting } else { Stage::Sent };
            }
            changed.push(reporter);
        }
        changed.into_iter().for_each(|reporter| self.put_reporter(reporter));
        self.resend_usage(account, bytes) > SYNC_RECORD_BYTES
    }

    /// Takes the answer of central to the sent records. Returns whether it has acknowledged all.
    pub fn acknowledge_records(&mut self, account: AccountId, seq: u64, totals: &[u64]) -> bool {
        let senders = self.state.reporters(account).filter(|reporter| reporter.sent().next().is_some());
        let senders: Vec<Reporter> = senders.cloned().collect();
        let sent = senders.iter().flat_map(Reporter::sent).count();
        let resent: usize = self.state.resent_usage(account).map(|kept| kept.records.len()).sum();
        if sent + resent != totals.len() {
            return false;
        }
        let mut totals = totals.iter().copied();
        for mut reporter in senders {
            let records: Vec<_> = reporter.sent().cloned().collect();
            for (record, total) in records.iter().zip(totals.by_ref()) {
                reporter.records.entry(record.clone()).and_modify(|delivery| delivery.stage = Stage::Acknowledged);
                reporter.set_total(&record.tag, total);
            }
            self.keep_records(account, seq, &reporter.udi, records);
            self.put_reporter(Reporter { last_acknowledgement: Some(self.now), ..reporter });
        }
        self.acknowledge_resent_usage(account, seq, totals);
        self.trim_kept_usage(account);
        true
    }

    fn put_reporter(&mut self, reporter: Reporter) {
        let idle = reporter.idle_key();
        let old = self.state.reporters.put(reporter, self.changes);
        let was_idle = old.and_then(|old| old.idle_key());
        if was_idle != idle {
            was_idle.map(|key| self.state.index.idle_reporters.remove(&key));
            self.state.index.idle_reporters.extend(idle);
        }
    }

    /// Returns its [`Reporter::totals`].
    pub fn drop_reporter(&mut self, account: AccountId, udi: Udi) -> BTreeMap<String, u64> {
        let Some(old) = self.state.reporters.remove(&(account, udi.clone()), self.changes) else {
            return BTreeMap::new();
        };
        old.idle_key().map(|key| self.state.index.idle_reporters.remove(&key));
        old.totals.clone()
    }

    /// Removes all of an account. An event for each of them could push out all other changes, so their sums are added.
    pub fn drop_reporters(&mut self, account: AccountId) {
        self.drop_kept_usage(account);
        let udis: Vec<_> = self.state.reporters(account).map(|reporter| reporter.udi.clone()).collect();
        let mut sums = BTreeMap::<String, u64>::new();
        for (tag, total) in udis.into_iter().flat_map(|udi| self.drop_reporter(account, udi)) {
            let sum = sums.entry(tag).or_default();
            *sum = sum.saturating_add(total);
        }
        // Products can report any tag.
        sums.retain(|tag, _| self.state.license_by_tag(account, tag).is_some());
        if !sums.is_empty() {
            self.note_sums(account, None, None, &sums);
        }
    }

    /// Keeps what removed products have reported, with an event for each tag.
    fn note_sums(
        &mut self,
        account: AccountId,
        va: Option<VirtualAccountId>,
        product: Option<&Product>,
        sums: &BTreeMap<String, u64>,
    ) {
        let totals = sums.iter().map(|(tag, sum)| Some(LicenseCount { license: Text::new(tag), count: *sum }));
        for total in totals.chain(sums.is_empty().then_some(None)) {
            let concerns = va.map(Subject::VirtualAccount).into_iter().collect();
            self.inform_about(account, EventValues::ReporterRemoved { product: product.cloned(), total }, concerns);
        }
    }
}
