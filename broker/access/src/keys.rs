//! The keys for signing in.

use strobe_wire::settings::SettingKey;

/// The settings of sign-in and of the audit log.
pub const ACCESS_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.auth.session_idle",
        flag: "session-idle",
        env: "STROBE_SESSION_IDLE",
        default: "1h",
        help: "Lifetime of a session token. Each use renews it, so this is the session's idle timeout.",
    },
    SettingKey {
        name: "broker.auth.session_max",
        flag: "session-max",
        env: "STROBE_SESSION_MAX",
        default: "30d",
        help: "Maximum lifetime of a session after sign-in, even if it is in use.",
    },
    SettingKey {
        name: "broker.auth.key_rate",
        flag: "key-rate",
        env: "STROBE_KEY_RATE",
        default: "5000",
        help: "Requests per second allowed per API key on this broker; 0 for no limit.",
    },
    SettingKey {
        name: "broker.auth.user_rate",
        flag: "user-rate",
        env: "STROBE_USER_RATE",
        default: "500",
        help: "Requests per second allowed per user on this broker; 0 for no limit.",
    },
    SettingKey {
        name: "broker.auth.address_rate",
        flag: "address-rate",
        env: "STROBE_ADDRESS_RATE",
        default: "100",
        help: "Unauthenticated requests per second allowed per address where sign-in is required; 0 for no limit.",
    },
    SettingKey {
        name: "broker.auth.proxy_role",
        flag: "proxy-role",
        env: "STROBE_PROXY_ROLE",
        default: "",
        help: "Role for users from a trusted proxy who have no account. If unset, they are rejected.",
    },
    SettingKey {
        name: "broker.oidc.issuer",
        flag: "oidc-issuer",
        env: "STROBE_OIDC_ISSUER",
        default: "",
        help: "URL of an OpenID Connect provider. Setting it enables single sign-on.",
    },
    SettingKey {
        name: "broker.oidc.client_id",
        flag: "oidc-client-id",
        env: "STROBE_OIDC_CLIENT_ID",
        default: "",
        help: "Client ID registered with the provider.",
    },
    SettingKey {
        name: "broker.oidc.client_secret_file",
        flag: "oidc-client-secret-file",
        env: "STROBE_OIDC_CLIENT_SECRET_FILE",
        default: "",
        help: "Location of the client secret: a path, env:NAME or credential:NAME. Leave unset for a public client.",
    },
    SettingKey {
        name: "broker.oidc.client_auth",
        flag: "oidc-client-auth",
        env: "STROBE_OIDC_CLIENT_AUTH",
        default: "auto",
        help: "Client authentication method: client_secret_basic, client_secret_post, or auto (the first of \
             these that the provider lists).",
    },
    SettingKey {
        name: "broker.oidc.roles",
        flag: "oidc-roles",
        env: "STROBE_OIDC_ROLES",
        default: "",
        help: "Maps groups to roles: GROUP -> ROLE [LABELS], separated by newlines or semicolons.",
    },
    SettingKey {
        name: "broker.oidc.scopes",
        flag: "oidc-scopes",
        env: "STROBE_OIDC_SCOPES",
        default: "openid email profile",
        help: "Scopes to request from the provider.",
    },
    SettingKey {
        name: "broker.oidc.name_claim",
        flag: "oidc-name-claim",
        env: "STROBE_OIDC_NAME_CLAIM",
        default: "email",
        help: "Claim to use as the user name.",
    },
    SettingKey {
        name: "broker.oidc.groups_claim",
        flag: "oidc-groups-claim",
        env: "STROBE_OIDC_GROUPS_CLAIM",
        default: "groups",
        help: "Claim that lists the user's groups, or several comma-separated claims.",
    },
    SettingKey {
        name: "broker.oidc.trust_email",
        flag: "oidc-trust-email",
        env: "STROBE_OIDC_TRUST_EMAIL",
        default: "false",
        help: "Treat every email address as verified. Safe only if users cannot change their own address at \
             the provider.",
    },
    SettingKey {
        name: "broker.oidc.label",
        flag: "oidc-label",
        env: "STROBE_OIDC_LABEL",
        default: "",
        help: "Provider name shown on the sign-in page. Defaults to its host name.",
    },
    SettingKey {
        name: "broker.oidc.ca_file",
        flag: "oidc-ca-file",
        env: "STROBE_OIDC_CA_FILE",
        default: "",
        help: "PEM file of the CA that signed the provider's certificate. Defaults to the system's CAs.",
    },
    SettingKey {
        name: "broker.oidc.dashboard_url",
        flag: "oidc-dashboard-url",
        env: "STROBE_OIDC_DASHBOARD_URL",
        default: "",
        help: "Dashboard URL that the provider redirects back to. Defaults to the address that the browser used.",
    },
];
