// The time zone of a schedule.

import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { BROWSER_ZONE } from "../../app/time-zone";
import { type Binding, SelectField } from "../../ui/field";

/** Chromium still uses these former names, which a broker without the package tzdata-legacy may not know. */
const RENAMED_ZONES: Record<string, string> = {
  "Africa/Asmera": "Africa/Asmara",
  "America/Godthab": "America/Nuuk",
  "America/Indianapolis": "America/Indiana/Indianapolis",
  "America/Louisville": "America/Kentucky/Louisville",
  "Asia/Calcutta": "Asia/Kolkata",
  "Asia/Katmandu": "Asia/Kathmandu",
  "Asia/Rangoon": "Asia/Yangon",
  "Asia/Saigon": "Asia/Ho_Chi_Minh",
  "Atlantic/Faeroe": "Atlantic/Faroe",
  "Europe/Kiev": "Europe/Kyiv",
  "Pacific/Enderbury": "Pacific/Kanton",
  "Pacific/Ponape": "Pacific/Pohnpei",
  "Pacific/Truk": "Pacific/Chuuk",
};
const ARGENTINE_ZONE = /^America\/(Buenos_Aires|Catamarca|Cordoba|Jujuy|Mendoza)$/;

/** The browser's zone comes first. */
export function ZoneField(binding: Binding): VNode {
  const zones = useMemo(() => {
    const own = currentZoneName(BROWSER_ZONE);
    const all = [own, "UTC", ...Intl.supportedValuesOf("timeZone").map(currentZoneName).sort()];
    return Object.fromEntries(all.map((zone) => [zone, zone === own ? `${zone} (this browser)` : zone]));
  }, []);
  return <SelectField label="Time zone" choices={zones} {...binding} />;
}

export function currentZoneName(zone: string): string {
  return RENAMED_ZONES[zone] ?? zone.replace(ARGENTINE_ZONE, "America/Argentina/$1");
}
