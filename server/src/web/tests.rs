mod endpoints;
mod grpc_metrics;
mod recorded_metrics;
