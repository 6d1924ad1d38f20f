// How to make browsers and programs trust the fleet's certificate authority.

import { certificate } from "../api";
import { type Child, h } from "../dom";
import { hint, notice, sentence } from "../widgets/parts";

/** For each place, what to do there, and the commands if there are any. */
const PLACES = [
  {
    name: "Windows",
    words: "In a terminal run as administrator:",
    commands: "certutil -addstore ROOT authority.crt",
  },
  {
    name: "macOS",
    words: "In a terminal:",
    commands: "sudo security add-trusted-cert -d -r trustRoot -k /Library/Keychains/System.keychain authority.crt",
  },
  {
    name: "Chrome on Linux",
    words: "Search the settings for “certificates”, and import the file as a trusted authority.",
  },
  {
    name: "Firefox",
    words: "Search the settings for “certificates”, import the file under Authorities, and let it identify websites.",
  },
  {
    name: "iPhone and iPad",
    words: "Download the file in Safari, install its profile in Settings, and then give it full trust as a root.",
  },
  { name: "Android", words: "Search the settings for “CA certificate”, and install the file there." },
  {
    name: "Debian and Ubuntu, for programs",
    words: "Browsers keep a list of their own.",
    commands: "sudo cp authority.crt /usr/local/share/ca-certificates/strobe.crt\nsudo update-ca-certificates",
  },
  {
    name: "Fedora and RHEL",
    words: "In a terminal:",
    commands: "sudo cp authority.crt /etc/pki/ca-trust/source/anchors/strobe.crt\nsudo update-ca-trust",
  },
];

const NOTHING_TO_TRUST = {
  files: "This Strobe has been given a certificate of its own. If your browser warns of it, ask who issued it.",
  none: "Strobe itself uses no certificate at this address, so there is nothing to trust.",
};

export function trustGuide(signal: AbortSignal): HTMLElement {
  const root = h("div", { class: "sheet prose" }, hint("Loading…"));
  const show = (...content: Child[]) =>
    root.replaceChildren(h("div", { class: "column" }, ...content), h("a", { href: "#/" }, "Go to the dashboard"));

  certificate(signal).then(
    ({ source, authority_sha256 }) =>
      source === "fleet" ? show(...steps(authority_sha256 ?? "")) : show(h("p", {}, NOTHING_TO_TRUST[source])),
    (error: Error) => show(notice("alarm", sentence(error.message))),
  );
  return root;
}

function steps(fingerprint: string): Child[] {
  const places = PLACES.map(({ name, words, commands }) =>
    h("details", {}, h("summary", {}, name), h("p", {}, words), commands ? h("pre", {}, commands) : null),
  );

  // Lines break after eight bytes, where the eye can find its place again.
  const quarters = (fingerprint.match(/.{1,24}/g) ?? []).map((part) => h("span", {}, part));
  return [
    h("p", {}, "This fleet signs its own certificates. A browser warns of them until it knows the fleet's authority."),
    h("h2", {}, "1. Download the authority"),
    h("p", {}, h("a", { class: "action primary", href: "authority.crt", download: true }, "Download authority.crt")),

    h("h2", {}, "2. Check that it is the right one"),
    h("p", {}, "Print the fingerprint of your copy:"),
    h("pre", {}, "openssl x509 -in authority.crt -noout -fingerprint -sha256"),
    h(
      "p",
      {},
      "It should be the one below. A page cannot vouch for itself, so also compare it with the one that Strobe printed when it started.",
    ),
    h("pre", { class: "fingerprint" }, ...quarters),

    h("h2", {}, "3. Install it, and restart the browser"),
    notice(
      "warn",
      "Whoever holds this authority's key can then pose as any website to your device. If that is too much trust, give Strobe a certificate of your own (viz.tls_cert).",
    ),
    h("div", { class: "places" }, ...places),
    hint("A single program needs only the file: ", h("code", {}, "curl --cacert authority.crt")),
  ];
}
