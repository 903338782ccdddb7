import { OVERDUE_MS } from '@millrace/base'
import type { TopicSettings } from '../replicas/topic-settings.ts'
import type { TrustedClock } from './trusted-clock.ts'

/**
 * Returns the function that corrects a log's timestamps for `retention.ms`. A new broker has no history to check its
 * clock against, so it treats restored records that are long overdue as just written. That gives the operator time to
 * correct the date or to raise the retention.
 */
export function retentionCorrection(
  clock: TrustedClock,
  { wasRestored, config }: TopicSettings,
): (timestampMs: number) => number {
  const correct = clock.timestampCorrection()
  if (!wasRestored || !clock.isNew) return correct
  const nowMs = clock.earliestMs()
  return (timestampMs) => {
    const correctedMs = correct(timestampMs)
    return timestampMs >= 0 && nowMs - correctedMs > config.retentionMs + OVERDUE_MS ? nowMs : correctedMs
  }
}
