import { READERS, type Summary, type Totals } from './company.ts'

/** The status lines of the ride company, for a terminal. */
export function summaryLines({ positions, rides, surge, lag }: Summary): readonly string[] {
  const wait = rides.waitSeconds === null ? '' : `, median wait ${rides.waitSeconds.toFixed(0)} s`
  return [
    `positions  ${count(positions.perSecond)}/s, ${count(positions.acknowledged)} in total, acknowledged within ${positions.slowestMs} ms`,
    `rides      ${count(rides.asked)} asked for: ${rides.waiting} wait, ${rides.driving} drive, ${count(rides.done)} done${wait}`,
    `latest     ${rides.latest ?? 'none yet'}`,
    `surge      ${surgeText(surge)}`,
    `lag        ${READERS.map((reader) => `${reader} ${lag[reader] === null ? '?' : count(lag[reader])}`).join(', ')}`,
  ]
}

/** Formats the districts with raised prices, highest first. */
function surgeText(surge: Summary['surge']): string {
  const raised = Object.entries(surge).filter(([, factor]) => factor > 1)
  if (raised.length === 0) return 'normal prices in all districts'
  const sorted = raised.toSorted(([, a], [, b]) => b - a)
  return sorted.map(([district, factor]) => `${district} × ${factor.toFixed(1)}`).join(', ')
}

/** Formats the final totals, including whether any records are missing. */
export function totalLines({ positions, read, rides, isComplete }: Totals): readonly string[] {
  const { acknowledged, failed } = positions
  const problems = [
    ...(rides.unanswered === 0 ? [] : [`${count(rides.unanswered)} without a response`]),
    ...(rides.repeatedAnswers === 0 ? [] : [`${count(rides.repeatedAnswers)} duplicate responses`]),
  ]
  return [
    `positions  ${count(acknowledged)} acknowledged${failed === 0 ? '' : `, ${count(failed)} not acknowledged within two minutes`}`,
    ...READERS.map((reader) => {
      const { read: positions, repeated, lost } = read[reader]
      const again = repeated === 0 ? '' : `, ${count(repeated)} of them redelivered`
      return `${reader.padEnd(9)}  ${count(positions)} read${again}, ${lost === 0 ? 'none' : count(lost)} lost`
    }),
    `rides      ${[`${count(rides.asked)} asked for`, `${count(rides.done)} done`, ...problems].join(', ')}`,
    isComplete
      ? 'Each group has read every position, and each request got exactly one response.'
      : 'Records were lost or duplicated: see the lines above.',
  ]
}

function count(number: number): string {
  return number.toLocaleString('en')
}
