//! The wire protocol reference, from the descriptors and comments that the build compiles.

use prost::Message as _;
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, FileDescriptorSet,
    ServiceDescriptorProto,
};

use super::markdown::{code, escape, paragraph, table};

const INTRODUCTION: &str = "# Wire protocol

The gRPC services and messages of the package `bigfleet.v1alpha1`. The sources are in `crates/proto/proto`.

";

// Field numbers in descriptor.proto, of which the path to a comment is made.
const FILE_MESSAGE: i32 = 4;
const FILE_ENUM: i32 = 5;
const FILE_SERVICE: i32 = 6;
const FILE_SYNTAX: i32 = 12;
const MESSAGE_NESTED: i32 = 3;
const MESSAGE_ENUM: i32 = 4;
/// A message's field, an enum's value or a service's method.
const MEMBER: i32 = 2;

/// A declaration's position in its file.
#[derive(Clone)]
struct Location<'a> {
    file: &'a FileDescriptorProto,
    path: Vec<i32>,
}

impl Location<'_> {
    fn child(&self, kind: i32, index: i32) -> Self {
        Self { file: self.file, path: [&self.path[..], &[kind, index]].concat() }
    }

    fn comment(&self) -> String {
        let locations = &self.file.source_code_info.as_ref().expect("the build keeps comments").location;
        let found = locations.iter().find(|location| location.path == self.path);
        found.map(|at| format!("{} {}", at.leading_comments(), at.trailing_comments())).unwrap_or_default()
    }
}

pub(super) fn page() -> String {
    let mut files = FileDescriptorSet::decode(bigfleet_proto::FILE_DESCRIPTOR_SET).unwrap().file;
    files.retain(|file| file.package() == "bigfleet.v1alpha1");
    files.sort_by(|a, b| a.name.cmp(&b.name));
    let mut page = INTRODUCTION.to_owned();
    for file in &files {
        page += &format!("## {}\n\n", file.name().rsplit('/').next().unwrap());
        page += &paragraph(&Location { file, path: vec![FILE_SYNTAX] }.comment());
        let root = Location { file, path: Vec::new() };
        for (index, service) in (0..).zip(&file.service) {
            page += &service_section(service, &root.child(FILE_SERVICE, index));
        }
        for (index, message) in (0..).zip(&file.message_type) {
            page += &message_section("", message, &root.child(FILE_MESSAGE, index));
        }
        for (index, values) in (0..).zip(&file.enum_type) {
            page += &enum_section("", values, &root.child(FILE_ENUM, index));
        }
    }
    page
}

fn service_section(service: &ServiceDescriptorProto, at: &Location) -> String {
    let stream = |streams: bool| if streams { "stream of " } else { "" };
    let rows: Vec<_> = (0..)
        .zip(&service.method)
        .map(|(index, method)| {
            [
                code(method.name()),
                format!("{}{}", stream(method.client_streaming()), type_link(method.input_type())),
                format!("{}{}", stream(method.server_streaming()), type_link(method.output_type())),
                escape(&at.child(MEMBER, index).comment()),
            ]
        })
        .collect();
    let methods = table(["Method", "Request", "Response", "Meaning"], &rows);
    format!("### Service {}\n\n{}{methods}", service.name(), paragraph(&at.comment()))
}

fn message_section(parent: &str, message: &DescriptorProto, at: &Location) -> String {
    let name = format!("{parent}{}", message.name());
    let rows: Vec<_> = (0..)
        .zip(&message.field)
        .map(|(index, field)| {
            let comment = escape(&at.child(MEMBER, index).comment());
            [code(field.name()), field.number().to_string(), field_type(message, field), comment]
        })
        .collect();
    let fields = table(["Field", "Number", "Type", "Meaning"], &rows);
    let fields = if rows.is_empty() { "No fields.\n\n" } else { &fields };
    let mut section = format!("### {name}\n\n{}{fields}", paragraph(&at.comment()));
    let parent = format!("{name}.");
    for (index, nested) in (0..).zip(&message.nested_type).filter(|(_, nested)| !is_map_entry(nested)) {
        section += &message_section(&parent, nested, &at.child(MESSAGE_NESTED, index));
    }
    for (index, values) in (0..).zip(&message.enum_type) {
        section += &enum_section(&parent, values, &at.child(MESSAGE_ENUM, index));
    }
    section
}

fn enum_section(parent: &str, values: &EnumDescriptorProto, at: &Location) -> String {
    let rows: Vec<_> = (0..)
        .zip(&values.value)
        .map(|(index, value)| {
            [code(value.name()), value.number().to_string(), escape(&at.child(MEMBER, index).comment())]
        })
        .collect();
    let rows = table(["Value", "Number", "Meaning"], &rows);
    format!("### {parent}{}\n\n{}{rows}", values.name(), paragraph(&at.comment()))
}

fn is_map_entry(message: &DescriptorProto) -> bool {
    message.options.as_ref().is_some_and(|options| options.map_entry())
}

fn field_type(message: &DescriptorProto, field: &FieldDescriptorProto) -> String {
    let last_name = field.type_name().rsplit('.').next();
    let entry =
        message.nested_type.iter().find(|nested| is_map_entry(nested) && last_name == Some(nested.name()));
    let base = base_type(field);
    match (entry, field.oneof_index) {
        (Some(entry), _) => {
            format!("map of {} to {}", base_type(&entry.field[0]), base_type(&entry.field[1]))
        }
        _ if field.label() == Label::Repeated => format!("repeated {base}"),
        _ if field.proto3_optional() => format!("optional {base}"),
        (_, Some(index)) => {
            format!("{base}, in oneof `{}`", message.oneof_decl[usize::try_from(index).unwrap()].name())
        }
        _ => base,
    }
}

fn base_type(field: &FieldDescriptorProto) -> String {
    match field.r#type() {
        Type::Message | Type::Enum => type_link(field.type_name()),
        scalar => scalar.as_str_name().trim_start_matches("TYPE_").to_lowercase(),
    }
}

fn type_link(full_name: &str) -> String {
    match full_name.strip_prefix(".bigfleet.v1alpha1.") {
        Some(name) => format!("[{name}](#{})", name.replace('.', "").to_lowercase()),
        None => code(full_name.trim_start_matches('.')),
    }
}
