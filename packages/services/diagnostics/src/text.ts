import { type ClientName, dateText, type ExceededQuota, optionText } from '@millrace/base'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const DAYS = ['Sunday', 'Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday']

/** Formats a future time in UTC, such as `today at about 17:00`, `on Thursday` or `on 2027-01-16`. */
export function futureText(atMs: number, nowMs: number): string {
  // Round to the hour, because forecasts are not accurate to the minute.
  const at = new Date(Math.round(atMs / HOUR_MS) * HOUR_MS)
  const days = Math.floor(at.getTime() / DAY_MS) - Math.floor(nowMs / DAY_MS)
  if (days <= 1) return `${days === 1 ? 'tomorrow' : 'today'} at about ${at.toISOString().slice(11, 16)}`
  return `on ${days < 7 ? DAYS[at.getUTCDay()] : dateText(at.getTime())}`
}

const MAX_NAMES = 5

/** Lists the first few names, followed by `…` if there are more. */
export function formatNames(names: readonly string[]): string {
  return `${names.slice(0, MAX_NAMES).join(', ')}${names.length > MAX_NAMES ? ', …' : ''}`
}

export function percentText(share: number): string {
  return `${Math.round(100 * Math.min(1, share))} %`
}

/** Describes a client, such as `client import (user alice)`. The user is omitted for an unauthenticated client. */
export function clientText({ user, clientId }: ClientName): string {
  return `${clientId === '' ? 'a client without an id' : `client ${clientId}`}${user === 'ANONYMOUS' ? '' : ` (user ${user})`}`
}

/** The command that sets a quota for a user, a client id or both. */
export function quotaCommand({ user, clientId }: Pick<ExceededQuota, 'user' | 'clientId'>, setting: string): string {
  const flag = (name: string, value: string | null): string => (value ? ` ${optionText(name, value)}` : '')
  return `millrace quota set${flag('user', user) + flag('client', clientId) || ' --client-defaults'} ${setting}`
}
