//! The screens and keys, on ratatui's test backend. `tests/e2e/top-test` runs the program in a real terminal.

use super::model::{
    AlertRow, DataRequest, DataSnapshot, FigureUnit, FleetRow, HostDetails, HostListing, HostTrend,
    LogRow, NamedValue, ScreenData,
};
use super::screens;
use super::state::TopState;
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::crossterm::event::{KeyCode, KeyEvent};
use strobe_wire::logs::LogLevel;

#[test]
fn the_fleet_fits_80_columns_with_lost_hosts_first() {
    let mut rows = fleet(2);
    rows.push(FleetRow { host: host("zed", "lost"), firing_count: 1, ..FleetRow::default() });
    let screen = draw(&showing(DataRequest::Fleet, ScreenData::Fleet(rows)), 80, 24);
    assert_eq!(
        screen[..5],
        [
            " 1 Fleet  2 Host  3 Alerts  4 Logs                           2 of 3 up, 1 firing",
            "HOST                    STATE     CPU  MEM DISK  LOAD    NET IN   NET OUT ALERTS",
            "zed                     lost        -    -    -     -         -         -      1",
            "web-00                  up         0%  50%  91%  1.25 1.5 KiB/s 117 MiB/s",
            "web-01                  up         1%  50%  91%  1.25 1.5 KiB/s 117 MiB/s",
        ]
    );
    assert!(screen[23].ends_with("q quit"));
}

#[test]
fn the_selection_follows_its_host_through_sorting_and_paging() {
    let mut state = showing(DataRequest::Fleet, ScreenData::Fleet(fleet(50)));
    type_keys(&mut state, "js");
    assert!(draw(&state, 80, 24)[1].starts_with("HOST 43-50/50"));

    type_keys(&mut state, "\n");
    assert_eq!(state.request, DataRequest::Host { instance: "web-01".to_owned() });
}

#[test]
fn the_filter_takes_letters_that_are_keys_elsewhere() {
    let mut state = showing(DataRequest::Fleet, ScreenData::Fleet(fleet(50)));
    type_keys(&mut state, "/team=SQL b-17\n");
    assert_eq!(Vec::from_iter(state.fleet_rows().iter().map(|row| &row.host.instance)), ["web-17"]);

    type_keys(&mut state, "l");
    assert_eq!(state.request, DataRequest::Logs { query: r#"{instance="web-17"}"#.to_owned() });
}

#[test]
fn a_host_shows_its_newest_values_and_its_trends() {
    let screen = draw(&host_screen("web-1"), 80, 11);
    assert_eq!(screen[3], "CPU             100% ▁ ▄█");
    assert!(screen[6].starts_with("web-1                              25%"), "{screen:#?}");
}

#[test]
fn an_alert_leads_to_its_host() {
    let mut state = alerts_screen("db-1");
    let screen = draw(&state, 80, 24);
    assert!(screen[1].starts_with("ALERT 1-1/7"));
    assert_eq!(
        Vec::from_iter(screen[2].split_whitespace()),
        ["db-1", "db-1", "db-1", "db-1", "2h"]
    );

    type_keys(&mut state, "\n");
    assert_eq!(state.request, DataRequest::Host { instance: "db-1".to_owned() });
}

#[test]
fn logs_stand_still_while_scrolled() {
    let lines = |count| ScreenData::Logs((0..count).map(|at| log(&format!("line {at}"))).collect());
    let mut state = showing(logs_request(), lines(100));
    type_keys(&mut state, "k");
    state.update(&logs_request(), Ok(snapshot(lines(200))));
    assert!(draw(&state, 80, 24)[22].ends_with("line 98"));

    type_keys(&mut state, "G");
    assert!(draw(&state, 80, 24)[22].ends_with("line 199"));
}

#[test]
fn an_invalid_log_filter_stays_open_with_its_error() {
    let mut state = showing(logs_request(), ScreenData::Logs(Vec::new()));
    type_keys(&mut state, "/{a=\n");
    assert_eq!(state.request, logs_request());
    assert!(state.input_error.is_some());
}

#[test]
fn an_outage_keeps_the_data_and_says_so() {
    let mut state = showing(DataRequest::Fleet, ScreenData::Fleet(fleet(1)));
    state.update(&DataRequest::Fleet, Err("no broker is running".to_owned()));
    let screen = draw(&state, 80, 24);
    assert!(screen[0].ends_with("not updating; retrying"));
    assert!(screen[2].starts_with("web-00"));
    assert_eq!(screen[23], "no broker is running");
}

#[test]
fn a_late_answer_for_another_screen_is_ignored() {
    let mut state = TopState::new(None);
    type_keys(&mut state, "3");
    state.update(&DataRequest::Fleet, Ok(snapshot(ScreenData::Fleet(fleet(1)))));
    assert_eq!(state.snapshot, None);
}

#[test]
fn escapes_are_made_visible_on_every_screen() {
    for state in every_screen("\u{1b}]0;\u{7}\u{9b}\u{202e}\r") {
        let text = draw(&state, 200, 24).concat();
        assert!(text.contains(r"\u001b]0;"), "{text}");
        assert!(!text.contains(|c: char| c.is_control() || c == '\u{202e}'), "{text}");
    }
}

#[test]
fn no_size_of_terminal_causes_a_panic() {
    for state in every_screen(&"界é".repeat(100)) {
        for [width, height] in [[0, 0], [1, 1], [2, 3], [9, 4], [22, 6], [40, 10], [300, 70]] {
            assert_eq!(draw(&state, width, height).len(), usize::from(height));
        }
    }
}

fn every_screen(text: &str) -> [TopState; 5] {
    let mut failed = TopState::new(None);
    failed.update(&DataRequest::Fleet, Err(text.to_owned()));
    let row = FleetRow { host: host(text, text), ..FleetRow::default() };
    [
        showing(DataRequest::Fleet, ScreenData::Fleet(vec![row])),
        host_screen(text),
        alerts_screen(text),
        showing(
            logs_request(),
            ScreenData::Logs(vec![LogRow { service: text.to_owned(), ..log(text) }]),
        ),
        failed,
    ]
}

fn host_screen(text: &str) -> TopState {
    let values = vec![Some(0.0), None, Some(0.5), Some(1.0)];
    let named = vec![NamedValue { name: text.to_owned(), value: 0.25 }];
    let details = HostDetails {
        host: HostListing { kernel: text.to_owned(), ..host(text, "fresh") },
        trends: vec![HostTrend { name: "CPU", unit: FigureUnit::Share, values }],
        file_systems: named.clone(),
        processes: named,
        firing_count: 0,
    };
    showing(DataRequest::Host { instance: text.to_owned() }, ScreenData::Host(details.into()))
}

fn alerts_screen(text: &str) -> TopState {
    let [name, severity, state, host] = [text; 4].map(str::to_owned);
    let alert = AlertRow { name, severity, state, host, age_min: 150, ..AlertRow::default() };
    showing(DataRequest::Alerts, ScreenData::Alerts { rows: vec![alert], total: 7 })
}

fn fleet(count: u32) -> Vec<FleetRow> {
    let row = |at: u32| FleetRow {
        host: host(&format!("web-{at:02}"), "fresh"),
        cpu: Some(f64::from(at) / 100.0),
        memory: Some(0.5),
        fullest_disk: Some(0.91),
        load: Some(1.25),
        received: Some(1536.0),
        sent: Some(123e6),
        firing_count: 0,
    };
    (0..count).map(row).collect()
}

fn host(instance: &str, state: &str) -> HostListing {
    HostListing {
        id: "1".to_owned(),
        instance: instance.to_owned(),
        state: state.to_owned(),
        labels: [("team".to_owned(), "sql".to_owned())].into(),
        ..HostListing::default()
    }
}

fn log(text: &str) -> LogRow {
    LogRow { text: text.to_owned(), level: LogLevel::Error, ..LogRow::default() }
}

fn logs_request() -> DataRequest {
    DataRequest::Logs { query: r#"{a="b"}"#.to_owned() }
}

fn snapshot(content: ScreenData) -> DataSnapshot {
    DataSnapshot { up_count: 2, host_count: 3, firing_count: Some(1), warning: None, content }
}

fn showing(request: DataRequest, content: ScreenData) -> TopState {
    let mut state = TopState::new(None);
    state.request = request;
    state.update(&state.request.clone(), Ok(snapshot(content)));
    state
}

fn type_keys(state: &mut TopState, keys: &str) {
    for key in keys.chars() {
        state.press(KeyEvent::from(if key == '\n' { KeyCode::Enter } else { KeyCode::Char(key) }));
    }
}

fn draw(state: &TopState, width: u16, height: u16) -> Vec<String> {
    let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    terminal.draw(|frame| screens::draw(frame, state)).unwrap();
    let buffer = terminal.backend().buffer();
    let row = |y| String::from_iter((0..width).map(|x| buffer[(x, y)].symbol()));
    (0..height).map(|y| row(y).trim_end().to_owned()).collect()
}
