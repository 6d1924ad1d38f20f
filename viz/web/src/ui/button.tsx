// Buttons, links that look like buttons, and switches.

import type { ButtonHTMLAttributes, ComponentChildren } from "preact";
import { classes } from "./text";

type Variant = "primary" | "plain" | "chip";

export interface ButtonProps extends Omit<ButtonHTMLAttributes<HTMLButtonElement>, "class"> {
  variant?: Variant;
}

/** Does not submit its form unless it has `type="submit"`. */
export function Button({ variant, ...attributes }: ButtonProps) {
  return <button type="button" class={classes("action", variant)} {...attributes} />;
}

export function IconButton({ icon, label, onClick }: { icon: string; label: string; onClick(): void }) {
  return (
    <Button title={label} aria-label={label} onClick={onClick}>
      {icon}
    </Button>
  );
}

interface LinkButtonProps {
  href: string;
  variant?: Variant;
  onClick?(): void;
  children: ComponentChildren;
}

export function LinkButton({ href, variant, onClick, children }: LinkButtonProps) {
  return (
    <a class={classes("action", variant)} href={href} onClick={onClick}>
      {children}
    </a>
  );
}

interface SwitchProps {
  label: string;
  isOn: boolean;
  onToggle(): void;
}

export function Switch({ label, isOn, onToggle }: SwitchProps) {
  return (
    <button type="button" class="switch" role="switch" aria-checked={isOn} onClick={onToggle}>
      {label}
    </button>
  );
}

/** A row of buttons. `end` aligns it to the right. */
export function Actions({ end = false, children }: { end?: boolean; children: ComponentChildren }) {
  return <div class={classes("actions", end && "end")}>{children}</div>;
}
