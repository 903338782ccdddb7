import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'

interface Probe {
  readonly status: number
  readonly reasons: readonly string[]
  readonly warnings: readonly string[]
}

async function probe(url: string | undefined, path = '/readyz'): Promise<Probe> {
  const response = await fetch(`${url}${path}`)
  const body = (await response.json()) as Record<'reasons' | 'warnings', { reason: string }[] | undefined>
  const names = (of: 'reasons' | 'warnings'): string[] => (body[of] ?? []).map(({ reason }) => reason)
  return { status: response.status, reasons: names('reasons'), warnings: names('warnings') }
}

it('/livez and /readyz of a running cluster answer 200, and keep doing so when most nodes are gone', async () => {
  await using cluster = await createTestCluster({ nodes: 3, http: true, secured: false })
  await cluster.client.admin.createTopic({ name: 't', partitions: 3 })
  const [first] = cluster.http
  for (const url of cluster.http) await expect.poll(async () => (await probe(url)).status).toBe(200)
  cluster.kill(2)
  cluster.kill(3)
  await expect
    .poll(() => probe(first))
    .toEqual({
      status: 200,
      reasons: [],
      warnings: ['no-controller'],
    })
  expect((await probe(first, '/livez')).status).toBe(200)
  await cluster.start(2)
  await expect.poll(async () => (await probe(first)).warnings).toEqual([])
})
