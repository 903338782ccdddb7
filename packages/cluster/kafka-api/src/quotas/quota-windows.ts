import { brokerConfigValue, type Properties } from '@millrace/settings'
import type { QuotaWindows } from '@millrace/security'

/** The windows in which the node measures clients. */
export function quotaWindows(properties: Properties): QuotaWindows {
  const number = (name: string): number => Number(brokerConfigValue(properties, name))
  return { count: number('quota.window.num'), lengthMs: number('quota.window.size.seconds') * 1000 }
}

/** A tiny quota can require a throttle time of days, during which a disconnect would go unnoticed. */
export const MAX_MUTE_MS = 300_000
