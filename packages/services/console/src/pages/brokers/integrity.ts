import { countText, durationText, html, type Markup } from '@millrace/base'
import type { BrokerIntegrity, DamagedSegment } from '@millrace/client'
import { factList } from '../tables.ts'

/** Shows how long a broker's replicas have waited for a check, and which segments are damaged or were repaired. */
export function integrityFacts({
  intervalMs,
  oldestCheckAgeMs,
  repairedSegments,
  damaged,
  repaired,
}: BrokerIntegrity): Markup {
  const facts = [
    ['Interval', intervalMs === 0 ? 'off' : durationText(intervalMs)],
    ['Longest wait for a check', durationText(oldestCheckAgeMs)],
    ['Repaired segments', countText(repairedSegments)],
    ...damaged.map((segment) => ['Awaits a repair', segmentText(segment)]),
    ...repaired.toReversed().map((segment) => [`Repaired ${durationText(segment.ageMs)} ago`, segmentText(segment)]),
  ]
  return html`<h2>Scrubbing</h2>
    ${factList(facts)}`
}

function segmentText({ topic, partition, offset }: DamagedSegment): string {
  return topic === null ? 'a hidden topic' : `${topic}-${partition} at offset ${offset}`
}
