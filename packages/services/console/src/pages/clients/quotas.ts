import { optionText, speedText } from '@millrace/base'
import type { ClientQuotas, QuotaEntity } from '@millrace/client'

/** The display names of the quotas that users can set. */
export const LIMITS = {
  producer_byte_rate: 'produce rate',
  consumer_byte_rate: 'consume rate',
  request_percentage: 'request time',
  controller_mutation_rate: 'controller mutation rate',
  connection_creation_rate: 'connection rate',
} as const
export type Limit = keyof typeof LIMITS

/** Formats a limit, such as `10 MB/s`, `50 % of a thread` or `3/s`. */
export function limitText(name: string, value: number): string {
  if (name === 'producer_byte_rate' || name === 'consumer_byte_rate') return speedText(value)
  return name === 'request_percentage' ? `${value} % of a thread` : `${value}/s`
}

/** Describes all limits of a quota in one phrase. */
export function quotaText(quotas: ClientQuotas['quotas']): string {
  const parts = Object.entries(quotas).map(([name, value]) => {
    const words = Object.hasOwn(LIMITS, name) ? LIMITS[name as Limit] : `${name}:`
    return `${words} ${limitText(name, value)}`
  })
  return parts.length === 0 ? 'no limit' : parts.join(', ')
}

/** Describes a quota entity, such as `user ann with client notebook-7`. */
export function entityText({ user, clientId, ip }: QuotaEntity): string {
  const part = (what: string, name: string | null | undefined): string[] =>
    name === undefined ? [] : [name === null ? `every other ${what}` : `${what} ${name}`]
  return [...part('user', user), ...part('client', clientId), ...part('IP address', ip)].join(' with ')
}

/** The options of `millrace quota` for an entity. */
export function entityOptions({ user, clientId, ip }: QuotaEntity): string {
  const option = (name: string, value: string | null | undefined): string[] =>
    value === undefined ? [] : [value === null ? `--${name}-defaults` : optionText(name, value)]
  return [...option('user', user), ...option('client', clientId), ...option('ip', ip)].join(' ')
}
