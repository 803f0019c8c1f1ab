//! Divides pods among several machines of about the same size.

use bigfleet_types::Resources;

/// The sum of the sizes on each of at most `machines`, in a fixed order. Each pod in turn goes to the machine that is then
/// least full, as the scheduler will place it.
pub(super) fn split<'r>(
    sizes: impl Iterator<Item = &'r Resources>,
    total: &Resources,
    machines: usize,
) -> Vec<Resources> {
    let names = Vec::from_iter(total.iter());
    let mut parts = vec![vec![0_i64; names.len()]; machines];
    for size in sizes {
        let amounts = Vec::from_iter(names.iter().map(|(name, _)| size.get(name.as_str())));
        // Only the resources that the pod requests count, so that pods with devices are divided evenly too.
        let fullness = |part: &&mut Vec<i64>| {
            let shares = part.iter().zip(&amounts).zip(&names).filter(|((_, amount), _)| **amount > 0);
            let share = |((used, amount), (_, all)): ((&i64, &i64), &(_, i64))| {
                i128::from(*used) * 1_000_000 / i128::from((*all).max(1)) * i128::from(*amount) * 1000
                    / i128::from((*all).max(1))
            };
            shares.map(share).sum::<i128>()
        };
        for (used, amount) in parts.iter_mut().min_by_key(fullness).into_iter().flatten().zip(&amounts) {
            *used = used.saturating_add(*amount);
        }
    }
    parts.retain(|part| part.iter().any(|used| *used > 0));
    parts.sort_unstable();
    let resources =
        |part: Vec<i64>| Resources::from_amounts(names.iter().map(|(name, _)| (*name).clone()).zip(part));
    parts.into_iter().map(resources).collect()
}

#[cfg(test)]
mod tests {
    use bigfleet_types::ResourceName;

    use super::*;

    fn parts(pods: &[(i64, i64)], machines: usize) -> Vec<(i64, i64)> {
        let size = |(cpu, gpu): &(i64, i64)| {
            Resources::from_amounts([
                (ResourceName::new("cpu"), *cpu),
                (ResourceName::new("example.com/gpu"), *gpu),
            ])
        };
        let sizes = Vec::from_iter(pods.iter().map(size));
        let total = sizes.iter().fold(Resources::EMPTY, |sum, size| sum.add(size));
        split(sizes.iter(), &total, machines)
            .iter()
            .map(|part| (part.get("cpu"), part.get("example.com/gpu")))
            .collect()
    }

    #[test]
    fn pods_are_divided_evenly_and_no_machine_is_empty() {
        assert_eq!(parts(&[(2, 0); 5], 2), [(4, 0), (6, 0)]);
        assert_eq!(parts(&[(6, 0), (2, 0), (2, 0), (2, 0)], 2), [(6, 0), (6, 0)]);
        assert_eq!(parts(&[(4, 0), (1, 1), (1, 1)], 2), [(1, 1), (5, 1)]);
        assert_eq!(parts(&[(2, 0)], 4), [(2, 0)]);
    }
}
