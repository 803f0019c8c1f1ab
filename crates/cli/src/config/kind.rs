//! The kinds of flag values: how each is parsed, and which Rust type it yields.

use std::fmt::Display;
use std::marker::PhantomData;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use bigfleet_net::{admin, listen};
use bigfleet_types::duration;

/// The syntax and range of a flag's value.
pub(crate) trait Kind {
    /// The type of the field in the settings struct.
    type Value;
    /// The value's name in the help text.
    const PLACEHOLDER: &'static str;
    /// Whether the flag may be given without a value.
    const IS_SWITCH: bool = false;
    /// Whether the flag may be repeated. Its values are then joined with commas.
    const IS_REPEATED: bool = false;
    /// The flag's default applies only if this other flag is set.
    const REQUIRED_WITHOUT: Option<&'static str> = None;
    /// Whether the default is a listen address whose host is loopback unless `--tls-cert` is set.
    const IS_CONTROL_PORT: bool = false;

    /// Parses a value. The error completes a sentence that begins with the flag and the quoted text.
    fn parse(text: &str) -> Result<Self::Value, String>;

    /// The form that `--print-config` shows, if it differs from the text as typed. [`Kind::parse`] must accept it.
    fn canonical(_value: &Self::Value) -> Option<String> {
        None
    }

    /// The accepted words, if there is a fixed list.
    fn choices() -> Vec<&'static str> {
        Vec::new()
    }
}

/// A value of kind `K`, or `None` for the empty text.
pub(crate) struct Optional<K>(PhantomData<K>);

impl<K: Kind> Kind for Optional<K> {
    type Value = Option<K::Value>;
    const PLACEHOLDER: &'static str = K::PLACEHOLDER;

    fn parse(text: &str) -> Result<Self::Value, String> {
        if text.is_empty() { Ok(None) } else { K::parse(text).map(Some) }
    }

    fn canonical(value: &Self::Value) -> Option<String> {
        value.as_ref().and_then(K::canonical)
    }

    fn choices() -> Vec<&'static str> {
        K::choices()
    }
}

/// Any text, including empty text and several lines.
pub(crate) struct Text;

impl Kind for Text {
    type Value = String;
    const PLACEHOLDER: &'static str = "TEXT";

    fn parse(text: &str) -> Result<String, String> {
        Ok(text.to_owned())
    }
}

/// One non-empty line of text, such as a name.
pub(crate) struct Line;

impl Kind for Line {
    type Value = String;
    const PLACEHOLDER: &'static str = "TEXT";

    fn parse(text: &str) -> Result<String, String> {
        if text.is_empty() {
            Err("must not be empty".to_owned())
        } else if text.contains(['\n', '\r']) {
            // A YAML block scalar ends in a line break that is easy to overlook.
            Err("must not contain a line break; write the value on one line, without `|` or `>`".to_owned())
        } else if text.contains('\0') {
            Err("must not contain a NUL character".to_owned())
        } else {
            Ok(text.to_owned())
        }
    }
}

/// Comma-separated items. Whitespace around an item and empty items are dropped.
pub(crate) struct List;

impl Kind for List {
    type Value = Vec<String>;
    const PLACEHOLDER: &'static str = "LIST";

    fn parse(text: &str) -> Result<Vec<String>, String> {
        Ok(text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect())
    }
}

/// Items of kind `K`, separated by commas or given by repeating the flag.
pub(crate) struct Repeated<K>(PhantomData<K>);

impl<K: Kind> Kind for Repeated<K> {
    type Value = Vec<K::Value>;
    const PLACEHOLDER: &'static str = K::PLACEHOLDER;
    const IS_REPEATED: bool = true;

    fn parse(text: &str) -> Result<Self::Value, String> {
        let parse = |item: &String| {
            K::parse(item)
                .map_err(|problem| if item == text { problem } else { format!("{item:?} {problem}") })
        };
        List::parse(text)?.iter().map(parse).collect()
    }
}

/// The name of a provider, or `default`.
pub(crate) struct ProviderName;

impl Kind for ProviderName {
    type Value = String;
    const PLACEHOLDER: &'static str = "NAME";

    fn parse(text: &str) -> Result<String, String> {
        bigfleet_types::provider::check_name(text)
            .map(|()| text.to_owned())
            .map_err(|error| error.to_string())
    }
}

/// The path of a file or directory.
pub(crate) struct FilePath;

impl Kind for FilePath {
    type Value = PathBuf;
    const PLACEHOLDER: &'static str = "PATH";

    fn parse(text: &str) -> Result<PathBuf, String> {
        Line::parse(text).map(PathBuf::from)
    }
}

/// A `host:port` to connect to. The client that uses it checks the host and an optional scheme.
pub(crate) struct Address;

impl Kind for Address {
    type Value = String;
    const PLACEHOLDER: &'static str = "HOST:PORT";

    fn parse(text: &str) -> Result<String, String> {
        let text = Line::parse(text)?;
        match text.rsplit_once(':').map(|(_, port)| port.parse::<u16>()) {
            Some(Ok(_)) => Ok(text),
            _ => Err("is not host:port with a port from 0 to 65535".to_owned()),
        }
    }
}

/// A `host:port` to listen on. An empty host means all interfaces, and port 0 any free port.
pub(crate) struct Listen;

impl Kind for Listen {
    type Value = listen::Addr;
    const PLACEHOLDER: &'static str = "HOST:PORT";

    fn parse(text: &str) -> Result<listen::Addr, String> {
        text.parse().map_err(|error| match error {
            listen::Error::Syntax { problem, .. } => {
                format!("is not a listen address: {problem}; write host:port, :port or [v6-address]:port")
            }
            other => other.to_string(),
        })
    }
}

/// As [`Listen`], for a port that accepts commands. Write its default as `:PORT`; without TLS that means loopback.
pub(crate) struct ControlListen;

impl Kind for ControlListen {
    type Value = listen::Addr;
    const PLACEHOLDER: &'static str = Listen::PLACEHOLDER;
    const IS_CONTROL_PORT: bool = true;

    fn parse(text: &str) -> Result<listen::Addr, String> {
        Listen::parse(text)
    }
}

/// As [`Listen`], or `0` for no listener.
pub(crate) struct ListenOrOff;

impl Kind for ListenOrOff {
    type Value = admin::Addr;
    const PLACEHOLDER: &'static str = "HOST:PORT";

    fn parse(text: &str) -> Result<admin::Addr, String> {
        if text == "0" { Ok(admin::Addr::Off) } else { Listen::parse(text).map(admin::Addr::On) }
    }
}

/// A boolean, in any spelling that Go's flags accept.
pub(crate) struct Switch;

impl Kind for Switch {
    type Value = bool;
    const PLACEHOLDER: &'static str = "BOOL";
    const IS_SWITCH: bool = true;

    fn parse(text: &str) -> Result<bool, String> {
        match text {
            "true" | "True" | "TRUE" | "t" | "T" | "1" => Ok(true),
            "false" | "False" | "FALSE" | "f" | "F" | "0" => Ok(false),
            _ => Err("is neither true nor false".to_owned()),
        }
    }

    fn canonical(value: &bool) -> Option<String> {
        Some(value.to_string())
    }
}

/// A [`Switch`], or `None` for `auto`, with which the program decides.
pub(crate) struct AutoSwitch;

impl Kind for AutoSwitch {
    type Value = Option<bool>;
    const PLACEHOLDER: &'static str = Switch::PLACEHOLDER;
    const IS_SWITCH: bool = true;

    fn parse(text: &str) -> Result<Option<bool>, String> {
        match text {
            "auto" => Ok(None),
            _ => Switch::parse(text).map(Some).map_err(|_| "is neither true nor false nor auto".to_owned()),
        }
    }

    fn canonical(value: &Option<bool>) -> Option<String> {
        value.as_ref().and_then(Switch::canonical)
    }
}

/// A duration that may be zero.
pub(crate) struct AnyDuration;

impl Kind for AnyDuration {
    type Value = Duration;
    const PLACEHOLDER: &'static str = "DURATION";

    fn parse(text: &str) -> Result<Duration, String> {
        duration::parse(text).map_err(|error| error.to_string())
    }

    fn canonical(value: &Duration) -> Option<String> {
        Some(duration::print(*value))
    }
}

/// A duration above zero.
pub(crate) struct PositiveDuration;

impl Kind for PositiveDuration {
    type Value = Duration;
    const PLACEHOLDER: &'static str = "DURATION";

    fn parse(text: &str) -> Result<Duration, String> {
        match AnyDuration::parse(text)? {
            Duration::ZERO => Err("must be longer than zero".to_owned()),
            positive => Ok(positive),
        }
    }

    fn canonical(value: &Duration) -> Option<String> {
        AnyDuration::canonical(value)
    }
}

/// An integer from `MIN` to `MAX` that fits `T`.
pub(crate) struct Count<T, const MIN: u64 = 0, const MAX: u64 = { u64::MAX }>(PhantomData<T>);

impl<T: FromStr + Display, const MIN: u64, const MAX: u64> Kind for Count<T, MIN, MAX> {
    type Value = T;
    const PLACEHOLDER: &'static str = "N";

    fn parse(text: &str) -> Result<T, String> {
        if !text.parse::<u64>().is_ok_and(|count| count >= MIN) {
            return Err(format!("is not an integer of at least {MIN}"));
        }
        let value = text.parse().ok().filter(|_| text.parse::<u64>().is_ok_and(|count| count <= MAX));
        value.ok_or_else(|| format!("must be at most {}", MAX.min(u64::MAX >> (64 - 8 * size_of::<T>()))))
    }

    fn canonical(value: &T) -> Option<String> {
        Some(value.to_string())
    }
}

/// A number of simulated machines.
pub(crate) type Machines<T, const MIN: u64 = 0> =
    Count<T, MIN, { bigfleet_provider_kit::seeds::MAX_MACHINES }>;

/// A number from 0 to 1.
pub(crate) struct Fraction;

impl Kind for Fraction {
    type Value = f64;
    const PLACEHOLDER: &'static str = "NUMBER";

    fn parse(text: &str) -> Result<f64, String> {
        number(text, 1.0).ok_or_else(|| "is not a number from 0 to 1".to_owned())
    }

    fn canonical(value: &f64) -> Option<String> {
        Some(value.to_string())
    }
}

/// A finite number of at least 0.
pub(crate) struct Number;

impl Kind for Number {
    type Value = f64;
    const PLACEHOLDER: &'static str = "NUMBER";

    fn parse(text: &str) -> Result<f64, String> {
        number(text, f64::MAX).ok_or_else(|| "is not a number of at least 0".to_owned())
    }

    fn canonical(value: &f64) -> Option<String> {
        Some(value.to_string())
    }
}

fn number(text: &str, max: f64) -> Option<f64> {
    text.parse().ok().filter(|number| (0.0..=max).contains(number))
}

/// A size from 1 to `MAX` bytes, with an optional suffix `Ki`, `Mi` or `Gi`.
pub(crate) struct Bytes<const MAX: u64>;

impl<const MAX: u64> Kind for Bytes<MAX> {
    type Value = usize;
    const PLACEHOLDER: &'static str = "BYTES";

    fn parse(text: &str) -> Result<usize, String> {
        let (digits, shift) = [("Ki", 10), ("Mi", 20), ("Gi", 30)]
            .into_iter()
            .find_map(|(suffix, shift)| text.strip_suffix(suffix).map(|digits| (digits, shift)))
            .unwrap_or((text, 0));
        match digits.parse::<u64>().ok().and_then(|count| count.checked_mul(1 << shift)) {
            Some(bytes) if (1..=MAX).contains(&bytes) => Ok(usize::try_from(bytes).unwrap_or(usize::MAX)),
            _ => Err(format!("is not a size from 1 to {MAX} bytes, such as 67108864 or 64Mi")),
        }
    }

    fn canonical(value: &usize) -> Option<String> {
        Some(value.to_string())
    }
}

/// A type whose values are selected by name, for [`OneOf`].
pub(crate) trait Choice: Copy + 'static {
    /// Each accepted word with its value.
    const WORDS: &'static [(&'static str, Self)];
}

/// One of the words of `T`.
pub(crate) struct OneOf<T>(PhantomData<T>);

impl<T: Choice> Kind for OneOf<T> {
    type Value = T;
    const PLACEHOLDER: &'static str = "WORD";

    fn parse(text: &str) -> Result<T, String> {
        let found = T::WORDS.iter().find(|(word, _)| *word == text);
        found.map(|(_, value)| *value).ok_or_else(|| format!("must be one of {}", Self::choices().join(", ")))
    }

    fn choices() -> Vec<&'static str> {
        T::WORDS.iter().map(|(word, _)| *word).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_values_are_parsed_to_their_type() {
        assert_eq!(["true", "True", "F"].map(Switch::parse), [Ok(true), Ok(true), Ok(false)]);
        assert_eq!(AnyDuration::parse("0"), Ok(Duration::ZERO));
        assert_eq!(Count::<u32, 1>::parse("32"), Ok(32));
        assert_eq!(Fraction::parse("0.05"), Ok(0.05));
        assert_eq!(Bytes::<{ 1 << 30 }>::parse("64Mi"), Ok(64 << 20));
        assert_eq!(Address::parse("dns:///host:1").as_deref(), Ok("dns:///host:1"));
        assert_eq!(Listen::parse(":7780").map(|address| address.port()), Ok(7780));
        assert_eq!(Listen::parse("[::1]:0").unwrap().host(), "::1");
        assert_eq!(ListenOrOff::parse("0"), Ok(admin::Addr::Off));
        assert_eq!(List::parse(" a,,b \n").unwrap(), ["a", "b"]);
        assert_eq!(Optional::<FilePath>::parse(""), Ok(None));
    }

    #[test]
    fn invalid_values_are_refused_with_the_rule() {
        for (problem, rule) in [
            (Switch::parse("yes").err(), "neither true nor false"),
            (Count::<u32, 1>::parse("0").err(), "at least 1"),
            (Count::<u64>::parse("-1").err(), "at least 0"),
            (Count::<u32>::parse("4294967296").err(), "at most 4294967295"),
            (Fraction::parse("1.01").err(), "from 0 to 1"),
            (Fraction::parse("NaN").err(), "from 0 to 1"),
            (Number::parse("inf").err(), "at least 0"),
            (Bytes::<{ 256 << 20 }>::parse("1Gi").err(), "to 268435456 bytes"),
            (Address::parse("host:70000").err(), "host:port"),
            (Listen::parse("7780").err(), "no port"),
            (Listen::parse("0").err(), "no port"),
            (PositiveDuration::parse("0s").err(), "longer than zero"),
            (Line::parse("").err(), "not be empty"),
            (Optional::<FilePath>::parse("data\n").err(), "line break"),
            (FilePath::parse("a\0b").err(), "NUL"),
        ] {
            assert!(problem.as_ref().is_some_and(|problem| problem.contains(rule)), "{rule}: {problem:?}");
        }
    }
}
