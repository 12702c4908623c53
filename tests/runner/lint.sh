# shellcheck shell=bash
# The usual linter for each file that is not Rust, and the type checker for those outside `tests`. C, C#, Go and Java
# are checked where the suite `agents` builds them.

# files_of EXTENSIONS INTERPRETERS: the files of one language, by their name or their first line.
files_of() {
    {
        git ls-files --cached --others --exclude-standard | grep -E "\.($1)$"
        git grep --untracked -InE "^#!.*[/ ]($2)( |$)" | sed -nE 's/^([^:]*):1:.*/\1/p'
    } | grep -vxFf tests/runner/unlinted.txt | sort -u | xargs -r -d '\n' ls -d 2>/dev/null
}

# on NAME FILES COMMAND...: runs a step for these files, one on each line, if there are any.
on() {
    local files
    [ -n "$2" ] || return 0
    mapfile -t files <<<"$2"
    step "$1" "${@:3}" "${files[@]}"
}

shell_scripts() {
    command -v shellcheck >/dev/null || cannot_run "shellcheck is missing" || return
    shellcheck --external-sources "$@"
}

ruff() {
    local options=(--no-cache --line-length 120)
    python_tool ruff 0.17.9 check --quiet --extend-select B,I,UP "${options[@]}" "$@" &&
        python_tool ruff 0.17.9 format --quiet --diff "${options[@]}" "$@"
}

# The billing example is checked against the version of Stripe's library that it pins.
mypy() {
    local libraries
    libraries=$(python_libraries deploy/billing/requirements.txt) ||
        cannot_run "the libraries of the billing example could not be installed" || return
    python_tool mypy 2.5.0 --strict --cache-dir target/mypy --python-executable "$libraries/bin/python" "$@"
}

workflows() {
    go_tool actionlint 1.7.12 github.com/rhysd/actionlint/cmd/actionlint && actionlint
}

in_checkout() {
    git rev-parse --git-dir >/dev/null || cannot_run "the linters find their files with git, and this is no checkout"
}

lint() {
    local python javascript
    in_checkout || { step linters in_checkout; return; }
    python=$(files_of 'py|pyi' 'python3?') javascript=$(files_of 'js|cjs|mjs' node)
    on shellcheck "$(files_of 'sh|bash' 'sh|bash')" shell_scripts
    on ruff "$python" ruff
    on mypy "$(grep -v ^tests/ <<<"$python")" mypy
    on eslint "$javascript" node_tool eslint "eslint@10.17.0 @eslint/js@10.0.1 globals@17.16.0" \
        --config tests/runner/eslint.config.cjs
    on tsc "$(grep -v ^tests/ <<<"$javascript")" node_tool tsc typescript@7.1.2 --allowJs --checkJs --noEmit --strict \
        --target es2022
    step actionlint workflows
}
