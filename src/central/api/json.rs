//! The JSON of requests and replies, where serde cannot derive it.
//!
//! A variant with the name `GROUP/NAME` is nested: `shop/add-code` is `{"shop":{"add-code":…}}`, and `shop/webhooks`
//! is `{"shop":"webhooks"}`. A new variant needs no group.
//!
//! With `remote = "Self"`, the derived code becomes inherent functions of the enums, which the traits here call.

use super::{Reply, Request};
use documents::Digest;
use indexmap::IndexMap;
use orders::{Booking, BookingOptions, OrderAction, fingerprint};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Value, json};

const REQUEST_GROUPS: &[&str] = &["customer", "hosting", "invitation", "operate", "sales", "shop"];
const REPLY_GROUPS: &[&str] = &["customer", "sales", "shop"];

/// Unlike a [`Value`], these keep the order of the fields.
type Raw = Box<RawValue>;
type Object = IndexMap<String, Raw>;

impl Request {
    /// What an idempotency key is bound to.
    pub(crate) fn digest(&self) -> Digest {
        match self {
            // In stored keys, a condition has this name, except around these two requests.
            Self::Conditional { tags, request }
                if !matches!(**request, Self::SetDetails(..) | Self::MoveSite { .. }) =>
            {
                fingerprint(&json!({ "shop": { "if-match": { "tags": tags, "request": request } } }))
            }
            _ => fingerprint(self),
        }
    }

    fn to_json(&self) -> serde_json::Result<Raw> {
        if let Self::Book(booking) = self
            && let Some(order) = plain_order(booking)?
        {
            return object("order", &order);
        }
        nest(|writer| Self::serialize(self, writer))
    }
}

impl Serialize for Request {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.to_json().map_err(ser::Error::custom)?.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Request {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let request = Value::deserialize(deserializer)?;
        let read = match request.get("order") {
            Some(action) => OrderAction::deserialize(action).map(|action| Self::Book(action.into())),
            None => Self::deserialize(unnest(request, REQUEST_GROUPS)),
        };
        read.map_err(de::Error::custom)
    }
}

impl Reply {
    /// Its JSON without the group.
    pub(crate) fn ungrouped(&self) -> Value {
        let mut reply = json!(self);
        REPLY_GROUPS.iter().find_map(|group| reply.get_mut(group).map(Value::take)).unwrap_or(reply)
    }
}

impl Serialize for Reply {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        nest(|writer| Self::serialize(self, writer)).map_err(ser::Error::custom)?.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Reply {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::deserialize(unnest(Value::deserialize(deserializer)?, REPLY_GROUPS)).map_err(de::Error::custom)
    }
}

/// Puts the variant that `write` serializes into its group.
fn nest(write: impl FnOnce(&mut serde_json::Serializer<Vec<u8>>) -> serde_json::Result<()>) -> serde_json::Result<Raw> {
    let mut writer = serde_json::Serializer::new(Vec::new());
    write(&mut writer)?;
    let flat: Raw = serde_json::from_slice(&writer.into_inner())?;
    let (name, content) = if flat.get().starts_with('"') {
        (serde_json::from_str(flat.get())?, None)
    } else {
        let variant = serde_json::from_str::<IndexMap<&str, &RawValue>>(flat.get())?.pop();
        variant.map(|(name, content)| (name, Some(content))).unwrap_or_default()
    };
    match (name.split_once('/'), content) {
        (Some((group, name)), Some(content)) => object(group, &object(name, &content)?),
        (Some((group, name)), None) => object(group, &name),
        (None, _) => Ok(flat),
    }
}

/// The reverse of [`nest`].
fn unnest(mut variant: Value, groups: &[&str]) -> Value {
    let Some(group) = groups.iter().find(|group| variant.get(group).is_some()) else { return variant };
    match variant[group].take() {
        Value::String(name) => format!("{group}/{name}").into(),
        Value::Object(inner) => inner.into_iter().map(|(name, content)| (format!("{group}/{name}"), content)).collect(),
        other => other,
    }
}

fn object(name: &str, content: &impl Serialize) -> serde_json::Result<Raw> {
    to_raw_value(&IndexMap::from([(name, content)]))
}

fn without(record: &impl Serialize, fields: &[&str]) -> serde_json::Result<Object> {
    let mut all: Object = serde_json::from_str(&serde_json::to_string(record)?)?;
    all.retain(|name, _| !fields.contains(&name.as_str()));
    Ok(all)
}

pub fn without_details<S: Serializer>(customer: &impl Serialize, serializer: S) -> Result<S::Ok, S::Error> {
    without(customer, &["external_id", "contact"]).map_err(ser::Error::custom)?.serialize(serializer)
}

/// A booking of one order is `{"order":ACTION}` if it has no options, and none of the fields that this form lacks.
fn plain_order(booking: &Booking) -> serde_json::Result<Option<Raw>> {
    const OF_ORDER: &[&str] = &["virtual_account_id"];
    const OF_LINE: &[&str] = &["months", "years"];
    const OF_RENEWAL: &[&str] = &["first_day", "months", "years", "rules"];
    let lacks = |record: Value, fields: &[&str]| fields.iter().all(|field| record[field].is_null());
    if booking.options != BookingOptions::default() {
        return Ok(None);
    }
    match &booking.action {
        OrderAction::Add(order)
            if lacks(json!(order), OF_ORDER) && order.lines.iter().all(|line| lacks(json!(line), OF_LINE)) =>
        {
            let lines = order.lines.iter().map(|line| without(line, OF_LINE)).collect::<Result<Vec<_>, _>>()?;
            let mut order = without(order, OF_ORDER)?;
            order.insert("lines".into(), to_raw_value(&lines)?);
            object("add", &order).map(Some)
        }
        OrderAction::Renew(order, renewal) if lacks(json!(renewal), OF_RENEWAL) => {
            object("renew", &(order, without(renewal, OF_RENEWAL)?)).map(Some)
        }
        OrderAction::Change(..) | OrderAction::Cancel(..) => to_raw_value(&booking.action).map(Some),
        _ => Ok(None),
    }
}
