//! Each agent, installed outside the checkout in the way of its language, gets a license. The steps are in `install`.

use super::{need_sdks, sh};
use testkit::pins::{FIRST_DAY, Site};

/// Each way builds and runs this number of products.
fn licensed(ways: &[(&str, usize)]) {
    need_sdks();
    testkit::need_root();
    let mut site = Site::new(testkit::program().as_ref());
    site.play(FIRST_DAY);
    let server =
        site.fill("URL=$token.url CA=$token.ca TOKEN=$token.token") + " VENDOR_ROOT=" + &super::pins::root(&site);
    let state = site.path("products");
    for (way, products) in ways {
        let said = sh(&format!("{server} STATE='{}' tests/suites/agents/install {way}", state.display()));
        assert_eq!(said.matches("BASE: 1\n").count(), *products, "{way}: {said}");
    }
}

#[test]
fn c_go_and_python_from_packages() {
    testkit::need_program("cmake", "cmake");
    licensed(&[("c_package", 5), ("go_package", 2), ("python_package", 1)]);
}

#[test]
fn go_from_git() {
    licensed(&[("go_git", 2)]);
}

#[test]
#[ignore = "long: needs Maven and its plugins"]
fn java_from_a_package_and_from_git() {
    testkit::need_program("mvn", "maven");
    licensed(&[("java_package", 1), ("java_git", 1)]);
}

#[test]
#[ignore = "long: compiles the library"]
fn c_and_python_from_git() {
    licensed(&[("c_git", 5), ("python_git", 1)]);
}

#[test]
#[ignore = "long: compiles the crate with the newest dependencies"]
fn rust_from_a_package_and_from_git() {
    licensed(&[("rust_git", 1), ("rust_package", 1)]);
}

#[test]
#[ignore = "long: installs two checkers"]
fn the_wheel_is_fit_for_an_index() {
    need_sdks();
    let [twine, audit] = ["twine==7.0.0", "auditwheel==6.8.2"].map(testkit::tools::python);
    sh(&format!("'{}/bin/twine' check --strict target/sdk/*.whl", twine.display()));
    let said = sh(&format!("'{}/bin/auditwheel' show target/sdk/*.whl", audit.display()));
    let tag = said.split('"').nth(1).unwrap();
    assert!(tag.starts_with("manylinux") && sh("ls target/sdk/*.whl").ends_with(&format!("-{tag}.whl\n")), "{said}");
}

#[test]
#[ignore = "long: installs PyInstaller, and freezes a product"]
fn a_frozen_python_product_has_the_library() {
    need_sdks();
    let tool = testkit::tools::python("pyinstaller==6.22.3");
    let work = tempfile::tempdir().unwrap();
    let said = sh(&format!(
        "example=$PWD/src/sdk/python/examples/checkout.py; python3 -m zipfile -e target/sdk/*.whl '{0}/site'; cd '{0}'
        PYTHONPATH=site PYINSTALLER_CONFIG_DIR=. '{1}/bin/pyinstaller' --log-level WARN \"$example\"
        rm -r site; env -u LICRAFT_CONNECTION VENDOR_ROOT=any dist/checkout/checkout state 2>&1 || true",
        work.path().display(),
        tool.display()
    ));
    // Only the C library has this message.
    assert!(said.starts_with("no connection string is set"), "{said}");
}

/// The GitHub workflow runs this script on Windows and macOS.
#[test]
#[ignore = "long: builds each SDK again"]
fn the_tests_for_other_systems_pass_on_linux() {
    need_sdks();
    // With another environment than in tests/runner/build-sdks, cargo would compile AWS-LC again.
    let as_built = "source src/sdk/c/flags.sh; unset RUSTC_WORKSPACE_WRAPPER; PATH=$PWD/tests/runner/bin:$PATH";
    for language in ["c", "dotnet", "go", "java", "python", "rust"] {
        let said = sh(&format!("{as_built}; tests/suites/agents/portable/run {language} target/sdk"));
        assert!(said.contains("The product rejected the certificate."), "{language}: {said}");
    }
}
