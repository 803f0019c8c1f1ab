//! Values of a document, read in place from its JSON text. Numbers keep their digits and repeated keys are refused.

mod object;

use std::collections::{BTreeMap, HashSet};
use std::fmt;

use serde::de::{self, Deserializer as _, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::error::{Refused, shown};
use crate::limits::MAX_KEYS;
use crate::scalar::{self, LeadingZero};

pub use object::Object;

const REPEATED: &str = "is given twice; remove one";

/// One value. Its syntax is valid; its content is checked by the method that reads it.
///
/// A node from JSON is strict: a string must be in quotes and a boolean must not. A node from YAML is
/// [lenient](Self::lenient).
#[derive(Debug, Clone, Copy)]
pub struct Node<'a> {
    raw: &'a RawValue,
    is_lenient: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Object,
    Array,
    String,
    Boolean,
    Null,
    Number,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Object => "an object",
            Self::Array => "an array",
            Self::String => "a string",
            Self::Boolean => "a boolean",
            Self::Null => "null",
            Self::Number => "a number",
        })
    }
}

impl<'a> Node<'a> {
    /// The JSON text of the value.
    #[must_use]
    pub fn source(self) -> &'a str {
        self.raw.get()
    }

    /// The root of a JSON text. [`crate::parse`] also reads YAML.
    ///
    /// # Errors
    /// The text is not JSON.
    pub fn parse(text: &'a str) -> Result<Self, Refused> {
        serde_json::from_str(text).map(|raw| Self { raw, is_lenient: false }).map_err(not_json)
    }

    /// The same value, where the reading method decides the type of each scalar: [`Self::text`] gives a number or
    /// boolean as typed, and the other methods accept YAML's spellings, such as `yes` and `0x1F`.
    #[must_use]
    pub fn lenient(self) -> Self {
        Self { is_lenient: true, ..self }
    }

    /// Whether the value is [lenient](Self::lenient).
    #[must_use]
    pub fn is_lenient(self) -> bool {
        self.is_lenient
    }

    /// Whether the value is null or, in YAML, empty.
    #[must_use]
    pub fn is_null(self) -> bool {
        self.kind() == Kind::Null
    }

    fn kind(self) -> Kind {
        match self.source().as_bytes().first() {
            Some(b'{') => Kind::Object,
            Some(b'[') => Kind::Array,
            Some(b'"') => Kind::String,
            Some(b't' | b'f') => Kind::Boolean,
            Some(b'n') => Kind::Null,
            _ => Kind::Number,
        }
    }

    fn must_be(self, wanted: Kind) -> Result<(), Refused> {
        if self.kind() == wanted { Ok(()) } else { Err(self.is_not(wanted)) }
    }

    fn is_not(self, wanted: impl fmt::Display) -> Refused {
        match self.kind() {
            Kind::Null if self.is_lenient => Refused::here(format_args!("is empty; it must be {wanted}")),
            found => Refused::here(format_args!("must be {wanted}, not {found}")),
        }
    }

    /// The members of an object whose keys the format defines.
    ///
    /// # Errors
    /// The value is not an object.
    pub fn object(self) -> Result<Object<'a>, Refused> {
        self.members().map(Object::new)
    }

    /// The elements of an array.
    ///
    /// # Errors
    /// The value is not an array.
    pub fn array(self) -> Result<Vec<Node<'a>>, Refused> {
        self.each(|_, node| Ok(node))
    }

    /// Reads every element of an array. `read` also gets the element's index.
    ///
    /// # Errors
    /// The value is not an array, or `read` refuses an element.
    pub fn each<T>(
        self,
        mut read: impl FnMut(usize, Node<'a>) -> Result<T, Refused>,
    ) -> Result<Vec<T>, Refused> {
        self.must_be(Kind::Array)?;
        let (mut values, mut refusal) = (Vec::new(), None);
        // Elements are read as they are found, so a huge array of wrong values fails before it takes memory.
        let scanned =
            serde_json::Deserializer::from_str(self.source()).deserialize_seq(Elements(&mut |raw| {
                match read(values.len(), Self { raw, ..self }) {
                    Ok(value) => values.push(value),
                    Err(refused) => refusal = Some(refused.within_element(values.len())),
                }
                refusal.is_none()
            }));
        refusal.map_or_else(|| scanned.map(|()| values).map_err(not_json), Err)
    }

    /// The content of a string.
    ///
    /// # Errors
    /// The value is not a string, nor a lenient number or boolean.
    pub fn text(self) -> Result<String, Refused> {
        match self.kind() {
            Kind::String => serde_json::from_str(self.source()).map_err(not_json),
            Kind::Number | Kind::Boolean if self.is_lenient => Ok(self.source().to_owned()),
            found @ (Kind::Number | Kind::Boolean) => {
                Err(Refused::here(format_args!("must be a string, not {found}; put it in quotes")))
            }
            _ => Err(self.is_not(Kind::String)),
        }
    }

    /// A boolean.
    ///
    /// # Errors
    /// The value is not a boolean.
    pub fn boolean(self) -> Result<bool, Refused> {
        if self.is_lenient && self.kind() == Kind::String {
            let text = self.text()?;
            let wrong =
                || Refused::here(format_args!("{} is not a boolean; write true or false", shown(&text)));
            return scalar::boolean(&text).ok_or_else(wrong);
        }
        self.must_be(Kind::Boolean)?;
        Ok(self.source() == "true")
    }

    /// A map of strings with arbitrary keys.
    ///
    /// # Errors
    /// The value is not an object, a key is repeated, or a value is not a string.
    pub fn text_map(self) -> Result<BTreeMap<String, String>, Refused> {
        let mut map = BTreeMap::new();
        for (name, node) in self.members()? {
            let value = node.text().map_err(|refused| refused.within(&name))?;
            if map.contains_key(&name) {
                return Err(Refused::at(&name, REPEATED));
            }
            map.insert(name, value);
        }
        Ok(map)
    }

    /// The members of an object with arbitrary keys, in the order of the text.
    ///
    /// # Errors
    /// The value is not an object, or a key is repeated.
    pub fn entries(self) -> Result<Vec<(String, Node<'a>)>, Refused> {
        let entries = self.members()?;
        let mut names = HashSet::new();
        match entries.iter().find(|(name, _)| !names.insert(name)) {
            Some((name, _)) => Err(Refused::at(name, REPEATED)),
            None => Ok(entries),
        }
    }

    /// The members of an object in the order of the text, repeated keys included.
    pub(crate) fn members(self) -> Result<Vec<(String, Node<'a>)>, Refused> {
        self.must_be(Kind::Object)?;
        let members = serde_json::Deserializer::from_str(self.source()).deserialize_map(Members(self));
        let too_many = || Refused::here(format_args!("has more than {MAX_KEYS} keys; remove some"));
        members.map_err(|error| if error.is_data() { too_many() } else { not_json(error) })
    }

    /// A whole number, with or without quotes.
    ///
    /// # Errors
    /// The value is not a whole number from `least` to `most`.
    pub fn integer(self, least: i64, most: i64) -> Result<i64, Refused> {
        let token = self.number()?;
        let wrong = || {
            let token = shown(&token);
            Refused::here(format_args!(
                "{} is not a whole number from {least} to {most}",
                token.trim_matches('"')
            ))
        };
        scalar::integer(&token).filter(|n| (least..=most).contains(n)).ok_or_else(wrong)
    }

    /// A 64-bit integer.
    ///
    /// # Errors
    /// As [`Self::integer`].
    pub fn int64(self) -> Result<i64, Refused> {
        self.integer(i64::MIN, i64::MAX)
    }

    /// A 32-bit integer.
    ///
    /// # Errors
    /// As [`Self::integer`].
    pub fn int32(self) -> Result<i32, Refused> {
        let wide = self.integer(i32::MIN.into(), i32::MAX.into())?;
        i32::try_from(wide).map_err(Refused::here)
    }

    /// A floating-point number, with or without quotes, or the string `NaN`, `Infinity` or `-Infinity`.
    ///
    /// # Errors
    /// The value is none of these.
    pub fn double(self) -> Result<f64, Refused> {
        if self.kind() == Kind::String {
            match self.text()?.as_str() {
                "NaN" => return Ok(f64::NAN),
                "Infinity" => return Ok(f64::INFINITY),
                "-Infinity" => return Ok(f64::NEG_INFINITY),
                _ => {}
            }
        }
        self.number()?.parse().map_err(Refused::here)
    }

    /// The number of an enum value that is given by name or by number.
    ///
    /// # Errors
    /// `named` does not know the name, or the value is neither a name nor a number.
    pub fn enumeration<E: Into<i32>>(self, named: fn(&str) -> Option<E>) -> Result<i32, Refused> {
        match self.kind() {
            Kind::String => {
                let name = self.text()?;
                // `0x3` is a string here only because JSON lacks that spelling. A quoted "3" stays a name.
                let spelled = || self.int32().ok().filter(|_| !scalar::is_json_number(&name));
                let unknown = || Refused::here(format_args!("{} is not a known name", shown(&name)));
                named(&name).map(Into::into).or_else(spelled).ok_or_else(unknown)
            }
            Kind::Number => self.int32(),
            _ => Err(self.is_not("the name or number of an enum value")),
        }
    }

    /// The value as a JSON number.
    fn number(self) -> Result<String, Refused> {
        match self.kind() {
            Kind::Number => Ok(self.source().to_owned()),
            Kind::String => {
                let text = self.text()?;
                if scalar::is_json_number(&text) {
                    return Ok(text);
                }
                let spelled = scalar::yaml_number(&text, LeadingZero::Decimal).filter(|_| self.is_lenient);
                spelled.ok_or_else(|| Refused::here(format_args!("{} is not a number", shown(&text))))
            }
            _ => Err(self.is_not(Kind::Number)),
        }
    }
}

fn not_json(error: serde_json::Error) -> Refused {
    if error.is_eof() {
        let reason =
            format!("is not JSON: it ends early, on line {}; check that the file is complete", error.line());
        return Refused::here(reason);
    }
    Refused::here(format_args!("is not JSON: {error}"))
}

/// Calls a function with each element of an array until it returns false.
struct Elements<'f, 'de>(&'f mut dyn FnMut(&'de RawValue) -> bool);

impl<'de> Visitor<'de> for Elements<'_, 'de> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<(), A::Error> {
        while elements.next_element()?.is_some_and(&mut *self.0) {}
        Ok(())
    }
}

/// Collects the members of this object. Its only data error is too many keys.
struct Members<'de>(Node<'de>);

impl<'de> Visitor<'de> for Members<'de> {
    type Value = Vec<(String, Node<'de>)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut members = Vec::new();
        while let Some((name, raw)) = map.next_entry()? {
            if members.len() == MAX_KEYS {
                return Err(de::Error::custom("too many keys"));
            }
            members.push((name, Node { raw, ..self.0 }));
        }
        Ok(members)
    }
}
