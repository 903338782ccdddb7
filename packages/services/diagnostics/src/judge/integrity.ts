import { durationText, namedCommand, pluralize } from '@millrace/base'
import type { BrokerIntegrity } from '@millrace/client'
import { brokerWarning, type Finding } from '../finding.ts'

/** How long a repair is reported as a sign of a failing disk. */
const RECENT_MS = 86_400_000
/** A check is overdue after two intervals, but never sooner than this. */
const MIN_OVERDUE_MS = 3_600_000

/** Reports a broker's unrepaired damage, its recent repairs, and overdue checks. */
export function diagnoseIntegrity(integrity: BrokerIntegrity): readonly Finding[] {
  return [...damagedTopics(integrity), ...recentRepairs(integrity), ...overdueChecks(integrity)]
}

/** A finding that names a topic has it in its subject, so that the console can hide the name. */
function damagedTopics({ broker, damaged }: BrokerIntegrity): readonly Finding[] {
  const firstOfEach = damaged.filter(({ topic }, at) => damaged.findIndex((other) => other.topic === topic) === at)
  return firstOfEach.map(({ topic, partition, offset }) => ({
    ...brokerWarning('segment-damaged', broker, {
      message: `Broker ${broker} has damage in ${topic === null ? 'a hidden topic' : `${topic}-${partition} at offset ${offset}`} that is not repaired yet. It does not serve the damaged records.`,
      brief: 'damaged segment',
      fix: `Start any broker that is down, and see what prevents the repair: ${namedCommand('topic verify', topic ?? 'TOPIC')}`,
    }),
    severity: 'problem',
    ...(topic !== null && { subject: { type: 'broker', name: String(broker), topic, partition } }),
  }))
}

function recentRepairs({ broker, repaired, repairedSegments }: BrokerIntegrity): readonly Finding[] {
  const { ageMs = Infinity } = repaired.at(-1) ?? {}
  if (ageMs > RECENT_MS) return []
  return [
    brokerWarning('segment-repaired', broker, {
      message: `Broker ${broker} has repaired ${pluralize(repairedSegments, 'damaged segment')}, the last one ${durationText(ageMs)} ago.`,
      brief: 'repaired damage',
      fix: 'Check its disk, which is likely to fail again.',
    }),
  ]
}

function overdueChecks({ broker, intervalMs, oldestCheckAgeMs }: BrokerIntegrity): readonly Finding[] {
  if (intervalMs === 0 || oldestCheckAgeMs <= Math.max(2 * intervalMs, MIN_OVERDUE_MS)) return []
  return [
    brokerWarning('scrub-overdue', broker, {
      message: `Broker ${broker} has a replica that was not checked for damage for ${durationText(oldestCheckAgeMs)}.`,
      brief: 'scrubbing is behind',
      fix: 'Reduce the load on its disks, or raise log.scrub.interval.ms.',
    }),
  ]
}
