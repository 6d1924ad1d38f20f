//! Which shapes become one pattern, and which stay apart.

use super::group_lines;

#[track_caller]
fn check(lines: &[&str], wanted: &[&str]) {
    let mut found: Vec<_> = group_lines(lines).into_iter().map(|group| group.text).collect();
    found.sort();
    assert_eq!(found, wanted);
}

#[test]
fn names_become_variables() {
    check(&["Invalid user anna", "Invalid user ben"], &["Invalid user <_>"]);
    check(&["Invalid user anna", "Invalid user ben", "Invalid user backup"], &["Invalid user <_>"]);
    check(
        &["sold out [Su Zhou]", "sold out [Bei Jing]", "sold out [Xian]", "sold out [Wu Xi]"],
        &["sold out [<_>]"],
    );
}

#[test]
fn a_name_joins_an_obvious_value() {
    check(&["connected to gateway-a", "connected to 10.0.0.8"], &["connected to <_>"]);
    check(&["anna has logged in", "b0b has logged in"], &["<_> has logged in"]);
}

#[test]
fn names_that_change_together_become_variables() {
    let lines = [
        "added user anna to group ops",
        "added user ben to group qa",
        "added user cem to group hr",
    ];
    check(&lines, &["added user <_> to group <_>"]);
}

#[test]
fn different_statements_stay_apart() {
    let statements: [&[&str]; 4] = [
        &[
            "the worker has paused",
            "the worker has resumed",
            "the worker has started",
            "the worker has stopped",
        ],
        &["Failed to defragment it", "Failed to reindex it", "Failed to vacuum it"],
        &["onCreate", "onDestroy", "onPause", "onResume"],
        &["job ended, ok=false", "job ended, ok=true"],
    ];
    for lines in statements {
        check(lines, lines);
    }
}

#[test]
fn a_failure_keeps_its_own_pattern() {
    check(
        &["job result=done", "job result=skipped", "job result=failed"],
        &["job result=<_>", "job result=failed"],
    );
}

#[test]
fn many_combinations_of_flags_become_variables() {
    let lines: Vec<_> =
        (0..8).map(|n| format!("set a={} b={} c={}", n & 1 > 0, n & 2 > 0, n & 4 > 0)).collect();
    assert_eq!(group_lines(&lines)[0].text, "set a=<_> b=<_> c=<_>");
}

#[test]
fn a_stack_trace_does_not_split_a_pattern() {
    check(&["Request failed", "Request failed\n\tat a.B.c(B.java:1)"], &["Request failed<_>"]);
}

#[test]
fn the_pattern_with_most_lines_comes_first() {
    let groups = group_lines(&["a rare line", "took 1", "took 2"]);
    assert_eq!(groups[0].members, [1, 2]);
    assert_eq!(groups[0].count, 2);
}
