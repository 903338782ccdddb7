import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import type { Acl } from '@millrace/client'
import { MemoryLogger } from '@millrace/runtime'
import type { TestCluster } from '@millrace/testing'
import { expect, onTestFinished, test } from 'vitest'
import { promoteWithoutSource, startMove } from '../src/index.ts'
import { errorsIn, smallCluster, sourceFile } from './sites.ts'

/** The clusters use no TLS, so that one client configuration works for whichever is behind the address. */
const properties = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}

function aclOf(user: string): Acl {
  const resource = { resourceType: 'topic', resourceName: 'orders', patternType: 'literal' } as const
  return { ...resource, principal: `User:${user}`, host: '*', operation: 'write', permission: 'allow' }
}

/** Starts a proxy to the current `cluster()`, which simulates the DNS name of the primary site. */
async function addressOf(cluster: () => TestCluster): Promise<string> {
  const server = createServer((socket) => {
    const other = connect(Number(cluster().bootstrap[0]?.split(':').at(-1)), '127.0.0.1')
    for (const side of [socket, other]) side.on('error', () => undefined).unref()
    socket.on('close', () => other.destroy())
    other.on('close', () => socket.destroy())
    socket.pipe(other).pipe(socket)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

test('the brokers copy the ACLs and quotas of the source, and another cluster at its address removes none', async () => {
  await using lost = await smallCluster({ properties, topics: { orders: {}, logs: {} } })
  await using rebuilt = await smallCluster({ properties, topics: { events: {} } })
  let primary = lost
  const file = sourceFile({ clientProperties: { 'bootstrap.servers': await addressOf(() => primary) } })
  const log = new MemoryLogger()
  const settings = { ...properties, 'migration.source.config': file }
  await using second = await smallCluster({ properties: settings, log: () => log })
  const { admin } = second.client
  const access = async (): Promise<unknown> => {
    await second.advance('1s')
    const users = (await admin.acls.list()).map(({ principal }) => principal).toSorted()
    return { users, quotas: (await admin.quotas.list()).length }
  }
  await lost.client.admin.acls.create([aclOf('shop')])
  await lost.client.admin.quotas.alter([{ entity: { user: 'shop' }, quotas: { producer_byte_rate: 1_000_000 } }])
  await rebuilt.client.admin.acls.create([aclOf('tracker')])
  await startMove(lost.client, second.client, { topics: [] })
  await expect.poll(access).toEqual({ users: ['User:shop'], quotas: 1 })

  lost.kill(1)
  expect(await promoteWithoutSource(second.client, ['orders'])).toEqual(['orders'])
  primary = rebuilt
  await expect.poll(() => second.advance('5s').then(() => errorsIn(log))).toContain('from which no topic is copied')
  expect(await access()).toEqual({ users: ['User:shop'], quotas: 1 })

  // Once a topic is mirrored from the new cluster, that cluster's ACLs are added. The old cluster's ACLs stay, because
  // nobody revoked them.
  await expect.poll(() => startMove(rebuilt.client, second.client, { topics: [] })).toMatchObject({ refused: [] })
  await expect.poll(access).toEqual({ users: ['User:shop', 'User:tracker'], quotas: 1 })
})
