//! The servers that the agent knows, by the names of their processes.

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ServiceKind {
    Database(DatabaseKind),
    Web(WebKind),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum DatabaseKind {
    Postgres,
    /// Also MariaDB.
    Mysql,
    /// Also Valkey.
    Redis,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum WebKind {
    Nginx,
    Apache,
    Caddy,
    Haproxy,
    Traefik,
}

impl ServiceKind {
    pub(super) fn of_process(name: &[u8]) -> Option<Self> {
        Some(match name {
            b"postgres" | b"postmaster" => Self::Database(DatabaseKind::Postgres),
            b"mysqld" | b"mariadbd" => Self::Database(DatabaseKind::Mysql),
            b"redis-server" | b"valkey-server" => Self::Database(DatabaseKind::Redis),
            b"nginx" | b"openresty" => Self::Web(WebKind::Nginx),
            b"apache2" | b"httpd" => Self::Web(WebKind::Apache),
            b"caddy" => Self::Web(WebKind::Caddy),
            b"haproxy" => Self::Web(WebKind::Haproxy),
            b"traefik" => Self::Web(WebKind::Traefik),
            _ => return None,
        })
    }
}

impl DatabaseKind {
    /// Returns the value of the label `kind`.
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Postgres => "postgresql",
            Self::Mysql => "mysql",
            Self::Redis => "redis",
        }
    }

    pub(super) fn default_port(self) -> u16 {
        match self {
            Self::Postgres => 5432,
            Self::Mysql => 3306,
            Self::Redis => 6379,
        }
    }

    /// Returns the name under which its exporter says whether the server answers.
    pub(super) fn up_metric(self) -> &'static str {
        match self {
            Self::Postgres => "pg_up",
            Self::Mysql => "mysql_up",
            Self::Redis => "redis_up",
        }
    }
}

impl WebKind {
    /// Returns the value of the label `kind`.
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Nginx => "nginx",
            Self::Apache => "apache",
            Self::Caddy => "caddy",
            Self::Haproxy => "haproxy",
            Self::Traefik => "traefik",
        }
    }

    /// Returns where packages put its access logs, relative to the root.
    pub(super) fn usual_logs(self) -> &'static [&'static str] {
        match self {
            Self::Nginx => &["var/log/nginx/*log"],
            Self::Apache => &["var/log/apache2/*log", "var/log/httpd/*log"],
            Self::Caddy => &["var/log/caddy/*"],
            Self::Haproxy => &["var/log/haproxy.log"],
            Self::Traefik => &["var/log/traefik/*"],
        }
    }
}
