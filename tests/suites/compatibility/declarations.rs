//! The gRPC messages and calls, and the C header.

use prost_reflect::DescriptorPool;
use testkit::pins::{Facts, assert_breaks, assert_grows, changed, check};

fn descriptors(pool: &DescriptorPool) -> Facts {
    let mut facts = Facts::new();
    let ours = |name: &str| name.starts_with("licraft.");
    for message in pool.all_messages().filter(|message| ours(message.full_name())) {
        let name = message.full_name();
        facts.insert(name.to_owned());
        for field in message.fields() {
            let form = match field.containing_oneof() {
                Some(oneof) if oneof.is_synthetic() => "optional ".to_owned(),
                Some(oneof) => format!("oneof {} ", oneof.name()),
                None if field.is_list() => "repeated ".to_owned(),
                None => String::new(),
            };
            facts.insert(format!("{name}: {form}{:?} {} = {}", field.kind(), field.json_name(), field.number()));
            if proto::is_required(&field) {
                facts.insert(format!("{name} needs {}", field.json_name()));
            }
        }
    }
    for of in pool.all_enums().filter(|of| ours(of.full_name())) {
        facts.extend(of.values().map(|value| format!("{}: {} = {}", of.full_name(), value.name(), value.number())));
    }
    for method in pool.services().flat_map(|service| service.methods().collect::<Vec<_>>()) {
        let stream = |is| if is { "stream " } else { "" };
        let input = format!("{}{}", stream(method.is_client_streaming()), method.input().name());
        let output = format!("{}{}", stream(method.is_server_streaming()), method.output().name());
        facts.insert(format!("{}({input}) returns ({output})", method.full_name()));
    }
    facts
}

/// The statements of a file in the style of C, each with the heads of the blocks around it.
fn statements(text: &str) -> Vec<(String, String)> {
    let code: Vec<_> = text.lines().flat_map(|line| line.split("//").next().unwrap().split_whitespace()).collect();
    let (mut found, mut blocks) = (Vec::new(), Vec::new());
    for part in code.join(" ").split_inclusive([';', '{', '}']) {
        let (statement, end) = part.split_at(part.len() - 1);
        match (statement.trim().to_owned(), end) {
            (head, "{") => blocks.push(head),
            (statement, _) if statement.is_empty() => {}
            (statement, _) => found.push((blocks.join(" "), statement)),
        }
        if end == "}" {
            blocks.pop();
        }
    }
    found
}

/// The program has no descriptors of the calls between nodes.
fn raft(text: &str) -> Facts {
    statements(text).iter().map(|(block, statement)| format!("raft.proto {block}: {statement}")).collect()
}

#[test]
fn grpc_only_grows() {
    let mut today = descriptors(&proto::POOL);
    today.extend(raft(&std::fs::read_to_string("proto/raft.proto").unwrap()));
    check("grpc.txt", &today);
}

#[test]
fn a_changed_message_is_noticed() {
    use prost_reflect::prost_types::{FieldDescriptorProto, field_descriptor_proto::Type};
    let before = descriptors(&proto::POOL);
    let after = |change: fn(&mut Vec<FieldDescriptorProto>)| {
        let mut files: Vec<_> = proto::POOL.file_descriptor_protos().cloned().collect();
        let mut messages = files.iter_mut().flat_map(|file| &mut file.message_type);
        change(&mut messages.find(|message| message.name() == "AccountRef").unwrap().field);
        let mut pool = DescriptorPool::new();
        pool.add_file_descriptor_protos(files).unwrap();
        descriptors(&pool)
    };
    let gone = "gone: licraft.admin.AccountRef: string account = 1";
    assert_breaks(&before, &after(Vec::clear), gone);
    assert_breaks(&before, &after(|fields| fields[0].number = Some(99)), gone);
    assert_breaks(&before, &after(|fields| fields[0].set_type(Type::Bytes)), gone);
    let grown = after(|fields| {
        let (name, json_name) = (Some("new".into()), Some("new".into()));
        fields.push(FieldDescriptorProto { name, json_name, number: Some(99), ..fields[0].clone() });
    });
    assert_grows(&before, &grown);
    let text = std::fs::read_to_string("proto/raft.proto").unwrap();
    assert_breaks(&raft(&text), &raft(&changed(&text, "uint64 term = 1", "uint64 term = 9")), "term = 1");
}

const HEADER: &str = "src/sdk/c/licraft.h";

fn header(text: &str) -> Facts {
    let (directives, code): (Vec<_>, Vec<_>) = text.lines().partition(|line| line.starts_with('#'));
    let mut facts: Facts = directives.into_iter().filter(|line| line.starts_with("#define")).map(Into::into).collect();
    let mut member = 0;
    for (block, statement) in statements(&code.join("\n")) {
        let block = block.trim_start_matches("extern \"C\"").trim();
        member = if block.is_empty() { 0 } else { member + 1 };
        if block.starts_with("enum") {
            facts.extend(statement.split_terminator(',').map(|value| format!("{block}: {}", value.trim())));
        } else if block.is_empty() {
            facts.insert(without_names(&statement));
        } else {
            // Products allocate all other structs, so their size is fixed.
            let grows = block.ends_with("licraft_action");
            facts.extend([block.to_owned(), format!("{block}: {member}. {statement}")]);
            facts.extend((!grows).then(|| format!("{block} needs room for member {member}")));
        }
    }
    facts
}

/// A declaration without the names of its parameters, which callers do not see.
fn without_names(statement: &str) -> String {
    let Some((function, parameters)) = statement.strip_suffix(')').and_then(|rest| rest.rsplit_once('(')) else {
        return statement.to_owned();
    };
    let types = parameters.split(", ").map(|one| one.rfind([' ', '*']).map_or(one, |end| one[..=end].trim()));
    format!("{function}({})", types.collect::<Vec<_>>().join(", "))
}

#[test]
fn the_c_header_only_grows() {
    check("sdk-c.txt", &header(&std::fs::read_to_string(HEADER).unwrap()));
}

#[test]
fn a_changed_c_header_is_noticed() {
    let text = std::fs::read_to_string(HEADER).unwrap();
    let (before, after) = (header(&text), |from, to| header(&changed(&text, from, to)));
    assert_breaks(&before, &after("uint32_t days", "uint64_t days"), "licraft_borrow");
    assert_breaks(&before, &after("LICRAFT_SAVE = 2", "LICRAFT_SAVE = 9"), "LICRAFT_SAVE = 2");
    assert_breaks(&before, &after("LICRAFT_NEW_KEY 2", "LICRAFT_NEW_KEY 4"), "LICRAFT_NEW_KEY 2");
    assert_breaks(&before, &after("const char *url;", "int new; const char *url;"), "3. const char *url");
    assert_breaks(&before, &after("} licraft_now;", "int new; } licraft_now;"), "needs room");
    assert_grows(&before, &after("} licraft_action;", "int new; } licraft_action; void licraft_new(void);"));
}
