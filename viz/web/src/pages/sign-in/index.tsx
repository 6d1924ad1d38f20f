// The pages that need no account: signing in, also with a local link, creating the first administrator, and trusting the certificate.

import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { PageProps } from "../../app/router";
import { Page } from "../../ui/page";
import { LocalLink } from "./local-link";
import { Setup } from "./setup";
import { SignIn } from "./sign-in";
import { TrustGuide, TrustLink } from "./trust";

export default function SignInPage({ params, query }: PageProps) {
  switch (params["section"]) {
    case "trust":
      return (
        <Page title="Trust this server" class="entrance wide">
          <TrustGuide />
        </Page>
      );
    case "local-sign-in":
      return (
        <FormPage title="Sign in with a link">
          <LocalLink token={query.get("token") ?? ""} />
        </FormPage>
      );
    case "setup":
      return (
        <FormPage title="Create the first administrator">
          <Setup token={query.get("token") ?? ""} />
        </FormPage>
      );
    default:
      return (
        <FormPage title="Sign in">
          <SignIn />
        </FormPage>
      );
  }
}

function FormPage({ title, children }: { title: string; children: ComponentChildren }) {
  const card = useRef<HTMLDivElement>(null);
  useEffect(() => {
    // Somebody who is quick may already be typing in a field.
    if (card.current?.contains(document.activeElement)) return;
    card.current?.querySelector<HTMLElement>("a.primary, input")?.focus();
  }, []);

  return (
    <Page title={title} class="entrance">
      <div ref={card} class="sheet padded column">
        {children}
      </div>
      <TrustLink />
    </Page>
  );
}
