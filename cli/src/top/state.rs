//! What is on screen, and how keys and updates change it. It does no I/O.

use super::model::{AlertRow, DataRequest, DataSnapshot, FleetRow, ScreenData};
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use std::cmp::Ordering;

#[derive(Debug)]
pub(super) struct TopState {
    pub(super) request: DataRequest,
    /// The last answer to `request`. It stays while the broker is unreachable.
    pub(super) snapshot: Option<DataSnapshot>,
    pub(super) error: Option<String>,
    /// The host of the host screen, and the selected row of the fleet, which follows its host when the order changes.
    pub(super) host: Option<String>,
    pub(super) sort: FleetOrder,
    pub(super) fleet_filter: String,
    pub(super) log_filter: String,
    /// The filter that is being typed, and why it was refused.
    pub(super) input: Option<String>,
    pub(super) input_error: Option<String>,
    pub(super) alert_index: usize,
    /// How many of the newest lines are scrolled out of view. Above 0, the lines stand still.
    pub(super) log_offset: usize,
    /// By how many characters the lines are scrolled to the left.
    pub(super) log_shift: usize,
    held_back: Option<DataSnapshot>,
    pub(super) has_quit: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FleetOrder {
    /// Hosts that are not up, then those with alerts, then by name.
    Attention,
    Cpu,
    Memory,
    Disk,
    Network,
}

impl TopState {
    pub(super) fn new(host: Option<String>) -> Self {
        Self {
            request: host
                .clone()
                .map_or(DataRequest::Fleet, |instance| DataRequest::Host { instance }),
            snapshot: None,
            error: None,
            host,
            sort: FleetOrder::Attention,
            fleet_filter: String::new(),
            log_filter: String::new(),
            input: None,
            input_error: None,
            alert_index: 0,
            log_offset: 0,
            log_shift: 0,
            held_back: None,
            has_quit: false,
        }
    }

    /// Takes the outcome of a poll, unless it is for a screen that was left meanwhile.
    pub(super) fn update(&mut self, request: &DataRequest, outcome: Result<DataSnapshot, String>) {
        if *request != self.request {
            return;
        }
        self.error = outcome.as_ref().err().cloned();
        match outcome {
            Ok(snapshot) if self.log_offset > 0 => self.held_back = Some(snapshot),
            Ok(snapshot) => self.snapshot = Some(snapshot),
            Err(_) => {}
        }

        self.alert_index = self.alert_index.min(self.alerts().len().saturating_sub(1));
        if self.host.is_none() {
            self.move_by(0);
        }
    }

    pub(super) fn press(&mut self, key: KeyEvent) {
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            self.has_quit |= key.code == KeyCode::Char('c');
            return;
        }
        if self.input.is_some() {
            return self.edit(key.code);
        }

        let is_logs = matches!(self.request, DataRequest::Logs { .. });
        let is_fleet = self.request == DataRequest::Fleet;
        match key.code {
            KeyCode::Char('q') => self.has_quit = true,
            KeyCode::Char('1') | KeyCode::Esc => self.open(DataRequest::Fleet),
            KeyCode::Char('2') | KeyCode::Enter => self.open_host(),
            KeyCode::Char('3') => self.open(DataRequest::Alerts),
            KeyCode::Char('4') => self.open_logs(self.log_filter.clone()),
            KeyCode::Char('l') if !is_logs => {
                if let Some(instance) = self.selected_host() {
                    self.open_logs(format!("{{instance={}}}", serde_json::Value::from(instance)));
                }
            }
            KeyCode::Char('/') if is_logs => self.input = Some(self.log_filter.clone()),
            KeyCode::Char('/') if is_fleet => self.input = Some(self.fleet_filter.clone()),
            KeyCode::Char('s') if is_fleet => self.sort = self.sort.next(),
            KeyCode::Left if is_logs => self.log_shift = self.log_shift.saturating_sub(SHIFT_CHARS),
            KeyCode::Right if is_logs => {
                self.log_shift = (self.log_shift + SHIFT_CHARS).min(SHIFT_MAX);
            }
            KeyCode::Up | KeyCode::Char('k') => self.move_by(-1),
            KeyCode::Down | KeyCode::Char('j') => self.move_by(1),
            KeyCode::PageUp => self.move_by(-PAGE_ROWS),
            KeyCode::PageDown => self.move_by(PAGE_ROWS),
            KeyCode::Home | KeyCode::Char('g') => self.move_by(-isize::MAX),
            KeyCode::End | KeyCode::Char('G') => self.move_by(isize::MAX),
            _ => {}
        }
    }

    /// Returns the hosts that pass the filter, in order.
    pub(super) fn fleet_rows(&self) -> Vec<&FleetRow> {
        let Some(ScreenData::Fleet(all)) = self.content() else { return Vec::new() };
        let filter = self.fleet_filter.to_lowercase();
        let matches = |row: &&FleetRow| {
            filter.split_whitespace().all(|word| {
                let mut labels =
                    row.host.labels.iter().map(|(name, value)| format!("{name}={value}"));
                row.host.instance.to_lowercase().contains(word)
                    || labels.any(|label| label.to_lowercase().contains(word))
            })
        };

        let mut rows = Vec::from_iter(all.iter().filter(matches));
        rows.sort_by(|a, b| {
            self.sort.compare(a, b).then_with(|| a.host.instance.cmp(&b.host.instance))
        });
        rows
    }

    pub(super) fn fleet_index(&self, rows: &[&FleetRow]) -> usize {
        rows.iter().position(|row| Some(&row.host.instance) == self.host.as_ref()).unwrap_or(0)
    }

    pub(super) fn content(&self) -> Option<&ScreenData> {
        self.snapshot.as_ref().map(|snapshot| &snapshot.content)
    }

    fn alerts(&self) -> &[AlertRow] {
        match self.content() {
            Some(ScreenData::Alerts { rows, .. }) => rows,
            _ => &[],
        }
    }

    fn selected_host(&self) -> Option<String> {
        let rows = self.fleet_rows();
        let of_fleet = rows.get(self.fleet_index(&rows)).map(|row| &row.host.instance);
        let of_alert = self.alerts().get(self.alert_index).map(|alert| &alert.host);
        of_fleet.or(of_alert).filter(|name| !name.is_empty()).or(self.host.as_ref()).cloned()
    }

    fn edit(&mut self, code: KeyCode) {
        let Some(mut text) = self.input.take() else { return };
        self.input_error = None;
        match code {
            KeyCode::Esc => return,
            KeyCode::Enter if self.request == DataRequest::Fleet => {
                return self.fleet_filter = text;
            }
            KeyCode::Enter => return self.open_logs(text),
            KeyCode::Backspace => drop(text.pop()),
            KeyCode::Char(character) if text.len() < INPUT_BYTES_MAX => text.push(character),
            _ => {}
        }
        self.input = Some(text);
    }

    fn open_host(&mut self) {
        if let Some(instance) = self.selected_host() {
            self.host = Some(instance.clone());
            self.open(DataRequest::Host { instance });
        }
    }

    fn open_logs(&mut self, filter: String) {
        match crate::logs::line_query(&filter) {
            Ok(query) => {
                self.log_filter = filter;
                self.open(DataRequest::Logs { query });
            }
            Err(why) => {
                self.input = Some(filter);
                self.input_error = why.to_string().lines().next().map(str::to_owned);
            }
        }
    }

    fn open(&mut self, request: DataRequest) {
        if request != self.request {
            self.request = request;
            self.snapshot = None;
            self.held_back = None;
            self.error = None;
            self.log_offset = 0;
            self.log_shift = 0;
        }
    }

    fn move_by(&mut self, rows: isize) {
        let moved = |index: usize, by, count: usize| {
            index.saturating_add_signed(by).min(count.saturating_sub(1))
        };
        match self.content() {
            Some(ScreenData::Fleet(_)) => {
                let all = self.fleet_rows();
                let row = all.get(moved(self.fleet_index(&all), rows, all.len()));
                self.host = row.map(|row| row.host.instance.clone());
            }
            Some(ScreenData::Alerts { rows: all, .. }) => {
                self.alert_index = moved(self.alert_index, rows, all.len());
            }
            Some(ScreenData::Logs(all)) => {
                self.log_offset = moved(self.log_offset, -rows, all.len());
                if self.log_offset == 0 && self.held_back.is_some() {
                    self.snapshot = self.held_back.take();
                }
            }
            Some(ScreenData::Host(_)) | None => {}
        }
    }
}

impl FleetOrder {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Attention => "attention",
            Self::Cpu => "CPU",
            Self::Memory => "memory",
            Self::Disk => "disk",
            Self::Network => "network",
        }
    }

    fn next(self) -> Self {
        match self {
            Self::Attention => Self::Cpu,
            Self::Cpu => Self::Memory,
            Self::Memory => Self::Disk,
            Self::Disk => Self::Network,
            Self::Network => Self::Attention,
        }
    }

    fn compare(self, a: &FleetRow, b: &FleetRow) -> Ordering {
        let weight = |row: &FleetRow| match self {
            Self::Attention if matches!(row.host.state.as_str(), "lost" | "late") => Some(f64::MAX),
            Self::Attention => Some(row.firing_count as f64),
            Self::Cpu => row.cpu,
            Self::Memory => row.memory,
            Self::Disk => row.fullest_disk,
            Self::Network => row.received.zip(row.sent).map(|(received, sent)| received + sent),
        };
        weight(b).unwrap_or(-1.0).total_cmp(&weight(a).unwrap_or(-1.0))
    }
}

const PAGE_ROWS: isize = 20;
const SHIFT_CHARS: usize = 20;
const SHIFT_MAX: usize = 1000;
const INPUT_BYTES_MAX: usize = 1000;
