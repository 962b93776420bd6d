//! Conversions between protobuf messages and domain types. All of the server's conversions live
//! here.

pub mod certificates;
pub mod cluster;
pub mod condition;
pub mod etcd;
pub mod event;
pub mod instruction;
pub mod job;
pub mod lock;
pub mod maintenance;
pub mod node;
pub mod report;
pub mod server;
pub mod snapshot;
pub mod statement;
pub mod time;
pub mod token;
