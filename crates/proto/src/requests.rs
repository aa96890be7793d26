//! The requests for administration that nodes send each other. `peer.proto` says how each is answered.

use crate::generated::peer as wire;
pub use crate::generated::peer::{
    ClientItem, ClientKind, ClientsRequest, CloseRequest, EventsRequest, EventsSince, LinkName, LoginCounts, Nothing,
    ProgressRequest, StatisticsRequest, StoredRequest, link_name::Kind as LinkKind, link_request::Kind as LinkRequest,
    management_request::Kind as ManagementRequest, request::Kind as PeerRequest,
};

impl From<LinkRequest> for PeerRequest {
    fn from(request: LinkRequest) -> Self {
        PeerRequest::Link(wire::LinkRequest { kind: Some(request) })
    }
}

impl From<ManagementRequest> for PeerRequest {
    fn from(request: ManagementRequest) -> Self {
        PeerRequest::Management(wire::ManagementRequest { kind: Some(request) })
    }
}
