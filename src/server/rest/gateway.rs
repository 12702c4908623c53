//! REST, generated from `proto/admin.proto`. Each call with a `google.api.http` option becomes a route. The services of
//! the command line answer it.

use super::extract::{Client, json_body};
use super::idempotency::Changing;
use super::{Api, App, MAX_BODY, MAX_MEMBERS, MAX_PAGE, MAX_RESPONSE, PAGE, condition};
use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, FromRequest, FromRequestParts, RawPathParams, Request};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, on};
use futures::TryStreamExt;
use http::header::{CONTENT_TYPE, ETAG, HeaderName, LINK, LOCATION};
use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderValue, Method, StatusCode, Uri};
use net::{AdminError, Problem};
use prost::bytes::Buf;
use prost_reflect::{DynamicMessage, FieldDescriptor, MessageDescriptor, MethodDescriptor, ReflectMessage, Value};
use prost_types::method_options::IdempotencyLevel;
use proto::admin::Needs;
use proto::{Fields, POOL, from_json, from_text, is_required};
use serde_json::Value as Json;
use std::sync::Arc;
use tonic::Status;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use url::form_urlencoded;

/// The number of rows on all pages.
pub const TOTAL_COUNT: HeaderName = HeaderName::from_static("x-total-count");

/// A call in REST.
pub struct Operation {
    pub method: MethodDescriptor,
    pub verb: Method,
    /// With `{field}` for each field of the request in the path.
    pub path: String,
    /// Whether the other fields are in the body. Otherwise they are in the query.
    pub body: bool,
    /// The field of the reply that is the answer. `None`: the whole reply.
    pub answer: Option<FieldDescriptor>,
    /// If it creates a record: the path at which GET reads it.
    pub creates: Option<String>,
    /// Whether this is an additional path of the call.
    pub further: bool,
    /// Whether its request contains a secret (`debug_redact`).
    has_secret: bool,
    /// Whether it has several steps (`idempotency_level`), so that no single command could check a condition.
    has_steps: bool,
    /// The call that reads the record at the same path, if this call supports a condition.
    pub shown_by: Option<MethodDescriptor>,
}

/// All calls with an HTTP option.
pub fn operations() -> Vec<Arc<Operation>> {
    let methods = POOL.services().flat_map(|service| service.methods().collect::<Vec<_>>());
    let mut operations: Vec<Operation> = methods.flat_map(Operation::of).collect();
    let shown = operations.iter().filter(|o| o.shows_one()).map(|o| (o.path.clone(), o.method.clone()));
    let shown: Vec<(String, MethodDescriptor)> = shown.collect();
    for operation in &mut operations {
        let own = shown.iter().find(|(_, show)| show.parent_service() == operation.method.parent_service());
        let creates = operation.verb == Method::POST && matches!(operation.method.name(), "Create" | "Request");
        operation.creates = own.filter(|_| creates).map(|(path, _)| path.clone());
        let changes = operation.verb != Method::GET && !operation.has_secret && !operation.has_steps;
        let show = shown.iter().find(|(path, _)| changes && *path == operation.path);
        operation.shown_by = show.map(|(_, method)| method.clone());
    }
    operations.into_iter().map(Arc::new).collect()
}

impl Operation {
    /// The paths of a call.
    fn of(method: MethodDescriptor) -> Vec<Self> {
        let (options, http) = (method.options(), POOL.get_extension_by_name("google.api.http"));
        let rule =
            http.filter(|http| options.has_extension(http)).map(|http| options.get_extension(&http).into_owned());
        let Some(Value::Message(rule)) = rule else { return Vec::new() };
        let further = rule.get_field_by_name("additional_bindings").map(|rules| rules.into_owned());
        let further =
            further.as_ref().and_then(Value::as_list).unwrap_or_default().iter().filter_map(Value::as_message);
        let rules = std::iter::once((false, &rule)).chain(further.map(|rule| (true, rule)));
        rules.filter_map(|(further, rule)| Some(Self { further, ..Self::by(&method, rule)? })).collect()
    }

    fn by(method: &MethodDescriptor, rule: &DynamicMessage) -> Option<Self> {
        let text = |name: &str| rule.get_field_by_name(name).and_then(|value| value.as_str().map(str::to_owned));
        let verbs = [Method::GET, Method::PUT, Method::POST, Method::DELETE, Method::PATCH];
        let mut patterns =
            verbs.into_iter().map(|verb| (text(&verb.as_str().to_lowercase()).unwrap_or_default(), verb));
        let (path, verb) = patterns.find(|(path, _)| !path.is_empty())?;
        let answer = text("response_body").and_then(|name| method.output().get_field_by_name(&name));
        let body = text("body").is_some_and(|body| !body.is_empty());
        let redacted = |field: FieldDescriptor| {
            field.options().get_field_by_name("debug_redact").is_some_and(|value| value.as_bool() == Some(true))
        };
        let options = method.method_descriptor_proto().options.as_ref();
        let has_steps = options.is_some_and(|options| options.idempotency_level() == IdempotencyLevel::Idempotent);
        let has_secret = method.input().fields().any(redacted);
        Some(Self {
            method: method.clone(),
            verb,
            path,
            body,
            answer,
            creates: None,
            further: false,
            has_secret,
            has_steps,
            shown_by: None,
        })
    }

    /// The fields of the request that are not in the path.
    pub fn outside_path(&self) -> Vec<FieldDescriptor> {
        self.method.input().fields().filter(|field| !self.in_path(field)).collect()
    }

    pub fn in_path(&self, field: &FieldDescriptor) -> bool {
        self.path.contains(&format!("{{{}}}", field.name()))
    }

    /// Whether it reads one record, not a list.
    pub fn shows_one(&self) -> bool {
        self.verb == Method::GET && self.answer.is_none()
    }

    /// Whether it can change something. Some calls use POST only because they need a body.
    pub fn changes(&self) -> bool {
        let needs = address(&self.method).map(|address| proto::needs(address.path()));
        self.verb != Method::GET && needs != Ok(Needs::ActiveNode)
    }

    /// The highest number of bytes in its body.
    fn largest(&self) -> usize {
        match self.method.full_name().strip_prefix("licraft.admin.").unwrap_or_default() {
            "Sync.ImportResponse" | "Instances.Answer" => MAX_RESPONSE,
            "Groups.Set" | "Groups.SetExternal" | "Groups.Add" | "Groups.Remove" => MAX_MEMBERS,
            "Rules.Diff" | "Rules.Apply" => 2 * rules::MAX_FILE,
            _ => MAX_BODY,
        }
    }
}

pub fn routes(operations: &[Arc<Operation>]) -> Router<Arc<App>> {
    operations.iter().fold(Router::new(), |router, operation| {
        let Ok(verb) = MethodFilter::try_from(operation.verb.clone()) else { return router };
        let (path, largest, operation) = (operation.path.clone(), operation.largest(), operation.clone());
        let route = on(verb, move |app, client, request| call(app, client, operation, request));
        router.route(&path, route.layer(DefaultBodyLimit::max(largest)))
    })
}

async fn call(
    app: Api,
    mut client: Changing,
    operation: Arc<Operation>,
    request: Request,
) -> Result<Response, Problem> {
    if operation.largest() > MAX_BODY {
        client.caller().check_before_reading(address(&operation.method)?.path(), &app.state())?;
    }
    let (mut parts, body) = request.into_parts();
    let paths = RawPathParams::from_request_parts(&mut parts, &()).await;
    let paths = paths.map_err(|rejection| Problem::invalid(rejection.body_text()))?;
    let (uri, headers) = (parts.uri.clone(), parts.headers.clone());
    let asked = read(&operation, &paths, Request::from_parts(parts, body)).await?;
    let is_dry_run = asked.get_field_by_name("dry_run").is_some_and(|value| value.as_bool() == Some(true));
    if !operation.changes() || is_dry_run {
        client.ignore_key();
    }
    if operation.has_secret {
        client.salt_key(&app)?;
    }
    let routed = Routed { operation, paths, uri, headers };
    client.once(app.0, asked, |app, client, asked| carry_out(app, client, routed, asked)).await
}

/// A request without its message.
struct Routed {
    operation: Arc<Operation>,
    paths: RawPathParams,
    uri: Uri,
    headers: HeaderMap,
}

async fn carry_out(
    app: Arc<App>,
    client: Client,
    Routed { operation, paths, uri, headers }: Routed,
    mut asked: tonic::Request<DynamicMessage>,
) -> Result<Response, Problem> {
    let window = Window::of(asked.get_ref());
    if let Some(expected) = condition::expected(&app, &client, &operation, &paths, &headers).await? {
        asked.extensions_mut().insert(expected);
    }
    let method = &operation.method;
    if method.full_name() == super::report::CALL {
        return Ok(condition::unless_known(&headers, super::report::show(&app, asked).await?));
    }
    if method.is_server_streaming() {
        let replies = connect(&app).server_streaming(asked, address(method)?, Dynamic(method.output())).await;
        let replies = replies.map_err(AdminError::from)?.into_inner();
        let replies: Vec<Fields> = replies.try_collect().await.map_err(AdminError::from)?;
        return Ok(axum::Json(replies).into_response());
    }
    let reply = reply(&app, method, asked).await?;
    Ok(condition::unless_known(&headers, answer(&operation, &uri, window, reply)))
}

/// Makes the message of a request from its path and its query or body.
async fn read(operation: &Operation, paths: &RawPathParams, request: Request) -> Result<DynamicMessage, Problem> {
    let query = request.uri().query().unwrap_or_default().as_bytes();
    let named: Vec<(String, String)> = form_urlencoded::parse(query).into_owned().collect();
    let mut asked = DynamicMessage::new(operation.method.input());
    if operation.body {
        let json: Json = match operation.method.full_name() {
            "licraft.admin.VirtualAccounts.Create" => super::incumbent::new_virtual_account(request).await?,
            _ => json_body(request, operation.largest()).await?,
        };
        from_json(&mut asked, &json).map_err(Problem::invalid)?;
        if !named.is_empty() {
            return Err(Problem::invalid("this call takes its values in the body, not in the address"));
        }
    } else {
        let body = Bytes::from_request(request, &()).await;
        let body = body.map_err(|_| Problem::too_large(operation.largest()))?;
        if !matches!(body.trim_ascii(), b"" | b"{}" | b"null") {
            return Err(Problem::invalid("this call takes no body; give its values in the address"));
        }
    }
    for (name, text) in &named {
        from_text(&mut asked, name, text).map_err(Problem::invalid)?;
    }
    page(&mut asked, named.iter().any(|(name, _)| name == "limit"))?;
    add_path(&mut asked, paths)?;
    let missing = |field: &FieldDescriptor| is_required(field) && !asked.has_field(field);
    match operation.method.input().fields().find(missing) {
        Some(field) => Err(Problem::invalid(format!("{} is needed", field.json_name()))),
        None => Ok(asked),
    }
}

/// Adds the values in the path to a message.
pub fn add_path<'a>(
    message: &mut DynamicMessage,
    paths: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> Result<(), Problem> {
    for (name, text) in paths {
        let field = message.descriptor().get_field_by_name(name);
        let field = field.ok_or_else(|| Problem::failed("the path has a field that the request has not"))?;
        if message.has_field(&field) {
            return Err(Problem::invalid(format!("{} is in the path; leave it out elsewhere", field.json_name())));
        }
        from_text(message, field.json_name(), text).map_err(Problem::invalid)?;
    }
    Ok(())
}

/// The services of the command line.
fn connect(app: &App) -> Grpc<Router> {
    Grpc::new(app.calls.clone()).max_decoding_message_size(usize::MAX)
}

/// The path of a gRPC call.
fn address(method: &MethodDescriptor) -> Result<PathAndQuery, Problem> {
    let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
    path.try_into().map_err(|_| Problem::failed("the call has no address"))
}

/// Makes a call with a single reply.
pub async fn reply(
    app: &App,
    method: &MethodDescriptor,
    asked: tonic::Request<DynamicMessage>,
) -> Result<Fields, Problem> {
    let reply = connect(app).unary(asked, address(method)?, Dynamic(method.output())).await;
    Ok(reply.map_err(AdminError::from)?.into_inner())
}

/// Sets the default number of rows on a page.
fn page(asked: &mut DynamicMessage, given: bool) -> Result<(), Problem> {
    let Some(limit) = asked.descriptor().get_field_by_name("limit") else { return Ok(()) };
    // A limit that is no number, such as the overage limit, is not about paging.
    let Some(rows) = asked.get_field(&limit).as_u64() else { return Ok(()) };
    match given {
        false => asked.set_field(&limit, Value::U64(PAGE as u64)),
        true if (1..=MAX_PAGE as u64).contains(&rows) => {}
        true => return Err(Problem::invalid(format!("limit is 1 to {MAX_PAGE}"))),
    }
    Ok(())
}

/// The requested rows.
struct Window {
    offset: u64,
    limit: u64,
}

impl Window {
    fn of(asked: &DynamicMessage) -> Self {
        let number = |name: &str| asked.get_field_by_name(name).and_then(|value| value.as_u64()).unwrap_or_default();
        Self { offset: number("offset"), limit: number("limit") }
    }

    /// The URLs of the previous and the next page (RFC 8288).
    fn links(&self, uri: &Uri, total: u64) -> Option<HeaderValue> {
        let link = |offset: u64, limit: u64, relation: &str| {
            let query = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
            let kept = query.filter(|(name, _)| name != "offset" && name != "limit");
            let mut pairs = form_urlencoded::Serializer::new(String::new());
            pairs.extend_pairs(kept);
            pairs.append_pair("offset", &offset.to_string()).append_pair("limit", &limit.to_string());
            format!("<{}?{}>; rel=\"{relation}\"", uri.path(), pairs.finish())
        };
        let after = self.offset.saturating_add(self.limit);
        let next = (after < total).then(|| link(after, self.limit, "next"));
        let previous = (self.offset > 0)
            .then(|| link(self.offset.saturating_sub(self.limit), self.limit.min(self.offset), "prev"));
        let links: Vec<String> = next.into_iter().chain(previous).collect();
        (!links.is_empty()).then(|| links.join(", ").try_into().ok())?
    }
}

fn answer(operation: &Operation, uri: &Uri, window: Window, reply: Fields) -> Response {
    if reply.0.fields().len() == 0 {
        return StatusCode::NO_CONTENT.into_response();
    }
    let mut json = Vec::with_capacity(3 * reply.1.len());
    let written = match &operation.answer {
        Some(field) => reply.part(field, &mut serde_json::Serializer::new(&mut json)),
        None => serde_json::to_writer(&mut json, &reply),
    };
    if written.is_err() {
        return Problem::failed("the answer cannot be written").into_response();
    }
    let tag = operation.shows_one().then(|| condition::tag(&json));
    let mut response = ([(CONTENT_TYPE, "application/json")], json).into_response();
    let headers = response.headers_mut();
    headers.extend(tag.and_then(|tag| tag.try_into().ok()).map(|tag| (ETAG, tag)));
    if let (Some(_), Some(total)) = (&operation.answer, reply.get("total").as_u64()) {
        headers.insert(TOTAL_COUNT, total.into());
        headers.extend(window.links(uri, total).map(|links| (LINK, links)));
    }
    if let Some(at) = &operation.creates {
        headers.extend(location(at, uri, &reply).map(|at| (LOCATION, at)));
        *response.status_mut() = StatusCode::CREATED;
    }
    response
}

/// The address of a new record. It has the id of the record, or its name if it has no id.
fn location(shown_at: &str, created_at: &Uri, record: &Fields) -> Option<HeaderValue> {
    let (list, field) = shown_at.rsplit_once('/')?;
    let key = match (record.get("id"), record.get("name")) {
        (Json::Number(id), _) if field == "{id}" => id.to_string(),
        (Json::Number(id), _) => format!("id:{id}"),
        (Json::Null, text) | (text, _) => {
            form_urlencoded::byte_serialize(text.as_str()?.as_bytes()).collect::<String>().replace('+', "%20")
        }
    };
    format!("{}/{key}", if list.contains('{') { created_at.path() } else { list }).try_into().ok()
}

/// Encodes and decodes messages by their descriptors. This one is for the reply.
struct Dynamic(MessageDescriptor);

impl Codec for Dynamic {
    type Encode = DynamicMessage;
    type Decode = Fields;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self(self.0.clone())
    }

    fn decoder(&mut self) -> Self {
        Self(self.0.clone())
    }
}

impl Encoder for Dynamic {
    type Item = DynamicMessage;
    type Error = Status;

    fn encode(&mut self, message: DynamicMessage, to: &mut EncodeBuf<'_>) -> Result<(), Status> {
        prost::Message::encode(&message, to).map_err(|error| Status::internal(error.to_string()))
    }
}

impl Decoder for Dynamic {
    type Item = Fields;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<Fields>, Status> {
        Ok(Some(Fields(self.0.clone(), from.copy_to_bytes(from.remaining()))))
    }
}
