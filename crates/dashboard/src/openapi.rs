//! The OpenAPI document, generated from the table of routes.

use schemars::SchemaGenerator;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

use crate::problem::Problem;
use crate::route::{Content, Envelope, Route};

const DESCRIPTION: &str = "Reads a BigFleet fleet and changes nothing. Unknown numbers are null, and arrays are never null. \
                           Money is in dollars at the providers' declared prices. Every path is also served under /api.";

/// The OpenAPI 3.1 document of the API, as indented JSON.
pub(crate) fn document(routes: &[Route]) -> String {
    let settings = || {
        SchemaSettings::draft2020_12()
            .with(|settings| settings.definitions_path = "/components/schemas".into())
    };
    let (mut requests, mut responses) =
        (settings().for_deserialize().into_generator(), settings().for_serialize().into_generator());
    let paths: Map<String, Value> = routes
        .iter()
        .map(|route| (route.path.to_owned(), operation(route, &mut requests, &mut responses)))
        .collect();
    let mut schemas = requests.take_definitions(true);
    schemas.extend(responses.take_definitions(true));
    let mut document = json!({
        "openapi": "3.1.0",
        "info": { "title": "BigFleet dashboard", "version": "v1", "description": DESCRIPTION },
        "servers": [{ "url": "/api/v1" }],
        "security": [{}, { "token": [] }],
        "paths": paths,
        "components": { "schemas": schemas, "securitySchemes": { "token": { "type": "http", "scheme": "bearer" } } },
    });
    document.sort_all_objects();
    format!("{document:#}\n")
}

fn operation(route: &Route, requests: &mut SchemaGenerator, responses: &mut SchemaGenerator) -> Value {
    let of_json = |schema: Value| json!({ "application/json": { "schema": schema } });
    let (status, content) = match route.content {
        Content::Json(describe) => {
            ("200", of_json(json!({ "allOf": [describe(responses), responses.subschema_for::<Envelope>()] })))
        }
        Content::Other(media_type) => ("200", json!({ media_type: {} })),
        Content::Nothing => ("204", json!({})),
    };
    let problem = of_json(responses.subschema_for::<Problem>().into());
    let mut operation = json!({
        "summary": route.summary,
        "parameters": parameters(route, requests),
        "responses": {
            status: { "description": "Success", "content": content },
            "default": { "description": "An error", "content": problem },
        },
    });
    let Some(body) = route.body else { return json!({ "get": operation }) };
    operation["requestBody"] = json!({ "required": true, "content": of_json(body(requests).into()) });
    json!({ "post": operation })
}

fn parameters(route: &Route, requests: &mut SchemaGenerator) -> Vec<Value> {
    let object = Value::from((route.parameters)(requests));
    let parameter = |(name, schema): (&String, &Value)| {
        let place = if route.path.contains(&format!("{{{name}}}")) { "path" } else { "query" };
        let is_required =
            object["required"].as_array().is_some_and(|names| names.iter().any(|known| known == name));
        json!({ "name": name, "in": place, "required": is_required, "schema": schema })
    };
    let mut parameters = Vec::from_iter(object["properties"].as_object().into_iter().flatten());
    parameters.sort_by_key(|(name, _)| *name);
    parameters.into_iter().map(parameter).collect()
}

#[cfg(test)]
mod tests {
    /// The pages' types are generated from the file.
    #[test]
    fn the_committed_document_is_current() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/openapi.json");
        let document = super::document(&crate::api::routes());
        if std::env::var_os("UPDATE_OPENAPI").is_some() {
            std::fs::write(path, &document).unwrap();
        }
        let is_current = std::fs::read_to_string(path).unwrap() == document;
        assert!(
            is_current,
            "openapi.json is out of date; run this test with UPDATE_OPENAPI=1, then `cargo xtask dashboard --build`"
        );
    }
}
