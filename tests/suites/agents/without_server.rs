//! The C library and its wrappers on a machine that has only license files, and `docs/testing-products.md`.

use super::pins::all_ok;
use super::{C, DOTNET, Driver, PYTHON, RUST, need_sdks, sh};
use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;
use testkit::lab::succeeded;
use testkit::{program, tools};

const PAGE: &str = include_str!("../../../docs/testing-products.md");

/// A home directory, and test files for 4 of `ESSENTIAL`.
struct Machine {
    directory: TempDir,
}

impl Machine {
    fn new() -> Self {
        need_sdks();
        let machine = Self { directory: tempfile::tempdir().unwrap() };
        let mut command = Command::new(program());
        command.args(["central", "test-licenses", "ESSENTIAL=4", "--attribute", "edition=pro", "--out"]);
        succeeded("test-licenses", command.arg(machine.path("licenses")).output().unwrap());
        fs::write(machine.path("clock"), "0 0 0").unwrap();
        machine
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn root(&self) -> String {
        fs::read_to_string(self.path("licenses/test-root.pem")).unwrap()
    }

    /// Runs a command line with one license file.
    fn command(&self, line: &str, file: &str) -> Command {
        let mut command = Command::new("env");
        command.args(line.split(' ')).env_remove("LICRAFT_CONNECTION");
        command.env("XDG_STATE_HOME", self.path("state")).env("LICRAFT_LICENSE", self.path("licenses").join(file));
        command
    }

    fn driver(&self, driver: &str, file: &str) -> Driver {
        let mut command = self.command(&format!("{driver} pid=FILES software_version=1 timeout_ms=60000"), file);
        command.arg(format!("root={}", self.root()));
        Driver::start(command.args(["folder", "clock"].map(|name| format!("{name}={}", self.path(name).display()))))
    }
}

#[test]
fn each_call_of_a_checkout_works_with_a_file_alone() {
    let machine = Machine::new();
    for driver in [C, DOTNET, PYTHON, RUST] {
        let mut product = machine.driver(driver, "grace.lic");
        assert_eq!(product.ask("available -"), "ok ESSENTIAL=4/4", "{driver}");
        assert!(product.ask("checkout - 0 ESSENTIAL=5").starts_with("error file-insufficient"), "{driver}");
        all_ok(&mut product, "checkout-start - 60000 ESSENTIAL=3, ensure, nested ESSENTIAL=4, idle, ensure");
        all_ok(&mut product, "checkout-borrow 7, checkout-borrow 0");
        for (query, value) in [
            ("held", "true"),
            ("count ESSENTIAL", "3"),
            ("attribute ESSENTIAL edition", "pro"),
            ("state", "out-of-compliance"),
            ("may-restrict", "false"),
            ("checkout-available", "ESSENTIAL=4/4"),
        ] {
            assert_eq!(product.ask(query), format!("ok {value}"), "{driver}: {query}");
        }
        assert!(product.ask("notices").starts_with("ok The term of ESSENTIAL has ended."), "{driver}");
        assert_eq!([product.ask("checkin"), product.ask("count ESSENTIAL")], ["ok", "ok 0"], "{driver}");
    }
    assert!(!machine.path("state").exists());
}

#[test]
fn a_checkout_from_a_file_opens_no_socket_even_if_it_has_a_server() {
    testkit::need_program("strace", "strace");
    let machine = Machine::new();
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let connection = format!("licraft://token@{}/sha256:{}", server.local_addr().unwrap(), "0".repeat(64));
    let mut product = machine.command("strace -f -qq -e trace=%network target/sdk/checkout-c", "valid.lic");
    let output = product.env("VENDOR_ROOT", machine.root()).env("LICRAFT_CONNECTION", connection).output().unwrap();
    // strace writes each call to standard error.
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    assert_eq!(succeeded("the product", output), "ESSENTIAL: 1\n");
}

fn blocks(language: &str) -> Vec<&'static str> {
    PAGE.split("```").filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).collect()
}

#[test]
fn the_page_about_testing_works_word_for_word() {
    need_sdks();
    let pytest = tools::python("pytest==9.2.0");
    let directory = tempfile::tempdir().unwrap();
    let project = directory.path();
    sh(&format!("python3 -m zipfile -e target/sdk/*.whl '{}/sdk'", project.display()));
    let run = |script: &str| {
        let mut command = Command::new("bash");
        let programs = Path::new(program()).parent().unwrap().display();
        command.env("PATH", format!("{}/bin:{programs}:{}", pytest.display(), std::env::var("PATH").unwrap()));
        // The tests must hide a developer's variables. This one would fail every checkout.
        command.env("LICRAFT_BORROW", "soon").env("PYTHONDONTWRITEBYTECODE", "1");
        command.env("PYTHONPATH", project.join("sdk")).current_dir(project).args(["-ec", script]).output().unwrap()
    };
    let [create, test] = blocks("sh")[..] else { panic!("the page must have two commands") };
    let [product, tests] = blocks("python")[..] else { panic!("the page must have a product and its tests") };
    succeeded(create, run(create));
    fs::write(project.join("tests/test_licensing.py"), tests).unwrap();
    let report_with = |root: &str| {
        fs::write(project.join("solver.py"), product.replace("the text of your vendor-root.pem", root)).unwrap();
        let output = run(test);
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let read = |file: &str| fs::read_to_string(project.join(file)).unwrap();

    succeeded("init", run("licraft central init --dir central --name Example-Vendor --root-key root-key.pem"));
    let report = report_with(&read("central/vendor-root.pem"));
    assert!(report.contains("= 5 passed in"), "{report}");

    for unsafe_root in [read("tests/licenses/test-root.pem"), "any".into()] {
        let report = report_with(&unsafe_root);
        assert!(report.contains("= 1 failed, 4 passed in"), "{report}");
        assert!(report.contains("FAILED tests/test_licensing.py::test_the_real_root_rejects"), "{report}");
    }
}
