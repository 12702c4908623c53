# shellcheck shell=bash
# Selects the tests of `tests/run WORD...`.

# test_program SUITE: prints the name of the test program that has this suite. Fails if there is no such suite.
test_program() {
    local program
    case $1 in
        license | orders | simulation) echo "$1" && return ;;
    esac
    for program in local system; do
        grep -qxF "mod $1;" "tests/suites/$program.rs" && echo $program && return
    done
    return 1
}

# select_tests WORD...: sets `filter` for nextest, and `targets` to what Cargo must build for it.
# A word that starts with the name of a suite needs only the program of that suite.
# shellcheck disable=SC2034 # tests/run reads both
select_tests() {
    local word program needs_all=
    filter='none()' targets=()
    for word; do
        program=$(test_program "${word%%::*}") || needs_all=yes
        case $program:$word in
            :*) filter+=" + test(~$word)" ;;
            # The names of these tests lack the name of their suite.
            license:license | orders:orders) filter+=" + binary($program)" ;;
            license:*) filter+=" + (binary(license) & test(/^${word#*::}/))" ;;
            *::*) filter+=" + (binary($program) & test(/^$word/))" ;;
            *) filter+=" + (binary($program) & test(/^$word::/))" ;;
        esac
        targets+=(--test "$program")
        # Cargo does not know that these tests run the simulator.
        [ "$program" != simulation ] || targets+=(--example simulate --example preload)
    done
    [ -z "$needs_all" ] || targets=()
}
