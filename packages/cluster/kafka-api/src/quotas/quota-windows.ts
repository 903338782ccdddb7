import { brokerConfigValue, type Properties } from '@millrace/settings'
import type { QuotaWindows } from '@millrace/security'

/** Returns the sampling windows over which the node measures quota usage. */
export function quotaWindows(properties: Properties): QuotaWindows {
  const number = (name: string): number => Number(brokerConfigValue(properties, name))
  return { count: number('quota.window.num'), lengthMs: number('quota.window.size.seconds') * 1000 }
}

/**
 * The maximum time for which a throttled connection is muted. A tiny quota could otherwise mute a connection for days,
 * and the broker does not notice a disconnect while the connection is muted.
 */
export const MAX_MUTE_MS = 300_000
