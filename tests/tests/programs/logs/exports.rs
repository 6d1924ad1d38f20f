//! `strobe logs export` and `strobe query` write files that DuckDB reads.

use crate::logs::harness::{Program, Server};
use crate::logs::python::python;
use serde_json::{Value, json};
use std::path::Path;
use std::process::Output;
use strobe_tests::{Folder, wait};

#[test]
fn every_format_has_all_lines_in_order() {
    let folder = Folder::new("export-lines");
    let mut server = Server::new(&folder, &[]);
    server.program.command().env("STROBE_LOGS_QUERY_LINES_MAX", "100");
    server.restart();
    let agent = server.agent(&folder, "web-1", &[]);
    let mut text = Vec::from_iter((0..250).flat_map(|n| format!("n={n} \"é\", ok\n").into_bytes()));
    text.extend(b"n=250 \xff\n=1+1\n");
    std::fs::write(agent.logs.join("app.log"), text).unwrap();
    wait("all lines are stored", || {
        strobe(&server, folder.path(), &["logs", "--raw", "=1+1"]).stdout == b"=1+1\n"
    });

    for name in ["all.parquet", "all.jsonl", "all.csv"] {
        let output = strobe(&server, folder.path(), &["logs", "export", "| logfmt", "-o", name]);
        assert!(output.status.success(), "{output:?}");

        let rows = sql(folder.path(), &format!("select line, instance, line_base64 from '{name}'"));
        let formula = if name == "all.csv" { "'=1+1" } else { "=1+1" };
        let mut wanted =
            Vec::from_iter((0..250).map(|n| json!([format!("n={n} \"é\", ok"), "web-1", null])));
        wanted.push(json!(["n=250 \u{fffd}", "web-1", "bj0yNTAg/w=="]));
        wanted.push(json!([formula, "web-1", null]));
        assert_eq!(rows, json!(wanted), "{name}");
    }

    let typed = "select count(*), sum(fields['n']::int), min(labels['service_name']), \
        bool_and(time between now() - interval 1 hour and now()) from 'all.parquet'";
    assert_eq!(sql(folder.path(), typed), json!([[252, 31_375, "app", true]]));

    let count = r#"sum(count_over_time({service_name="app"}[1h]))"#;
    let args = ["logs", "export", count, "--since", "2s", "--step", "1ms", "-o", "count.parquet"];
    assert!(strobe(&server, folder.path(), &args).status.success());
    assert_eq!(sql(folder.path(), "select max(value) from 'count.parquet'"), json!([[252.0]]));
}

#[test]
fn samples_have_a_column_for_each_label() {
    let folder = Folder::new("export-samples");
    let server = Server::start(&folder, &[]);
    let query = r#"label_replace(vector(-1.5), "value", "=a", "", "") or vector(1/0)"#;

    for name in ["range.parquet", "range.jsonl", "range.csv"] {
        let args = ["query", query, "--range", "1m", "--step", "10s", "-o", name];
        let output = strobe(&server, folder.path(), &args);
        assert!(output.status.success(), "{output:?}");

        let label = if name == "range.csv" { "'=a" } else { "=a" };
        let select = "select value::double::text, label_value, count(distinct time)";
        let rows = sql(folder.path(), &format!("{select} from '{name}' group by all order by 1"));
        assert_eq!(rows, json!([["-1.5", label, 7], ["inf", null, 7]]), "{name}");
    }

    assert!(strobe(&server, folder.path(), &["query", "none", "-o", "0.parquet"]).status.success());
    assert_eq!(sql(folder.path(), "select count(*) from '0.parquet'"), json!([[0]]));
}

#[test]
fn a_failed_export_leaves_the_previous_file() {
    let folder = Folder::new("export-failure");
    let mut server = Server::start(&folder, &[]);
    let out = folder.path().join("out");
    std::fs::create_dir(&out).unwrap();
    std::fs::write(out.join("lines.csv"), "previous").unwrap();
    server.program.stop();

    assert!(!strobe(&server, &out, &["logs", "export", "-o", "lines.csv"]).status.success());
    assert_eq!(std::fs::read_to_string(out.join("lines.csv")).unwrap(), "previous");
    assert_eq!(std::fs::read_dir(&out).unwrap().count(), 1);
}

fn strobe(server: &Server, folder: &Path, args: &[&str]) -> Output {
    let mut program = Program::new("strobe", args, folder.join("unused"));
    program.command().arg("--dir").arg(&server.dir).current_dir(folder).output().unwrap()
}

/// Returns the rows that DuckDB finds.
fn sql(folder: &Path, query: &str) -> Value {
    let script = "import duckdb, json, sys; print(json.dumps(duckdb.sql(sys.argv[1]).fetchall()))";
    let output = python().args(["-c", script, query]).current_dir(folder).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}
