// A service may answer a rejected send by writing its input to a dead letter topic. The results of that input are then
// missing, but nothing is lost. This file has no side effects.
import { sum } from '@millrace/base'
import type { ServiceDifference } from './report.ts'
import type { Result } from './results.ts'
import type { Recording } from './run.ts'

const DEAD_LETTER_TOPIC = /dead|dlq|dlt/i

/**
 * Counts the committed dead letters that a rejection has caused. A dead letter topic either has a usual name, or gets
 * no record without faults.
 */
export function deadLetters(first: Recording, run: Recording): number {
  if (!run.events.some(({ problem }) => problem?.startsWith('rejected'))) return 0
  const written = ({ results, otherRecords }: Recording): readonly Result[] => [...results, ...otherRecords]
  const usual = new Set(written(first).map(({ topic }) => topic))
  const count = (recording: Recording): number =>
    written(recording).filter(({ topic }) => !usual.has(topic) || DEAD_LETTER_TOPIC.test(topic ?? '')).length
  return Math.max(0, count(run) - count(first))
}

/** Removes the differences that this many dead letters explain, unless more results are missing than they stand for. */
export function excuseDeadLetters(
  differences: readonly ServiceDifference[],
  { input, results }: Recording,
  letters: number,
): readonly ServiceDifference[] {
  if (letters === 0) return differences
  // Later results may differ as well, such as the totals that lack the record.
  const changed = differences.filter(({ kind }) => kind === 'lost' || kind === 'unexpected')
  const isExplained = [...Map.groupBy(changed, ({ topic }) => topic)].every(([topic, all]) => {
    const perInput = input.length === 0 ? 1 : results.filter((result) => result.topic === topic).length / input.length
    return sum(all.map(({ expected, actual }) => expected - actual)) <= letters * Math.ceil(perInput)
  })
  return isExplained ? differences.filter((difference) => !changed.includes(difference)) : differences
}
