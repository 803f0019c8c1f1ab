//! The catalogue as release 0.3.0 offered it. It is a re-export now, which cargo-semver-checks cannot follow, so this
//! test uses each item with its released signature.

use bigfleet_input::Limits;
use bigfleet_operator::placement::Labels;
use bigfleet_types::{CapacityType, NanoDollars, Probability, Resources};
use bigfleet_what_if::savings::{Catalogue, Entry};

#[test]
fn the_catalogue_keeps_its_path_and_signatures() -> Result<(), String> {
    let _: (Limits, Catalogue) = (Catalogue::LIMITS, Catalogue::default());
    assert!(Catalogue::built_in()?.entries().count() > 1000);
    let catalogue: Catalogue = Catalogue::read("name,cpu,memory,price\nm,2,8Gi,0.5\n")?;
    let entry: Entry = catalogue.entries().next().unwrap().clone();
    assert_ne!(entry, Entry::default());
    let Entry { instance_type, capacity_type, zones, price, resources, .. } = entry.clone();
    let _: (Vec<String>, Probability, Resources, Labels, Option<u64>) =
        (zones, entry.interruption_probability, entry.allocatable, entry.labels, entry.count);
    assert_eq!(
        (instance_type, capacity_type, resources.get("cpu")),
        ("m".to_owned(), CapacityType::OnDemand, 2000)
    );
    assert_eq!(Some(price), NanoDollars::from_dollars(0.5));
    Ok(())
}
