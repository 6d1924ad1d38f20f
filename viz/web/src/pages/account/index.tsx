// The account page, and the pages of Settings that only administrators have.

import { account } from "../../api/account";
import { strobeCommand } from "../../api/command";
import type { PageProps } from "../../app/router";
import { Button } from "../../ui/button";
import { NeedsLink } from "../../ui/needs-link";
import { Page } from "../../ui/page";
import { EmptyState, Hint } from "../../ui/status";
import { SettingsTabs } from "../settings/tabs";
import { AuditLog } from "./audit";
import { Keys } from "./keys";
import { OwnAccount, signOut } from "./own-account";
import { AllSessions } from "./sessions";
import { Users } from "./users";

const SECTIONS = [
  { path: "", label: "Account", Content: OwnAccount },
  { path: "users", label: "Users", Content: Users },
  { path: "keys", label: "Keys", Content: Keys },
  { path: "sessions", label: "Sessions", Content: AllSessions },
  { path: "audit", label: "Audit log", Content: AuditLog },
];

export default function AccountPage({ params }: PageProps) {
  const section = SECTIONS.find(({ path }) => path === params["section"]) ?? SECTIONS[0]!;
  const { via } = account();
  const actions = (via === "session" || via === "link") && <Button onClick={signOut}>Sign out</Button>;
  return (
    <Page title={section.label} actions={actions} class="access">
      <SettingsTabs path={section.path ? `/access/${section.path}` : "/access"} />
      <PermittedSection section={section} />
    </Page>
  );
}

function PermittedSection({ section }: { section: (typeof SECTIONS)[number] }) {
  const { identity, role, may } = account();
  if (identity === null) {
    return (
      <section class="sheet padded column">
        <h2>You are not signed in</h2>
        <p>
          If you have an account, <a href="#/sign-in">sign in</a>.
        </p>
        <NeedsLink />
        <Hint>
          This server does not require sign-in. On the broker's machine, <code>{strobeCommand("user list")}</code> lists
          the users. The commands <code>key</code> and <code>audit</code> do the same for keys and the audit log.
        </Hint>
      </section>
    );
  }
  if (section.path && !may.administer) {
    return (
      <EmptyState title="This page is for administrators">
        Your role is {role}. <a href="#/access">Go to your account</a>
      </EmptyState>
    );
  }
  return <section.Content />;
}
