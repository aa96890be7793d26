//! `/api/upgrade`: the cluster's data format, the versions of its nodes, and the hold. RabbitMQ has no such routes.

use api_documents::{NodeVersion, Upgrade};
use axum::extract::State;
use capabilities::{DataFormat, Level};
use replication::MemberVersion;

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
        waiting: app.view.unserved_format().or_else(|| status.obstacle()),
        nodes: status.members.into_iter().map(node_version).collect(),
    })
}

fn node_version(member: MemberVersion) -> NodeVersion {
    // The formats of a later version are not known here.
    let level = member.level.filter(|level| Level::OWN.includes(*level));
    NodeVersion {
        running: member.is_up,
        version: member.release,
        latest_data_format: level.map(|level| level.format().number()),
        holds_upgrade: member.holds_upgrade,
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
