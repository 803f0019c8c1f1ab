//! One page of a list that several shards each hold a part of. At most two pages of each shard are loaded.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use serde::{Deserialize, Serialize};

use crate::ask::{Ask, Member, Refusal, gather};
use crate::problem::Problem;
use crate::scope::ScopedQuery;

/// Orders rows as their shard does.
pub(crate) type SortKey = (i64, i64, [String; 3]);

/// A request for a page of rows.
pub(crate) trait Paged: ScopedQuery {
    type Row: Clone + Send;

    fn with_token(&self, token: &str) -> Self;
    /// The rows, and the token of the next page.
    fn page(answer: &Self::Answer) -> (&[Self::Row], &str);
    fn sort_key(&self, row: &Self::Row) -> SortKey;
}

/// Where the next page begins.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Cursor {
    /// The last row that was shown, and its shard.
    after: Option<(SortKey, String)>,
    /// By part: the token of the page with its next row; `None` when it has no more. Absent for its first page.
    tokens: BTreeMap<String, Option<String>>,
}

#[derive(Debug)]
pub(crate) struct Page<R> {
    /// Each with the id of its shard.
    pub(crate) rows: Vec<(String, R)>,
    pub(crate) next: Option<String>,
}

fn part_name(member: &Member) -> String {
    member.cluster.as_ref().map_or_else(|| member.id.clone(), |cluster| format!("{} {cluster}", member.id))
}

/// The next rows of one part, each with the part's name and the token of its page.
struct Part<R> {
    rows: Vec<((SortKey, String), [String; 2], R)>,
    /// The token that follows them; `None` at the end.
    next: Option<String>,
}

async fn part<Q: Paged>(
    ask: &Ask,
    member: &Member,
    query: &Q,
    size: usize,
    cursor: &Cursor,
) -> Result<Option<Part<Q::Row>>, Refusal> {
    let mut part = Part {
        rows: Vec::new(),
        next: cursor.tokens.get(&part_name(member)).cloned().unwrap_or(Some(String::new())),
    };
    while part.rows.len() < size
        && let Some(token) = part.next.take()
    {
        let Some(answer) = ask.shard(member, query.with_token(&token)).await? else { return Ok(None) };
        let (rows, next) = Q::page(&answer);
        let rows = rows.iter().map(|row| {
            ((query.sort_key(row), member.id.clone()), [part_name(member), token.clone()], row.clone())
        });
        part.rows.extend(rows.filter(|(key, ..)| cursor.after.as_ref().is_none_or(|after| key > after)));
        part.next = (!next.is_empty()).then(|| next.to_owned());
    }
    Ok(Some(part))
}

/// `query` asks for `size` rows. `token` is empty, or the `next` of the page before.
pub(crate) async fn page<Q: Paged>(
    ask: &Ask,
    members: &[Member],
    query: Q,
    size: i32,
    token: &str,
) -> Result<Page<Q::Row>, Problem> {
    let size = usize::try_from(size).unwrap_or_default();
    let mut cursor = if token.is_empty() { Cursor::default() } else { decode(token)? };
    let members = ask.parts(members);
    let parts =
        gather(members.iter().map(|member| part(ask, member, &query, size, &cursor)).collect()).await?;
    let (mut rows, mut has_more) = (Vec::new(), false);
    for (member, part) in members.iter().zip(parts) {
        let Some(part) = part else { continue };
        has_more |= part.next.is_some();
        cursor.tokens.insert(part_name(member), part.next);
        rows.extend(part.rows);
    }
    rows.sort_by(|a, b| a.0.cmp(&b.0));
    // A preemption between two of a limited reader's clusters is in both parts.
    rows.dedup_by(|a, b| a.0 == b.0);
    for (_, [name, token], _) in rows.split_off(size.min(rows.len())).into_iter().rev() {
        cursor.tokens.insert(name, Some(token));
        has_more = true;
    }
    cursor.tokens.retain(|_, token| token.as_deref() != Some(""));
    cursor.after = rows.last().map(|(key, ..)| key.clone());
    let next = serde_json::to_vec(&cursor).ok().filter(|_| has_more).map(|bytes| BASE64.encode(bytes));
    Ok(Page { rows: rows.into_iter().map(|((_, shard), _, row)| (shard, row)).collect(), next })
}

fn decode(token: &str) -> Result<Cursor, Problem> {
    let cursor = BASE64.decode(token).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
    cursor.ok_or_else(|| {
        Problem::bad_request("page: this is no nextPage of an earlier answer; start from the first page")
    })
}
