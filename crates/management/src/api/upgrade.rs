//! `/api/upgrade`: the cluster's data format, the versions of its nodes, and the hold. RabbitMQ has no such routes.

use api_documents::{NodeVersion, Upgrade};
use axum::extract::State;
use capabilities::{DataFormat, Level};
use replication::{Hold, MemberVersion};

use super::disks::replication;
use crate::{
    app::App,
    outcome::{Outcome, found, no_content},
    route_table::{
        Access::{Administrator, Monitoring},
        Routes,
    },
};

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Features")
        .at("/upgrade")
        .get(Monitoring, "Shows the data format, the version of each node, and whether the upgrade is held", status)
        .at("/upgrade/hold")
        .put(
            Administrator,
            "Keeps the cluster at its data format during the next upgrade, so that it can be downgraded",
            hold,
        )
        .at("/upgrade/finish")
        .post(Administrator, "Releases the hold, and switches to the newest data format; this cannot be undone", finish)
}

async fn status(State(app): State<App>) -> Outcome {
    let status = replication(&app)?.upgrade_status();
    // A setting that has outlived its upgrade holds nothing yet.
    let state = if status.is_complete() && !status.has_stored_hold {
        "finished"
    } else if status.is_held() {
        "held"
    } else {
        "in_progress"
    };
    found(&Upgrade {
        data_format: status.format.number(),
        latest_data_format: DataFormat::LATEST.number(),
        state: state.to_owned(),
        hold: status.has_stored_hold,
        waiting: status.obstacle(),
        nodes: status.members.into_iter().map(|member| node_version(&app, member)).collect(),
    })
}

fn node_version(app: &App, member: MemberVersion) -> NodeVersion {
    // Older nodes have their version only in their statistics. Those come seconds late, so after a downgrade they are still
    // the ones of this version.
    let from_statistics = || {
        let version = app.statistics.document_of(member.node.0)?["quorate_version"].as_str()?.to_owned();
        (version != app.view.product().build_version).then_some(version)
    };
    // The formats of a later version are not known here.
    let level = member.level.filter(|level| Level::OWN.includes(*level));
    NodeVersion {
        running: member.is_up,
        version: member.release.or_else(from_statistics),
        latest_data_format: level.map(|level| level.format().number()),
        holds_upgrade: member.hold != Hold::None,
        name: member.name,
    }
}

async fn hold(State(app): State<App>) -> Outcome {
    replication(&app)?.hold_upgrade().await?;
    no_content()
}

async fn finish(State(app): State<App>) -> Outcome {
    replication(&app)?.finish_upgrade().await?;
    no_content()
}
