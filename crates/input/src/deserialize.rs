//! Reads a [`Node`] into a type that derives `Deserialize`, with key paths in the errors.

use std::fmt;

use serde::de::value::StrDeserializer;
use serde::de::{self, DeserializeOwned, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

use crate::error::{Refused, shown};
use crate::limits::{MAX_DEPTH, too_deep};
use crate::node::Node;

impl Node<'_> {
    /// Reads the value as a `T` that is built from structs, maps, lists, options, unit variants and scalars.
    ///
    /// Scalars are read [leniently](Self::lenient). A null field is absent, and a null value of a map is empty.
    ///
    /// # Errors
    /// The first key that is unknown, repeated, missing or of the wrong type.
    pub fn deserialize<T: DeserializeOwned>(self) -> Result<T, Refused> {
        T::deserialize(Reader { node: self.lenient(), depth: 0 }).map_err(|Error(refused)| refused)
    }
}

/// Replaces serde's messages, which speak of Rust types.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
struct Error(#[from] Refused);

impl de::Error for Error {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self(Refused::here(message))
    }

    fn unknown_field(_: &str, known: &'static [&'static str]) -> Self {
        Self::custom(format_args!("is an unknown key; use one of: {}", known.join(", ")))
    }

    fn unknown_variant(name: &str, known: &'static [&'static str]) -> Self {
        Self::custom(format_args!("{} is not a known name; use one of: {}", shown(name), known.join(", ")))
    }

    fn missing_field(name: &'static str) -> Self {
        Self(Refused::at(name, "is missing or empty; give it a value"))
    }
}

struct Reader<'a> {
    node: Node<'a>,
    /// The number of enclosing collections. A recursive type would otherwise follow any nesting and overflow the stack.
    depth: usize,
}

impl Reader<'_> {
    fn child_depth(&self) -> Result<usize, Refused> {
        if self.depth < MAX_DEPTH { Ok(self.depth + 1) } else { Err(Refused::here(too_deep())) }
    }
}

macro_rules! integers {
    ($($method:ident $type:ty),*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            let most = i64::try_from(i128::from(<$type>::MAX)).unwrap_or(i64::MAX);
            let least = i64::try_from(i128::from(<$type>::MIN)).unwrap_or(i64::MIN);
            visitor.visit_i64(self.node.integer(least, most)?)
        }
    )*};
}

impl<'de> Deserializer<'de> for Reader<'_> {
    type Error = Error;

    /// Without a wanted type, every scalar is its text.
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.node.source().as_bytes().first() {
            Some(b'{') => self.deserialize_map(visitor),
            Some(b'[') => self.deserialize_seq(visitor),
            _ if self.node.is_null() => visitor.visit_unit(),
            _ => self.deserialize_string(visitor),
        }
    }

    integers!(
        deserialize_i8 i8, deserialize_i16 i16, deserialize_i32 i32, deserialize_i64 i64,
        deserialize_u8 u8, deserialize_u16 u16, deserialize_u32 u32, deserialize_u64 u64
    );

    fn deserialize_f32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_f64(visitor)
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_f64(self.node.double()?)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bool(self.node.boolean()?)
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_string(visitor)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_string(if self.node.is_null() { String::new() } else { self.node.text()? })
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.node.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let elements = if self.node.is_null() { Vec::new() } else { self.node.array()? };
        visitor.visit_seq(Elements { rest: elements.into_iter().enumerate(), depth: self.child_depth()? })
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_struct("", &[], visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let mut entries = if self.node.is_null() { Vec::new() } else { self.node.entries()? };
        entries.retain(|(key, node)| !(node.is_null() && fields.contains(&key.as_str())));
        visitor.visit_map(Entries { rest: entries.into_iter(), current: None, depth: self.child_depth()? })
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_enum(StrDeserializer::<Error>::new(&self.node.text()?))
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    serde::forward_to_deserialize_any! { char bytes byte_buf unit unit_struct tuple tuple_struct identifier }
}

struct Elements<'a> {
    rest: std::iter::Enumerate<std::vec::IntoIter<Node<'a>>>,
    depth: usize,
}

impl<'de> SeqAccess<'de> for Elements<'_> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        let Some((index, node)) = self.rest.next() else { return Ok(None) };
        let element = match node.is_null() {
            true => Err(Error(Refused::here("is empty; give it a value or remove it"))),
            false => seed.deserialize(Reader { node, depth: self.depth }),
        };
        element.map(Some).map_err(|Error(refused)| Error(refused.within_element(index)))
    }
}

struct Entries<'a> {
    rest: std::vec::IntoIter<(String, Node<'a>)>,
    current: Option<(String, Node<'a>)>,
    depth: usize,
}

impl<'de> MapAccess<'de> for Entries<'_> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        self.current = self.rest.next();
        let Some((key, _)) = &self.current else { return Ok(None) };
        seed.deserialize(StrDeserializer::new(key))
            .map(Some)
            .map_err(|Error(refused)| Error(refused.within(key)))
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        let (key, node) = self.current.take().ok_or_else(|| Refused::here("has a value without a key"))?;
        seed.deserialize(Reader { node, depth: self.depth })
            .map_err(|Error(refused)| Error(refused.within(&key)))
    }
}
