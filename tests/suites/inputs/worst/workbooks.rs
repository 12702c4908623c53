//! Workbooks are compressed, so a file within the size limit can describe far more than fits into memory.

use super::{CAP_MIB, filled, numbered};
use central::Service;
use central::admin::{Caller, Request};
use central::import::{Import, Reading};
use documents::{Der, MAX_DOCUMENT_BYTES};
use fixtures::memory::peak_of;
use machine::wall_clock;
use std::io::{Cursor, Write};
use zip::write::SimpleFileOptions;

const MIB: usize = 1 << 20;
const TOO_LARGE: &str = "the workbook is too large";
const EMPTY: &str = "the file is empty";
const RELATIONSHIPS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";

/// A workbook with one sheet, and with further parts such as `styles`.
fn workbook(sheet: &str, parts: &[(&str, &str)]) -> Vec<u8> {
    let link = |kind: &str, target: &str| {
        format!("<Relationships><Relationship Id='r' Type='{RELATIONSHIPS}/{kind}' Target='{target}'/></Relationships>")
    };
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let mut add = |name: &str, content: &str| {
        archive.start_file(name, SimpleFileOptions::default().compression_level(Some(2))).unwrap();
        archive.write_all(content.as_bytes()).unwrap();
    };
    add("_rels/.rels", &link("officeDocument", "xl/workbook.xml"));
    add("xl/_rels/workbook.xml.rels", &link("worksheet", "worksheets/orders.xml"));
    add("xl/workbook.xml", "<workbook><sheets><sheet name='Orders' r:id='r'/></sheets></workbook>");
    add("xl/worksheets/orders.xml", &format!("<worksheet>{sheet}</worksheet>"));
    for (name, content) in parts {
        add(&format!("xl/{name}.xml"), content);
    }
    archive.finish().unwrap().into_inner()
}

fn with_rows(rows: &str) -> Vec<u8> {
    workbook(&format!("<sheetData>{rows}</sheetData>"), &[])
}

fn with_styles(number_format: &str, count: usize) -> Vec<u8> {
    let number_formats = format!("<numFmts><numFmt numFmtId='1' formatCode='{number_format}'/></numFmts>");
    let cell_formats = "<xf numFmtId='1'/>".repeat(count);
    let styles = format!("<styleSheet>{number_formats}<cellXfs>{cell_formats}</cellXfs></styleSheet>");
    workbook("<sheetData/>", &[("styles", &styles)])
}

fn with_strings(strings: &str, rows: &str) -> Vec<u8> {
    workbook(&format!("<sheetData>{rows}</sheetData>"), &[("sharedStrings", &format!("<sst>{strings}</sst>"))])
}

fn check(cases: Vec<(&str, Vec<u8>, &str)>) {
    let dir = tempfile::tempdir().unwrap();
    let operator = Caller::operator("tester");
    let central = Service::create(&dir.path().join("central"), "Test", None, &operator, wall_clock()).unwrap();
    for (shape, file, cause) in cases {
        assert!(file.len() <= MAX_DOCUMENT_BYTES, "{shape}");
        let import = Import { file: Der(file), reading: Reading::default(), dry_run: true };
        let (response, peak) = peak_of(|| central.request(&operator, Request::Import(import)).unwrap());
        assert!(peak < CAP_MIB, "{peak} MiB for {shape}");
        assert!(format!("{response:?}").contains(cause), "{shape}: {response:?}");
    }
}

#[test]
fn small_workbooks_that_would_need_much_memory_are_rejected_within_the_cap() {
    let far_cells = numbered(2_000, |n| format!("<row><c r='XFD{}'><v>1</v></c></row>", n + 1));
    let long_string = format!("<si><t>{}</t></si>", "a".repeat(100_000));
    let wide_row = |cells: usize| format!("<row>{}</row>", "<c t='s'><v>0</v></c>".repeat(cells));
    let merged = format!(
        "<sheetData><row><c><v>1</v></c></row></sheetData><mergeCells>{}</mergeCells>",
        "<mergeCell ref='A1:XFD1048576'/>".repeat(1_000)
    );
    let beyond_the_grid = format!("<row>{}<c><v>1</v></c></row>", "<c/>".repeat(20_000));
    check(vec![
        ("far cells", with_rows(&far_cells), TOO_LARGE),
        ("a cell beyond the last column", with_rows(&beyond_the_grid), TOO_LARGE),
        ("one string in many cells", with_strings(&long_string, &wide_row(10_000)), TOO_LARGE),
        ("a header that just fits before it is copied", with_strings(&long_string, &wide_row(990)), TOO_LARGE),
        ("one number format in many styles", with_styles(&"0".repeat(100_000), 10_000), TOO_LARGE),
        ("merged ranges", workbook(&merged, &[]), TOO_LARGE),
    ]);
}

#[test]
#[ignore = "long: packs and unpacks 300 MiB"]
fn zip_bombs_are_rejected_within_the_cap() {
    let one_cell = format!("<row><c t='str'><v>{}</v></c></row>", "a".repeat(100 * MIB));
    check(vec![
        ("too much to unpack", workbook("<sheetData/>", &[("picture", &"\0".repeat(129 * MIB))]), TOO_LARGE),
        ("one long cell", with_rows(&one_cell), TOO_LARGE),
        ("nested elements", workbook(&filled("", "<a>", 30 * MIB), &[]), TOO_LARGE),
        ("too many shared strings", with_strings(&filled("", "<si/>", 31 * MIB), ""), TOO_LARGE),
        ("the most shared strings", with_strings(&"<si><t>a</t></si>".repeat(1_900_000), ""), EMPTY),
        ("too many styles", with_styles("0", 1_000_000), TOO_LARGE),
        ("the most styles", with_styles("0", 290_000), EMPTY),
    ]);
}
