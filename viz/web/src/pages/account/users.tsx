// The list of users.

import { account } from "../../api/account";
import { get } from "../../api/client";
import type { ListedUser } from "../../api/generated";
import { useQuery } from "../../api/query";
import { Button } from "../../ui/button";
import { openDialog } from "../../ui/dialog";
import { counted, moment } from "../../ui/format";
import { FilterBox } from "../../ui/list-controls";
import { POLLED_LIST, QueryView } from "../../ui/query-view";
import { Hint, Tag } from "../../ui/status";
import { joinFacts } from "../../ui/text";
import { ItemList, ItemRow } from "./item-list";
import { RightsTags } from "./rights";
import { type Secret, SecretCards, useSecrets } from "./secrets";
import { AddUserDialog, EditUserDialog, RemoveUserDialog, ResetPasswordDialog, SignOutDialog } from "./user-dialogs";

export function Users() {
  const query = useQuery((signal) => get("/api/strobe/v1/users", {}, signal), [], POLLED_LIST);
  const secrets = useSecrets();
  return (
    <div class="column">
      <div class="controls">
        <Hint>People who can sign in. Programs use keys instead.</Hint>
        <FilterBox label="Filter users" />
        <Button variant="primary" onClick={() => openDialog(<AddUserDialog onSecret={secrets.show} />)}>
          Add user
        </Button>
      </div>
      {!account().sign_in.required && (
        <Hint>
          This browser needs no account here. A user’s role and labels apply after they <a href="#/sign-in">sign in</a>.
        </Hint>
      )}
      <SecretCards secrets={secrets} />
      <QueryView subject="users" query={query}>
        {({ users }) => (
          <ItemList
            noun="user"
            items={users}
            emptyHint="Add one here, or with strobe user add."
            searched={(user) => [user.name, user.role, user.only, user.disabled ? "disabled" : null]}
          >
            {(user) => <UserRow key={user.name} user={user} onSecret={secrets.show} />}
          </ItemList>
        )}
      </QueryView>
    </div>
  );
}

function UserRow({ user, onSecret }: { user: ListedUser; onSecret(secret: Secret): void }) {
  const isMe = user.name === account().identity;
  const localMethod = user.has_password ? "Password" : "Certificate or proxy";
  const facts = joinFacts(
    user.source === "sso" ? "Single sign-on" : localMethod,
    user.sessions > 0 && counted(user.sessions, "session"),
    `added ${moment(user.created_ms).slice(0, 10)}${user.created_by && ` by ${user.created_by}`}`,
  );
  const dialogs = {
    // Resetting one's own password would sign one out before the new one could be read.
    Password: !isMe && user.source !== "sso" && <ResetPasswordDialog user={user} onSecret={onSecret} />,
    Edit: <EditUserDialog user={user} />,
    "Sign out": <SignOutDialog user={user} />,
    Remove: <RemoveUserDialog user={user} />,
  };
  return (
    <ItemRow title={user.name} facts={facts} dialogs={dialogs}>
      <RightsTags rights={user} />
      {isMe && <Tag tone="good">you</Tag>}
      {user.disabled && <Tag tone="warn">disabled</Tag>}
    </ItemRow>
  );
}
