//! A recurring period: a cron schedule and a duration.

use std::time::Duration;

use bigfleet_input::{Refused, shown};
use bigfleet_types::UnixNanos;
use cronexpr::Crontab;
use jiff::Timestamp;

const SHORTHANDS: [(&str, &str); 7] = [
    ("@hourly", "0 * * * *"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@weekly", "0 0 * * 0"),
    ("@monthly", "0 0 1 * *"),
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
];

#[derive(Debug, Clone)]
pub(super) struct Window {
    /// The five fields and the time zone.
    text: String,
    /// It opens whenever one of them fires.
    opens: Vec<Crontab>,
    length: Duration,
}

impl PartialEq for Window {
    fn eq(&self, other: &Self) -> bool {
        (&self.text, self.length) == (&other.text, other.length)
    }
}

impl Eq for Window {}

impl Window {
    /// # Errors
    /// The zone is unknown, or the schedule is malformed or never fires.
    pub(super) fn new(schedule: &str, length: Duration, zone: Option<&str>) -> Result<Self, Refused> {
        let zone = zone.unwrap_or("UTC");
        if jiff::tz::TimeZone::get(zone).is_err() {
            let reason = format_args!("{} is unknown; write an IANA name such as Europe/Paris", shown(zone));
            return Err(Refused::at("timeZone", reason));
        }
        let refuse = |problem: &str| Refused::at("schedule", format_args!("{} {problem}", shown(schedule)));
        let shorthand = SHORTHANDS.into_iter().find(|(name, _)| *name == schedule.trim());
        // Kubernetes allows the days and months in lower case.
        let fields = shorthand.map_or(schedule, |(_, fields)| fields).to_ascii_uppercase().replace('?', "*");
        let text = format!("{fields} {zone}");
        let opens = by_day_field(&fields)
            .into_iter()
            .map(|fields| cronexpr::parse_crontab(&format!("{fields} {zone}")));
        let mut opens: Vec<Crontab> = opens.collect::<Result<_, _>>().map_err(|_| {
            refuse(
                "is not a cron schedule; write minute, hour, day, month and weekday, such as \"0 9 * * 1-5\"",
            )
        })?;
        opens.retain(|opens| opens.find_next(Timestamp::UNIX_EPOCH).is_ok());
        if opens.is_empty() {
            return Err(refuse("names a day that does not exist"));
        }
        Ok(Self { text, opens, length })
    }

    /// Budgets only restrict, so a window that cannot be evaluated counts as open.
    pub(super) fn is_open(&self, now: UnixNanos) -> bool {
        let next_start = |opens: &Crontab| {
            let earliest = i128::from(now.0) - i128::try_from(self.length.as_nanos()).ok()?;
            opens.find_next(Timestamp::from_nanosecond(earliest).ok()?).ok()
        };
        let has_begun = |opens| {
            next_start(opens).is_none_or(|start| start.timestamp().as_nanosecond() <= i128::from(now.0))
        };
        self.opens.iter().any(has_begun)
    }
}

/// As in Karpenter, a day that meets either of two restricted day fields counts, even if one has a step.
fn by_day_field(fields: &str) -> Vec<String> {
    let is_restricted = |field: &str| !field.split(',').any(|part| matches!(part, "*" | "*/1"));
    match Vec::from_iter(fields.split_whitespace())[..] {
        [minute, hour, day, month, weekday] if is_restricted(day) && is_restricted(weekday) => {
            vec![format!("{minute} {hour} {day} {month} *"), format!("{minute} {hour} * {month} {weekday}")]
        }
        _ => vec![fields.to_owned()],
    }
}
