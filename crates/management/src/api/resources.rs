//! `/api/resource-limits`: at how much memory and free disk the node that is asked blocks publishers. RabbitMQ sets
//! these limits only by its command line.

use axum::extract::State;
use replication::{Amount, ResourceLimits};
use serde::Deserialize;
use serde_json::{Value, json};

use super::body::Json;
use crate::{
    app::App,
    outcome::{Failure, Outcome, found, no_content},
    route_table::{
        Access::{Administrator, Monitoring},
        Routes,
    },
};

/// The limits to set: of memory, of disk, or both.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Body {
    memory_high_watermark: Option<f64>,
    memory_high_watermark_bytes: Option<u64>,
    disk_free_limit_of_memory: Option<f64>,
    disk_free_limit_bytes: Option<u64>,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Nodes")
        .at("/resource-limits")
        .get(Monitoring, "Shows the memory and free disk limits at which the node blocks publishers", show)
        .put(Administrator, "Sets the memory and free disk limits until the node restarts", put)
}

pub(crate) async fn show(State(app): State<App>) -> Outcome {
    let process = app.view.process();
    found(
        &json!({"node": app.view.cluster().node, "mem_limit": process.memory_limit, "disk_free_limit": process.disk_free_limit}),
    )
}

pub(crate) async fn put(State(app): State<App>, Json(body): Json<Value>) -> Outcome {
    let body: Body = serde_json::from_value(body).map_err(|why| Failure::bad_request(why.to_string()))?;
    let limits = limits(&body).map_err(Failure::bad_request)?;
    app.view.set_resource_limits(limits);
    no_content()
}

fn limits(body: &Body) -> Result<ResourceLimits, &'static str> {
    let memory = match (body.memory_high_watermark, body.memory_high_watermark_bytes) {
        (Some(part), None) if (0.0..=1.0).contains(&part) => Some(Amount::OfMemory(part)),
        (Some(_), None) => return Err("memory_high_watermark has to be a fraction from 0 to 1"),
        (None, bytes) => bytes.map(Amount::Bytes),
        (Some(_), Some(_)) => return Err("set the memory limit either as a fraction or in bytes, not both"),
    };
    let disk_free = match (body.disk_free_limit_of_memory, body.disk_free_limit_bytes) {
        (Some(times), None) if times >= 0.0 && times.is_finite() => Some(Amount::OfMemory(times)),
        (Some(_), None) => return Err("disk_free_limit_of_memory must not be negative"),
        (None, bytes) => bytes.map(Amount::Bytes),
        (Some(_), Some(_)) => return Err("set the free disk limit either relative to memory or in bytes, not both"),
    };
    if memory.is_none() && disk_free.is_none() {
        return Err("the request sets neither a memory limit nor a disk limit");
    }
    Ok(ResourceLimits { memory, disk_free })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<ResourceLimits, String> {
        let body: Body = serde_json::from_str(text).map_err(|why| why.to_string())?;
        limits(&body).map_err(str::to_owned)
    }

    #[test]
    fn memory_and_disk_are_limited_by_parts_or_bytes() {
        let part = ResourceLimits { memory: Some(Amount::OfMemory(0.4)), disk_free: None };
        assert_eq!(read(r#"{"memory_high_watermark": 0.4}"#), Ok(part));
        let bytes = ResourceLimits { memory: Some(Amount::Bytes(7)), disk_free: Some(Amount::Bytes(8)) };
        assert_eq!(read(r#"{"memory_high_watermark_bytes": 7, "disk_free_limit_bytes": 8}"#), Ok(bytes));
        let times = ResourceLimits { memory: None, disk_free: Some(Amount::OfMemory(1.5)) };
        assert_eq!(read(r#"{"disk_free_limit_of_memory": 1.5}"#), Ok(times));
        for wrong in [
            "{}",
            r#"{"memory_high_watermark": 1.1}"#,
            r#"{"memory_high_watermark": -0.1}"#,
            r#"{"memory_high_watermark": 0.4, "memory_high_watermark_bytes": 7}"#,
            r#"{"disk_free_limit_of_memory": -1}"#,
            r#"{"disk_free_limit_bytes": -1}"#,
            r#"{"memory": 1}"#,
        ] {
            read(wrong).unwrap_err();
        }
    }
}
