import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { createTestCluster } from '../src/index.ts'
import { answersOf, PROPERTIES, report } from './access/matrix.ts'
import { RULE_SETS } from './access/rules.ts'

// Apache Kafka's responses, recorded with `npm run e2e -- access --record`.
const KAFKA = readFileSync(new URL('access/kafka.txt', import.meta.url), 'utf8')

// Linux only, because other systems have just one loopback address by default.
test.runIf(process.platform === 'linux')(
  "authorization decisions match those of Apache Kafka's authorizer",
  async () => {
    await using cluster = await createTestCluster({ nodes: 1, properties: PROPERTIES })
    const port = Number(cluster.bootstrap[0]?.split(':')[1])
    const few = RULE_SETS.filter(({ name }) => !name.startsWith('deny'))
    expect(report(await answersOf(port, { ruleSets: few }))).toBe(KAFKA)
  },
)
