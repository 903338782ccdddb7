import { beforeAll, describe, expect, it } from 'vitest'
import { seeds } from '../../../packages/connect/connect/test/round-trips/random-data.ts'
import {
  type Case,
  CLASSES,
  type Outcome,
  ownOutcome,
} from '../../../packages/connect/connect/test/transforms/own-outcome.ts'
import { HAS_MAVEN } from '../../src/compat/debezium/java-libraries.ts'
import { generateCase } from '../../src/compat/transforms/cases.ts'
import { KNOWN_DIFFERENCES } from '../../src/compat/transforms/known-differences.ts'
import { differences, javaOutcomes } from '../../src/compat/transforms/outcomes.ts'

describe.skipIf(!HAS_MAVEN)('with generated settings and records', () => {
  let runs: readonly { readonly testCase: Case; readonly java: Outcome }[]
  beforeAll(async () => {
    const count = (type: string): number => (/debezium|Cast|TimestampConverter|Regex/.test(type) ? 1_000 : 200)
    const cases = CLASSES.flatMap((type) => seeds(count(type)).map((seed) => generateCase(type, seed)))
    const outcomes = await javaOutcomes(cases)
    runs = cases.map((testCase, at) => ({ testCase, java: outcomes[at] as Outcome }))
  })

  it.each(CLASSES)('%s differs from the Java class only in the known ways', (type) => {
    const known = KNOWN_DIFFERENCES.filter(({ classes }) => classes.test(type))
    const own = runs.filter(({ testCase }) => testCase.type === type)
    let equalResults = 0
    for (const { testCase, java } of own) {
      const found = differences(ownOutcome(testCase), java)
      const unknown = found.filter((difference) => !known.some(({ explains }) => explains(difference, testCase)))
      expect(unknown, `case ${JSON.stringify(testCase)}`).toEqual([])
      if (found.length === 0 && java.error === undefined) equalResults++
    }
    // Cases that both sides refuse, or that differ in a known way, prove little.
    expect(equalResults).toBeGreaterThan(own.length / 4)
  })
})
