import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { redactProperties } from '../../../connect/connect/src/rest/redacted-config.ts'
import { applyCluster, loadClusterFile, planCluster } from '../../src/index.ts'
import { MemoryWorker, temporaryFiles } from './fixtures.ts'

const { write } = temporaryFiles()
const READ = { user: 'ann', topic: 'pay', allow: ['read'] }

it('warns of ACLs and quotas that match nobody or nothing', async () => {
  await using cluster = await createTestCluster({ acls: [] })
  const limits = { producer_byte_rate: 1000 }
  const cases: readonly (readonly [file: object, ...warnings: string[]])[] = [
    [{ acls: [{ ...READ, user: 'svc-*' }] }, 'a user with a *'],
    [{ acls: [{ user: 'ann', group: '*-test', deny: ['read'] }] }, 'a group with a *'],
    [{ quotas: [{ user: 'User:ann', limits }] }, 'Remove "User:"'],
    [{ quotas: [{ clientId: '*', limits }] }, 'null for the default'],
    [{ acls: ['*', 'User:svc:shop', 'CN=*.example.com'].map((user) => ({ ...READ, user })) }],
    [{ quotas: [{ user: null, limits }] }],
  ]
  for (const [file, ...expected] of cases) {
    const { warnings } = await planCluster(write(file), { connection: cluster.connection })
    expect(warnings).toEqual(expected.map((text) => expect.stringContaining(text)))
  }
})

it.each([true, false])('warns of deleting the last ACL if that allows everyone (%s)', async (isOpen) => {
  const properties = { 'allow.everyone.if.no.acl.found': String(isOpen) }
  await using cluster = await createTestCluster({ acls: [], properties })
  const { connection } = cluster
  const prefixed = { ...READ, topic: 'pay*' }
  await applyCluster(write({ acls: [READ, prefixed] }), { connection })
  const warnings = async (file: object) => (await planCluster(write(file), { connection })).warnings
  expect(await warnings({ delete: { acls: [READ] } })).toEqual([])
  expect(await warnings({ acls: [{ ...READ, topic: 'p*' }], delete: { acls: [READ, prefixed] } })).toEqual([])
  expect(await warnings({ delete: { acls: [prefixed] } })).toHaveLength(Number(isOpen))
  expect(await warnings({ delete: { acls: [READ, prefixed] } })).toHaveLength(2 * Number(isOpen))
})

it('converges with a setting that the cluster accepts and drops', async () => {
  await using cluster = await createTestCluster()
  const { connection } = cluster
  const file = write({ topics: { orders: { configs: { 'message.format.version': '3.0-IV1' } } } })
  await applyCluster(file, { connection })
  expect(await planCluster(file, { connection })).toMatchObject({
    changes: [],
    warnings: [expect.stringContaining('ignores message.format.version')],
  })
})

it('compares all of a URL except its hidden password', async () => {
  await using cluster = await createTestCluster()
  const worker = new MemoryWorker(redactProperties)
  const path = write('connectors: { c: { config: { connector.class: x, connection.url: { env: URL } } } }')
  const counts: number[] = []
  for (const query of ['password=p', 'password=q', 'password=p&ssl=true', 'password=p&a=1&ssl=true']) {
    const file = await loadClusterFile(path, { env: { URL: `jdbc:postgresql://db/shop?${query}` } })
    const plan = await applyCluster(file, {
      connection: cluster.connection,
      connect: (request) => worker.request(request),
    })
    counts.push(plan.changes.length)
  }
  expect(counts).toEqual([1, 0, 1, 1])
})
