import { createClient } from '@millrace/client'
import { ClusterWatch } from '@millrace/diagnostics'
import { MemoryLogger } from '@millrace/runtime'
import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { startConsole } from '../src/index.ts'

/** Much less than the 30 seconds for which a request is retried. */
const MAX_PAGE_MS = 15_000

it('a signed-in user gets every page soon during an outage, and learns of it', { timeout: 180_000 }, async () => {
  await using cluster = await createTestCluster({ nodes: 3, topics: { orders: { partitions: 3 } } })
  await cluster.client.admin.groups.alterOffsets('billing', [{ topic: 'orders', partition: 0, offset: 0 }])
  const logIn = async () => ({ user: 'ada', client: createClient(cluster.connection) })
  const client = createClient(cluster.connection)
  const console = await startConsole({
    cluster: { client, nodes: null, authenticator: { kind: 'login', logIn } },
    watch: new ClusterWatch({ client, nodes: null }),
    log: new MemoryLogger(),
    host: '127.0.0.1',
    port: 0,
  })
  const openSession = async (): Promise<(path: string) => Promise<string>> => {
    const body = new URLSearchParams({ user: 'ada', password: 'secret' })
    const { headers } = await fetch(`${console.url}/login`, { method: 'POST', body, redirect: 'manual' })
    const cookie = headers.get('set-cookie')?.split(';')[0] ?? ''
    return async (path) => {
      const signal = AbortSignal.timeout(MAX_PAGE_MS)
      const page = await (await fetch(console.url + path, { headers: { cookie }, signal })).text()
      return page
        .slice(page.indexOf('<main'))
        .replaceAll(/<[^>]*>/g, ' ')
        .replaceAll(/\s+/g, ' ')
    }
  }
  try {
    const [early, late, idle] = [await openSession(), await openSession(), await openSession()]
    await expect
      .poll(() => early('/topics/orders/partitions'), { timeout: 60_000 })
      .toContain('all replicas are in sync')
    for (const id of [2, 3]) cluster.kill(id)
    await expect.poll(() => early('/'), { timeout: 60_000 }).toContain('no active controller')
    const paths = ['/brokers', '/brokers/1', '/groups', '/groups/billing', '/topics/orders', '/clients']
    for (const page of await Promise.all(paths.map(early))) expect.soft(page).toContain('no active controller')
    await expect
      .poll(() => late('/topics/orders/partitions'), { timeout: 30_000 })
      .toContain('2 partitions have no leader')
    expect.soft(await late('/brokers')).toContain('2 of 3 brokers are down')
    cluster.kill(1)
    await expect.poll(() => early('/brokers'), { timeout: 60_000 }).toMatch(/unreachable|cannot be reached/)
    expect(await idle('/topics')).toContain('The cluster cannot be reached.')
  } finally {
    await console.close()
  }
})
