//! `/api/definitions`

use axum::{
    extract::{ConnectInfo, FromRequest, Multipart, Path, Query, Request, State, multipart::MultipartError},
    http::{HeaderMap, HeaderValue, StatusCode, header},
};
use bytes::Bytes;
use metadata::Machine;
use serde::Deserialize;
use serde_json::{Value, json};
use types::ShortStr;

use super::{
    audit::with_detail,
    body::{is_json, media_type, not_received, receive},
    caller::Caller,
    vhosts::{check_exists, grant},
    warnings::with_warnings,
};
use crate::{
    app::App,
    body_limits::DEFINITIONS_BYTES_MAX,
    definitions::{self, ImportError, link_mode::LinkMode},
    listener::Peer,
    outcome::{Failure, Outcome, document as document_of, json_text, no_content, short},
    route_table::{Access::Administrator, Routes},
};

/// Most parts of a form that is looked through for the document.
const PARTS_MAX: usize = 16;

/// How an export is wanted.
#[derive(Debug, Deserialize)]
pub(crate) struct ExportOptions {
    /// The name under which a browser is to save it.
    download: Option<String>,
}

/// How an import is wanted.
#[derive(Debug, Deserialize)]
pub(crate) struct ImportOptions {
    #[serde(default)]
    links: LinkMode,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    let all = |routes: Routes, path| {
        routes
            .at(path)
            .get(Administrator, "Exports all definitions; `?download=NAME` returns them as a file", export_all)
            .post(
                Administrator,
                "Imports Quorate or RabbitMQ definitions, as JSON or in the form field `file`; `?links=stopped` or `started` sets the state of their shovels and upstreams",
                import_all,
            )
.destructive(&[])
    };
    let routes = all(Routes::new("Definitions"), "/definitions")
        .at("/definitions/{vhost}")
        .get(Administrator, "Exports the definitions of a virtual host", export_vhost)
        .post(Administrator, "Imports definitions into a virtual host", import_vhost)
        .destructive(&[])
        .at("/definitions-check")
        .post(Administrator, "Lists what an import would refuse and warn about, and changes nothing", check);
    all(routes, "/all-configuration").with_bodies_of(DEFINITIONS_BYTES_MAX)
}

pub(crate) async fn export_all(State(app): State<App>, Query(wanted): Query<ExportOptions>) -> Outcome {
    as_file(export(&app, None), &wanted)
}

pub(crate) async fn export_vhost(
    State(app): State<App>,
    Path(vhost): Path<String>,
    Query(wanted): Query<ExportOptions>,
) -> Outcome {
    if app.broker.read_metadata().vhost(vhost.as_bytes()).is_none() {
        return Err(Failure::bad_request("vhost_not_found"));
    }
    as_file(export(&app, Some(&vhost)), &wanted)
}

fn export(app: &App, only: Option<&str>) -> Outcome {
    let product = app.view.product();
    let default = app.broker.config().default_queue_type;
    let machine = app.broker.read_metadata();
    let mut document = definitions::export(&machine, only, (&product.name, &product.version), default);
    let name = machine.global_parameter(Machine::CLUSTER_NAME.as_bytes());
    let cluster = name.map_or_else(|| Value::String(product.cluster.clone()), definitions::parameters::parsed);
    document.put(
        "explanation",
        json!(match only {
            Some(vhost) => format!("Definitions of virtual host '{vhost}'"),
            None => format!("Definitions of cluster '{}'", cluster.as_str().unwrap_or_default()),
        }),
    );
    // Scripts and tools compare it with the versions of RabbitMQ.
    document.put("rabbit_version", json!(app.statistics.rabbitmq_version()));
    document.put("rabbitmq_version", json!(app.statistics.rabbitmq_version()));
    if only.is_none() {
        document.put("original_cluster_name", cluster);
    }
    let warnings = definitions::refused_by_rabbitmq(&machine, only);
    drop(machine);
    with_warnings(Ok(json_text(StatusCode::OK, document.into_bytes().into())), &warnings)
}

/// Lets a browser save the answer as a file, if that is wanted.
fn as_file(outcome: Outcome, wanted: &ExportOptions) -> Outcome {
    let Some(name) = &wanted.download else { return outcome };
    let mut response = outcome?;
    // Other characters would need quoting, which browsers read in different ways.
    let is_plain = |one: char| one.is_ascii_graphic() && !matches!(one, '"' | '\\' | '/' | '%');
    let name: String = name.chars().take(255).map(|one| if is_plain(one) || one == ' ' { one } else { '_' }).collect();
    if let Ok(value) = HeaderValue::from_str(&format!("attachment; filename=\"{name}\"")) {
        response.headers_mut().insert(header::CONTENT_DISPOSITION, value);
    }
    Ok(response)
}

pub(crate) async fn import_all(
    State(app): State<App>,
    caller: Caller,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Query(wanted): Query<ImportOptions>,
    request: Request,
) -> Outcome {
    peer.extend();
    let document = sent(request, &app).await?;
    import(&app, &caller, &document, None, wanted.links).await
}

pub(crate) async fn import_vhost(
    State(app): State<App>,
    caller: Caller,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Path(vhost): Path<String>,
    Query(wanted): Query<ImportOptions>,
    request: Request,
) -> Outcome {
    check_exists(&app, &vhost)?;
    peer.extend();
    let document = sent(request, &app).await?;
    let vhost = short("the vhost's name", &vhost)?;
    import(&app, &caller, &document, Some(&vhost), wanted.links).await
}

async fn check(State(app): State<App>, ConnectInfo(peer): ConnectInfo<Peer>, request: Request) -> Outcome {
    peer.extend();
    let document = sent(request, &app).await?;
    let document = definitions::to_utf8(&document).map_err(unreadable)?;
    let found = definitions::preview(&app.broker, definitions::read_text(&document).map_err(unreadable)?).await;
    let found = found.map_err(|error| Failure::bad_request(error.to_string()))?;
    let answer = json!({"refused": found.refused, "refused_count": found.refused_count(), "warnings": found.warnings});
    Ok(document_of(StatusCode::OK, &answer))
}

fn unreadable(why: String) -> Failure {
    Failure::bad_request(format!("definitions: {why}"))
}

/// Returns the document of a request: its body, or the field `file` of a form.
async fn sent(request: Request, app: &App) -> Result<Bytes, Failure> {
    match Kind::of(request.headers())? {
        Kind::Json => receive(request).await,
        Kind::Form => {
            let form = Multipart::from_request(request, app).await;
            let mut form = form.map_err(|error| Failure::bad_request(error.body_text()))?;
            for _ in 0..PARTS_MAX {
                let Some(field) = form.next_field().await.map_err(|error| form_failure(&error))? else { break };
                if field.name() == Some("file") {
                    return field.bytes().await.map_err(|error| form_failure(&error));
                }
            }
            Err(Failure::bad_request("the form has no field 'file'"))
        }
    }
}

fn form_failure(error: &MultipartError) -> Failure {
    match error.status() {
        StatusCode::PAYLOAD_TOO_LARGE => Failure::too_large(DEFINITIONS_BYTES_MAX),
        _ => not_received(),
    }
}

/// How a document is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Json,
    Form,
}

impl Kind {
    /// Returns how the request's document is sent.
    fn of(headers: &HeaderMap) -> Result<Self, Failure> {
        let kind = media_type(headers);
        if is_json(&kind) {
            return Ok(Kind::Json);
        }
        if kind != "multipart/form-data" {
            let why = "send definitions with the header 'content-type: application/json', or as a multipart form";
            return Err(Failure::unsupported_media_type(why));
        }
        Ok(Kind::Form)
    }
}

/// Imports the document. The answer lists the refused items.
async fn import(app: &App, caller: &Caller, document: &Bytes, vhost: Option<&ShortStr>, links: LinkMode) -> Outcome {
    let document = definitions::to_utf8(document).map_err(unreadable)?;
    let document = definitions::read_text(&document).map_err(unreadable)?;
    let imported = definitions::import_text(&app.broker, document, vhost, links).await;
    let imported = imported.map_err(|error| match error {
        ImportError::Refused(why) => Failure::bad_request(why),
        ImportError::Unavailable(why) => Failure::unavailable(why),
    })?;
    imported.log("http");
    grant(app, caller, &imported.new_vhosts).await?;
    let detail = format!("{} items, {} refused", imported.items, imported.refused_count());
    let Err(error) = imported.whole() else {
        return with_detail(with_warnings(no_content(), &imported.warnings), detail);
    };
    let (refused, warnings) = (&imported.refused, &imported.warnings);
    let answer = json!({
        "error": "bad_request", "reason": error.to_string(), "imported": imported.items, "refused": refused, "warnings": warnings,
        "refused_count": imported.refused_count(),
    });
    with_detail(Ok(document_of(StatusCode::BAD_REQUEST, &answer)), detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_are_json_or_forms() {
        let kind = |kind: &'static str| {
            let headers = [(header::CONTENT_TYPE, HeaderValue::from_static(kind))].into_iter().collect();
            Kind::of(&headers).map_err(|failure| failure.status)
        };
        assert_eq!(kind("application/json; charset=utf-8"), Ok(Kind::Json));
        assert_eq!(kind("multipart/form-data; boundary=x"), Ok(Kind::Form));
        assert_eq!(kind("text/plain"), Err(StatusCode::UNSUPPORTED_MEDIA_TYPE));
    }

    #[test]
    fn a_file_is_named_without_what_could_mislead() {
        let wanted = ExportOptions { download: Some("a b\"/..\r\nx: ü.json".to_owned()) };
        let response = as_file(no_content(), &wanted).unwrap();
        assert_eq!(response.headers()[header::CONTENT_DISPOSITION], "attachment; filename=\"a b__..__x: _.json\"");
    }
}
