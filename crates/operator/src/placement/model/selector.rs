//! Evaluates the CEL expressions that select devices, with the functions that Kubernetes adds to the language.
//!
//! The library has no cost limit, so loops and growing values are wrapped in a function that counts.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};

use bigfleet_types::Quantity;
use cel::common::ast::{
    CallExpr, ComprehensionExpr, EntryExpr, Expr, ListExpr, LiteralValue, MapExpr, operators,
};
use cel::extractors::{Arguments, This};
use cel::objects::{Opaque, OptionalValue};
use cel::{Context, DeclarationError, Env, ExecutionError, IdedExpr, ResolveResult, Value};

use super::device_objects::{Attribute, Device};

/// The API server's limit.
const MAX_BYTES: usize = 10 << 10;
const MAX_DEPTH: u16 = 16;
/// The library recurses with large frames, so it gets a stack of its own. Only the pages that it touches take memory.
const STACK_BYTES: usize = 64 << 20;
/// For one device, roughly in operations.
const MAX_COST: usize = 20_000;
/// For one value, in elements or in words of text.
const MAX_SIZE: usize = 1024;
/// A regular expression is compiled in every call.
const REGEX_COST: i64 = 1000;
/// No expression can name it.
const METER: &str = "@meter";
/// The keys of a map, or the indexes of a list.
const KEYS: &str = "@keys";
const NANO: i128 = 1_000_000_000;

static ENV: LazyLock<Result<Arc<Env>, DeclarationError>> = LazyLock::new(|| {
    let mut env = Env::stdlib();
    env.add_extension(cel::extensions::strings)?;
    Ok(Arc::new(env))
});

/// A parsed expression. Errors continue the sentence "the selector ...".
#[derive(Debug)]
pub(super) struct Selector(IdedExpr);

impl Selector {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        if text.len() > MAX_BYTES {
            return Err(format!("is longer than {MAX_BYTES} bytes; shorten it"));
        }
        let parser = ENV.as_ref().map_err(ToString::to_string)?.parser().max_recursion_depth(MAX_DEPTH);
        let mut expression = stacker::grow(STACK_BYTES, || parser.parse(text)).map_err(|errors| {
            let first = errors.errors.first().map_or("", |error| &error.msg);
            format!("is invalid ({}); correct or simplify it", &first[..first.floor_char_boundary(200)])
        })?;
        rewrite(&mut expression, &mut Vec::new());
        Ok(Self(expression))
    }

    pub(super) fn matches(&self, device: &Device) -> Result<bool, String> {
        let cost = Arc::new(AtomicUsize::new(0));
        let mut context = context(cost.clone()).map_err(|error| error.to_string())?;
        context.add_variable_from_value("device", value(device));
        match stacker::grow(STACK_BYTES, || context.resolve(&self.0)) {
            _ if cost.load(Ordering::Relaxed) > MAX_COST => {
                Err("is too expensive to evaluate; simplify it".to_owned())
            }
            Ok(Value::Bool(matches)) => Ok(matches),
            Ok(_) => Err("is neither true nor false; correct it".to_owned()),
            Err(error) => {
                let error = error.to_string();
                Err(format!(
                    "fails on a device of {} ({}); correct it",
                    device.driver,
                    &error[..error.floor_char_boundary(200)]
                ))
            }
        }
    }
}

fn node(expr: Expr) -> IdedExpr {
    IdedExpr { id: 0, expr }
}

/// Makes each evaluation of an expression cost `weight` times the size of its value.
fn meter(expression: &mut IdedExpr, weight: i64) {
    let args = vec![std::mem::take(expression), node(Expr::Literal(LiteralValue::Int(weight.into())))];
    expression.expr = Expr::Call(CallExpr { func_name: METER.to_owned(), target: None, args });
}

/// Expands `cel.bind(name, value, body)` into a loop without iterations.
fn binding(expr: &Expr) -> Option<Expr> {
    let Expr::Call(CallExpr { func_name, target: Some(target), args }) = expr else { return None };
    let [IdedExpr { expr: Expr::Ident(name), .. }, value, body] = &args[..] else { return None };
    (func_name == "bind" && matches!(&target.expr, Expr::Ident(name) if name == "cel"))
        .then(|| bind(name, value.clone(), body.clone()))
}

fn bind(name: &str, value: IdedExpr, body: IdedExpr) -> Expr {
    let never = || node(Expr::Literal(LiteralValue::Boolean(false.into())));
    Expr::Comprehension(Box::new(ComprehensionExpr {
        iter_range: node(Expr::List(ListExpr::new(Vec::new()))),
        iter_var: "@unused".to_owned(),
        iter_var2: None,
        accu_var: name.to_owned(),
        accu_init: value,
        loop_cond: never(),
        loop_step: never(),
        result: body,
    }))
}

/// Expands `all`, `exists` or `existsOne` with a key and a value into the library's loop over the keys.
fn loop_with_values(expr: &Expr) -> Option<Expr> {
    let Expr::Call(CallExpr { func_name, target: Some(range), args }) = expr else { return None };
    let [IdedExpr { expr: Expr::Ident(key), .. }, IdedExpr { expr: Expr::Ident(value), .. }, test] =
        &args[..]
    else {
        return None;
    };
    let name = match &**func_name {
        name @ ("all" | "exists") => name,
        "existsOne" | "exists_one" => "exists_one",
        _ => return None,
    };
    let mut pattern = ENV.as_ref().ok()?.parser().parse(&format!("range.{name}(key, test)")).ok()?;
    let Expr::Comprehension(each) = &mut pattern.expr else { return None };
    let Expr::Call(step) = &mut each.loop_step.expr else { return None };
    let call =
        |name: &str, args| node(Expr::Call(CallExpr { func_name: name.to_owned(), target: None, args }));
    // No expression can name it, and it is metered like any variable.
    let [whole, at] = ["#range", key].map(|name| node(Expr::Ident(name.to_owned())));
    let placeholder =
        step.args.iter_mut().find(|one| matches!(&one.expr, Expr::Ident(name) if name == "test"))?;
    placeholder.expr = bind(value, call(operators::INDEX, vec![whole.clone(), at]), test.clone());
    (each.iter_range, each.iter_var) = (call(KEYS, vec![whole]), key.clone());
    Some(bind("#range", (**range).clone(), pattern))
}

/// Adds the meters and Kubernetes' rules. `scope` has the local variables. Returns the number of operations.
fn rewrite(expression: &mut IdedExpr, scope: &mut Vec<String>) -> i64 {
    if let Some(expanded) = binding(&expression.expr).or_else(|| loop_with_values(&expression.expr)) {
        expression.expr = expanded;
    }
    let (inner, weight) = match &mut expression.expr {
        Expr::Call(call) => {
            let inner = call
                .target
                .as_deref_mut()
                .into_iter()
                .chain(&mut call.args)
                .map(|one| rewrite(one, scope))
                .sum();
            // A domain that the device lacks has no attributes, and is no error.
            let is_domains = |one: &IdedExpr| matches!(&one.expr, Expr::Select(select) if matches!(&*select.field, "attributes" | "capacity"));
            if call.func_name == operators::INDEX && call.args.first().is_some_and(is_domains) {
                let lookup = CallExpr { func_name: operators::OPT_INDEX.to_owned(), ..std::mem::take(call) };
                *call = CallExpr {
                    func_name: "orValue".to_owned(),
                    target: Some(Box::new(node(Expr::Call(lookup)))),
                    args: vec![node(Expr::Map(MapExpr::default()))],
                };
            }
            let grows = matches!(
                &*call.func_name,
                operators::ADD | "replace" | "join" | "split" | "format" | "quote"
            );
            (inner, if call.func_name == "matches" { REGEX_COST } else { i64::from(grows) })
        }
        Expr::Comprehension(each) => {
            let before = rewrite(&mut each.iter_range, scope) + rewrite(&mut each.accu_init, scope);
            scope.extend([each.iter_var.clone(), each.accu_var.clone()]);
            let body = rewrite(&mut each.loop_cond, scope) + rewrite(&mut each.loop_step, scope);
            let after = rewrite(&mut each.result, scope);
            scope.truncate(scope.len() - 2);
            meter(&mut each.iter_range, body);
            (before + after, 0)
        }
        Expr::List(list) => (list.elements.iter_mut().map(|one| rewrite(one, scope)).sum(), 0),
        Expr::Map(map) => {
            let entries = map.entries.iter_mut().map(|entry| match &mut entry.expr {
                EntryExpr::MapEntry(entry) => {
                    rewrite(&mut entry.key, scope) + rewrite(&mut entry.value, scope)
                }
                EntryExpr::StructField(field) => rewrite(&mut field.value, scope),
            });
            (entries.sum(), 0)
        }
        Expr::Select(select) => (rewrite(&mut select.operand, scope), 0),
        // The library recognises `all` and `exists` by their own variable, whose name starts with `@`.
        Expr::Ident(name) => (0, i64::from(scope.contains(name) && !name.starts_with('@'))),
        Expr::Literal(_) | Expr::Struct(_) | Expr::Unspecified => (0, 0),
    };
    if weight > 0 {
        meter(expression, weight);
    }
    inner + 1
}

fn size(value: &Value) -> usize {
    1 + match value {
        Value::String(text) => text.len() / 8,
        Value::Bytes(bytes) => bytes.len() / 8,
        Value::List(list) => list.iter().map(size).sum(),
        Value::Map(map) => map.map.values().map(size).sum(),
        Value::Opaque(opaque) => {
            opaque.downcast_ref::<OptionalValue>().and_then(OptionalValue::value).map_or(0, size)
        }
        _ => 0,
    }
}

/// The types that Kubernetes adds.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Ordered {
    /// In billionths.
    Quantity(i128),
    Version(semver::Version),
}

impl Opaque for Ordered {
    fn runtime_type_name(&self) -> &str {
        if matches!(self, Self::Quantity(_)) { "kubernetes.Quantity" } else { "kubernetes.Semver" }
    }
}

impl Ordered {
    fn quantity(text: &str) -> Option<Value> {
        Some(Self::Quantity(Quantity::parse(text).ok()?.nano()).into_value())
    }

    fn version(text: &str) -> Option<Value> {
        let version = semver::Version { build: semver::BuildMetadata::EMPTY, ..text.parse().ok()? };
        Some(Self::Version(version).into_value())
    }

    /// The arguments of `semver`. With `true` a version may have a `v`, leading zeros, and fewer than three numbers.
    fn version_of(arguments: &[Value]) -> Option<Value> {
        let text = match arguments {
            [Value::String(text)] | [Value::String(text), Value::Bool(false)] => return Self::version(text),
            [Value::String(text), Value::Bool(true)] => text.trim_prefix('v'),
            _ => return None,
        };
        let (numbers, suffix) = text.split_at(text.find(['-', '+']).unwrap_or(text.len()));
        let numbers = numbers.split('.').map(|number| number.parse().ok()).collect::<Option<Vec<u64>>>()?;
        match (&numbers[..], suffix) {
            ([major], "") => Self::version(&format!("{major}.0.0")),
            ([major, minor], "") => Self::version(&format!("{major}.{minor}.0")),
            ([major, minor, patch], _) => Self::version(&format!("{major}.{minor}.{patch}{suffix}")),
            _ => None,
        }
    }

    fn into_value(self) -> Value {
        Value::Opaque(Arc::new(self))
    }

    fn of(value: &Value) -> Option<Self> {
        match value {
            Value::Opaque(opaque) => opaque.downcast_ref().cloned(),
            Value::Int(number) => Some(Self::Quantity(i128::from(*number) * NANO)),
            _ => None,
        }
    }

    fn property(self, name: &str) -> Option<Value> {
        let whole = |nano: i128| i64::try_from(nano / NANO).ok().filter(|_| nano % NANO == 0);
        Some(match (self, name) {
            (Self::Quantity(nano), "isInteger") => whole(nano).is_some().into(),
            (Self::Quantity(nano), "asInteger") => whole(nano)?.into(),
            (Self::Quantity(nano), "asApproximateFloat") => (nano as f64 / 1e9).into(),
            (Self::Quantity(nano), "sign") => (nano.cmp(&0) as i64).into(),
            (Self::Version(version), "major") => i64::try_from(version.major).ok()?.into(),
            (Self::Version(version), "minor") => i64::try_from(version.minor).ok()?.into(),
            (Self::Version(version), "patch") => i64::try_from(version.patch).ok()?.into(),
            _ => return None,
        })
    }

    fn combine(self, name: &str, other: Self) -> Option<Value> {
        let order = match (self, other, name) {
            (Self::Quantity(a), Self::Quantity(b), "add") => {
                return Some(Self::Quantity(a.checked_add(b)?).into_value());
            }
            (Self::Quantity(a), Self::Quantity(b), "sub") => {
                return Some(Self::Quantity(a.checked_sub(b)?).into_value());
            }
            (Self::Quantity(a), Self::Quantity(b), _) => a.cmp(&b),
            (Self::Version(a), Self::Version(b), _) => a.cmp(&b),
            _ => return None,
        };
        match name {
            "compareTo" => Some((order as i64).into()),
            "isGreaterThan" => Some(order.is_gt().into()),
            "isLessThan" => Some(order.is_lt().into()),
            _ => None,
        }
    }
}

fn valid(function: &str, result: Option<Value>) -> ResolveResult {
    result.ok_or_else(|| ExecutionError::function_error(function, "invalid argument"))
}

fn context(cost: Arc<AtomicUsize>) -> Result<Context<'static, 'static>, DeclarationError> {
    let mut context = Context::with_env(ENV.clone()?);
    context.add_function(METER, move |value: Value, weight: i64| {
        let weighted = Some(size(&value)).filter(|size| *size <= MAX_SIZE).zip(usize::try_from(weight).ok());
        let more = weighted.map_or(MAX_COST + 1, |(size, weight)| size * weight);
        valid(METER, (cost.fetch_add(more, Ordering::Relaxed) + more <= MAX_COST).then_some(value))
    })?;
    context.add_function("quantity", |text: Arc<String>| valid("quantity", Ordered::quantity(&text)))?;
    context.add_function("semver", |Arguments(all): Arguments| valid("semver", Ordered::version_of(&all)))?;
    context.add_function("isQuantity", |text: Arc<String>| Ordered::quantity(&text).is_some())?;
    context.add_function("isSemver", |Arguments(all): Arguments| Ordered::version_of(&all).is_some())?;
    context.add_function(KEYS, |range: Value| match range {
        Value::Map(map) => Ok(Vec::from_iter(map.map.keys().map(Value::from)).into()),
        Value::List(list) => Ok(Vec::from_iter((0_i64..).take(list.len())).into()),
        _ => valid(KEYS, None),
    })?;
    for name in ["isInteger", "asInteger", "asApproximateFloat", "sign", "major", "minor", "patch"] {
        context.add_function(name, move |This(this): This<Value>| {
            valid(name, Ordered::of(&this).and_then(|this| this.property(name)))
        })?;
    }
    for name in ["compareTo", "isGreaterThan", "isLessThan", "add", "sub"] {
        context.add_function(name, move |This(this): This<Value>, other: Value| {
            valid(name, Ordered::of(&this).zip(Ordered::of(&other)).and_then(|(a, b)| a.combine(name, b)))
        })?;
    }
    Ok(context)
}

fn value(device: &Device) -> Value {
    fn by_domain<T>(driver: &str, all: &BTreeMap<String, T>, read: impl Fn(&T) -> Option<Value>) -> Value {
        let mut domains: HashMap<&str, HashMap<&str, Value>> = HashMap::new();
        for (name, value) in all {
            let (domain, name) = name.split_once('/').unwrap_or((driver, name));
            domains.entry(domain).or_default().extend(read(value).map(|value| (name, value)));
        }
        domains.into()
    }
    let attribute = |attribute: &Attribute| match attribute {
        Attribute::Bool(value) => Some((*value).into()),
        Attribute::Int(value) => Some((*value).into()),
        Attribute::String(text) => Some(text.as_str().into()),
        Attribute::Version(text) => Ordered::version(text),
    };
    Value::from(HashMap::from([
        ("driver", device.driver.as_str().into()),
        ("allowMultipleAllocations", device.consumable.into()),
        ("attributes", by_domain(&device.driver, &device.attributes, attribute)),
        ("capacity", by_domain(&device.driver, &device.capacity, |text| Ordered::quantity(text))),
    ]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn evaluate(text: &str) -> Result<bool, String> {
        let attributes = [
            ("model", Attribute::String("NVIDIA H100".to_owned())),
            ("cuda", Attribute::Version("9.0.0+x".to_owned())),
            ("pci.example/numa", Attribute::Int(1)),
        ];
        let device = Device {
            driver: "gpu".to_owned(),
            attributes: attributes.map(|(name, value)| (name.to_owned(), value)).into(),
            capacity: [("memory".to_owned(), "80Gi".to_owned())].into(),
            consumable: false,
        };
        Selector::parse(text)?.matches(&device)
    }

    #[test]
    fn selectors_have_the_functions_of_kubernetes() {
        for text in [
            "device.driver == 'gpu' && device.attributes['pci.example'].numa == 1",
            "device.attributes['gpu'].model.lowerAscii().matches('^.*h100.*$')",
            "device.capacity['gpu'].memory.compareTo(quantity('40Gi')) >= 0",
            "device.capacity['gpu'].memory == quantity('81920Mi')",
            "device.capacity['gpu'].memory.sub(1).isLessThan(quantity('80Gi'))",
            "device.attributes['gpu'].cuda.isGreaterThan(semver('9.0.0-rc1'))",
            "device.attributes['gpu'].cuda == semver('9.0.0') && semver('1.2.3').minor() == 2",
            "!has(device.attributes['other'].model) && !('other' in device.attributes)",
            "device.attributes['gpu'].?missing.orValue(3) == 3",
            "cel.bind(gpu, device.attributes['gpu'], ['A100', 'H100'].exists(m, gpu.model.endsWith(m)))",
            "[1, 2, 3].filter(n, n > 1).map(n, n + 1) == [3, 4] && !device.allowMultipleAllocations",
            "device.attributes['gpu'].cuda.isGreaterThan(semver('8.0', true))",
            "semver('v01.2.03-rc1', true) == semver('1.2.3-rc1') && isSemver('1', true) && !isSemver('1', false)",
            "device.attributes['gpu'].exists(k, v, k == 'model' && v.endsWith('H100'))",
            "[5, 6].all(i, v, v == i + 5) && {'a': [1], 'b': [2]}.existsOne(k, v, v.exists(i, n, n == 2))",
            &["device.driver == 'gpu'"; 200].join(" && "),
        ] {
            assert_eq!((evaluate(text), evaluate(&format!("!({text})"))), (Ok(true), Ok(false)), "{text}");
        }
    }

    #[test]
    fn invalid_and_expensive_selectors_say_why() {
        let nested =
            |open: &str, inner: &str, times| format!("{}{inner}{}", open.repeat(times), ")".repeat(times));
        for (text, why) in [
            ("device.driver ==", "is invalid"),
            ("", "is invalid"),
            (&nested("(", "true", 2000), "is invalid"),
            (&nested("f(", "true", 2000), "is invalid"),
            (&["1"; 3000].join("+"), "is invalid"),
            (&" ".repeat(20_000), "is longer than"),
            ("device.driver", "neither true nor false"),
            (&format!("{}1{}", "(".repeat(15), format!("{})", "+1".repeat(15)).repeat(15)), "correct"),
            (&format!("{}1", "-".repeat(10_000)), "correct"),
            (&format!("{}1", "true?1:".repeat(1400)), "is invalid"),
            ("device.attributes['gpu'].typo == 1", "typo"),
            ("quantity('lots').sign() == 1", "quantity"),
            (&nested("[0,1,2,3,4,5,6,7,8,9].all(x, ", "true", 10), "too expensive"),
            (&nested("[0,1,2,3,4,5,6,7,8,9].all(i, x, ", "true", 10), "too expensive"),
            (
                &format!("cel.bind(a, 'x', {})", nested("cel.bind(a, [a,a,a,a,a,a,a,a,a], ", "true", 10)),
                "too expensive",
            ),
            (&format!("'x'{} == ''", ".replace('x', 'xxxxxxxxxxxxxxxx')".repeat(10)), "too expensive"),
        ] {
            let error = evaluate(text).unwrap_err();
            assert!(error.contains(why), "{text}: {error}");
        }
    }
}
