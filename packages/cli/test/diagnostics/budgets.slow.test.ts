import { limitState } from '@millrace/base'
import { createClient } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { nodeEndpoints } from '../../../services/diagnostics/test/node-endpoints.ts'
import { connectTo, jsonLines, run } from '../command.ts'
import { Running } from '../running-server.ts'

it('doctor, the console and the metrics name a client that floods, over TLS and with least privilege', async () => {
  using _ = limitState(undefined, { groups: 700_000 })
  await using cluster = await createTestCluster({ http: true, users: { shop: 'secret' }, acls: [], topics: { t: {} } })
  expect(cluster.http[0]).toMatch(/^https:/)
  const monitor = connectTo(await cluster.addApplication({ kind: 'monitor' }))
  const doctor = async () =>
    jsonLines(await run(['doctor', '--json', ...monitor])).filter(({ check }) => check === 'budgets')
  expect(await doctor()).toMatchObject([{ severity: 'ok' }])

  await using client = createClient({ ...cluster.connection, clientId: 'checkout' })
  const offsets = [{ topic: 't', partition: 0, offset: 0 }]
  await Promise.allSettled(
    Array.from({ length: 150 }, (_, at) => client.admin.groups.alterOffsets(`cart-${at}`, offsets)),
  )
  const named = /limits the clients that create the most\. The top creator is client checkout \(user test-cluster\)/
  expect(await doctor()).toMatchObject([
    { severity: 'warning', message: expect.stringMatching(named), fix: expect.stringContaining("prune 'cart-*'") },
  ])
  expect(await nodeEndpoints(cluster).get(1, '/metrics')).toMatch(
    /claims_per_second\{kind="groups",user="test-cluster",client_id="checkout"\}/,
  )

  const login = connectTo(await cluster.addApplication({ kind: 'console' }))
  await using console = new Running('console', '--listener', '127.0.0.1:0', ...login)
  const url = await console.url()
  const page = async (path: string): Promise<string> => (await fetch(`${url}${path}`)).text()
  await expect.poll(() => page('/')).toContain('The top creator is client checkout')
  expect(await page('/brokers/1')).toMatch(/Memory budgets.*checkout, \d+\/s/s)
})
