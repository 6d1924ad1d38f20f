//! A report's words.

use super::*;

#[test]
fn a_report_is_text_and_json() {
    let findings = vec![
        DoctorFinding::new("files", "/proc/stat", "read"),
        DoctorFinding::new("sight", "a \"b\"", "tab\t").less("do"),
    ];
    let costs =
        vec![CollectorCost { name: "cpu", interval_ms: 0, reading_us: Some(2.5), success: true }];
    let mut report = DoctorReport { findings, costs };
    assert_eq!(report.worst(), FindingSeverity::Less);
    let wanted = r#"{"worst":"less","findings":[{"state":"ok","area":"files","name":"/proc/stat","found":"read","advice":null},{"state":"less","area":"sight","name":"a \"b\"","found":"tab\u0009","advice":"do"}],"collectors":[{"name":"cpu","interval_ms":0,"reading_us":2.50,"second_us":2.50,"success":true}]}"#;
    assert_eq!(report.json().trim_end(), wanted);
    assert!(report.text().starts_with("ok   files     /proc/stat"), "{}", report.text());
    report.findings.push(DoctorFinding::new("sight", "/mnt/\u{1b}[2J\nok", "-"));
    assert!(
        report.text().contains("\nok   sight     /mnt/\\u001b[2J\\u000aok "),
        "{}",
        report.text()
    );
    report.findings.push(DoctorFinding::new("broker", "x:1", "silence").bad("look"));
    assert_eq!(report.worst(), FindingSeverity::Bad);
}
