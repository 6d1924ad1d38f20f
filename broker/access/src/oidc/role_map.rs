//! Which of the provider's groups give which role: lines of `GROUP -> ROLE [LABELS]`.
//!
//! It is a text and not a table, because the groups of a directory have `=` and `,` in their names.

use std::collections::BTreeSet;
use strobe_broker_base::http::account::AccountRole;
use strobe_promql::LabelScope;

/// The parsed value of `broker.oidc.roles`. It has at least one line.
#[derive(Debug)]
pub(crate) struct RoleMap(Vec<RoleLine>);

#[derive(Debug)]
struct RoleLine {
    group: String,
    rights: GroupRights,
}

/// What the members of a group may do.
#[derive(Debug, Clone)]
pub(crate) struct GroupRights {
    pub(crate) role: AccountRole,
    pub(crate) scope: LabelScope,
}

impl RoleMap {
    /// Reads lines, which a flag or a variable may also separate by semicolons.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let lines = text.split(['\n', ';']).map(str::trim).filter(|line| !line.is_empty());
        let lines =
            lines.map(|line| RoleLine::parse(line).map_err(|why| format!("in {line:?}: {why}")));
        let lines = lines.collect::<Result<Vec<_>, _>>()?;

        // There is no default, since some providers let the whole world have an account.
        if lines.is_empty() {
            return Err("expected at least one mapping, such as `ops -> operator`".to_owned());
        }
        Ok(Self(lines))
    }

    /// Whether a person's groups make any difference.
    pub(super) fn names_groups(&self) -> bool {
        self.0.iter().any(|line| line.group != EVERYBODY)
    }

    /// Returns the highest role among `groups`, with the labels of all lines that give this role.
    pub(crate) fn rights_of(&self, groups: &BTreeSet<&str>) -> Option<GroupRights> {
        let applies = |line: &&RoleLine| line.group == EVERYBODY || groups.contains(&*line.group);
        let matching = || self.0.iter().filter(applies).map(|line| &line.rights);
        let role = matching().map(|rights| rights.role).max()?;

        // A lower role's labels are left out, or its holder could change what they may only see.
        let scopes =
            matching().filter(|rights| rights.role == role).map(|rights| rights.scope.clone());
        // Where no selector says "one or the other", the person gets too little rather than too much.
        let scope = scopes.reduce(|so_far, next| so_far.union(&next).unwrap_or(so_far))?;
        Some(GroupRights { role, scope })
    }
}

impl RoleLine {
    fn parse(line: &str) -> Result<Self, String> {
        let parts = line.split_once("->").filter(|(group, _)| !group.is_empty());
        let (group, rest) = parts.ok_or("expected GROUP -> ROLE, optionally followed by labels")?;
        let rest = rest.trim();
        let (role, labels) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));

        // A writer could open no page.
        let role = role.parse().ok().filter(|role| *role != AccountRole::Writer);
        let role =
            role.ok_or("expected viewer, operator or administrator, and one group per line")?;
        let scope = LabelScope::from_stored(labels).map_err(|why| why.to_string())?;
        if role == AccountRole::Administrator && scope.is_limited() {
            return Err("an administrator cannot be limited to labels".to_owned());
        }
        Ok(Self { group: group.trim().to_owned(), rights: GroupRights { role, scope } })
    }
}

const EVERYBODY: &str = "*";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_highest_role_wins_with_only_its_own_labels() {
        let map = "CN=All Staff,OU=x -> viewer\r\n a -> operator team=\"a\"; b->operator team=\"b\"
            eu -> operator site=\"eu\"\n ops -> operator\n root -> administrator";
        let map = RoleMap::parse(map).unwrap();
        let check = |groups: &[&str], wanted: Option<&str>| {
            let rights = map.rights_of(&groups.iter().copied().collect());
            let found = rights.map(|of| format!("{} {}", of.role.name(), of.scope.as_str()));
            assert_eq!(found.as_deref().map(str::trim), wanted, "{groups:?}");
        };
        check(&[], None);
        check(&["*", "ROOT", "root "], None);
        check(&["CN=All Staff,OU=x"], Some("viewer"));
        check(&["CN=All Staff,OU=x", "a"], Some("operator team=\"a\""));
        check(&["a", "b"], Some("operator team=~\"a|b\""));
        check(&["a", "eu"], Some("operator team=\"a\""));
        check(&["a", "eu", "ops"], Some("operator"));
        check(&["a", "root"], Some("administrator"));
        assert!(RoleMap::parse("* -> viewer").unwrap().rights_of(&BTreeSet::new()).is_some());
    }

    #[test]
    fn a_wrong_line_is_named() {
        assert!(RoleMap::parse(" \n").unwrap_err().contains("at least one mapping"));
        for line in [
            "a",
            "-> viewer",
            "a -> admin!",
            "a -> writer",
            "a -> viewer {}",
            "a -> viewer,b -> viewer",
            "a -> administrator b=\"c\"",
        ] {
            let why = RoleMap::parse(&format!("ops -> operator\n{line}")).unwrap_err();
            assert!(why.starts_with(&format!("in {line:?}")), "{why}");
        }
    }
}
