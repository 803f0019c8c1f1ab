//! Parses a label selector in the syntax of `kubectl --selector`. The `kube` crate can only print one.

use bigfleet_operator::objects::LabelSelector;

use crate::crd::names::is_label_value;

/// Returns `None` for an empty text. The error names the invalid requirement.
pub(super) fn parse(text: &str) -> Result<Option<LabelSelector>, String> {
    if text.trim().is_empty() {
        return Ok(None);
    }
    let mut is_in_set = false;
    let parts = text.split(|c| {
        is_in_set = (is_in_set || c == '(') && c != ')';
        c == ',' && !is_in_set
    });
    let invalid = |part: &str| {
        format!("{part:?} is not a requirement such as key, !key, key=value, key!=value or key in (a,b)")
    };
    let expressions = parts.map(|part| requirement(part.trim()).ok_or_else(|| invalid(part)));
    let match_expressions = expressions.collect::<Result<_, _>>()?;
    Ok(Some(LabelSelector { match_expressions, ..LabelSelector::default() }))
}

fn requirement(text: &str) -> Option<(String, String, Vec<String>)> {
    let comparisons = [("!=", "NotIn"), ("==", "In"), ("=", "In"), (">", "Gt"), ("<", "Lt")];
    let comparison = comparisons
        .into_iter()
        .find_map(|(sign, operator)| text.split_once(sign).map(|(key, value)| (key, operator, vec![value])));
    let (key, operator, values) = match (comparison, text.split_once('(')) {
        (Some(comparison), _) => comparison,
        (None, Some((head, values))) => {
            let (key, word) = head.trim_end().rsplit_once(char::is_whitespace)?;
            let (_, operator) =
                [("in", "In"), ("notin", "NotIn")].into_iter().find(|(known, _)| *known == word)?;
            (key, operator, values.strip_suffix(')')?.split(',').collect())
        }
        (None, None) => {
            text.strip_prefix('!').map_or((text, "Exists", vec![]), |key| (key, "DoesNotExist", vec![]))
        }
    };
    let (key, values) = (key.trim(), Vec::from_iter(values.into_iter().map(|value| value.trim().to_owned())));
    let (prefix, name) = key.split_once('/').unwrap_or(("a", key));
    let is_valid = prefix.split('.').chain([name]).all(is_label_value)
        && values.iter().all(|value| value.is_empty() || is_label_value(value));
    is_valid.then(|| (key.to_owned(), operator.to_owned(), values))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_of_requirement_is_read() {
        let text = "a.io/b, !c,d = 1,e==,f!=2, g in (x, y),h notin(z),i>3";
        let read = parse(text).unwrap().unwrap().match_expressions;
        let read: Vec<_> =
            read.iter().map(|(key, operator, values)| format!("{key} {operator} {values:?}")).collect();
        let expected = [
            "a.io/b Exists []",
            "c DoesNotExist []",
            r#"d In ["1"]"#,
            r#"e In [""]"#,
            r#"f NotIn ["2"]"#,
            r#"g In ["x", "y"]"#,
            r#"h NotIn ["z"]"#,
            r#"i Gt ["3"]"#,
        ];
        assert_eq!(read, expected);
        assert_eq!(parse(" "), Ok(None));
    }

    #[test]
    fn a_mistyped_selector_is_refused() {
        for text in ["pool: old", "a,", "=b", "a in (b", "a is (b)", "a=b=c", "a/b/c", "!a=b", "a b"] {
            assert!(parse(text).unwrap_err().contains("is not a requirement"), "{text}");
        }
    }
}
