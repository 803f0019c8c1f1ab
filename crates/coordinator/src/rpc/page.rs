//! Pages of a sorted list. A token is the sort key of the last item, so it stays valid across writes and leaders.

const DEFAULT_SIZE: usize = 1_000;
const LARGEST_SIZE: usize = 10_000;

/// The first page of `items`, and the token of the next one; it is empty on the last page.
pub(super) fn take<T>(
    mut items: impl Iterator<Item = T>,
    size: u32,
    token: impl Fn(&T) -> String,
) -> (Vec<T>, String) {
    let size = if size == 0 { DEFAULT_SIZE } else { LARGEST_SIZE.min(size as usize) };
    let page: Vec<T> = items.by_ref().take(size).collect();
    let next = page.last().filter(|_| items.next().is_some()).map(token);
    (page, next.unwrap_or_default())
}
