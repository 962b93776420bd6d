//! The CEL expressions of gates on a cluster's objects (docs/clusters/protect-storage.md).
//!
//! The `cel` crate limits iterations and polls a deadline between them, but does not limit the cost of one operation.
//! An expression may therefore use only operations that build no string, list or map from an object, so that each is
//! linear in the object's size. That also keeps most of the library out of reach, which matters because a panic ends
//! the server.

use std::{
    collections::HashMap,
    sync::{Arc, LazyLock},
    thread,
    time::Instant,
};

use cel::{
    Context, Deadline, Env, ExecutionError, IdedExpr, RuntimeOptions,
    common::ast::{CallExpr, Expr, LiteralValue, operators},
};
use serde_json::Value;

/// The maximum length of an expression, in bytes.
const SOURCE_BYTES_MAX: usize = 512;
/// The maximum nesting of an expression. The parser and the interpreter both recurse.
const DEPTH_MAX: u16 = 12;
/// The stack of the parser's own thread. In an unoptimised build, its frames are too large for a default stack.
const PARSER_STACK_BYTES: usize = 32 * 1024 * 1024;
/// The maximum number of iterations of all macros for one object.
const ITERATIONS_MAX: u64 = 10_000;
/// The maximum size of the fields of one object that an expression names, as [`size_of_json`] counts it.
const OBJECT_BYTES_MAX: usize = 256 * 1024;
/// What each value adds to the size of an object, apart from its text.
const VALUE_BYTES: usize = 8;
/// The fields of an object that an expression can name.
const VARIABLES: [&str; 3] = ["metadata", "spec", "status"];
/// The functions and operators that an expression can call, apart from `+`.
const FUNCTIONS: [&str; 22] = [
    operators::CONDITIONAL,
    operators::LOGICAL_AND,
    operators::LOGICAL_OR,
    operators::LOGICAL_NOT,
    operators::NOT_STRICTLY_FALSE,
    operators::EQUALS,
    operators::NOT_EQUALS,
    operators::LESS,
    operators::LESS_EQUALS,
    operators::GREATER,
    operators::GREATER_EQUALS,
    operators::IN,
    operators::INDEX,
    operators::NEGATE,
    operators::SUBSTRACT,
    operators::MULTIPLY,
    operators::DIVIDE,
    operators::MODULO,
    "size",
    "contains",
    "startsWith",
    "endsWith",
];

static ENVIRONMENT: LazyLock<Arc<Env>> = LazyLock::new(|| {
    let mut environment = Env::stdlib().with_optional_support(false);
    environment.set_options(RuntimeOptions::default().with_max_iterations(ITERATIONS_MAX));
    Arc::new(environment)
});

/// An expression that is within the limits.
#[derive(Debug)]
pub struct GateExpression {
    source: String,
    tree: IdedExpr,
}

/// Why an object does not pass. No variant contains a value of the object, because every viewer sees the text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// The expression is false.
    #[error("does not satisfy the expression")]
    False,
    /// The object lacks a field that the expression reads.
    #[error("has no field {0}")]
    MissingField(String),
    /// The expression's value is not a boolean.
    #[error("gives the expression a value that is neither true nor false")]
    NotBoolean,
    /// The object is too large.
    #[error("is larger than {} KiB", OBJECT_BYTES_MAX / 1024)]
    TooLarge,
    /// The evaluation needs too many iterations, or has passed its deadline.
    #[error("takes too long to evaluate")]
    TooCostly,
    /// Another error of the evaluation.
    #[error("cannot be evaluated: check the types, indexes and divisors in the expression")]
    Invalid,
}

impl GateExpression {
    /// Parses and checks an expression.
    ///
    /// # Errors
    /// Returns a message if `source` is not CEL, exceeds a limit, or uses a name or a function that gates do not have.
    pub fn parse(source: &str) -> Result<Self, String> {
        if source.len() > SOURCE_BYTES_MAX {
            return Err(format!("is longer than {SOURCE_BYTES_MAX} bytes: split it into several gates"));
        } else if !source.bytes().all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace()) {
            return Err("must be ASCII: write other characters like \\u00e9".to_owned());
        }
        let tree = thread::scope(|scope| {
            let parsing =
                thread::Builder::new().stack_size(PARSER_STACK_BYTES).spawn_scoped(scope, || parse_tree(source));
            let parsing = parsing.map_err(|error| format!("cannot be parsed now: {error}"))?;
            parsing.join().unwrap_or_else(|_| Err("cannot be parsed".to_owned()))
        })?;
        check(&tree, &VARIABLES)?;
        Ok(Self { source: source.to_owned(), tree })
    }

    /// Evaluates the expression for `object`, a Kubernetes object. This blocks until shortly after `deadline` at most.
    ///
    /// # Errors
    /// Returns why the object does not pass, unless the expression is true.
    pub fn evaluate(&self, object: &Value, deadline: Instant) -> Result<(), Failure> {
        let references = self.tree.references();
        let named: Vec<&str> = VARIABLES.into_iter().filter(|name| references.has_variable(name)).collect();
        if named.iter().map(|name| size_of_json(&object[*name])).sum::<usize>() > OBJECT_BYTES_MAX {
            return Err(Failure::TooLarge);
        } else if Instant::now() >= deadline {
            return Err(Failure::TooCostly);
        }
        let deadline = Deadline::at(deadline);
        let mut context = Context::with_env(Arc::clone(&ENVIRONMENT));
        context.set_interrupt(&deadline);
        // A new object has no status, and `has(status.phase)` must then be false.
        let empty = Value::Object(serde_json::Map::new());
        for name in named {
            context.add_variable_from_value(name, to_cel(object.get(name).unwrap_or(&empty)));
        }
        match context.resolve(&self.tree) {
            Ok(cel::Value::Bool(true)) => Ok(()),
            Ok(cel::Value::Bool(false)) => Err(Failure::False),
            Ok(_) => Err(Failure::NotBoolean),
            // A key can also be a value of the object.
            Err(ExecutionError::NoSuchKey(key)) if self.source.contains(key.as_str()) => {
                Err(Failure::MissingField(key.to_string()))
            }
            Err(ExecutionError::Interrupted | ExecutionError::IterationBudgetExceeded { .. }) => {
                Err(Failure::TooCostly)
            }
            Err(_) => Err(Failure::Invalid),
        }
    }
}

fn parse_tree(source: &str) -> Result<IdedExpr, String> {
    let parser = ENVIRONMENT.parser().max_recursion_depth(DEPTH_MAX);
    parser.parse(source).map_err(|found| match found.errors.first() {
        Some(first) if first.msg.contains("Recursion limit") => format!("is nested more than {DEPTH_MAX} levels deep"),
        Some(first) => format!("is not valid CEL at column {}: {}", first.pos.1, first.msg),
        None => "is not valid CEL".to_owned(),
    })
}

/// Checks that `tree` names only `variables`, and builds no value whose size depends on the object.
fn check(tree: &IdedExpr, variables: &[&str]) -> Result<(), String> {
    let is_literal = |element: &IdedExpr| matches!(element.expr, Expr::Literal(_));
    match &tree.expr {
        Expr::Literal(_) => Ok(()),
        Expr::Ident(name) if variables.contains(&name.as_str()) => Ok(()),
        Expr::Ident(name) => Err(format!("names {name}: start each field with metadata, spec or status")),
        Expr::Select(select) => check(&select.operand, variables),
        Expr::List(list) if list.elements.iter().all(is_literal) => Ok(()),
        Expr::Call(call) => {
            check_function(call)?;
            call.target.as_deref().into_iter().chain(&call.args).try_for_each(|operand| check(operand, variables))
        }
        Expr::Comprehension(each) if matches!(each.accu_init.expr, Expr::Literal(_)) => {
            check(&each.iter_range, variables)?;
            let inner = [variables, &[each.iter_var.as_str(), each.accu_var.as_str()]].concat();
            [&each.loop_cond, &each.loop_step, &each.result].into_iter().try_for_each(|part| check(part, &inner))
        }
        Expr::Comprehension(_) => Err("cannot use map or filter: use all, exists or exists_one".to_owned()),
        Expr::List(_) | Expr::Map(_) | Expr::Struct(_) | Expr::Unspecified => {
            Err("can build only lists of constants, such as ['a', 'b']".to_owned())
        }
    }
}

fn check_function(call: &CallExpr) -> Result<(), String> {
    let is_integer = |operand: &IdedExpr| matches!(operand.expr, Expr::Literal(LiteralValue::Int(_)));
    match call.func_name.as_str() {
        operators::ADD if call.args.iter().any(is_integer) => Ok(()),
        operators::ADD => Err("can use + only to add a constant integer".to_owned()),
        name if FUNCTIONS.contains(&name) => Ok(()),
        name => Err(format!(
            "calls {name}: gates have only has, size, contains, startsWith, endsWith, all, exists and exists_one"
        )),
    }
}

/// Estimates the size of `value` in bytes. serde_json has limited its depth.
fn size_of_json(value: &Value) -> usize {
    let content = match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(size_of_json).sum(),
        Value::Object(fields) => fields.iter().map(|(name, field)| name.len() + size_of_json(field)).sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
    };
    VALUE_BYTES + content
}

/// Converts JSON as Kubernetes does. `cel::to_value` makes positive integers unsigned, so that
/// `spec.replicas - 1` fails.
fn to_cel(value: &Value) -> cel::Value {
    match value {
        Value::Null => cel::Value::Null,
        Value::Bool(flag) => cel::Value::Bool(*flag),
        Value::Number(number) => {
            number.as_i64().map_or_else(|| cel::Value::Float(number.as_f64().unwrap_or(f64::NAN)), cel::Value::Int)
        }
        Value::String(text) => text.as_str().into(),
        Value::Array(items) => items.iter().map(to_cel).collect::<Vec<_>>().into(),
        Value::Object(fields) => {
            fields.iter().map(|(name, field)| (name.clone(), to_cel(field))).collect::<HashMap<_, _>>().into()
        }
    }
}

#[cfg(test)]
mod tests;
