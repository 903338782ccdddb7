import { afterAll, expect, it } from 'vitest'
import { CHANGE_LAW, checkChanges, clusterForLaw } from './law.ts'

/** Seeds with which the law has found faults. `search.ts` tries fresh ones. */
const FOUND = {
  5: 'long integers',
  10: 'an open transaction',
  19: 'changing partitioners',
  30: 'JSON keys with spaces',
  35: 'a skipped record',
  42: 'a repartitioned stream in a backlog',
  55: 'a repartitioned table in a backlog',
  1511368732: 'a new key schema in the backlog before a repartition topic',
  76671547: 'a schema check while the repartition topic is purged',
  1020867017: 'a stream that is repartitioned twice before its join',
}

const cluster = await clusterForLaw()
afterAll(() => cluster.close())

it.for(Object.entries(FOUND))(`${CHANGE_LAW}: seed %s, %s`, { timeout: 600_000 }, async ([seed]) => {
  const { story, violations } = await checkChanges(cluster, Number(seed), { patienceMs: 60_000 })
  expect(violations, `seed ${seed}: ${story.join('\n')}`).toEqual([])
})
