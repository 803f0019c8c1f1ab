//! Scalar values that several parts of the format share.

use bigfleet_input::{Node, Refused, shown};
use bigfleet_proto::v1alpha1 as wire;
use bigfleet_types::{
    NanoDollars, Operator, PenaltyBucket, Quantity, Requirement, ResourceName, Resources, Rounding,
};

/// Reads a cluster id, which may be empty.
///
/// # Errors
/// The value is not a string, or contains whitespace. No shard accepts such an id, so it is a typing error that would
/// otherwise count as another cluster.
pub fn cluster_id(node: Node<'_>) -> Result<String, Refused> {
    let id = node.text()?;
    if id.contains(char::is_whitespace) {
        return Err(Refused::here(format_args!("{} is not a cluster id; remove the whitespace", shown(&id))));
    }
    Ok(id)
}

pub(super) fn price(node: Node<'_>) -> Result<NanoDollars, Refused> {
    let dollars = node.double()?;
    let wrong = || Refused::here(format_args!("{dollars} is not a finite price of 0 or more"));
    NanoDollars::from_dollars(dollars).ok_or_else(wrong)
}

/// Reads a map of quantities, given as strings or numbers, and rounds each. Rejects negative ones.
pub(super) fn amounts(node: Node<'_>, rounding: Rounding) -> Result<Resources, Refused> {
    let mut amounts = Vec::new();
    for (name, text) in node.lenient().text_map()? {
        let amount = amount(&name, &text, rounding).map_err(|refused| refused.within(&name))?;
        amounts.push((ResourceName::new(&name), amount));
    }
    Ok(Resources::from_amounts(amounts))
}

/// Reads a quantity of one resource. Rejects a negative one.
pub(super) fn amount(name: &str, text: &str, rounding: Rounding) -> Result<i64, Refused> {
    let wrong = |error| Refused::here(format_args!("{} {error}", shown(text)));
    let quantity = Quantity::parse(text).map_err(wrong)?;
    if quantity.is_negative() {
        return Err(Refused::here(format_args!("{} is negative", shown(text))));
    }
    Ok(Resources::amount(name, quantity, rounding))
}

pub(super) fn bucket(node: Node<'_>) -> Result<PenaltyBucket, Refused> {
    let number = enum_number(node, wire::PenaltyBucket::from_str_name, wire::PenaltyBucket::as_str_name)?;
    PenaltyBucket::from_wire(number).map_err(|_| unknown(number))
}

/// The error for an enum number that the protocol does not have.
pub(super) fn unknown(number: i32) -> Refused {
    Refused::here(format_args!("{number} is not a known number; write the value's name"))
}

/// Reads a protobuf enum by name or number. YAML may also use the short names that `ctl` and Kubernetes print, such as
/// `Idle`, `on-demand` and `NotIn`.
pub(super) fn enum_number<E: Into<i32> + TryFrom<i32>>(
    node: Node<'_>,
    from_name: fn(&str) -> Option<E>,
    name_of: fn(&E) -> &'static str,
) -> Result<i32, Refused> {
    node.enumeration(from_name).or_else(|refused| {
        let Ok(given) = node.text() else { return Err(refused) };
        // The protocol's enums are numbered without gaps from `PREFIX_UNSPECIFIED = 0`.
        let names =
            Vec::from_iter((0..).map_while(|number| E::try_from(number).ok().map(|value| name_of(&value))));
        let Some((unspecified, names)) = names.split_first() else { return Err(refused) };
        let prefix = unspecified.trim_end_matches("UNSPECIFIED");
        let letters = |name: &str| name.replace(['_', '-'], "").to_ascii_lowercase();
        // A short name cannot begin with a digit: "8" could mean PENALTY_BUCKET_8 or the enum number 8.
        let may_be_short = node.is_lenient() && given.starts_with(char::is_alphabetic);
        let found = (1..)
            .zip(names)
            .find(|(_, name)| may_be_short && letters(name.trim_start_matches(prefix)) == letters(&given));
        let spelled = |name: &&str| match name.strip_prefix("OPERATOR_").filter(|_| node.is_lenient()) {
            // As in Kubernetes.
            Some(name) => {
                name.split('_').map(|word| word[..1].to_owned() + &word[1..].to_ascii_lowercase()).collect()
            }
            None => (*name).to_owned(),
        };
        let names_given = || Vec::from_iter(names.iter().map(spelled)).join(", ");
        let unknown = || Refused::here(format_args!("{}; use one of: {}", refused.reason, names_given()));
        found.map(|(number, _)| number).ok_or_else(unknown)
    })
}

pub(super) fn requirement(node: Node<'_>, has_same: &mut bool) -> Result<Requirement, Refused> {
    let mut object = node.object()?;
    let key = object.take("key", Node::text).unwrap_or_default();
    let operator = object.take("operator", |node| {
        let operator = operator(node)?;
        if operator == Operator::Same && std::mem::replace(has_same, true) {
            return Err(Refused::here("is the second OPERATOR_SAME of its need, one is allowed"));
        }
        Ok(operator)
    });
    let values = object.take("values", |node| node.each(|_, node| node.text().map(Into::into)));
    object.finish()?;
    if key.is_empty() {
        return Err(Refused::at("key", "must not be empty"));
    }
    let Some(operator) = operator else {
        return Err(Refused::at("operator", "must be specified"));
    };
    Ok(Requirement { key: key.into(), operator, values: values.unwrap_or_default() })
}

fn operator(node: Node<'_>) -> Result<Operator, Refused> {
    match enum_number(
        node,
        wire::node_selector_requirement::Operator::from_str_name,
        wire::node_selector_requirement::Operator::as_str_name,
    )? {
        0 => Err(Refused::here("must be specified")),
        number => Operator::from_number(number).ok_or_else(|| unknown(number)),
    }
}
