//! The store.

use central::internals::{UNFINISHED, key};
use central::{Batch, Store, StoreError};

#[test]
fn records_and_bytes_are_kept_after_reopening() {
    let dir = tempfile::tempdir().unwrap();
    let bytes: Vec<u8> = (0..200_000u32).map(|i| i as u8).collect();
    std::fs::write(dir.path().join(UNFINISHED), b"half").unwrap();
    {
        let store = Store::create(dir.path()).unwrap();
        let mut batch = Batch::default();
        batch.put(&key(&["a", "1"]), &1);
        batch.put(&key(&["a", "2"]), &2);
        batch.put(&key(&["ab", "3"]), &3);
        batch.put_bytes("bytes", bytes.clone());
        store.commit(batch).unwrap();
        assert!(matches!(Store::open(dir.path()), Err(StoreError::Locked(_))));
        assert!(matches!(Store::create(dir.path()), Err(StoreError::Io { .. })));
    }
    let store = Store::open(dir.path()).unwrap();
    assert_eq!(store.scan::<u32>(&["a"]).unwrap(), [1, 2]);
    assert_eq!(store.bytes("bytes").unwrap().unwrap(), bytes);
    let mut batch = Batch::default();
    batch.remove("bytes");
    batch.put(&key(&["a", "1"]), &4);
    store.commit(batch).unwrap();
    assert_eq!(store.scan::<u32>(&["a"]).unwrap(), [4, 2]);
    assert_eq!(store.bytes("bytes").unwrap(), None);
}

#[test]
fn the_error_for_a_folder_without_a_store_names_the_command() {
    let dir = tempfile::tempdir().unwrap();
    let error = Store::open(dir.path()).err().unwrap().to_string();
    assert!(error.contains("licraft central init --dir"), "{error}");
}
