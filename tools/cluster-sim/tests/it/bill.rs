//! The benchmark of the bill over time.

use std::process::Command;

#[test]
fn an_hour_is_measured_and_its_causes_add_up_to_the_excess() {
    let flags = ["--load=day", "--pods=30", "--hours=1", "--seeds=1"];
    let output = Command::new(env!("CARGO_BIN_EXE_bill")).args(flags).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let table = String::from_utf8(output.stdout).unwrap();
    let cells = table.lines().last().unwrap().split('|').skip(3).take(6);
    let numbers = Vec::from_iter(cells.map(|cell| cell.trim_matches([' ', '%']).parse::<f64>().unwrap()));
    let (excess, causes) = (100.0 * (numbers[0] - 1.0), numbers[1..].iter().sum::<f64>());
    assert!(excess > 0.0 && (excess - causes).abs() < 0.5, "{table}");
}

#[test]
fn a_commitment_is_measured_shared_and_divided() {
    for sharing in ["shared", "divided"] {
        let flags = ["--clusters=2", "--pods=30", "--hours=1", "--seeds=1", "--commitment", sharing];
        let output = Command::new(env!("CARGO_BIN_EXE_bill")).args(flags).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        assert!(String::from_utf8(output.stdout).unwrap().contains("With the commitment, a cluster pays $"));
    }
}
