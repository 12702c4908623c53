//! Tests lists of product instances: a directory that follows the state must find the same as a simple search of all
//! instances, in the same order.

use fixtures::rig::*;
use fixtures::steps::steps;
use license::*;
use listing::{Directory, *};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use std::cell::Cell;
use std::sync::Arc;

/// The searched texts: nothing, names, devices, types, versions, places, page texts, and one that does not occur.
const TEXTS: [&str; 12] =
    ["", "HOST-1", "sn1", "udi_pid:pi", "pi", "3.10", "lab", "ONE", "Rack 7", "Out of Comp", "1\nudi", "nowhere"];
const COLUMNS: [InstanceColumn; 6] = [
    InstanceColumn::Registered,
    InstanceColumn::Name,
    InstanceColumn::ProductType,
    InstanceColumn::VirtualAccount,
    InstanceColumn::LastContact,
    InstanceColumn::Compliance,
];

fn covered(state: &State, instance: &Instance) -> bool {
    state.authorization(instance.id).unwrap().in_compliance()
}

/// The name for sorting and searching: that of the host, then that of the device.
fn text(instance: &Instance) -> String {
    let udi = format!("UDI_PID:{};UDI_SN:{};\n", instance.udi.pid, instance.udi.sn);
    instance.host_name.as_ref().map_or(udi.clone(), |host| format!("{host}\n{udi}")).to_lowercase()
}

/// With numbers of equal length, the plain order is the natural one.
fn padded(text: &str) -> Vec<u8> {
    let pad = |run: &[u8]| [&vec![b'0'; if run[0].is_ascii_digit() { 20 - run.len() } else { 0 }][..], run].concat();
    text.as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit()).flat_map(pad).collect()
}

/// The same search, but without a directory.
fn plainly(state: &State, wanted: &InstanceSearch<'_>) -> (Vec<InstanceId>, usize) {
    let needle = wanted.search.to_lowercase();
    let account = |i: &Instance| state.account(state.virtual_account(i.va).unwrap().account).unwrap();
    let va = |i: &Instance| state.virtual_account(i.va).unwrap().name.to_lowercase();
    let mut found: Vec<&Instance> = state.instances(None).collect();
    found.retain(|i| match wanted.within {
        Within::Server => true,
        Within::Account(id) => account(i).id == id,
        Within::VirtualAccounts(vas) => vas.contains(&i.va),
    });
    found.retain(|i| wanted.contact.contains(&i.last_contact.0));
    found.retain(|i| wanted.after.is_none_or(|after| i.id > after));
    found.retain(|i| wanted.product_type.is_none_or(|wanted| *wanted == *i.product_type));
    found.retain(|i| wanted.in_compliance.is_none_or(|wanted| wanted == covered(state, i)));
    found.retain(|i| {
        let compliance = if covered(state, i) { "" } else { "Out of Compliance" };
        let more = [compliance, &i.product_type, &i.software_version, &account(i).name].join("\n").to_lowercase();
        let texts = [text(i), more, va(i), i.location.as_deref().unwrap_or_default().to_lowercase()];
        needle.is_empty() || texts.iter().any(|text| text.split('\n').any(|line| line.contains(&needle)))
    });
    let name = |i: &Instance| (padded(&text(i)), i.id);
    match wanted.order.by {
        InstanceColumn::Registered => {}
        InstanceColumn::Name => found.sort_by_cached_key(|i| name(i)),
        InstanceColumn::ProductType => found.sort_by_cached_key(|i| (padded(&i.product_type.to_lowercase()), name(i))),
        InstanceColumn::VirtualAccount => found.sort_by_cached_key(|i| (padded(&va(i)), name(i))),
        InstanceColumn::LastContact => found.sort_by_cached_key(|i| (i.last_contact, i.id)),
        InstanceColumn::Compliance => found.sort_by_cached_key(|i| (covered(state, i), name(i))),
    }
    if wanted.order.descending {
        found.reverse();
    }
    let total = found.len();
    let ids = found.into_iter().map(|i| i.id);
    (ids.skip(wanted.window.offset).take(wanted.window.limit).collect(), total)
}

/// Searches by some host names find the instances with these names, and no others.
fn compare_host_names(directory: &Directory) -> Result<(), String> {
    let named = |i: &Instance| i.host_name.as_deref().map(str::to_lowercase);
    let all: Vec<_> = directory.state().instances(None).map(|i| (named(i), i.id)).collect();
    for name in all.iter().filter_map(|(name, _)| name.as_ref()).step_by(97) {
        let expected: Vec<_> =
            all.iter().filter(|(other, _)| other.as_ref() == Some(name)).map(|(_, id)| *id).collect();
        let mut found = directory.with_host_name(&name.to_uppercase());
        found.sort();
        ensure(found == expected, &format!("{name}: {found:?}, but the simple search finds {expected:?}"))?;
        let half = &name[..name.len() - 1];
        let other = all.iter().any(|(other, _)| other.as_deref() == Some(half));
        ensure(other || directory.with_host_name(half).is_empty(), &format!("{half} is a name"))?;
    }
    Ok(())
}

/// The sums for reports, but without a directory.
fn plain_sums(state: &State) -> Sums {
    let mut sums = Sums::new();
    for instance in state.instances(None) {
        let sum = sums.entry(instance.va).or_default().entry(instance.product_type.clone()).or_default();
        sum.out_of_compliance += u64::from(!covered(state, instance));
        let passed = |days: &u64| instance.last_contact.plus(days * Millis::DAY) <= state.now();
        sum.seen[[1, 30, 90].partition_point(passed)] += 1;
        for &(license, count) in instance.usage.iter() {
            let used = UseSum { instances: 1, count, most: (count, std::cmp::Reverse(instance.id)) };
            sum.licenses.entry(license).or_default().add(used);
        }
    }
    sums
}

/// Returns the number of rows.
fn compare_search(directory: &Directory, wanted: &InstanceSearch<'_>) -> Result<usize, String> {
    let (found, expected) = (directory.find(wanted), plainly(directory.state(), wanted));
    let same = (&found.rows, found.total) == (&expected.0, expected.1);
    ensure(same, &format!("{wanted:?}: {found:?}, but the simple search finds {expected:?}"))?;
    Ok(found.rows.len())
}

/// The list without a filter, in each order. `seed` chooses the direction and the page.
fn compare_pages(directory: &Directory, seed: usize) -> Result<(), String> {
    let total = directory.state().instances(None).count();
    let offset = [0, total / 3, total / 2, total.saturating_sub(1), usize::MAX][seed % 5];
    COLUMNS.into_iter().try_for_each(|by| {
        let wanted = InstanceSearch {
            contact: 0..u64::MAX,
            within: Within::Server,
            search: "",
            product_type: None,
            in_compliance: None,
            order: Order { by, descending: seed.is_multiple_of(2) },
            after: None,
            window: Window { offset, limit: 50 },
        };
        compare_search(directory, &wanted).map(drop)
    })
}

fn compare(directory: &Directory, seed: usize) -> Result<usize, String> {
    compare_host_names(directory)?;
    compare_pages(directory, seed)?;
    let (found, expected) = (directory.sums(), plain_sums(directory.state()));
    ensure(found == expected, &format!("the sums are {found:?}, but the simple ones are {expected:?}"))?;
    let mut uses = Uses::new();
    for (va, sum) in expected.iter().flat_map(|(va, types)| types.values().map(move |sum| (*va, sum))) {
        sum.licenses.iter().for_each(|(license, used)| uses.entry((va, *license)).or_default().add(*used));
    }
    ensure(
        directory.uses() == uses,
        &format!("the uses are {:?}, but the simple ones are {uses:?}", directory.uses()),
    )?;
    let state = &**directory.state();
    let instances: Vec<InstanceId> = state.instances(None).map(|i| i.id).collect();
    let vas: Vec<_> = state.accounts().flat_map(|a| state.virtual_accounts(a.id)).map(|va| va.id).collect();
    let accounts: Vec<_> = state.accounts().map(|a| a.id).collect();
    let middle = state.instances(None).nth(instances.len() / 2).map_or(START, |i| i.last_contact.0);
    let mut most = 0;
    for (n, by) in COLUMNS.into_iter().cycle().take(24).enumerate() {
        let n = seed + n;
        let within = match (n % 3, accounts.get(n % accounts.len().max(1))) {
            (0, Some(account)) => Within::Account(*account),
            (1, _) => Within::VirtualAccounts(&vas[..vas.len().min(n % 4)]),
            _ => Within::Server,
        };
        let wanted = InstanceSearch {
            contact: [0..u64::MAX, middle..u64::MAX, 0..u64::MAX, 0..middle][n / 11 % 4].clone(),
            within,
            search: TEXTS[n / 2 % TEXTS.len()],
            product_type: [None, Some("PI"), None, Some("none")][n / 3 % 4],
            in_compliance: [None, Some(true), Some(false)][n / 5 % 3],
            order: Order { by, descending: n.is_multiple_of(2) },
            after: if n.is_multiple_of(7) { instances.get(n % 5).copied() } else { None },
            window: Window { offset: n % 3, limit: [1, 3, usize::MAX][n / 7 % 3] },
        };
        most = most.max(compare_search(directory, &wanted)?);
    }
    Ok(most)
}

#[test]
fn a_directory_that_follows_the_state_finds_the_same_as_a_simple_search() {
    let config = Config { cases: 64, failure_persistence: None, max_shrink_iters: 500, ..Config::default() };
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &[9; 32]);
    let most = Cell::new(0);
    let result = TestRunner::new_with_rng(config, rng).run(&(steps(120), 1..20usize), |(steps, pace)| {
        let mut rig = lively();
        steps.iter().try_for_each(|step| rig.step(step)).map_err(TestCaseError::fail)?;
        let (mut directory, mut state) = (Directory::default(), State::default());
        for (n, (at, request)) in rig.past.into_iter().enumerate() {
            state.apply(Stamp::at(Millis(at)), &request, &mut Changes::new());
            if n % pace == 0 {
                directory.follow(&Arc::new(state.clone()));
                most.set(most.get().max(compare(&directory, n).map_err(TestCaseError::fail)?));
            }
        }
        Ok(())
    });
    result.unwrap();
    assert!(most.get() >= 5, "the lists were too short: {}", most.get());
}

/// Many instances change, so the directory is rebuilt. Then the state is replaced by one with another history.
#[test]
fn a_directory_is_right_after_many_removals_and_with_another_history() {
    let mut rig = Rig::initialized();
    let account = rig.active_account("one", catalog(5));
    let va = rig.state.account(account).unwrap().default_va;
    let token = rig.token(va, 0, true);
    let mut state = rig.state.clone();
    let run = |state: &mut State, command: Command| {
        let request = Request { id: None, actor: "test".into(), command };
        let outcome = state.apply(Stamp::at(Millis(START)), &request, &mut Changes::new());
        assert!(!matches!(outcome, Outcome::Refused(_)), "{outcome:?}");
    };
    let mut directory = Directory::of(&Arc::new(state.clone()));
    for device in 0..3_000 {
        let certificate = rig.certificate(1);
        let mut command = register(token, device, certificate);
        let Command::Register { product_type, .. } = &mut command else { panic!("{command:?}") };
        *product_type = ["PI", "router", "Camera"][device as usize % 7 % 3].into();
        run(&mut state, command);
    }
    directory.follow(&Arc::new(state.clone()));
    compare(&directory, 0).unwrap();
    (1..10).for_each(|seed| compare_pages(&directory, seed).unwrap());
    let ids: Vec<InstanceId> = state.instances(None).map(|i| i.id).collect();
    // The second round changes the location of some instances in rack 7.
    for racks in [8, 9] {
        for (n, instance) in ids.iter().step_by(3).enumerate() {
            let location = format!("Berlin, rack {}", n % racks);
            run(&mut state, Command::SetLocation { instance: *instance, location });
        }
        directory.follow(&Arc::new(state.clone()));
        compare(&directory, 0).unwrap();
    }
    let before = state.clone();
    for instance in ids.into_iter().filter(|id| id.0 % 3 != 0) {
        run(&mut state, Command::RemoveInstance { instance });
        if instance.0 % 50 == 0 {
            directory.follow(&Arc::new(state.clone()));
        }
    }
    directory.follow(&Arc::new(state));
    compare(&directory, 1).unwrap();
    directory.follow(&Arc::new(before));
    compare(&directory, 2).unwrap();
}

#[test]
fn a_window_has_the_same_rows_as_a_fully_sorted_list() {
    let windows =
        [(0, 0), (0, 10), (3, 1), (900, 50), (9_990, 20), (9_999, 1), (10_000, 5), (20_000, 1), (1, usize::MAX)];
    // Sorted, mixed, and almost reversed.
    for step in [1, 37, 9_999] {
        for (offset, limit) in windows {
            let places = usize::min(offset, 10_000)..usize::saturating_add(offset, limit).min(10_000);
            let rows = listing::cut((0..10_000).map(|n| n * step % 10_000), places);
            let expected: Vec<u32> = (0..10_000).skip(offset).take(limit).collect();
            assert_eq!(rows, expected, "{step} {offset} {limit}");
        }
    }
}
