import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { sum } from '../../packages/core/base/src/index.ts'
import { readExceptions } from '../../test-e2e/src/compat/kafka-suite/expectations.ts'
import { ROOT } from '../workspace.ts'
import { table } from './markdown.ts'

interface Counts {
  readonly kafka: string
  readonly passed: number
  readonly unexpected: number
  readonly failed: Readonly<Record<'difference' | 'internals' | 'wording', number>>
  readonly methods: Readonly<Record<'all' | 'leftOut', number>>
}

/** Returns the published result of Apache Kafka's integration tests. */
export function kafkaSuiteCounts(): string {
  const file = join(ROOT, 'test-e2e/src/compat/kafka-suite/counts.json')
  const { kafka, passed, failed, unexpected, methods } = JSON.parse(readFileSync(file, 'utf8')) as Counts
  return [
    `Of Apache Kafka ${kafka}'s own integration tests, ${passed.toLocaleString('en')} cases pass and ${sum(Object.values(failed))} fail:`,
    `${failed.difference} for a documented difference, ${failed.internals} because they need Kafka's internals, and ${failed.wording} for the wording of a message.`,
    ...(unexpected === 0 ? [] : [`${unexpected} more fail for a reason that is not known yet.`]),
    `${methods.leftOut} of ${methods.all.toLocaleString('en')} test methods are left out.`,
  ].join(' ')
}

/** Returns the differences that the tests show. Throws if one is neither in that table nor elsewhere on the page. */
export function kafkaSuiteDifferences(page: string): string {
  const differences = readExceptions().filter(({ kind }) => kind === 'difference')
  const missing = differences.find(
    ({ row, manual }) => row === undefined && (manual === undefined || !page.includes(manual)),
  )
  if (missing !== undefined) throw new Error(`kafka-compatibility.md does not mention "${missing.manual}"`)
  return table(
    ['Situation', 'Apache Kafka', 'Millrace'],
    differences.flatMap(({ row }) => (row === undefined ? [] : [row])),
  )
}
