//! Usage records. The product keeps and repeats each one until central has acknowledged it.

use super::{Agent, AgentError};
use crate::message::{Answer, AnswerBody, MAX_BODY, ReportedAnswer, RequestType};
use license::{MAX_USAGE_RECORDS, Millis, Udi, UsageRecord};
use serde::{Deserialize, Serialize};

/// The room for records in a report. Base64 and the other members need the rest.
const ROOM: usize = MAX_BODY * 2 / 3;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Usage {
    /// The highest sequence number used.
    sequence: u64,
    pub records: Vec<UsageRecord>,
    /// The last answer, and its time.
    pub answer: Option<ReportedAnswer>,
    pub answered: Millis,
    #[serde(skip)]
    tried: Millis,
}

impl Usage {
    /// Whether to report now: twice a day while there are records or a report is due soon, and each hour after a
    /// failure.
    pub(super) fn take_turn(&mut self, now: Millis, registered: bool) -> bool {
        let soon = self.answer.as_ref().is_some_and(|answer| now.plus(Millis::DAY).0 >= answer.next_report);
        let needed = soon || !self.records.is_empty() && (registered || self.answer.is_some());
        let due = needed && now >= self.answered.plus(Millis::DAY / 2).max(self.tried.plus(Millis::HOUR));
        if due {
            self.tried = now;
        }
        due
    }
}

impl Agent {
    /// Stores that the product has used `amount` of a meter in the last `seconds`. This needs no registration.
    ///
    /// # Errors
    /// When a value is out of range, or the state cannot be written.
    pub fn measure(&mut self, tag: &str, amount: u64, seconds: u64) -> Result<(), AgentError> {
        let (product, to) = (self.identified(RequestType::Report)?.1, self.now());
        let from = Millis(to.0.saturating_sub(seconds.saturating_mul(1_000)));
        let record = UsageRecord { sequence: self.record.usage.sequence + 1, tag: tag.to_owned(), amount, from, to };
        record
            .check(&Udi { pid: product.pid, sn: product.sn })
            .map_err(|refusal| AgentError::Invalid { what: "the usage record".into(), why: refusal.message })?;
        self.record.usage.sequence = record.sequence;
        self.record.usage.records.push(record);
        // The caller may try again, which must not count twice.
        self.dir.save(&self.record).inspect_err(|_| _ = self.record.usage.records.pop())
    }

    /// Sends the usage records, and deletes the acknowledged ones. The first report of a product that is not registered
    /// needs a registration `token`.
    ///
    /// # Errors
    /// When the server refuses, or no server answers in time. The records stay.
    pub async fn report(&mut self, token: Option<&str>) -> Result<(), AgentError> {
        let token = token.filter(|_| self.record.registration.is_none());
        loop {
            let (mut payload, _) = self.identified(RequestType::Report)?;
            let (kept, mut bytes) = (self.record.usage.records.len(), 0);
            let fits = |record: &&UsageRecord| {
                bytes += serde_json::json!(record).to_string().len() + 1;
                bytes <= ROOM
            };
            let records: Vec<_> =
                self.record.usage.records.iter().take(MAX_USAGE_RECORDS).take_while(fits).cloned().collect();
            let all = records.len() == kept;
            (payload.records, payload.token) = (Some(records), token.map(|token| token.trim().to_owned()));
            let Some(answer) = self.exchange(&self.dir.key()?, None, payload).await? else { return Ok(()) };
            self.reported(answer)?;
            // The deleted records have made room for newer ones.
            if all || self.record.usage.records.len() == kept {
                return Ok(());
            }
        }
    }

    pub(super) fn reported(&mut self, answer: Answer<'static>) -> Result<(), AgentError> {
        let AnswerBody::Reported(mut reported) = answer.body else { return Err(AgentError::unexpected("report")) };
        let acknowledged = std::mem::take(&mut reported.acknowledged);
        self.record.usage.records.retain(|record| !acknowledged.contains(&record.sequence));
        (self.record.usage.answer, self.record.usage.answered) = (Some(reported), self.now());
        self.record.contacted(answer.time);
        self.dir.save(&self.record)
    }
}
