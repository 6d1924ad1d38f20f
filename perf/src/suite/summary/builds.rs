//! Puts one measurement of several builds side by side. Each build has a directory of results, named after it.

use super::describe_machine;
use crate::report::MarkdownTable;
use serde_json::Value;
use std::fs;
use std::path::Path;

/// What one build has measured.
struct BuildResult {
    build: String,
    value: Value,
    /// The table, of two columns.
    markdown: String,
}

/// Returns the page's section, which is empty if `dir` has no results.
pub(super) fn section(dir: &Path) -> String {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let mut results: Vec<_> = entries.filter_map(|entry| read_result(&entry.path())).collect();
    results.sort_by(|a, b| a.build.cmp(&b.build));
    let Some(last) = results.last() else { return String::new() };

    let mut out = String::from("\n## builds\n\n");
    for BuildResult { build, value, .. } in &results {
        out += &format!("- {build}: `{}`\n", value["command"].as_str().unwrap_or_default());
        if let Some(why) = value["failed"].as_str() {
            out += &format!("  **Failed:** {why}\n");
        }
    }
    out + &format!("\n{}\n\n{}", describe_machine(&last.value), join_tables(&results).markdown())
}

fn read_result(dir: &Path) -> Option<BuildResult> {
    let read = |ending| fs::read_to_string(dir.join(RESULT).with_extension(ending)).ok();
    Some(BuildResult {
        build: dir.file_name()?.to_string_lossy().into_owned(),
        value: serde_json::from_str(&read("json")?).ok()?,
        markdown: read("md")?,
    })
}

/// Makes one table with a column for each build. A row that a build lacks gets a dash.
fn join_tables(results: &[BuildResult]) -> MarkdownTable {
    let mut table = MarkdownTable { head: vec!["load".to_owned()], rows: Vec::new() };

    for (index, result) in results.iter().enumerate() {
        table.head.push(result.build.clone());

        // The first two lines are the head and its rule.
        let lines = result.markdown.lines().skip(2);
        for (what, found) in
            lines.filter_map(|line| line.trim_matches(['|', ' ']).split_once(" | "))
        {
            let at = table.rows.iter().position(|row| row[0] == what).unwrap_or_else(|| {
                let dashes = results.iter().map(|_| "–".to_owned());
                table.rows.push([what.to_owned()].into_iter().chain(dashes).collect());
                table.rows.len() - 1
            });
            found.clone_into(&mut table.rows[at][1 + index]);
        }
    }
    table
}

/// The result that `scripts/perf builds` makes of each.
const RESULT: &str = "load-10000x112-row";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_matched_by_their_captions() {
        let result = |build: &str, rows: &str| BuildResult {
            build: build.to_owned(),
            value: Value::Null,
            markdown: format!("| load | found |\n| --- | --- |\n{rows}"),
        };
        let results = [
            result("a", "| CPU | 60 |\n| PSS | 8 / 7 |\n"),
            result("b", "| stolen | 1 |\n| CPU | 40 |\n"),
        ];

        assert_eq!(
            join_tables(&results).markdown(),
            "| load | a | b |\n| --- | --- | --- |\n| CPU | 60 | 40 |\n| PSS | 8 / 7 | – |\n| stolen | – | 1 |\n"
        );
    }
}
