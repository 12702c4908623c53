# shellcheck shell=bash
# Enters a scratch repository with the files of the checkout, also the uncommitted ones. It has the tags `older` and
# `newer`, the ninth and tenth commit, which sort wrongly as text, and `sibling`, another tenth commit.
# shellcheck source=tests/suites/package/common.sh
source tests/suites/package/common.sh
export GIT_{AUTHOR,COMMITTER}_NAME=test GIT_{AUTHOR,COMMITTER}_EMAIL=test@example.com

commit() { git commit --quiet --all --allow-empty --no-gpg-sign --message "$1" && git update-ref "refs/tags/$1" HEAD; }
at() { git checkout --quiet --detach "$1"; }

git init --quiet --initial-branch main "$work/repository"
git ls-files -z --cached --others --exclude-standard | tar -c --ignore-failed-read --null -T - |
    tar -xC "$work/repository"
cd "$work/repository" || exit
git config core.compression 0
git add .
for name in {1..8} older sibling; do commit "$name"; done
at older
commit newer
