// Apache Kafka 4.3.1's responses were recorded with:
// `npm run e2e -- compare --record test-e2e/test/compat/kafka-answers.txt --sequences 24 --length 12`
import { readFileSync } from 'node:fs'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { readySystem } from '../../src/compat/compare/systems.ts'
import { judge } from '../../src/compat/compare/difference.ts'
import { play } from '../../src/compat/compare/play.ts'
import { Prefixes } from '../../src/compat/compare/prefixes.ts'
import { parseRecordings, type Recording } from '../../src/compat/compare/recording.ts'
import { stepText } from '../../src/compat/compare/sequence.ts'
import { PROPERTIES } from '../../src/compat/compare/settings.ts'

const recordings = parseRecordings(readFileSync(new URL('kafka-answers.txt', import.meta.url), 'utf8'))
/** Increasing timeouts after which a request counts as blocked. The longer ones are for busy machines. */
const SETTLE_MS = [20, 200, 1000]
const prefixes = new Prefixes()
let cluster: TestCluster
let port: number

beforeAll(async () => {
  cluster = await createTestCluster({ properties: PROPERTIES })
  port = Number(cluster.bootstrap[0]?.split(':')[1])
  await readySystem([port])
})
afterAll(() => cluster[Symbol.asyncDispose]())

async function differenceFrom({ steps, answers }: Recording): Promise<string | null> {
  let found: string | null = null
  for (const settleMs of SETTLE_MS) {
    const own = await play(steps, { ports: [port], prefix: prefixes.next(), settleMs })
    const { difference } = judge(steps, answers, own)
    if (difference === null) return null
    const asked = difference.steps.map(stepText).join('\n')
    found = `${asked}\nApache Kafka: ${difference.kafka.at(-1)}\nMillrace: ${difference.millrace.at(-1)}`
  }
  return found
}

test(`${recordings.length} recorded sequences of requests get the answers of Apache Kafka`, async () => {
  const found: (string | null)[] = []
  for (const recording of recordings) found.push(await differenceFrom(recording))
  expect(found.filter((difference) => difference !== null)).toEqual([])
})
