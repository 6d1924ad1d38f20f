// The units of Grafana's dashboards, by their ids. As in Grafana, an unknown id is shown as a suffix.

import { timeZone } from "../../app/time-zone";
import { asNumber } from "../../dashboards/json";
import { formatDate, fromNow, ISO_PATTERN, isToday } from "./dates";
import {
  binary,
  clockTime,
  count,
  currency,
  decimal,
  digits,
  durationInWords,
  type FormattedValue,
  fixed,
  metric,
  SI_PREFIXES,
  scaled,
  stopwatch,
  timeSpan,
  type UnitFormat,
} from "./unit-formats";

/** The units that the panel editor offers: id and name. */
export const UNIT_CHOICES: Record<string, string> = {
  none: "Number",
  short: "Short (K, Mil)",
  locale: "Number with separators",
  percent: "Percent (0-100)",
  percentunit: "Percent (0-1)",
  bytes: "Bytes (KiB, MiB)",
  decbytes: "Bytes (kB, MB)",
  bits: "Bits",
  binBps: "Bytes/s (KiB/s)",
  Bps: "Bytes/s (kB/s)",
  bps: "Bits/s",
  pps: "Packets/s",
  reqps: "Requests/s",
  ops: "Operations/s",
  iops: "I/O operations/s",
  cps: "Counts/s",
  ns: "Nanoseconds",
  µs: "Microseconds",
  ms: "Milliseconds",
  s: "Seconds",
  dtdurations: "Duration in words (s)",
  dthms: "Duration (hh:mm:ss)",
  dateTimeAsIso: "Date and time (ms)",
  dateTimeFromNow: "Time from now (ms)",
  celsius: "Celsius",
  hertz: "Hertz",
  watt: "Watts",
  volt: "Volts",
  currencyUSD: "Dollars",
  currencyEUR: "Euros",
  bool_yes_no: "Yes or no",
  bool_on_off: "On or off",
};

// Each entry is `id=symbol`, or only the id if that is the symbol too.
const FIXED = `humidity=%H dB candela=cd pixel=px celsius=°C fahrenheit=°F kelvin=K accMS2=m/sec² accFS2=f/sec² accG=g
  degree=° radian=rad grad arcmin arcsec areaM2=m² areaF2=ft² areaMI2=mi² acres hectares=ha ppm conppb=ppb
  conngm3=ng/m³ conngNm3=ng/Nm³ conμgm3=μg/m³ conμgNm3=μg/Nm³ conmgm3=mg/m³ conmgNm3=mg/Nm³ congm3=g/m³ congNm3=g/Nm³
  conmgdL=mg/dL conmmolL=mmol/L flowgpm=gpm flowcms=cms flowcfs=cfs flowcfm=cfm litreh=L/h flowlpm=L/min
  flowmlpm=mL/min lux lengthin=in lengthft=ft lengthmi=mi masslb=lb masst=t pressurehpa=hPa pressurekpa=kPa
  pressurehg="Hg rotrpm=rpm rotrads=rad/s rotdegs=°/s velocityms=m/s velocitykmh=km/h velocitymph=mph velocityknot=kn
  m3=m³ Nm3=Nm³ dm3=dm³ gallons=gal dBm`;
const COUNTS = `cps=c/s ops=ops/s reqps=req/s rps=rd/s wps=wr/s iops=io/s eps=evt/s mps=msg/s recps=rec/s rowsps=rows/s
  cpm=c/m opm=ops/m reqpm=req/m rpm=rd/m wpm=wr/m epm=evts/m mpm=msgs/m recpm=rec/m rowspm=rows/m`;
/** A symbol's SI prefix is the scale of the value. */
const METRIC = `watt=W kwatt=kW megwatt=MW gwatt=GW mwatt=mW Wm2=W/m² voltamp=VA kvoltamp=kVA voltampreact=VAr
  kvoltampreact=kVAr watth=Wh watthperkg=Wh/kg kwatth=kWh kwattm=kW-Min mwatth=MWh amph=Ah kamph=kAh mamph=mAh joule=J
  ev=eV amp=A kamp=kA mamp=mA volt=V kvolt=kV mvolt=mV ohm=Ω mohm=mΩ kohm=kΩ Mohm=MΩ farad=F µfarad=µF nfarad=nF
  pfarad=pF ffarad=fF henry=H mhenry=mH µhenry=µH lumens=Lm forceNm=Nm forcekNm=kNm forceN=N forcekN=kN massmg=mg
  massg=g masskg=kg lengthmm=mm lengthm=m lengthkm=km pressurembar=mbar pressurebar=bar pressurekbar=kbar radbq=Bq
  radci=Ci radrad=rad radsv=Sv radmsv=mSv radusv=µSv radrem=rem radexpckg=C/kg radr=R radsvh=Sv/h radmsvh=mSv/h
  radusvh=µSv/h hertz=Hz rothz=Hz rotkhz=kHz rotmhz=MHz rotghz=GHz mlitre=mL litre=L`;
/** Each id stands for the next power of 1000 or 1024. */
const SERIES: [ids: string, format: (power: number) => UnitFormat][] = [
  ["bytes kbytes mbytes gbytes tbytes pbytes", (power) => binary("B", power)],
  ["decbytes deckbytes decmbytes decgbytes dectbytes decpbytes", (power) => decimal("B", power)],
  ["binBps KiBs MiBs GiBs TiBs PiBs", (power) => binary("B/s", power)],
  ["binbps Kibits Mibits Gibits Tibits Pibits", (power) => binary("b/s", power)],
  ["Bps KBs MBs GBs TBs PBs", (power) => decimal("B/s", power)],
  ["bps Kbits Mbits Gbits Tbits Pbits", (power) => decimal("b/s", power)],
  ["Hs KHs MHs GHs THs PHs EHs", (power) => decimal("H/s", power)],
  ["flops kflops mflops gflops tflops pflops eflops zflops yflops", (power) => decimal("FLOPS", power)],
];
const CURRENCIES = `USD=$ GBP=£ EUR=€ JPY=¥ RUB=₽ UAH=₴ BRL=R$ CHF PLN BTC=฿ mBTC μBTC ZAR=R INR=₹ KRW=₩ IDR=Rp PHP MYR=RM
  ILS=₪ TRY=₺ XPF BGN PYG=₲ UYU=$`;
const TRAILING_CURRENCIES = "DKK=kr ISK=kr NOK=kr SEK=kr CZK=czk VND=đ";

const hexadecimal: UnitFormat = (value) => ({ text: Math.round(value).toString(16).toUpperCase() });

const FORMATS = new Map<string, UnitFormat>([
  ...entries(FIXED, (symbol) => fixed(/^[%°]$|^%/.test(symbol) ? symbol : ` ${symbol}`)),
  ...entries(COUNTS, count),
  ...entries(METRIC, prefixedMetric),
  ...entries(CURRENCIES, currency, "currency"),
  ...entries(TRAILING_CURRENCIES, (symbol) => currency(symbol, true), "currency"),
  ...entries("ns µs us=µs μs=µs ms s m=min h=hour d=day", timeSpan),
  ...SERIES.flatMap(([ids, format]) => ids.split(" ").map((id, power) => [id, format(power)] as const)),
  ...Object.entries<UnitFormat>({
    none: fixed(""),
    string: (value) => ({ text: String(value) }),
    short: scaled(1000, ["", " K", " Mil", " Bil", " Tri", " Quadr", " Quint", " Sext", " Sept"]),
    sishort: metric(""),
    percent: fixed("%"),
    percentunit: fixed("%", 100),
    locale: (value, decimals) => ({ text: value.toLocaleString(undefined, { maximumFractionDigits: decimals }) }),
    sci: (value, decimals) => ({ text: value.toExponential(decimals ?? 2) }),
    hex: hexadecimal,
    hex0x: (value) => ({ prefix: value < 0 ? "-0x" : "0x", ...hexadecimal(Math.abs(value), 0) }),
    bits: binary("b"),
    decbits: decimal("b"),
    pps: decimal("p/s"),
    radgy: metric("Gy"),
    pressurepa: metric("Pa"),
    pressurepsi: scaled(1000, [" psi", " ksi", " Mpsi"]),
    bool: choice("True", "False"),
    bool_yes_no: choice("Yes", "No"),
    bool_on_off: choice("On", "Off"),
    dtdurationms: durationInWords(1),
    dtdurations: durationInWords(1000),
    dthms: clockTime(false),
    dtdhms: clockTime(true),
    timeticks: (value, decimals) => formatParts(value / 100, "s", decimals),
    clockms: stopwatch(1),
    clocks: stopwatch(1000),
    dateTimeAsIso: date(ISO_PATTERN),
    dateTimeAsSystem: date(ISO_PATTERN),
    dateTimeAsIsoNoDateIfToday: date(ISO_PATTERN, "HH:mm:ss"),
    dateTimeAsUS: date("L h:mm:ss a"),
    dateTimeAsUSNoDateIfToday: date("L h:mm:ss a", "h:mm:ss a"),
    dateTimeAsLocal: (ms) => ({ text: new Date(ms).toLocaleString([], { timeZone: timeZone.value }) }),
    dateTimeAsLocalNoDateIfToday: (ms) => ({
      text: isToday(ms)
        ? new Date(ms).toLocaleTimeString([], { timeZone: timeZone.value })
        : new Date(ms).toLocaleString([], { timeZone: timeZone.value }),
    }),
    dateTimeFromNow: (ms) => ({ text: fromNow(ms) }),
  }),
]);

export function formatUnit(value: number, unit?: string, decimals?: number | null): string {
  const { prefix = "", text, suffix = "" } = formatParts(value, unit, decimals);
  return prefix + text + suffix;
}

export function formatParts(value: number, unit?: string, decimals?: number | null): FormattedValue {
  if (!Number.isFinite(value)) return { text: String(value).replace("Infinity", "∞") };

  // `toFixed` throws outside its range.
  const wanted = asNumber(decimals);
  const places = wanted === undefined ? undefined : Math.min(20, Math.max(0, Math.trunc(wanted)));
  const id = String(unit || "none");
  return (FORMATS.get(id) ?? customFormat(id))(value, places);
}

export function isDateUnit(unit: unknown): boolean {
  return /^(dateTime|time:)/.test(String(unit));
}

function customFormat(id: string): UnitFormat {
  const [, kind, argument = ""] = /^(\w+):(.*)$/s.exec(id) ?? [];
  switch (kind) {
    case "prefix":
      return (value, decimals) => ({ prefix: argument, text: digits(value, decimals) });
    case "suffix":
      return fixed(` ${argument.trimStart()}`);
    case "si":
      return prefixedMetric(argument);
    case "count":
      return count(argument);
    case "currency":
      return customCurrency(argument);
    case "time":
      return date(argument.trim());
    case "bool": {
      const [yes = "", no = "-"] = argument.split("/");
      return choice(yes, no);
    }
    default:
      return fixed(` ${id}`);
  }
}

/** `financial:SYMBOL` shows the whole amount, and a final `:suffix` puts the symbol after it. */
function customCurrency(argument: string): UnitFormat {
  const [, symbol, isSuffix] = /^financial:(.*?)(:suffix)?$/.exec(argument) ?? [];
  if (symbol === undefined) return currency(argument);
  return (value, decimals) => ({
    text: value.toLocaleString("en", { minimumFractionDigits: decimals, maximumFractionDigits: decimals }),
    [isSuffix ? "suffix" : "prefix"]: symbol,
  });
}

function prefixedMetric(symbol: string): UnitFormat {
  const index = symbol.length > 1 ? SI_PREFIXES.indexOf(symbol.charAt(0).replace("μ", "µ")) : -1;
  return index < 0 ? metric(symbol) : metric(symbol.slice(1), index - SI_PREFIXES.indexOf(""));
}

function choice(yes: string, no: string): UnitFormat {
  return (value) => ({ text: value === 0 ? no : yes });
}

function date(pattern: string, todayPattern = pattern): UnitFormat {
  return (ms) => ({ text: formatDate(ms, todayPattern !== pattern && isToday(ms) ? todayPattern : pattern) });
}

function entries(list: string, format: (symbol: string) => UnitFormat, idPrefix = ""): [string, UnitFormat][] {
  return list.split(/\s+/).map((entry) => {
    const [id = "", symbol = id] = entry.split("=");
    return [idPrefix + id, format(symbol)];
  });
}
