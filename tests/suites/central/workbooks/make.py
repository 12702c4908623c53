"""Writes the workbooks of the import tests into the current directory. Needs XlsxWriter and openpyxl."""

from datetime import date

import openpyxl
import xlsxwriter

HEADER = ["Customer", "License", "Quantity", "Last day"]
END = date(2040, 12, 31)
DATES = {"default_date_format": "dd/mm/yyyy"}


def table(book, name, rows):
    sheet = book.add_worksheet(name)
    for number, row in enumerate([HEADER, *rows]):
        sheet.write_row(number, 0, row)
    return sheet


for year in (1900, 1904):
    with xlsxwriter.Workbook(f"dates-{year}.xlsx", {**DATES, "date_1904": year == 1904}) as book:
        book.add_worksheet("Empty")
        rows = [["Müller", "X", 1200, END], ["B", "X", None, "31.12.2040"], ["C", "X", 1, "perpetual"]]
        sheet = table(book, "Orders", rows)
        sheet.write_formula("C3", "=0.3/0.1", None, 2.999999999999999)
        sheet.write_blank("XFD1048576", None, book.add_format({"bold": True}))
        table(book, "Old", [["Hidden", "X", 1]]).hide()

with xlsxwriter.Workbook("sheets.xlsx", DATES) as book:
    table(book, "Untitled", [["A", "X", 1, None, END]])
    table(book, "Far", [["A", "X", 1, END]]).write("XFD1048576", "stray")
    table(book, "Wide", [["A", "X", 1, END]]).write_column("XFD2", [1] * 400)
    table(book, "Digits", [["A", "X", 1]]).write("D2", 20401231, book.add_format({"num_format": "yyyy-mm-dd"}))

book = openpyxl.Workbook()
book.epoch = openpyxl.utils.datetime.CALENDAR_MAC_1904
for row in [
    HEADER,
    ["A", "X", 1, "=DATE(2040,12,31)"],
    ["B", "X", 1, "#N/A"],
    ["C", "X", 1, END],
    ["D", "X", 1],
    ["E", "X", 1.234, END],
    ["F", "X", 1, 50039],
    [12345678901234567890, "X", 1, END],
]:
    book.active.append(row)
book.active.merge_cells("D4:D5")
book.save("flaws.xlsx")

with xlsxwriter.Workbook("months.xlsx") as book:
    sheet = table(book, "Orders", [["A", "X", 1]])
    sheet.write("D2", date(2040, 12, 1), book.add_format({"num_format": "mmm-yy"}))
    sheet.write("E1", "Price")
    # A formula that is filled down below the orders.
    for row in range(2, 9):
        sheet.write_formula(f"E{row}", f"=C{row}*10", None, 10 if row == 2 else 0)

with xlsxwriter.Workbook("filtered.xlsx", DATES) as book:
    table(book, "Plain", [["A", "X", 1, END], ["B", "X", 1, END]]).set_row(5, options={"hidden": True})
    sheet = table(book, "Filtered", [[name, "X", 1, END] for name in ("Kept", "Churned", "Last")])
    sheet.autofilter("A1:D4")
    sheet.filter_column_list("A", ["Kept", "Last"])
    sheet.set_row(2, options={"hidden": True})
