//! Messages that several features share.

use muster_model::{claim, names};

messages! {
    invalid_request_id(max) = "must be 1 to {max} characters, without control characters";
    at_least_one() = "must be at least 1";
    at_most(max) = "must be at most {max}";
    greater_than_zero() = "must be greater than zero";
    by_user() = "by a user";
    no_reason_given() = "no reason given";
    too_long(max) = "is longer than {max} bytes";
    and_more(count) = " and {count} more";
    must_not_be_empty() = "must not be empty";
    again() = " again";
    too_many_entries(max) = "must have at most {max} entries";
    exact_size(bytes) = "must be {bytes} bytes";
    minutes(minutes) = "{minutes} min";
    hours(hours) = "{hours} h";
    detail(subject, detail) = "{subject}: {detail}";
    concat(first, second) = "{first}{second}";
    then(first, next) = "{first}, then {next}";
    quote(own, text) = "{}", claim::quote(&own.to_string(), &text.to_string());
    invalid_value() = "is not valid";
    invalid_subdomain(name) = "{}", names::check_subdomain(&name.to_string()).err().unwrap_or_default();
}
