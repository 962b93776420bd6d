//! Prometheus metrics and OpenTelemetry traces.

pub mod facts;
pub mod fleet;
pub mod grpc;
pub mod metrics;
#[cfg(test)]
mod tests;
pub mod traces;
