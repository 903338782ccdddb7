import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { startCluster } from '../run/workers.ts'
import { matching } from './advice.ts'
import { FAILURES } from './recoveries.ts'
import { Route, SERIALIZER_ADVICE, VALUE } from './serializers.ts'
import { describeError, Site } from './site.ts'
import { counting } from './versions.ts'

const RECOVERIES = Object.entries(FAILURES).flatMap(([name, failure]) =>
  Object.entries(failure.advice).map(([advice, follow]) => [name, advice, failure, follow] as const),
)

it.each(RECOVERIES)('if %s, the advice "%s" gives the right totals', async (name, advice, failure, follow) => {
  const topics = { rides: {}, rows: {}, totals: {}, copies: {} }
  const needs = { tieredStorage: /deleted|changelog/.test(name), registry: name.includes('schema') }
  await using cluster = await startCluster({ topics, ...needs, timeoutMs: 30_000 })
  const site = new Site(cluster)
  await site.ride('aab')
  await site.run(failure.first?.(site) ?? counting())
  await site.ride('ab')
  expect(await failure.cause(site)).toMatch(matching(advice))
  await follow(site)
})

describe('a serializer', () => {
  let cluster: TestCluster
  beforeAll(async () => void (cluster = await startCluster({ registry: true })))
  afterAll(() => cluster.close())

  it.each(Object.entries(SERIALIZER_ADVICE))('delivers the value after "%s"', async (advice, [fails, follows]) => {
    const route = new Route(cluster.registry, advice.replaceAll(/\W/g, ''))
    expect(await fails(route).catch(describeError)).toMatch(matching(advice))
    expect(await follows(route)).toMatchObject(VALUE)
  })
})
