import { OVERDUE_MS } from '@millrace/base'
import type { TopicSettings } from '../replicas/topic-settings.ts'
import type { TrustedClock } from './trusted-clock.ts'

/**
 * Returns the function that corrects a log's timestamps for `retention.ms`. For a while after a restore, all records
 * count as just written. Also, a new broker has no history to check its clock against, so it treats restored records
 * that are long overdue in the same way. That gives the operator time to correct the date or to raise the retention.
 */
export function retentionCorrection(clock: TrustedClock, settings: TopicSettings): (timestampMs: number) => number {
  const correct = clock.timestampCorrection()
  const nowMs = clock.earliestMs()
  if (isRetentionSuspended(clock, settings)) return () => nowMs
  const { wasRestored, config } = settings
  if (!wasRestored || !clock.isNew) return correct
  return (timestampMs) => {
    const correctedMs = correct(timestampMs)
    return timestampMs >= 0 && nowMs - correctedMs > config.retentionMs + OVERDUE_MS ? nowMs : correctedMs
  }
}

/**
 * Whether a recent restore suspends `retention.ms`. A restore that lies far in the future was dated by a wrong clock,
 * and must not suspend it until then.
 */
export function isRetentionSuspended(clock: TrustedClock, { retentionSuspension: period }: TopicSettings): boolean {
  return period !== null && clock.wallMs() > period.fromMs - OVERDUE_MS && clock.earliestMs() < period.untilMs
}
