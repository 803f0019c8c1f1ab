//! What all paged calls share: limits, and checks of request fields.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use bigfleet_types::{ClusterId, Fingerprint};
use tonic::Status;

pub(super) use crate::convert::{count, dollars};

const DEFAULT_ROWS: usize = 100;
const MAX_ROWS: usize = 5000;
/// A page ends with the row that passes this size, well below gRPC's default limit of 4 MiB.
const MAX_BYTES: usize = 2 << 20;
const MAX_TEXT_BYTES: usize = 256;
/// Values of one repeated filter field. Each is compared with every row.
const MAX_VALUES: usize = 16;

pub(super) fn invalid(field: &str, problem: impl Display) -> Status {
    Status::invalid_argument(format!("{field}: {problem}"))
}

pub(super) fn bad_token() -> Status {
    invalid("page_token", "does not belong to this list; start again without it")
}

/// The number of rows for a `page_size`.
pub(super) fn size(requested: i32) -> Result<usize, Status> {
    match usize::try_from(requested) {
        Ok(0) => Ok(DEFAULT_ROWS),
        Ok(rows) => Ok(rows.min(MAX_ROWS)),
        Err(_) => Err(invalid("page_size", format!("is {requested}; give 0 for the default, or more"))),
    }
}

/// `None` for the empty id.
pub(super) fn cluster(id: &str) -> Result<Option<ClusterId>, Status> {
    (!id.is_empty()).then(|| ClusterId::parse(id)).transpose().map_err(|error| invalid("cluster_id", error))
}

/// The values of `cluster_ids`. They are looked up in a set, so only the size of a request limits them.
pub(super) fn clusters(ids: &[String]) -> Result<BTreeSet<ClusterId>, Status> {
    ids.iter().map(|id| ClusterId::parse(id).map_err(|error| invalid("cluster_ids", error))).collect()
}

/// Refuses a repeated field with too many values.
pub(super) fn few(field: &str, values: usize) -> Result<(), Status> {
    match values {
        ..=MAX_VALUES => Ok(()),
        _ => Err(invalid(field, format!("has {values} values; give at most {MAX_VALUES}"))),
    }
}

/// The values of a repeated enum field.
pub(super) fn enums<T>(
    field: &str,
    numbers: &[i32],
    parse: impl Fn(i32) -> Option<T>,
) -> Result<Vec<T>, Status> {
    few(field, numbers.len())?;
    let known =
        |number: &i32| parse(*number).ok_or_else(|| invalid(field, format!("{number} is not a known value")));
    numbers.iter().map(known).collect()
}

/// Whether a repeated filter field lets the value through.
pub(super) fn allows<T: PartialEq<U>, U>(wanted: &[T], value: &U) -> bool {
    wanted.is_empty() || wanted.iter().any(|wanted| wanted == value)
}

/// Takes rows until there are `size` of them or the page is large. Also says whether any was left.
pub(super) fn fill<T, M: prost::Message>(
    rows: impl IntoIterator<Item = T>,
    size: usize,
    mut render: impl FnMut(T) -> M,
) -> (Vec<M>, bool) {
    let (mut page, mut bytes) = (Vec::new(), 0);
    for row in rows {
        if page.len() == size || bytes > MAX_BYTES {
            return (page, true);
        }
        let message = render(row);
        bytes += message.encoded_len();
        page.push(message);
    }
    (page, false)
}

/// Makes room for a new key among the `most` smallest. `is_before` compares it with a key of the map, so that the caller
/// builds only keys that are kept. Returns `false` if it is not among the smallest.
pub(super) fn make_room<K: Ord, V>(
    smallest: &mut BTreeMap<K, V>,
    most: usize,
    is_before: impl FnOnce(&K) -> bool,
) -> bool {
    if smallest.len() < most {
        return true;
    }
    let fits = smallest.last_key_value().is_some_and(|(last, _)| is_before(last));
    if fits {
        smallest.pop_last();
    }
    fits
}

/// A search text. It ignores ASCII case, and the empty one is in everything.
#[derive(Debug, Clone)]
pub(crate) struct Text(String);

impl Text {
    pub(super) fn parse(text: &str) -> Result<Self, Status> {
        match text.len() {
            ..=MAX_TEXT_BYTES => Ok(Self(text.to_ascii_lowercase())),
            bytes => Err(invalid("text", format!("has {bytes} bytes; give at most {MAX_TEXT_BYTES}"))),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn is_in<'a>(&self, fields: impl IntoIterator<Item = &'a str>) -> bool {
        if self.is_empty() {
            return true;
        }
        let mut lower = String::new();
        fields.into_iter().any(|field| {
            field.clone_into(&mut lower);
            lower.make_ascii_lowercase();
            lower.contains(&self.0)
        })
    }
}

/// The first digits of a fingerprint.
#[derive(Debug, Clone)]
pub(super) struct Prefix(String);

impl Prefix {
    pub(super) fn parse(digits: &str) -> Result<Self, Status> {
        if digits.len() > 32 || !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
            return Err(invalid("fingerprint_prefix", "must be at most 32 hexadecimal digits"));
        }
        Ok(Self(digits.to_ascii_lowercase()))
    }

    pub(super) fn matches(&self, fingerprint: Option<Fingerprint>) -> bool {
        self.0.is_empty() || fingerprint.is_some_and(|known| known.digits().starts_with(self.0.as_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_of_large_rows_ends_early() {
        let row = |_| "x".repeat(1 << 20);
        let (page, more) = fill(0..10, 100, row);
        assert_eq!((page.len(), more), (2, true));
        let (page, more) = fill(0..2, 2, row);
        assert_eq!((page.len(), more), (2, false));
    }
}
