//! Tests of the exported metrics.

mod grpc_metrics;
mod recorded_metrics;
