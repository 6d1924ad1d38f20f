//! Lists the commands in groups, which clap cannot do by itself.

use clap::Command;

pub(crate) fn with_groups(command: Command) -> Command {
    let styles = command.get_styles();
    let [header, literal] = [styles.get_header(), styles.get_literal()];
    let line = |name: &str| {
        let about = command.find_subcommand(name)?.get_about()?;
        Some(format!("  {literal}{name:12}{literal:#} {about}\n"))
    };
    let groups = GROUPS
        .map(|[title, names]| {
            format!(
                "{header}{title}:{header:#}\n{}\n",
                String::from_iter(names.split(' ').filter_map(line))
            )
        })
        .concat();
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{groups}{header}Options:{header:#}\n{{options}}"
    );
    command.help_template(template)
}

const GROUPS: [[&str; 2]; 6] = [
    ["Everyday commands", "up status top logs query targets dashboards"],
    ["Alert commands", "alerts ack silence rules"],
    ["Host commands", "hosts checks token config host burst"],
    ["Access commands", "user key session audit"],
    [
        "Cluster and storage commands",
        "cluster backup archive restore import series store encryption",
    ],
    ["Other commands", "plan score sim completions version"],
];

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    #[test]
    fn each_command_is_listed_once() {
        let help = super::with_groups(crate::Cli::command()).render_help().to_string();
        for command in crate::Cli::command().get_subcommands() {
            assert_eq!(help.matches(&format!("\n  {command} ")).count(), 1, "{command}");
        }
    }
}
