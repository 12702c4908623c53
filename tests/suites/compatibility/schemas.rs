//! The OpenAPI document, and the schemas of the product protocol.

use serde_json::{Value, json};
use testkit::pins::{Facts, assert_breaks, assert_grows, check};

/// These limit what a request may contain.
const LIMITS: [&str; 7] = ["minimum", "maximum", "minLength", "maxLength", "minItems", "maxItems", "pattern"];
/// These say what a value is.
const MEANINGS: [&str; 6] = ["type", "format", "$ref", "const", "default", "contentEncoding"];

/// In a request, a required member is a demand. In an answer, it is a promise.
#[derive(Clone, Copy, PartialEq)]
enum Side {
    Request,
    Answer,
}

fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn schema(at: &str, of: &Value, side: Side, facts: &mut Facts) {
    let with = |words: &'static [&str]| words.iter().filter_map(|word| Some(format!("{word} {}", of.get(word)?)));
    let required = items(&of["required"]).map(Value::to_string);
    let meaning: Vec<_> = with(&MEANINGS).collect();
    facts.insert(format!("{at}: {}", meaning.join(", ")).trim_end().to_owned());
    facts.extend(items(&of["enum"]).map(|word| format!("{at}: word {word}")));
    if side == Side::Request {
        let demands: Vec<_> = required.chain(with(&LIMITS)).map(|demand| format!("{at} needs {demand}")).collect();
        facts.extend(demands.into_iter().chain([at.to_owned()]));
    } else {
        facts.extend(required.map(|name| format!("{at}: always has {name}")));
    }
    members(&of["properties"]).for_each(|(name, inner)| schema(&format!("{at}.{name}"), inner, side, facts));
    for inner in ["items", "additionalProperties"].map(|word| &of[word]).into_iter().filter(|inner| inner.is_object()) {
        schema(&format!("{at}[]"), inner, side, facts);
    }
    // An alternative has another path, so a value that can now be null breaks its pin.
    for inner in ["anyOf", "oneOf", "allOf"].iter().flat_map(|word| items(&of[word])) {
        schema(&format!("{at}?"), inner, side, facts);
    }
}

fn operation(call: &str, of: &Value, facts: &mut Facts) {
    facts.extend([call.to_owned(), format!("{call}: id {}", of["operationId"])]);
    facts.extend(items(&of["security"]).flat_map(members).map(|(scheme, _)| format!("{call} needs {scheme}")));
    for parameter in items(&of["parameters"]) {
        let name = format!("{} {}", parameter["in"].as_str().unwrap(), parameter["name"].as_str().unwrap());
        schema(&format!("{call} {name}"), &parameter["schema"], Side::Request, facts);
        facts.extend((parameter["required"] == true).then(|| format!("{call} needs {name}")));
    }
    facts.extend((of["requestBody"]["required"] == true).then(|| format!("{call} needs a body")));
    for (kind, content) in members(&of["requestBody"]["content"]) {
        schema(&format!("{call} {kind} body"), &content["schema"], Side::Request, facts);
    }
    // All calls have the same errors, whose schema is `Problem`.
    for (status, answer) in members(&of["responses"]).filter(|(status, _)| status.as_str() < "400") {
        facts.insert(format!("{call} {status}"));
        facts.extend(members(&answer["headers"]).map(|(name, _)| format!("{call} {status}: header {name}")));
        for (kind, content) in members(&answer["content"]) {
            schema(&format!("{call} {status} {kind}"), &content["schema"], Side::Answer, facts);
        }
    }
}

pub fn openapi(document: &Value) -> Facts {
    let mut facts = Facts::new();
    for (path, calls) in members(&document["paths"]) {
        members(calls).for_each(|(verb, of)| operation(&format!("{} {path}", verb.to_uppercase()), of, &mut facts));
    }
    members(&document["components"]["schemas"]).for_each(|(name, of)| schema(name, of, Side::Answer, &mut facts));
    facts
}

/// Changes the document of a running node in each way that must be noticed.
pub fn assert_sharp(document: &Value) {
    let before = openapi(document);
    let after = |place: &str, change: &dyn Fn(&mut Value)| {
        let mut document = document.clone();
        change(document.pointer_mut(place).unwrap_or_else(|| panic!("{place}")));
        openapi(&document)
    };
    let body = "/paths/~1api~1v1~1accounts/post/requestBody/content/application~1json/schema";
    assert_grows(&before, &after(body, &|body| body["properties"]["new"] = json!({"type": "string"})));
    assert_breaks(&before, &after(body, &|body| body["required"] = json!(["new"])), "needs \"new\"");
    assert_breaks(
        &before,
        &after("/paths", &|paths| paths["/api/v1/accounts"] = json!({})),
        "gone: GET /api/v1/accounts",
    );
    let account = "/components/schemas/Account";
    assert_breaks(&before, &after(account, &|of| of["properties"]["id"]["type"] = json!("string")), "Account.id");
    assert_breaks(&before, &after(account, &|of| of["required"] = json!([])), "always has");
}

#[test]
fn the_product_protocol_only_grows() {
    let mut today = Facts::new();
    for file in std::fs::read_dir("proto/product").unwrap().map(|entry| entry.unwrap().path()) {
        let name = file.file_name().unwrap().to_str().unwrap().trim_end_matches(".schema.json");
        let side = if name.contains("request") { Side::Request } else { Side::Answer };
        schema(name, &serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap(), side, &mut today);
    }
    // A further alternative to `token` and `certificate` demands nothing of a request that has one of those.
    assert!(today.remove(r#"register.request? needs "run_of""#));
    check("product-protocol.txt", &today);
}
