//! Objects whose keys a format defines. As in protobuf's JSON, a key is lowerCamelCase or snake_case, and `null` is the
//! same as a missing key.

use super::{Node, REPEATED};
use crate::error::Refused;

#[derive(Debug)]
struct Member<'a> {
    name: String,
    node: Node<'a>,
    taken: bool,
}

/// An object whose members are taken by name. Errors are held until [`Object::finish`], which reports the one that
/// comes first in the text.
#[derive(Debug)]
pub struct Object<'a> {
    members: Vec<Member<'a>>,
    /// The names that were asked for, each followed by a space, for the message about an unknown member.
    known: String,
    /// The earliest error, with the index of its member.
    error: Option<(usize, Refused)>,
}

impl<'a> Object<'a> {
    pub(super) fn new(members: Vec<(String, Node<'a>)>) -> Self {
        let members = members.into_iter().map(|(name, node)| Member { name, node, taken: false }).collect();
        Self { members, known: String::new(), error: None }
    }

    /// Reads the member of this lowerCamelCase name; `None` when it is absent, null or wrong.
    pub fn take<T>(&mut self, name: &str, read: impl FnOnce(Node<'a>) -> Result<T, Refused>) -> Option<T> {
        self.known.extend([name, " "]);
        let mut first = None;
        let mut second = None;
        for (index, member) in self.members.iter_mut().enumerate() {
            if member.name == name || is_snake_case_of(&member.name, name) {
                member.taken = true;
                if first.is_none() {
                    first = Some((index, member.node));
                } else {
                    second = second.or(Some(index));
                }
            }
        }
        if let Some(index) = second {
            self.record_error(index, Refused::here(REPEATED));
        }
        let (index, node) = first.filter(|(_, node)| !node.is_null())?;
        read(node).map_err(|refused| self.record_error(index, refused)).ok()
    }

    /// Checks the members that were taken, and ignores the others.
    ///
    /// # Errors
    /// The first wrong member in the text.
    pub fn so_far(self) -> Result<(), Refused> {
        self.error.map_or(Ok(()), |(_, refused)| Err(refused))
    }

    /// Checks that every member was taken and could be read.
    ///
    /// # Errors
    /// The first unknown or wrong member in the text.
    pub fn finish(mut self) -> Result<(), Refused> {
        if let Some(index) = self.members.iter().position(|member| !member.taken) {
            let known = self.known.trim_end().replace(' ', ", ");
            self.record_error(
                index,
                Refused::here(format_args!("is not a known member; use one of: {known}")),
            );
        }
        self.so_far()
    }

    fn record_error(&mut self, index: usize, refused: Refused) {
        if self.error.as_ref().is_none_or(|(earliest, _)| index < *earliest) {
            self.error = Some((index, refused.within(&self.members[index].name)));
        }
    }
}

/// `idle_since` is the snake case of `idleSince`.
fn is_snake_case_of(key: &str, name: &str) -> bool {
    let snake = |letter: u8| {
        letter.is_ascii_uppercase().then_some(b'_').into_iter().chain([letter.to_ascii_lowercase()])
    };
    key.len() > name.len() && key.bytes().eq(name.bytes().flat_map(snake))
}
