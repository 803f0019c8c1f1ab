//! What a platform does with a host by itself.

/// What a platform does with a host by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum HostNotice {
    /// The platform will soon end the host because of its age.
    Expiring,
    /// The platform is evicting the host's pods, and will then end it.
    Leaving,
    /// Something else manages the host now, and its pods keep running.
    Disowned,
}

impl HostNotice {
    /// In the order of their numbers on the wire, which start at 1.
    const ALL: [Self; 3] = [Self::Expiring, Self::Leaving, Self::Disowned];

    /// Converts a wire number. Returns `None` for 0 and for unknown numbers.
    #[must_use]
    pub fn from_number(number: i32) -> Option<Self> {
        Self::ALL.get(usize::try_from(number).ok()?.checked_sub(1)?).copied()
    }

    /// The value of the label.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Expiring => "expiring",
            Self::Leaving => "leaving",
            Self::Disowned => "disowned",
        }
    }

    /// The inverse of [`Self::label`].
    #[must_use]
    pub fn from_label(value: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|notice| notice.label() == value)
    }
}
